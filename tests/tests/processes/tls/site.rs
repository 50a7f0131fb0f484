//! A cluster of `ticketrail init --secure` with its operator's folder, and a tap at each address that `init` wrote.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::{env, fs};

use ticketrail_client::{ClientOptions, Login};
use ticketrail_tests::cluster::tls::{TestCa, put};
use ticketrail_tests::cluster::{Cluster, NodeId, Program, READY_WITHIN, Tap, ports, secs};
use ticketrail_tls::{Ca, KeyPair, Pem};
use tokio::process::Command;
use tokio::time::timeout;

use super::{assert_says, said};

pub(super) const CA_FILE: &str = "ticketrail-ca.pem";
pub(super) const TOKEN_FILE: &str = "admin.token";
/// The settings of the first three nodes.
pub(super) const FILES: &str = "ticketrail-1.toml ticketrail-2.toml ticketrail-3.toml";

/// How far `init` puts the ports for nodes and for metrics above that for clients.
const PORTS_ABOVE: [u16; 2] = [100, 200];

pub(super) struct Site {
    pub(super) cluster: Cluster,
    pub(super) client_taps: BTreeMap<NodeId, Tap>,
    pub(super) peer_taps: BTreeMap<NodeId, Tap>,
    /// A CA that has nothing to do with the cluster. Its certificate is in `other-ca.pem`.
    pub(super) other_ca: TestCa,
}

impl Site {
    /// Runs `init --secure` for three nodes, and then the commands that it prints.
    pub(super) async fn init() -> Self {
        let mut site = Self {
            cluster: Cluster::builder().nodes(0).prepared().await,
            client_taps: BTreeMap::new(),
            peer_taps: BTreeMap::new(),
            other_ca: TestCa::create(),
        };
        fs::create_dir_all(site.file("bin")).unwrap();
        let program = fs::canonicalize(Program::Product.path()).unwrap();
        symlink(program, site.file("bin/ticketrail")).unwrap();
        put(&site.file("other-ca.pem"), &site.other_ca.pem);
        site.add("init --secure", &[1, 2, 3]).await;
        site
    }

    /// The same for a fourth node.
    pub(super) async fn join(&mut self) {
        self.add("init --join --secure", &[4]).await;
        self.cluster.voters_are(&[1, 2, 3, 4]).await;
    }

    async fn add(&mut self, init: &str, ids: &[NodeId]) {
        let ports: Vec<u16> = ids.iter().map(|_| ports::free_with(&PORTS_ABOVE)).collect();
        let at = |port: &u16| format!("127.0.0.1:{port}");
        let nodes = ports.iter().map(at).collect::<Vec<_>>().join(",");
        let line = format!("ticketrail {init} --nodes {nodes} --data-dir \"$PWD/data\"");
        let said = self.run(&line).await.expect(&line);
        self.cluster.trust(Some(&self.file(CA_FILE)));
        self.cluster.log_in(Some(&self.file(TOKEN_FILE)));

        let printed = said.lines().filter_map(|line| line.strip_prefix("  "));
        let (starts, others): (Vec<&str>, Vec<&str>) =
            printed.partition(|line| line.starts_with("ticketrail serve"));
        assert_eq!(starts.len(), ids.len(), "{said}");
        for ((id, port), start) in ids.iter().zip(ports).zip(starts) {
            let file = format!("ticketrail-{id}.toml");
            // The harness runs this one, so that it can stop the node and read its log.
            assert_eq!(start, format!("ticketrail serve --config {file}"));
            self.cluster.adopt(*id, &self.file(&file));
            let for_clients = Tap::open(&at(&port), self.cluster.address(*id)).await;
            let for_nodes = Tap::open(
                &at(&(port + PORTS_ABOVE[0])),
                self.cluster.peer_address(*id),
            )
            .await;
            self.client_taps.insert(*id, for_clients);
            self.peer_taps.insert(*id, for_nodes);
            self.cluster.spawn(*id);
        }
        for id in ids {
            self.cluster.serves(*id).await;
        }
        let others = others.join("\n");
        assert_says(&others, &["ticketrail health --wait"]);
        self.run(&others).await.unwrap();
    }

    /// A file in the operator's folder.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.cluster.folder().join("operator").join(name)
    }

    /// The cluster's CA, from the operator's files as they are now.
    pub(super) fn ca(&self) -> Ca {
        let pair = KeyPair {
            certificate: Pem::file(self.file(CA_FILE)).unwrap(),
            key: Pem::file(self.file("ticketrail-ca.key")).unwrap(),
        };
        Ca::read(&pair).unwrap()
    }

    /// Where clients reach the nodes.
    pub(super) fn endpoints(&self) -> Vec<String> {
        self.client_taps
            .values()
            .map(|tap| tap.address().to_owned())
            .collect()
    }

    /// The options of a program that was given the files of the CA and of a token.
    pub(super) fn options(&self) -> ClientOptions {
        let login = Login::TokenFile(self.file(TOKEN_FILE));
        ClientOptions::new()
            .ca_file(self.file(CA_FILE))
            .login(login)
    }

    pub(super) fn taps(&self) -> impl Iterator<Item = &Tap> {
        self.client_taps.values().chain(self.peer_taps.values())
    }

    /// Runs commands in the operator's shell.
    pub(super) async fn run(&self, lines: &str) -> Result<String, String> {
        let path = format!(
            "{}:{}",
            self.file("bin").display(),
            env::var("PATH").unwrap()
        );
        let mut shell = Command::new("sh");
        shell.args(["-ec", lines]).current_dir(self.file(""));
        shell.env("PATH", path).kill_on_drop(true);
        shell.env("TICKETRAIL_CONTEXTS_FILE", self.file("contexts.toml"));
        shell.env_remove("TICKETRAIL_ENDPOINTS");
        said(
            timeout(secs(60), shell.output())
                .await
                .expect(lines)
                .unwrap(),
        )
    }

    /// Runs a command that must succeed unless it meets an election.
    pub(super) async fn ok(&self, line: &str) -> String {
        let command = async || self.run(line).await;
        self.cluster.unless_elected(line, command).await
    }

    /// Runs a command that must never succeed, and gives this reason unless it meets an election.
    pub(super) async fn refused(&self, line: &str, because: &[&str]) {
        let says_why = async || {
            let said = self.run(line).await.expect_err(line);
            let says_it = because.iter().all(|words| said.contains(words));
            says_it.then_some(()).ok_or(said)
        };
        let what = format!("the refusal of `{line}` for {because:?}");
        self.cluster.unless_elected(&what, says_why).await;
    }

    /// Stops a node as an operator does.
    pub(super) async fn stop(&self, id: NodeId) {
        self.cluster.terminate(id);
        let status = self.cluster.ended(id, secs(20)).await;
        assert!(status.success(), "node {id} ended with {status}");
    }

    /// Starts a node that must end by itself; what it said.
    pub(super) async fn does_not_start(&self, id: NodeId) -> String {
        let before = self.cluster.log_text(id).len();
        self.cluster.spawn(id);
        let status = self.cluster.ended(id, READY_WITHIN).await;
        let said = self.cluster.log_text(id).split_off(before);
        assert!(
            !status.success() && !said.contains("panicked"),
            "{status}: {said}"
        );
        said
    }
}

//! The programs in `protocols/` among the fixtures of a release: one for each protocol, with its real client. See `steps.py` there.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::SystemTime;

use futures::future::join_all;
use tempfile::TempDir;
use ticketrail_proto::v1::{AddSecretRequest, NewSecret, new_secret};
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{Cluster, NodeId, ports, secs};
use ticketrail_tests::release::Release;
use tokio::process::Command;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::python;
use crate::released_data::{logins, unpack};

const GATEWAYS: [&str; 4] = ["amqp", "redis", "sqs", "kafka"];
const PASSWORD: &str = "one tea, with milk";

pub(crate) struct OldClients {
    release: Release,
    python: &'static Path,
    /// Each node's protocols, with their addresses.
    addresses: BTreeMap<NodeId, Vec<(&'static str, String)>>,
    package: TempDir,
    files: TempDir,
    /// How far the nodes' clocks are ahead, with its sign.
    clock_offset_s: String,
}

impl OldClients {
    /// The nodes serve all protocols from their next start on.
    pub(crate) async fn prepare(release: Release, cluster: &Cluster) -> Self {
        static PYTHON: OnceLock<PathBuf> = OnceLock::new();
        let install = || python::environment("python-protocols", "tests/python/protocols.txt");
        let python = spawn_blocking(move || PYTHON.get_or_init(install).as_path());
        let python = python.await.unwrap();
        let [package, files] = [(); 2].map(|()| TempDir::new_in(profile_folder()).unwrap());
        unpack(&release.fixture("python.tar.gz"), package.path());
        let key = files.path().join("signing.key");
        fs::write(&key, "0123456789abcdef".repeat(4)).unwrap();

        let open_ports = |id| {
            cluster.set_environment(id, "TICKETRAIL_SQS_SIGNING_KEY_FILE", key.display());
            cluster.set_environment(id, "TICKETRAIL_KAFKA_INITIAL_REBALANCE_DELAY_MS", 0);
            let mut addresses = vec![("grpc", cluster.address(id).to_owned())];
            for protocol in GATEWAYS {
                let address = format!("127.0.0.1:{}", ports::free());
                let variable = format!("TICKETRAIL_{}_LISTEN", protocol.to_uppercase());
                cluster.set_environment(id, &variable, &address);
                addresses.push((protocol, address));
            }
            (id, addresses)
        };
        Self {
            release,
            python,
            addresses: cluster.ids().into_iter().map(open_ports).collect(),
            package,
            files,
            clock_offset_s: "+0".to_owned(),
        }
    }

    /// The folder with what is kept outside of the cluster: secrets, and the programs' notes.
    pub(crate) fn files(&self) -> &Path {
        self.files.path()
    }

    /// Sets the clocks with which the nodes start, and by which requests are signed. A faulty node would serve only gRPC.
    pub(crate) fn set_clocks(&mut self, cluster: &Cluster, time: SystemTime) {
        let library = format!("/usr/lib/{ARCH}-linux-gnu/faketime/libfaketimeMT.so.1");
        assert!(Path::new(&library).exists(), "install libfaketime");
        self.clock_offset_s = match time.elapsed() {
            Ok(behind) => format!("-{}", behind.as_secs()),
            Err(ahead) => format!("+{}", ahead.duration().as_secs()),
        };
        for id in cluster.ids() {
            cluster.set_environment(id, "LD_PRELOAD", &library);
            cluster.set_environment(id, "FAKETIME", &self.clock_offset_s);
            cluster.set_environment(id, "DONT_FAKE_MONOTONIC", 1);
            cluster.set_environment(id, "NO_FAKE_STAT", 1);
        }
    }

    /// Requires logins, and gives the programs a user with an access key, a token, and a password for SCRAM.
    pub(crate) async fn close(&self, cluster: &Cluster) {
        logins::close(cluster, self.files()).await;
        let create = ["user", "create", "shop", "--access-key"];
        let created = cluster.ticketrail(&create).await;
        assert!(created.status.success(), "{created:?}");
        cluster.ok(&["user", "allow", "shop", "admin"]).await;
        let add = async |kind| {
            let request = AddSecretRequest {
                user: "shop".to_owned(),
                secret: Some(NewSecret {
                    kind: Some(kind),
                    valid_for: None,
                }),
                ..AddSecretRequest::default()
            };
            let added = cluster.on(1).users.add_secret(request).await;
            added.unwrap().into_inner()
        };
        add(new_secret::Kind::ScramPassword(PASSWORD.to_owned())).await;
        let token = add(new_secret::Kind::Token(true)).await.token;
        fs::write(self.files().join("shop.env"), created.stdout).unwrap();
        fs::write(self.files().join("shop.token"), token).unwrap();
        fs::write(self.files().join("shop.password"), PASSWORD).unwrap();
    }

    /// All programs take these steps on one node. They check their own answers.
    pub(crate) async fn run(&self, node: NodeId, meanwhile: &str, steps: &[&str]) {
        let runs = self.addresses[&node]
            .iter()
            .map(async |(protocol, address)| {
                let source = format!("protocols/over_{protocol}.py");
                let mut command = Command::new(self.python);
                command.arg("-Wignore::DeprecationWarning");
                command.arg(self.release.fixture(&source));
                command.arg(address).args(steps).current_dir(self.files());
                // No proxy, profile or key of the developer reaches a client.
                command.env_clear().env("HOME", self.package.path());
                command.env("AWS_EC2_METADATA_DISABLED", "true");
                command.env("PYTHONPATH", self.package.path().join("clients/python/src"));
                command.env("CLOCK_OFFSET_S", &self.clock_offset_s);
                command.env("MEANWHILE", meanwhile).kill_on_drop(true);
                let Ok(output) = timeout(secs(180), command.output()).await else {
                    return format!("{source} hangs\n");
                };
                let output = output.unwrap();
                match output.status.success() {
                    true => String::new(),
                    false => format!("{source}: {}", String::from_utf8_lossy(&output.stderr)),
                }
            });
        let errors = join_all(runs).await.concat();
        assert!(errors.is_empty(), "{meanwhile}, node {node}:\n{errors}");
    }
}

//! What operators get wrong when they set nodes up by hand: each mistake says what it is, and a corrected file and a restart are enough.

mod moved;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use tempfile::TempDir;
use ticketrail_tests::cluster::{Program, Turn, ports, secs, turn, until};

/// Machines with a node each, as somebody set them up.
struct Machines {
    folder: TempDir,
    nodes: BTreeMap<&'static str, Node>,
    _turn: Turn,
}

struct Node {
    clients: String,
    peers: String,
    process: Option<Child>,
}

impl Machines {
    async fn new(names: &[&'static str]) -> Self {
        let node = |name: &&'static str| {
            // As `ticketrail init` has them.
            let port = ports::free_with(&[100, 200]);
            let node = Node {
                clients: format!("127.0.0.1:{port}"),
                peers: format!("127.0.0.1:{}", port + 100),
                process: None,
            };
            (*name, node)
        };
        Self {
            _turn: turn(false).await,
            nodes: names.iter().map(node).collect(),
            folder: tempfile::tempdir().unwrap(),
        }
    }

    fn file(&self, name: &str, kind: &str) -> PathBuf {
        self.folder.path().join(format!("{name}.{kind}"))
    }

    /// The first members, by the order of these machines.
    fn list(&self, names: &[&str]) -> String {
        let member = |(id, name): (u64, &&str)| {
            let node = &self.nodes[name];
            format!("{id}={}@{}", node.peers, node.clients)
        };
        let members = (1..).zip(names).map(member);
        members.collect::<Vec<_>>().join(",")
    }

    /// Writes the settings of a machine, and starts it.
    fn start(&mut self, name: &'static str, node_id: u64, entrance: &str) {
        let data = self.file(name, "data");
        let node = &self.nodes[name];
        let text = format!(
            "node_id = {node_id}\nlisten = \"{}\"\npeer_listen = \"{}\"\ndata_dir = \"{}\"\n{entrance}\n",
            node.clients,
            node.peers,
            data.display()
        );
        fs::write(self.file(name, "toml"), text).unwrap();
        self.start_as_it_is(name);
    }

    /// Starts a machine with the settings that are there.
    fn start_as_it_is(&mut self, name: &'static str) {
        let log = self.file(name, "log");
        let mut serve = Command::new(Program::Product.path());
        serve
            .args(["serve", "--config"])
            .arg(self.file(name, "toml"));
        let log = File::options().create(true).append(true).open(log).unwrap();
        let process = serve
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn();
        self.nodes.get_mut(name).unwrap().process = Some(process.unwrap());
    }

    async fn ends(&mut self, name: &str) -> ExitStatus {
        let node = self.nodes.get_mut(name).unwrap();
        let process = node.process.as_mut().unwrap();
        let ended = until(name, secs(30), async || {
            process.try_wait().unwrap().ok_or("it runs")
        });
        ended.await
    }

    async fn stop(&mut self, name: &str) {
        let pid = self.nodes[name].process.as_ref().unwrap().id();
        let mut kill = Command::new("kill");
        assert!(kill.arg(pid.to_string()).status().unwrap().success());
        assert!(self.ends(name).await.success());
    }

    fn log(&self, name: &str) -> String {
        fs::read_to_string(self.file(name, "log")).unwrap()
    }

    async fn says(&self, name: &str, words: &str) {
        until(&format!("{name} to say `{words}`"), secs(30), async || {
            let log = self.log(name);
            if log.contains(words) {
                Ok(())
            } else {
                Err(log)
            }
        })
        .await;
    }

    /// A verb for these machines; its exit code, and what it said.
    async fn verb(&self, names: &[&str], line: &str) -> (i32, String) {
        let endpoints = names.iter().map(|name| self.nodes[name].clients.as_str());
        let endpoints = endpoints.collect::<Vec<_>>().join(",");
        let mut verb = tokio::process::Command::new(Program::Product.path());
        verb.args(["--endpoints", &endpoints]).args(line.split(' '));
        let output = verb.output().await.unwrap();
        let said = [output.stdout, output.stderr].concat();
        (
            output.status.code().unwrap(),
            String::from_utf8(said).unwrap(),
        )
    }

    async fn ok(&self, names: &[&str], line: &str) -> String {
        let (code, said) = self.verb(names, line).await;
        assert_eq!(code, 0, "{line}: {said}");
        said
    }
}

impl Drop for Machines {
    fn drop(&mut self) {
        for (name, node) in &mut self.nodes {
            if let Some(process) = &mut node.process {
                let _ = process.kill();
                let _ = process.wait();
            }
            if std::thread::panicking() {
                let log = fs::read_to_string(self.folder.path().join(format!("{name}.log")));
                eprintln!("--- {name}\n{}", log.unwrap_or_default());
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_mistake_says_what_it_is_and_is_cured_by_a_restart() {
    let mut machines = Machines::new(&["a", "b", "c", "d", "nobody"]).await;
    let all = ["a", "b", "c"];
    let bootstrap = format!("bootstrap = \"{}\"", machines.list(&all));

    // A line that was copied and not changed.
    for (name, id) in [("a", 1), ("b", 2), ("c", 2)] {
        machines.start(name, id, &bootstrap);
    }
    assert_eq!(machines.ends("c").await.code(), Some(5));
    // It finds that out itself, or is told if the others have founded the cluster already.
    let log = machines.log("c");
    let reasons = [
        "where `bootstrap` has node 2",
        "two nodes have the number 2",
    ];
    assert!(reasons.iter().any(|why| log.contains(why)), "{log}");
    machines.start("c", 3, &bootstrap);
    machines.ok(&all, "health --wait --timeout 30s").await;

    // A fourth machine with the number of one that is up.
    machines.start("d", 2, &bootstrap);
    assert_eq!(machines.ends("d").await.code(), Some(5));
    machines.says("d", "two nodes have the number 2").await;
    machines.says("d", "Do not remove node 2").await;

    a_healthy_restart_needs_nobody(&mut machines, &bootstrap).await;
    a_lost_disk_is_replaced_at_the_same_addresses(&mut machines, &bootstrap).await;
    for name in all {
        machines.stop(name).await;
        fs::remove_dir_all(machines.file(name, "data")).unwrap();
        fs::remove_file(machines.file(name, "log")).unwrap();
    }
    a_wrong_address_is_cured(&mut machines, &bootstrap).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copied_number_is_refused_before_the_log_knows_the_disk_of_its_owner() {
    let mut machines = Machines::new(&["a", "b", "c", "copy"]).await;
    let all = ["a", "b", "c"];
    let cluster_id = format!("cluster_id = \"{:032x}\"", 7);
    let bootstrap = format!("{cluster_id}\nbootstrap = \"{}\"", machines.list(&all));
    machines.start("a", 1, &bootstrap);
    machines.start("b", 2, &bootstrap);
    // Without the list it answers as node 3, but does not ask for its number yet.
    machines.start("c", 3, &cluster_id);
    machines.says("c", "waiting to be added").await;
    machines
        .ok(&["a", "b"], "queue create orders --timeout 30s")
        .await;

    machines.start("copy", 3, &bootstrap);
    assert_eq!(machines.ends("copy").await.code(), Some(5));
    machines.says("copy", "where `bootstrap` has node 3").await;
    machines.stop("c").await;
    machines.start("c", 3, &bootstrap);
    machines.ok(&all, "health --wait --timeout 30s").await;
}

async fn a_healthy_restart_needs_nobody(machines: &mut Machines, bootstrap: &str) {
    let all = ["a", "b", "c"];
    for name in all {
        // What was wrong before is told there.
        fs::write(machines.file(name, "log"), "").unwrap();
    }
    for (name, id) in [("a", 1), ("b", 2), ("c", 3)] {
        machines
            .ok(&all, &format!("cluster can-stop {id} --wait --timeout 30s"))
            .await;
        machines.stop(name).await;
        let others: Vec<&str> = all.into_iter().filter(|other| *other != name).collect();
        let other = id % 3 + 1;
        until("the others to miss it", secs(10), async || {
            let (code, said) = machines
                .verb(&others, &format!("cluster can-stop {other}"))
                .await;
            if code == 3 { Ok(()) } else { Err(said) }
        })
        .await;
        let (code, said) = machines.verb(&all, "health").await;
        assert_eq!(code, 3, "{said}");
        machines.start(name, id, bootstrap);
        machines.ok(&all, "health --wait --timeout 30s").await;
    }
    for name in all {
        let log = machines.log(name);
        let alarming = log
            .lines()
            .find(|line| line.contains(" WARN ") || line.contains(" ERROR "));
        assert_eq!(alarming, None, "{name}");
    }
}

async fn a_lost_disk_is_replaced_at_the_same_addresses(machines: &mut Machines, bootstrap: &str) {
    machines.stop("c").await;
    fs::remove_dir_all(machines.file("c", "data")).unwrap();
    machines.start("c", 3, bootstrap);
    assert_eq!(machines.ends("c").await.code(), Some(5));
    machines.says("c", "If the disk of node 3 is lost").await;
    // As the message says: a new number, and the old one goes when that votes.
    let join = format!("join = \"{}\"", machines.nodes["a"].clients);
    machines.start("c", 4, &join);
    machines.says("c", "this node votes").await;
    let said = machines.ok(&["a", "b", "c"], "cluster remove 3").await;
    assert!(
        said.contains("node 3 is removed") && !said.contains("warning"),
        "{said}"
    );
    let said = machines.ok(&["a", "b", "c"], "cluster remove 4").await;
    assert!(said.contains("the loss of none"), "{said}");
    assert_eq!(machines.ends("c").await.code(), Some(5));
    fs::remove_dir_all(machines.file("c", "data")).unwrap();
    machines.start("c", 5, &join);
    machines.ok(&["c"], "health --wait --timeout 30s").await;
    init_writes_its_settings(machines).await;
}

/// And says the commands that are left to do.
async fn init_writes_its_settings(machines: &mut Machines) {
    let all = ["a", "b", "c"];
    let address = machines.nodes["c"].clients.clone();
    let data = machines.file("c", "data");
    let folder = machines.folder.path().display().to_string();
    let init = format!(
        "init --join --nodes {address} --to {folder} --data-dir {}",
        data.display()
    );
    let (code, said) = machines.verb(&all, &init).await;
    assert_eq!(code, 2, "{said}");
    assert!(
        said.contains("is node 5 of this cluster, and answers"),
        "{said}"
    );
    machines.stop("c").await;
    fs::remove_dir_all(&data).unwrap();
    let said = machines.ok(&["a", "b"], &init).await;
    assert!(said.contains("instead of node 5"), "{said}");
    fs::rename(
        format!("{folder}/ticketrail-6.toml"),
        machines.file("c", "toml"),
    )
    .unwrap();
    machines.start_as_it_is("c");
    machines.ok(&["c"], "health --wait --timeout 30s").await;
    let commands = said.lines().flat_map(|line| line.trim().split(" && "));
    let next = commands.filter_map(|line| line.strip_prefix("ticketrail cluster "));
    for command in next {
        machines.ok(&all, &format!("cluster {command}")).await;
    }
    let status = machines.ok(&all, "cluster status").await;
    assert!(!status.contains(" down "), "{status}");
    // It shares its machine with the others, and so has a folder with its number.
    assert!(machines.file("c", "data-6").exists() && !data.exists());
    fs::create_dir(&data).unwrap();
}

async fn a_wrong_address_is_cured(machines: &mut Machines, bootstrap: &str) {
    let all = ["a", "b", "c"];
    let (right, wrong) = (&machines.nodes["c"].peers, &machines.nodes["nobody"].peers);
    let mistaken = bootstrap.replace(right, wrong);
    let wrong = wrong.clone();
    for (name, id) in [("a", 1), ("b", 2), ("c", 3)] {
        machines.start(name, id, &mistaken);
    }
    machines
        .says("c", "the others look for this node where it is not reached")
        .await;
    machines.says("a", &wrong).await;
    let log = machines.log("a");
    // Node 2 may have been away, if it was slow to start.
    let is_wrong = |line: &str| line.contains("is reached again") && line.contains(&wrong);
    assert!(!log.lines().any(is_wrong), "{log}");
    machines.stop("c").await;
    machines.start("c", 3, bootstrap);
    machines.ok(&all, "health --wait --timeout 30s").await;
    machines.says("c", "know its own now").await;
}

#[test]
fn a_misspelt_variable_is_refused_as_a_misspelt_key_is() {
    let serve = |name: &str, file: Option<&Path>| {
        let mut serve = Command::new(Program::Product.path());
        serve.arg("serve").env(name, "x");
        if let Some(file) = file {
            serve.arg("--config").arg(file);
        }
        let output = serve.output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        (output.status.code(), said)
    };
    let (code, said) = serve("TICKETRAIL_LISTN", None);
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("did you mean `TICKETRAIL_LISTEN`?"), "{said}");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("node.toml");
    fs::write(&file, "listn = \"x\"\n").unwrap();
    let (code, said) = serve("TICKETRAIL_VERSION", Some(&file));
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("listn"), "{said}");
}

//! Nodes that run with the files of `init --secure`, and the operator who has these files.

use std::fs::{self, File};
use std::ops::Deref;
use std::process::{Child, Command, Stdio};

use serde_json::Value;
use ticketrail_tests::cluster::{WORKER_THREADS_VARIABLE, ports, worker_threads};

use crate::certificates::operator::Operator;
use crate::dev::PROGRAM;

pub(super) struct Site {
    operator: Operator,
    /// The client addresses of the nodes that were started.
    addresses: Vec<String>,
    nodes: Vec<Child>,
}

/// An address for `init --nodes`.
fn free_address() -> String {
    format!("127.0.0.1:{}", ports::free_with(&[100, 200]))
}

impl Site {
    /// Writes the file of the only node of a new cluster.
    pub(super) fn init(flags: &[&str]) -> Self {
        let operator = Operator::new();
        // The logs are kept apart from the files that a refused command must not change.
        fs::create_dir(operator.path("logs")).unwrap();
        let init = format!("init --secure --data-dir data --nodes {}", free_address());
        operator.ok(&[&[init.as_str()], flags].concat().join(" "));
        Self {
            operator,
            addresses: Vec::new(),
            nodes: Vec::new(),
        }
    }

    /// Writes the file of a learner, whose start and end change no majority. Returns what `init` said.
    pub(super) fn join(&self, id: u64) -> String {
        let init = "init --join --secure --data-dir data --nodes";
        let said = self.ok(&format!("{init} {}", free_address()));
        let file = format!("ticketrail-{id}.toml");
        self.write(&file, &format!("learner = true\n{}", self.read(&file)));
        said
    }

    pub(super) fn status(&self) -> Value {
        serde_json::from_str(&self.ok("cluster status --output json")).unwrap()
    }

    /// Starts a node, adds it to the operator's context, and waits until all nodes are ready.
    pub(super) fn start(&mut self, id: u64) {
        let file = format!("ticketrail-{id}.toml");
        let log = File::create(self.path(&format!("logs/{id}"))).unwrap();
        let node = Command::new(PROGRAM)
            .args(["serve", "--config", &file])
            .current_dir(self.path("."))
            .env("TICKETRAIL_TEST_SEGMENT_BYTES", (8 << 20).to_string())
            .env(WORKER_THREADS_VARIABLE, worker_threads(1))
            .stdin(Stdio::null())
            .stderr(log)
            .spawn();
        self.nodes.push(node.unwrap());
        let address = self.written(&file).listen.unwrap();
        self.addresses.push(address);
        self.ok(&format!(
            "context add site --replace --use --ca ticketrail-ca.pem --token-file admin.token --endpoints {}",
            self.addresses.join(",")
        ));
        self.ok("health --wait --timeout 1m");
    }
}

impl Deref for Site {
    type Target = Operator;

    fn deref(&self) -> &Operator {
        &self.operator
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

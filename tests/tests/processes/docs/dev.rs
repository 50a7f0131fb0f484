//! The cluster of a page: `ticketrail dev`, as the pages tell their readers to start it.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use ticketrail_tests::cluster::{
    Program, WORKER_THREADS_VARIABLE, ports, test_environment, worker_threads,
};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::timeout;

/// Far above what it takes, for busy machines.
const PATIENCE: Duration = Duration::from_secs(40);
/// The ports of each node, from the cluster's first one: for clients, peers and metrics.
const OWN_PORTS: [u16; 3] = [0, 100, 200];
/// For each other protocol: its flag, its first port here, and that on the pages.
const GATEWAYS: [(&str, u16, u16); 9] = [
    ("--amqp", 10, 5672),
    ("--amqp-management", 20, 15_672),
    ("--servicebus", 80, 5300),
    ("--redis", REDIS, 6379),
    ("--sqs", SQS, 9324),
    ("--kafka", 50, 9092),
    ("--activemq", 60, 61_616),
    ("--stomp", 70, 61_613),
    ("--mqtt", 75, 1883),
];
const REDIS: u16 = 30;
const SQS: u16 = 40;
const CONSOLE: u16 = 90;

/// A running `ticketrail dev`; it stops its nodes when this is dropped.
pub(crate) struct Dev {
    command: Command,
    process: Child,
    keys: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
    pub(crate) base_port: u16,
    /// What it said when it started.
    pub(crate) banner: Vec<String>,
}

impl Dev {
    pub(crate) async fn start(folder: &Path, more: &[&str]) -> Self {
        let base_port = ports::free_with(&Vec::from_iter(on_the_pages().map(|(port, _)| port)));
        // It goes when the test does, however that ends, and its nodes with it.
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "TERM"])
            .arg(Program::Product.path())
            .args(["dev", "--base-port", &base_port.to_string()])
            .args(GATEWAYS.map(|(flag, port, _)| format!("{flag}={}", base_port + port)))
            .args(more)
            .env_remove(super::ONE_PAGE)
            .envs(test_environment())
            .env(WORKER_THREADS_VARIABLE, worker_threads(1))
            .current_dir(folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        Self::run(command, base_port).await
    }

    /// Quits it, and starts it with the same folder and ports.
    pub(crate) async fn start_again(mut self) -> Self {
        self.keys.write_all(b"q\n").await.unwrap();
        let ended = timeout(PATIENCE, self.process.wait()).await.unwrap();
        assert!(ended.unwrap().success());
        Self::run(self.command, self.base_port).await
    }

    async fn run(mut command: Command, base_port: u16) -> Self {
        let mut process = command.spawn().unwrap();
        let output = BufReader::new(process.stdout.take().unwrap());
        let mut dev = Self {
            keys: process.stdin.take().unwrap(),
            command,
            process,
            lines: output.lines(),
            base_port,
            banner: Vec::new(),
        };
        dev.banner = dev.until("Here: ").await;
        dev
    }

    /// Where a client finds it.
    pub(crate) fn endpoints(&self) -> String {
        let [first, second, third] = [0, 1, 2].map(|node| self.base_port + node);
        format!("http://127.0.0.1:{first},{second},{third}")
    }

    /// The variables that its banner tells the reader to export.
    pub(crate) fn exports(&self) -> impl Iterator<Item = (&str, String)> {
        self.banner.iter().filter_map(|line| {
            let (name, value) = line.trim().strip_prefix("export ")?.split_once('=')?;
            Some((name, value.trim_matches('\'').to_owned()))
        })
    }

    /// Where its pages are.
    pub(crate) fn console(&self) -> String {
        format!("http://{}", local(self.base_port + CONSOLE))
    }

    /// Where its first node serves Redis's clients.
    pub(crate) fn redis_port(&self) -> u16 {
        self.base_port + REDIS
    }

    /// Where its first node serves the clients of SQS and SNS.
    pub(crate) fn sqs_address(&self) -> String {
        local(self.base_port + SQS)
    }

    /// Where its nodes serve their metrics.
    pub(crate) fn metrics_addresses(&self) -> [String; 3] {
        [200, 201, 202].map(|port| local(self.base_port + port))
    }

    /// Types `k 3` or `r 3`, for instance, and waits until it says that node 3 is killed, or started.
    pub(crate) async fn press(&mut self, keys: &str) {
        let (key, node) = keys.split_once(' ').expect("a key and a node");
        let said = match key {
            "k" => "was killed",
            "r" => "started",
            _ => panic!("the pages know no key `{key}`"),
        };
        let line = format!("{keys}\n");
        self.keys.write_all(line.as_bytes()).await.unwrap();
        self.until(&format!("node {node} {said}")).await;
    }

    /// With the addresses that the pages show.
    pub(crate) fn as_shown(&self, text: &str) -> String {
        on_the_pages().fold(text.to_owned(), |text, (port, shown)| {
            text.replace(&local(self.base_port + port), &shown)
        })
    }

    /// The same, as long as it was: what follows an address stays where it is.
    pub(crate) fn as_shown_in_place(&self, text: &str) -> String {
        on_the_pages().fold(text.to_owned(), |text, (port, shown)| {
            let real = local(self.base_port + port);
            text.replace(&real, &format!("{shown:<0$}", real.len()))
        })
    }

    /// With the addresses that it has.
    pub(crate) fn as_it_is(&self, text: &str) -> String {
        on_the_pages().fold(text.to_owned(), |text, (port, shown)| {
            text.replace(&shown, &local(self.base_port + port))
        })
    }

    /// Waits until it says this.
    pub(crate) async fn said(&mut self, text: &str) {
        self.until(text).await;
    }

    async fn until(&mut self, text: &str) -> Vec<String> {
        let mut seen = Vec::new();
        loop {
            let line = timeout(PATIENCE, self.lines.next_line()).await;
            let line = line.unwrap_or_else(|_| panic!("no line `{text}`, only {seen:#?}"));
            let line = line.unwrap();
            seen.push(line.unwrap_or_else(|| panic!("it ended: {seen:#?}")));
            if seen.last().is_some_and(|line| line.contains(text)) {
                return seen;
            }
        }
    }
}

/// Each port of a cluster, from its first one, with the address that the pages show for it.
fn on_the_pages() -> impl Iterator<Item = (u16, String)> {
    let own = OWN_PORTS.map(|port| (port, 7400 + port));
    let gateways = GATEWAYS.map(|(_, port, shown)| (port, shown));
    let rows = own.into_iter().chain(gateways);
    let of_nodes = rows.flat_map(|(port, shown)| (0..3).map(move |at| (port + at, shown + at)));
    let all = of_nodes.chain([(CONSOLE, 7400 + CONSOLE)]);
    all.map(|(port, shown)| (port, local(shown)))
}

fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

//! A stream that the old release began, and that grew during the upgrade, is a topic afterwards.

use std::fmt::Write;
use std::fs;

use ticketrail_tests::cluster::{Cluster, NodeId, ports, secs};
use tokio::process::Command;
use tokio::time::timeout;

const STREAM: &str = "old-events";

pub(super) struct OldStream {
    /// Its messages, as kcat must print them.
    lines: String,
    addresses: Vec<String>,
}

impl OldStream {
    pub(super) async fn create(cluster: &Cluster) -> Self {
        cluster.queue(STREAM).stream().create().await;
        Self {
            lines: String::new(),
            addresses: Vec::new(),
        }
    }

    pub(super) async fn publish(&mut self, cluster: &Cluster) {
        let arguments = ["publish", STREAM, "shipped", "--group-key", "ada"];
        cluster.ok(&arguments).await;
        self.expect("ada", "shipped");
    }

    /// The node opens its Kafka port at its next start. No old program accepts its settings afterwards.
    pub(super) fn open_port(&mut self, cluster: &Cluster, id: NodeId) {
        let address = format!("127.0.0.1:{}", ports::free());
        let file = cluster.settings_file(id);
        let others = fs::read_to_string(&file).unwrap();
        fs::write(file, format!("kafka.listen = {address:?}\n{others}")).unwrap();
        self.addresses.push(address);
    }

    /// kcat adds a record, and reads the whole topic in a group.
    pub(super) async fn use_as_topic(mut self, cluster: &Cluster) {
        let file = cluster.folder().join("record");
        fs::write(&file, "charged").unwrap();
        let (file, once) = (file.to_str().unwrap(), "-Xenable.idempotence=true");
        self.kcat(&["-P", once, "-t", STREAM, "-kbob", file]).await;
        self.expect("bob", "charged");

        let from_start = "-Xauto.offset.reset=earliest";
        let read = ["-Gbilling", from_start, "-e", "-f%o %k %s\n", STREAM];
        assert_eq!(self.kcat(&read).await, self.lines);
        assert_eq!(cluster.group(STREAM, "billing").await.lag, 0);
    }

    fn expect(&mut self, key: &str, value: &str) {
        let offset = self.lines.lines().count();
        writeln!(self.lines, "{offset} {key} {value}").unwrap();
    }

    async fn kcat(&self, arguments: &[&str]) -> String {
        let mut kcat = Command::new("kcat");
        kcat.args(["-F", "/dev/null", "-b", &self.addresses.join(",")]);
        let ended = timeout(secs(60), kcat.args(arguments).kill_on_drop(true).output());
        let output = ended.await.unwrap().expect("kcat is installed");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

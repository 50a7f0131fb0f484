//! Runs the examples of one language, today's or a release's, on one node, and checks what each of them prints.

use std::fs;
use std::path::PathBuf;

use futures::future::join_all;
use tempfile::TempDir;
use ticketrail_client::{Client, Failure};
use ticketrail_tests::cluster::{Cluster, secs, until};
use tokio::process::Command;

use super::Example;

/// The programs that take messages from a queue of their name: their other arguments, and a line that they print.
const CONSUMERS: [(&str, &[&str], &str); 5] = [
    ("workers", &["2"], "done ben"),
    ("convert", &[], "converted ben"),
    ("batches", &["rows.db"], "2 rows"),
    ("work", &[], "acknowledged 2 ben"),
    ("consume", &[], "worked on 2 ben"),
];

pub(crate) enum Programs {
    Python { python: PathBuf, folder: PathBuf },
    Go { built: PathBuf },
}

pub(crate) struct Runner {
    pub(crate) cluster: Cluster,
    programs: Programs,
    /// Where the programs run.
    home: TempDir,
}

impl Runner {
    pub(crate) async fn new(programs: Programs) -> Self {
        let cluster = Cluster::builder().nodes(1).start().await;
        cluster.has_newest_version().await;
        let home = TempDir::new().unwrap();
        Self {
            cluster,
            programs,
            home,
        }
    }

    /// Whether [`Self::with_arguments`] runs this program.
    pub(crate) fn has_arguments(name: &str) -> bool {
        let others = ["shop", "ask", "answer", "publish", "letters"];
        others.contains(&name) || CONSUMERS.iter().any(|consumer| consumer.0 == name)
    }

    /// The programs that both languages have.
    pub(crate) async fn with_arguments(&self) {
        join_all(CONSUMERS.map(|consumer| self.two_orders(consumer))).await;
        tokio::join!(self.questions(), self.letters());
    }

    pub(crate) async fn shop_and_workers(&self) {
        self.two_orders(CONSUMERS[0]).await;
    }

    /// Runs a program that has no arguments; what it printed. Each has a namespace, since they use the same names with other settings.
    pub(crate) async fn pattern(&self, name: &str) -> Vec<String> {
        self.cluster.ok(&["namespace", "create", name]).await;
        let mut command = self.command(name);
        command.env("TICKETRAIL_NAMESPACE", name);
        let mut program = Example::start(command, false);
        program.succeeded().await;
        program.lines("")
    }

    /// Starts any command where the programs run, with the address of the node.
    pub(crate) fn start_command(&self, command: Command) -> Example {
        Example::start(self.at_home(command), false)
    }

    pub(crate) fn start(&self, name: &str, arguments: &[&str]) -> Example {
        let mut command = self.command(name);
        command.args(arguments);
        Example::start(command, false)
    }

    /// Runs a program to its end; what it printed.
    pub(crate) async fn run(&self, name: &str, arguments: &[&str]) -> Vec<String> {
        let mut program = self.start(name, arguments);
        program.succeeded().await;
        program.lines("")
    }

    fn command(&self, name: &str) -> Command {
        self.at_home(match &self.programs {
            Programs::Python { python, folder } => {
                let mut command = Command::new(python);
                command.arg(folder.join(format!("{name}.py")));
                command
            }
            Programs::Go { built } => Command::new(built.join(name)),
        })
    }

    fn at_home(&self, mut command: Command) -> Command {
        command
            .env("TICKETRAIL_NODES", self.cluster.endpoints())
            .current_dir(self.home.path());
        command
    }

    async fn two_orders(&self, (queue, more, line): (&str, &[&str], &str)) {
        self.cluster.queue(queue).create().await;
        let list = format!("{queue}.txt");
        fs::write(self.home.path().join(&list), "1 ann\n2 ben\n").unwrap();
        assert_eq!(self.run("shop", &[&list, queue]).await, ["sent 2 orders"]);
        let program = self.start(queue, &[&[queue], more].concat());
        until(line, secs(60), async || {
            let (said, stats) = (program.said(""), self.cluster.stats(queue).await);
            let is_done = said.contains(line) && stats.acknowledged == 2;
            is_done.then_some(()).ok_or((said, program.errors()))
        })
        .await;
    }

    async fn questions(&self) {
        self.cluster.queue("questions").create().await;
        let mut answer = self.start("answer", &["questions"]);
        let mut answers = self.run("ask", &["questions", "2"]).await;
        answers.sort();
        assert_eq!(answers, ["1 * 7 = 7", "2 * 7 = 14"]);
        answer.interrupt().await;
        answer.succeeded().await;
    }

    async fn letters(&self) {
        let cluster = &self.cluster;
        cluster.queue("dead").create().await;
        let mail = cluster.queue("mail").max_deliveries(1);
        mail.dead_letters_to("dead").create().await;
        let published = self.run("publish", &["mail", "1"]).await;
        assert_eq!(published, ["confirmed message 1"]);
        let client = Client::connect(cluster.endpoints()).await.unwrap();
        let fail = |_| async { Err(Failure::new("nobody is at home")) };
        let mut worker = client.consumer("mail").handle(fail).await.unwrap();
        let dead = cluster.stats_when("dead", "a dead letter", |stats| stats.ready == 1);
        dead.await;
        worker.drain().await.unwrap();
        let said = self.run("letters", &["dead"]).await;
        assert_eq!(said[0], "1 max_deliveries from mail");
        assert_eq!(cluster.stats("mail").await.ready, 1);
    }
}

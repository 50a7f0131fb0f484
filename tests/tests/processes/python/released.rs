//! Programs of release 0.2.0 run unchanged on the package: all of its examples, and `shop.py` of its fixtures.
//!
//! They were written against a folder `ticketrail` that lay beside them. Here that folder is left out.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use futures::future::join_all;
use tempfile::TempDir;
use ticketrail_tests::cluster::{Cluster, secs, until};
use ticketrail_tests::release::Release;
use tokio::process::Command as AsyncCommand;

use crate::examples::{Example, prepared, root, run};

const RELEASE: Release = Release::ALL[1];

/// The programs that declare what they need: how many lines each printed in that release, and how the last begins.
const PATTERNS: [(&str, usize, &str); 9] = [
    ("back_pressure", 2, "300 pictures published"),
    ("broadcast", 3, "mail: coffee is 3"),
    ("delay", 2, "reminders: your table is free"),
    ("priority", 1, "reports: the report for the meeting at ten"),
    ("replay", 5, "orders: water"),
    ("retry", 5, "mail.dead: to nobody"),
    ("severity", 3, "archive: disk full"),
    ("throttle", 4, "text 4 after"),
    ("topics", 8, "errors: mail.error"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn programs_of_the_release_run_unchanged_on_the_package() {
    let (Some(python), Some(folder)) = (
        prepared("old programs in python", super::prepare).await,
        prepared("the examples of the release", examples_from_git).await,
    ) else {
        return;
    };
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    let old = Old {
        python,
        folder,
        cluster,
    };
    tokio::join!(old.patterns(), old.consumers(), old.shop_of_the_fixtures());
    tokio::join!(old.questions(), old.letters());
}

fn examples_from_git() -> Result<TempDir, String> {
    let folder = TempDir::new().unwrap();
    let commit = fs::read_to_string(RELEASE.fixture("commit")).unwrap();
    let archive = folder.path().join("examples.tar.gz");
    let mut git = Command::new("git");
    git.args(["archive", "--output"]).arg(&archive);
    git.arg(format!("{}:examples/python", commit.trim()));
    run(git.current_dir(root()))?;
    crate::released_data::unpack(&archive, folder.path());
    fs::remove_dir_all(folder.path().join("ticketrail")).unwrap();
    Ok(folder)
}

struct Old {
    python: PathBuf,
    folder: TempDir,
    cluster: Cluster,
}

impl Old {
    fn command(&self, arguments: &[&str]) -> AsyncCommand {
        let mut command = AsyncCommand::new(&self.python);
        command
            .args(arguments)
            .env("TICKETRAIL_NODES", self.cluster.endpoints())
            .current_dir(self.folder.path());
        command
    }

    fn start(&self, arguments: &[&str]) -> Example {
        Example::start(self.command(arguments), false)
    }

    /// Runs a program to its end; what it printed.
    async fn run(&self, arguments: &[&str]) -> Vec<String> {
        let mut program = self.start(arguments);
        program.succeeded().await;
        program.lines("")
    }

    /// Each has a namespace, since they use the same names with other settings.
    async fn patterns(&self) {
        for (name, count, last) in PATTERNS {
            self.cluster.ok(&["namespace", "create", name]).await;
            let mut command = self.command(&[&format!("{name}.py")]);
            command.env("TICKETRAIL_NAMESPACE", name);
            let mut program = Example::start(command, false);
            program.succeeded().await;
            let lines = program.lines("");
            let is_as_shown = lines.len() == count && lines[count - 1].starts_with(last);
            assert!(is_as_shown, "{name}: {lines:?}");
        }
    }

    /// Two orders for each program that takes messages.
    async fn consumers(&self) {
        let consumers: [(&str, &[&str], &str); 5] = [
            ("workers", &["2"], "done ben"),
            ("convert", &[], "converted ben"),
            ("batches", &["rows.db"], "2 rows"),
            ("work", &[], "acknowledged 2 ben"),
            ("consume", &[], "worked on 2 ben"),
        ];
        join_all(consumers.map(async |(queue, more, line)| {
            self.cluster.queue(queue).create().await;
            let list = format!("{queue}.txt");
            fs::write(self.folder.path().join(&list), "1 ann\n2 ben\n").unwrap();
            let sent = self.run(&["shop.py", &list, queue]).await;
            assert_eq!(sent, ["sent 2 orders"]);
            let file = format!("{queue}.py");
            let program = self.start(&[&[file.as_str(), queue], more].concat());
            until(line, secs(60), async || {
                let (said, stats) = (program.said(""), self.cluster.stats(queue).await);
                let is_done = said.contains(line) && stats.acknowledged == 2;
                is_done.then_some(()).ok_or((said, program.errors()))
            })
            .await;
        }))
        .await;
    }

    async fn questions(&self) {
        self.cluster.queue("questions").create().await;
        let mut answer = self.start(&["answer.py", "questions"]);
        let mut answers = self.run(&["ask.py", "questions", "2"]).await;
        answers.sort();
        assert_eq!(answers, ["1 * 7 = 7", "2 * 7 = 14"]);
        answer.interrupt().await;
        answer.succeeded().await;
    }

    /// `workers` fails at a message of `publish`, which does not begin with a number.
    async fn letters(&self) {
        let cluster = &self.cluster;
        cluster.queue("dead").create().await;
        let mail = cluster.queue("mail").max_deliveries(1);
        mail.dead_letters_to("dead").create().await;
        let published = self.run(&["publish.py", "mail", "1"]).await;
        assert_eq!(published, ["confirmed message 1"]);
        let mut workers = self.start(&["workers.py", "mail", "1"]);
        let dead = cluster.stats_when("dead", "a dead letter", |stats| stats.ready == 1);
        dead.await;
        workers.interrupt().await;
        workers.succeeded().await;
        let said = self.run(&["letters.py", "dead"]).await;
        assert_eq!(said[0], "1 max_deliveries from mail");
        assert_eq!(cluster.stats("mail").await.ready, 1);
    }

    /// It checks its own answers.
    async fn shop_of_the_fixtures(&self) {
        let shop = RELEASE.fixture("shop.py");
        for part in ["fill", "show", "finish"] {
            self.run(&[shop.to_str().unwrap(), part]).await;
        }
        assert_eq!(self.cluster.stats("chores").await.acknowledged, 2);
    }
}

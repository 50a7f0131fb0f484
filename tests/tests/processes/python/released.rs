//! Programs of release 0.2.0 run unchanged on the package: all of its examples, and `shop.py` of its fixtures.
//!
//! They were written against a folder `ticketrail` that lay beside them. Here that folder is left out.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use ticketrail_tests::release::Release;
use tokio::process::Command as AsyncCommand;

use crate::examples::runner::{Programs, Runner};
use crate::examples::{prepared, root, run};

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
#[ignore = "needs Python, and the history of the repository"]
async fn programs_of_the_release_run_unchanged_on_the_package() {
    let python = prepared("old programs in python", super::prepare).await;
    let examples = prepared("the examples of the release", examples_from_git).await;
    let runner = Runner::new(Programs::Python {
        python: python.clone(),
        folder: examples.path().to_owned(),
    });
    let runner = runner.await;
    tokio::join!(
        runner.with_arguments(),
        shop_of_the_fixtures(&runner, &python),
        patterns(&runner),
        an_exception_makes_a_dead_letter(&runner),
    );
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

async fn patterns(runner: &Runner) {
    for (name, count, last) in PATTERNS {
        let lines = runner.pattern(name).await;
        let is_as_shown = lines.len() == count && lines[count - 1].starts_with(last);
        assert!(is_as_shown, "{name}: {lines:?}");
    }
}

/// `workers` fails at a message of `publish`, which does not begin with a number.
async fn an_exception_makes_a_dead_letter(runner: &Runner) {
    let cluster = &runner.cluster;
    cluster.queue("failed").create().await;
    let texts = cluster.queue("texts").max_deliveries(1);
    texts.dead_letters_to("failed").create().await;
    runner.run("publish", &["texts", "1"]).await;
    let mut workers = runner.start("workers", &["texts", "1"]);
    let dead = cluster.stats_when("failed", "a dead letter", |stats| stats.ready == 1);
    dead.await;
    workers.interrupt().await;
    workers.succeeded().await;
    let said = runner.run("letters", &["failed"]).await;
    assert_eq!(said[0], "1 max_deliveries from texts");
}

/// It checks its own answers.
async fn shop_of_the_fixtures(runner: &Runner, python: &Path) {
    for part in ["fill", "show", "finish"] {
        let mut shop = AsyncCommand::new(python);
        shop.arg(RELEASE.fixture("shop.py")).arg(part);
        runner.start_command(shop).succeeded().await;
    }
    assert_eq!(runner.cluster.stats("chores").await.acknowledged, 2);
}

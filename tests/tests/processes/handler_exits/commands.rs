//! `ticketrail consume --exec`. Each body is a line for the shell.

use tempfile::TempDir;
use ticketrail_tests::cluster::{Cluster, Program, secs, until};
use tokio::process::Command;

use super::End::{Acknowledged, Failed, FailedForLonger, Postponed, Rejected, Untouched};
use super::{Cases, one_node};
use crate::examples::Example;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_command_that_ends_with_0_in_time_acknowledges() {
    let cluster = one_node().await;
    by_codes_and_signals(&cluster).await;
    with_times_of_their_own(&cluster).await;
    when_their_time_is_over(&cluster).await;
    what_cannot_be_run_costs_no_message(&cluster).await;
    while_the_consumer_stops(&cluster).await;
}

impl Cases<'_> {
    fn consume(&self, options: &[&str]) -> Command {
        let mut command = Command::new(Program::Product.path());
        command
            .args(["--endpoints", self.cluster.address(1)])
            .args(["consume", self.queue, "--exec", r#"eval "$(cat)""#])
            .args(["--count", &self.table.len().to_string()])
            .args(options);
        command
    }

    async fn consume_and_check(&self, options: &[&str], code: i32) {
        let mut program = Example::start(self.consume(options), false);
        let status = program.ended().await;
        self.check().await;
        assert_eq!(status.code(), Some(code), "{}", program.errors());
    }
}

async fn by_codes_and_signals(cluster: &Cluster) {
    let odd = [
        ("exit 1", Failed),
        ("exit 2", Failed),
        ("exit 64", Failed),
        ("exit 65", Rejected),
        ("exit 66", Failed),
        // It says "not now" only with --not-now.
        ("exit 75", Failed),
        // A command that has worked can be run.
        ("exit 126", Failed),
        ("exit 127", Failed),
        ("exit 128", Failed),
        ("exit 130", Failed),
        ("exit 141", Failed),
        ("exit 255", Failed),
        ("kill -TERM $$", Failed),
        ("kill -KILL $$", Failed),
        ("kill -PIPE $$", Failed),
        ("kill -USR1 $$", Failed),
        ("exec <&- >&- 2>&-; exit 1", Failed),
        ("echo error >&2", Acknowledged),
    ];
    // Failures in a row would be slowed down.
    let table = odd.map(|row| [("exit 0", Acknowledged), row]).concat();
    let cases = Cases::new(cluster, "codes", &table).await;
    cases.consume_and_check(&[], 0).await;
}

async fn with_times_of_their_own(cluster: &Cluster) {
    let table = [
        ("exit 74", FailedForLonger),
        ("exit 75", Postponed),
        ("exit 76", FailedForLonger),
        ("exit 65", Rejected),
        ("kill -KILL $$", FailedForLonger),
        ("exit 0", Acknowledged),
    ];
    let cases = Cases::new(cluster, "times", &table).await;
    let options = ["--not-now=1h", "--retry-after=3h", "--job-timeout=0s"];
    cases.consume_and_check(&options, 0).await;
}

/// A command that leaves politely when it is told to has not done its work.
async fn when_their_time_is_over(cluster: &Cluster) {
    let table = [
        ("trap 'exit 0' TERM; while :; do sleep 1; done", Failed),
        ("trap 'exit 65' TERM; while :; do sleep 1; done", Failed),
        ("trap 'exit 75' TERM; while :; do sleep 1; done", Failed),
    ];
    let cases = Cases::new(cluster, "late", &table).await;
    let options = ["--jobs=3", "--not-now=1h", "--job-timeout=400ms"];
    cases.consume_and_check(&options, 0).await;
}

async fn what_cannot_be_run_costs_no_message(cluster: &Cluster) {
    for (queue, line) in [("missing", "exit 127"), ("forbidden", "exit 126")] {
        let table = [("exit 1", Failed), (line, Untouched), ("exit 0", Untouched)];
        let cases = Cases::new(cluster, queue, &table).await;
        cases.consume_and_check(&[], 5).await;
    }
}

async fn while_the_consumer_stops(cluster: &Cluster) {
    let table = [
        (". ./wait; exit 0", Acknowledged),
        (". ./wait; exit 1", Failed),
        (". ./wait; exit 65", Rejected),
        (". ./wait; kill -TERM $$", Failed),
        ("exit 0", Untouched),
    ];
    let cases = Cases::new(cluster, "stopped", &table).await;
    let folder = TempDir::new().unwrap();
    let wait = folder.path().join("wait");
    std::fs::write(
        &wait,
        "echo began; while [ -e wait ]; do sleep 0.02; done\n",
    )
    .unwrap();
    let mut command = cases.consume(&["--jobs=4"]);
    command.current_dir(&folder);
    let mut program = Example::start(command, false);
    until("the commands to begin", secs(30), async || {
        let begun = program.lines("began").len();
        (begun == 4).then_some(()).ok_or(program.errors())
    })
    .await;
    program.interrupt().await;
    until("Ctrl-C to be heard", secs(30), async || {
        let remarks = program.errors();
        remarks.contains("stopping").then_some(()).ok_or(remarks)
    })
    .await;
    std::fs::remove_file(wait).unwrap();
    program.ended().await;
    cases.check().await;
}

//! Whole runs of the tester. A failed one leaves its history and report in `target/jepsen-like`.

use std::process::Command;

fn passes(arguments: &str) {
    let output = Command::new(env!("CARGO_BIN_EXE_ticketrail-jepsen-like"))
        .args(["run", "--seed", &ticketrail_tests::seed().to_string()])
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let [progress, summary] =
        [&output.stderr, &output.stdout].map(|text| String::from_utf8_lossy(text));
    assert!(output.status.success(), "{progress}{summary}");
}

#[test]
fn a_short_run_breaks_no_promise() {
    // Long enough for several rounds: after a single outage, a busy machine may not have reached the stream's retention.
    passes("--minutes 0.6 --nemesis power-cut,isolate-leader --unprivileged");
}

#[test]
#[ignore = "takes minutes"]
fn three_nodes_survive_every_nemesis() {
    passes("--minutes 0 --nodes 3");
}

#[test]
#[ignore = "takes minutes"]
fn five_nodes_survive_every_nemesis() {
    passes("--minutes 0 --nodes 5");
}

#[test]
#[ignore = "takes minutes"]
fn a_hundred_schedules_and_ten_thousand_jobs_survive_every_nemesis() {
    passes("--minutes 0 --jobs 10000 --workload jobs,schedules");
}

#[test]
#[ignore = "needs Docker"]
fn the_compose_cluster_survives_its_faults() {
    passes("--minutes 1 --compose");
}

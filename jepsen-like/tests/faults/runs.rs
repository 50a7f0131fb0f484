//! Whole runs of the tester. A failed one leaves its history and report in `target/jepsen-like`.

use std::process::Command;
use std::sync::Mutex;

fn passes(arguments: &str) {
    // Two cores serve one run at a time. A run that has failed holds up no other.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock();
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
    passes("--minutes 0.6 --workload grpc --nemesis power-cut,isolate-leader --unprivileged");
}

#[test]
#[ignore = "takes a minute"]
fn a_stream_is_replayed_while_its_bucket_fails() {
    passes(
        "--minutes 0 --archive --workload queue --nemesis bucket-away,bucket-slow,bucket-damage,power-cut --unprivileged",
    );
}

#[test]
#[ignore = "takes minutes"]
fn a_cluster_with_an_archive_survives_every_nemesis() {
    passes("--minutes 0 --archive --workload grpc");
}

#[test]
#[ignore = "takes a minute"]
fn namespaces_change_their_shard_without_root() {
    passes(
        "--minutes 0 --shards 2 --workload queue,owners --nemesis power-cut,isolate-leader,split-shards --unprivileged",
    );
}

#[test]
#[ignore = "takes half an hour"]
fn two_shards_survive_every_nemesis() {
    passes("--minutes 30 --shards 2");
}

#[test]
#[ignore = "needs Python"]
fn a_short_run_of_the_other_protocols_breaks_no_promise() {
    passes(
        "--minutes 0.5 --workload amqp,redis,sqs,kafka,crossing,hand-over --nemesis power-cut,isolate-leader,full-quota --unprivileged",
    );
}

#[test]
#[ignore = "needs Python"]
fn a_short_run_of_sessions_breaks_no_promise() {
    passes("--minutes 0.4 --workload sessions --nemesis power-cut,isolate-leader --unprivileged");
}

#[test]
#[ignore = "needs Python and Java"]
fn a_short_run_of_jms_breaks_no_promise() {
    passes("--minutes 0.4 --workload jms --nemesis power-cut,isolate-leader --unprivileged");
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
#[ignore = "needs a JDK"]
fn each_library_for_kafka_survives_kills_pauses_and_partitions() {
    for library in ["not-idempotent", "kafka-python", "aiokafka", "java"] {
        passes(&format!(
            "--minutes 0.5 --workload kafka --kafka-client {library} --nemesis kill,pause,isolate-leader,one-way"
        ));
    }
}

#[test]
#[ignore = "needs a JDK"]
fn a_hundred_thousand_inputs_have_one_output_each_under_every_nemesis() {
    passes("--minutes 0 --inputs 100000 --workload exactly-once --kafka-client java");
}

#[test]
#[ignore = "needs Docker"]
fn the_compose_cluster_survives_its_faults() {
    passes("--minutes 1 --compose");
}

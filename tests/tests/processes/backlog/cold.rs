//! A backlog is read from the disk beside 1,000 messages a second on another queue, all by the command line. The other traffic alone, both
//! together, and the backlog alone take turns. The medians of the rounds are compared, since a shared machine has bad seconds of its own.

use std::fs::{self, File};
use std::process::Stdio;
use std::time::Instant;

use rustix::fs::{Advice, fadvise};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::{Cluster, Program, secs};
use tokio::process::Command;
use tokio::time::sleep;

use super::load::{Messages, fill};
use crate::number;

const SPEED_RATIO_MIN: f64 = 0.25;
const MEDIAN_RATIO_MAX: f64 = 4.0;
const ROUNDS: usize = 5;
const OTHERS: &str = "bench e2e --rate 1000 -p 1 -c 1 --duration 2s --warmup 200ms";
const READER: &str = "consume old --ack --raw --prefetch 1000";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for a minute"]
async fn a_queue_drains_fast_and_does_not_hold_up_another() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.queue("old").create().await;
    let read = async || cluster.stats("old").await.acknowledged;
    measure(&cluster, READER, read).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for a minute"]
async fn a_stream_is_replayed_fast_and_does_not_hold_up_a_queue() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue("old").stream().create().await;
    cluster.create_group("old", "replay", EARLIEST).await;
    let read = async || {
        cluster
            .group("old", "replay")
            .await
            .stats
            .unwrap()
            .acknowledged
    };
    measure(&cluster, &format!("{READER} --group replay"), read).await;
}

/// `read` counts the messages that the command `reader` has acknowledged.
async fn measure(cluster: &Cluster, reader: &str, read: impl AsyncFn() -> u64) {
    let messages = number("TICKETRAIL_COLD_MIB", 3_072) as u64 * 1_024;
    fill(cluster, &Messages::to("old", 1_024, 50), messages).await;
    drop_page_cache(cluster);
    let term = async || cluster.view(1).await.unwrap().term;
    let first_term = term().await;
    let others = async || {
        let latency = &bench(cluster, OTHERS).await["measured"]["deliver_ms"];
        ["p50", "p99"].map(|quantile| latency[quantile].as_f64().unwrap())
    };
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let [p50, p99] = others().await;
        let (beside, latency) = with_reader(cluster, reader, &read, 2, others()).await;
        let (alone, ()) = with_reader(cluster, reader, &read, 1, async {}).await;
        rounds.push([alone, beside, p50, latency[0], p99, latency[1]]);
    }
    assert!(
        read().await < messages,
        "the backlog ran out: raise TICKETRAIL_COLD_MIB"
    );
    let [alone, beside, p50, p50_beside, p99, p99_beside] = std::array::from_fn(|figure| {
        rounds.sort_by(|a, b| a[figure].total_cmp(&b[figure]));
        rounds[ROUNDS / 2][figure]
    });
    println!(
        "alone and together: the backlog {alone:.0} and {beside:.0} messages/s; \
         the other queue's p50 {p50:.2} and {p50_beside:.2} ms, its p99 {p99:.2} and {p99_beside:.2} ms"
    );
    assert!(alone > 0.0 && beside >= SPEED_RATIO_MIN * alone);
    assert!(p50_beside <= MEDIAN_RATIO_MAX * p50);
    assert_eq!(term().await, first_term, "there was an election");
}

/// Runs the command `reader` beside `load`. Returns its speed and the load's result. The speed is of whole `seconds`, since each has one burst.
async fn with_reader<T>(
    cluster: &Cluster,
    reader: &str,
    read: impl AsyncFn() -> u64,
    seconds: u64,
    load: impl Future<Output = T>,
) -> (f64, T) {
    let (before, began) = (read().await, Instant::now());
    let mut reader = command(cluster, reader);
    let reader = reader.stdout(Stdio::null()).stderr(Stdio::piped());
    let reader = reader.spawn().unwrap();
    let speed = async {
        sleep(secs(seconds)).await;
        (read().await - before) as f64 / began.elapsed().as_secs_f64()
    };
    let (speed, measured) = tokio::join!(speed, load);
    let pid = Pid::from_raw(reader.id().unwrap().cast_signed()).unwrap();
    kill_process(pid, Signal::TERM).unwrap();
    // Printed by the test, or it would break the line with the test's result.
    let said = reader.wait_with_output().await.unwrap().stderr;
    print!("{}", String::from_utf8_lossy(&said));
    (speed, measured)
}

pub(crate) async fn bench(cluster: &Cluster, line: &str) -> Value {
    let output = command(cluster, line).args(["-o", "json"]).output();
    let output = output.await.unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn command(cluster: &Cluster, line: &str) -> Command {
    let mut command = Command::new(Program::Product.path());
    let endpoints: Vec<_> = cluster
        .ids()
        .iter()
        .map(|id| cluster.address(*id))
        .collect();
    command
        .args(line.split_whitespace())
        .env("TICKETRAIL_ENDPOINTS", endpoints.join(","))
        .stdin(Stdio::null())
        .kill_on_drop(true);
    command
}

/// Of the files of the logs; it needs no rights.
pub(crate) fn drop_page_cache(cluster: &Cluster) {
    for id in cluster.ids() {
        let names = fs::read_dir(cluster.data_dir(id).join("log")).unwrap();
        for file in names.flat_map(|name| File::open(name?.path())) {
            fadvise(&file, 0, None, Advice::DontNeed).unwrap();
        }
    }
}

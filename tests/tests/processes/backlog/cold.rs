//! The command line reads a whole backlog from the disk, beside traffic on another queue. How much the two slow each other down
//! depends on the machine, so that is a figure of `bench/`: the loads `backlog-beside` and `replay-beside`.

use std::fs::{self, File};
use std::process::Stdio;
use std::time::Instant;

use rustix::fs::{Advice, fadvise};
use serde_json::Value;
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::{Cluster, Producer, Program, Traffic, millis, secs};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::load::{Messages, fill};
use crate::number;

const BODY_BYTES: usize = 1_024;
const READER: &str = "consume old --ack --raw --prefetch 1000";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it reads gigabytes, with a release build"]
async fn a_queue_drains_from_the_disk_beside_other_traffic() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.queue("old").create().await;
    let messages = fill_and_read(&cluster, READER).await;
    assert_eq!(cluster.stats("old").await.acknowledged, messages);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it reads gigabytes, with a release build"]
async fn a_stream_is_replayed_from_the_disk_beside_other_traffic() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue("old").stream().create().await;
    cluster.create_group("old", "replay", EARLIEST).await;
    let messages = fill_and_read(&cluster, &format!("{READER} --group replay")).await;
    let stats = cluster.group("old", "replay").await.stats.unwrap();
    assert_eq!(stats.acknowledged, messages);
}

/// The reader takes 10 MB a second, five times the rate of a paused backlog. Its messages are large, so that cores and disks are idle.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a rate, with a release build"]
async fn a_backlog_that_delays_no_publish_keeps_its_speed() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.queue("old").create().await;
    cluster.queue("new").create().await;
    fill(&cluster, &Messages::to("old", 32 * BODY_BYTES, 20), 12_000).await;
    let mut reader = command(&cluster, "consume old --ack --raw --prefetch 10");
    let mut reader = reader.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(reader.stdout.take().unwrap()).lines();
    let mut time_for = async |count| {
        let (began, mut turns) = (Instant::now(), interval(millis(10)));
        turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
        for read in 0..count {
            if read % 3 == 0 {
                turns.tick().await;
            }
            let line = timeout(secs(60), lines.next_line()).await;
            line.unwrap().unwrap().expect("the backlog has more");
        }
        began.elapsed()
    };
    let (mut producer, nodes) = (Producer::open(&cluster, "").await, [cluster.on(1)]);
    let mut publish_for_ever = async || {
        let mut turns = interval(millis(10));
        loop {
            turns.tick().await;
            publish(&nodes, &producer.batch(vec![item("new", "light")])).await;
        }
    };

    let alone = time_for(3_000).await;
    let beside = tokio::select! {
        time = time_for(3_000) => time,
        () = publish_for_ever() => unreachable!(),
    };
    let speed = alone.div_duration_f64(beside);
    println!("beside 100 publishes a second the backlog keeps {speed:.2} of its speed");
    assert!(speed > 0.8, "{alone:?} alone, {beside:?} beside publishes");
}

/// Returns the number of messages, all of which the command `reader` has printed.
async fn fill_and_read(cluster: &Cluster, reader: &str) -> u64 {
    let messages = number("TICKETRAIL_COLD_MIB", 3_072) as u64 * 1_024;
    fill(cluster, &Messages::to("old", BODY_BYTES, 50), messages).await;
    drop_page_cache(cluster);
    let term = async || cluster.view(1).await.unwrap().term;
    let first_term = term().await;
    cluster.queue("new").create().await;
    let traffic = Traffic::start(cluster, "new", 1, 1).await;

    let mut reader = command(cluster, &format!("{reader} --count {messages}"));
    let reader = reader.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut reader = reader.spawn().unwrap();
    let mut lines = BufReader::new(reader.stdout.take().unwrap()).lines();
    let (body, mut printed) = ("x".repeat(BODY_BYTES), 0);
    while let Some(line) = timeout(secs(60), lines.next_line()).await.unwrap().unwrap() {
        assert_eq!(line, body);
        printed += 1;
        if printed == messages / 2 {
            traffic.confirms(10).await;
        }
    }
    let output = reader.wait_with_output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(printed, messages);
    println!("the other queue: {}", traffic.finish(cluster).await);
    assert_eq!(term().await, first_term, "there was an election");
    messages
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

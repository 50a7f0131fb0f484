//! What a replay costs those who read the end of a stream, and what a kept message costs a node.

use std::time::{Duration, Instant};

use bytes::Buf as _;
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{ConsumeOpen, SettleKind};
use ticketrail_tests::cluster::consumer::{body, open, range};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::streams::{EARLIEST, LATEST};
use ticketrail_tests::cluster::{Clients, Cluster, Consumer, millis, secs, within};
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};

use super::users::STREAM;
use crate::backlog::cold::{drop_page_cache, with_distant_reader, with_reader};
use crate::backlog::load::{Messages, fill};
use crate::number;

const P99_RATIO_MAX: f64 = 1.5;
const REPLAY: &str = "consume events --group replay --ack --raw --prefetch 1000";
/// Messages of a round that are measured.
const MEASURED: usize = 1_000;
/// Before them the replay begins, and its node finds the rate.
const WARM_UP: Duration = Duration::from_secs(4);
/// More would only bury a node that is behind.
const CALLS_AT_ONCE: usize = 64;

/// Bodies are on the disk.
const BYTES_PER_MESSAGE_MAX: u64 = 64;
/// What caches and the allocator may take beside that.
const GROWTH_BYTES_MAX: u64 = 32 << 20;

/// Rounds with and without the replay take turns, and their lower quartiles are compared, as in `backlog::cold`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for minutes"]
async fn a_replay_from_the_disk_does_not_hold_up_the_end_of_the_stream() {
    let messages = number("TICKETRAIL_COLD_MIB", 3_072) as u64 * 1_024;
    let pace = match number("TICKETRAIL_BACKLOG_MIB_PER_SECOND", 0) {
        0 => String::new(),
        mib => format!("[limits]\nbacklog_bytes_per_second = {}\n", mib << 20),
    };
    // As on a machine of its own: a single node has one core, and the clients have the other.
    let has_own_core = number("TICKETRAIL_OWN_CORE", 0) > 0;
    let every = secs(1) / number("TICKETRAIL_LIVE_PER_SECOND", 1_000) as u32;
    let builder = Cluster::builder().nodes(if has_own_core { 1 } else { 3 });
    let cluster = builder.config(&pace).alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    fill(&cluster, &Messages::to(STREAM, 1_024, 50), messages).await;
    if has_own_core {
        pin(cluster.pid(1), "0");
        pin(std::process::id(), "1");
    }
    cluster.create_group(STREAM, "replay", EARLIEST).await;
    cluster.create_group(STREAM, "live", LATEST).await;
    drop_page_cache(&cluster);

    let node = cluster.on(cluster.leader().await);
    let open = ConsumeOpen {
        group: "live".to_owned(),
        prefetch: Some(1_000),
        ..open(STREAM)
    };
    let mut live = Consumer::open(&node, open).await.unwrap();
    let (mut without, mut beside, mut replaying) = (Vec::new(), Vec::new(), Duration::ZERO);
    for _ in 0..number("TICKETRAIL_COLD_ROUNDS", 11) {
        without.push(p99(&node, &mut live, every, millis(200)).await);
        let (began, round) = (Instant::now(), p99(&node, &mut live, every, WARM_UP));
        beside.push(match has_own_core {
            true => with_distant_reader(&cluster, REPLAY, round).await,
            false => with_reader(&cluster, REPLAY, round).await,
        });
        replaying += began.elapsed();
    }
    let replay = cluster.group(STREAM, "replay").await;
    let read = replay.stats.unwrap().acknowledged;
    assert!(read > 0, "nothing was replayed");
    assert!(read < messages, "it ran out: raise TICKETRAIL_COLD_MIB");

    without.sort_unstable();
    beside.sort_unstable();
    let quartile = |nth: usize| [&without, &beside].map(|all| all[all.len() * nth / 4]);
    for nth in 1..=3 {
        println!(
            "quartile {nth} of p99, without and beside: {:.2?}",
            quartile(nth)
        );
    }
    let [without, beside] = quartile(1);
    let ratio = beside.div_duration_f64(without);
    let speed = read as f64 / replaying.as_secs_f64();
    println!("p99: {ratio:.2} times, beside a replay of {speed:.0} messages of 1 KiB a second");
    assert!(ratio <= P99_RATIO_MAX);
}

/// All threads of a process, and those that it starts.
fn pin(pid: u32, core: &str) {
    let mut taskset = std::process::Command::new("taskset");
    taskset.args(["--all-tasks", "--cpu-list", "--pid", core, &pid.to_string()]);
    let output = taskset.output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// From publish to delivery. A publish does not wait for the confirm of the one before.
async fn p99(
    node: &Clients,
    consumer: &mut Consumer,
    every: Duration,
    warm_up: Duration,
) -> Duration {
    let (began, warm_up) = (Instant::now(), warm_up.div_duration_f64(every) as usize);
    let publishing = async {
        let (mut pace, mut calls) = (interval(every), JoinSet::new());
        for _ in 0..warm_up + MEASURED {
            pace.tick().await;
            let sent_us = began.elapsed().as_micros() as u64;
            if calls.len() >= CALLS_AT_ONCE {
                calls.join_next().await.unwrap().unwrap();
            }
            let request = batch(vec![item(STREAM, sent_us.to_be_bytes().repeat(128))]);
            let mut publisher = node.publisher.clone();
            calls.spawn(async move { publisher.publish(request).await.unwrap() });
        }
        calls.join_all().await;
    };
    let receiving = async {
        let mut times = Vec::new();
        while times.len() < warm_up + MEASURED {
            let frame = timeout(secs(30), consumer.frame()).await.unwrap();
            let Frame::Deliveries(frame) = frame.unwrap().unwrap() else {
                continue;
            };
            let (now, all) = (began.elapsed(), frame.deliveries);
            let sent = all.iter().map(|one| body(one).get_u64());
            times.extend(sent.map(|sent_us| now - Duration::from_micros(sent_us)));
            let (first, last) = (all[0].delivery_id, all[all.len() - 1].delivery_id);
            let acks = vec![range(first, last, SettleKind::Ack)];
            consumer.settle(acks).await.unwrap();
        }
        times.split_off(warm_up)
    };
    let ((), mut times) = tokio::join!(publishing, receiving);
    times.sort_unstable();
    times[times.len() * 99 / 100]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for minutes"]
async fn memory_of_messages_that_came_in_batches() {
    let messages = Messages::to(STREAM, 100, 50);
    measure("in batches of 50", async |cluster, count| {
        fill(cluster, &messages, count).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for minutes"]
async fn memory_of_messages_that_came_one_by_one() {
    let messages = Messages::to(STREAM, 100, 1);
    measure("one by one, many at once", async |cluster, count| {
        fill(cluster, &messages, count).await;
    })
    .await;
}

/// The worst case: a single publisher that waits for each confirm.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it measures a release build for minutes"]
async fn memory_of_messages_that_have_an_entry_each() {
    measure("an entry each", async |cluster, count| {
        let mut node = cluster.on(1);
        let request = batch(vec![item(STREAM, vec![b'x'; 100])]);
        for _ in 0..count {
            let call = within(secs(30), request.clone());
            node.publisher.publish(call).await.unwrap();
        }
    })
    .await;
}

/// The growth is that of the second half, when the caches are warm. Each node of a cluster holds the same, so one is enough.
async fn measure(how: &str, publish: impl AsyncFn(&Cluster, u64)) {
    let half = number("TICKETRAIL_KEPT_MESSAGES", 1_000_000) as u64 / 2;
    let cluster = Cluster::builder().alone().nodes(1).start().await;
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    cluster.create_group(STREAM, "idle", EARLIEST).await;
    let empty = cluster.resident_bytes(1);
    publish(&cluster, half).await;
    let before = cluster.resident_bytes(1);
    publish(&cluster, half).await;
    let after = cluster.resident_bytes(1);
    let entries = cluster.view(1).await.unwrap().applied_index;

    cluster.kill(1);
    let began = Instant::now();
    cluster.restart(1).await;
    let (start, restarted) = (began.elapsed(), cluster.resident_bytes(1));
    assert_eq!(cluster.group(STREAM, "idle").await.lag, 2 * half);

    let growth = after.saturating_sub(before);
    let mib = [empty, before, after, restarted].map(|bytes| bytes >> 20);
    println!(
        "{} messages {how}, in {entries} entries: {:.1} bytes of memory each; \
         {mib:?} MiB empty, half full, full and after a kill; it served again after {start:.2?}",
        2 * half,
        growth as f64 / half as f64
    );
    assert!(growth <= GROWTH_BYTES_MAX + half * BYTES_PER_MESSAGE_MAX);
}

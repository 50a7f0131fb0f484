//! What a kept message costs a node.

use std::time::Instant;

use ticketrail_tests::cluster::Cluster;
use ticketrail_tests::cluster::streams::EARLIEST;

use crate::backlog::cold::bench;
use crate::backlog::load::{Messages, fill};
use crate::number;

/// The name that `ticketrail bench` publishes to.
const STREAM: &str = "bench.1";
/// Bodies are on the disk.
const BYTES_PER_MESSAGE_MAX: u64 = 64;
/// What caches and the allocator may take beside that.
const GROWTH_BYTES_MAX: u64 = 32 << 20;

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
        // The program is optimised and this test is not, which matters for a million round trips.
        let load = "bench publish --producers 1 --window 1 --batch 1 --size 100 --reuse";
        bench(cluster, &format!("{load} --count {count}")).await;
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

//! A stream cuts by age without traffic, and by no single node's clock.

use std::time::Instant;

use ticketrail_proto::v1::QueueStats;
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::streams::{EARLIEST, offset};
use ticketrail_tests::cluster::users::publish_fast;
use ticketrail_tests::cluster::{Cluster, NodeId, Program, secs, until, within};
use tonic::Code;

use super::users::{STREAM, Writer, assert_whole, receive};

const CLOCK: &str = "wall-clock-offset-ms";
const HOUR_MS: i64 = 3_600_000;
const MESSAGES: u64 = 100;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cut_comes_without_traffic_also_after_all_nodes_were_off_and_never_early() {
    let cluster = Cluster::builder().program(Program::Faulty).start().await;
    cluster.has_newest_version().await;
    cluster.queue("beside").create().await;
    cluster.queue(STREAM).keeps_for(secs(1_800)).create().await;
    cluster.create_group(STREAM, "late", EARLIEST).await;
    let mut writer = Writer::open(&cluster).await;
    writer.write(MESSAGES, 64).await;

    an_idle_stream_is_empty_after_its_age(&cluster).await;

    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    for (node, step) in [(leader, HOUR_MS), (leader, -HOUR_MS), (follower, HOUR_MS)] {
        cluster.set_fault(node, CLOCK, step);
        a_second_passes(&cluster, follower).await;
        assert_eq!(cluster.stats(STREAM).await.kept, MESSAGES, "{node} {step}");
        cluster.clear_fault(node, CLOCK);
    }
    assert_whole(&cluster, follower, MESSAGES).await;

    // All nodes are off for an hour.
    cluster.kill_all();
    for id in cluster.ids() {
        cluster.set_fault(id, CLOCK, HOUR_MS);
        cluster.spawn(id);
    }
    is_emptied(&cluster, STREAM).await;
    let sought = cluster.seek(STREAM, "late", offset(0)).await.unwrap_err();
    assert!(
        sought.is(Code::OutOfRange, "POSITION_OUT_OF_RANGE"),
        "{sought}"
    );
    assert_eq!(sought.metadata["first_offset"], MESSAGES.to_string());

    // No offset is used twice.
    writer.write(1, 64).await;
    let node = cluster.on(cluster.leader().await);
    let got = receive(&node, "late", 10).await.unwrap();
    let offsets: Vec<u64> = got.iter().map(|one| one.offset).collect();
    assert_eq!(offsets, [MESSAGES]);
    agreed(&cluster).await;
}

async fn an_idle_stream_is_empty_after_its_age(cluster: &Cluster) {
    let age = secs(2);
    cluster.queue("short").keeps_for(age).create().await;
    cluster.create_group("short", "late", EARLIEST).await;
    let began = Instant::now();
    publish_fast(cluster, vec![item("short", "x"); MESSAGES as usize]).await;
    is_emptied(cluster, "short").await;
    let took = began.elapsed();
    assert!(took >= age.mul_f64(0.95), "it was cut after {took:?}");
    println!("a stream that keeps for {age:?} was empty after {took:.2?}");
}

/// It only reads, so nothing but retention writes to the log.
async fn is_emptied(cluster: &Cluster, stream: &str) {
    let is_empty = |stats: &QueueStats| stats.kept == 0;
    let stats = cluster.stats_when(stream, "a cut", is_empty).await;
    assert_eq!(stats.cut, MESSAGES, "{stats:?}");
    conserved(stream, &stats);
    cluster.serves(cluster.leader().await).await;
    let group = cluster.group(stream, "late").await;
    let told = (group.stats.unwrap().cut, group.lag, group.next_offset);
    assert_eq!(told, (MESSAGES, 0, MESSAGES), "{group:?}");
}

/// Of replicated time, under entries that the leader stamps.
async fn a_second_passes(cluster: &Cluster, id: NodeId) {
    let mut first = None;
    until("replicated time to pass", secs(30), async || {
        let request = within(secs(5), batch(vec![item("beside", "x")]));
        let published = cluster.on(id).publisher.publish(request).await;
        published.map_err(|status| status.to_string())?;
        let view = cluster.view(id).await.map_err(|why| why.to_string())?;
        let now = view.wall_now.unwrap();
        let now_ms = now.seconds * 1_000 + i64::from(now.nanos / 1_000_000);
        let passed_ms = now_ms - *first.get_or_insert(now_ms);
        (passed_ms >= 1_000)
            .then_some(())
            .ok_or(format!("{passed_ms} ms"))
    })
    .await;
}

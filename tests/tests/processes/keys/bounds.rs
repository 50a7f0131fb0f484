//! The bounds of keys and of deduplication ids, at their real size.

use std::time::Instant;

use futures::{StreamExt as _, stream};
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{ConsumeOpen, Properties, PublishItem, SettleKind};
use ticketrail_tests::cluster::consumer::{open, range, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::{Clients, Cluster, Consumer, Refused, secs, until};
use tokio::time::timeout;

const KEYS_MAX: u64 = 1_000_000;
const WAITING_IN_GROUP_MAX: u64 = 2_000_000;
const IDS_OF_A_NAMESPACE_MAX: u64 = 2_000_000;
const BATCH: u64 = 100;
const CALLS_AT_ONCE: usize = 16;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it needs a release build: see tests/README.md"]
async fn the_key_beyond_the_bound_is_refused_by_name() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue("jobs").create().await;
    let nodes = [cluster.on(cluster.leader().await)];
    let job = |number| keyed("jobs", number);
    fill(&cluster, KEYS_MAX, job).await;
    let named = ["`jobs`", "1000000", "`group_key`"];
    is_refused(&nodes[0], job(KEYS_MAX), "TOO_MANY_KEYS", &named).await;
    let stats = cluster.stats("jobs").await;
    assert_eq!((stats.keys, stats.published), (KEYS_MAX, KEYS_MAX));

    // A message without a key is still taken, and a key that is done makes room.
    publish(&nodes, &batch(vec![item("jobs", "no key")])).await;
    let first = receive(&nodes[0], "jobs", 1).await.unwrap().remove(0);
    let acked = settle(&nodes[0], "jobs", &[first.receipt], SettleKind::Ack).await;
    acked.unwrap();
    publish(&nodes, &batch(vec![job(KEYS_MAX)])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it needs a release build: see tests/README.md"]
async fn the_id_beyond_the_bound_is_refused_by_name() {
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    let create = ["queue", "create", "bills", "--deduplication-window", "1h"];
    cluster.ok(&create).await;
    let nodes = [cluster.on(cluster.leader().await)];
    let bill = |number| {
        let properties = Properties {
            deduplication_id: format!("bill-{number}"),
            ..Properties::default()
        };
        with("bills", properties)
    };
    fill(&cluster, IDS_OF_A_NAMESPACE_MAX, bill).await;
    let next = bill(IDS_OF_A_NAMESPACE_MAX);
    let named = ["`bills`", "for 1 h", "namespace remembers 2000000"];
    is_refused(&nodes[0], next, "TOO_MANY_DEDUPLICATION_IDS", &named).await;

    // No id was forgotten for it, and a message without one is still taken.
    let answer = publish(&nodes, &batch(vec![bill(0), item("bills", "no id")])).await;
    let duplicates = answer.results.iter().map(|result| result.duplicate);
    assert!(duplicates.eq([true, false]), "{answer:?}");
    let stats = cluster.stats("bills").await;
    assert_eq!(stats.deduplication_ids, IDS_OF_A_NAMESPACE_MAX);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "it needs a release build: see tests/README.md"]
async fn a_replay_of_few_keys_sets_no_more_aside_than_it_may() {
    const KEYS: u64 = 10;
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue("events").stream().create().await;
    let event = |number| keyed("events", number % KEYS);
    fill(&cluster, 2 * WAITING_IN_GROUP_MAX, event).await;
    cluster.create_group("events", "replay", EARLIEST).await;
    let open = ConsumeOpen {
        group: "replay".to_owned(),
        prefetch: Some(100),
        ..open("events")
    };
    let mut consumer = Consumer::open(&cluster.on(1), open).await.unwrap();
    for _ in 0..100 {
        let mut heads = Vec::new();
        while heads.len() < KEYS as usize {
            let frame = timeout(secs(30), consumer.frame()).await.unwrap();
            if let Frame::Deliveries(more) = frame.unwrap().unwrap() {
                heads.extend(more.deliveries);
            }
        }
        until("the lines to be full", secs(20), async || {
            let stats = cluster.group("events", "replay").await.stats.unwrap();
            assert!(stats.waiting_for_key <= WAITING_IN_GROUP_MAX, "{stats:?}");
            let is_full = stats.waiting_for_key == WAITING_IN_GROUP_MAX;
            is_full.then_some(()).ok_or(stats.waiting_for_key)
        })
        .await;
        let (first, last) = (heads[0].delivery_id, heads[heads.len() - 1].delivery_id);
        let acks = vec![range(first, last, SettleKind::Ack)];
        consumer.settle(acks).await.unwrap();
    }
    println!("{} MiB with full lines", cluster.resident_bytes(1) >> 20);
}

fn keyed(queue: &str, key: u64) -> PublishItem {
    let properties = Properties {
        group_key: format!("customer-{key}"),
        ..Properties::default()
    };
    with(queue, properties)
}

fn with(queue: &str, properties: Properties) -> PublishItem {
    let mut item = item(queue, "x");
    item.message.as_mut().unwrap().properties = Some(properties);
    item
}

async fn fill(cluster: &Cluster, count: u64, message: impl Fn(u64) -> PublishItem) {
    let (began, nodes) = (Instant::now(), [cluster.on(cluster.leader().await)]);
    let send = async |place: u64| {
        let items = (place * BATCH..(place + 1) * BATCH).map(&message);
        let mut request = batch(items.collect());
        request.request_id = place.to_string();
        publish(&nodes, &request).await;
    };
    let places = stream::iter(0..count / BATCH);
    places.for_each_concurrent(CALLS_AT_ONCE, &send).await;
    let (took, mib) = (began.elapsed(), cluster.resident_bytes(1) >> 20);
    println!("{count} messages in {took:.1?}; a node has {mib} MiB");
}

async fn is_refused(node: &Clients, item: PublishItem, reason: &str, named: &[&str]) {
    let answer = node.publisher.clone().publish(batch(vec![item])).await;
    let status = answer.unwrap_err();
    println!("{}", status.message());
    assert_eq!(Refused::from(&status).reason, reason);
    for part in named {
        assert!(status.message().contains(part), "no {part} in {status:?}");
    }
}

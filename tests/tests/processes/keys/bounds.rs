//! The bounds of keys and of deduplication ids at their real size, and a group, which has none.

use std::time::Instant;

use futures::{StreamExt as _, stream};
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{ConsumeOpen, Properties, PublishItem, SettleKind};
use ticketrail_tests::cluster::consumer::{open, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::{Clients, Cluster, Consumer, Refused, duration, secs};
use tokio::time::timeout;

const KEYS_MAX: u64 = 1_000_000;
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
async fn millions_behind_stuck_keys_hold_up_no_other_key_of_a_group() {
    const STUCK: u64 = 10;
    const WAITING: u64 = 5_000_000;
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    cluster.queue("events").stream().create().await;
    let event = |number| keyed("events", number % STUCK);
    fill(&cluster, WAITING, event).await;
    let nodes = [cluster.on(cluster.leader().await)];
    publish(&nodes, &batch(vec![keyed("events", STUCK)])).await;
    cluster.create_group("events", "replay", EARLIEST).await;
    let open = ConsumeOpen {
        group: "replay".to_owned(),
        prefetch: Some(100),
        lease_duration: Some(duration(secs(600))),
        ..open("events")
    };
    let began = Instant::now();
    let mut consumer = Consumer::open(&nodes[0], open).await.unwrap();
    let mut offsets = Vec::new();
    while offsets.len() as u64 <= STUCK {
        let frame = timeout(secs(120), consumer.frame()).await.unwrap();
        if let Frame::Deliveries(more) = frame.unwrap().unwrap() {
            offsets.extend(more.deliveries.iter().map(|one| one.offset));
        }
    }
    let (took, mib) = (began.elapsed(), cluster.resident_bytes(1) >> 20);
    println!("the key behind them came after {took:.1?}; a node has {mib} MiB");
    assert!(offsets.into_iter().eq((0..STUCK).chain([WAITING])));
    let stats = cluster.group("events", "replay").await.stats.unwrap();
    assert_eq!(stats.waiting_for_key, WAITING - STUCK);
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

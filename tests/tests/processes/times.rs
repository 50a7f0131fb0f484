//! Messages wait for their time and last no longer than they may, though the leader dies meanwhile; and many may wait, each for a
//! time of its own.

use std::time::{Duration, Instant, UNIX_EPOCH};

use bytes::Bytes;
use ticketrail_proto::v1::{
    CancelDelayedRequest, Properties, PublishItem, QueueStats, ReceiveRequest,
};
use ticketrail_tests::cluster::checks::{agreed, all_acknowledged, conserved};
use ticketrail_tests::cluster::consumer::body;
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::users::{clients, number, publish_fast, take_all};
use ticketrail_tests::cluster::{Clients, Cluster, duration, millis, secs, until, within};

use crate::number as from_environment;

/// Since 1970: what `deliver_at` is compared with.
fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap()
}

fn with(queue: &str, body: impl Into<Bytes>, properties: Properties) -> PublishItem {
    let mut item = item(queue, body);
    item.message.get_or_insert_default().properties = Some(properties);
    item
}

fn delayed(queue: &str, body: &'static str, delay: Duration) -> PublishItem {
    let properties = Properties {
        delay: Some(duration(delay)),
        ..Properties::default()
    };
    with(queue, body, properties)
}

/// To be ready at this time since 1970.
fn due_at(queue: &str, body: String, at: Duration) -> PublishItem {
    let deliver_at = prost_types::Timestamp {
        seconds: at.as_secs() as i64,
        nanos: at.subsec_nanos() as i32,
    };
    let properties = Properties {
        deliver_at: Some(deliver_at),
        ..Properties::default()
    };
    with(queue, body, properties)
}

/// Publishes a batch; the ids of its messages.
async fn publish(node: &Clients, items: Vec<PublishItem>) -> Vec<u64> {
    let mut publisher = node.publisher.clone();
    let published = publisher.publish(within(secs(10), batch(items))).await;
    let results = published.unwrap().into_inner().results;
    results.iter().map(|result| result.message_id).collect()
}

/// Cancels messages, wherever they wait; the ids of those for which it is too late.
async fn cancel(node: &Clients, message_ids: &[u64]) -> Vec<u64> {
    let request = CancelDelayedRequest {
        message_ids: message_ids.to_vec(),
        ..CancelDelayedRequest::default()
    };
    let mut publisher = node.publisher.clone();
    let cancelled = publisher.cancel_delayed(within(secs(10), request)).await;
    cancelled.unwrap().into_inner().missing_message_ids
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_message_keeps_its_time_though_the_leader_dies() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    for queue in ["later", "short"] {
        cluster.queue(queue).create().await;
    }
    let leader = cluster.leader().await;
    let node = cluster.on(leader);
    let begun = Instant::now();
    // An election and the cancellation must fit into the delay, also on a busy machine.
    let (delay, ttl) = (secs(6), secs(2));
    let at = secs(now().as_secs() + 10);
    let items = vec![
        item("later", "now"),
        due_at("later", "at its time".to_owned(), at),
        delayed("later", "cancelled", delay),
        delayed("later", "after its delay", delay),
        delayed("later", "cancelled, too", secs(3_600)),
    ];
    let ids = publish(&node, items).await;
    let short = Properties {
        ttl: Some(duration(ttl)),
        ..Properties::default()
    };
    let items = vec![with("short", "too late", short); 50];
    publish(&node, items).await;
    cluster.kill(leader);

    let nodes = clients(&cluster, cluster.leader().await);
    // The first one is ready already.
    let missing = cancel(&nodes[0], &[ids[0], ids[2], ids[4]]).await;
    assert_eq!(missing, [ids[0]]);
    let next = async || body(&take_all(&nodes, "later", 1).await[0]);
    assert_eq!(next().await, "now");
    assert_eq!(next().await, "after its delay");
    let took = begun.elapsed();
    assert!(took >= delay.mul_f64(0.95), "it came after {took:?}");
    assert_eq!(next().await, "at its time");
    let early = at.saturating_sub(now());
    assert!(early <= millis(50), "it came {early:?} before its time");

    // By now the others have been there for longer than they may.
    let receive = ReceiveRequest {
        queue: "short".to_owned(),
        max_messages: Some(100),
        ..ReceiveRequest::default()
    };
    let mut consumer = nodes[0].consumer.clone();
    let received = consumer.receive(within(secs(10), receive)).await;
    assert_eq!(received.unwrap().into_inner().deliveries, []);
    let stats = cluster.stats("short").await;
    assert_eq!((stats.expired, stats.granted), (50, 0), "{stats:?}");
    conserved("short", &stats);

    cluster.restart(leader).await;
    let stats = cluster.stats("later").await;
    assert_eq!((stats.acknowledged, stats.moved), (3, 2), "{stats:?}");
    conserved("later", &stats);
    agreed(&cluster).await;
}

/// Messages that are published, and taken, in one go.
const CHUNK: usize = 50_000;
const MIB: u64 = 1 << 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_messages_wait_each_for_its_own_time_and_hold_up_nobody() {
    let count = from_environment("TICKETRAIL_DELAYED_MESSAGES", 5_000);
    let cluster = Cluster::builder().alone().start().await;
    cluster.has_newest_version().await;
    for queue in ["later", "beside"] {
        cluster.queue(queue).create().await;
    }
    // Long enough to publish all of them before.
    let first = now() + secs(5 + count as u64 / 5_000);
    let spread = secs(2 + count as u64 / 50_000);
    let due = |number: usize| first + spread.mul_f64(number as f64 / count as f64);
    let measured = Measured::now(&cluster);
    for begin in (0..count).step_by(CHUNK) {
        let numbers = begin..count.min(begin + CHUNK);
        // Each has a time before that of the last one, too, so that nothing is in order by itself.
        let items = numbers.map(|number| {
            let at = due((number * 7_919) % count);
            due_at("later", number.to_string(), whole_ms(at))
        });
        publish_fast(&cluster, items.collect()).await;
    }
    measured.print(&cluster, "published to wait", count);
    let stats = cluster.stats("later").await;
    assert!(
        now() < first,
        "publishing took longer than they were to wait"
    );
    assert_eq!((stats.delayed, stats.ready), (count as u64, 0), "{stats:?}");

    // Others come and go beside them.
    let begun = Instant::now();
    let items = (0..100).map(|number| item("beside", number.to_string()));
    publish_fast(&cluster, items.collect()).await;
    let nodes = clients(&cluster, cluster.leader().await);
    take_all(&nodes, "beside", 100).await;
    println!("100 messages beside them took {:.2?}", begun.elapsed());

    let measured = Measured::now(&cluster);
    until("the first to be ready", secs(600), async || {
        let stats = cluster.stats("later").await;
        (stats.ready > 0).then_some(()).ok_or(stats)
    })
    .await;
    let early = first.saturating_sub(now());
    assert!(early <= millis(50), "{early:?} before its time");
    let mut came = vec![false; count];
    for begin in (0..count).step_by(CHUNK) {
        let deliveries = take_all(&nodes, "later", CHUNK.min(count - begin)).await;
        for number in deliveries.iter().map(number) {
            let came_before = std::mem::replace(&mut came[number], true);
            assert!(!came_before, "message {number} came twice");
        }
    }
    measured.print(&cluster, "ready and taken", count);
    all_acknowledged(&cluster, "later").await;
    let is_empty = |stats: &QueueStats| stats.ready + stats.delayed + stats.in_flight == 0;
    let what = "nothing to be left";
    cluster.stats_when("later", what, is_empty).await;
    agreed(&cluster).await;
}

fn whole_ms(time: Duration) -> Duration {
    millis(time.as_millis() as u64)
}

/// The beginning of something that costs memory and CPU.
struct Measured {
    at: Instant,
    cpu: Duration,
    resident: Vec<u64>,
}

impl Measured {
    fn now(cluster: &Cluster) -> Self {
        let ids = cluster.ids().into_iter();
        Self {
            at: Instant::now(),
            cpu: cluster.cpu_times()[0],
            resident: ids.map(|id| cluster.resident_bytes(id)).collect(),
        }
    }

    fn print(&self, cluster: &Cluster, what: &str, messages: usize) {
        let now = Self::now(cluster);
        let cpu = now.cpu.saturating_sub(self.cpu).as_secs_f64() * 1e6 / messages as f64;
        let mib = |bytes: &[u64]| -> Vec<u64> { bytes.iter().map(|bytes| bytes / MIB).collect() };
        println!(
            "{messages} messages {what} in {:.2?}, {cpu:.1} us of CPU each on all nodes; {:?} MiB resident, {:?} before",
            self.at.elapsed(),
            mib(&now.resident),
            mib(&self.resident)
        );
    }
}

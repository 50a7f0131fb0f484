//! Messages of one key are delivered in their order and one at a time, while workers fail, hang and crash and leaders die.
//!
//! No wall clock judges that. `order` reads every delivery and settlement from the committed log, and the fences in the workers'
//! receipts must tell the same.

mod bounds;
mod order;
mod workers;

use futures::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ticketrail_proto::v1::{Properties, PublishItem, QueueStats};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::users::clients;
use ticketrail_tests::cluster::{Cluster, CommittedLog, Producer, secs, until};
use ticketrail_tests::seed;

use self::order::Order;
use self::workers::Workers;
use crate::{leader_kills, number};

const STREAM: &str = "events";
const QUEUE: &str = "jobs";
const QUEUE_WITH_PREFETCH: &str = "jobs with prefetch";
const MESSAGES_PER_KEY: usize = 10;
/// Messages of a publish. Each goes to two queues and the stream.
const BATCH: usize = 30;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_key_keeps_its_order_while_workers_fail_hang_and_crash_and_leaders_die() {
    let keys = draw_keys(number("TICKETRAIL_KEYS", 80));
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(STREAM).stream().create().await;
    let all = [
        Workers::of_queue(&cluster, QUEUE, 1).await,
        Workers::of_queue(&cluster, QUEUE_WITH_PREFETCH, 4).await,
        Workers::of_group(&cluster, STREAM, "billing", 1).await,
        Workers::of_group(&cluster, STREAM, "billing with prefetch", 4).await,
    ];
    let count = number("TICKETRAIL_KEY_WORKERS", 6);
    let working = join_all(all.iter().map(|workers| workers.work(count)));
    tokio::select! {
        _ = working => unreachable!("they work for ever"),
        () = publish_and_kill(&cluster, &keys, &all) => {}
    }

    for workers in &all {
        let stats = workers.stats().await;
        conserved(&workers.name(), &stats);
        let left = (stats.keys, stats.waiting_for_key, stats.parked);
        assert_eq!(left, (0, 0, 0), "{}: {stats:?}", workers.name());
    }
    let agreement = agreed(&cluster).await;
    cluster.stop().await;
    let log = CommittedLog::read(&cluster, 1, agreement).replay();
    assert_eq!(log.state.digest(), agreement.digest);
    for workers in &all {
        let name = workers.name();
        let mut order = Order::new(&keys, workers.key_prefetch);
        let queue = workers.queue_id();
        for (index, traced) in log.trace.iter().filter(|(_, one)| one.queue == queue) {
            let judged = order.take(*index, traced);
            judged.unwrap_or_else(|why| panic!("{name}, entry {index}: {why}"));
        }
        let counts = order.counts;
        println!("{name}: {counts:?}");
        assert_eq!(counts.acknowledged, keys.len(), "{name}");
        assert!(counts.failed > 0, "{name}: {counts:?}");
        let has_had_several = counts.most_of_a_key > 1;
        assert_eq!(has_had_several, workers.key_prefetch > 1, "{name}");
        workers.assert_fences_follow_the_order(&keys);
    }
}

/// The key of each offset. A key often has several messages in a row.
fn draw_keys(count: usize) -> Vec<usize> {
    let mut dice = StdRng::seed_from_u64(seed());
    let mut keys = Vec::new();
    for round in 0.. {
        if keys.len() >= count * MESSAGES_PER_KEY {
            break;
        }
        let key = match round < count {
            true => round,
            false => dice.random_range(0..count),
        };
        keys.extend([key].repeat(dice.random_range(1..=4)));
    }
    keys
}

/// Publishes in parts, and kills the leader while the workers are in the middle of each part but the last.
async fn publish_and_kill(cluster: &Cluster, keys: &[usize], all: &[Workers<'_>]) {
    let nodes = clients(cluster, 1);
    let mut producer = Producer::open(cluster, "shop").await;
    let parts = leader_kills() + 1;
    for part in 0..parts {
        let (first, end) = (keys.len() * part / parts, keys.len() * (part + 1) / parts);
        let offsets: Vec<usize> = (first..end).collect();
        for batch in offsets.chunks(BATCH) {
            let copies = |offset: &usize| {
                [QUEUE, QUEUE_WITH_PREFETCH, STREAM].map(|to| keyed(to, *offset, keys[*offset]))
            };
            let items = batch.iter().flat_map(copies).collect();
            publish(&nodes, &producer.batch(items)).await;
        }
        if part + 1 < parts {
            have_acknowledged(all, first + (end - first) / 4).await;
            let killed = cluster.kill_leader().await;
            cluster.restart(killed).await;
        }
    }
    have_acknowledged(all, keys.len()).await;
}

/// A message whose body is its offset.
fn keyed(queue: &str, offset: usize, key: usize) -> PublishItem {
    let mut item = item(queue, offset.to_string());
    item.message.as_mut().unwrap().properties = Some(Properties {
        group_key: format!("customer-{key}"),
        ..Properties::default()
    });
    item
}

async fn have_acknowledged(all: &[Workers<'_>], count: usize) {
    for workers in all {
        let what = format!("{} to acknowledge {count} messages", workers.name());
        until(&what, secs(180), async || -> Result<(), QueueStats> {
            let stats = workers.stats().await;
            let is_done = stats.acknowledged >= count as u64;
            is_done.then_some(()).ok_or(stats)
        })
        .await;
    }
}

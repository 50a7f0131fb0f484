//! Very many bindings and leases go in short entries, while somebody publishes to another queue. The long form
//! (`TICKETRAIL_HOLDS_SIZE`) tells how long that one waits; `crates/core/tests/lock_times` has more shapes.

use std::cell::Cell;
use std::time::{Duration, Instant};

use ticketrail_proto::v1::{ExchangeType, Properties, PublishItem};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::consumer::receive;
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::users::publish_fast;
use ticketrail_tests::cluster::{Cluster, millis, secs, within};

fn size() -> usize {
    crate::number("TICKETRAIL_HOLDS_SIZE", 6_000)
}

async fn start() -> Cluster {
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.queue("beside").create().await;
    cluster
}

/// Does something beside one who publishes, and prints that one's longest wait. How many entries that took.
async fn beside<T>(cluster: &Cluster, what: &str, work: impl Future<Output = T>) -> u64 {
    let before = agreed(cluster).await.index;
    let (began, is_done) = (Instant::now(), Cell::new(false));
    let (mut node, mut longest) = (cluster.on(1), Duration::ZERO);
    let work = async {
        work.await;
        is_done.set(true);
    };
    let publish = async {
        // In the short form times say nothing, and entries are counted instead.
        while !is_done.get() && std::env::var_os("TICKETRAIL_HOLDS_SIZE").is_some() {
            let sent = Instant::now();
            let request = within(secs(30), batch(vec![item("beside", "x")]));
            node.publisher.publish(request).await.unwrap();
            longest = longest.max(sent.elapsed());
            tokio::time::sleep(millis(5)).await;
        }
    };
    tokio::join!(work, publish);
    println!(
        "{what}: {:.1?}, the longest confirm beside it {longest:.0?}",
        began.elapsed()
    );
    agreed(cluster).await.index - before
}

/// No two neighbours have one priority, so each message is leased by itself.
fn in_pieces(number: usize) -> PublishItem {
    let mut item = item("many", number.to_string());
    let priority = Some(number as u32 % 2);
    item.message.get_or_insert_default().properties = Some(Properties {
        priority,
        ..Properties::default()
    });
    item
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_with_many_bindings_goes_in_parts() {
    let cluster = start().await;
    cluster.queue("many").create().await;
    cluster.create_exchange("users", ExchangeType::Topic).await;
    for first in (0..size()).step_by(500) {
        let bindings = (first..first + 500).map(|n| ("many".to_owned(), format!("user.{n}.*")));
        cluster.bind("users", bindings).await;
    }
    let delete = cluster.ok(&["queue", "delete", "many", "--force"]);
    assert!(beside(&cluster, "delete with bindings", delete).await > 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_with_many_leases_goes_in_parts() {
    let cluster = start().await;
    cluster.queue("many").lease(secs(3_600)).create().await;
    publish_fast(&cluster, (0..size()).map(in_pieces).collect()).await;
    let node = cluster.on(1);
    for _ in 0..size() / 1_000 {
        receive(&node, "many", 1_000).await.unwrap();
    }
    // Its checkpoints were taken in parts.
    cluster.stop().await;
    cluster.restart(1).await;
    assert_eq!(cluster.stats("many").await.in_flight, size() as u64);
    beside(
        &cluster,
        "list leases",
        cluster.ok(&["lease", "list", "many"]),
    )
    .await;
    let delete = cluster.ok(&["queue", "delete", "many", "--force"]);
    assert!(beside(&cluster, "delete with leases", delete).await > 1);
}

//! A full disk: publishes are refused on all nodes, settles and deletes go on, nothing is lost, and
//! all goes on by itself when there is space again.

mod lost_space;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_proto::v1::{DeleteQueueRequest, SettleKind, SettleOutcome};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::consumer::{body, receive, settle};
use ticketrail_tests::cluster::producer::{batch, item, publish};
use ticketrail_tests::cluster::{Cluster, FileSystem, Producer, Refused, secs, until, within};
use tonic::Code;

/// Two log segments, sled and the snapshot files take half of it.
const DISK_BYTES: u64 = 400 << 20;
/// Below this publishes are refused.
const FLOOR_BYTES: u64 = 64 << 20;
/// How soon all nodes must have heard.
const HEARD_WITHIN: Duration = secs(10);

/// What was confirmed, and what of it was acknowledged.
#[derive(Default)]
struct Sets {
    confirmed: BTreeSet<Bytes>,
    acknowledged: BTreeSet<Bytes>,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_full_disk_refuses_publishes_and_nothing_else() {
    let cluster = on_small_disks(FileSystem::Ext4).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let full = [
        ("a follower", vec![follower]),
        ("the leader", vec![leader]),
        ("all", cluster.ids()),
    ];
    goes_on_with_full(&cluster, &full).await;
}

/// Where each write takes new space, unless the file system is asked to leave that.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, to mount a file system"]
async fn a_full_disk_that_copies_on_write_stops_no_node() {
    let cluster = on_small_disks(FileSystem::Btrfs).await;
    goes_on_with_full(&cluster, &[("all", cluster.ids())]).await;
}

async fn on_small_disks(kind: FileSystem) -> Cluster {
    let floor = format!("[limits]\ndisk_free_bytes_min = {FLOOR_BYTES}\n");
    let builder = Cluster::builder().small_disks(DISK_BYTES, kind);
    let cluster = builder.config(&floor).start().await;
    cluster.queue("orders").create().await;
    cluster
}

async fn goes_on_with_full(cluster: &Cluster, nodes: &[(&str, Vec<u64>)]) {
    let mut sets = Sets::default();
    for (name, full) in nodes {
        println!("full: {name}, nodes {full:?}");
        fill(cluster, &mut sets, name).await;
        short_of_space(cluster, &mut sets, full, FLOOR_BYTES / 2, name).await;
        fill(cluster, &mut sets, &format!("{name}, between")).await;
        short_of_space(cluster, &mut sets, full, 0, name).await;
    }
    // What is on the disks is whole, too.
    cluster.kill_all();
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.serves(id).await;
    }
    everything_is_there(cluster, &sets).await;
}

/// Publishes a little, through whatever node.
async fn fill(cluster: &Cluster, sets: &mut Sets, name: &str) {
    let nodes: Vec<_> = cluster.ids().iter().map(|id| cluster.on(*id)).collect();
    let mut producer = Producer::open(cluster, "").await;
    let bodies: Vec<Bytes> = (0..60).map(|k| format!("{name} {k}").into()).collect();
    let items = bodies.iter().map(|body| item("orders", body.clone()));
    publish(&nodes, &producer.batch(items.collect())).await;
    sets.confirmed.extend(bodies);
}

/// Fills some disks but for a rest, sees what works, and relieves them.
async fn short_of_space(cluster: &Cluster, sets: &mut Sets, full: &[u64], rest: u64, name: &str) {
    cluster.queue("gone").create().await;
    for id in full {
        cluster.disk(*id).leave(rest).unwrap();
    }
    for id in cluster.ids() {
        publishes_are_refused(cluster, id).await;
    }
    operators_see_why(cluster, full).await;
    for id in cluster.ids() {
        acknowledge_some(cluster, sets, id).await;
    }
    let request = within(
        secs(5),
        DeleteQueueRequest {
            name: "gone".to_owned(),
            ..DeleteQueueRequest::default()
        },
    );
    cluster
        .on(full[0])
        .topology
        .delete_queue(request)
        .await
        .unwrap();
    if rest == 0 {
        for id in full {
            checkpoint_waits(cluster, sets, *id).await;
        }
    }
    for id in full {
        cluster.disk(*id).relieve().unwrap();
    }
    for id in cluster.ids() {
        publishes_are_taken(cluster, sets, id, &format!("{name} {rest} after {id}")).await;
    }
    assert_eq!(cluster.running(), cluster.ids());
    for id in cluster.ids() {
        assert_eq!(cluster.has_ended(id), None, "node {id}");
    }
    everything_is_there(cluster, sets).await;
}

async fn publishes_are_refused(cluster: &Cluster, id: u64) {
    until("publishes to be refused", HEARD_WITHIN, async || {
        let request = within(secs(5), batch(vec![item("refused", "never")]));
        match cluster.on(id).publisher.publish(request).await {
            Err(status) if Refused::from(&status).is(Code::ResourceExhausted, "OVERLOADED") => {
                let refused = Refused::from(&status);
                assert!(refused.retry_after.is_some(), "it says when to come back");
                assert_eq!(
                    refused.metadata.get("bound").map(String::as_str),
                    Some("disk")
                );
                Ok(())
            }
            other => Err(format!(
                "node {id}: {:?}",
                other.map_err(|s| Refused::from(&s))
            )),
        }
    })
    .await;
}

/// Wherever one looks first: which node is short, of what, and what is enough.
async fn operators_see_why(cluster: &Cluster, full: &[u64]) {
    let short_of = |id: u64| format!("while node {id} is short of disk");
    let enough = format!("publishing resumes at {} MiB", (FLOOR_BYTES >> 20) * 5 / 4);
    for look in [&["health"][..], &["cluster", "status"], &["top", "--once"]] {
        // A node that is short itself may hear of another one first.
        until(
            "the node that is short to be named",
            HEARD_WITHIN,
            async || {
                // During an election `health` fails.
                let output = cluster.ticketrail(look).await;
                let said = [output.stdout, output.stderr].concat();
                let said = String::from_utf8_lossy(&said);
                // Where a line ends is another matter.
                let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
                let names = full.iter().any(|id| said.contains(&short_of(*id)));
                if output.status.success() && names && said.contains(&enough) {
                    Ok(())
                } else {
                    Err(said)
                }
            },
        )
        .await;
    }
    let publish = ["--timeout", "1s", "publish", "orders", "never"];
    let refused = cluster.ticketrail(&publish).await;
    let told = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(3), "{told}");
    // Each node names itself first.
    assert!(told.contains(" is short of disk space"), "{told}");
    assert!(told.contains("while node "), "{told}");
}

async fn publishes_are_taken(cluster: &Cluster, sets: &mut Sets, id: u64, text: &str) {
    let taken = Bytes::from(text.to_owned());
    let mut producer = Producer::open(cluster, "").await;
    let nodes = [cluster.on(id)];
    publish(&nodes, &producer.batch(vec![item("orders", taken.clone())])).await;
    sets.confirmed.insert(taken);
}

async fn acknowledge_some(cluster: &Cluster, sets: &mut Sets, id: u64) {
    let node = cluster.on(id);
    let deliveries = receive(&node, "orders", 3).await.unwrap();
    assert!(!deliveries.is_empty());
    let receipts: Vec<Bytes> = deliveries.iter().map(|d| d.receipt.clone()).collect();
    let outcomes = settle(&node, "orders", &receipts, SettleKind::Ack)
        .await
        .unwrap();
    assert!(
        outcomes.iter().all(|outcome| *outcome == SettleOutcome::Ok),
        "{outcomes:?}"
    );
    sets.acknowledged.extend(deliveries.iter().map(body));
}

/// With no byte free: the node says that its checkpoint waits, and serves on.
async fn checkpoint_waits(cluster: &Cluster, sets: &mut Sets, id: u64) {
    let waiting = || {
        cluster
            .log_text(id)
            .matches("no space for a checkpoint")
            .count()
    };
    let again = || {
        cluster
            .log_text(id)
            .matches("checkpoints have space again")
            .count()
    };
    until("a checkpoint to wait for space", secs(20), async || {
        // Files that were removed since have left space again.
        cluster.disk(id).leave(0).unwrap();
        // Something for it to write: the last one may have found its space in time.
        Producer::open(cluster, "").await;
        match waiting() > again() {
            true => Ok(()),
            false => Err("none waits"),
        }
    })
    .await;
    acknowledge_some(cluster, sets, id).await;
}

/// The set of bytes: what was confirmed and not acknowledged is there, and nothing else.
async fn everything_is_there(cluster: &Cluster, sets: &Sets) {
    let peeked = cluster.peek_all("orders").await;
    let there: Vec<Bytes> = peeked
        .into_iter()
        .map(|m| m.message.unwrap().body)
        .collect();
    let expected: BTreeSet<Bytes> = &sets.confirmed - &sets.acknowledged;
    assert_eq!(there.len(), expected.len(), "nothing lost, nothing twice");
    assert_eq!(there.into_iter().collect::<BTreeSet<_>>(), expected);
    conserved("orders", &cluster.stats("orders").await);
    agreed(cluster).await;
}

//! A backup holds streams with their offsets, and groups with all that they have not done yet.

use tempfile::TempDir;
use ticketrail_proto::v1::{
    DeadLetterTarget, Delivery, PeekedMessage, QueueSettings, SettleItem, SettleKind,
};
use ticketrail_tests::cluster::checks::conserved;
use ticketrail_tests::cluster::consumer::{settle, settle_items};
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::streams::{EARLIEST, LATEST};
use ticketrail_tests::cluster::{Cluster, duration, secs, until};

use super::users::{STREAM, Writer, receipts, receive};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_holds_streams_and_groups() {
    let mut cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    cluster.queue("dead").create().await;
    cluster.queue(STREAM).stream().create().await;
    let mut writer = Writer::open(&cluster).await;
    writer.write(100, 64).await;
    cluster.create_group(STREAM, "idle", EARLIEST).await;
    cluster.create_group(STREAM, "new", LATEST).await;
    in_every_state(&cluster, "billing").await;
    // It cuts the first ten: that of the dead letter, and one that is leased.
    let ninety = QueueSettings {
        max_messages: Some(90),
        ..QueueSettings::default()
    };
    let fields = ["max_messages", "keep_forever"];
    cluster.change_queue(STREAM, &fields, ninety).await;
    let (kept, dead) = (read(&cluster).await, cluster.peek_all("dead").await);
    assert_eq!((kept.len(), kept[0].offset, dead.len()), (90, 10, 1));

    let home = TempDir::new_in(profile_folder()).unwrap();
    let backup = home.path().join("backup");
    let shown = backup.display().to_string();
    let said = cluster.ok(&["backup", "--to", &shown]).await;
    assert!(said.contains("in 2 queues"), "{said}");
    let said = cluster.ok(&["backup", "verify", &shown]).await;
    assert!(said.contains("is whole"), "{said}");
    cluster.kill_all();
    cluster.restore(&backup).await;

    assert_eq!(read(&cluster).await, kept);
    assert_eq!(cluster.peek_all("dead").await, dead);
    let death = &dead[0].deaths[0];
    assert_eq!((&*death.queue, &*death.group), (STREAM, "billing"));
    conserved(STREAM, &cluster.stats(STREAM).await);
    // A restore ends the leases. That of the cut message does not come back.
    for (name, next_offset, lag, cut) in [
        ("idle", 10, 90, 10),
        ("new", 100, 0, 0),
        ("billing", 20, 83, 1),
    ] {
        let group = cluster.group(STREAM, name).await;
        let told = (group.next_offset, group.lag, group.stats.unwrap().cut);
        assert_eq!(told, (next_offset, lag, cut), "{group:?}");
    }

    let mut writer = Writer::open(&cluster).await;
    writer.write(1, 64).await;
    let node = cluster.on(1);
    assert_eq!(receive(&node, "new", 5).await.unwrap()[0].offset, 100);
    let mut got = Vec::new();
    until("the rest of `billing`", secs(30), async || {
        let taken = receive(&node, "billing", 100).await.unwrap();
        got.extend(taken.iter().map(|one| one.offset));
        settle_all(&cluster, &taken, SettleKind::Ack).await;
        (got.len() >= 83).then_some(()).ok_or(got.len())
    })
    .await;
    got.sort_unstable();
    assert_eq!(got, Vec::from_iter(18..=100), "all but the delayed one");
}

/// Of the first 20 messages, 0 is a dead letter, 17 waits for a retry, and 9, 18 and 19 are leased. The others are acknowledged.
async fn in_every_state(cluster: &Cluster, group: &str) {
    let settings = QueueSettings {
        lease_duration: Some(duration(secs(600))),
        dead_letter: Some(DeadLetterTarget {
            exchange: String::new(),
            routing_key: Some("dead".to_owned()),
        }),
        ..QueueSettings::default()
    };
    let creating = cluster.create_group_with(STREAM, group, EARLIEST, settings);
    creating.await;
    let taken = receive(&cluster.on(1), group, 20).await.unwrap();
    assert!(taken.iter().map(|one| one.offset).eq(0..20));
    settle_all(cluster, &taken[..1], SettleKind::Reject).await;
    settle_all(cluster, &taken[1..9], SettleKind::Ack).await;
    settle_all(cluster, &taken[10..17], SettleKind::Ack).await;
    let later = SettleItem {
        receipt: taken[17].receipt.clone(),
        kind: SettleKind::Nack.into(),
        delay: Some(duration(secs(3_600))),
        ..SettleItem::default()
    };
    let node = cluster.on(1);
    settle_items(&node, STREAM, vec![later]).await.unwrap();
}

async fn settle_all(cluster: &Cluster, deliveries: &[Delivery], kind: SettleKind) {
    if !deliveries.is_empty() {
        let (node, receipts) = (cluster.on(1), receipts(deliveries));
        settle(&node, STREAM, &receipts, kind).await.unwrap();
    }
}

async fn read(cluster: &Cluster) -> Vec<PeekedMessage> {
    let mut all = Vec::new();
    cluster.read_stream(1, STREAM, |kept| all.push(kept)).await;
    all
}

//! Compacted streams that are filled over gRPC.

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;

use super::{EARLIEST, create, keeping, ok, read};
use crate::support::{Cluster, bodies, item};
use crate::tls::until;

fn compacted() -> v1::QueueSettings {
    v1::QueueSettings {
        kind: v1::QueueKind::Stream as i32,
        compact: true,
        max_compaction_lag: Some(duration(100)),
        tombstone_retention: Some(duration(100)),
        ..Default::default()
    }
}

/// A message with a key. Without a value it is a tombstone.
fn keyed(stream: &str, key: &str, value: Option<String>) -> v1::PublishItem {
    let extra = value.is_none().then(|| v1::ExtraProperties {
        tombstone: true,
        ..Default::default()
    });
    let mut item = item(stream, value.unwrap_or_default());
    item.message.as_mut().unwrap().properties = Some(v1::Properties {
        group_key: key.to_owned(),
        extra: extra.map(Box::new),
        ..Default::default()
    });
    item
}

async fn publish(cluster: &Cluster, items: Vec<v1::PublishItem>) -> Result<(), Option<Reason>> {
    let request = v1::PublishRequest {
        items,
        ..Default::default()
    };
    let answer = cluster.publisher(0).publish(request).await;
    answer.map(drop).map_err(|status| reason_of(&status))
}

async fn once_compacted(cluster: &Cluster, messages: u64) -> v1::QueueStats {
    until("a compaction", async || {
        let stats = cluster.stats(0, "orders").await;
        match stats.compacted == messages && stats.compacted_at.is_some() {
            true => Ok(stats),
            false => Err(stats),
        }
    })
    .await
}

#[tokio::test]
async fn the_last_message_of_each_key_stays_and_a_group_counts_the_others() {
    let cluster = Cluster::start(3).await;
    cluster.queue_with("orders", compacted()).await;
    ok(cluster
        .streams(0)
        .create_group(create("billing", EARLIEST))
        .await);
    let without_key = publish(&cluster, vec![item("orders", "no key")]).await;
    assert_eq!(without_key, Err(Some(Reason::KeyRequired)));

    let key = |n: usize| {
        if n == 1 {
            "rare"
        } else {
            ["even", "odd"][n % 2]
        }
    };
    let items = (0..30).map(|n| keyed("orders", key(n), Some(n.to_string())));
    publish(&cluster, items.collect()).await.unwrap();
    let stats = once_compacted(&cluster, 27).await;
    assert_eq!((stats.published, stats.kept, stats.cut), (30, 3, 0));

    for place in 0..3 {
        let page = ok(cluster.streams(place).read_stream(read(EARLIEST)).await);
        let offsets = Vec::from_iter(page.messages.iter().map(|message| message.offset));
        assert_eq!((offsets, page.next_offset), (vec![1, 28, 29], 30));
    }
    let group = cluster.group(0, "billing").await;
    let counts = group.stats.unwrap();
    assert_eq!((group.lag, counts.compacted, counts.cut), (3, 27, 0));
    let deliveries = cluster.received("billing", 10).await;
    assert_eq!(bodies(&deliveries), ["1", "28", "29"]);
    cluster.settled(&deliveries, v1::SettleKind::Ack).await;
    assert_eq!(cluster.group(0, "billing").await.lag, 0);
}

#[tokio::test]
async fn a_full_quota_takes_a_tombstone_which_makes_room() {
    let cluster = Cluster::start_closed(1).await;
    cluster.queue_with("orders", compacted()).await;
    cluster.queue_with("plain", keeping(10)).await;
    let value = |key, bytes| vec![keyed("orders", key, Some("x".repeat(bytes)))];
    publish(&cluster, value("large", 10_000)).await.unwrap();
    let quota = v1::SetQuotaRequest {
        max_bytes: Some(10_000),
        ..Default::default()
    };
    ok(cluster.topology(0).set_quota(quota).await);

    let full = Err(Some(Reason::QueueFull));
    assert_eq!(publish(&cluster, value("small", 1)).await, full);
    let tombstone = |stream| vec![keyed(stream, "large", None)];
    assert_eq!(publish(&cluster, tombstone("plain")).await, full);
    publish(&cluster, tombstone("orders")).await.unwrap();

    let stats = once_compacted(&cluster, 2).await;
    assert_eq!((stats.kept, stats.bytes), (0, 0));
    publish(&cluster, value("small", 1)).await.unwrap();
}

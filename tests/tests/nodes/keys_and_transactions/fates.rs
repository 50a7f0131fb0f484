//! The answer to a nack or a reject says what became of the message, in whichever way it was settled.

use ticketrail_proto::v1::SettleKind::{Ack, Nack, Reject};
use ticketrail_proto::v1::{self, FateKind, SettleKind};

use super::{all_of, create_group, keyed, patient, publish, receive, settlement, stream_settings};
use crate::streams::Consume;
use crate::support::{Cluster, seconds};

pub(super) async fn stories(cluster: &Cluster) {
    cluster.queue("fates.dead").await;
    let limited = |max_deliveries| v1::QueueSettings {
        max_deliveries: Some(max_deliveries),
        retry_backoff: Some(v1::RetryBackoff {
            base: seconds(600),
            max: seconds(600),
            jitter_percent: Some(0),
            ..Default::default()
        }),
        ..patient()
    };
    let to = |exchange: &str, key: &str| v1::QueueSettings {
        dead_letter: Some(v1::DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: Some(key.to_owned()),
        }),
        ..limited(1)
    };
    let holding = v1::QueueSettings {
        on_key_failure: v1::KeyFailurePolicy::Hold.into(),
        ..to("", "fates.dead")
    };
    let cases = [
        (limited(2), Nack, FateKind::Retried, ""),
        (limited(1), Nack, FateKind::Parked, ""),
        (limited(2), Reject, FateKind::Dropped, ""),
        (
            to("", "fates.dead"),
            Nack,
            FateKind::DeadLettered,
            "fates.dead",
        ),
        (to("", "fates.none"), Reject, FateKind::Parked, "fates.none"),
        (to("fates", "key"), Reject, FateKind::Forwarded, "fates"),
        (holding, Nack, FateKind::Held, ""),
    ];
    for (number, (settings, how, kind, target)) in cases.into_iter().enumerate() {
        let fate = v1::Fate {
            kind: kind.into(),
            retry_delay: seconds(600).filter(|_| kind == FateKind::Retried),
            max_deliveries: settings.max_deliveries(),
            dead_letter_target: target.to_owned(),
        };
        let queue = format!("fates.{number}");
        cluster.queue_with(&queue, settings).await;
        each_way_of_settling_has_the_fate(cluster, &queue, how, fate).await;
    }
    a_message_that_its_stream_has_cut_is_gone(cluster).await;
}

async fn each_way_of_settling_has_the_fate(
    cluster: &Cluster,
    queue: &str,
    how: SettleKind,
    fate: v1::Fate,
) {
    let items = ["a", "b", "c", "d", "e", "f"].map(|key| keyed(queue, key));
    publish(cluster, items.into()).await;
    let open = v1::ConsumeOpen {
        queue: queue.to_owned(),
        ..Default::default()
    };
    let (mut stream, _) = Consume::open(cluster, 1, open).await;
    let leased = stream.deliveries(6).await;

    // The messages need not have been delivered as neighbours, so one range may have several entries.
    let by_ids = stream.settle(1, 2, how).await.fates;
    let ids = by_ids
        .iter()
        .flat_map(|one| one.first_delivery_id..=one.last_delivery_id);
    assert_eq!(ids.collect::<Vec<_>>(), [1, 2], "{queue}");
    for one in by_ids {
        assert_eq!(one.fate.as_ref(), Some(&fate));
    }

    let item = settlement(&leased[2], how);
    let named = v1::DeliveryFate {
        receipt: item.receipt.clone(),
        fate: Some(fate.clone()),
        ..Default::default()
    };
    assert_eq!(stream.settle_item(item.clone()).await.fates, [named]);
    assert_eq!(stream.settle_item(item).await.fates, [], "it is repeated");

    let unary = fates_of(cluster, &leased[3..], &[Ack, how, how]).await;
    assert_eq!(unary, [(1, fate.clone()), (2, fate)]);
}

async fn a_message_that_its_stream_has_cut_is_gone(cluster: &Cluster) {
    let stream = "fates.stream";
    cluster.queue_with(stream, stream_settings()).await;
    create_group(cluster, stream, "tax", patient())
        .await
        .unwrap();
    publish(cluster, vec![keyed(stream, "a"), keyed(stream, "b")]).await;
    let request = v1::ReceiveRequest {
        group: "tax".to_owned(),
        wait: seconds(20),
        ..all_of(stream)
    };
    let leased = receive(cluster, request).await;
    let purge = v1::PurgeQueueRequest {
        queue: stream.to_owned(),
        ..Default::default()
    };
    cluster.admin(0).purge_queue(purge).await.unwrap();
    let fates = fates_of(cluster, &leased, &[Nack, Reject]).await;
    let kinds: Vec<_> = fates.iter().map(|(_, fate)| fate.kind()).collect();
    assert_eq!(kinds, [FateKind::Cut; 2]);
}

async fn fates_of(
    cluster: &Cluster,
    leased: &[v1::Delivery],
    kinds: &[SettleKind],
) -> Vec<(u32, v1::Fate)> {
    let items = leased.iter().zip(kinds);
    let request = v1::SettleRequest {
        items: items.map(|(one, how)| settlement(one, *how)).collect(),
        ..Default::default()
    };
    let answer = cluster.consumer(2).settle(request).await.unwrap();
    answer.into_inner().fates.into_iter().collect()
}

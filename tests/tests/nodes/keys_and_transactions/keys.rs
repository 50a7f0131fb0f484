//! Messages of one key are delivered in their order, one at a time.

use std::time::Duration;

use ticketrail_proto::v1::{self, SettleKind, SettleOutcome, consume_response};
use tokio::time::Instant;

use super::{
    all_of, create_group, entries, keyed, patient, publish, receive, settle, stream_settings, with,
};
use crate::streams::Consume;
use crate::support::{Cluster, bodies, item, seconds};

pub(super) async fn stories(cluster: &Cluster) {
    a_key_waits_for_its_message_and_holds_up_no_other(cluster).await;
    a_waiting_receive_writes_nothing_and_wakes_for_a_freed_key(cluster).await;
    those_behind_a_failed_message_come_back_with_it(cluster).await;
    an_answer_that_is_cut_keeps_the_order(cluster).await;
    a_held_key_goes_on_with_its_corrected_message(cluster).await;
    keys_are_listed_in_the_order_that_is_asked_for(cluster).await;
}

async fn publish_keyed(cluster: &Cluster, queue: &str, bodies: &[&str]) {
    publish(
        cluster,
        bodies.iter().map(|body| keyed(queue, body)).collect(),
    )
    .await;
}

fn of(queue: &str) -> v1::ListKeysRequest {
    v1::ListKeysRequest {
        queue: queue.to_owned(),
        ..Default::default()
    }
}

async fn list(cluster: &Cluster, request: v1::ListKeysRequest) -> v1::ListKeysResponse {
    cluster
        .messages(2)
        .list_keys(request)
        .await
        .unwrap()
        .into_inner()
}

/// Each key with the number of messages that wait.
fn waiting(listed: &v1::ListKeysResponse) -> Vec<(&str, u64)> {
    listed
        .keys
        .iter()
        .map(|key| (key.key.as_str(), key.waiting))
        .collect()
}

async fn a_key_waits_for_its_message_and_holds_up_no_other(cluster: &Cluster) {
    cluster.queue_with("order", patient()).await;
    publish_keyed(cluster, "order", &["a1", "a2", "b1", "b2"]).await;
    publish(cluster, vec![item("order", "no key")]).await;
    let first = receive(cluster, all_of("order")).await;
    assert_eq!(bodies(&first), ["a1", "b1", "no key"]);
    let stats = cluster.stats(0, "order").await;
    assert_eq!((stats.ready, stats.waiting_for_key, stats.keys), (2, 2, 2));

    settle(cluster, &first[0], SettleKind::Nack).await;
    settle(cluster, &first[1], SettleKind::Ack).await;
    let second = receive(cluster, all_of("order")).await;
    assert_eq!(bodies(&second), ["a1", "b2"]);
    // Without HOLD the key goes on.
    settle(cluster, &second[0], SettleKind::Reject).await;
    assert_eq!(bodies(&receive(cluster, all_of("order")).await), ["a2"]);
}

async fn a_waiting_receive_writes_nothing_and_wakes_for_a_freed_key(cluster: &Cluster) {
    cluster.queue_with("polled", patient()).await;
    cluster.queue_with("polled-stream", stream_settings()).await;
    create_group(cluster, "polled-stream", "billing", patient())
        .await
        .unwrap();
    for (queue, group) in [("polled", ""), ("polled-stream", "billing")] {
        let request = |wait| v1::ReceiveRequest {
            group: group.to_owned(),
            wait: seconds(wait),
            ..all_of(queue)
        };
        publish_keyed(cluster, queue, &["a1"]).await;
        let first = receive(cluster, request(0)).await;
        publish_keyed(cluster, queue, &["a2", "a3"]).await;
        let frees = async {
            let (began, before) = (Instant::now(), entries(cluster, queue).await);
            tokio::time::sleep(Duration::from_millis(400)).await;
            let written = entries(cluster, queue).await - before;
            // The leader ticks once a second, and a group asks once to set its messages aside.
            assert!(
                written <= 5 + 2 * began.elapsed().as_secs(),
                "{queue}: {written} entries"
            );
            settle(cluster, &first[0], SettleKind::Ack).await;
        };
        let (second, ()) = tokio::join!(receive(cluster, request(20)), frees);
        assert_eq!(bodies(&second), ["a2"], "{queue}");
        let request = v1::ListKeysRequest {
            group: group.to_owned(),
            ..of(queue)
        };
        assert_eq!(
            waiting(&list(cluster, request).await),
            [("a", 1)],
            "{queue}"
        );
    }
}

async fn those_behind_a_failed_message_come_back_with_it(cluster: &Cluster) {
    cluster.queue_with("hot", patient()).await;
    publish_keyed(cluster, "hot", &["a1", "a2", "a3", "a4", "a5"]).await;
    let open = v1::ConsumeOpen {
        queue: "hot".to_owned(),
        prefetch: Some(10),
        key_prefetch: Some(3),
        ..Default::default()
    };
    let (mut consume, _) = Consume::open(cluster, 1, open).await;
    let first = consume.deliveries(3).await;
    assert_eq!(bodies(&first), ["a1", "a2", "a3"]);
    assert!(receive(cluster, all_of("hot")).await.is_empty());

    settle(cluster, &first[0], SettleKind::Nack).await;
    let mut lost = Vec::new();
    while lost.len() < 2 {
        match consume.next().await {
            consume_response::Frame::LeaseLost(frame) => lost.extend(frame.delivery_ids),
            other => panic!("not a lost lease but {other:?}"),
        }
    }
    assert_eq!(lost, [2, 3]);
    let again = consume.deliveries(3).await;
    assert_eq!(bodies(&again), ["a1", "a2", "a3"]);
    let counts: Vec<_> = again
        .iter()
        .map(|delivery| delivery.delivery_count)
        .collect();
    assert_eq!(counts, [2, 1, 1], "only the failure counts");
    let late = settle(cluster, &first[1], SettleKind::Ack).await;
    assert_eq!(late, SettleOutcome::LeaseLost);

    consume.settle(4, 6, SettleKind::Ack).await;
    assert_eq!(bodies(&consume.deliveries(2).await), ["a4", "a5"]);
}

async fn an_answer_that_is_cut_keeps_the_order(cluster: &Cluster) {
    cluster.queue_with("large", patient()).await;
    for _ in 0..5 {
        publish_keyed(cluster, "large", &[&"a".repeat(1 << 20)]).await;
    }
    publish_keyed(cluster, "large", &["a small one"]).await;
    let request = v1::ReceiveRequest {
        key_prefetch: Some(10),
        wait: seconds(20),
        ..all_of("large")
    };
    for offsets in [[0, 1, 2], [3, 4, 5]] {
        let answer = receive(cluster, request.clone()).await;
        let found: Vec<_> = answer
            .iter()
            .map(|one| (one.offset, one.delivery_count))
            .collect();
        assert_eq!(found, offsets.map(|offset| (offset, 1)));
        for delivery in &answer {
            assert!(receive(cluster, all_of("large")).await.is_empty());
            assert_eq!(
                settle(cluster, delivery, SettleKind::Ack).await,
                SettleOutcome::Ok
            );
        }
    }
}

async fn a_held_key_goes_on_with_its_corrected_message(cluster: &Cluster) {
    cluster.queue("holds-dead").await;
    let settings = v1::QueueSettings {
        on_key_failure: v1::KeyFailurePolicy::Hold as i32,
        dead_letter: Some(v1::DeadLetterTarget {
            routing_key: Some("holds-dead".to_owned()),
            ..Default::default()
        }),
        ..patient()
    };
    cluster.queue_with("holds", settings).await;
    publish_keyed(cluster, "holds", &["a1", "b1", "c1", "a2", "b2", "c2"]).await;
    publish(cluster, vec![item("holds", "no key")]).await;
    let first = receive(cluster, all_of("holds")).await;
    for delivery in &first {
        settle(cluster, delivery, SettleKind::Reject).await;
    }
    assert!(receive(cluster, all_of("holds")).await.is_empty());
    let stats = cluster.stats(0, "holds").await;
    assert_eq!(
        (stats.parked, stats.held_keys, stats.dead_lettered_out),
        (3, 3, 1)
    );
    let held = v1::ListKeysRequest {
        held_only: true,
        ..of("holds")
    };
    let held = list(cluster, held).await;
    assert_eq!(waiting(&held), [("a", 1), ("b", 1), ("c", 1)]);
    let head = held.keys[0].head.as_ref().unwrap();
    assert_eq!(
        (head.state(), head.message_id),
        (v1::MessageState::Parked, first[0].message_id)
    );
    assert!(head.message.as_ref().unwrap().body.is_empty() && head.body_bytes == 2);

    // Without a key of its own a correction has that of the old message. With another one it frees the old key.
    let corrections = [
        (&first[0], item("", "a1 mended")),
        (&first[1], keyed("", "x1")),
    ];
    for (old, new) in corrections {
        let request = v1::ReplaceMessageRequest {
            queue: "holds".to_owned(),
            old: Some(v1::MessageReference {
                offset: old.offset,
                message_id: old.message_id,
            }),
            message: new.message,
            ..Default::default()
        };
        cluster.messages(0).replace_message(request).await.unwrap();
    }
    let with_an_id = v1::Properties {
        deduplication_id: "once".to_owned(),
        ..Default::default()
    };
    let request = v1::ReplaceDeadLetterRequest {
        queue: "holds".to_owned(),
        message_id: first[2].message_id,
        message: with(item("", "c1 mended"), with_an_id).message,
        ..Default::default()
    };
    cluster
        .dead_letters(0)
        .replace_dead_letter(request)
        .await
        .unwrap();
    let second = receive(cluster, all_of("holds")).await;
    assert_eq!(bodies(&second), ["b2", "a1 mended", "x1", "c1 mended"]);
    let mended = second[1].message.as_ref().unwrap();
    assert_eq!(mended.properties.as_ref().unwrap().group_key, "a");
    let stats = cluster.stats(0, "holds").await;
    assert_eq!((stats.held_keys, stats.deduplication_ids), (0, 0));
    settle(cluster, &second[1], SettleKind::Ack).await;
    assert_eq!(bodies(&receive(cluster, all_of("holds")).await), ["a2"]);
}

async fn keys_are_listed_in_the_order_that_is_asked_for(cluster: &Cluster) {
    cluster.queue("listed").await;
    publish_keyed(cluster, "listed", &["a1", "a2", "b1", "b2", "b3", "c1"]).await;
    // More keys than a node looks at in one go.
    for hundred in 0..6 {
        let numbered = |number: u32| {
            let properties = v1::Properties {
                group_key: format!("{hundred}-{number}"),
                ..Default::default()
            };
            with(item("listed", "x"), properties)
        };
        for _ in 0..2 {
            publish(cluster, (0..100).map(numbered).collect()).await;
        }
    }
    let first = |max_keys, order: v1::KeyOrder| v1::ListKeysRequest {
        max_keys,
        order: order as i32,
        ..of("listed")
    };
    let longest = list(cluster, first(Some(3), v1::KeyOrder::LongestWait)).await;
    assert_eq!(waiting(&longest), [("a", 1), ("b", 2), ("0-0", 1)]);
    assert_eq!(longest.total, 602);
    assert!(longest.keys.iter().all(|key| key.since.is_some()));
    let most = list(cluster, first(None, v1::KeyOrder::MostMessages)).await;
    assert_eq!(waiting(&most)[..2], [("b", 2), ("a", 1)]);
    assert_eq!(most.keys.len(), 20);
    for (key, held_only, expected) in [
        ("c", false, vec![("c", 0)]),
        ("d", false, vec![]),
        ("", true, vec![]),
    ] {
        let request = v1::ListKeysRequest {
            key: key.to_owned(),
            held_only,
            ..of("listed")
        };
        let listed = list(cluster, request).await;
        assert_eq!(listed.total, expected.len() as u64);
        assert_eq!(waiting(&listed), expected);
    }
}

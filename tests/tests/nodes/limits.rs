//! Times and limits of messages and queues, as clients set and meet them.

use std::time::Duration;

use ticketrail_proto::v1::{self, DeathReason, OverflowPolicy};
use tonic::Code;
use tonic_types::StatusExt;

use crate::bad_input::{invalid, refused};
use crate::dead_letters::to_queue;
use crate::support::{Cluster, PATIENCE, item, seconds};

fn batch(items: Vec<v1::PublishItem>) -> v1::PublishRequest {
    v1::PublishRequest {
        items,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_are_set_shown_changed_and_taken_away() {
    let cluster = Cluster::start(1).await;
    cluster.queue("late").await;
    let settings = v1::QueueSettings {
        message_ttl: seconds(3_600),
        max_messages: Some(10),
        max_bytes: Some(1 << 20),
        overflow: OverflowPolicy::DeadLetterHead as i32,
        messages_per_second: Some(2.5),
        dead_letter: to_queue("late"),
        ..Default::default()
    };
    cluster.queue_with("orders", settings.clone()).await;
    let shown = async || {
        let get = v1::GetQueueRequest {
            name: "orders".to_owned(),
            ..Default::default()
        };
        let queue = cluster.topology(0).get_queue(get).await.unwrap();
        let queue = queue.into_inner().queue.unwrap();
        queue.settings.unwrap()
    };
    let before = shown().await;
    let of = |settings: &v1::QueueSettings| {
        let limits = (settings.max_messages, settings.max_bytes, settings.overflow);
        (
            settings.message_ttl,
            limits,
            settings.messages_per_second,
            settings.dead_letter.clone(),
        )
    };
    assert_eq!(of(&before), of(&settings));
    let update = |settings, path: &str| v1::UpdateQueueRequest {
        name: "orders".to_owned(),
        settings: Some(settings),
        update_mask: Some(prost_types::FieldMask {
            paths: vec![path.to_owned()],
        }),
        ..Default::default()
    };
    let none = v1::QueueSettings::default();
    let mut topology = cluster.topology(0);
    // Without a target there is nowhere to send the oldest messages to.
    let homeless = update(none.clone(), "dead_letter");
    invalid(topology.update_queue(homeless).await, "settings.overflow");
    let unlimited = update(none, "max_messages");
    topology.update_queue(unlimited).await.unwrap();
    let expected = v1::QueueSettings {
        max_messages: None,
        ..before
    };
    assert_eq!(shown().await, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_queue_refuses_and_says_when_to_come_back() {
    let cluster = Cluster::start(1).await;
    let for_one = v1::QueueSettings {
        max_messages: Some(1),
        ..Default::default()
    };
    cluster.queue_with("orders", for_one).await;
    cluster.publish(0, 0..1).await;
    let full = batch(vec![item("orders", "1")]);
    let full = cluster.publisher(0).publish(full).await;
    let status = full.as_ref().unwrap_err();
    assert!(status.get_details_retry_info().is_some(), "{status:?}");
    refused(full, Code::ResourceExhausted, "QUEUE_FULL", "");
    assert_eq!(cluster.stats(0, "orders").await.published, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_nobody_took_in_time_is_a_dead_letter() {
    let cluster = Cluster::start(1).await;
    cluster.queue("late").await;
    let settings = v1::QueueSettings {
        message_ttl: Some(prost_types::Duration {
            seconds: 0,
            nanos: 1_000_000,
        }),
        dead_letter: to_queue("late"),
        ..Default::default()
    };
    cluster.queue_with("orders", settings).await;
    cluster.publish(0, 0..1).await;
    let expired = async {
        while cluster.ready("late").await == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let expired = tokio::time::timeout(PATIENCE, expired).await;
    expired.expect("it expires");
    let peek = v1::PeekRequest {
        queue: "late".to_owned(),
        ..Default::default()
    };
    let peeked = cluster.consumer(0).peek(peek).await.unwrap().into_inner();
    assert_eq!(peeked.messages[0].deaths[0].reason(), DeathReason::Expired);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delayed_message_is_cancelled_by_its_id() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let delayed = |body: &'static str| {
        let mut item = item("orders", body);
        item.message.as_mut().unwrap().properties = Some(v1::Properties {
            delay: seconds(3_600),
            ..Default::default()
        });
        item
    };
    let mut publisher = cluster.publisher(0);
    let published = publisher.publish(batch(vec![delayed("a"), delayed("b")]));
    let published = published.await.unwrap().into_inner().results;
    let cancel = |queue: &str, message_ids| v1::CancelDelayedRequest {
        queue: queue.to_owned(),
        message_ids,
        ..Default::default()
    };
    for (wrong, field) in [
        (cancel("", vec![]), "message_ids"),
        (cancel("", vec![1; 1_001]), "message_ids"),
        (cancel("a\nb", vec![1]), "queue"),
    ] {
        invalid(publisher.cancel_delayed(wrong).await, field);
    }
    assert_eq!(cluster.stats(0, "orders").await.delayed, 2);
    // Twice the same is no mistake, and an id that nobody has is told.
    let ids = [published[0].message_id, published[0].message_id, 1 << 40];
    let cancelled = publisher.cancel_delayed(cancel("", ids.to_vec())).await;
    assert_eq!(
        cancelled.unwrap().into_inner().missing_message_ids,
        [1 << 40]
    );
    assert_eq!(cluster.stats(0, "orders").await.delayed, 1);
    let nowhere = publisher.cancel_delayed(cancel("ordres", vec![1])).await;
    refused(nowhere, Code::NotFound, "QUEUE_NOT_FOUND", "");
}

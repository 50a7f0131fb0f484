//! Long polls: attempts, waits, and messages that their client never sees.

use std::time::Duration;

use futures::FutureExt;
use ticketrail_broker::{Valid, internals};
use ticketrail_core::QueueSettings;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::{Node, PATIENCE, WAIT_MS_MAX, eventually, names, receive_one, soon, span};

#[tokio::test]
async fn a_repeated_attempt_whose_leases_are_over_is_answered_at_once() {
    let node = Node::start().await;
    node.publish(2).await;
    let ask = || v1::ReceiveRequest {
        queue: "q".to_owned(),
        max_messages: Some(1),
        wait: Some(span(9_000)),
        receive_attempt_id: "once".to_owned(),
        ..Default::default()
    };
    let (_, first) = internals::lease(&node.broker, ask(), soon()).await.unwrap();
    let receipt = SettleRange {
        queue: first[0].queue,
        first_offset: first[0].offset,
        count: 1,
        first_fence: first[0].fence,
        kind: SettleKind::Release { delay_ms: 0 },
        reason: None,
    };
    node.settle(vec![receipt]).await.unwrap();
    let before = node.broker.node.replica().status().applied_index.unwrap();
    let started = Instant::now();
    let (position, again) = internals::lease(&node.broker, ask(), soon()).await.unwrap();
    assert!(position.is_some() && again.is_empty());
    assert!(started.elapsed() < Duration::from_secs(5));
    let after = node.broker.node.replica().status().applied_index.unwrap();
    assert!(
        after - before < 5,
        "{} entries for one call",
        after - before
    );
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_receiver_that_hears_of_its_leases_when_they_are_over_gets_others() {
    let node = Node::start().await;
    node.publish(1).await;
    let request = v1::ReceiveRequest {
        queue: "q".to_owned(),
        max_messages: Some(1),
        wait: Some(span(WAIT_MS_MAX)),
        ..Default::default()
    };
    let mut receiving = Box::pin(internals::lease(
        &node.broker,
        request,
        Instant::now() + PATIENCE,
    ));
    assert!((&mut receiving).now_or_never().is_none(), "it asks the log");
    node.lease_expired().await;
    let (_, received) = receiving.await.unwrap();
    assert!(received[0].delivery_count > 1, "{received:?}");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_was_granted_to_a_call_that_is_over_goes_back_uncounted() {
    let node = Node::start().await;
    node.publish(1).await;
    let cancelled = internals::lease(&node.broker, receive_one(), soon()).now_or_never();
    assert!(cancelled.is_none(), "it has just asked the log");
    node.given_back().await;
    let (_, received) = internals::lease(&node.broker, receive_one(), soon())
        .await
        .unwrap();
    assert_eq!(received[0].delivery_count, 1);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn who_asks_for_no_batch_waits_for_none() {
    let node = Node::start().await;
    node.publish(1).await;
    let request = v1::ReceiveRequest {
        max_messages: Some(10),
        ..receive_one()
    };
    let cancelled = internals::lease(&node.broker, request, soon()).now_or_never();
    assert!(cancelled.is_none(), "it has just asked the log");
    node.given_back().await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn who_looks_in_again_and_again_uses_the_queue() {
    let node = Node::start().await;
    let settings = QueueSettings {
        idle_expiry_ms: Some(4_000),
        ..QueueSettings::default()
    };
    let created = node.broker.create_queue(
        names::name("", "r"),
        node.broker.valid(settings),
        Valid::no_labels(),
        soon(),
    );
    created.await.unwrap();
    let ends = || {
        let replica = node.broker.node.replica();
        replica.with_state(|state| state.queue("default", "r").unwrap().unused_at)
    };
    let before = ends();
    eventually("a use", async || {
        let request = v1::ReceiveRequest {
            queue: "r".to_owned(),
            ..receive_one()
        };
        let (_, received) = internals::lease(&node.broker, request, soon())
            .await
            .unwrap();
        assert!(received.is_empty());
        (ends() > before).then_some(())
    })
    .await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_cannot_be_read_for_want_of_memory_goes_back_uncounted() {
    let node = Node::start().await;
    node.publish_large([100_000]).await;
    let answer = || node.broker.admission().answer(soon());
    let others = [answer().await.unwrap(), answer().await.unwrap()];
    let deadline = Instant::now() + Duration::from_secs(3);
    let refused = internals::lease(&node.broker, receive_one(), deadline).await;
    assert_eq!(refused.unwrap_err().reason(), Reason::Overloaded);
    node.given_back().await;
    drop(others);
    let (_, received) = internals::lease(&node.broker, receive_one(), soon())
        .await
        .unwrap();
    assert_eq!(received[0].delivery_count, 1);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_does_not_fit_into_an_answer_is_ready_again_and_was_not_delivered() {
    let node = Node::start().await;
    node.publish_large([1_000_000; 5]).await;
    node.publish_large([5_000_000, 1]).await;
    let receive = async |attempt: &str| {
        let request = v1::ReceiveRequest {
            queue: "q".to_owned(),
            max_messages: Some(10),
            lease_duration: Some(span(600_000)),
            receive_attempt_id: attempt.to_owned(),
            ..Default::default()
        };
        let (_, received) = internals::lease(&node.broker, request, soon())
            .await
            .unwrap();
        assert!(received.iter().all(|delivery| delivery.delivery_count == 1));
        let offsets = received.iter().map(|delivery| delivery.offset.0);
        offsets.collect::<Vec<_>>()
    };
    assert_eq!(receive("a").await, [0, 1, 2, 3]);
    assert_eq!((node.in_flight(), node.counts()), (4, (0, 3)));
    assert_eq!(receive("a").await, [0, 1, 2, 3], "the same answer again");
    assert_eq!(receive("b").await, [4]);
    assert_eq!(receive("c").await, [5], "a larger one comes alone");
    assert_eq!(receive("d").await, [6]);
    assert_eq!((node.in_flight(), node.counts()), (7, (0, 0)));
    node.broker.node.shutdown().await;
}

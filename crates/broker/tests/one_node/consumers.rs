//! Consumers on a stream: their sessions and acknowledgements, also when calls end early.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt;
use ticketrail_broker::internals::{AttachmentEnd, AttachmentEvent, attach};
use ticketrail_broker::{Forward, Urgency};
use ticketrail_core::command::{AttachConsumer, SettleKind, SettleRange};
use ticketrail_core::{Command, Grant, Owner, SessionId, State, UserId};
use ticketrail_proto::error::Reason;
use ticketrail_proto::stored::encode_command;
use ticketrail_proto::v1;
use ticketrail_raft::{AppliedSink, Replaced};

use crate::{
    BOOT, NODE, Node, ack, batch_of, consume, delivered, eventually, messages, soon, span,
};

#[tokio::test]
async fn a_session_whose_stream_is_gone_does_not_stay_connected() {
    let node = Node::start().await;
    // This is the state after an outage in which the stream's detach command timed out.
    let command = Command::AttachConsumer(AttachConsumer {
        exclusive: false,
        prefetch_bytes: None,
        priority: 0,
        namespace: "default".to_owned(),
        queue: "q".to_owned(),
        session: SessionId(99),
        owner: Owner {
            node: NODE,
            boot: BOOT,
            connection: 1 << 40,
        },
        prefetch: 10,
        lease_ms: None,
        client: None,
        consumer_name: String::new(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        declaration: None,
        mode: Default::default(),
        queue_owner: None,
    });
    let term = node.broker.node.leadership().borrow().term;
    let command = encode_command(&command, None, &[]);
    let forward = Forward {
        term,
        commands: vec![command],
        urgency: Urgency::Now,
    };
    node.broker.node.accept_forward(forward).unwrap();
    eventually("the session", async || node.sessions().pop()).await;
    let held = attach(&node.broker, consume(None, false), soon()).await;
    let held = held.unwrap();
    eventually("its end", async || {
        let sessions = node.sessions();
        sessions
            .iter()
            .all(|view| view.connected == (view.session == held.handle.session()))
            .then_some(())
    })
    .await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn an_acknowledgement_that_may_wait_goes_with_what_comes_or_soon_alone() {
    let node = Node::start().await;
    node.publish(2).await;
    let mut consumer = attach(&node.broker, consume(None, false), soon())
        .await
        .unwrap();
    let handle = consumer.handle.clone();
    let AttachmentEvent::Deliveries(held) = consumer.next().await else {
        panic!("two messages are ready");
    };
    let settled = handle.settle(vec![ack(&held[0])], Urgency::WithOthers, soon());
    let published = node.broker.publish(batch_of(messages(1)), soon());
    let (settled, published) = tokio::join!(settled, published);
    assert_eq!(
        settled.unwrap().position.index,
        published.unwrap().position.index,
        "one entry for both"
    );
    // Nothing else comes.
    let settled = handle.settle(vec![ack(&held[1])], Urgency::WithOthers, soon());
    assert!(settled.await.unwrap().exceptions.is_empty());
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_consumer_that_comes_late_is_not_handed_what_it_has_no_lease_on_any_more() {
    let node = Node::start().await;
    let request = consume(None, false);
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    node.publish(1).await;
    node.lease_expired().await;
    let first = loop {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(AttachmentEvent::Deliveries(batch)) => break batch,
            Ok(AttachmentEvent::LeasesLost { .. }) => {}
            other => panic!("{other:?}"),
        }
    };
    assert!(first[0].delivery_count > 1, "{first:?}");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_waits_for_a_slow_consumer_is_renewed_and_delivered_once() {
    let node = Node::start().await;
    node.publish(300).await;
    let request = v1::ConsumeOpen {
        prefetch: Some(300),
        ..consume(None, false)
    };
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    let AttachmentEvent::Deliveries(first) = consumer.next().await else {
        panic!("300 messages are ready");
    };
    // It takes two leases for some of them, and reads nothing meanwhile.
    for delivery in &first[..10] {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let settled = consumer
            .handle
            .settle(vec![ack(delivery)], Urgency::Now, soon());
        assert!(settled.await.unwrap().exceptions.is_empty());
    }
    let rest: Vec<u64> = (first.len() as u64..300).collect();
    assert!(!rest.is_empty());
    assert_eq!(delivered(&mut consumer, rest.len()).await, rest);
    let replica = node.broker.node.replica();
    let redelivered = replica.with_state(|state| {
        let queue = state.queue("default", "q").unwrap();
        queue.counters.redelivered
    });
    assert_eq!(redelivered, 0);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_an_auto_ack_consumer_acknowledged_is_delivered_though_calls_are_dropped() {
    let node = Node::start().await;
    let mut consumer = attach(&node.broker, consume(None, true), soon())
        .await
        .unwrap();
    node.publish(5).await;
    let mut delivered = 0;
    eventually("all deliveries", async || {
        // Each look drops the call, as a stream does that has something else to do.
        if let Some(AttachmentEvent::Deliveries(batch)) = consumer.next().now_or_never() {
            delivered += batch.len();
        }
        (delivered == 5).then_some(())
    })
    .await;
    assert_eq!(node.counts(), (5, 0));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn neighbours_are_acknowledged_before_they_are_delivered_each_under_its_own_lease() {
    let node = Node::start().await;
    node.publish(2).await;
    let request = |session, auto_ack| v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(session, auto_ack)
    };
    let held = attach(&node.broker, request(None, false), soon()).await;
    let mut held = held.unwrap();
    let AttachmentEvent::Deliveries(batch) = held.next().await else {
        panic!("two messages are ready");
    };
    // Given back and granted again, the first has a later fence than the second.
    let release = SettleRange {
        queue: batch[0].queue,
        first_offset: batch[0].offset,
        count: 1,
        first_fence: batch[0].fence,
        kind: SettleKind::Release { delay_ms: 0 },
        reason: None,
    };
    let settled = node.settle(vec![release]).await;
    assert!(settled.unwrap().exceptions.is_empty());
    assert_eq!(delivered(&mut held, 1).await, [0]);
    let session = Some(held.handle.session());
    let taken_over = attach(&node.broker, request(session, true), soon()).await;
    assert_eq!(delivered(&mut taken_over.unwrap(), 2).await, [1, 0]);
    assert_eq!(node.counts(), (2, 0));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_refused_attachment_leaves_nothing_behind() {
    let node = Node::start().await;
    let before = node.broker.node.replica().status().applied_index.unwrap();
    let mut request = consume(None, false);
    request.queue = "none".to_owned();
    assert!(attach(&node.broker, request, soon()).await.is_err());
    node.publish(1).await;
    let after = node.broker.node.replica().status().applied_index.unwrap();
    assert!(after - before <= 2, "the attachment and the publish");
    assert!(node.sessions().is_empty());
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_snapshot_has_what_a_session_holds_delivered_once() {
    let node = Node::start().await;
    let request = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(None, false)
    };
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    node.publish(2).await;
    assert_eq!(delivered(&mut consumer, 2).await, [0, 1]);

    // One waits to be delivered; one more comes by an entry that is passed over.
    node.publish(1).await;
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let broker = node.broker.clone();
    let publishing =
        tokio::spawn(async move { broker.publish(batch_of(messages(1)), soon()).await });
    eventually("the lease", async || (node.in_flight() == 4).then_some(())).await;
    node.install();
    let problem = publishing.await.unwrap().unwrap_err();
    assert_eq!(problem.reason(), Reason::OutcomeUnknown);
    assert_eq!(delivered(&mut consumer, 2).await, [2, 3]);

    // What was delivered is not delivered again, and entries go on behind the snapshot.
    node.install();
    node.publish(1).await;
    assert_eq!(delivered(&mut consumer, 1).await, [4]);

    // A state without the session: its client shall come back to it.
    let term = node.broker.node.leadership().borrow().term;
    let index = u64::MAX;
    (node.ear).replaced(&State::new(), Replaced { index, term });
    let event = tokio::time::timeout_at(soon(), consumer.next()).await;
    let is_over = matches!(event, Ok(AttachmentEvent::Ended(AttachmentEnd::CutOff)));
    assert!(is_over, "{event:?}");
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_is_given_back_unstarted_is_all_of_it_whatever_lies_between() {
    let node = Node::start().await;
    let mut consumer = attach(&node.broker, consume(None, false), soon())
        .await
        .unwrap();
    let session = consumer.handle.session();
    let held = || {
        let replica = node.broker.node.replica();
        let fence = |grant: &Grant| grant.first_fence;
        replica.with_state(|state| state.held(session).first().map(fence))
    };
    node.publish(1).await;
    let first = eventually("a lease", async || held()).await;
    // Nobody reads: the consumer's events are a grant, its end, and another grant.
    eventually("the next lease", async || {
        held().filter(|next| *next > first)
    })
    .await;
    consumer.handle.set_prefetch(0, None, soon()).await.unwrap();
    let held = held();
    let unstarted = consumer.take_unstarted();
    let given_back = unstarted.iter().map(|range| range.first_fence).max();
    assert!(given_back >= held, "{unstarted:?}, {held:?}");
    // The events in between are still reported.
    let told = tokio::time::timeout_at(soon(), consumer.next())
        .await
        .unwrap();
    assert!(
        matches!(told, AttachmentEvent::LeasesLost { .. }),
        "{told:?}"
    );
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_large_message_is_delivered_alone() {
    let node = Node::start().await;
    node.publish_large([1, 1, 4_000_000, 1, 1]).await;
    let request = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(None, false)
    };
    let mut consumer = attach(&node.broker, request, soon()).await.unwrap();
    let mut batches = Vec::new();
    while batches.iter().sum::<usize>() < 5 {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(AttachmentEvent::Deliveries(batch)) => batches.push(batch.len()),
            other => panic!("{other:?} after {batches:?}"),
        }
    }
    assert_eq!(batches, [2, 1, 2]);
    node.broker.node.shutdown().await;
}

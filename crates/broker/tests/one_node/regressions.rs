//! What once went wrong, each in the smallest situation that shows it.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt;
use ticketrail_broker::internals::{Attachment, AttachmentEvent, Delivery, attach};
use ticketrail_broker::{ApplyOptions, DeclaredTopology, Urgency, internals};
use ticketrail_core::{NodeId, QueueSettings, STATE_VERSION, SessionId};
use ticketrail_proto::error::Reason;
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::v1;
use ticketrail_raft::{MemberChange, PeerAddress};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::{
    Node, ack, consume, delivered, eventually, messages, names, receive_one, repeatable, soon, span,
};

const APPLY: ApplyOptions = ApplyOptions {
    delete_others: false,
    validate_only: false,
};

/// A consumer whose leases outlast the test.
async fn consumer(node: &Node, session: Option<SessionId>) -> Attachment {
    let request = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(session, false)
    };
    attach(&node.broker, request, soon()).await.unwrap()
}

async fn batch(consumer: &mut Attachment) -> Vec<Delivery> {
    match timeout_at(soon(), consumer.next()).await {
        Ok(AttachmentEvent::Deliveries(batch)) => batch,
        other => panic!("{other:?}"),
    }
}

fn one_queue(name: &str, settings: QueueSettings) -> DeclaredTopology {
    DeclaredTopology {
        queues: vec![(name.to_owned(), settings)],
        exchanges: Vec::new(),
        bindings: Vec::new(),
        ..Default::default()
    }
}

#[tokio::test]
async fn a_publish_that_a_snapshot_hides_is_never_told_that_nothing_was_done() {
    let node = Node::start().await;
    let publish = |deadline| {
        let batch = repeatable(None, "order 17", messages(1));
        node.broker.publish(batch, deadline)
    };
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let deadline = Instant::now() + Duration::from_millis(300);
    let mut publishing = Box::pin(publish(deadline));
    assert!(
        (&mut publishing).now_or_never().is_none(),
        "it asks the log"
    );
    node.until_ready("q", 1).await;
    node.install();
    // No time is left to ask again.
    sleep_until(deadline).await;
    let told = publishing.await.unwrap_err();
    assert_eq!(told.reason(), Reason::OutcomeUnknown);
    assert!(publish(soon()).await.unwrap().accepted[0].duplicate);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn what_is_settled_behind_a_reconnect_is_not_delivered_again() {
    let node = Node::start().await;
    node.publish(3).await;
    let mut first = consumer(&node, None).await;
    let held = batch(&mut first).await;
    let mut second = consumer(&node, Some(first.handle.session())).await;
    let settled = node.settle(vec![ack(&held[1])]);
    assert!(settled.await.unwrap().exceptions.is_empty());
    assert_eq!(delivered(&mut second, 2).await, [0, 2]);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_node_that_stood_still_hands_out_no_lease_that_ended_meanwhile() {
    let node = Node::start().await;
    let (began, lease) = (Instant::now(), Duration::from_millis(500));
    node.publish(1).await;
    let request = v1::ReceiveRequest {
        lease_duration: Some(duration_to_proto(lease)),
        receive_attempt_id: "once".to_owned(),
        ..receive_one()
    };
    let mut receiving = Box::pin(internals::lease(&node.broker, request, soon()));
    assert!((&mut receiving).now_or_never().is_none(), "it asks the log");
    let is_granted = async || (node.see("q", |queue| queue.counters.granted) > 0).then_some(());
    eventually("the grant", is_granted).await;
    // It hears of the grant and of one more entry, but of none that tells how late it is.
    node.create("other", QueueSettings::default()).await;
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    sleep(lease + began.elapsed()).await;
    let (_, received) = receiving.await.unwrap();
    assert!(received.is_empty(), "{received:?}");
    node.install();
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_settlement_on_a_stream_names_its_session_where_all_nodes_understand_that() {
    for version in [1, STATE_VERSION] {
        let node = Node::start_knowing(version).await;
        node.publish(2).await;
        let mut consumer = consumer(&node, None).await;
        let held = batch(&mut consumer).await;
        let acks = |place: usize| vec![ack(&held[place])];
        let on_stream = consumer.handle.settle(acks(0), Urgency::Now, soon());
        on_stream.await.unwrap();
        let by_receipt = node.settle(acks(1));
        by_receipt.await.unwrap();
        let session = (version > 1).then_some(consumer.handle.session());
        assert_eq!(*node.ear.settled_by.lock().unwrap(), [session, None]);
        node.broker.node.shutdown().await;
    }
}

#[tokio::test]
async fn who_applies_a_topology_uses_its_queues() {
    let node = Node::start().await;
    let settings = QueueSettings {
        idle_expiry_ms: Some(8_000),
        ..QueueSettings::default()
    };
    node.create("answers", settings.clone()).await;
    let declared = node.broker.valid(one_queue("answers", settings));
    let ends = || node.see("answers", |queue| queue.unused_at.unwrap().0);
    let before = ends();
    eventually("a use", async || {
        let changes = node
            .broker
            .apply_topology(names::namespace(""), &declared, APPLY, soon());
        assert_eq!(changes.await, Ok(vec![]), "the queue has not ended");
        (ends() > before).then_some(())
    })
    .await;
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_topology_cannot_declare_the_queue_of_a_consumer() {
    let node = Node::start().await;
    let request = v1::ConsumeOpen {
        queue: "mine".to_owned(),
        exclusive: true,
        ..consume(None, false)
    };
    let _owner = attach(&node.broker, request, soon()).await.unwrap();
    let declared = node
        .broker
        .valid(one_queue("mine", QueueSettings::default()));
    let refused = node
        .broker
        .apply_topology(names::namespace(""), &declared, APPLY, soon());
    let refused = refused.await.unwrap_err();
    assert!(
        refused.message().contains("is an exclusive queue"),
        "{refused}"
    );
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn the_number_of_a_member_that_was_never_up_is_not_given_again() {
    let node = Node::start().await;
    assert_eq!(node.broker.node.cluster().next_node, NodeId(2));
    let learner = MemberChange::AddLearner {
        node: NodeId(2),
        address: PeerAddress::default(),
    };
    node.broker
        .node
        .replica()
        .change_members(learner)
        .await
        .unwrap();
    let with_it = async || Some(node.broker.node.cluster()).filter(|seen| seen.nodes.len() == 2);
    assert_eq!(eventually("the member", with_it).await.next_node, NodeId(3));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn producer_ids_do_not_repeat_after_the_clock_has_stepped_back() {
    const AHEAD_MS: u64 = 3_600_000;
    let node = Node::start().await;
    let before = node.clock.swap(AHEAD_MS, Ordering::Relaxed);
    eventually("an entry with the wrong time", async || {
        node.publish(1).await;
        let replica = node.broker.node.replica();
        let now = replica.with_state(|state| state.wall_now());
        (now.0 >= AHEAD_MS).then_some(())
    })
    .await;
    node.clock.store(before, Ordering::Relaxed);
    let ids = BTreeSet::from_iter((0..10_000).map(|_| node.broker.new_producer_id()));
    assert_eq!(ids.len(), 10_000);
    node.broker.node.shutdown().await;
}

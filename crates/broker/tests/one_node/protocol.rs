//! `Consumer` and `Publisher`, as the simplest protocol uses them: it never asks whether input is wanted.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, pending};
use ticketrail_broker::{
    Buffered, ClientInfo, Consumer, ConsumerEnd, ConsumerEvent, Host, MessageLimits,
    OpenedConsumer, Problem, PublisherEvent, Step, Trace,
};
use ticketrail_core::{SessionId, State};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::sync::Notify;
use tokio::time::timeout_at;

use crate::{Node, consume, eventually, soon, span};

/// A node that begins to stop when it is notified.
#[derive(Default)]
pub(crate) struct Stop(Notify);

impl Host for Stop {
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.0.notified().await })
    }

    fn interrupted(self: Arc<Self>) -> BoxFuture<'static, Problem> {
        Box::pin(pending())
    }

    fn drained(&self) -> Problem {
        Problem::new(Reason::ShuttingDown, "this node stops")
    }

    fn message_limits(&self) -> MessageLimits {
        MessageLimits::default()
    }
}

/// Awaits the next event, which must match.
macro_rules! expect {
    ($source:expr, $($pattern:tt)+) => {
        let event = timeout_at(soon(), $source.next()).await.unwrap();
        assert!(matches!(&event, $($pattern)+), "{event:?}");
    };
}

/// A consumer with a credit of 10 and long leases.
async fn open(node: &Node, stop: Arc<Stop>) -> Consumer {
    open_session(node, None, stop).await.consumer
}

async fn open_session(node: &Node, session: Option<SessionId>, stop: Arc<Stop>) -> OpenedConsumer {
    let open = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(session, false)
    };
    let opened = node.broker.consumer(open, ClientInfo::default(), stop);
    opened.await.unwrap()
}

pub(crate) fn ack_through(consumer: &mut Consumer, last_delivery_id: u64) {
    let range = v1::SettleRange {
        first_delivery_id: 1,
        last_delivery_id,
        kind: v1::SettleKind::Ack as i32,
        ..Default::default()
    };
    consumer.settle(&[range], &[], None);
}

#[tokio::test]
async fn a_stop_releases_what_was_not_delivered_and_waits_for_the_other_acks() {
    let (node, stop) = (Node::start().await, Arc::<Stop>::default());
    node.publish(1).await;
    let mut consumer = open(&node, stop.clone()).await;
    expect!(consumer, ConsumerEvent::Deliveries(_));
    node.publish(2).await;
    stop.0.notify_one();
    expect!(consumer, ConsumerEvent::GoAway);
    assert_eq!(node.in_flight(), 1);
    ack_through(&mut consumer, 1);
    expect!(consumer, ConsumerEvent::Settled(_));
    expect!(consumer, ConsumerEvent::Ended(ConsumerEnd::Failed(why)) if *why == stop.drained());
    assert_eq!(node.counts(), (1, 2));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_stop_releases_nothing_of_a_session_that_has_moved_meanwhile() {
    let (node, stop) = (Node::start().await, Arc::<Stop>::default());
    node.publish(2).await;
    let mut old = open_session(&node, None, stop.clone()).await;
    stop.0.notify_one();
    // A consumer works only while it is polled: this stops its grants, and the release has to wait.
    assert!(old.consumer.next().now_or_never().is_none());
    let prefetch = |state: &State| state.session(old.session).unwrap().prefetch;
    eventually("the grants to stop", async || {
        (node.broker.node.replica().with_state(prefetch) == 0).then_some(())
    })
    .await;

    let mut new = open_session(&node, Some(old.session), Arc::default()).await;
    expect!(new.consumer, ConsumerEvent::Deliveries(batch) if batch.count() == 2);
    let held = |state: &State| state.held(new.session);
    let before = node.broker.node.replica().with_state(held);
    expect!(old.consumer, ConsumerEvent::GoAway);
    assert_eq!(node.broker.node.replica().with_state(held), before);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_resumed_session_that_is_closed_at_once_keeps_its_leases() {
    let node = Node::start().await;
    node.publish(2).await;
    let mut old = open_session(&node, None, Arc::default()).await;
    expect!(old.consumer, ConsumerEvent::Deliveries(_));
    let mut new = open_session(&node, Some(old.session), Arc::default()).await;
    new.consumer.close();
    expect!(new.consumer, ConsumerEvent::Ended(ConsumerEnd::Closed));
    assert_eq!(node.in_flight(), 2);
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_settlement_waits_for_the_changes_of_credit_before_it() {
    let node = Node::start().await;
    node.publish(30).await;
    let mut consumer = open(&node, Arc::default()).await;
    expect!(consumer, ConsumerEvent::Deliveries(batch) if batch.count() == 10);
    consumer.set_credit(5, None).unwrap();
    consumer.set_credit(1, None).unwrap();
    ack_through(&mut consumer, 10);
    consumer.close();
    expect!(consumer, ConsumerEvent::CreditChanged);
    expect!(consumer, ConsumerEvent::CreditChanged);
    expect!(consumer, ConsumerEvent::Settled(_));
    assert_eq!(node.in_flight(), 1);
    expect!(consumer, ConsumerEvent::Ended(ConsumerEnd::Closed));
    assert_eq!(node.counts(), (10, 20));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_publisher_answers_in_order_and_takes_nothing_after_a_stop() {
    let (node, stop) = (Node::start().await, Arc::<Stop>::default());
    let (open, trace) = (v1::PublishOpen::default(), Trace::default());
    let publisher = node.broker.publisher(&open, None, stop.clone());
    let mut publisher = publisher.await.unwrap();
    let item = |is_valid: bool| v1::PublishItem {
        routing_key: "q".to_owned(),
        message: is_valid.then(v1::Message::default),
        ..Default::default()
    };
    let items = vec![item(true), item(false), item(true)];
    assert!(publisher.send(1, items, &trace, None).await);
    stop.0.notify_one();
    expect!(publisher, PublisherEvent::Decided(sequences, _) if *sequences == (1..2));
    assert!(!publisher.send(4, vec![item(true)], &trace, None).await);
    expect!(publisher, PublisherEvent::Refused(refused) if refused[0].0 == (2..3));
    expect!(publisher, PublisherEvent::Decided(sequences, _) if *sequences == (3..4));
    expect!(publisher, PublisherEvent::GoAway);
    expect!(publisher, PublisherEvent::Ended(Err(why)) if *why == stop.drained());
    assert_eq!(node.counts(), (0, 2));
    node.broker.node.shutdown().await;
}

#[tokio::test]
async fn a_publisher_reads_on_after_a_shortage_that_ends_before_it_is_told() {
    let (node, open) = (Node::start().await, v1::PublishOpen::default());
    let publisher = node.broker.publisher(&open, None, Arc::<Stop>::default());
    let (mut publisher, admission) = (publisher.await.unwrap(), node.broker.admission());
    admission.memory_measured(1 << 40);
    // Stands for another thread, which ends the shortage in the middle of the step.
    let write = async {
        admission.memory_measured(0);
        pending::<()>().await;
    };
    let step = publisher
        .step(Buffered::Nothing, write, async {})
        .now_or_never();
    assert!(matches!(step, Some(Step::Read(()))), "{step:?}");

    admission.memory_measured(1 << 40);
    let mut step = || {
        publisher
            .step(Buffered::Nothing, pending::<()>(), async {})
            .now_or_never()
    };
    assert!(matches!(
        step(),
        Some(Step::Event(PublisherEvent::Paused(_)))
    ));
    assert!(step().is_none());
    node.broker.node.shutdown().await;
}

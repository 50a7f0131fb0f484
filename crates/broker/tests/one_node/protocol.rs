//! `Consumer` and `Publisher`, as the simplest protocol uses them: it never asks whether input is wanted.

use std::sync::Arc;

use futures::future::{BoxFuture, pending};
use ticketrail_broker::{
    ClientInfo, Consumer, ConsumerEnd, ConsumerEvent, Host, MessageLimits, Problem, PublisherEvent,
    Trace,
};
use ticketrail_core::outcome::RefusedItem;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::sync::Notify;
use tokio::time::timeout_at;

use crate::{Node, consume, soon, span};

/// A node that begins to stop when it is notified.
#[derive(Default)]
struct Stop(Notify);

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

    fn count_refused(&self, _: Reason) {}

    fn count_rejected(&self, _: &str, _: &[RefusedItem]) {}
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
    let open = v1::ConsumeOpen {
        lease_duration: Some(span(600_000)),
        ..consume(None, false)
    };
    let opened = node.broker.consumer(open, ClientInfo::default(), stop);
    opened.await.unwrap().consumer
}

fn ack_through(consumer: &mut Consumer, last_delivery_id: u64) {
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
    expect!(consumer, ConsumerEvent::Deliveries { .. });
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
async fn a_settlement_waits_for_the_changes_of_credit_before_it() {
    let node = Node::start().await;
    node.publish(30).await;
    let mut consumer = open(&node, Arc::default()).await;
    expect!(consumer, ConsumerEvent::Deliveries { deliveries, .. } if deliveries.len() == 10);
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

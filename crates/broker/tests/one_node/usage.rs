//! Each way into the broker counts a publish, a delivery and a refusal once, and gives each its span.

use std::sync::{Arc, Mutex};

use ticketrail_broker::*;
use ticketrail_core::{End, command::SetQuota};
use ticketrail_proto::{batch::BatchWriter, v1};
use tokio::time::timeout_at;

use crate::operations::{on, pop};
use crate::protocol::{Stop, ack_through};
use crate::{Node, batch_of, checked, consume, receive_one, soon, span};

const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

#[derive(Default)]
struct Spans(Mutex<Vec<String>>);

impl Tracer for Spans {
    fn record(&self, span: Span<'_>) -> String {
        let work = format!("{:?}", span.work);
        let name = work.split(['(', ' ']).next().unwrap();
        let failed = span.error.map_or("", |_| "!");
        self.0.lock().unwrap().push(format!("{name}{failed}"));
        span.parent.to_owned()
    }
}

fn sampled() -> v1::Message {
    let (mut message, mut header) = (v1::Message::default(), v1::Header::default());
    let value = Some(v1::header_value::Value::Text(PARENT.into()));
    (header.key, header.value) = ("traceparent".into(), Some(v1::HeaderValue { value }));
    (message.body, message.headers) = ("body".into(), vec![header]);
    message
}

/// Publishes, gets the message, and publishes at a full quota. In `spans`, `!` marks an error.
#[rustfmt::skip]
async fn check(node: Node, publish: impl AsyncFn(&AuthorizedBroker), get: impl AsyncFn(&AuthorizedBroker), spans: &str) {
    let (broker, tracer) = (&node.broker.node, Arc::<Spans>::default());
    broker.trace_with(tracer.clone());
    let counts = Arc::<MessageCounts>::default();
    let usage = Arc::new(Usage::new(counts.clone()));
    let source = Arc::new(Source::admin_socket().with_usage(usage.clone()));
    let caller = broker.log_in(Credentials::None, &source, soon()).await;
    let client = broker.authorized_for(&caller.unwrap());
    publish(&client).await;
    get(&client).await;
    let quota = SetQuota { max_bytes: Some(1), ..SetQuota::default() };
    node.broker.set_quota(quota, soon()).await.unwrap();
    publish(&client).await;

    let once = [("stored", 1), ("refused", 1), ("delivered", 1)];
    assert_eq!(counts.each(), once);
    let full = Vec::from_iter(broker.totals().full_queues.each());
    assert_eq!(full, [(("default".to_owned(), None), 1)]);
    assert_eq!(usage.destinations()[0].messages, 2);
    assert_eq!(tracer.0.lock().unwrap().join(" "), spans);
    broker.shutdown().await;
}

async fn receive(client: &AuthorizedBroker) {
    let request = ReceiveRequest::new(&receive_one(), ClientInfo::default());
    client.receive(request.unwrap(), soon()).await.unwrap();
}

#[tokio::test]
async fn a_publish_a_transaction_and_a_receive_are_reported_once() {
    let (message, limits) = (checked("", "q", &sampled()), MessageLimits::default());
    let spans = "Publish Commit Deliver Publish! Commit";
    let publish = async |client: &AuthorizedBroker| {
        let batch = batch_of(vec![message.clone()]);
        client.publish(batch, soon()).await.unwrap();
    };
    check(Node::start().await, publish, receive, spans).await;
    let transact = async |client: &AuthorizedBroker| {
        let items = std::iter::once(Ok(message.clone()));
        let all = Transaction::new(client, "", "", &[], items, &limits).await;
        client.transact(all.unwrap(), soon()).await.unwrap();
    };
    check(Node::start().await, transact, receive, spans).await;
}

#[tokio::test]
async fn a_publisher_and_a_consumer_are_reported_once() {
    let publish = async |client: &AuthorizedBroker| {
        let (open, mut item) = (v1::PublishOpen::default(), v1::PublishItem::default());
        (item.routing_key, item.message) = ("q".into(), Some(sampled()));
        let publisher = client.publisher(&open, None, Arc::<Stop>::default());
        let mut publisher = publisher.await.unwrap();
        assert!(publisher.send(1, vec![item], &Trace::default(), None).await);
        timeout_at(soon(), publisher.next()).await.unwrap();
    };
    let get = async |client: &AuthorizedBroker| {
        let mut open = consume(None, false);
        open.lease_duration = Some(span(600_000));
        let opened = client.consumer(open, ClientInfo::default(), Arc::<Stop>::default());
        let mut consumer = opened.await.unwrap().consumer;
        timeout_at(soon(), consumer.next()).await.unwrap();
        ack_through(&mut consumer, 1);
        timeout_at(soon(), consumer.next()).await.unwrap();
    };
    let spans = "Publish Commit Deliver Settle Publish! Commit";
    check(Node::start().await, publish, get, spans).await;
}

#[tokio::test]
#[rustfmt::skip]
async fn operations_and_record_batches_are_reported_once() {
    let spans = "Publish Commit Deliver Publish!";
    // As Redis does with a merged push, it is repeated after a refusal.
    let push = async |client: &AuthorizedBroker| for is_tentative in [true, false] {
        let push = Action::Push { end: Some(End::Right), messages: vec![sampled()], create: true, trim: None };
        let terms = Terms { is_tentative, ..Terms::default() };
        if client.perform_on(terms, "", vec![on("l", push)], soon()).await.unwrap()[0].is_ok() { break; }
    };
    let get = async |client: &AuthorizedBroker| {
        let answer = client.perform_together("", false, vec![on("l", pop(1))], soon()).await.unwrap().remove(0);
        let Ok(Answer::Popped { mut messages, .. }) = answer else { panic!("nothing was popped") };
        messages.read(0).await.unwrap();
    };
    check(Node::start().await, push, get, spans).await;

    let partition = PartitionRef { namespace: "default", stream: "q", partition: 0 };
    let produce = async |client: &AuthorizedBroker| {
        let (mut publisher, mut batch) = (BatchPublisher::default(), Vec::new());
        let mut writer = BatchWriter::new(0, &mut batch);
        assert!(writer.push(&sampled(), 1_000, 1 << 20, &mut batch));
        writer.finish(None, &mut batch);
        let rules = BatchRules { bytes_max: 1 << 20, has_log_append_time: true, past_ms_max: 0, future_ms_max: 0 };
        publisher.send(client, partition, batch.into(), &|_| rules, soon()).await.unwrap();
        assert!(timeout_at(soon(), publisher.next()).await.unwrap().is_some());
    };
    let fetch = async |client: &AuthorizedBroker| {
        let (partitions, wait) = (vec![FetchFrom { partition, offset: 0, bytes_max: 1 << 20 }], Default::default());
        let fetch = Fetch { partitions, bytes_min: 1, bytes_max: 1 << 20, wait, only_committed: false, skips_markers: true, leader_epoch: 0 };
        client.fetch(&fetch, soon()).await.unwrap();
    };
    check(Node::with_stream().await, produce, fetch, spans).await;
}

#[tokio::test]
#[rustfmt::skip]
async fn the_records_of_a_batch_that_does_not_reach_the_log_count_as_refused() {
    let node = Node::with_stream().await;
    let (broker, counts) = (&node.broker.node, Arc::<MessageCounts>::default());
    let source = Arc::new(Source::admin_socket().with_usage(Arc::new(Usage::new(counts.clone()))));
    let caller = broker.log_in(Credentials::None, &source, soon()).await;
    let client = broker.authorized_for(&caller.unwrap());
    for (stream, bytes_max) in [("q", 1), ("missing", 1 << 20)] {
        let (mut publisher, mut batch) = (BatchPublisher::default(), Vec::new());
        let mut writer = BatchWriter::new(0, &mut batch);
        for _ in 0..2 { assert!(writer.push(&sampled(), 1_000, 1 << 20, &mut batch)); }
        writer.finish(None, &mut batch);
        let partition = PartitionRef { namespace: "default", stream, partition: 0 };
        let rules = BatchRules { bytes_max, has_log_append_time: true, past_ms_max: 0, future_ms_max: 0 };
        publisher.send(&client, partition, batch.into(), &|_| rules, soon()).await.unwrap_err();
    }
    assert_eq!(counts.each(), [("stored", 0), ("refused", 4), ("delivered", 0)]);
    broker.shutdown().await;
}

//! What programs made of generated stubs rely on: each in the smallest situation in which they would lose or double something.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1::{self, ProducerExpectation, SettleKind, SettleOutcome};
use ticketrail_proto::v1::{consume_request, consume_response};
use tokio::time::timeout;
use tonic::{Code, Request, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

use crate::dead_letters::to_queue;
use crate::streams::{Consume, open};
use crate::support::{Cluster, PATIENCE, bodies, item, seconds};

fn batch(bodies: &[&'static str]) -> v1::PublishRequest {
    let items = bodies.iter().map(|body| item("orders", *body));
    v1::PublishRequest {
        items: items.collect(),
        ..Default::default()
    }
}

fn reason(answer: Result<impl Sized, Status>) -> (Code, Reason) {
    let status = answer.err().expect("it is refused");
    (status.code(), reason_of(&status).expect("a reason of ours"))
}

async fn with_orders(nodes: u64) -> Cluster {
    let cluster = Cluster::start(nodes).await;
    cluster.queue("orders").await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_that_is_repeated_on_any_node_is_stored_once() {
    let cluster = with_orders(3).await;
    let request = v1::PublishRequest {
        request_id: "order 7".to_owned(),
        ..batch(&["one coffee", "one tea"])
    };
    let mut answers = Vec::new();
    for place in 0..3 {
        let answer = cluster.publisher(place).publish(request.clone()).await;
        answers.push(answer.unwrap().into_inner().results);
    }
    let ids = |results: &[v1::PublishResult]| {
        let ids = results.iter().map(|result| result.message_id);
        ids.collect::<Vec<_>>()
    };
    assert!(answers.iter().all(|answer| ids(answer) == ids(&answers[0])));
    let duplicates: Vec<bool> = answers.iter().map(|answer| answer[1].duplicate).collect();
    assert_eq!(duplicates, [false, true, true]);
    assert_eq!(cluster.stats(0, "orders").await.published, 2);

    let other = v1::PublishRequest {
        request_id: "order 7".to_owned(),
        ..batch(&["one cake"])
    };
    let refused = reason(cluster.publisher(0).publish(other).await);
    assert_eq!(refused, (Code::FailedPrecondition, Reason::RequestIdReused));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_of_producers_are_listed_expected_and_deleted() {
    let cluster = with_orders(1).await;
    let mut publisher = cluster.publisher(0);
    let ask = |name: &str, expected: ProducerExpectation| v1::OpenProducerRequest {
        name: name.to_owned(),
        expected: expected as i32,
        ..Default::default()
    };
    let missing = publisher.open_producer(ask("shop", ProducerExpectation::Known));
    assert_eq!(
        reason(missing.await),
        (Code::NotFound, Reason::ProducerNotFound)
    );
    let new = publisher.open_producer(ask("shop", ProducerExpectation::New));
    let new = new.await.unwrap().into_inner();
    assert!(new.is_new);
    let request = v1::PublishRequest {
        producer: Some(v1::ProducerSequence {
            producer_id: new.producer_id.clone(),
            epoch: 1,
            first_sequence: 1,
        }),
        ..batch(&["1", "2"])
    };
    publisher.publish(request).await.unwrap();
    let known = publisher.open_producer(ask("shop", ProducerExpectation::New));
    let status = known.await.unwrap_err();
    assert_eq!(reason_of(&status), Some(Reason::ProducerExists));
    // A stub alone can read it.
    let told = |key: &str| {
        status
            .metadata()
            .get(key)
            .unwrap()
            .to_str()
            .unwrap()
            .to_owned()
    };
    assert_eq!(told("ticketrail-reason"), "PRODUCER_EXISTS");
    assert_eq!(told("ticketrail-last-sequence"), "2");

    for name in ["shop 2", "bar"] {
        let opened = publisher.open_producer(ask(name, ProducerExpectation::Unspecified));
        opened.await.unwrap();
    }
    let list = |page_token: String| v1::ListProducersRequest {
        name_prefix: "shop".to_owned(),
        page_size: Some(1),
        page_token,
        ..Default::default()
    };
    let first = publisher.list_producers(list(String::new())).await;
    let first = first.unwrap().into_inner();
    assert_eq!(first.producers[0].name, "shop");
    assert_eq!(first.producers[0].last_sequence, 2);
    let second = publisher.list_producers(list(first.next_page_token)).await;
    let second = second.unwrap().into_inner();
    assert_eq!(second.producers[0].name, "shop 2");
    assert_eq!(second.next_page_token, "");

    let delete = v1::DeleteProducerRequest {
        name: "shop".to_owned(),
        ..Default::default()
    };
    publisher.delete_producer(delete.clone()).await.unwrap();
    let again = reason(publisher.delete_producer(delete).await);
    assert_eq!(again, (Code::NotFound, Reason::ProducerNotFound));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_that_overtook_the_one_before_it_waits_for_that() {
    let cluster = with_orders(1).await;
    let request = v1::OpenProducerRequest::default();
    let opened = cluster.publisher(0).open_producer(request).await;
    let producer_id = opened.unwrap().into_inner().producer_id;
    let of = |first_sequence, bodies| v1::PublishRequest {
        producer: Some(v1::ProducerSequence {
            producer_id: producer_id.clone(),
            epoch: 1,
            first_sequence,
        }),
        ..batch(bodies)
    };
    let mut threads = (cluster.publisher(0), cluster.publisher(0));
    let second = threads.0.publish(of(3, &["3", "4"]));
    let first = async {
        // The other one is refused by now, if nobody waits for it.
        let published = || async { cluster.stats(0, "orders").await.published };
        assert_eq!(published().await, 0);
        threads.1.publish(of(1, &["1", "2"])).await
    };
    let (second, first) = tokio::join!(second, first);
    assert!(first.is_ok() && second.is_ok(), "{first:?} {second:?}");
    let gap = reason(cluster.publisher(0).publish(of(9, &["9"])).await);
    assert_eq!(gap, (Code::FailedPrecondition, Reason::OutOfSequence));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_may_have_another_trace_and_no_empty_properties() {
    let cluster = with_orders(1).await;
    let header = |key: &str, text: &str| v1::Header {
        key: key.to_owned(),
        value: Some(v1::HeaderValue {
            value: Some(v1::header_value::Value::Text(text.to_owned())),
        }),
        ..Default::default()
    };
    let message = |span: &str, properties| v1::Message {
        body: Bytes::from_static(b"one coffee"),
        headers: vec![header("table", "7"), header("traceparent", span)],
        properties,
    };
    let mut duplicates = Vec::new();
    let messages = [
        message("first", None),
        message("second", Some(v1::Properties::default())),
    ];
    for message in messages {
        let item = v1::PublishItem {
            message: Some(message),
            ..item("orders", "")
        };
        let request = v1::PublishRequest {
            items: vec![item],
            request_id: "7".to_owned(),
            ..Default::default()
        };
        let answer = cluster.publisher(0).publish(request).await.unwrap();
        duplicates.push(answer.into_inner().results[0].duplicate);
    }
    assert_eq!(duplicates, [false, true]);
}

fn settlement(items: Vec<v1::SettleItem>, ranges: Vec<v1::SettleRange>) -> consume_request::Frame {
    consume_request::Frame::Settlement(v1::ConsumeSettlement { ranges, items })
}

fn by_receipt(delivery: &v1::Delivery, kind: SettleKind) -> v1::SettleItem {
    v1::SettleItem {
        receipt: delivery.receipt.clone(),
        kind: kind as i32,
        ..Default::default()
    }
}

async fn settled(consume: &mut Consume) -> v1::ConsumeSettled {
    loop {
        match consume.next().await {
            consume_response::Frame::Settled(settled) => return settled,
            consume_response::Frame::Deliveries(_) => {}
            other => panic!("not settled but {other:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thread_that_ends_after_a_reconnect_settles_its_own_message() {
    let cluster = with_orders(1).await;
    cluster.publish(0, 0..2).await;
    let (mut first, opened) = Consume::open(&cluster, 0, open(1)).await;
    let begun = first.deliveries(1).await.remove(0);
    drop(first);
    let again = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..open(2)
    };
    let (mut second, _) = Consume::open(&cluster, 0, again).await;
    let held = second.deliveries(2).await;
    assert_eq!(bodies(&held), ["0", "1"]);
    let ack = by_receipt(&begun, SettleKind::Ack);
    second.send(settlement(vec![ack], vec![])).await;
    assert_eq!(settled(&mut second).await.exceptions, []);
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.acknowledged, stats.in_flight), (1, 1));
    // The stream knows that it holds one message less: the other one alone is left when it is drained and closed.
    second.settle(2, 2, SettleKind::Ack).await;
    let left = cluster.stats(0, "orders").await;
    assert_eq!((left.acknowledged, left.in_flight), (2, 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_settled_right_after_a_reconnect_does_not_come_again() {
    const MESSAGES: usize = 6;
    let cluster = with_orders(1).await;
    let large = "x".repeat(1_000_000);
    for _ in 0..MESSAGES {
        let request = v1::PublishRequest {
            items: vec![item("orders", large.clone())],
            ..Default::default()
        };
        cluster.publisher(0).publish(request).await.unwrap();
    }
    let (mut first, opened) = Consume::open(&cluster, 0, open(MESSAGES as u32)).await;
    let begun = first.deliveries(MESSAGES).await;
    drop(first);
    let again = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..open(MESSAGES as u32)
    };
    let (mut second, _) = Consume::open(&cluster, 0, again).await;
    let acks = begun.iter().map(|one| by_receipt(one, SettleKind::Ack));
    second.send(settlement(acks.collect(), vec![])).await;
    // The client has not read what the node began to send it.
    let acknowledged = async { while cluster.stats(0, "orders").await.acknowledged < 6 {} };
    timeout(PATIENCE, acknowledged).await.unwrap();
    assert_eq!(settled(&mut second).await.exceptions, []);
    let drain = v1::ConsumeDrain::default();
    second.send(consume_request::Frame::Drain(drain)).await;
    let next = second.next().await;
    assert!(
        matches!(next, consume_response::Frame::Drained(_)),
        "{next:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_settlement_is_answered_and_the_stream_goes_on() {
    let cluster = with_orders(1).await;
    cluster.publish(0, 0..3).await;
    let (mut consume, _) = Consume::open(&cluster, 0, open(3)).await;
    let held = consume.deliveries(3).await;
    let range = |id, kind| v1::SettleRange {
        first_delivery_id: id,
        kind,
        ..Default::default()
    };
    let ack = SettleKind::Ack as i32;
    let ranges = vec![range(1, 99), range(77, ack), range(2, ack)];
    let items = vec![
        v1::SettleItem {
            receipt: Bytes::from(vec![b'x'; 1_000]),
            kind: ack,
            ..Default::default()
        },
        by_receipt(&held[2], SettleKind::Ack),
    ];
    consume.send(settlement(items, ranges)).await;
    let told = settled(&mut consume).await.exceptions;
    let invalid = SettleOutcome::Invalid as i32;
    assert!(told.iter().all(|told| told.outcome == invalid), "{told:?}");
    let named: Vec<_> = told
        .iter()
        .map(|told| (told.first_delivery_id, told.receipt.as_ref()))
        .collect();
    assert_eq!(named, [(1, &b""[..]), (77, b""), (0, &[b'x'; 128])]);
    let fields: Vec<_> = told
        .iter()
        .map(|told| told.refusal.as_ref().unwrap().field.as_str())
        .collect();
    let expected = [
        "settlement.ranges[0].kind",
        "settlement.ranges[1].first_delivery_id",
        "settlement.items[0].receipt",
    ];
    assert_eq!(fields, expected);
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.acknowledged, stats.in_flight), (2, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn not_now_comes_later_and_is_not_counted() {
    let cluster = with_orders(1).await;
    cluster.publish(0, 0..1).await;
    let mut consumer = cluster.consumer(0);
    let ask = |wait| v1::ReceiveRequest {
        queue: "orders".to_owned(),
        wait,
        ..Default::default()
    };
    let first = consumer.receive(ask(None)).await.unwrap().into_inner();
    let later = v1::SettleItem {
        // As programs calculate with fractions of a second.
        delay: Some(prost_types::Duration {
            seconds: 0,
            nanos: 300_000_001,
        }),
        ..by_receipt(&first.deliveries[0], SettleKind::Release)
    };
    // The receipt tells the queue.
    let request = v1::SettleRequest {
        items: vec![later],
        ..Default::default()
    };
    let answer = consumer.settle(request).await.unwrap().into_inner();
    assert_eq!(answer.results[0].outcome, SettleOutcome::Ok as i32);
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.delayed), (0, 1));
    let again = consumer.receive(ask(seconds(20))).await.unwrap();
    assert_eq!(again.into_inner().deliveries[0].delivery_count, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_says_goodbye_is_blamed_for_the_message_alone_that_it_began() {
    let cluster = with_orders(1).await;
    cluster.publish(0, 0..3).await;
    let (mut consume, _) = Consume::open(&cluster, 0, open(3)).await;
    assert_eq!(consume.deliveries(3).await.len(), 3);
    // The call is cancelled, as where a program leaves its loop.
    drop(consume);
    let mut consumer = cluster.consumer(0);
    let request = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        max_messages: Some(3),
        wait: seconds(20),
        max_batch_wait: seconds(5),
        ..Default::default()
    };
    let answer = timeout(PATIENCE, consumer.receive(request)).await.unwrap();
    let counts: Vec<u32> = answer
        .unwrap()
        .into_inner()
        .deliveries
        .iter()
        .map(|delivery| delivery.delivery_count)
        .collect();
    assert_eq!(counts, [2, 1, 1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_is_waited_for_and_goes_when_it_is_full() {
    let cluster = with_orders(1).await;
    cluster.publish(0, 0..1).await;
    let mut consumer = cluster.consumer(0);
    for attempt in ["", "a"] {
        let request = v1::ReceiveRequest {
            queue: "orders".to_owned(),
            max_messages: Some(3),
            wait: seconds(20),
            max_batch_wait: seconds(20),
            receive_attempt_id: attempt.to_owned(),
            ..Default::default()
        };
        let receive = consumer.receive(request);
        let publish = async {
            // They wait for each other: nothing is leased before there are three.
            let stats = cluster.stats(0, "orders").await;
            assert_eq!((stats.ready, stats.in_flight), (1, 0));
            cluster.publish(0, 1..3).await;
        };
        let (answer, ()) = tokio::join!(timeout(PATIENCE, receive), publish);
        let deliveries = answer.unwrap().unwrap().into_inner().deliveries;
        assert_eq!(bodies(&deliveries), ["0", "1", "2"]);
        let items = deliveries
            .iter()
            .map(|delivery| by_receipt(delivery, SettleKind::Ack));
        let request = v1::SettleRequest {
            items: items.collect(),
            ..Default::default()
        };
        cluster.consumer(0).settle(request).await.unwrap();
        cluster.publish(0, 0..1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_comes_to_a_queue_that_lives_as_long_as_who_asked() {
    let cluster = with_orders(3).await;
    let ask = v1::ConsumeOpen {
        exclusive: true,
        ..Default::default()
    };
    let (mut answers, opened) = Consume::open(&cluster, 0, ask.clone()).await;
    let reply_to = opened.queue;
    let answer = v1::PublishRequest {
        items: vec![item(&reply_to, "42")],
        ..Default::default()
    };
    cluster.publisher(1).publish(answer).await.unwrap();
    assert_eq!(bodies(&answers.deliveries(1).await), ["42"]);
    let other = v1::ReceiveRequest {
        queue: reply_to.clone(),
        ..Default::default()
    };
    let refused = reason(cluster.consumer(2).receive(other).await);
    assert_eq!(
        refused,
        (Code::FailedPrecondition, Reason::QueueIsExclusive)
    );
    // The same stream again, on another node.
    drop(answers);
    let again = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..ask
    };
    let (mut answers, opened) = Consume::open(&cluster, 1, again).await;
    assert_eq!((opened.queue, opened.resumed), (reply_to.clone(), true));
    assert_eq!(bodies(&answers.deliveries(1).await), ["42"]);
    let drain = v1::ConsumeDrain {
        release_unsettled: true,
    };
    answers.send(consume_request::Frame::Drain(drain)).await;
    let drained = answers.next().await;
    assert!(matches!(drained, consume_response::Frame::Drained(_)));
    let get = v1::GetQueueRequest {
        name: reply_to,
        ..Default::default()
    };
    let gone = reason(cluster.topology(2).get_queue(get).await);
    assert_eq!(gone, (Code::NotFound, Reason::QueueNotFound));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_that_is_asked_for_messages_is_not_unused() {
    let cluster = Cluster::start(1).await;
    let settings = v1::QueueSettings {
        idle_expiry: seconds(2),
        ..Default::default()
    };
    cluster.queue_with("answers", settings).await;
    let request = v1::ReceiveRequest {
        queue: "answers".to_owned(),
        wait: seconds(5),
        ..Default::default()
    };
    let answer = cluster.consumer(0).receive(request).await;
    assert_eq!(answer.unwrap().into_inner().deliveries, []);
    let get = v1::GetQueueRequest {
        name: "answers".to_owned(),
        ..Default::default()
    };
    let gone = async {
        while cluster.topology(0).get_queue(get.clone()).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(PATIENCE, gone).await.expect("nobody uses it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_that_is_polled_or_declared_again_is_not_unused() {
    let cluster = Cluster::start(1).await;
    let settings = v1::QueueSettings {
        idle_expiry: seconds(1),
        ..Default::default()
    };
    cluster.queue_with("polled", settings.clone()).await;
    let mut consumer = cluster.consumer(0);
    let request = v1::ReceiveRequest {
        queue: "polled".to_owned(),
        ..Default::default()
    };
    let twice_its_time = || tokio::time::Instant::now() + Duration::from_secs(2);
    let until = twice_its_time();
    while tokio::time::Instant::now() < until {
        consumer.receive(request.clone()).await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    cluster.queue_with("declared", settings.clone()).await;
    let mut topology = cluster.topology(0);
    let declared = v1::DeclaredQueue {
        name: "declared".to_owned(),
        settings: Some(settings),
        ..Default::default()
    };
    let declared = v1::ApplyTopologyRequest {
        topology: Some(v1::Topology {
            queues: vec![declared],
            ..Default::default()
        }),
        ..Default::default()
    };
    let until = twice_its_time();
    while tokio::time::Instant::now() < until {
        let applied = topology.apply_topology(declared.clone()).await.unwrap();
        assert_eq!(applied.into_inner().changes, []);
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_letter_says_which_of_its_deaths_was_the_last() {
    let cluster = Cluster::start(1).await;
    cluster.queue("late").await;
    let settings = v1::QueueSettings {
        dead_letter: to_queue("late"),
        ..Default::default()
    };
    cluster.queue_with("orders", settings).await;
    cluster.publish(0, 0..1).await;
    let mut consumer = cluster.consumer(0);
    let ask = |queue: &str| v1::ReceiveRequest {
        queue: queue.to_owned(),
        wait: seconds(20),
        ..Default::default()
    };
    let first = consumer.receive(ask("orders")).await.unwrap().into_inner();
    let request = v1::SettleRequest {
        items: vec![by_receipt(&first.deliveries[0], SettleKind::Reject)],
        ..Default::default()
    };
    consumer.settle(request).await.unwrap();
    let letter = consumer.receive(ask("late")).await.unwrap().into_inner();
    let deaths = &letter.deliveries[0].deaths;
    assert!(deaths.len() == 1 && deaths[0].is_last, "{deaths:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn standard_services_answer_as_their_clients_know_it() {
    let cluster = with_orders(1).await;
    let unknown = HealthCheckRequest {
        service: "nobody".to_owned(),
    };
    let status = HealthClient::new(cluster.channel(0)).check(unknown).await;
    let status = status.unwrap_err();
    assert_eq!((status.code(), reason_of(&status)), (Code::NotFound, None));

    let mut request = Request::new(batch(&["x"]));
    let encoding = "gzip".parse().unwrap();
    request.metadata_mut().insert("grpc-encoding", encoding);
    let status = cluster.publisher(0).publish(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);
    assert!(status.message().contains("`gzip`"), "{status}");
    let accepts = status.metadata().get("grpc-accept-encoding");
    assert_eq!(accepts.unwrap(), "identity");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_call_tells_the_counts_of_all_queues() {
    let cluster = with_orders(1).await;
    cluster.queue("idle").await;
    cluster.publish(0, 0..2).await;
    let mut topology = cluster.topology(0);
    let list = |with_stats| v1::ListQueuesRequest {
        with_stats,
        ..Default::default()
    };
    let told = topology.list_queues(list(true)).await.unwrap().into_inner();
    let ready = told.queues.iter().map(|queue| {
        let stats = queue.stats.as_ref().unwrap();
        (queue.name.as_str(), stats.ready)
    });
    assert_eq!(ready.collect::<Vec<_>>(), [("idle", 0), ("orders", 2)]);
    let plain = topology
        .list_queues(list(false))
        .await
        .unwrap()
        .into_inner();
    assert!(plain.queues.iter().all(|queue| queue.stats.is_none()));
}

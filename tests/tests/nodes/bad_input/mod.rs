//! What a client or a peer may get wrong: each with its status, reason and field, and no effect.

mod publish_stream;
mod wire;

use crate::support::{Cluster, PATIENCE, item, seconds};
use bytes::Bytes;
use ticketrail_proto::error::reason_of;
use ticketrail_proto::v1::{self, consume_request};
use tokio::time::timeout;
use tonic::{Code, Status};
use tonic_types::StatusExt;

#[track_caller]
pub(crate) fn refused<T: std::fmt::Debug>(
    answer: Result<T, Status>,
    code: Code,
    reason: &str,
    field: &str,
) {
    let status = answer.expect_err("it is refused");
    let found = reason_of(&status).unwrap_or_else(|| panic!("{status:?} has no reason"));
    assert_eq!(
        (status.code(), found.as_str()),
        (code, reason),
        "{status:?}"
    );
    let violations = status
        .get_details_bad_request()
        .map(|bad| bad.field_violations);
    let named = violations
        .unwrap_or_default()
        .first()
        .map(|first| first.field.clone());
    let metadata = status.get_details_error_info().unwrap().metadata;
    let named = named
        .or_else(|| metadata.get("field").cloned())
        .unwrap_or_default();
    assert_eq!(named, field, "{status:?}");
}

#[track_caller]
pub(crate) fn invalid<T: std::fmt::Debug>(answer: Result<T, Status>, field: &str) {
    refused(answer, Code::InvalidArgument, "INVALID_FIELD", field);
}

async fn cluster() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster
}

fn batch(items: Vec<v1::PublishItem>) -> v1::PublishRequest {
    v1::PublishRequest {
        items,
        ..Default::default()
    }
}

fn with_too_long_a_key() -> v1::PublishItem {
    let mut wrong = item("orders", "");
    wrong.message.as_mut().unwrap().properties = Some(v1::Properties {
        group_key: "g".repeat(129),
        ..Default::default()
    });
    wrong
}

fn header(n: usize) -> v1::Header {
    let value = v1::header_value::Value::Integer(1);
    v1::Header {
        key: format!("k{n}"),
        value: Some(v1::HeaderValue { value: Some(value) }),
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_publishes_are_refused_and_store_nothing() {
    let cluster = cluster().await;
    let mut publisher = cluster.publisher(0);
    let mut with_headers = item("orders", "");
    with_headers.message.as_mut().unwrap().headers = (0..1_025).map(header).collect();
    let bad_name = v1::PublishRequest {
        namespace: "a\nb".to_owned(),
        ..batch(vec![item("orders", "")])
    };
    let table = [
        (batch(vec![]), "items"),
        (batch(vec![item("orders", ""); 1_001]), "items"),
        (batch(vec![item("orders", ""); 101]), "items"),
        (
            batch(vec![
                item("orders", ""),
                item("orders", vec![0; (1 << 20) + 1]),
            ]),
            "items[1].message.body",
        ),
        (batch(vec![item("orders", vec![0; 1 << 20]); 4]), "items"),
        (batch(vec![with_headers]), "items[0].message.headers"),
        (
            batch(vec![item(&"k".repeat(256), "")]),
            "items[0].routing_key",
        ),
        (
            batch(vec![with_too_long_a_key()]),
            "items[0].message.properties.group_key",
        ),
        (bad_name, "namespace"),
    ];
    for (request, field) in table {
        invalid(publisher.publish(request).await, field);
    }
    let unknown = publisher.publish(batch(vec![item("nowhere", "")])).await;
    refused(unknown, Code::FailedPrecondition, "UNROUTABLE", "");
    let elsewhere = v1::PublishRequest {
        namespace: "none".to_owned(),
        ..batch(vec![item("orders", "")])
    };
    refused(
        publisher.publish(elsewhere).await,
        Code::NotFound,
        "NAMESPACE_NOT_FOUND",
        "",
    );
    let huge = publisher
        .publish(batch(vec![item("orders", vec![0; 32 << 20])]))
        .await;
    invalid(huge, "request");
    assert_eq!(cluster.stats(0, "orders").await.published, 0);
    publisher
        .publish(batch(vec![item("orders", vec![0; 1 << 20])]))
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_misspelt_queue_is_refused_with_the_one_that_was_meant() {
    let cluster = cluster().await;
    let misspelt = v1::PublishItem {
        mandatory: false,
        ..item("oders", "x")
    };
    let published = cluster.publisher(0).publish(batch(vec![misspelt])).await;
    let status = published.expect_err("a confirm would lose it");
    let info = status.get_details_error_info().unwrap();
    assert_eq!(info.reason, "UNROUTABLE");
    assert_eq!(info.metadata["nearest_queue"], "orders");
    assert!(status.message().contains("CreateQueue"), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_sequences_are_refused_and_consume_nothing() {
    let cluster = cluster().await;
    let mut publisher = cluster.publisher(0);
    let open = v1::OpenProducerRequest {
        name: "importer".to_owned(),
        ..Default::default()
    };
    let first = publisher
        .open_producer(open.clone())
        .await
        .unwrap()
        .into_inner();
    let producer = publisher.open_producer(open).await.unwrap().into_inner();
    assert_eq!((first.epoch, producer.epoch), (1, 2));
    let claim = |epoch, first_sequence| v1::ProducerSequence {
        producer_id: producer.producer_id.clone(),
        epoch,
        first_sequence,
    };
    let publish = |producer, body: &'static str| v1::PublishRequest {
        producer: Some(producer),
        ..batch(vec![item("orders", body)])
    };
    publisher.publish(publish(claim(2, 1), "a")).await.unwrap();
    let broken = Code::FailedPrecondition;
    let gap = publisher.publish(publish(claim(2, 3), "c")).await;
    refused(gap, broken, "OUT_OF_SEQUENCE", "");
    let reused = publisher.publish(publish(claim(2, 1), "other")).await;
    refused(reused, broken, "SEQUENCE_REUSED", "");
    let old = publisher.publish(publish(claim(1, 2), "b")).await;
    refused(old, broken, "PRODUCER_FENCED", "");
    let nobody = v1::ProducerSequence {
        producer_id: Bytes::from(vec![7; 16]),
        ..claim(1, 1)
    };
    refused(
        publisher.publish(publish(nobody, "a")).await,
        broken,
        "UNKNOWN_PRODUCER",
        "",
    );
    let short = v1::ProducerSequence {
        producer_id: Bytes::from(vec![7; 15]),
        ..claim(1, 1)
    };
    invalid(
        publisher.publish(publish(short, "a")).await,
        "producer.producer_id",
    );
    let again = publisher
        .publish(publish(claim(2, 1), "a"))
        .await
        .unwrap()
        .into_inner();
    assert!(again.results[0].duplicate);
    publisher.publish(publish(claim(2, 2), "b")).await.unwrap();
    assert_eq!(cluster.stats(0, "orders").await.published, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_names_and_settings_are_refused() {
    let cluster = cluster().await;
    let mut topology = cluster.topology(0);
    let create = |name: &str| v1::CreateQueueRequest {
        name: name.to_owned(),
        ..Default::default()
    };
    for name in [
        String::new(),
        "x".repeat(256),
        "a\u{7}b".to_owned(),
        "tr.mine".to_owned(),
    ] {
        invalid(topology.create_queue(create(&name)).await, "name");
    }
    topology
        .create_queue(create("../../etc/passwd"))
        .await
        .unwrap();
    let body = batch(vec![item("../../etc/passwd", "x")]);
    cluster.publisher(0).publish(body).await.unwrap();
    assert_eq!(cluster.stats(0, "../../etc/passwd").await.ready, 1);
    assert!(!cluster.folder().join("etc").exists());

    let with = |settings| v1::CreateQueueRequest {
        settings: Some(settings),
        ..create("q")
    };
    let settings = v1::QueueSettings {
        lease_duration: seconds(-1),
        ..Default::default()
    };
    invalid(
        topology.create_queue(with(settings)).await,
        "settings.lease_duration",
    );
    let settings = v1::QueueSettings {
        kind: 77,
        ..Default::default()
    };
    invalid(topology.create_queue(with(settings)).await, "settings.kind");
    let settings = v1::QueueSettings {
        kind: 2,
        ..Default::default()
    };
    let later = topology.create_queue(with(settings)).await;
    invalid(later, "settings.keep_forever");
    let settings = v1::QueueSettings {
        max_deliveries: Some(3),
        ..Default::default()
    };
    let differs = v1::CreateQueueRequest {
        settings: Some(settings),
        ..create("orders")
    };
    refused(
        topology.create_queue(differs).await,
        Code::AlreadyExists,
        "ALREADY_EXISTS",
        "",
    );
    let get = v1::GetQueueRequest {
        name: "nowhere".to_owned(),
        ..Default::default()
    };
    refused(
        topology.get_queue(get).await,
        Code::NotFound,
        "QUEUE_NOT_FOUND",
        "",
    );
    let list = v1::ListQueuesRequest {
        page_token: "x".to_owned(),
        ..Default::default()
    };
    invalid(topology.list_queues(list).await, "page_token");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_receives_and_settles_are_refused() {
    let cluster = cluster().await;
    cluster.queue("other").await;
    let mut consumer = cluster.consumer(0);
    let receive = |queue: &str| v1::ReceiveRequest {
        queue: queue.to_owned(),
        ..Default::default()
    };
    let unknown = consumer.receive(receive("nowhere")).await;
    refused(unknown, Code::NotFound, "QUEUE_NOT_FOUND", "");
    let table = [
        (
            v1::ReceiveRequest {
                lease_duration: seconds(-1),
                ..receive("orders")
            },
            "lease_duration",
        ),
        (
            v1::ReceiveRequest {
                lease_duration: seconds(13 * 3_600),
                ..receive("orders")
            },
            "lease_duration",
        ),
        (
            v1::ReceiveRequest {
                max_messages: Some(0),
                ..receive("orders")
            },
            "max_messages",
        ),
        (
            v1::ReceiveRequest {
                max_messages: Some(1_001),
                ..receive("orders")
            },
            "max_messages",
        ),
        (
            v1::ReceiveRequest {
                wait: seconds(21),
                ..receive("orders")
            },
            "wait",
        ),
        (
            v1::ReceiveRequest {
                receive_attempt_id: "x".repeat(129),
                ..receive("orders")
            },
            "receive_attempt_id",
        ),
        (receive(""), "queue"),
    ];
    for (request, field) in table {
        invalid(consumer.receive(request).await, field);
    }

    cluster
        .publisher(0)
        .publish(batch(vec![item("orders", "a"), item("other", "b")]))
        .await
        .unwrap();
    let mine = consumer
        .receive(receive("orders"))
        .await
        .unwrap()
        .into_inner()
        .deliveries
        .remove(0);
    let others = consumer
        .receive(receive("other"))
        .await
        .unwrap()
        .into_inner()
        .deliveries
        .remove(0);
    let settle = |items| v1::SettleRequest {
        queue: "orders".to_owned(),
        items,
        ..Default::default()
    };
    let good = v1::SettleItem {
        receipt: mine.receipt,
        kind: 1,
        ..Default::default()
    };
    let garbage = v1::SettleItem {
        receipt: Bytes::from_static(b"garbage"),
        ..good.clone()
    };
    let foreign = v1::SettleItem {
        receipt: others.receipt,
        ..good.clone()
    };
    let unknown = v1::SettleItem {
        kind: 99,
        ..good.clone()
    };
    let too_long = v1::SettleItem {
        kind: 5,
        lease_duration: seconds(13 * 3_600),
        ..good.clone()
    };
    let table = [
        (vec![], "items"),
        (vec![good.clone(); 1_001], "items"),
        (vec![good.clone(), garbage], "items[1].receipt"),
        (vec![good.clone(), foreign], "items[1].receipt"),
        (vec![good.clone(), unknown], "items[1].kind"),
        (vec![good.clone(), too_long], "items[1].lease_duration"),
    ];
    for (items, field) in table {
        invalid(consumer.settle(settle(items)).await, field);
    }
    assert_eq!(
        cluster.stats(0, "orders").await.in_flight,
        1,
        "nothing of a bad batch was done"
    );

    // A receipt of an earlier queue of the same name touches nothing.
    let delete = v1::DeleteQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    cluster.topology(0).delete_queue(delete).await.unwrap();
    cluster.queue("orders").await;
    cluster
        .publisher(0)
        .publish(batch(vec![item("orders", "a")]))
        .await
        .unwrap();
    consumer.receive(receive("orders")).await.unwrap();
    let answer = consumer
        .settle(settle(vec![good]))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(answer.results[0].outcome(), v1::SettleOutcome::NotFound);
    assert_eq!(cluster.stats(0, "orders").await.in_flight, 1);
}

pub(crate) async fn consume(cluster: &Cluster, frames: Vec<consume_request::Frame>) -> Status {
    let frames = frames
        .into_iter()
        .map(|frame| v1::ConsumeRequest { frame: Some(frame) });
    // The client's side stays open.
    let open = futures::StreamExt::chain(tokio_stream::iter(frames), futures::stream::pending());
    let mut answers = cluster
        .consumer(0)
        .consume(open)
        .await
        .unwrap()
        .into_inner();
    timeout(PATIENCE, async {
        loop {
            match answers.message().await {
                Ok(Some(_)) => {}
                Ok(None) => panic!("the stream ended well"),
                Err(status) => return status,
            }
        }
    })
    .await
    .expect("the stream ends in time")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_frames_end_a_consume_stream() {
    use consume_request::Frame;
    let cluster = cluster().await;
    let open = || v1::ConsumeOpen {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    let credit = |prefetch| {
        Frame::Credit(v1::ConsumeCredit {
            prefetch,
            prefetch_bytes: None,
        })
    };
    let table = [
        (vec![credit(1)], "open"),
        (
            vec![Frame::Open(v1::ConsumeOpen {
                prefetch: Some(0),
                ..open()
            })],
            "open.prefetch",
        ),
        (
            vec![Frame::Open(v1::ConsumeOpen {
                prefetch: Some(1 << 31),
                ..open()
            })],
            "open.prefetch",
        ),
        (
            vec![Frame::Open(v1::ConsumeOpen {
                lease_duration: seconds(-1),
                ..open()
            })],
            "open.lease_duration",
        ),
        (
            vec![Frame::Open(v1::ConsumeOpen {
                lease_duration: seconds(46_800),
                ..open()
            })],
            "open.lease_duration",
        ),
        (
            vec![Frame::Open(v1::ConsumeOpen {
                session_id: Bytes::from_static(b"x"),
                ..open()
            })],
            "open.session_id",
        ),
        (vec![Frame::Open(open()), Frame::Open(open())], "open"),
        (vec![Frame::Open(open()), credit(0)], "credit.prefetch"),
        (
            vec![Frame::Open(open()), credit(1 << 31)],
            "credit.prefetch",
        ),
    ];
    for (frames, field) in table {
        invalid::<()>(Err(consume(&cluster, frames).await), field);
    }
    let group = v1::ConsumeOpen {
        group: "g".to_owned(),
        ..open()
    };
    let work_queue = consume(&cluster, vec![Frame::Open(group)]).await;
    refused::<()>(
        Err(work_queue),
        Code::FailedPrecondition,
        "NOT_A_STREAM",
        "",
    );
    let unknown = v1::ConsumeOpen {
        queue: "nowhere".to_owned(),
        ..open()
    };
    let unknown = consume(&cluster, vec![Frame::Open(unknown)]).await;
    refused::<()>(Err(unknown), Code::NotFound, "QUEUE_NOT_FOUND", "");
    let gone = v1::ConsumeOpen {
        session_id: Bytes::from(vec![7; 16]),
        ..open()
    };
    let gone = consume(&cluster, vec![Frame::Open(gone)]).await;
    refused::<()>(Err(gone), Code::NotFound, "SESSION_NOT_FOUND", "");
}

//! The table of publishing and producers: call, status, reason, field.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use prost_types::Timestamp;
use ticketrail_proto::v1::{
    Header, HeaderValue, Message, ProducerSequence, Properties, PublishItem, PublishRequest,
    header_value,
};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, Producer, duration, secs};

use super::watched::{Expected, Watched, failed, invalid, not_found};
use super::{TWO_YEARS, negative, soon};

fn header(key: &str, bytes: usize) -> Header {
    let value = header_value::Value::Bytes(Bytes::from(vec![1; bytes]));
    Header {
        key: key.to_owned(),
        value: Some(HeaderValue { value: Some(value) }),
        ..Default::default()
    }
}

fn headers(headers: Vec<Header>) -> PublishItem {
    PublishItem {
        message: Some(Message {
            headers,
            ..Message::default()
        }),
        ..item("orders", "")
    }
}

fn many_headers(count: usize, bytes: usize) -> PublishItem {
    headers(
        (0..count)
            .map(|k| header(&format!("h{k}"), bytes))
            .collect(),
    )
}

fn properties(properties: Properties) -> PublishItem {
    let message = Message {
        properties: Some(properties),
        ..Message::default()
    };
    PublishItem {
        message: Some(message),
        ..item("orders", "")
    }
}

pub(super) async fn publishing(cluster: &Cluster) {
    let watched = Watched::new(cluster).await;
    let mut node = cluster.on(3);
    let none = Properties::default;
    let over = Bytes::from(vec![0; (1 << 20) + 1]);
    let no_value = Header {
        key: "k".into(),
        value: Some(HeaderValue::default()),
        ..Default::default()
    };
    let (at_once, long) = (Some(duration(secs(0))), Some(duration(TWO_YEARS)));
    let second = Some(duration(secs(1)));
    let at = |ahead: Duration| Some(Timestamp::from(SystemTime::now() + ahead));
    #[rustfmt::skip]
    let rows: Vec<(&str, PublishItem, Expected<'_>)> = vec![
        ("body one byte over", item("orders", over), invalid("items[0].message.body")),
        ("no message", PublishItem { message: None, ..item("orders", "") }, invalid("items[0].message")),
        ("1,025 headers", many_headers(1_025, 1), invalid("items[0].message.headers")),
        ("headers of over 1 MiB and 32 KiB", many_headers(264, 4_096), invalid("items[0].message.headers")),
        ("a header without kind", headers(vec![no_value]), invalid("items[0].message.headers[0].value")),
        ("a header key of 256 bytes", headers(vec![header(&"k".repeat(256), 1)]), invalid("items[0].message.headers[0].key")),
        ("a header twice", headers(vec![header("k", 1), header("k", 2)]), invalid("items[0].message.headers[1].key")),
        ("a long content type", properties(Properties { content_type: "x".repeat(256), ..none() }), invalid("items[0].message.properties.content_type")),
        ("a priority above 31", properties(Properties { priority: Some(32), ..none() }), invalid("items[0].message.properties.priority")),
        ("a time to live of -1 s", properties(Properties { ttl: negative(), ..none() }), invalid("items[0].message.properties.ttl")),
        ("no time to live", properties(Properties { ttl: at_once, ..none() }), invalid("items[0].message.properties.ttl")),
        ("a time to live of two years", properties(Properties { ttl: long, ..none() }), invalid("items[0].message.properties.ttl")),
        ("a delay of -1 s", properties(Properties { delay: negative(), ..none() }), invalid("items[0].message.properties.delay")),
        ("a delay of two years", properties(Properties { delay: long, ..none() }), invalid("items[0].message.properties.delay")),
        ("a time in two years", properties(Properties { deliver_at: at(TWO_YEARS), ..none() }), invalid("items[0].message.properties.deliver_at")),
        ("a delay and a time", properties(Properties { delay: second, deliver_at: at(secs(1)), ..none() }), invalid("items[0].message.properties.deliver_at")),
        ("a key of 129 bytes", properties(Properties { group_key: "g".repeat(129), ..none() }), invalid("items[0].message.properties.group_key")),
        ("a deduplication id of 129 bytes", properties(Properties { deduplication_id: "d".repeat(129), ..none() }), invalid("items[0].message.properties.deduplication_id")),
        ("an exchange that is not there", PublishItem { exchange: "x".into(), ..item("orders", "") }, not_found("EXCHANGE_NOT_FOUND")),
        ("a routing key of 256 bytes", item(&"x".repeat(256), ""), invalid("items[0].routing_key")),
        ("mandatory to nowhere", item("nowhere", ""), failed("UNROUTABLE")),
    ];
    for (what, wrong, expected) in rows {
        let answer = node
            .publisher
            .publish(soon(batch(vec![wrong.clone()])))
            .await;
        watched.refused(what, answer, expected).await;
        // In the middle of a good batch it is named by its place and refuses all.
        let answer = node
            .publisher
            .publish(soon(batch(vec![item("orders", "good"), wrong])))
            .await;
        let (code, reason, field) = expected;
        let expected = (code, reason, &*field.replace("items[0]", "items[1]"));
        watched.refused(what, answer, expected).await;
    }
    for count in [0, 101, 1_001] {
        let request = batch(vec![item("orders", "x"); count]);
        let answer = node.publisher.publish(soon(request)).await;
        watched
            .refused(&format!("batch of {count}"), answer, invalid("items"))
            .await;
    }
    let large = item("orders", Bytes::from(vec![0; 1 << 20]));
    let answer = node.publisher.publish(soon(batch(vec![large; 5]))).await;
    watched
        .refused("batch of 5 MiB", answer, invalid("items"))
        .await;
    let good = batch(vec![item("orders", "x")]);
    let request = PublishRequest {
        namespace: "nowhere".into(),
        ..good.clone()
    };
    let answer = node.publisher.publish(soon(request)).await;
    watched
        .refused(
            "unknown namespace",
            answer,
            not_found("NAMESPACE_NOT_FOUND"),
        )
        .await;
    let request = PublishRequest {
        request_id: "r".repeat(129),
        ..good
    };
    let answer = node.publisher.publish(soon(request)).await;
    watched
        .refused("a long request id", answer, invalid("request_id"))
        .await;
    watched.done();
}

pub(super) async fn producers(cluster: &Cluster) {
    let mut node = cluster.on(1);
    let mut old = Producer::open(cluster, "bad input").await;
    let first = old.batch(vec![item("orders", "the first")]);
    node.publisher.publish(soon(first)).await.unwrap();
    let watched = Watched::new(cluster).await;
    let x = || vec![item("orders", "x")];

    let answer = node.publisher.publish(soon(old.batch_at(7, x()))).await;
    let refused = watched
        .refused("a gap", answer, failed("OUT_OF_SEQUENCE"))
        .await;
    assert_eq!(refused.metadata.get("expected_sequence").unwrap(), "2");
    let answer = node.publisher.publish(soon(old.batch_at(1, x()))).await;
    watched
        .refused("another body", answer, failed("SEQUENCE_REUSED"))
        .await;
    let new = Producer::open(cluster, "bad input").await;
    assert_eq!((new.epoch, new.next), (old.epoch + 1, 2));
    let answer = node.publisher.publish(soon(old.batch_at(2, x()))).await;
    watched
        .refused("an old epoch", answer, failed("PRODUCER_FENCED"))
        .await;
    let unknown = Producer {
        id: Bytes::from_static(&[9; 16]),
        epoch: 1,
        next: 1,
    };
    let answer = node.publisher.publish(soon(unknown.batch_at(1, x()))).await;
    watched
        .refused("an unknown producer", answer, failed("UNKNOWN_PRODUCER"))
        .await;

    let good = ProducerSequence {
        producer_id: new.id,
        epoch: new.epoch,
        first_sequence: 2,
    };
    let short = Bytes::from_static(b"short");
    #[rustfmt::skip]
    let rows = [
        (ProducerSequence { producer_id: short, ..good.clone() }, "producer.producer_id"),
        (ProducerSequence { epoch: 0, ..good.clone() }, "producer.epoch"),
        (ProducerSequence { first_sequence: 0, ..good }, "producer.first_sequence"),
    ];
    for (wrong, field) in rows {
        let request = PublishRequest {
            producer: Some(wrong),
            ..batch(x())
        };
        let answer = node.publisher.publish(soon(request)).await;
        watched.refused(field, answer, invalid(field)).await;
    }
    watched.done();
}

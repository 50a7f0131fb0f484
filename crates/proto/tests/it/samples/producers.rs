//! How retried publishes are recognised: by the names of their producers, and by their requests.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;
use ticketrail_proto::stored::encode_message;

use super::rows::{meta, producer};
use super::{ID, message};

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let name = || "importer".to_owned();
    let open = |expected| {
        Command::OpenProducer(OpenProducer {
            namespace: namespace(),
            name: Some(name()),
            fresh_id: ProducerId(ID),
            expected: Some(expected),
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    };
    let delete = Command::DeleteProducer(DeleteProducer {
        namespace: namespace(),
        name: name(),
    });
    let message = encode_message(&message());
    let publish = |producer, request| {
        Command::Publish(Publish {
            namespace: namespace(),
            producer,
            atomic: true,
            runs: vec![PublishRun {
                exchange: String::new(),
                routing_key: "orders".to_owned(),
                priority: limits::PRIORITY_DEFAULT,
                count: 1,
                bytes: message.len() as u64,
                mandatory: true,
                timing: Timing::default(),
                options: Default::default(),
            }],
            takes: None,
            request,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        })
    };
    let producer = ProducerSequence {
        id: ProducerId(ID),
        epoch: 3,
        first_sequence: 900,
        digests: vec![1],
        former_digests: vec![u64::MAX],
        user: UserId::ANONYMOUS,
    };
    let request = PublishRequest {
        id: ID,
        digest: 0xd16e57,
    };
    let messages = || vec![message.clone()];
    vec![
        ("open_producer_new", open(ProducerPast::New), vec![]),
        ("open_producer_known", open(ProducerPast::Known), vec![]),
        ("delete_producer", delete, vec![]),
        (
            "publish_with_former_digests",
            publish(Some(producer), None),
            messages(),
        ),
        (
            "publish_with_a_request",
            publish(None, Some(request)),
            messages(),
        ),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let landmark = |sequence, digest| Landmark { sequence, digest };
    let copies = |messages, queues| Copies {
        messages,
        queues,
        duplicate_of: MessageId(0),
    };
    let request = |id, stored_at, message_id, first, more: &[Copies]| RequestRow {
        id,
        digest: 0xd16e57,
        stored_at: WallTime(stored_at),
        first_message_id: MessageId(message_id),
        first,
        more: more.to_vec(),
    };
    vec![
        (
            "producer_that_rests",
            RowKey::Producer(ProducerId(ID + 2)),
            Row::Producer(ProducerRow {
                landmarks: vec![landmark(1, u64::MAX), landmark(902, 7)],
                rests: true,
                ..producer()
            }),
        ),
        (
            "meta_after_an_outage",
            RowKey::Meta,
            Row::Meta(MetaRow {
                version: 3,
                reprieve: Some(Reprieve {
                    stored_from: WallTime(123_000),
                    until: WallTime(987_000),
                }),
                ..meta()
            }),
        ),
        (
            "requests",
            RowKey::Requests(14),
            Row::Requests(vec![
                request(ID, 123_000, 77, copies(1, 1), &[]),
                request(ID - 1, 123_456, 78, copies(100, 1), &[]),
            ]),
        ),
        (
            "requests_with_several_kinds_of_copies",
            RowKey::Requests(15),
            Row::Requests(vec![
                request(
                    ID,
                    123_000,
                    77,
                    copies(2, 1),
                    &[copies(1, 0), copies(5, 300)],
                ),
                request(ID - 1, 123_000, 85, copies(1, 1), &[]),
                request(ID + 1, 123_456, 86, copies(3, 2), &[copies(1, 1)]),
            ]),
        ),
    ]
}

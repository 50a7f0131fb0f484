//! Times of messages, and limits of queues.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;
use ticketrail_proto::stored::encode_message;

use super::message;
use super::rows::{queue_row, span};

fn limited() -> QueueSettings {
    QueueSettings {
        dead_letter: Some(DeadLetter {
            exchange: "late".to_owned(),
            routing_key: None,
        }),
        message_ttl_ms: Some(3_600_000),
        max_messages: Some(10_000),
        max_bytes: Some(1 << 30),
        overflow: Overflow::DeadLetterHead,
        rate: Some(Rate(2_500)),
        ..QueueSettings::default()
    }
}

fn unused_for_a_time() -> QueueSettings {
    QueueSettings {
        idle_expiry_ms: Some(1_800_000),
        ..QueueSettings::default()
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let queue = || "orders".to_owned();
    let create = CreateQueue {
        namespace: namespace(),
        queue: queue(),
        settings: limited(),
    };
    let update = |changes| {
        Command::UpdateQueue(UpdateQueue {
            namespace: namespace(),
            queue: queue(),
            changes,
            revision: None,
        })
    };
    let limits = update(QueueChanges {
        dead_letter: Some(Some(DeadLetter {
            exchange: "late".to_owned(),
            routing_key: Some("order".to_owned()),
        })),
        message_ttl_ms: Some(Some(60_000)),
        max_messages: Some(Some(5)),
        max_bytes: Some(Some(6)),
        overflow: Some(Overflow::DropHead),
        rate: Some(Some(Rate(7))),
        ..QueueChanges::default()
    });
    let no_limits = update(QueueChanges {
        message_ttl_ms: Some(None),
        max_messages: Some(None),
        max_bytes: Some(None),
        overflow: Some(Overflow::RejectPublish),
        rate: Some(None),
        ..QueueChanges::default()
    });
    let create_for_a_time = CreateQueue {
        namespace: namespace(),
        queue: queue(),
        settings: unused_for_a_time(),
    };
    let idle_expiry = |idle_expiry_ms| {
        update(QueueChanges {
            idle_expiry_ms: Some(idle_expiry_ms),
            ..QueueChanges::default()
        })
    };
    let cancel = CancelDelayed {
        namespace: namespace(),
        queue: Some(queue()),
        messages: vec![MessageId(77), MessageId(1 << 40)],
    };
    let message = encode_message(&message());
    let timed = |timing| PublishRun {
        exchange: String::new(),
        routing_key: queue(),
        priority: limits::PRIORITY_DEFAULT,
        count: 1,
        bytes: message.len() as u64,
        mandatory: false,
        timing,
        options: Default::default(),
    };
    let publish = Publish {
        namespace: namespace(),
        producer: None,
        atomic: false,
        runs: vec![
            timed(Timing {
                ttl_ms: Some(60_000),
                delay_ms: 1_500,
                deliver_at: None,
            }),
            timed(Timing {
                ttl_ms: None,
                delay_ms: 0,
                deliver_at: Some(WallTime(1_800_000_001_000)),
            }),
        ],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    };
    let messages = vec![message.clone(), message.clone()];
    vec![
        (
            "create_queue_with_limits",
            Command::CreateQueue(create),
            vec![],
        ),
        ("update_queue_limits", limits, vec![]),
        ("update_queue_without_limits", no_limits, vec![]),
        (
            "create_queue_with_idle_expiry",
            Command::CreateQueue(create_for_a_time),
            vec![],
        ),
        (
            "update_queue_idle_expiry",
            idle_expiry(Some(60_000)),
            vec![],
        ),
        (
            "update_queue_without_idle_expiry",
            idle_expiry(None),
            vec![],
        ),
        ("cancel_delayed", Command::CancelDelayed(cancel), vec![]),
        ("publish_with_times", Command::Publish(publish), messages),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let queue = QueueId(9);
    vec![
        (
            "scheduled_spans",
            RowKey::ScheduledSpans(queue, Offset(256)),
            Row::Spans(vec![span(9, 1, 1_800_000_000_000)]),
        ),
        (
            "expiry_spans",
            RowKey::ExpirySpans(queue, Offset(256)),
            Row::Spans(vec![
                span(0, 3, 1_800_000_060_000),
                span(9, 1, 1_800_000_000_007),
            ]),
        ),
        (
            "queue_with_limits",
            RowKey::Queue(QueueId(queue.0 + 4)),
            Row::Queue(Box::new(QueueRow {
                settings: limited(),
                allowance: Some(row::Allowance {
                    at: LeaseTime(123_000),
                    left: 999_999,
                    until: Some(LeaseTime(123_400)),
                }),
                ..queue_row()
            })),
        ),
        (
            "queue_that_delays_keys",
            RowKey::Queue(QueueId(queue.0 + 166)),
            Row::Queue(Box::new(QueueRow {
                settings: QueueSettings {
                    delivery_delay_ms: Some(900_000),
                    ..QueueSettings::default()
                },
                last_delayed_with_key: Some(Offset(9)),
                ..queue_row()
            })),
        ),
        (
            "queue_with_idle_expiry",
            RowKey::Queue(QueueId(queue.0 + 6)),
            Row::Queue(Box::new(QueueRow {
                settings: unused_for_a_time(),
                unused_at: Some(LeaseTime(1_923_456)),
                ..queue_row()
            })),
        ),
    ]
}

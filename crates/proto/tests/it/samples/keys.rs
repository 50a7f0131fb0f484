//! Keys and deduplication ids.

use std::num::{NonZeroU64, NonZeroU128};

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::released::messages;
use super::rows::{queue_row, session, span};
use super::{ID, owner};

/// The three `messages`: one with a key, one with both, and one with a deduplication id.
pub(super) fn publish() -> Publish {
    let key = NonZeroU64::new(0x0123_4567_89ab_cdef).map(KeyHash);
    let id = |id| NonZeroU128::new(id).map(DeduplicationHash);
    Publish {
        namespace: "shop".to_owned(),
        producer: None,
        publisher: UserId::ANONYMOUS,
        atomic: true,
        runs: vec![PublishRun {
            exchange: String::new(),
            routing_key: "orders".to_owned(),
            priority: limits::PRIORITY_DEFAULT,
            count: 3,
            bytes: messages().iter().map(|message| message.len() as u64).sum(),
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: None,
        request: None,
        keys: vec![key, key, None],
        deduplication_ids: vec![None, id(ID), id(1)],
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let create = |settings| {
        Command::CreateQueue(CreateQueue {
            namespace: "shop".to_owned(),
            queue: "orders".to_owned(),
            settings,
        })
    };
    let holds = create(QueueSettings {
        on_key_failure: OnKeyFailure::Hold,
        deduplication_window_ms: Some(600_000),
        ..QueueSettings::default()
    });
    let until_done = create(QueueSettings {
        deduplication: Deduplication::UntilDone,
        ..QueueSettings::default()
    });
    let update = Command::UpdateQueue(UpdateQueue {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        changes: QueueChanges {
            on_key_failure: Some(OnKeyFailure::GoOn),
            deduplication: Some(Deduplication::UntilDone),
            deduplication_window_ms: Some(None),
            ..QueueChanges::default()
        },
        revision: None,
    });
    let receive = Command::Receive(Receive {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        max_messages: 10,
        lease_ms: None,
        attempt: Vec::new(),
        client: None,
        consumer_name: String::new(),
        key_prefetch: 5,
        offsets: Vec::new(),
    });
    let attach = Command::AttachConsumer(AttachConsumer {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        session: SessionId(ID),
        owner: owner(),
        prefetch: 100,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: false,
        consumer_name: String::new(),
        key_prefetch: 1_000,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    });
    vec![
        (
            "publish_with_keys_and_ids",
            Command::Publish(publish()),
            messages(),
        ),
        ("create_queue_that_holds_keys", holds, vec![]),
        ("create_queue_until_done", until_done, vec![]),
        ("update_queue_until_done", update, vec![]),
        ("receive_with_key_prefetch", receive, vec![]),
        ("attach_with_key_prefetch", attach, vec![]),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let queue = QueueId(9);
    let in_window = |hash, id, until| WindowId {
        hash: DeduplicationHash::new(hash),
        message_id: MessageId(id),
        until: LeaseTime(until),
    };
    let until_done = |hash, id, offset| UntilDoneId {
        hash: DeduplicationHash::new(hash),
        message_id: MessageId(id),
        offset: Offset(offset),
    };
    let deduplicating = QueueRow {
        counters: Counters {
            deduplicated: 17,
            ..queue_row().counters
        },
        ..queue_row()
    };
    let at = Offset(256);
    let keys = || {
        Row::Spans(vec![
            span(0, 2, 0x0123_4567_89ab_cdef),
            span(2, 1, u64::MAX),
        ])
    };
    let held = ParkedRow {
        reason: DeathReason::Rejected,
        at: WallTime(1_800_000_000_002),
        expendable: Default::default(),
    };
    let prefetching = SessionRow {
        key_prefetch: 10,
        ..session()
    };
    vec![
        ("key_spans", RowKey::KeySpans(queue, at), keys()),
        ("kept_key_spans", RowKey::KeptKeySpans(queue, at), keys()),
        (
            "aside_spans",
            RowKey::AsideSpans(queue, 4, at),
            Row::Spans(vec![span(1, 1, 0)]),
        ),
        (
            "follower_spans",
            RowKey::FollowerSpans(queue, at),
            Row::Spans(vec![span(1, 1, 88)]),
        ),
        ("held", RowKey::Held(queue, at), Row::Parked(held)),
        (
            "session_with_key_prefetch",
            RowKey::Session(SessionId(ID + 9)),
            Row::Session(prefetching),
        ),
        (
            "queue_that_deduplicated",
            RowKey::Queue(QueueId(30)),
            Row::Queue(Box::new(deduplicating)),
        ),
        (
            "window_ids",
            RowKey::WindowIds(queue, 3),
            Row::WindowIds(vec![in_window(ID, 77, 423_456), in_window(1, 80, 423_500)]),
        ),
        (
            "until_done_ids",
            RowKey::UntilDoneIds(queue, Offset(128)),
            Row::UntilDoneIds(vec![until_done(ID, 80, 130), until_done(1, 77, 255)]),
        ),
    ]
}

//! Transactions.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::released::messages;
use super::{ID, keys};

fn transact() -> Transact {
    let range = |queue, kind, reason| SettleRange {
        queue: QueueId(queue),
        first_offset: Offset(100),
        count: 1,
        first_fence: Fence(1_100),
        kind,
        reason,
    };
    Transact {
        namespace: "shop".to_owned(),
        request: Some(PublishRequest { id: ID, digest: 7 }),
        settle: Settle {
            session: None,
            owner: None,
            ranges: vec![
                range(4, SettleKind::Ack, None),
                range(5, SettleKind::Reject, Some(0)),
            ],
            reasons: vec!["no such customer".to_owned()],
        },
        publish: keys::publish(),
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let only_settles = Transact {
        request: None,
        publish: Publish {
            runs: Vec::new(),
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
            ..keys::publish()
        },
        ..transact()
    };
    vec![
        ("transact", Command::Transact(transact()), messages()),
        (
            "transact_without_messages",
            Command::Transact(only_settles),
            vec![],
        ),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let copies = |messages, queues, duplicate_of| Copies {
        messages,
        queues,
        duplicate_of: MessageId(duplicate_of),
    };
    // Two messages were stored, and the third was a duplicate.
    let published = RequestRow {
        id: ID,
        digest: 7,
        stored_at: WallTime(1_800_000_000_000),
        first_message_id: MessageId(77),
        first: copies(2, 1, 0),
        more: vec![copies(1, 0, 12)],
    };
    let only_settled = RequestRow {
        id: ID + 1,
        first_message_id: MessageId(0),
        first: copies(0, 0, 0),
        more: Vec::new(),
        ..published.clone()
    };
    let known = |request, until| TransactionRow {
        request,
        until: LeaseTime(until),
    };
    let both = vec![
        known(published.clone(), 423_456),
        known(only_settled, 423_500),
    ];
    vec![
        (
            "requests_with_duplicates",
            RowKey::Requests(5),
            Row::Requests(vec![published]),
        ),
        (
            "transactions",
            RowKey::Transactions(5),
            Row::Transactions(both),
        ),
    ]
}

//! Why messages failed, what their consumers are called, and what an operator does to single messages.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::{LeaseRow, Reservation, StoredSpan};
use ticketrail_core::*;

use super::{ID, owner};

fn remove(to_queue: Option<&str>) -> Command {
    let named = |offset, id| MessageRef {
        offset: Offset(offset),
        message: MessageId(id),
    };
    Command::RemoveMessages(RemoveMessages {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        messages: vec![named(0, 1), named(1 << 33, 77)],
        to_queue: to_queue.map(str::to_owned),
    })
}

fn replace() -> Command {
    Command::Publish(Publish {
        namespace: "shop".to_owned(),
        producer: None,
        atomic: true,
        runs: vec![PublishRun {
            exchange: String::new(),
            routing_key: "orders".to_owned(),
            priority: limits::PRIORITY_DEFAULT,
            count: 1,
            bytes: 0,
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: Some(Taken::Message(MessageAt {
            queue: QueueId(9),
            offset: Offset(1 << 33),
            message: MessageId(77),
        })),
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    })
}

fn settle() -> Command {
    let range = |offset, kind, reason| SettleRange {
        queue: QueueId(4),
        first_offset: Offset(offset),
        count: 10,
        first_fence: Fence(1_000 + offset),
        kind,
        reason,
    };
    Command::Settle(Settle {
        session: Some(SessionId(ID)),
        owner: None,
        ranges: vec![
            range(100, SettleKind::Nack { delay_ms: None }, Some(0)),
            range(110, SettleKind::Reject, Some(1)),
            range(120, SettleKind::Ack, None),
        ],
        reasons: vec!["timeout".to_owned(), "Größe fehlt".to_owned()],
    })
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let receive = Command::Receive(Receive {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        max_messages: 10,
        lease_ms: None,
        attempt: b"attempt-1".to_vec(),
        client: None,
        consumer_name: "packer".to_owned(),
        key_prefetch: 1,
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
        consumer_name: "packer".to_owned(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    });
    let retime = Command::RetimeMessages(RetimeMessages {
        namespace: "shop".to_owned(),
        queue: "orders".to_owned(),
        first: Offset(1 << 33),
        count: 10_000,
        raised_from_ms: Some(60_000),
    });
    let Command::Settle(reserved) = settle() else {
        unreachable!("it is one");
    };
    vec![
        ("retime_messages", retime, vec![]),
        ("reserve", Command::Reserve(reserved), vec![]),
        ("remove_messages", remove(None), vec![]),
        ("remove_messages_to_a_queue", remove(Some("late")), vec![]),
        (
            "publish_in_place_of_a_message",
            replace(),
            vec![Bytes::new()],
        ),
        ("settle_with_reasons", settle(), vec![]),
        ("receive_with_a_name", receive, vec![]),
        ("attach_with_a_name", attach, vec![]),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    // Ten messages that were rejected at their third failure, with reason 7.
    let failed = StoredSpan {
        at: 4,
        count: 10,
        value: 0x0300_0071,
    };
    let lease = |name, reservation| {
        let row = LeaseRow {
            session: None,
            reservation,
            ..super::rows::lease()
        };
        (name, RowKey::Lease(QueueId(9), Offset(7)), Row::Lease(row))
    };
    vec![
        lease("lease_reserved", Reservation::Reserved),
        lease("lease_overdue", Reservation::Overdue),
        (
            "failure_spans",
            RowKey::FailureSpans(QueueId(9), Offset(256)),
            Row::Spans(vec![failed]),
        ),
        (
            "reason",
            RowKey::Reason(ReasonId(7)),
            Row::Reason("Größe fehlt".to_owned()),
        ),
    ]
}

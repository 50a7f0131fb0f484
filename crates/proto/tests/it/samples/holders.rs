//! Holders of leases, their addresses, the ending of leases, and queues that live as long as a consumer.

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::rows::{attempt, lease, queue_row, session};
use super::{ID, owner};

/// Where a client connects from.
fn client() -> Option<std::net::SocketAddr> {
    Some(([10, 0, 0, 7], 50_123).into())
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let namespace = || "shop".to_owned();
    let queue = || "orders".to_owned();
    let end = |holder| {
        Command::EndLeases(EndLeases {
            namespace: namespace(),
            queue: queue(),
            holder,
        })
    };
    let receive = Receive {
        namespace: namespace(),
        queue: queue(),
        max_messages: 10,
        lease_ms: None,
        attempt: b"attempt-1".to_vec(),
        client: client(),
        consumer_name: String::new(),
        key_prefetch: 1,
        offsets: Vec::new(),
    };
    let attach = AttachConsumer {
        namespace: namespace(),
        queue: queue(),
        session: SessionId(ID),
        owner: owner(),
        prefetch: 100,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: client(),
        exclusive: false,
        consumer_name: String::new(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    };
    let attach_alone = AttachConsumer {
        exclusive: true,
        ..attach.clone()
    };
    let detach = DetachConsumer {
        session: SessionId(ID),
        owner: owner(),
        release: false,
        in_order: true,
    };
    let settle = Settle {
        session: Some(SessionId(ID)),
        owner: None,
        ranges: vec![SettleRange {
            queue: QueueId(4),
            first_offset: Offset(100),
            count: 10,
            first_fence: Fence(1_000),
            kind: SettleKind::Release { delay_ms: 1_500 },
            reason: None,
        }],
        reasons: Vec::new(),
    };
    let of_attempt = Holder::Attempt(b"attempt-1".to_vec());
    let plain = [
        ("end_leases", end(Some(Holder::Session(SessionId(ID))))),
        ("end_leases_of_an_attempt", end(Some(of_attempt))),
        ("end_leases_of_everybody", end(None)),
        ("receive_from_an_address", Command::Receive(receive)),
        ("attach_from_an_address", Command::AttachConsumer(attach)),
        ("attach_exclusive", Command::AttachConsumer(attach_alone)),
        ("detach_in_order", Command::DetachConsumer(detach)),
        ("settle_release_with_a_delay", Command::Settle(settle)),
    ];
    let plain = plain.into_iter();
    plain
        .map(|(name, command)| (name, command, vec![]))
        .collect()
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let queue = QueueId(9);
    vec![
        (
            "session_from_an_address",
            RowKey::Session(SessionId(ID + 3)),
            Row::Session(SessionRow {
                client: client(),
                ..session()
            }),
        ),
        (
            "session_left_in_order",
            RowKey::Session(SessionId(ID + 4)),
            Row::Session(SessionRow {
                left_in_order: true,
                ..session()
            }),
        ),
        (
            "queue_of_one_consumer",
            RowKey::Queue(QueueId(queue.0 + 5)),
            Row::Queue(Box::new(QueueRow {
                exclusive: Some(SessionId(ID + 4)),
                unused_at: Some(LeaseTime(183_456)),
                ..queue_row()
            })),
        ),
        (
            "attempt_from_an_address",
            RowKey::Attempt(queue, 7),
            Row::Attempt(AttemptRow {
                held_until: LeaseTime(500_000),
                client: client(),
                ..attempt()
            }),
        ),
        (
            "lease_with_its_beginning",
            RowKey::Lease(queue, Offset(7)),
            Row::Lease(LeaseRow {
                granted_at: LeaseTime(123_456),
                ..lease()
            }),
        ),
    ]
}

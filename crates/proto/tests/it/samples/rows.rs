//! Rows of a checkpoint.

use ticketrail_core::row::*;
use ticketrail_core::*;

use super::routing::rule;
use super::{ID, holders, labels, letters, owner, producers, rabbitmq, redis, settings, times};

/// A publish, and then fifty that are alike.
pub(super) fn series() -> Vec<RunSeries> {
    let position = |index, place| Position { index, place };
    let run = |id, position, count, bytes| Run {
        count,
        first_message_id: MessageId(id),
        body: BodyRef { position, item: 2 },
        published_at: WallTime(1_800_000_000_001),
        bytes,
        shared: false,
    };
    vec![
        RunSeries::one(run(77, position(9_000, 3), 100, 102_400)),
        RunSeries {
            first: run(200, position(9_001, 0), 10, 10_240),
            runs: 50,
            id_step: 20,
            place_step: 2,
        },
    ]
}

/// Each row under the name of its field in `store.v1.Row`.
pub(crate) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let queue = QueueId(9);
    let at = Offset(1 << 33);
    let mut all = vec![
        ("meta", RowKey::Meta, Row::Meta(meta())),
        (
            "node",
            RowKey::Node(NodeId(4)),
            Row::Node(NodeRow {
                disk: DiskId(ID),
                retired: true,
            }),
        ),
        (
            "namespace",
            RowKey::Namespace("grün".to_owned()),
            Row::Namespace(NamespaceRow {
                created_at: None,
                quota: Quota::default(),
                excess_bytes: 0,
            }),
        ),
        (
            "namespace_with_its_time",
            RowKey::Namespace("blau".to_owned()),
            Row::Namespace(NamespaceRow {
                created_at: Some(WallTime(1_800_000_000_000)),
                quota: Quota::default(),
                excess_bytes: 0,
            }),
        ),
        (
            "producer",
            RowKey::Producer(ProducerId(ID)),
            Row::Producer(producer()),
        ),
        (
            "producer_chunk",
            RowKey::ProducerChunk(ProducerId(ID), 14),
            Row::ProducerChunk(vec![
                Remembered {
                    digest: u64::MAX,
                    message_id: MessageId(1),
                },
                Remembered {
                    digest: 2,
                    message_id: MessageId(u64::MAX),
                },
            ]),
        ),
        (
            "queue",
            RowKey::Queue(queue),
            Row::Queue(Box::new(queue_row())),
        ),
        (
            "queue_with_its_time",
            RowKey::Queue(QueueId(queue.0 + 1)),
            Row::Queue(Box::new(QueueRow {
                created_at: Some(WallTime(1_800_000_000_000)),
                ..queue_row()
            })),
        ),
        (
            "queue_of_version_2",
            RowKey::Queue(QueueId(queue.0 + 2)),
            Row::Queue(Box::new(QueueRow {
                settings: QueueSettings {
                    retry_backoff: Some(RetryBackoff::DEFAULT),
                    on_reject: OnReject::Park,
                    ..QueueSettings::default()
                },
                counters: Counters {
                    redriven_in: 12,
                    moved: 13,
                    ..queue_row().counters
                },
                alone_next: true,
                kept_free_until: Some(LeaseTime(77)),
                ..queue_row()
            })),
        ),
        (
            "queue_with_an_active_consumer",
            RowKey::Queue(QueueId(queue.0 + 3)),
            Row::Queue(Box::new(QueueRow {
                settings: QueueSettings {
                    single_active_consumer: true,
                    ..QueueSettings::default()
                },
                active: Some(SessionId(ID)),
                ..queue_row()
            })),
        ),
        (
            "session",
            RowKey::Session(SessionId(ID)),
            Row::Session(session()),
        ),
        (
            "session_of_version_2",
            RowKey::Session(SessionId(ID + 1)),
            Row::Session(SessionRow {
                renewal: Some(Renewal {
                    after: Fence(88),
                    until: LeaseTime(153_456),
                }),
                lapse: Some(Lapse {
                    first_fence: Fence(7),
                    last_fence: Fence(9),
                }),
                alone: Alone::Holds,
                ..session()
            }),
        ),
        (
            "session_with_priority",
            RowKey::Session(SessionId(ID + 2)),
            Row::Session(SessionRow {
                prefetch_bytes: Some(1 << 20),
                priority: -5,
                ..session()
            }),
        ),
        ("runs", RowKey::Runs(queue, at), Row::Runs(series())),
        (
            "runs_shared",
            RowKey::Runs(queue, Offset(7)),
            Row::Runs(shared_series()),
        ),
        ("lease", RowKey::Lease(queue, at), Row::Lease(lease())),
        (
            "parked",
            RowKey::Parked(queue, at),
            Row::Parked(ParkedRow {
                reason: DeathReason::MaxDeliveries,
                at: WallTime(1_800_000_000_002),
                expendable: Default::default(),
            }),
        ),
        (
            "deaths",
            RowKey::Deaths(queue, at),
            Row::Deaths(History {
                deaths: vec![
                    death(DeathReason::Rejected),
                    death(DeathReason::MaxDeliveries),
                ],
                ..History::default()
            }),
        ),
        (
            "attempt",
            RowKey::Attempt(queue, 6),
            Row::Attempt(attempt()),
        ),
        (
            "spans",
            RowKey::ReadySpans(queue, Offset(256)),
            Row::Spans(vec![span(0, 1, 0), span(2, 1, 0), span(255, 1_000, 0)]),
        ),
        (
            "returned_spans",
            RowKey::ReturnedSpans(queue, Offset(256)),
            Row::Spans(vec![span(4, 2, 3), span(6, 1, 1)]),
        ),
        (
            "delayed_spans",
            RowKey::DelayedSpans(queue, Offset(0)),
            Row::Spans(vec![span(9, 1, 200_000)]),
        ),
        (
            "settled_spans",
            RowKey::SettledSpans(queue, 12, Offset(512)),
            Row::Spans(vec![span(0, 20, 99), span(30, 1, u64::MAX)]),
        ),
        (
            "alone_spans",
            RowKey::AloneSpans(queue, Offset(256)),
            Row::Spans(vec![span(3, 1, 0)]),
        ),
        (
            "left_spans",
            RowKey::LeftSpans(queue, Offset(256)),
            Row::Spans(vec![span(0, 3, 99), span(200, 1, u64::MAX)]),
        ),
        (
            "priority_spans",
            RowKey::PrioritySpans(queue, Offset(256)),
            Row::Spans(vec![span(0, 3, 9), span(200, 1, 0)]),
        ),
        (
            "body_size_spans",
            RowKey::BodySizeSpans(queue, Offset(256)),
            Row::Spans(vec![span(0, 3, 1_000), span(200, 1, 0)]),
        ),
        (
            "level_spans",
            RowKey::LevelSpans(queue, 18, Offset(256)),
            Row::Spans(vec![span(0, 3, 0)]),
        ),
        (
            "exchange_that_lost_messages",
            RowKey::Exchange(ExchangeId(2)),
            Row::Exchange(ExchangeRow {
                namespace: "default".to_owned(),
                name: "orders".to_owned(),
                kind: ExchangeType::Topic,
                alternate: None,
                next_binding: 1,
                unroutable: 300,
                created_at: None,
                alternate_name: None,
                auto_delete: false,
                rabbitmq_rules: false,
            }),
        ),
        (
            "exchange",
            RowKey::Exchange(ExchangeId(3)),
            Row::Exchange(ExchangeRow {
                namespace: "default".to_owned(),
                name: "logs".to_owned(),
                kind: ExchangeType::Headers,
                alternate: Some(ExchangeId(2)),
                next_binding: 8,
                unroutable: 0,
                created_at: Some(WallTime(1_800_000_000_000)),
                alternate_name: None,
                auto_delete: false,
                rabbitmq_rules: false,
            }),
        ),
        (
            "binding",
            RowKey::Binding(ExchangeId(3), 7),
            Row::Binding(BindingRow {
                to: RouteTarget::Queue(queue),
                rule: rule(),
            }),
        ),
    ];
    all.extend(times::rows());
    all.extend(letters::rows());
    all.extend(holders::rows());
    all.extend(rabbitmq::rows());
    all.extend(redis::rows());
    all.extend(super::statuses::rows());
    all.extend(super::schedules::rows());
    all.extend(super::kafka::partition_rows());
    all.extend(super::kafka::group_rows());
    all.extend(super::compaction::rows());
    all.extend(super::transactional::rows());
    all.extend(producers::rows());
    all.extend(labels::rows());
    all.extend(super::policies::rows());
    all.extend(super::messages::rows());
    all.extend(super::streams::rows());
    all.extend(super::keys::rows());
    all.extend(super::transactions::rows());
    all.extend(super::tls::rows());
    all.extend(super::archive::rows());
    all.extend(super::shards::rows());
    all.extend(super::pages::rows());
    all.extend(super::users::rows());
    all
}

fn shared_series() -> Vec<RunSeries> {
    let mut all = series();
    all[1].first.shared = true;
    all
}

pub(super) fn span(at: u8, count: u64, value: u64) -> StoredSpan {
    StoredSpan { at, count, value }
}

pub(super) fn meta() -> MetaRow {
    MetaRow {
        applied_index: 6_000,
        lease_now: LeaseTime(123_456),
        wall_now: WallTime(1_800_000_000_000),
        digest: 0xd16e57,
        version: 1,
        bootstrap: Some((ID, 0x5eed)),
        next_queue: QueueId(10),
        next_exchange: ExchangeId(1),
        next_job: JobId(1),
        next_message_id: MessageId(1_234),
        unroutable: 5,
        reprieve: None,
        last_user: UserId::ANONYMOUS,
        ..MetaRow::default()
    }
}

pub(super) fn producer() -> ProducerRow {
    ProducerRow {
        namespace: "default".to_owned(),
        name: Some("importer".to_owned()),
        epoch: 2,
        openers: vec![(ProducerId(ID), 1), (ProducerId(ID + 1), 2)],
        last_sequence: 902,
        first_remembered: 65,
        used_at: WallTime(1_799_998_200_000),
        landmarks: Vec::new(),
        rests: false,
        user: UserId::ANONYMOUS,
    }
}

pub(super) fn queue_row() -> QueueRow {
    QueueRow {
        namespace: "default".to_owned(),
        name: "orders".to_owned(),
        revision: 4,
        settings: settings(),
        policy: None,
        counters: Counters {
            published: 1,
            published_bytes: 2,
            dead_lettered_in: 3,
            redriven_in: 0,
            granted: 4,
            redelivered: 5,
            leases_expired: 6,
            acknowledged: 7,
            dead_lettered_out: 8,
            expired: 9,
            dropped: 10,
            purged: 11,
            moved: 0,
            cut: 0,
            replayed: 0,
            skipped: 0,
            deduplicated: 0,
            compacted: 0,
        },
        next_offset: Offset(12),
        next_fence: Fence(13),
        next_turn: 14,
        next_attempt: 15,
        alone_next: false,
        is_handing_out: false,
        kept_free_until: None,
        active: None,
        allowance: None,
        created_at: None,
        exclusive: None,
        unused_at: None,
        stream: None,
        cursor: None,
        declarations: Vec::new(),
        abandoned_at: None,
        entrance: None,
        expires: false,
        last_delayed_with_key: None,
    }
}

pub(super) fn lease() -> LeaseRow {
    LeaseRow {
        count: 16,
        first_fence: Fence(88),
        session: Some(SessionId(ID)),
        deadline: LeaseTime(153_456),
        delivery_count: 2,
        granted_at: LeaseTime(0),
        was_released: false,
        reservation: Reservation::None,
        was_deferred: false,
    }
}

pub(super) fn session() -> SessionRow {
    SessionRow {
        queue: QueueId(9),
        owner: owner(),
        prefetch: 100,
        lease_ms: Some(20_000),
        turn: Some(0),
        grace_until: Some(LeaseTime(128_456)),
        renewal: None,
        lapse: None,
        alone: Alone::No,
        prefetch_bytes: None,
        priority: 0,
        client: None,
        left_in_order: false,
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        named: None,
    }
}

pub(super) fn death(reason: DeathReason) -> Death {
    Death {
        queue: "orders".to_owned(),
        reason,
        count: 2,
        first_time: WallTime(1_800_000_000_003),
        last_time: WallTime(1_800_000_000_004),
        routing_key: "orders".to_owned(),
        offset: None,
        arrived_by: None,
        left_by: None,
    }
}

pub(super) fn attempt() -> AttemptRow {
    AttemptRow {
        id: b"attempt-1".to_vec(),
        answered_at: LeaseTime(120_000),
        held_until: LeaseTime(0),
        client: None,
        leases: vec![AttemptRange {
            first_offset: Offset(3),
            count: 4,
            first_fence: Fence(5),
        }],
    }
}

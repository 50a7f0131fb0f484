//! Any row of a checkpoint.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::{
    client, exchange_settings, kafka, labels, letters, mode, name, owner, policies, repeats, rule,
    schedules, settings, statuses, streams, tls, transactional, users,
};

/// Any key of a row.
pub(crate) fn row_key() -> BoxedStrategy<RowKey> {
    // Few numbers, so that keys often share parts and their order is decided by the rest.
    let number = || prop_oneof![0_u64..3, 254_u64..258, any::<u64>()];
    let at = move || (number().prop_map(QueueId), number().prop_map(Offset));
    let id = || prop_oneof![0_u128..300, any::<u128>()];
    let others = prop_oneof![
        Just(RowKey::Meta),
        Just(RowKey::TlsRule),
        number().prop_map(|id| RowKey::User(UserId(id))),
        number().prop_map(RowKey::Audit),
        name().prop_map(RowKey::Namespace),
        name().prop_map(RowKey::Policies),
        prop_oneof![Just(RowKey::Catalog), name().prop_map(RowKey::Placement)],
        id().prop_map(|id| RowKey::Producer(ProducerId(id))),
        (id(), number()).prop_map(|(id, chunk)| RowKey::ProducerChunk(ProducerId(id), chunk)),
        number().prop_map(|queue| RowKey::Queue(QueueId(queue))),
        id().prop_map(|id| RowKey::Session(SessionId(id))),
        at().prop_map(|(queue, offset)| RowKey::Runs(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::Lease(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::Parked(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::Deaths(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::ReadySpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::ReturnedSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::DelayedSpans(queue, offset)),
        (at(), number()).prop_map(|((queue, at), bucket)| RowKey::SettledSpans(queue, bucket, at)),
        at().prop_map(|(queue, offset)| RowKey::AloneSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::LeftSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::PrioritySpans(queue, offset)),
        (at(), number()).prop_map(|((queue, at), level)| RowKey::LevelSpans(queue, level, at)),
        number().prop_map(|id| RowKey::Exchange(ExchangeId(id))),
        (number(), number()).prop_map(|(id, number)| RowKey::Binding(ExchangeId(id), number)),
        (number(), number()).prop_map(|(queue, n)| RowKey::Attempt(QueueId(queue), n)),
        number().prop_map(|node| RowKey::Node(NodeId(node))),
        at().prop_map(|(queue, offset)| RowKey::ScheduledSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::ExpirySpans(queue, offset)),
        number().prop_map(|job| RowKey::Job(JobId(job))),
        number().prop_map(RowKey::Requests),
        number().prop_map(RowKey::Transactions),
        (number(), number()).prop_map(|(queue, n)| RowKey::WindowIds(QueueId(queue), n)),
        at().prop_map(|(queue, offset)| RowKey::UntilDoneIds(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::KeySpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::BodySizeSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::KeptKeySpans(queue, offset)),
        (at(), number()).prop_map(|((queue, at), level)| RowKey::AsideSpans(queue, level, at)),
        at().prop_map(|(queue, offset)| RowKey::FollowerSpans(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::Held(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::Statuses(queue, offset)),
        ("[a-b ü]{0,3}", name())
            .prop_map(|(namespace, name)| RowKey::Schedule(ScheduleName::new(&namespace, &name))),
        at().prop_map(|(queue, offset)| RowKey::FailureSpans(queue, offset)),
        any::<u32>().prop_map(|id| RowKey::Reason(ReasonId(id))),
        at().prop_map(|(queue, offset)| RowKey::KeptRuns(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::KeptDeaths(queue, offset)),
        at().prop_map(|(queue, offset)| RowKey::KeptExpirySpans(queue, offset)),
        name().prop_map(|name| RowKey::Labels(LabelsOf::Namespace(name))),
        number().prop_map(|id| RowKey::Labels(LabelsOf::Queue(QueueId(id)))),
        number().prop_map(|id| RowKey::Labels(LabelsOf::Exchange(ExchangeId(id)))),
        (number(), number())
            .prop_map(|(id, n)| RowKey::Labels(LabelsOf::Binding(ExchangeId(id), n))),
    ];
    let of_id = transactional::id().prop_map(|id| RowKey::Transactional(id.into()));
    prop_oneof![6 => others, 2 => kafka::row_key(), 1 => of_id, 1 => super::archive::row_key()]
        .boxed()
}

pub(super) fn reason() -> impl Strategy<Value = DeathReason> {
    prop_oneof![
        Just(DeathReason::Rejected),
        Just(DeathReason::MaxDeliveries),
        Just(DeathReason::Expired),
        Just(DeathReason::MaxLength),
    ]
}

/// Any row.
pub(crate) fn row() -> BoxedStrategy<Row> {
    let job = letters::job().prop_map(|job| Row::Job(Box::new(job)));
    prop_oneof![
        cluster_row().boxed(),
        exchange_row().boxed(),
        queue_row().boxed(),
        message_row().boxed(),
        job.boxed(),
        repeats::row(),
        labels::labels().prop_map(Row::Labels).boxed(),
        name().prop_map(Row::Reason).boxed(),
        prop_oneof![tls::row(), super::archive::row(), super::shards::row()].boxed(),
        policies::row(),
        users::row().boxed(),
        statuses::row(),
        schedules::row(),
        kafka::row(),
        transactional::row(),
    ]
    .boxed()
}

fn exchange_row() -> impl Strategy<Value = Row> {
    let numbers = any::<(Option<u64>, u64, Option<u64>)>();
    let to = prop_oneof![
        any::<u64>().prop_map(|id| RouteTarget::Queue(QueueId(id))),
        any::<u64>().prop_map(|id| RouteTarget::Exchange(ExchangeId(id))),
    ];
    prop_oneof![
        (name(), name(), exchange_settings(), numbers).prop_map(
            |(namespace, name, settings, (alternate, next_binding, created_at))| {
                Row::Exchange(ExchangeRow {
                    namespace,
                    name,
                    kind: settings.kind,
                    alternate_name: settings.alternate_exchange,
                    auto_delete: settings.auto_delete,
                    rabbitmq_rules: settings.rabbitmq_rules,
                    alternate: alternate.map(ExchangeId),
                    next_binding,
                    unroutable: next_binding / 3,
                    created_at: created_at.map(WallTime),
                })
            }
        ),
        (to, rule()).prop_map(|(to, rule)| Row::Binding(BindingRow { to, rule })),
    ]
}

fn cluster_row() -> impl Strategy<Value = Row> {
    let meta = any::<(
        (u64, u64, u64),
        u64,
        u32,
        Option<(u128, u64)>,
        u64,
        u64,
        u64,
    )>();
    let remembered = any::<(u64, u64)>().prop_map(|(digest, id)| Remembered {
        digest,
        message_id: MessageId(id),
    });
    let openers = vec(
        any::<(u128, u32)>().prop_map(|(id, n)| (ProducerId(id), n)),
        0..4,
    );
    let landmark = |(sequence, digest)| Landmark { sequence, digest };
    let landmarks = vec(any::<(u64, u64)>().prop_map(landmark), 0..4);
    let names = (name(), of(name()));
    prop_oneof![
        meta.prop_map(
            |((applied_index, lease, wall), digest, version, boot, queue, id, lost)| {
                Row::Meta(MetaRow {
                    applied_index,
                    lease_now: LeaseTime(lease),
                    wall_now: WallTime(wall),
                    digest,
                    version,
                    bootstrap: boot,
                    next_queue: QueueId(queue),
                    next_exchange: ExchangeId(id.max(1)),
                    next_job: JobId(queue.max(1)),
                    next_message_id: MessageId(id),
                    unroutable: lost,
                    last_user: UserId(lost / 5),
                    ancestors: Vec::from_iter(boot.map(|(cluster_id, seed)| {
                        ticketrail_core::Ancestor {
                            cluster_id,
                            next_message_id: MessageId(seed),
                            until: WallTime(lease),
                            next_epoch: version,
                        }
                    })),
                    sequence_losses: ticketrail_core::SequenceLosses {
                        forgotten_through: (id % 2 == 1).then_some(WallTime(lost)),
                        stream_deleted_at: (queue % 2 == 1).then_some(WallTime(id)),
                    },
                    reprieve: (lost % 2 == 1).then_some(ticketrail_core::row::Reprieve {
                        stored_from: WallTime(lost / 3),
                        until: WallTime(lost),
                    }),
                })
            }
        ),
        (any::<Option<u64>>(), users::quota().boxed()).prop_map(|(at, quota)| Row::Namespace(
            NamespaceRow {
                quota,
                created_at: at.map(WallTime),
                excess_bytes: 0,
            }
        )),
        any::<(u128, bool)>().prop_map(|(disk, retired)| {
            let disk = DiskId(disk);
            Row::Node(NodeRow { disk, retired })
        }),
        (names, openers, landmarks, any::<(u32, [u64; 4], bool)>()).prop_map(
            |((namespace, name), openers, landmarks, (epoch, numbers, rests))| {
                let [last_sequence, first_remembered, used_at, user] = numbers;
                Row::Producer(ProducerRow {
                    namespace,
                    name,
                    epoch,
                    openers,
                    last_sequence,
                    first_remembered,
                    used_at: WallTime(used_at),
                    landmarks,
                    rests,
                    user: UserId(user),
                })
            }
        ),
        vec(remembered, 0..5).prop_map(Row::ProducerChunk),
    ]
}

/// A session's renewal, lapse and `Alone` state.
fn standing() -> impl Strategy<Value = (Option<Renewal>, Option<Lapse>, Alone)> {
    let renewal = any::<(u64, u64)>().prop_map(|(after, until)| Renewal {
        after: Fence(after),
        until: LeaseTime(until),
    });
    let lapse = any::<(u64, u64)>().prop_map(|(first, last)| Lapse {
        first_fence: Fence(first),
        last_fence: Fence(last),
    });
    let alone = prop_oneof![Just(Alone::No), Just(Alone::Waits), Just(Alone::Holds)];
    (of(renewal), of(lapse), alone)
}

fn queue_row() -> impl Strategy<Value = Row> {
    let session = any::<(
        u64,
        u32,
        Option<u64>,
        Option<u64>,
        Option<u64>,
        (Option<u64>, i32, bool),
    )>();
    let attempt_range = any::<(u64, u32, u64)>().prop_map(|(offset, count, fence)| AttemptRange {
        first_offset: Offset(offset),
        count,
        first_fence: Fence(fence),
    });
    let role = (of(streams::stream()), of(streams::cursor()));
    prop_oneof![
        (name(), name(), settings(), any::<[u64; 22]>(), role).prop_map(
            |(namespace, name, settings, numbers, (stream, cursor))| {
                Row::Queue(Box::new(QueueRow {
                    stream,
                    cursor,
                    ..queue(namespace, name, settings, numbers)
                }))
            }
        ),
        (session, owner(), standing(), client(), mode()).prop_map(
            |(
                (queue, prefetch, lease_ms, turn, grace, (prefetch_bytes, priority, left_in_order)),
                owner,
                (renewal, lapse, alone),
                client,
                mode,
            )| {
                Row::Session(SessionRow {
                    queue: QueueId(queue),
                    owner,
                    prefetch,
                    lease_ms,
                    turn,
                    grace_until: grace.map(LeaseTime),
                    renewal,
                    lapse,
                    alone,
                    prefetch_bytes,
                    priority,
                    client,
                    left_in_order,
                    key_prefetch: prefetch % 3,
                    user: UserId(queue / 3),
                    mode,
                    named: client.map(|name| Named {
                        name: name.to_string().into(),
                        seen_at: LeaseTime(queue / 5),
                    }),
                })
            }
        ),
        (
            vec(any::<u8>(), 0..130),
            any::<(u64, u64)>(),
            vec(attempt_range, 0..4),
            client(),
        )
            .prop_map(|(id, (answered_at, held_until), leases, client)| {
                Row::Attempt(AttemptRow {
                    id,
                    answered_at: LeaseTime(answered_at),
                    held_until: LeaseTime(held_until),
                    client,
                    leases,
                })
            }),
    ]
}

fn queue(namespace: String, name: String, settings: QueueSettings, n: [u64; 22]) -> QueueRow {
    let counters = Counters {
        published: n[0],
        published_bytes: n[1],
        dead_lettered_in: n[2],
        granted: n[3],
        redelivered: n[4],
        leases_expired: n[5],
        acknowledged: n[6],
        dead_lettered_out: n[7],
        expired: n[8],
        dropped: n[9],
        purged: n[10],
        redriven_in: n[16],
        moved: n[17],
        cut: n[18],
        replayed: n[19],
        skipped: n[20],
        deduplicated: n[21],
        compacted: n[21].rotate_left(32),
    };
    QueueRow {
        namespace,
        name,
        revision: n[11],
        policy: n[7].is_multiple_of(2).then(|| AppliedPolicy {
            name: n[8].to_string(),
            own_settings: settings.clone(),
        }),
        settings,
        counters,
        next_offset: Offset(n[12]),
        next_fence: Fence(n[13]),
        next_turn: n[14],
        next_attempt: n[15],
        abandoned_at: Some(LeaseTime(n[16])).filter(|time| time.0.is_multiple_of(3)),
        entrance: [None, Some(End::Left), Some(End::Right)][(n[3] % 3) as usize],
        expires: n[4].is_multiple_of(2),
        last_delayed_with_key: n[5].is_multiple_of(2).then_some(Offset(n[6])),
        alone_next: n[1].is_multiple_of(2),
        is_handing_out: n[1].is_multiple_of(3),
        kept_free_until: Some(LeaseTime(n[2])).filter(|time| time.0.is_multiple_of(3)),
        active: Some(SessionId(n[3].into())).filter(|id| id.0.is_multiple_of(3)),
        allowance: n[4].is_multiple_of(2).then_some(Allowance {
            at: LeaseTime(n[5]),
            left: n[6],
            until: Some(LeaseTime(n[7])).filter(|time| time.0.is_multiple_of(3)),
        }),
        created_at: Some(WallTime(n[0])).filter(|time| time.0 % 2 == 0),
        exclusive: Some(SessionId(n[8].into())).filter(|id| id.0.is_multiple_of(3)),
        unused_at: Some(LeaseTime(n[9])).filter(|time| time.0.is_multiple_of(3)),
        stream: None,
        cursor: None,
        declarations: Vec::new(),
    }
}

fn run() -> impl Strategy<Value = Run> {
    any::<((u32, u64), (u64, u32, u32), (u64, u64, bool))>().prop_map(
        |((count, id), (index, place, item), (published_at, bytes, shared))| Run {
            count,
            first_message_id: MessageId(id),
            body: BodyRef {
                position: Position { index, place },
                item,
            },
            published_at: WallTime(published_at),
            bytes,
            shared,
        },
    )
}

/// Columns that may be left out get values or none at all.
fn runs() -> impl Strategy<Value = Row> {
    let series = (run(), 1..=u32::MAX, any::<(u64, u32, bool)>()).prop_map(
        |(run, runs, (id_step, place_step, alone))| {
            if alone {
                return RunSeries::one(run);
            }
            RunSeries {
                first: run,
                runs,
                id_step,
                place_step,
            }
        },
    );
    vec(series, 0..5).prop_map(Row::Runs)
}

fn message_row() -> impl Strategy<Value = Row> {
    let lease = any::<(u32, u64, Option<u128>, (u64, u64), u32)>();
    let route = || {
        (name(), name()).prop_map(|(exchange, routing_key)| {
            Box::new(Route {
                exchange,
                routing_key,
            })
        })
    };
    let death = (
        name(),
        reason(),
        name(),
        any::<(u64, u64, u64, Option<u64>)>(),
        (of(route()), of(route())).boxed(),
    )
        .prop_map(
            |(queue, reason, routing_key, (count, first, last, offset), routes)| Death {
                queue,
                reason,
                count,
                first_time: WallTime(first),
                last_time: WallTime(last),
                routing_key,
                offset: offset.map(Offset),
                arrived_by: routes.0,
                left_by: routes.1,
            },
        );
    prop_oneof![
        runs(),
        vec((any::<u8>(), 1..=u64::MAX, any::<u64>()), 0..4).prop_map(|spans| {
            let span = |(at, count, value)| StoredSpan { at, count, value };
            Row::Spans(spans.into_iter().map(span).collect())
        }),
        lease.prop_map(|(count, fence, session, times, delivery_count)| {
            let (deadline, granted_at) = times;
            Row::Lease(LeaseRow {
                count,
                first_fence: Fence(fence),
                session: session.map(SessionId),
                deadline: LeaseTime(deadline),
                delivery_count,
                was_released: fence.is_multiple_of(2),
                reservation: match fence % 3 {
                    0 => Reservation::None,
                    1 => Reservation::Reserved,
                    _ => Reservation::Overdue,
                },
                granted_at: LeaseTime(granted_at),
                was_deferred: false,
            })
        }),
        (reason(), any::<u64>()).prop_map(|(reason, at)| Row::Parked(ParkedRow {
            reason,
            at: WallTime(at),
            expendable: Default::default(),
        })),
        (
            vec(death, 0..4),
            vec(any::<u64>(), 0..4),
            any::<Option<u64>>()
        )
            .prop_map(|(deaths, round, redriven_by)| {
                Row::Deaths(History {
                    deaths,
                    round: round.into_iter().map(QueueId).collect(),
                    redriven_by: redriven_by.map(JobId),
                })
            }),
    ]
}

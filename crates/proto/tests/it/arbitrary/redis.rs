//! Any command for lists and for named consumers.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::labels::labels;
use super::{name, publish};

pub(super) fn place() -> BoxedStrategy<TimedOffset> {
    let place = |(time, offset)| TimedOffset {
        time: WallTime(time),
        offset: Offset(offset),
    };
    let ends = proptest::sample::select(vec![(0, 0), (u64::MAX, u64::MAX)]);
    prop_oneof![ends, any::<(u64, u64)>()]
        .prop_map(place)
        .boxed()
}

fn end() -> impl Strategy<Value = End> {
    prop_oneof![Just(End::Left), Just(End::Right)]
}

/// A push and the messages that it holds.
pub(crate) fn push() -> BoxedStrategy<(Command, Vec<Vec<u8>>)> {
    let parts = (
        of(name()),
        of(end()),
        of(labels()),
        any::<bool>(),
        publish().boxed(),
    );
    let push = parts.prop_map(
        |(queue, end, create, only_if_filled, (publish, messages))| {
            let usual = publish.runs.first().map(|run| run.routing_key.clone());
            let queue = queue.or(usual).unwrap_or_default();
            (
                Command::Push(Push {
                    queue,
                    end,
                    create,
                    only_if_filled,
                    publish,
                }),
                messages,
            )
        },
    );
    push.boxed()
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    let to = (name(), end(), any::<bool>()).prop_map(|(queue, end, create)| PopTarget {
        queue,
        end,
        create,
    });
    let keep = prop_oneof![
        any::<u64>().prop_map(Keep::Newest),
        place().prop_map(Keep::From)
    ];
    let limit = prop_oneof![Just(0), Just(u64::MAX), any::<u64>()];
    let when = any::<[bool; 3]>().prop_map(|[unset, later, sooner]| ExpireWhen {
        unset,
        later,
        sooner,
    });
    let fetched = of(vec(any::<u64>().prop_map(MessageId), 0..3));
    prop_oneof![
        (
            name(),
            vec(name(), 0..3),
            end(),
            any::<u32>(),
            of(to),
            fetched
        )
            .prop_map(|(namespace, queues, end, count, to, fetched)| {
                Command::Pop(Pop {
                    namespace,
                    queues,
                    end,
                    count,
                    to,
                    fetched,
                })
            }),
        (name(), name(), any::<[i64; 2]>()).prop_map(|(namespace, queue, [start, stop])| {
            Command::TrimList(TrimList {
                namespace,
                queue,
                start,
                stop,
            })
        }),
        (name(), any::<u32>())
            .prop_map(|(namespace, count)| Command::Together(Together { namespace, count })),
        (name(), name(), keep, limit).prop_map(|(namespace, stream, keep, limit)| {
            Command::TrimStream(TrimStream {
                namespace,
                stream,
                keep,
                limit,
            })
        }),
        (name(), name(), vec(place(), 0..4)).prop_map(|(namespace, stream, messages)| {
            Command::DeleteFromStream(DeleteFromStream {
                namespace,
                stream,
                messages,
            })
        }),
        (name(), name(), any::<Option<u64>>(), when).prop_map(
            |(namespace, queue, after_ms, when)| {
                Command::Expire(Expire {
                    namespace,
                    queue,
                    after_ms,
                    when,
                })
            }
        ),
        ([name(), name(), name(), name()], action()).prop_map(
            |([namespace, stream, group, consumer], action)| {
                Command::AsConsumer(AsConsumer {
                    namespace,
                    stream,
                    group,
                    consumer,
                    action,
                })
            }
        ),
        ([name(), name(), name()], vec(place(), 0..40)).prop_map(
            |([namespace, stream, group], messages)| {
                Command::AcknowledgePending(AcknowledgePending {
                    namespace,
                    stream,
                    group,
                    messages,
                })
            }
        ),
    ]
}

fn action() -> BoxedStrategy<ConsumerAction> {
    let count = || prop_oneof![Just(0), any::<u32>()];
    let among = prop_oneof![
        vec(place(), 0..4).prop_map(Among::Messages),
        (place(), count()).prop_map(|(from, count)| Among::From { from, count }),
    ];
    let deliveries = prop_oneof![
        Just(Deliveries::OneMore),
        Just(Deliveries::Same),
        count().prop_map(Deliveries::Exactly)
    ];
    prop_oneof![
        Just(ConsumerAction::Join),
        Just(ConsumerAction::Leave),
        (count(), any::<bool>())
            .prop_map(|(count, acknowledge)| ConsumerAction::Read { count, acknowledge }),
        (place(), count()).prop_map(|(from, count)| ConsumerAction::Reread { from, count }),
        (among, any::<[u64; 2]>(), deliveries).prop_map(
            |(among, [idle_ms_min, idle_ms], deliveries)| {
                ConsumerAction::Claim(Claim {
                    among,
                    idle_ms_min,
                    idle_ms,
                    deliveries,
                })
            }
        ),
    ]
    .boxed()
}

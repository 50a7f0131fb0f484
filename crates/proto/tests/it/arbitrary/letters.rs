//! Any work on dead letters, and on messages that somebody chose one by one.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::name;
use super::settings::{dead_letter, rate};

pub(super) fn message_at() -> impl Strategy<Value = MessageAt> {
    any::<(u64, u64, u64)>().prop_map(|(queue, offset, message)| MessageAt {
        queue: QueueId(queue),
        offset: Offset(offset),
        message: MessageId(message),
    })
}

fn letters() -> BoxedStrategy<Vec<Letter>> {
    let headers = vec((name(), vec(any::<u8>(), 0..9)), 0..3);
    let letter = (message_at(), name(), headers).prop_map(|(at, routing_key, headers)| Letter {
        at,
        routing_key,
        headers,
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    });
    vec(letter, 0..4).boxed()
}

fn task() -> BoxedStrategy<JobTask> {
    prop_oneof![
        of(dead_letter()).prop_map(|to| JobTask::Redrive { to }),
        Just(JobTask::Delete),
        any::<u64>().prop_map(|job| JobTask::Undo { job: JobId(job) }),
    ]
    .boxed()
}

fn place() -> impl Strategy<Value = JobPlace> {
    any::<(u64, u64)>().prop_map(|(queue, offset)| JobPlace {
        queue: QueueId(queue),
        offset: Offset(offset),
    })
}

fn change() -> impl Strategy<Value = JobChange> {
    prop_oneof![
        Just(JobChange::Pause),
        Just(JobChange::Resume),
        Just(JobChange::Cancel),
    ]
}

fn holder() -> impl Strategy<Value = Holder> {
    prop_oneof![
        any::<u128>().prop_map(|id| Holder::Session(SessionId(id))),
        vec(any::<u8>(), 0..130).prop_map(Holder::Attempt),
    ]
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    let names = || (name(), name());
    let named = message_at().prop_map(|at| MessageRef {
        offset: at.offset,
        message: at.message,
    });
    let filter = vec(any::<u8>(), 0..40);
    prop_oneof![
        letters().prop_map(|letters| Command::ForwardDeadLetters(ForwardDeadLetters { letters })),
        (names(), task(), filter, of(rate())).prop_map(
            |((namespace, queue), task, filter, rate)| {
                Command::StartJob(StartJob {
                    namespace,
                    queue,
                    task,
                    filter,
                    rate,
                })
            }
        ),
        (any::<u64>(), place(), of(place()), letters()).prop_map(|(job, from, to, letters)| {
            Command::AdvanceJob(AdvanceJob {
                job: JobId(job),
                from,
                to,
                letters,
            })
        }),
        (name(), any::<u64>(), change()).prop_map(|(namespace, job, change)| {
            Command::ChangeJob(ChangeJob {
                namespace,
                job: JobId(job),
                change,
            })
        }),
        (name(), of(name()), vec(any::<u64>(), 0..5)).prop_map(|(namespace, queue, ids)| {
            Command::CancelDelayed(CancelDelayed {
                namespace,
                queue,
                messages: ids.into_iter().map(MessageId).collect(),
            })
        }),
        (names(), vec(named, 0..5), of(name())).prop_map(
            |((namespace, queue), messages, to_queue)| {
                Command::RemoveMessages(RemoveMessages {
                    namespace,
                    queue,
                    messages,
                    to_queue,
                })
            }
        ),
        (names(), any::<(u64, u32, Option<u64>)>()).prop_map(
            |((namespace, queue), (first, count, raised_from_ms))| {
                Command::RetimeMessages(RetimeMessages {
                    namespace,
                    queue,
                    first: Offset(first),
                    count,
                    raised_from_ms,
                })
            }
        ),
        super::settle().prop_map(Command::Reserve),
        (names(), of(holder())).prop_map(|((namespace, queue), holder)| {
            Command::EndLeases(EndLeases {
                namespace,
                queue,
                holder,
            })
        }),
    ]
}

pub(super) fn job() -> impl Strategy<Value = JobRow> {
    let state = prop_oneof![
        Just(JobState::Running),
        Just(JobState::Paused),
        Just(JobState::Done),
        Just(JobState::Cancelled),
    ];
    let filter = vec(any::<u8>(), 0..40);
    (
        (name(), name(), of(name())),
        (task(), filter, of(rate()), state, place()),
        any::<([u64; 6], Option<u64>)>(),
    )
        .prop_map(
            |(names, work, ([queue, begin, end, moved, left, at], ended_at))| {
                let (namespace, queue_name, waits_for) = names;
                let (task, filter, rate, state, next) = work;
                JobRow {
                    namespace,
                    queue: QueueId(queue),
                    queue_name,
                    task,
                    filter,
                    rate,
                    state,
                    next,
                    begin: Offset(begin),
                    end: Offset(end),
                    moved,
                    left,
                    waits_for,
                    created_at: WallTime(at),
                    ended_at: ended_at.map(WallTime),
                }
            },
        )
}

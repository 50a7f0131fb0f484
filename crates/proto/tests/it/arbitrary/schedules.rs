//! Any command or row of a schedule.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use proptest::sample::select;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::statuses::place;
use super::{name, publish};

/// A command that publishes a schedule's message, and the messages that it holds.
pub(crate) fn scheduled() -> BoxedStrategy<(Command, Vec<Vec<u8>>)> {
    let parts = (
        schedule(),
        any::<u64>(),
        of((time(), of(time()))),
        publish().boxed(),
    );
    let command = parts.prop_map(|(schedule, revision, times, (publish, messages))| {
        let publish = Box::new(publish);
        let command = match times {
            None => Command::RunSchedule(RunSchedule {
                schedule,
                revision,
                publish,
            }),
            Some((due, next)) => {
                let step = ScheduleStep::Publish(publish);
                Command::AdvanceSchedule(AdvanceSchedule {
                    schedule,
                    revision,
                    due,
                    step,
                    next,
                })
            }
        };
        (command, messages)
    });
    command.boxed()
}

#[rustfmt::skip]
pub(super) fn command() -> BoxedStrategy<Command> {
    let skip = (any::<u64>(), time(), any::<bool>()).prop_map(|(count, last, paused)| ScheduleStep::Skip { count, last, paused });
    prop_oneof![
        (schedule(), settings(), time())
            .prop_map(|(schedule, settings, first)| Command::CreateSchedule(CreateSchedule { schedule, settings, first })),
        (schedule(), settings(), time(), any::<Option<u64>>())
            .prop_map(|(schedule, settings, first, revision)| Command::UpdateSchedule(UpdateSchedule { schedule, settings, first, revision })),
        (schedule(), any::<bool>()).prop_map(|(schedule, paused)| Command::PauseSchedule(PauseSchedule { schedule, paused })),
        schedule().prop_map(|schedule| Command::DeleteSchedule(DeleteSchedule { schedule })),
        (schedule(), any::<u64>(), time(), skip, of(time()))
            .prop_map(|(schedule, revision, due, step, next)| Command::AdvanceSchedule(AdvanceSchedule { schedule, revision, due, step, next })),
    ]
    .boxed()
}

pub(super) fn row() -> BoxedStrategy<Row> {
    use SkipReason::*;
    let reasons = vec![
        Missed,
        Paused,
        Overlap,
        TargetMissing,
        Unroutable,
        QueueFull,
        QuotaFull,
        Refused,
        PreviousFailing,
    ];
    let outcome = prop_oneof![
        any::<u64>().prop_map(|id| OccurrenceOutcome::Published(MessageId(id))),
        any::<u64>().prop_map(|id| OccurrenceOutcome::Manual(MessageId(id))),
        select(reasons).prop_map(OccurrenceOutcome::Skipped),
    ];
    let record =
        (time(), time(), any::<u64>(), outcome).prop_map(|(first, last, count, outcome)| {
            Occurrences {
                first,
                last,
                count,
                outcome,
            }
        });
    let times = (time(), of(time()), of(time()));
    let parts = (
        settings(),
        any::<(u64, bool, u64, u64)>(),
        times,
        vec(record, 0..4),
        vec(place(), 0..3),
    );
    let row = parts.prop_map(|(settings, numbers, times, history, previous)| {
        let (revision, paused, published, skipped) = numbers;
        let (created_at, resumed_at, next) = times;
        Row::Schedule(Box::new(ScheduleRow {
            settings: *settings,
            revision,
            created_at,
            paused,
            resumed_at,
            next,
            published,
            skipped,
            history,
            previous,
        }))
    });
    row.boxed()
}

fn time() -> impl Strategy<Value = WallTime> {
    any::<u64>().prop_map(WallTime)
}

fn schedule() -> BoxedStrategy<ScheduleName> {
    let names = (name(), name());
    names
        .prop_map(|(namespace, name)| ScheduleName::new(&namespace, &name))
        .boxed()
}

fn settings() -> BoxedStrategy<Box<ScheduleSettings>> {
    let recurrence = prop_oneof![
        (name(), name()).prop_map(|(expression, zone)| Recurrence::Cron { expression, zone }),
        any::<u64>().prop_map(|ms| Recurrence::Interval { ms }),
    ];
    let on_missed = select(vec![OnMissed::Once, OnMissed::Skip, OnMissed::All]);
    let parts = (
        recurrence,
        name(),
        name(),
        vec(any::<u8>(), 0..40),
        on_missed,
        any::<bool>(),
    );
    let settings = parts.prop_map(
        |(recurrence, exchange, routing_key, message, on_missed, skip_overlapping)| {
            Box::new(ScheduleSettings {
                recurrence,
                exchange,
                routing_key,
                message: message.into(),
                on_missed,
                skip_overlapping,
            })
        },
    );
    settings.boxed()
}

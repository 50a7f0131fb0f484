//! Results, progress, cancellations and schedules with any values in any field.

use ticketrail_core::command::*;
use ticketrail_core::{
    Fence, MessageId, Offset, OnMissed, Progress, QueueId, Recurrence, ScheduleName,
    ScheduleSettings, UserId, WallTime, limits,
};

use super::super::dice::Dice;
use super::wild::{coin, name, number, publish, settle, small};
use super::wild_streams::likely;

/// Gives publishes a publisher, and may add a command.
pub(super) fn add_to(dice: &mut Dice, commands: &mut Vec<Command>) {
    for command in commands.iter_mut() {
        if let Command::Publish(publish) = command {
            publish.publisher = UserId(number(dice));
        }
    }
    commands.extend(dice.maybe(2, command));
}

/// Tiny ones are not allowed.
pub(super) fn seconds_or_any(dice: &mut Dice) -> u64 {
    dice.maybe(2, number).unwrap_or(limits::KEEP_RESULTS_MS_MIN)
}

fn command(dice: &mut Dice) -> Command {
    let schedule = ScheduleName::new(&likely(dice, "default"), &likely(dice, "a"));
    let (queue, offset) = (QueueId(number(dice)), Offset(number(dice)));
    let (time, revision) = (WallTime(number(dice)), number(dice));
    match dice.below(10) {
        0 => {
            let (mut settle, bytes) = (settle(dice), small(dice));
            if !dice.one_in(4) {
                settle.ranges.truncate(1);
                settle.ranges.iter_mut().for_each(|range| range.count = 1);
            }
            Command::SettleWithOutput(SettleWithOutput {
                settle,
                bytes,
                result_dropped: revision % 2 == 1,
            })
        }
        1 => Command::ReportProgress(ReportProgress {
            queue,
            offset,
            fence: Fence(number(dice)),
            progress: Progress {
                millionths: dice.maybe(2, small),
                note: dice.maybe(2, name).map(Into::into),
            },
        }),
        2 => {
            let message = MessageId(number(dice));
            let at = MessageAt {
                queue,
                offset,
                message,
            };
            Command::CancelMessage(CancelMessage { at })
        }
        3 | 4 => Command::CreateSchedule(CreateSchedule {
            schedule,
            settings: settings(dice),
            first: time,
        }),
        5 => Command::UpdateSchedule(UpdateSchedule {
            schedule,
            settings: settings(dice),
            first: time,
            revision: coin(dice).then_some(revision),
        }),
        6 => {
            let paused = coin(dice);
            Command::PauseSchedule(PauseSchedule { schedule, paused })
        }
        7 => Command::DeleteSchedule(DeleteSchedule { schedule }),
        8 => Command::RunSchedule(RunSchedule {
            schedule,
            revision,
            publish: Box::new(publish(dice)),
        }),
        _ => Command::AdvanceSchedule(AdvanceSchedule {
            schedule,
            revision,
            due: time,
            step: match coin(dice) {
                true => ScheduleStep::Publish(Box::new(publish(dice))),
                false => ScheduleStep::Skip {
                    count: number(dice),
                    last: WallTime(number(dice)),
                    paused: coin(dice),
                },
            },
            next: dice.maybe(2, number).map(WallTime),
        }),
    }
}

fn settings(dice: &mut Dice) -> Box<ScheduleSettings> {
    Box::new(ScheduleSettings {
        recurrence: match coin(dice) {
            true => Recurrence::Cron {
                expression: name(dice),
                zone: name(dice),
            },
            false => Recurrence::Interval {
                ms: seconds_or_any(dice),
            },
        },
        exchange: likely(dice, ""),
        routing_key: name(dice),
        message: name(dice).into_bytes().into(),
        on_missed: *dice.pick(&[OnMissed::Once, OnMissed::Skip, OnMissed::All]),
        skip_overlapping: coin(dice),
    })
}

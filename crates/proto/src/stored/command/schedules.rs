//! The stored forms of the commands of schedules.

use bytes::Bytes;
use ticketrail_core::command::{
    AdvanceSchedule, CreateSchedule, DeleteSchedule, PauseSchedule, RunSchedule, ScheduleStep,
    UpdateSchedule,
};
use ticketrail_core::{ScheduleName, WallTime};

use super::publish::{publish, publish_from};
use crate::store;
use crate::store::advance_schedule::Step;
use crate::stored::error::{DecodeError, required};
use crate::stored::field::{Decoded, Field, convert};

convert! {
    struct ScheduleName => store::ScheduleName as "ScheduleName" { namespace, name }
    struct CreateSchedule => store::CreateSchedule { schedule, settings, first => first_ms }
    struct UpdateSchedule => store::UpdateSchedule {
        schedule, settings, first => first_ms, revision,
    }
    struct PauseSchedule => store::PauseSchedule { schedule, paused }
    struct DeleteSchedule => store::DeleteSchedule { schedule }
}

pub(super) fn advance(command: &AdvanceSchedule, messages: &[Bytes]) -> store::AdvanceSchedule {
    let step = match &command.step {
        ScheduleStep::Publish(one) => Step::Publish(publish(one, messages)),
        &ScheduleStep::Skip {
            count,
            last,
            paused,
        } => Step::Skip(store::SkipOccurrences {
            count,
            last_ms: last.0,
            paused,
        }),
    };
    store::AdvanceSchedule {
        schedule: command.schedule.to_stored(),
        revision: command.revision,
        due_ms: command.due.0,
        step: Some(step),
        next_ms: command.next.map(|time| time.0),
    }
}

pub(super) fn advance_from(stored: store::AdvanceSchedule) -> Result<AdvanceSchedule, DecodeError> {
    let step = match required(stored.step, "AdvanceSchedule.step")? {
        Step::Publish(one) => ScheduleStep::Publish(Box::new(publish_from(one)?)),
        Step::Skip(skip) => ScheduleStep::Skip {
            count: skip.count,
            last: WallTime(skip.last_ms),
            paused: skip.paused,
        },
    };
    Ok(AdvanceSchedule {
        schedule: Field::from_stored(stored.schedule, "ScheduleName")?,
        revision: stored.revision,
        due: WallTime(stored.due_ms),
        step,
        next: stored.next_ms.map(WallTime),
    })
}

pub(super) fn run(command: &RunSchedule, messages: &[Bytes]) -> store::RunSchedule {
    store::RunSchedule {
        schedule: command.schedule.to_stored(),
        revision: command.revision,
        publish: Some(publish(&command.publish, messages)),
    }
}

pub(super) fn run_from(stored: store::RunSchedule) -> Result<RunSchedule, DecodeError> {
    let one = required(stored.publish, "RunSchedule.publish")?;
    Ok(RunSchedule {
        schedule: Field::from_stored(stored.schedule, "ScheduleName")?,
        revision: stored.revision,
        publish: Box::new(publish_from(one)?),
    })
}

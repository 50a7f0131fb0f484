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
use crate::stored::schedule::{settings, settings_from};

pub(super) fn create(command: &CreateSchedule) -> store::CreateSchedule {
    store::CreateSchedule {
        schedule: Some(name(&command.schedule)),
        settings: Some(settings(&command.settings)),
        first_ms: command.first.0,
    }
}

pub(super) fn create_from(stored: store::CreateSchedule) -> Result<CreateSchedule, DecodeError> {
    Ok(CreateSchedule {
        schedule: name_from(stored.schedule)?,
        settings: Box::new(settings_from(stored.settings)?),
        first: WallTime(stored.first_ms),
    })
}

pub(super) fn update(command: &UpdateSchedule) -> store::UpdateSchedule {
    store::UpdateSchedule {
        schedule: Some(name(&command.schedule)),
        settings: Some(settings(&command.settings)),
        first_ms: command.first.0,
        revision: command.revision,
    }
}

pub(super) fn update_from(stored: store::UpdateSchedule) -> Result<UpdateSchedule, DecodeError> {
    Ok(UpdateSchedule {
        schedule: name_from(stored.schedule)?,
        settings: Box::new(settings_from(stored.settings)?),
        first: WallTime(stored.first_ms),
        revision: stored.revision,
    })
}

pub(super) fn pause(command: &PauseSchedule) -> store::PauseSchedule {
    store::PauseSchedule {
        schedule: Some(name(&command.schedule)),
        paused: command.paused,
    }
}

pub(super) fn pause_from(stored: store::PauseSchedule) -> Result<PauseSchedule, DecodeError> {
    Ok(PauseSchedule {
        schedule: name_from(stored.schedule)?,
        paused: stored.paused,
    })
}

pub(super) fn delete(command: &DeleteSchedule) -> store::DeleteSchedule {
    let schedule = Some(name(&command.schedule));
    store::DeleteSchedule { schedule }
}

pub(super) fn delete_from(stored: store::DeleteSchedule) -> Result<DeleteSchedule, DecodeError> {
    let schedule = name_from(stored.schedule)?;
    Ok(DeleteSchedule { schedule })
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
        schedule: Some(name(&command.schedule)),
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
        schedule: name_from(stored.schedule)?,
        revision: stored.revision,
        due: WallTime(stored.due_ms),
        step,
        next: stored.next_ms.map(WallTime),
    })
}

pub(super) fn run(command: &RunSchedule, messages: &[Bytes]) -> store::RunSchedule {
    store::RunSchedule {
        schedule: Some(name(&command.schedule)),
        revision: command.revision,
        publish: Some(publish(&command.publish, messages)),
    }
}

pub(super) fn run_from(stored: store::RunSchedule) -> Result<RunSchedule, DecodeError> {
    let one = required(stored.publish, "RunSchedule.publish")?;
    Ok(RunSchedule {
        schedule: name_from(stored.schedule)?,
        revision: stored.revision,
        publish: Box::new(publish_from(one)?),
    })
}

fn name(schedule: &ScheduleName) -> store::ScheduleName {
    store::ScheduleName {
        namespace: (*schedule.namespace).to_owned(),
        name: (*schedule.name).to_owned(),
    }
}

fn name_from(stored: Option<store::ScheduleName>) -> Result<ScheduleName, DecodeError> {
    let stored = required(stored, "ScheduleName")?;
    Ok(ScheduleName::new(&stored.namespace, &stored.name))
}

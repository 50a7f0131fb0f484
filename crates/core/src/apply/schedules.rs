//! Creates, changes and deletes schedules. `occurrences.rs` publishes their messages. The tests are in `stories/schedules.rs`.

use alloc::boxed::Box;
use alloc::vec::Vec;

use super::{Answer, check, check_name};
use crate::command::{CreateSchedule, DeleteSchedule, PauseSchedule, UpdateSchedule};
use crate::data::cap::Cap;
use crate::data::limits::{
    DELAY_MS_MAX, INTERVAL_MS_MIN, NAME_BYTES_MAX, ROUTING_KEY_BYTES_MAX,
    SCHEDULE_MESSAGE_BYTES_MAX,
};
use crate::data::outcome::{Outcome, Rejection};
use crate::data::schedule::{Recurrence, ScheduleName, ScheduleRow, ScheduleSettings};
use crate::state::State;

impl State {
    pub(super) fn create_schedule(&mut self, index: u64, command: &CreateSchedule) -> Answer {
        let (name, settings) = (&command.schedule, &*command.settings);
        check_name("name", &name.name)?;
        self.find_namespace(&name.namespace)?;
        check_fields(settings)?;
        if let Some(row) = self.schedules.rows.get(name) {
            let (schedule, differs) = (name.clone(), row.settings.differences(settings));
            return match differs.is_empty() {
                true => Ok(unchanged(row)),
                false => Err(Rejection::ScheduleExists { schedule, differs }),
            };
        }
        self.check_target_and_size(name, settings, 0)?;
        self.check_share(Cap::Schedules, &name.namespace, 1)?;
        self.check_route_quota(&name.namespace)?;
        let row = ScheduleRow {
            settings: settings.clone(),
            revision: index,
            created_at: self.context.wall_now,
            paused: false,
            resumed_at: None,
            next: Some(command.first),
            published: 0,
            skipped: 0,
            history: Vec::new(),
            previous: Vec::new(),
        };
        self.schedules.put(name, Box::new(row));
        self.count_schedules(&name.namespace, 1);
        Ok(Outcome::Schedule {
            revision: index,
            changed: true,
        })
    }

    pub(super) fn update_schedule(&mut self, index: u64, command: &UpdateSchedule) -> Answer {
        let (name, settings) = (&command.schedule, &*command.settings);
        let row = self.schedule(name)?;
        let current = row.revision;
        if command.revision.is_some_and(|wanted| wanted != current) {
            return Err(Rejection::RevisionMismatch { current });
        }
        check_fields(settings)?;
        if row.settings == *settings {
            return Ok(unchanged(row));
        }
        self.check_target_and_size(name, settings, row.settings.message.len())?;
        let now = self.context.wall_now;
        let restarts = row.settings.recurrence != settings.recurrence
            && row.next.is_none_or(|next| next > now);
        if restarts && row.last_occurrence() >= Some(command.first) {
            return Err(Rejection::ScheduleElsewhere);
        }
        Ok(self.revise_schedule(name, index, |row| {
            if restarts {
                row.next = Some(command.first);
            }
            row.settings = settings.clone();
        }))
    }

    pub(super) fn pause_schedule(&mut self, index: u64, command: &PauseSchedule) -> Answer {
        let (row, now) = (self.schedule(&command.schedule)?, self.context.wall_now);
        if row.paused == command.paused {
            return Ok(unchanged(row));
        }
        Ok(self.revise_schedule(&command.schedule, index, |row| {
            row.paused = command.paused;
            if !row.paused {
                row.resumed_at = Some(now);
            }
        }))
    }

    pub(super) fn delete_schedule(&mut self, command: &DeleteSchedule) -> Answer {
        self.schedule(&command.schedule)?;
        self.schedules.take(&command.schedule);
        self.count_schedules(&command.schedule.namespace, -1);
        Ok(Outcome::Done)
    }

    /// Changes a schedule that exists.
    pub(super) fn change_schedule(
        &mut self,
        name: &ScheduleName,
        change: impl FnOnce(&mut ScheduleRow),
    ) {
        let Some(mut row) = self.schedules.take(name) else {
            return self.context.halt("a schedule is gone within its command");
        };
        change(&mut row);
        self.schedules.put(name, row);
    }

    /// Changes a schedule, and gives it a new revision.
    fn revise_schedule(
        &mut self,
        name: &ScheduleName,
        index: u64,
        change: impl FnOnce(&mut ScheduleRow),
    ) -> Outcome {
        let mut revision = index;
        self.change_schedule(name, |row| {
            change(row);
            revision = index.max(row.revision.saturating_add(1));
            row.revision = revision;
        });
        let changed = true;
        Outcome::Schedule { revision, changed }
    }

    /// Checks that the target exists, and that the message fits if it replaces one of `old_bytes`.
    fn check_target_and_size(
        &self,
        name: &ScheduleName,
        settings: &ScheduleSettings,
        old_bytes: usize,
    ) -> Result<(), Rejection> {
        if settings.exchange.is_empty() {
            let id = self.find_target(&name.namespace, &settings.routing_key)?;
            let is_stream = self.queues.get(&id).is_some_and(|queue| queue.is_stream());
            let (field, must) = ("settings.skip_overlapping", "not be set for a stream");
            check(!(is_stream && settings.skip_overlapping), field, must)?;
        } else {
            self.find_exchange(&name.namespace, &settings.exchange)?;
        }
        let growth = settings.message.len().saturating_sub(old_bytes);
        self.check_share(Cap::ScheduleBytes, &name.namespace, growth)
    }
}

fn unchanged(row: &ScheduleRow) -> Outcome {
    Outcome::Schedule {
        revision: row.revision,
        changed: false,
    }
}

fn check_fields(settings: &ScheduleSettings) -> Result<(), Rejection> {
    let is_short = |text: &str| (1..=NAME_BYTES_MAX).contains(&text.len());
    check(
        match &settings.recurrence {
            Recurrence::Cron { expression, zone } => is_short(expression) && is_short(zone),
            Recurrence::Interval { ms } => (INTERVAL_MS_MIN..=DELAY_MS_MAX).contains(ms),
        },
        "settings.recurrence",
        "be an expression and a zone of 1 to 255 bytes, or an interval of 1 s to 1 year",
    )?;
    check(
        settings.routing_key.len() <= ROUTING_KEY_BYTES_MAX,
        "settings.routing_key",
        "be up to 255 bytes",
    )?;
    check(
        settings.message.len() <= SCHEDULE_MESSAGE_BYTES_MAX,
        "settings.message",
        "be up to 64 KiB",
    )
}

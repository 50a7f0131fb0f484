//! Schedules: one row each, and the steps with which a leader passes their occurrences.

use ticketrail_core::command::{
    AdvanceSchedule, CreateSchedule, DeleteSchedule, PauseSchedule, Publish, RunSchedule,
    ScheduleStep, UpdateSchedule,
};
use ticketrail_core::version::RELEASE_0_5_0;
use ticketrail_core::{
    MessageId, MovedTo, OccurrenceOutcome, Occurrences, Outcome, Position, Recurrence, Rejection,
    ScheduleName, ScheduleRow, ScheduleSettings, SkipReason, limits,
};

use super::queues::check_name;
use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn create_schedule(&mut self, index: u64, c: &CreateSchedule) -> Answer {
        check_name("name", &c.schedule.name)?;
        self.need_namespace(&c.schedule.namespace)?;
        check_settings(&c.settings)?;
        if let Some(row) = self.schedules.get(&c.schedule) {
            if row.settings == *c.settings {
                return Ok(answer(row, false));
            }
            return Err(Rejection::ScheduleExists {
                schedule: c.schedule.clone(),
                differs: row.settings.differences(&c.settings),
            });
        }
        self.check_schedule_target(&c.schedule, &c.settings)?;
        self.check_one_more_route(&c.schedule.namespace)?;
        let row = ScheduleRow {
            settings: (*c.settings).clone(),
            revision: index,
            created_at: self.wall_now,
            paused: false,
            resumed_at: None,
            next: Some(c.first),
            published: 0,
            skipped: 0,
            history: Vec::new(),
            previous: Vec::new(),
        };
        let row = self.schedules.entry(c.schedule.clone()).or_insert(row);
        Ok(answer(row, true))
    }

    pub(super) fn update_schedule(&mut self, index: u64, c: &UpdateSchedule) -> Answer {
        let mut row = self.need_schedule(&c.schedule)?;
        check_revision(&row, c.revision.unwrap_or(row.revision))?;
        check_settings(&c.settings)?;
        if row.settings == *c.settings {
            return Ok(answer(&row, false));
        }
        self.check_schedule_target(&c.schedule, &c.settings)?;
        let is_due = row.next.is_some_and(|next| next <= self.wall_now);
        if row.settings.recurrence != c.settings.recurrence && !is_due {
            let mut occurrences = row.history.iter();
            let latest =
                occurrences.rfind(|it| !matches!(it.outcome, OccurrenceOutcome::Manual(_)));
            if latest.is_some_and(|latest| c.first <= latest.last) {
                return Err(Rejection::ScheduleElsewhere);
            }
            self.reached("schedule begins anew");
            row.next = Some(c.first);
        }
        row.settings = (*c.settings).clone();
        Ok(self.revise_schedule(&c.schedule, row, index))
    }

    pub(super) fn pause_schedule(&mut self, index: u64, c: &PauseSchedule) -> Answer {
        let mut row = self.need_schedule(&c.schedule)?;
        if row.paused == c.paused {
            return Ok(answer(&row, false));
        }
        row.paused = c.paused;
        if !c.paused {
            row.resumed_at = Some(self.wall_now);
        }
        Ok(self.revise_schedule(&c.schedule, row, index))
    }

    pub(super) fn delete_schedule(&mut self, c: &DeleteSchedule) -> Answer {
        self.need_schedule(&c.schedule)?;
        self.schedules.remove(&c.schedule);
        Ok(Outcome::Done)
    }

    pub(super) fn advance_schedule(&mut self, position: Position, c: &AdvanceSchedule) -> Answer {
        let mut row = self.need_schedule(&c.schedule)?;
        let (first, (count, last)) = match c.step {
            ScheduleStep::Publish(_) => (c.due, (1, c.due)),
            ScheduleStep::Skip { count, last, .. } => (c.due, (count, last)),
        };
        let is_next = row.revision == c.revision && !row.paused && row.next == Some(first);
        if !is_next || last > self.wall_now {
            return Err(Rejection::ScheduleElsewhere);
        }
        if count == 0 || last < first {
            return Err(invalid("step"));
        }
        if let ScheduleStep::Publish(publish) = &c.step {
            self.check_scheduled_publish(&c.schedule, publish)?;
            if publish.request.is_some() {
                return Err(invalid("publish.request"));
            }
        }
        if c.next.is_some_and(|next| next <= last) {
            return Err(invalid("next"));
        }
        let overlaps = row.previous.iter().any(|at| {
            let message = self
                .queues
                .get(&at.queue)
                .and_then(|q| q.message(at.offset));
            row.settings.skip_overlapping && message.is_some_and(|m| !m.is_parked())
        });
        let fails =
            self.version >= RELEASE_0_5_0 && row.previous.iter().any(|at| self.is_stuck(*at));
        let published = match &c.step {
            ScheduleStep::Skip { paused: true, .. } => Err(SkipReason::Paused),
            ScheduleStep::Skip { .. } => Err(SkipReason::Missed),
            ScheduleStep::Publish(_) if overlaps && fails => Err(SkipReason::PreviousFailing),
            ScheduleStep::Publish(_) if overlaps => Err(SkipReason::Overlap),
            ScheduleStep::Publish(publish) => stored(&self.publish_checked(position, publish)?),
        };
        let outcome = match published {
            Ok(id) => {
                (row.published, row.previous) = (row.published + 1, self.copies_of(id));
                OccurrenceOutcome::Published(id)
            }
            Err(reason) => {
                row.skipped = row.skipped.saturating_add(count);
                OccurrenceOutcome::Skipped(reason)
            }
        };
        row.next = c.next;
        let record = Occurrences {
            first,
            last,
            count,
            outcome,
        };
        self.add_to_history(&c.schedule, row, record);
        Ok(Outcome::Advanced { count, outcome })
    }

    /// Whether a message is retried, or waits for a key that a parked message holds.
    fn is_stuck(&self, at: MovedTo) -> bool {
        let Some(queue) = self.queues.get(&at.queue) else {
            return false;
        };
        let is_held = |key| queue.line_of(key).first().is_some_and(|m| m.is_parked());
        let pending = queue.message(at.offset).filter(|m| !m.is_parked());
        pending.is_some_and(|m| m.failures.is_some() || m.key.is_some_and(is_held))
    }

    pub(super) fn run_schedule(&mut self, position: Position, c: &RunSchedule) -> Answer {
        let mut row = self.need_schedule(&c.schedule)?;
        check_revision(&row, c.revision)?;
        self.check_scheduled_publish(&c.schedule, &c.publish)?;
        let answer = self.publish_checked(position, &c.publish)?;
        if let Ok(id) = stored(&answer) {
            self.reached("schedule run by hand");
            row.previous = self.copies_of(id);
            let record = Occurrences {
                first: self.wall_now,
                last: self.wall_now,
                count: 1,
                outcome: OccurrenceOutcome::Manual(id),
            };
            self.add_to_history(&c.schedule, row, record);
        }
        Ok(answer)
    }

    pub(super) fn schedules_in(&self, namespace: &str) -> u64 {
        let names = self.schedules.keys();
        names.filter(|name| *name.namespace == *namespace).count() as u64
    }

    /// A copy of a schedule's row.
    fn need_schedule(&self, name: &ScheduleName) -> Result<ScheduleRow, Rejection> {
        self.need_namespace(&name.namespace)?;
        let (row, schedule) = (self.schedules.get(name).cloned(), name.clone());
        row.ok_or(Rejection::ScheduleNotFound { schedule })
    }

    fn revise_schedule(
        &mut self,
        name: &ScheduleName,
        mut row: ScheduleRow,
        index: u64,
    ) -> Outcome {
        row.revision = index.max(row.revision + 1);
        let answer = answer(&row, true);
        self.schedules.insert(name.clone(), row);
        answer
    }

    fn add_to_history(&mut self, name: &ScheduleName, mut row: ScheduleRow, new: Occurrences) {
        let is_skip = matches!(new.outcome, OccurrenceOutcome::Skipped(_));
        match row.history.last_mut() {
            Some(last) if is_skip && last.outcome == new.outcome => {
                (last.last, last.count) = (new.last, last.count.saturating_add(new.count));
            }
            _ => row.history.push(new),
        }
        if row.history.len() > limits::SCHEDULE_HISTORY_MAX {
            self.reached("oldest record of a schedule dropped");
            row.history.remove(0);
        }
        self.schedules.insert(name.clone(), row);
    }

    /// The first places of a message in work queues.
    fn copies_of(&self, id: MessageId) -> Vec<MovedTo> {
        let queues = self.queues.values().filter(|queue| queue.is_work_queue());
        let copies = queues.filter_map(|queue| {
            let offset = queue.messages.iter().find(|m| m.id == id)?.offset;
            let queue = queue.id;
            Some(MovedTo { queue, offset })
        });
        copies.take(limits::SCHEDULE_COPIES_MAX).collect()
    }

    fn check_schedule_target(
        &self,
        name: &ScheduleName,
        settings: &ScheduleSettings,
    ) -> Result<(), Rejection> {
        if !settings.exchange.is_empty() {
            return (self.need_exchange(&name.namespace, &settings.exchange)).map(drop);
        }
        let queue = self.need_target(&name.namespace, &settings.routing_key)?;
        match queue.stream.is_some() && settings.skip_overlapping {
            true => Err(invalid("settings.skip_overlapping")),
            false => Ok(()),
        }
    }

    fn check_scheduled_publish(&self, name: &ScheduleName, c: &Publish) -> Result<(), Rejection> {
        let is_one = c.runs.len() == 1 && c.runs[0].count == 1 && c.runs[0].mandatory;
        let has_more = c.producer.is_some() || c.takes.is_some() || !c.deduplication_ids.is_empty();
        if !is_one || has_more || !c.atomic || c.namespace != *name.namespace {
            return Err(invalid("publish"));
        }
        self.check_publish(c, 1)
    }
}

fn answer(row: &ScheduleRow, changed: bool) -> Outcome {
    let revision = row.revision;
    Outcome::Schedule { revision, changed }
}

fn check_revision(row: &ScheduleRow, wanted: u64) -> Result<(), Rejection> {
    let current = row.revision;
    match wanted == current {
        true => Ok(()),
        false => Err(Rejection::RevisionMismatch { current }),
    }
}

fn check_settings(settings: &ScheduleSettings) -> Result<(), Rejection> {
    let is_good = match &settings.recurrence {
        Recurrence::Cron { expression, zone } => {
            (1..=255).contains(&expression.len()) && (1..=255).contains(&zone.len())
        }
        Recurrence::Interval { ms } => (1_000..=limits::DELAY_MS_MAX).contains(ms),
    };
    if !is_good {
        return Err(invalid("settings.recurrence"));
    }
    if settings.routing_key.len() > 255 {
        return Err(invalid("settings.routing_key"));
    }
    match settings.message.len() > 64 << 10 {
        true => Err(invalid("settings.message")),
        false => Ok(()),
    }
}

/// The message that a publish of one message has stored, or why there is none.
fn stored(answer: &Outcome) -> Result<MessageId, SkipReason> {
    let Outcome::Published { accepted, refused } = answer else {
        unreachable!("a publish is answered so");
    };
    if let Some(new) = accepted.iter().find(|range| !range.duplicate) {
        return Ok(new.first_message_id);
    }
    Err(match refused.first().map(|item| &item.rejection) {
        Some(Rejection::ExchangeNotFound { .. }) => SkipReason::TargetMissing,
        Some(Rejection::Unroutable { exchange, .. }) => match exchange.is_empty() {
            true => SkipReason::TargetMissing,
            false => SkipReason::Unroutable,
        },
        Some(Rejection::QueueFull { .. }) => SkipReason::QueueFull,
        Some(Rejection::QuotaFull { .. }) => SkipReason::QuotaFull,
        _ => SkipReason::Refused,
    })
}

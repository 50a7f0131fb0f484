//! `AdvanceSchedule` and `RunSchedule`. The tests are in `stories/schedules.rs`.

use alloc::vec::Vec;

use super::publish::check_publish;
use super::{Answer, check};
use crate::command::{AdvanceSchedule, Publish, RunSchedule, ScheduleStep};
use crate::data::exchange::MessageHeaders;
use crate::data::id::{MessageId, Position, QueueId};
use crate::data::limits::SCHEDULE_COPIES_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::schedule::{
    OccurrenceOutcome, Occurrences, ScheduleName, ScheduleRow, SkipReason,
};
use crate::data::trace::MovedTo;
use crate::data::version::FAILING_OVERLAPS;
use crate::state::State;

impl State {
    pub(super) fn advance_schedule(
        &mut self,
        at: Position,
        command: &AdvanceSchedule,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        let (name, first) = (&command.schedule, command.due);
        let row = self.schedule(name)?;
        let (count, last) = match command.step {
            ScheduleStep::Publish(_) => (1, first),
            ScheduleStep::Skip { count, last, .. } => (count, last),
        };
        if row.revision != command.revision || row.due() != Some(first) || last > self.wall_now() {
            return Err(Rejection::ScheduleElsewhere);
        }
        let must = "skip 1 or more occurrences from `due` on";
        check(count > 0 && first <= last, "step", must)?;
        if let ScheduleStep::Publish(publish) = &command.step {
            self.check_scheduled(name, publish)?;
            check(publish.request.is_none(), "publish.request", "not be set")?;
        }
        let is_later = command.next.is_none_or(|next| next > last);
        check(is_later, "next", "be after the step")?;

        let overlaps =
            row.settings.skip_overlapping && row.previous.iter().any(|at| self.is_pending(*at));
        let outcome = match &command.step {
            ScheduleStep::Skip { paused: true, .. } => {
                OccurrenceOutcome::Skipped(SkipReason::Paused)
            }
            ScheduleStep::Skip { .. } => OccurrenceOutcome::Skipped(SkipReason::Missed),
            ScheduleStep::Publish(_) if overlaps => {
                let fails = self.has(FAILING_OVERLAPS) && self.failing_previous(row).is_some();
                OccurrenceOutcome::Skipped(match fails {
                    true => SkipReason::PreviousFailing,
                    false => SkipReason::Overlap,
                })
            }
            ScheduleStep::Publish(publish) => {
                outcome_of(&self.publish_scheduled(at, name, publish, headers)?)
            }
        };
        self.change_schedule(name, |row| {
            row.next = command.next;
            row.record(Occurrences {
                first,
                last,
                count,
                outcome,
            });
        });
        Ok(Outcome::Advanced { count, outcome })
    }

    pub(super) fn run_schedule(
        &mut self,
        at: Position,
        command: &RunSchedule,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        let (name, now) = (&command.schedule, self.wall_now());
        let current = self.schedule(name)?.revision;
        if current != command.revision {
            return Err(Rejection::RevisionMismatch { current });
        }
        self.check_scheduled(name, &command.publish)?;
        let outcome = self.publish_scheduled(at, name, &command.publish, headers)?;
        if let OccurrenceOutcome::Published(id) = outcome_of(&outcome) {
            self.change_schedule(name, |row| {
                row.record(Occurrences {
                    first: now,
                    last: now,
                    count: 1,
                    outcome: OccurrenceOutcome::Manual(id),
                });
            });
        }
        Ok(outcome)
    }

    fn check_scheduled(&self, name: &ScheduleName, publish: &Publish) -> Result<(), Rejection> {
        let is_one = matches!(&publish.runs[..], [run] if run.count == 1 && run.mandatory);
        let is_plain = publish.atomic
            && publish.producer.is_none()
            && publish.takes.is_none()
            && publish.deduplication_ids.is_empty();
        check(
            is_one && is_plain && *publish.namespace == *name.namespace,
            "publish",
            "be one mandatory message in the schedule's namespace",
        )?;
        check_publish(publish, self.version())
    }

    /// Publishes a schedule's message. If it is stored, it becomes the schedule's previous one.
    fn publish_scheduled(
        &mut self,
        at: Position,
        name: &ScheduleName,
        publish: &Publish,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        let mut places = Vec::new();
        let outcome = self.publish_checked(at, publish, headers, Some(&mut places))?;
        if let OccurrenceOutcome::Published(_) = outcome_of(&outcome) {
            places.truncate(SCHEDULE_COPIES_MAX);
            places.shrink_to_fit();
            self.change_schedule(name, |row| row.previous = places);
        }
        Ok(outcome)
    }

    /// The failed message because of which a schedule's previous message is not done, with its queue. That is the previous message itself
    /// while it is retried, or the parked message that holds its key.
    #[must_use]
    pub fn failing_previous(&self, row: &ScheduleRow) -> Option<(QueueId, MessageId)> {
        let (context, store) = (&self.context, &self.context.messages);
        let mut pending = row.previous.iter().filter(|at| self.is_pending(**at));
        pending.find_map(|at| {
            let queue = self.queues.get(&at.queue)?;
            let failed = queue.failures(at.offset, context).map(|_| at.offset);
            let offset = failed.or_else(|| {
                let key = self.key(at.queue, queue.key_of(store, at.offset)?)?;
                key.is_held.then_some(key.head)
            })?;
            Some((at.queue, queue.message(store, offset)?.id))
        })
    }

    /// Whether a message is ready, delayed or leased.
    fn is_pending(&self, at: MovedTo) -> bool {
        self.queues.get(&at.queue).is_some_and(|queue| {
            queue.has_offset(&self.context.messages, at.offset)
                && queue.group.parked.get(at.offset).is_none()
        })
    }
}

/// What the outcome of a publish means for its occurrence. A repeated request has published nothing.
fn outcome_of(published: &Outcome) -> OccurrenceOutcome {
    let Outcome::Published { accepted, refused } = published else {
        return OccurrenceOutcome::Skipped(SkipReason::Refused);
    };
    if let Some(new) = accepted.first().filter(|range| !range.duplicate) {
        return OccurrenceOutcome::Published(new.first_message_id);
    }
    OccurrenceOutcome::Skipped(match refused.first().map(|item| &item.rejection) {
        Some(Rejection::Unroutable { exchange, .. }) if !exchange.is_empty() => {
            SkipReason::Unroutable
        }
        Some(Rejection::Unroutable { .. } | Rejection::ExchangeNotFound { .. }) => {
            SkipReason::TargetMissing
        }
        Some(Rejection::QueueFull { .. }) => SkipReason::QueueFull,
        Some(Rejection::QuotaFull { .. }) => SkipReason::QuotaFull,
        _ => SkipReason::Refused,
    })
}

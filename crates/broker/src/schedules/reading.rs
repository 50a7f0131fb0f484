//! The calls that show schedules.

use std::iter::successors;

use ticketrail_core::{
    OccurrenceOutcome, Occurrences, Rejection, Right, ScheduleName, ScheduleRow, SkipReason, State,
    WallTime,
};
use ticketrail_hints::nearest_name;
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::{self, timestamp};
use ticketrail_proto::v1;
use tokio::task::consume_budget;
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::calendar::{Calendar, warnings};
use crate::input::names::{Name, Namespace};
use crate::input::schedule::message_of;
use crate::input::valid::PageSize;
use crate::log::visibility::Visibility;

/// How many of its next occurrences a schedule shows.
const NEXT_TIMES: usize = 5;
/// How many names are compared with a misspelt one: this many from the start of the list, and as many with its first letter.
const COMPARED_MAX: usize = 500;

pub(super) fn schedule_name(name: Name<'_>) -> ScheduleName {
    let (namespace, name) = name.parts();
    ScheduleName::new(namespace, name)
}

impl AuthorizedBroker {
    /// A schedule, with its message if the caller may peek.
    ///
    /// # Errors
    /// The caller may not watch it; it does not exist; no leader in time.
    pub async fn schedule(
        &self,
        name: Name<'_>,
        deadline: Instant,
    ) -> Result<v1::Schedule, Problem> {
        let schedule = schedule_name(name);
        let row = self
            .read_schedule(Right::Watch, &schedule, deadline)
            .await?;
        self.describe_schedule(&schedule, &row)
    }

    /// A page of the schedules that the caller may watch, without their messages, and the name after which the next page begins.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; no leader in time.
    pub async fn schedules(
        &self,
        Namespace(namespace): Namespace<'_>,
        after: Option<&str>,
        size: PageSize,
        failing_only: bool,
        deadline: Instant,
    ) -> Result<(Vec<v1::Schedule>, Option<String>), Problem> {
        let look = |state: &State, visibility: &Visibility| -> Vec<_> {
            let copy = |(name, row): (&str, &ScheduleRow)| (name.to_owned(), row.clone());
            if !failing_only {
                let rest = visibility.schedules(state, namespace, after);
                return rest.take(size.get() + 1).map(copy).collect();
            }
            let from = ScheduleName::new(namespace, after.unwrap_or_default());
            (state.failing_schedules())
                .skip_while(|schedule| **schedule <= from)
                .take_while(|schedule| schedule.namespace == from.namespace)
                .filter(|schedule| visibility.sees(namespace, &schedule.name))
                .filter_map(|schedule| Some((&*schedule.name, state.schedule(schedule).ok()?)))
                .take(size.get() + 1)
                .map(copy)
                .collect()
        };
        let found = self.read_namespace(namespace, deadline, look).await?;
        let visibility = self.visibility();
        let mut page = Vec::new();
        for (name, row) in found.iter().take(size.get()) {
            page.push(self.without_message(&visibility, namespace, name, row));
            consume_budget().await;
        }
        let last = page.last().filter(|_| found.len() > size.get());
        let next_after = last.map(|last| last.name.clone());
        Ok((page, next_after))
    }

    /// A linearizable read of a schedule, on which the caller needs `right`.
    pub(super) async fn read_schedule(
        &self,
        right: Right,
        schedule: &ScheduleName,
        deadline: Instant,
    ) -> Result<ScheduleRow, Problem> {
        self.require(right, &schedule.namespace, &schedule.name)
            .await?;
        self.log().read_barrier(deadline).await?;
        self.known_schedule(schedule)
    }

    /// Reads a schedule from this node's state. Check the caller's right first.
    pub(super) fn known_schedule(&self, schedule: &ScheduleName) -> Result<ScheduleRow, Problem> {
        let row = self
            .replica()
            .with_state(|state| state.schedule(schedule).cloned());
        row.map_err(|rejection| match rejection {
            Rejection::ScheduleNotFound { .. } => self.schedule_not_found(schedule),
            other => self.problem_in(&schedule.namespace, &other),
        })
    }

    pub(super) fn describe_schedule(
        &self,
        ScheduleName { namespace, name }: &ScheduleName,
        row: &ScheduleRow,
    ) -> Result<v1::Schedule, Problem> {
        let visibility = self.visibility();
        let mut schedule = self.without_message(&visibility, namespace, name, row);
        if visibility.may(Right::Peek, namespace, name) {
            schedule.settings.get_or_insert_default().message = Some(message_of(&row.settings)?);
        }
        Ok(schedule)
    }

    /// The public form of a schedule, which names the previous message if that makes it fail.
    fn without_message(
        &self,
        visibility: &Visibility,
        namespace: &str,
        name: &str,
        row: &ScheduleRow,
    ) -> v1::Schedule {
        let (calendar, now) = (
            Calendar::new(&row.settings.recurrence).ok(),
            self.log().wall_now(),
        );
        let mut schedule = describe(visibility, namespace, name, row, calendar, now);
        let find = |state: &State| {
            let (queue, id) = state.failing_previous(row)?;
            Some((state.queue_by_id(queue)?.name.to_owned(), id))
        };
        if row.failure() == Some(SkipReason::PreviousFailing)
            && let Some((queue, id)) = self.replica().with_state(find)
        {
            schedule.failing_message_id = id.0;
            if visibility.sees(namespace, &queue) {
                schedule.failing_queue = queue;
            }
        }
        schedule
    }

    /// The error for a missing schedule, with the visible one that may have been meant.
    pub(super) fn schedule_not_found(
        &self,
        ScheduleName { namespace, name }: &ScheduleName,
    ) -> Problem {
        let visibility = self.visibility();
        let letter: String = name.chars().take(1).collect();
        let names: Vec<String> = self.replica().with_state(|state| {
            let from = |after| {
                visibility
                    .schedules(state, namespace, after)
                    .take(COMPARED_MAX)
            };
            let both = from(None).chain(from(Some(&letter)));
            both.map(|(name, _)| name.to_owned()).collect()
        });
        let nearest = nearest_name(name, names.iter().map(String::as_str));
        Problem::schedule_not_found(namespace, name, nearest)
    }
}

/// The public form of a schedule, without its message. `calendar` is `None` if only a newer release can read the recurrence.
fn describe(
    visibility: &Visibility,
    namespace: &str,
    name: &str,
    row: &ScheduleRow,
    calendar: Option<Calendar>,
    now: WallTime,
) -> v1::Schedule {
    let mut settings = public::schedule_settings(&row.settings);
    let target = match settings.exchange.is_empty() {
        true => &mut settings.routing_key,
        false => &mut settings.exchange,
    };
    *target = visibility.shown(namespace, target);
    let skipped_until = if row.paused {
        Some(now)
    } else {
        row.resumed_at
    };
    let first = match (&calendar, skipped_until) {
        (Some(calendar), Some(time)) => row.next.and_then(|next| calendar.first_after(next, time)),
        _ => row.next,
    };
    let times = successors(first, |time| calendar.as_ref()?.after(*time));
    v1::Schedule {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        settings: Some(settings),
        etag: public::etag(row.revision),
        created_at: Some(timestamp(row.created_at)),
        paused: row.paused,
        next_times: times.take(NEXT_TIMES).map(timestamp).collect(),
        published: row.published,
        skipped: row.skipped,
        history: row.history.iter().rev().map(record).collect(),
        failure: row.failure().map(public::skip_reason).unwrap_or_default() as i32,
        warnings: warnings(&row.settings.recurrence),
        ..v1::Schedule::default()
    }
}

fn record(occurrences: &Occurrences) -> v1::ScheduleRecord {
    let (message_id, skip_reason) = match occurrences.outcome {
        OccurrenceOutcome::Published(id) | OccurrenceOutcome::Manual(id) => {
            (id.0, v1::SkipReason::Unspecified)
        }
        OccurrenceOutcome::Skipped(reason) => (0, public::skip_reason(reason)),
    };
    v1::ScheduleRecord {
        first_time: Some(timestamp(occurrences.first)),
        last_time: Some(timestamp(occurrences.last)),
        count: occurrences.count,
        message_id,
        skip_reason: skip_reason as i32,
        manual: matches!(occurrences.outcome, OccurrenceOutcome::Manual(_)),
    }
}

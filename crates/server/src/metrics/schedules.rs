//! How many schedules there are, which of them cannot publish, and how far the leader is behind.

use ticketrail_broker::SKIP_REASONS;
use ticketrail_core::{ScheduleName, SkipReason, State};

use super::names as n;
use super::numbers::seconds_since;
use super::text::Text;
use crate::limits;

/// The metrics of all schedules.
#[derive(Debug)]
pub(super) struct Schedules {
    all: usize,
    paused: usize,
    failing: usize,
    /// The first of the failing schedules, by name.
    shown: Vec<(ScheduleName, SkipReason)>,
    /// The earliest occurrence, in milliseconds since 1970.
    first_due: Option<u64>,
}

impl Schedules {
    pub(super) fn of(state: &State) -> Self {
        let (all, paused) = state.schedule_counts();
        let shown = state
            .failing_schedules()
            .take(limits::FAILING_SCHEDULES_SHOWN_MAX);
        let with_reason =
            |name: &ScheduleName| Some((name.clone(), state.schedule(name).ok()?.failure()?));
        Self {
            all,
            paused,
            failing: state.failing_schedules().len(),
            shown: shown.filter_map(with_reason).collect(),
            first_due: state.schedules_by_time().next().map(|(due, _)| due.0),
        }
    }

    pub(super) fn write(&self, now_ms: u64, text: &mut Text) {
        let states = [
            ("active", self.all - self.paused - self.failing),
            ("paused", self.paused),
            ("failing", self.failing),
        ];
        text.each(&n::SCHEDULES, states);
        text.begin(&n::SCHEDULE_FAILING);
        for (schedule, reason) in &self.shown {
            let known = SKIP_REASONS.iter().find(|(known, _)| known == reason);
            let reason = known.map_or("", |(_, word)| word);
            let labels = [&*schedule.namespace, &*schedule.name, reason];
            text.sample(&n::SCHEDULE_FAILING, &labels, 1);
        }
        text.one(&n::SCHEDULES_OVERDUE, seconds_since(self.first_due, now_ms));
    }
}

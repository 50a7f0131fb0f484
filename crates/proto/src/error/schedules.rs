//! Client-facing errors about schedules.

use super::problem::did_you_mean;
use super::{Problem, Reason};

impl Problem {
    /// No such schedule; `nearest` is the one that may have been meant.
    #[must_use]
    pub fn schedule_not_found(namespace: &str, schedule: &str, nearest: Option<&str>) -> Self {
        let meant = did_you_mean(nearest);
        let message = format!(
            "schedule `{schedule}` not found in namespace `{namespace}`{meant}; create it with CreateSchedule"
        );
        Self::new(Reason::ScheduleNotFound, message)
            .with("namespace", namespace)
            .with("schedule", schedule)
            .with_optional("nearest_schedule", nearest)
    }

    /// A schedule exists with other settings, whose public names are `differs`.
    #[must_use]
    pub fn schedule_exists(schedule: &str, differs: &[&str]) -> Self {
        let message = format!(
            "schedule `{schedule}` exists with other settings ({}); change them with UpdateSchedule, or declare the same",
            differs.join(", ")
        );
        Self::already_exists(message, differs, "schedule")
    }
}

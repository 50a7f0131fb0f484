//! Decides what becomes of a schedule's next occurrence.

use ticketrail_core::{OnMissed, WallTime};

use crate::calendar::{Calendar, Run};
use crate::input::limits::{MISSED_OCCURRENCES_MAX, OCCURRENCE_LATE_MS_MAX};

/// The most occurrences of a cron expression that one step counts, since each must be computed.
const COUNTED_MAX: u64 = 4 * MISSED_OCCURRENCES_MAX;

/// What the leader does next with a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Publishes the occurrence. After one that `is_paced`, the schedule rests for a moment.
    Publish { is_paced: bool },
    /// Skips it, and perhaps further ones. They fell into a pause, or else were missed.
    Skip { run: Run, paused: bool },
}

impl Step {
    /// The step for the occurrence `due`, which is not after `now`.
    pub(super) fn of(
        calendar: &Calendar,
        due: WallTime,
        resumed_at: Option<WallTime>,
        on_missed: OnMissed,
        now: WallTime,
    ) -> Self {
        let count_max = if calendar.is_interval() {
            u64::MAX
        } else {
            COUNTED_MAX
        };
        if let Some(resumed_at) = resumed_at.filter(|resumed_at| due <= *resumed_at) {
            let run = calendar.run(due, resumed_at, count_max);
            return Self::Skip { run, paused: true };
        }
        if now.0.saturating_sub(due.0) <= OCCURRENCE_LATE_MS_MAX {
            return Self::Publish { is_paced: false };
        }
        let missed_until = WallTime(now.0 - OCCURRENCE_LATE_MS_MAX - 1);
        let missed = calendar.run(due, missed_until, count_max);
        let published = match on_missed {
            OnMissed::Once if missed.next.is_none_or(|next| next > now) => 1,
            OnMissed::Once | OnMissed::Skip => 0,
            OnMissed::All => MISSED_OCCURRENCES_MAX,
        };
        let run = match missed.count.saturating_sub(published) {
            0 => {
                return Self::Publish {
                    is_paced: on_missed == OnMissed::All,
                };
            }
            count if count == missed.count => missed,
            count => calendar.run(due, missed_until, count),
        };
        Self::Skip { run, paused: false }
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Recurrence;

    use super::*;

    const HOUR_MS: u64 = 3_600_000;

    /// Works off a schedule that was due at time 0, until `now` is before its next occurrence. A paced step takes 100 ms.
    /// Returns (published, missed, skipped as paused).
    fn catch_up(
        calendar: &Calendar,
        resumed_at: Option<u64>,
        on_missed: OnMissed,
        mut now: u64,
    ) -> (u64, u64, u64) {
        let (mut due, mut counts) = (WallTime(0), (0, 0, 0));
        while due.0 <= now {
            let step = Step::of(
                calendar,
                due,
                resumed_at.map(WallTime),
                on_missed,
                WallTime(now),
            );
            let next = match step {
                Step::Publish { is_paced } => {
                    counts.0 += 1;
                    now += if is_paced { 100 } else { 0 };
                    calendar.after(due)
                }
                Step::Skip { run, paused } => {
                    *if paused { &mut counts.2 } else { &mut counts.1 } += run.count;
                    run.next
                }
            };
            due = next.unwrap();
        }
        counts
    }

    fn cron(expression: &str) -> Calendar {
        let (expression, zone) = (expression.to_owned(), "UTC".to_owned());
        Calendar::new(&Recurrence::Cron { expression, zone }).unwrap()
    }

    #[test]
    fn the_policy_decides_about_occurrences_that_are_over_a_minute_late() {
        for hourly in [Calendar::Interval { ms: HOUR_MS }, cron("@hourly")] {
            for (on_missed, now, expected) in [
                (OnMissed::Skip, 60_000, (1, 0, 0)),
                (OnMissed::Skip, 60_001, (0, 1, 0)),
                (OnMissed::Once, 60_001, (1, 0, 0)),
                (OnMissed::Once, 5 * HOUR_MS + 60_001, (1, 5, 0)),
                // The one that is due now stands in for the missed ones.
                (OnMissed::Once, 5 * HOUR_MS, (1, 5, 0)),
                (OnMissed::Once, 9_000 * HOUR_MS + 60_001, (1, 9_000, 0)),
                (OnMissed::All, 5 * HOUR_MS + 60_001, (6, 0, 0)),
            ] {
                let counts = catch_up(&hourly, None, on_missed, now);
                assert_eq!(counts, expected, "{on_missed:?} at {now}");
            }
            let resumed = 3 * HOUR_MS + 1;
            assert_eq!(
                catch_up(&hourly, Some(resumed), OnMissed::All, 4 * HOUR_MS),
                (1, 0, 4)
            );
        }
    }

    #[test]
    fn a_paced_catch_up_ends_and_skips_nothing_that_falls_due_meanwhile() {
        let every_second = Calendar::Interval { ms: 1_000 };
        let (published, missed, _) = catch_up(&every_second, None, OnMissed::All, HOUR_MS);
        assert_eq!(missed, 3_540 - MISSED_OCCURRENCES_MAX);
        // The 61 of the last minute, and those of the 111 s that the catch-up takes.
        assert_eq!(published, MISSED_OCCURRENCES_MAX + 61 + 111);
    }
}

//! The stored forms of a schedule and of its settings.

use ticketrail_core::{
    OccurrenceOutcome, Occurrences, OnMissed, Recurrence, ScheduleRow, ScheduleSettings, SkipReason,
};

use super::field::{Decoded, Field, convert};
use crate::store;
use crate::store::schedule_settings::Recurrence as StoredRecurrence;

convert! {
    struct ScheduleSettings => store::ScheduleSettings as "ScheduleSettings" {
        recurrence, exchange, routing_key, message, on_missed, skip_overlapping,
    }
    struct ScheduleRow => store::ScheduleRow {
        settings, revision, created_at => created_at_ms, paused, resumed_at => resumed_at_ms,
        next => next_ms, published, skipped, history, previous,
    }
    struct Occurrences => store::Occurrences { first => first_ms, last => last_ms, count, outcome }
}
convert! { oneof OccurrenceOutcome => store::occurrences::Outcome { Published, Manual, Skipped } }
convert! {
    enum OnMissed => store::OnMissed { Once => Unspecified, Skip, All }
    enum SkipReason => store::SkipReason as "Occurrences.skipped" {
        Missed, Paused, Overlap, TargetMissing, Unroutable, QueueFull, QuotaFull, Refused,
        PreviousFailing,
    }
}
convert! { required Recurrence => StoredRecurrence }

impl Field<StoredRecurrence> for Recurrence {
    fn to_stored(&self) -> StoredRecurrence {
        match self.clone() {
            Recurrence::Cron { expression, zone } => {
                StoredRecurrence::Cron(store::CronRecurrence { expression, zone })
            }
            Recurrence::Interval { ms } => StoredRecurrence::IntervalMs(ms),
        }
    }

    fn from_stored(stored: StoredRecurrence, _: &'static str) -> Decoded<Self> {
        Ok(match stored {
            StoredRecurrence::Cron(store::CronRecurrence { expression, zone }) => {
                Recurrence::Cron { expression, zone }
            }
            StoredRecurrence::IntervalMs(ms) => Recurrence::Interval { ms },
        })
    }
}

//! The stored forms of a schedule and of its settings.

use bytes::Bytes;
use ticketrail_core::{
    MessageId, OccurrenceOutcome, Occurrences, OnMissed, Recurrence, ScheduleRow, ScheduleSettings,
    SkipReason, WallTime,
};

use super::error::{DecodeError, required};
use super::parts::{queue_offset, queue_offset_from};
use crate::store;
use crate::store::occurrences::Outcome;
use crate::store::schedule_settings::Recurrence as StoredRecurrence;

pub(super) fn settings(settings: &ScheduleSettings) -> store::ScheduleSettings {
    let recurrence = match settings.recurrence.clone() {
        Recurrence::Cron { expression, zone } => {
            StoredRecurrence::Cron(store::CronRecurrence { expression, zone })
        }
        Recurrence::Interval { ms } => StoredRecurrence::IntervalMs(ms),
    };
    store::ScheduleSettings {
        recurrence: Some(recurrence),
        exchange: settings.exchange.clone(),
        routing_key: settings.routing_key.clone(),
        message: Bytes::from_owner(settings.message.clone()),
        on_missed: match settings.on_missed {
            OnMissed::Once => store::OnMissed::Unspecified,
            OnMissed::Skip => store::OnMissed::Skip,
            OnMissed::All => store::OnMissed::All,
        } as i32,
        skip_overlapping: settings.skip_overlapping,
    }
}

pub(super) fn settings_from(
    stored: Option<store::ScheduleSettings>,
) -> Result<ScheduleSettings, DecodeError> {
    let stored = required(stored, "ScheduleSettings")?;
    let field = "ScheduleSettings.on_missed";
    Ok(ScheduleSettings {
        recurrence: match required(stored.recurrence, "ScheduleSettings.recurrence")? {
            StoredRecurrence::Cron(store::CronRecurrence { expression, zone }) => {
                Recurrence::Cron { expression, zone }
            }
            StoredRecurrence::IntervalMs(ms) => Recurrence::Interval { ms },
        },
        exchange: stored.exchange,
        routing_key: stored.routing_key,
        message: stored.message[..].into(),
        on_missed: match store::OnMissed::try_from(stored.on_missed) {
            Ok(store::OnMissed::Unspecified) => OnMissed::Once,
            Ok(store::OnMissed::Skip) => OnMissed::Skip,
            Ok(store::OnMissed::All) => OnMissed::All,
            Err(_) => return Err(DecodeError::OutOfRange { field }),
        },
        skip_overlapping: stored.skip_overlapping,
    })
}

pub(super) fn schedule(row: &ScheduleRow) -> store::ScheduleRow {
    store::ScheduleRow {
        settings: Some(settings(&row.settings)),
        revision: row.revision,
        created_at_ms: row.created_at.0,
        paused: row.paused,
        resumed_at_ms: row.resumed_at.map(|time| time.0),
        next_ms: row.next.map(|time| time.0),
        published: row.published,
        skipped: row.skipped,
        history: row.history.iter().map(occurrences).collect(),
        previous: row.previous.iter().copied().map(queue_offset).collect(),
    }
}

pub(super) fn schedule_from(row: store::ScheduleRow) -> Result<ScheduleRow, DecodeError> {
    let history = row.history.into_iter().map(occurrences_from);
    Ok(ScheduleRow {
        settings: settings_from(row.settings)?,
        revision: row.revision,
        created_at: WallTime(row.created_at_ms),
        paused: row.paused,
        resumed_at: row.resumed_at_ms.map(WallTime),
        next: row.next_ms.map(WallTime),
        published: row.published,
        skipped: row.skipped,
        history: history.collect::<Result<_, _>>()?,
        previous: row.previous.into_iter().map(queue_offset_from).collect(),
    })
}

fn occurrences(record: &Occurrences) -> store::Occurrences {
    store::Occurrences {
        first_ms: record.first.0,
        last_ms: record.last.0,
        count: record.count,
        outcome: Some(match record.outcome {
            OccurrenceOutcome::Published(id) => Outcome::Published(id.0),
            OccurrenceOutcome::Manual(id) => Outcome::Manual(id.0),
            OccurrenceOutcome::Skipped(reason) => Outcome::Skipped(skip_reason(reason) as i32),
        }),
    }
}

fn occurrences_from(record: store::Occurrences) -> Result<Occurrences, DecodeError> {
    Ok(Occurrences {
        first: WallTime(record.first_ms),
        last: WallTime(record.last_ms),
        count: record.count,
        outcome: match required(record.outcome, "Occurrences.outcome")? {
            Outcome::Published(id) => OccurrenceOutcome::Published(MessageId(id)),
            Outcome::Manual(id) => OccurrenceOutcome::Manual(MessageId(id)),
            Outcome::Skipped(reason) => OccurrenceOutcome::Skipped(skip_reason_from(reason)?),
        },
    })
}

fn skip_reason(reason: SkipReason) -> store::SkipReason {
    match reason {
        SkipReason::Missed => store::SkipReason::Missed,
        SkipReason::Paused => store::SkipReason::Paused,
        SkipReason::Overlap => store::SkipReason::Overlap,
        SkipReason::TargetMissing => store::SkipReason::TargetMissing,
        SkipReason::Unroutable => store::SkipReason::Unroutable,
        SkipReason::QueueFull => store::SkipReason::QueueFull,
        SkipReason::QuotaFull => store::SkipReason::QuotaFull,
        SkipReason::Refused => store::SkipReason::Refused,
        SkipReason::PreviousFailing => store::SkipReason::PreviousFailing,
    }
}

fn skip_reason_from(reason: i32) -> Result<SkipReason, DecodeError> {
    let field = "Occurrences.skipped";
    match store::SkipReason::try_from(reason) {
        Ok(store::SkipReason::Missed) => Ok(SkipReason::Missed),
        Ok(store::SkipReason::Paused) => Ok(SkipReason::Paused),
        Ok(store::SkipReason::Overlap) => Ok(SkipReason::Overlap),
        Ok(store::SkipReason::TargetMissing) => Ok(SkipReason::TargetMissing),
        Ok(store::SkipReason::Unroutable) => Ok(SkipReason::Unroutable),
        Ok(store::SkipReason::QueueFull) => Ok(SkipReason::QueueFull),
        Ok(store::SkipReason::QuotaFull) => Ok(SkipReason::QuotaFull),
        Ok(store::SkipReason::Refused) => Ok(SkipReason::Refused),
        Ok(store::SkipReason::PreviousFailing) => Ok(SkipReason::PreviousFailing),
        Ok(store::SkipReason::Unspecified) | Err(_) => Err(DecodeError::OutOfRange { field }),
    }
}

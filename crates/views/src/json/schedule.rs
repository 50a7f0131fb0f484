//! Schedules, as JSON and in words.

use serde_json::{Value, json};
use ticketrail_client::Message;
use ticketrail_client::proto::{
    MissedPolicy, Schedule, ScheduleRecord, ScheduleSettings, SkipReason,
};

use super::message::message_json;
use super::{duration, seconds, text, time};
use crate::text::units::{count_of, show_duration};

/// A schedule with its settings, its next times and its history, the newest record first.
pub fn json(schedule: &Schedule) -> Value {
    let next_times = schedule.next_times.iter().map(|next| time(Some(next)));
    json!({
        "namespace": schedule.namespace,
        "name": schedule.name,
        "etag": schedule.etag,
        "created_at": time(schedule.created_at.as_ref()),
        "paused": schedule.paused,
        "settings": schedule.settings.as_ref().map(settings_json),
        "next_times": next_times.collect::<Value>(),
        "published": schedule.published,
        "skipped": schedule.skipped,
        "history": schedule.history.iter().map(record_json).collect::<Value>(),
        "failure": (schedule.failure != 0).then(|| skip_reason(schedule.failure())),
        "failing_message": (schedule.failing_message_id != 0).then(|| json!({
            "message_id": schedule.failing_message_id,
            "queue": text(&schedule.failing_queue),
        })),
        "warnings": schedule.warnings,
    })
}

/// Why a schedule cannot publish, as a clause: `the queue was full`. It names the message that blocks the schedule.
pub fn failure_words(schedule: &Schedule) -> String {
    match schedule.failing_message_id {
        0 => skip_reason_words(schedule.failure()).to_owned(),
        id => format!("it skips overlapping times, and message {id} has failed"),
    }
}

/// The settings of a schedule. `message` is null in lists, and for a user who may not peek.
pub fn settings_json(settings: &ScheduleSettings) -> Value {
    let message = settings.message.clone().map(Message::from);
    let queue = queue(settings);
    json!({
        "cron": text(&settings.cron),
        "zone": text(&settings.zone),
        "every_seconds": seconds(settings.every.as_ref()),
        "queue": queue,
        "exchange": text(&settings.exchange),
        "routing_key": queue.is_none().then_some(&settings.routing_key),
        "message": message.as_ref().map(message_json),
        "on_missed": missed_policy(settings.on_missed()),
        "skip_overlapping": settings.skip_overlapping,
    })
}

/// One published message, or consecutive occurrences that were skipped for one reason.
pub fn record_json(record: &ScheduleRecord) -> Value {
    json!({
        "first_time": time(record.first_time.as_ref()),
        "last_time": time(record.last_time.as_ref()),
        "count": record.count,
        "message_id": (record.message_id != 0).then_some(record.message_id),
        "skip_reason": (record.skip_reason != 0).then(|| skip_reason(record.skip_reason())),
        "manual": record.manual,
    })
}

/// The queue that a schedule publishes to; `None` if its target is an exchange.
pub fn queue(settings: &ScheduleSettings) -> Option<&str> {
    (settings.exchange.is_empty()).then_some(settings.routing_key.as_str())
}

/// When a schedule fires: `0 2 * * * (Europe/Zurich)` or `every 5m`.
pub fn recurrence_words(settings: &ScheduleSettings) -> String {
    match duration(settings.every.as_ref()) {
        Some(interval) => format!("every {}", show_duration(interval)),
        None => {
            let zone = text(&settings.zone).unwrap_or("UTC");
            format!("{} ({zone})", settings.cron)
        }
    }
}

/// What became of the occurrences of a record: `published message 7` or `skipped: the queue was full`.
pub fn record_words(record: &ScheduleRecord) -> String {
    let why = skip_reason_words(record.skip_reason());
    match (record.message_id, record.count) {
        (0, ..=1) => format!("skipped: {why}"),
        (0, count) => format!("skipped {}: {why}", count_of(count, "occurrence")),
        (id, _) if record.manual => format!("published message {id} (manual run)"),
        (id, _) => format!("published message {id}"),
    }
}

/// The name of a policy for missed occurrences, as in `--on-missed`.
pub fn missed_policy(policy: MissedPolicy) -> &'static str {
    match policy {
        MissedPolicy::Unspecified | MissedPolicy::Once => "once",
        MissedPolicy::Skip => "skip",
        MissedPolicy::All => "all",
    }
}

/// The name in JSON of the reason why an occurrence was skipped: `queue_full`.
pub fn skip_reason(reason: SkipReason) -> &'static str {
    names(reason).0
}

/// Why an occurrence was skipped, as a clause: `the queue was full`.
pub fn skip_reason_words(reason: SkipReason) -> &'static str {
    names(reason).1
}

#[rustfmt::skip]
fn names(reason: SkipReason) -> (&'static str, &'static str) {
    match reason {
        SkipReason::Unspecified => ("unknown", "the reason is unknown to this release"),
        SkipReason::Missed => ("missed", "the cluster was unavailable"),
        SkipReason::Paused => ("paused", "the schedule was paused"),
        SkipReason::Overlap => ("overlap", "the previous message was not done"),
        SkipReason::TargetMissing => ("target_missing", "the queue or exchange did not exist"),
        SkipReason::Unroutable => ("unroutable", "the exchange routed the message to no queue"),
        SkipReason::QueueFull => ("queue_full", "the queue was full"),
        SkipReason::QuotaFull => ("quota_full", "the namespace's quota of bytes was full"),
        SkipReason::Refused => ("refused", "the message exceeded a limit on ordering keys or copies"),
        SkipReason::PreviousFailing => ("previous_failing", "the previous message was failing"),
    }
}

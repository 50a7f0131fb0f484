//! Formats a queue's waiting message keys, and its settings for keys and deduplication.

use std::time::Duration;

use ticketrail_client::proto::{Properties, WaitingKey};
use ticketrail_client::{Clock, DeduplicationMode, QueueSettings, QueueStats};
use ticketrail_views::settings::holds;
use ticketrail_views::text::units::{show_about, show_count, show_duration};

use super::{duration, failures, message, name};

pub(crate) use ticketrail_views::json::key::{is_held, json};

/// The default deduplication window.
const WINDOW: Duration = Duration::from_secs(5 * 60);

const TITLES: [&str; 6] = [
    "KEY",
    "#WAITING",
    "#SINCE",
    "#FOR MESSAGE",
    "STATE",
    "FAILURES",
];

pub(crate) fn table(keys: &[WaitingKey], clock: Clock) -> String {
    let rows = keys.iter().map(|key| {
        let head = key.head.clone().unwrap_or_default();
        let since = key.since.map(|since| show_about(clock.since(&since)));
        let failed = head.failures.as_ref().map(failures::in_short);
        [
            name(&key.key),
            show_count(key.waiting),
            since.unwrap_or_else(|| "-".to_owned()),
            head.message_id.to_string(),
            message::state(&head).to_owned(),
            failed.unwrap_or_default(),
        ]
    });
    super::table_of(&TITLES, &rows.collect::<Vec<_>>(), &["FAILURES"])
}

/// Formats a message's group key, as in `key customer-12` or `key customer-12, tombstone`; `None` if it has neither.
pub(super) fn of_message(properties: Option<&Properties>) -> Option<String> {
    let properties = properties?;
    let key = properties.ordering_key_text();
    let key = (!key.is_empty()).then(|| format!("key {}", name(&key)));
    let tombstone = (properties.extra.as_ref()).is_some_and(|extra| extra.tombstone);
    match (key, tombstone) {
        (Some(key), true) => Some(format!("{key}, tombstone")),
        (None, true) => Some("tombstone".to_owned()),
        (key, false) => key,
    }
}

/// A line for each setting that is not the default.
pub(super) fn settings_pairs(settings: &QueueSettings) -> Vec<(&'static str, String)> {
    let mut pairs = Vec::new();
    if holds(settings) {
        let text = "hold: the message is parked, and its key waits";
        pairs.push(("on key failure", text.to_owned()));
    }
    pairs.extend(remembered(settings).map(|time| ("deduplication", time)));
    pairs
}

/// A few words for each setting that is not the default.
pub(super) fn in_short(settings: &QueueSettings) -> impl Iterator<Item = String> {
    let hold = holds(settings).then(|| "key failure → held".to_owned());
    let ids = remembered(settings).map(|time| format!("ids {time}"));
    hold.into_iter().chain(ids)
}

/// The counts that are not 0.
pub(super) fn stats_pairs(stats: &QueueStats) -> impl Iterator<Item = (&'static str, String)> {
    let counts = [
        ("keys", stats.keys),
        ("waiting for key", stats.waiting_for_key),
        ("held keys", stats.held_keys),
        ("deduplication ids", stats.deduplication_ids),
        ("deduplicated", stats.deduplicated),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    counts.map(|(what, count)| (what, show_count(count)))
}

/// For how long ids are remembered, unless that is the default.
fn remembered(settings: &QueueSettings) -> Option<String> {
    if settings.deduplication() == DeduplicationMode::UntilDone {
        return Some("until done".to_owned());
    }
    let window = duration(settings.deduplication_window.as_ref())?;
    (window != WINDOW).then(|| format!("for {}", show_duration(window)))
}

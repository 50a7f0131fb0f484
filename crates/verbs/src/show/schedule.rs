//! Schedules. Their times are shown in their own zones.

use prost_types::Timestamp;
use ticketrail_client::proto::{Schedule, ScheduleSettings, SkipReason};
use ticketrail_client::{Message, MissedPolicy};
use ticketrail_views::json::schedule::{failure_words, queue, record_words, recurrence_words};
use ticketrail_views::text::times::show_in_zone;
use ticketrail_views::text::units::{show_count, show_duration};

use super::message::{body_text, header_texts, shorten};
use super::{duration, name, or_dash, pairs, quoted, table_of};

pub(crate) use ticketrail_views::json::schedule::json;

/// How many characters of the body `show` prints.
const BODY_CHARS: usize = 100;

pub(crate) fn table(schedules: &[Schedule]) -> String {
    let row = |schedule: &Schedule| {
        let settings = schedule.settings.clone().unwrap_or_default();
        let last = schedule.history.first().map(record_words);
        [
            name(&schedule.name),
            name(&recurrence_words(&settings)),
            target(&settings),
            state(schedule).to_owned(),
            or_dash(next(schedule).unwrap_or_default()),
            or_dash(last.unwrap_or_default()),
        ]
    };
    let titles = ["NAME", "WHEN", "TARGET", "STATE", "NEXT", "LAST"];
    table_of(&titles, &Vec::from_iter(schedules.iter().map(row)), &[])
}

/// A schedule with its next times and its history.
pub(crate) fn whole(schedule: &Schedule) -> String {
    let settings = schedule.settings.clone().unwrap_or_default();
    let missed = match settings.on_missed() {
        MissedPolicy::Unspecified | MissedPolicy::Once => "the last one is published",
        MissedPolicy::Skip => "skipped",
        MissedPolicy::All => "all are published",
    };
    let overlapping = match settings.skip_overlapping {
        true => "skipped",
        false => "published",
    };
    let mut lines = vec![
        ("name", name(&schedule.name)),
        ("state", state(schedule).to_owned()),
        ("when", name(&recurrence_words(&settings))),
        ("target", target(&settings)),
    ];
    lines.extend(settings.message.map(Message::from).iter().flat_map(message));
    lines.extend([
        ("missed times", missed.to_owned()),
        ("overlapping times", overlapping.to_owned()),
        ("published", show_count(schedule.published)),
        ("skipped", show_count(schedule.skipped)),
    ]);
    let title = if schedule.paused {
        "next, if resumed"
    } else {
        "next"
    };
    let next_times = schedule.next_times.iter();
    add_list(
        &mut lines,
        title,
        next_times.map(|next| time(schedule, next)),
    );
    let history = schedule.history.iter().map(|record| {
        let when = record.last_time.unwrap_or_default();
        format!("{}   {}", time(schedule, &when), record_words(record))
    });
    add_list(&mut lines, "last", history);
    pairs(&lines)
}

/// When a schedule fires next; `None` if it is paused, or has no more occurrences.
pub(crate) fn next(schedule: &Schedule) -> Option<String> {
    let next = schedule.next_times.first().filter(|_| !schedule.paused)?;
    Some(time(schedule, next))
}

/// Why a schedule cannot publish, and what to do about it.
pub(crate) fn warning(schedule: &Schedule) -> Option<String> {
    let settings = schedule
        .settings
        .as_ref()
        .filter(|_| schedule.failure != 0)?;
    let (exchange, key) = (quoted(&settings.exchange), quoted(&settings.routing_key));
    let step = match (schedule.failure(), queue(settings)) {
        (SkipReason::TargetMissing, Some(_)) => format!("create it: ticketrail queue create {key}"),
        (SkipReason::TargetMissing, None) => {
            format!("create it: ticketrail exchange create {exchange} --type TYPE")
        }
        (SkipReason::PreviousFailing, _) => {
            match (schedule.failing_message_id, quoted(&schedule.failing_queue)) {
                (0, _) => "that message has ended, so the next time is published".to_owned(),
                _ if schedule.failing_queue.is_empty() => {
                    "its queue needs `max_deliveries`".to_owned()
                }
                (id, queue) => format!(
                    "repair its worker, delete it, or give the queue `max_deliveries`; see it: ticketrail message status {queue} {id}"
                ),
            }
        }
        (SkipReason::QuotaFull, _) => {
            format!(
                "see it: ticketrail namespace quota {}",
                quoted(&schedule.namespace)
            )
        }
        (_, Some(_)) => format!("see the queue: ticketrail queue show {key}"),
        (_, None) => format!("see its route: ticketrail route explain {exchange} {key}"),
    };
    let (name, why) = (name(&schedule.name), failure_words(schedule));
    Some(format!(
        "warning: schedule `{name}` could not publish: {why}; {step}"
    ))
}

/// What the settings of a schedule probably do not mean.
pub(crate) fn doubts(schedule: &Schedule) -> impl Iterator<Item = String> {
    let doubt = move |text: &String| {
        format!(
            "warning: schedule `{}`: {}",
            name(&schedule.name),
            name(text)
        )
    };
    schedule.warnings.iter().map(doubt)
}

fn state(schedule: &Schedule) -> &'static str {
    match (schedule.paused, schedule.failure) {
        (true, _) => "paused",
        (false, 0) => "active",
        (false, _) => "failing",
    }
}

fn target(settings: &ScheduleSettings) -> String {
    let (exchange, key) = (name(&settings.exchange), name(&settings.routing_key));
    match queue(settings) {
        Some(_) => format!("queue {key}"),
        None if key.is_empty() => format!("exchange {exchange}"),
        None => format!("exchange {exchange}, key {key}"),
    }
}

fn message(message: &Message) -> Vec<(&'static str, String)> {
    let properties = message.properties().cloned().unwrap_or_default();
    let time = |time| duration(time).map(show_duration).unwrap_or_default();
    let headers = header_texts(message).map(|(key, value)| name(&format!("{key}={value}")));
    let mut lines = vec![
        ("body", shorten(&body_text(message.body()), BODY_CHARS)),
        ("headers", Vec::from_iter(headers).join(" ")),
        ("content type", name(&properties.content_type)),
        (
            "priority",
            properties
                .priority
                .map(|it| it.to_string())
                .unwrap_or_default(),
        ),
        ("ordering key", name(&properties.group_key)),
        ("ttl", time(properties.ttl.as_ref())),
        ("delay", time(properties.delay.as_ref())),
        ("reply to", name(&properties.reply_to)),
        ("correlation id", name(&properties.correlation_id)),
    ];
    lines.retain(|(_, value)| !value.is_empty());
    lines
}

/// Adds values under one title, after an empty line.
fn add_list(
    lines: &mut Vec<(&'static str, String)>,
    title: &'static str,
    values: impl Iterator<Item = String>,
) {
    for (place, value) in values.enumerate() {
        if place == 0 {
            lines.push(("", String::new()));
        }
        lines.push((if place == 0 { title } else { "" }, value));
    }
}

fn time(schedule: &Schedule, time: &Timestamp) -> String {
    let zone = schedule.settings.as_ref().map_or("", |it| it.zone.as_str());
    show_in_zone(time, zone).unwrap_or_else(|| time.to_string())
}

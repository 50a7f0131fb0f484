//! Dead letters: where they come from, why and when their queues gave them up.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::Hash;

use prost_types::Timestamp;
use ticketrail_client::proto::{DeadLetterGroup, PeekedMessage, Properties};
use ticketrail_client::{
    Clock, DeadLetterSummary, DeathReason, DeathRecord, FailureKind, Message, last_death,
};
use ticketrail_views::text::units::{
    count_of, plural, show_about, show_bytes, show_count, show_duration,
};

use super::group::{cell, in_sentence};
use super::message::{self, header_texts};
use super::{duration, failures, name, time};

pub(crate) use ticketrail_views::json::dead_letter::json;

const TITLES: [&str; 10] = [
    "#ID",
    "#OFFSET",
    "FROM",
    "REASON",
    "#AGE",
    "#TIMES",
    "#SIZE",
    "LAST FAILURE",
    "HEADERS",
    "BODY",
];

/// The maximum number of sources and reasons named in a sentence.
const GROUPS_TOLD_MAX: usize = 5;
/// The maximum number of failure kinds listed.
const FAILURES_TOLD_MAX: usize = 10;

/// A table of dead letters. The failure and header columns are each omitted if empty in every row.
pub(crate) fn table(rows: &[[String; 10]]) -> String {
    super::table_of(&TITLES, rows, &["LAST FAILURE", "HEADERS"])
}

pub(crate) fn row(letter: &PeekedMessage, clock: Clock) -> [String; 10] {
    let death = last_death(&letter.deaths);
    let told = |tell: &dyn Fn(&DeathRecord) -> String| death.map_or_else(|| "-".to_owned(), tell);
    [
        letter.message_id.to_string(),
        letter.offset.to_string(),
        told(&|death| cell(&death.queue, &death.group)),
        told(&|death| message::reason(death.reason()).to_owned()),
        told(&|death| age(death.last_time.as_ref(), clock)),
        told(&|death| show_count(death.count)),
        show_bytes(letter.body_bytes),
        letter
            .failures
            .as_ref()
            .map(failures::why_in_short)
            .unwrap_or_default(),
        message::headers(letter),
        message::beginning(letter),
    ]
}

/// Describes a dead letter so that it can be told from others with the same message id: "offset 1, rejected in `shipping`".
pub(crate) fn place(letter: &PeekedMessage) -> String {
    let death = last_death(&letter.deaths).map(|death| {
        format!(
            ", {} in {}",
            in_words(death.reason()),
            in_sentence(&death.queue, &death.group)
        )
    });
    format!("offset {}{}", letter.offset, death.unwrap_or_default())
}

/// Summarises dead letters by source and reason: "3 dead letters in `late`: 2 expired in `jobs`, 1 rejected in `orders`".
pub(crate) fn counted(summary: &DeadLetterSummary, queue: &str, group: &str) -> String {
    let groups = added_up(summary, |group| {
        (&group.source_queue, &group.source_group, group.reason)
    });
    let told = groups.iter().take(GROUPS_TOLD_MAX).map(|(count, same)| {
        let group = same[0];
        let (count, queue) = (
            show_count(*count),
            in_sentence(&group.source_queue, &group.source_group),
        );
        format!("{count} {} in {queue}", in_words(group.reason()))
    });
    let mut told: Vec<String> = told.collect();
    let others = groups.iter().skip(GROUPS_TOLD_MAX);
    let others: u64 = others.map(|(count, _)| count).sum();
    if others > 0 {
        told.push(format!("{} others", show_count(others)));
    }
    format!(
        "{} in {}: {}",
        letters(summary.count()),
        in_sentence(queue, group),
        told.join(", ")
    )
}

/// Lists why the dead letters' last deliveries failed, most frequent first, with a count and a reason per line. Reasons that differ only
/// in their numbers are shown as one pattern. Empty if no failure is recorded.
pub(crate) fn by_failure(summary: &DeadLetterSummary) -> Vec<String> {
    let mut groups = added_up(summary, |group| {
        (&group.failure_pattern, group.failure_kind)
    });
    groups.retain(|(_, same)| same[0].failure_kind() != FailureKind::Unspecified);
    let width = groups
        .first()
        .map_or(0, |(count, _)| show_count(*count).len());
    let line = |count: u64, text: &str| format!("{:>width$}   {text}", show_count(count));
    let told = groups.iter().take(FAILURES_TOLD_MAX).map(|(count, same)| {
        let mut reasons = same.iter().flat_map(|group| &group.failure_reasons);
        let first = reasons.next().map(|first| &first.reason);
        let only = first.filter(|first| reasons.all(|other| other.reason == **first));
        let reason = only.unwrap_or(&same[0].failure_pattern);
        line(*count, &failures::last(same[0].failure_kind(), reason))
    });
    let mut lines: Vec<String> = told.collect();
    let others = groups.iter().skip(FAILURES_TOLD_MAX);
    if let count @ 1.. = others.map(|(count, _)| count).sum::<u64>() {
        lines.push(line(count, "others"));
    }
    lines
}

/// Buckets the summary's groups by `key`. Returns (total count, groups) for each bucket, largest total first.
fn added_up<'a, K: Eq + Hash>(
    summary: &'a DeadLetterSummary,
    key: impl Fn(&'a DeadLetterGroup) -> K,
) -> Vec<(u64, Vec<&'a DeadLetterGroup>)> {
    let mut places = HashMap::new();
    let mut sums: Vec<(u64, Vec<&DeadLetterGroup>)> = Vec::new();
    for group in &summary.groups {
        let place = *places.entry(key(group)).or_insert(sums.len());
        if place == sums.len() {
            sums.push((0, Vec::new()));
        }
        sums[place].0 += group.count;
        sums[place].1.push(group);
    }
    sums.sort_by_key(|(count, _)| Reverse(*count));
    sums
}

pub(crate) fn letters(count: u64) -> String {
    count_of(count, "dead letter")
}

/// A dead letter in full, for people: its details, history and body.
pub(crate) fn whole(letter: &PeekedMessage, queue: &str, group: &str) -> String {
    let state = message::state_with_time(letter);
    let delivered = match letter.delivery_count {
        0 => String::new(),
        count => format!(", delivered {count} time{}", plural(count.into())),
    };
    let id = letter.message_id;
    let size = show_bytes(letter.body_bytes);
    let place = in_sentence(queue, group);
    let mut lines = vec![format!(
        "message {id} in {place}: {state}{delivered}, {size}"
    )];
    let failed = letter.failures.as_ref().map(failures::text);
    lines.extend(failed.map(|failed| format!("  {failed}")));
    let content = Message::from(letter.message.clone().unwrap_or_default());
    lines.extend(content.properties().map(properties).unwrap_or_default());
    let headers = header_texts(&content);
    lines.extend(headers.map(|(key, value)| format!("  {}: {}", name(&key), name(&value))));
    lines.push(String::new());
    lines.extend(history(letter));
    lines.push(String::new());
    lines.push(message::body_text(content.body()));
    lines.join("\n")
}

fn properties(properties: &Properties) -> Vec<String> {
    let text = |text: &String| (!text.is_empty()).then(|| name(text));
    let told = [
        (
            "priority",
            properties.priority.map(|priority| priority.to_string()),
        ),
        ("ttl", duration(properties.ttl.as_ref()).map(show_duration)),
        ("content type", text(&properties.content_type)),
        ("key", text(&properties.ordering_key_text())),
        ("deduplication id", text(&properties.deduplication_id)),
        ("correlation id", text(&properties.correlation_id)),
        ("reply to", text(&properties.reply_to)),
    ];
    let told = told.into_iter();
    told.filter_map(|(what, value)| Some(format!("  {what}: {}", value?)))
        .chain(message::extra_lines(properties))
        .collect()
}

/// A dead letter's history, one line per event, in chronological order.
fn history(letter: &PeekedMessage) -> Vec<String> {
    let to = match letter.exchange.as_str() {
        "" => format!("`{}`", name(&letter.routing_key)),
        exchange => format!(
            "exchange `{}`, key `{}`",
            name(exchange),
            name(&letter.routing_key)
        ),
    };
    let mut first = format!("published to {to}");
    if let Some(from) = &letter.corrected_from {
        first = format!("{}, which was {first}", message::corrected_from(from));
    }
    let mut events = vec![(letter.published_at, first)];
    for death in &letter.deaths {
        let what = format!(
            "{} in {}",
            in_words(death.reason()),
            in_sentence(&death.queue, &death.group)
        );
        if death.count > 1 {
            events.push((death.first_time, what.clone()));
            let times = show_count(death.count);
            events.push((
                death.last_time,
                format!("{what} again, {times} times in all"),
            ));
        } else {
            events.push((death.last_time, what));
        }
    }
    events.sort_by_key(|(time, _)| time.map(|time| (time.seconds, time.nanos)));
    if letter.redriven_by != 0 {
        events.push((None, format!("sent here by job {}", letter.redriven_by)));
    }
    let line = |(at, what): (Option<Timestamp>, String)| match time(at.as_ref()) {
        Some(at) => format!("{at}   {what}"),
        None => what,
    };
    events.into_iter().map(line).collect()
}

fn age(time: Option<&Timestamp>, clock: Clock) -> String {
    time.map_or_else(|| "-".to_owned(), |time| show_about(clock.since(time)))
}

/// Words the reason why a message became a dead letter as a short phrase, such as "expired".
pub(super) fn in_words(reason: DeathReason) -> &'static str {
    match reason {
        DeathReason::Unspecified => "given up",
        DeathReason::Rejected => "rejected",
        DeathReason::Expired => "expired",
        DeathReason::MaxDeliveries => "failed too often",
        DeathReason::MaxLength => "overflowed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::proto::FailureReasonCount;

    fn at(seconds: i64) -> Option<Timestamp> {
        Some(Timestamp { seconds, nanos: 0 })
    }

    fn letter() -> PeekedMessage {
        let death = |reason: DeathReason, count, first, last| DeathRecord {
            queue: "jobs".to_owned(),
            reason: reason.into(),
            count,
            first_time: at(first),
            last_time: at(last),
            ..Default::default()
        };
        PeekedMessage {
            message_id: 7,
            message: Some(Message::new("resize\n17").header("customer", 12).into()),
            body_bytes: 9,
            routing_key: "jobs".to_owned(),
            published_at: at(0),
            deaths: vec![
                death(DeathReason::Rejected, 2, 60, 180),
                death(DeathReason::Expired, 1, 3_600, 3_600),
            ],
            ..Default::default()
        }
    }

    #[test]
    fn a_row_says_who_gave_it_up_and_why() {
        let now = at(3_600 + 8 * 86_400).unwrap().try_into().unwrap();
        let mut row = row(&letter(), Clock::showing(now));
        let age = std::mem::take(&mut row[4]);
        assert!(age.starts_with("8d"), "{age}");
        let headers = "customer=12";
        let expected = [
            "7",
            "0",
            "jobs",
            "expired",
            "",
            "1",
            "9 B",
            "",
            headers,
            "resize 17",
        ];
        assert_eq!(row, expected);
        let object = json(&letter());
        assert_eq!(
            (&object["source_queue"], &object["reason"]),
            (&"jobs".into(), &"expired".into())
        );
        assert_eq!(object["given_up_at"], "1970-01-01T01:00:00.000Z");
        assert_eq!(object["headers"]["customer"], 12);
    }

    #[test]
    fn they_are_counted_by_source_and_reason() {
        let group = |queue: &str, reason: DeathReason, count| DeadLetterGroup {
            source_queue: queue.to_owned(),
            reason: reason.into(),
            count,
            ..Default::default()
        };
        let mut summary = DeadLetterSummary::default();
        summary.groups = vec![
            group("jobs", DeathReason::Expired, 1_200),
            group("orders", DeathReason::MaxDeliveries, 1),
        ];
        let text =
            "1,201 dead letters in `late`: 1,200 expired in `jobs`, 1 failed too often in `orders`";
        assert_eq!(counted(&summary, "late", ""), text);
        let others = (0..5).map(|n| group(&format!("more {n}"), DeathReason::Rejected, 1));
        summary.groups.extend(others);
        assert!(counted(&summary, "late", "").ends_with(", 2 others"));
    }

    #[test]
    fn failures_are_counted_over_all_sources_by_their_patterns() {
        let group = |queue: &str, pattern: &str, reason: &str, count| DeadLetterGroup {
            source_queue: queue.to_owned(),
            reason: DeathReason::MaxDeliveries.into(),
            count,
            failure_kind: FailureKind::Nacked.into(),
            failure_pattern: pattern.to_owned(),
            failure_reasons: vec![FailureReasonCount {
                reason: reason.to_owned(),
                count,
            }],
            ..Default::default()
        };
        let mut summary = DeadLetterSummary::default();
        summary.groups = vec![
            group("jobs", "error *", "error 503", 9),
            group("jobs", "no table *", "no table 7", 6),
            group("orders", "no table *", "no table 8", 5),
        ];
        let lines = ["11   nacked: no table *", " 9   nacked: error 503"];
        assert_eq!(by_failure(&summary), lines);
        let text = "20 dead letters in `late`: 15 failed too often in `jobs`, 5 failed too often in `orders`";
        assert_eq!(counted(&summary, "late", ""), text);
        summary.groups = vec![DeadLetterGroup::default()];
        assert!(by_failure(&summary).is_empty());
    }

    #[test]
    fn its_history_is_in_the_order_of_time() {
        let text = whole(&letter(), "late", "");
        let expected = "message 7 in `late`: unknown, 9 B\n  customer: 12\n\n\
                        1970-01-01T00:00:00Z   published to `jobs`\n\
                        1970-01-01T00:01:00Z   rejected in `jobs`\n\
                        1970-01-01T00:03:00Z   rejected in `jobs` again, 2 times in all\n\
                        1970-01-01T01:00:00Z   expired in `jobs`\n\n\
                        resize\n17";
        assert_eq!(text, expected);
    }
}

//! Dead letters: where they come from, why and when their queues gave them up.

use prost_types::Timestamp;
use ticketrail_client::proto::{PeekedMessage, Properties};
use ticketrail_client::{Clock, DeadLetterSummary, DeathReason, DeathRecord, Message, last_death};

use super::message::{self, header_text};
use super::{about, duration, name, time};
use crate::units::{plural, show_about, show_bytes, show_count, show_duration};
pub(crate) use ticketrail_console::json::dead_letter::json;

const TITLES: [&str; 9] = [
    "#ID", "#OFFSET", "FROM", "REASON", "#AGE", "#TIMES", "#SIZE", "HEADERS", "BODY",
];

/// So many sources and reasons stand in a sentence.
const GROUPS_TOLD_MAX: usize = 5;

/// A table of dead letters. Where none has a header, there is no such column.
pub(crate) fn table(rows: &[[String; 9]]) -> String {
    super::table_of(&TITLES, rows, "HEADERS")
}

pub(crate) fn row(letter: &PeekedMessage, clock: Clock) -> [String; 9] {
    let death = last_death(&letter.deaths);
    let told = |tell: &dyn Fn(&DeathRecord) -> String| death.map_or_else(|| "-".to_owned(), tell);
    [
        letter.message_id.to_string(),
        letter.offset.to_string(),
        told(&|death| name(&death.queue)),
        told(&|death| message::reason(death.reason()).to_owned()),
        told(&|death| age(death.last_time.as_ref(), clock)),
        told(&|death| show_count(death.count)),
        show_bytes(letter.body_bytes),
        message::headers(letter),
        message::beginning(letter),
    ]
}

/// What tells a letter from the others of its id: `offset 1, rejected in `shipping``.
pub(crate) fn place(letter: &PeekedMessage) -> String {
    let death = last_death(&letter.deaths)
        .map(|death| format!(", {} in `{}`", in_words(death.reason()), name(&death.queue)));
    format!("offset {}{}", letter.offset, death.unwrap_or_default())
}

/// How many there are, from where and why: `3 dead letters in `late`: 2 expired in `jobs`, 1 rejected in `orders``.
pub(crate) fn counted(summary: &DeadLetterSummary, queue: &str) -> String {
    let told = summary.groups.iter().take(GROUPS_TOLD_MAX).map(|group| {
        let (count, queue) = (show_count(group.count), name(&group.source_queue));
        format!("{count} {} in `{queue}`", in_words(group.reason()))
    });
    let mut told: Vec<String> = told.collect();
    let others = summary.groups.iter().skip(GROUPS_TOLD_MAX);
    let others: u64 = others.map(|group| group.count).sum();
    if others > 0 {
        told.push(format!("{} others", show_count(others)));
    }
    format!(
        "{} in `{queue}`: {}",
        letters(summary.count()),
        told.join(", ")
    )
}

pub(crate) fn letters(count: u64) -> String {
    format!("{} dead letter{}", show_count(count), plural(count))
}

/// All of one, for people: what it is, its history, and its body.
pub(crate) fn whole(letter: &PeekedMessage, queue: &str) -> String {
    let state = match &letter.time_remaining {
        Some(remaining) => format!("{} ({})", message::state(letter), about(Some(remaining))),
        None => message::state(letter).to_owned(),
    };
    let delivered = match letter.delivery_count {
        0 => String::new(),
        count => format!(", delivered {count} time{}", plural(count.into())),
    };
    let id = letter.message_id;
    let size = show_bytes(letter.body_bytes);
    let mut lines = vec![format!(
        "message {id} in `{queue}`: {state}{delivered}, {size}"
    )];
    let content = Message::from(letter.message.clone().unwrap_or_default());
    lines.extend(content.properties().map(properties).unwrap_or_default());
    let headers = content.headers();
    lines.extend(
        headers.map(|(key, value)| format!("  {}: {}", name(key), name(&header_text(&value)))),
    );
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
        ("correlation id", text(&properties.correlation_id)),
        ("reply to", text(&properties.reply_to)),
    ];
    let told = told.into_iter();
    told.filter_map(|(what, value)| Some(format!("  {what}: {}", value?)))
        .collect()
}

/// What happened to it, a line for each, in the order of time.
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
        let what = format!("{} in `{}`", in_words(death.reason()), name(&death.queue));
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

/// What happened to messages that were given up for a reason.
fn in_words(reason: DeathReason) -> &'static str {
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
    use ticketrail_client::proto::DeadLetterGroup;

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
        assert_eq!(counted(&summary, "late"), text);
        let others = (0..5).map(|_| group("more", DeathReason::Rejected, 1));
        summary.groups.extend(others);
        assert!(counted(&summary, "late").ends_with(", 2 others"));
    }

    #[test]
    fn its_history_is_in_the_order_of_time() {
        let text = whole(&letter(), "late");
        let expected = "message 7 in `late`: unknown, 9 B\n  customer: 12\n\n\
                        1970-01-01T00:00:00Z   published to `jobs`\n\
                        1970-01-01T00:01:00Z   rejected in `jobs`\n\
                        1970-01-01T00:03:00Z   rejected in `jobs` again, 2 times in all\n\
                        1970-01-01T01:00:00Z   expired in `jobs`\n\n\
                        resize\n17";
        assert_eq!(text, expected);
    }
}

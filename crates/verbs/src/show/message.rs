//! Messages: deliveries, and what peeking shows.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use ticketrail_client::proto::{self, CorrectedFrom, PeekedMessage, Properties};
use ticketrail_client::{Clock, DeathRecord, Delivery, HeaderValue, Message, Receipt};
use ticketrail_views::json::message::extra_json;
use ticketrail_views::json::status::progress_json;
use ticketrail_views::text::units;

use super::name::is_terminal_control;
use super::{Show, about, failures, group, key, name, only_if, status, time_json};

pub(crate) use ticketrail_views::json::message::{
    corrected_from_json, deaths_json, extend, failures_json, header_text, message_json,
    peeked_json, reason, state,
};

/// The columns of [`peeked_row`].
pub(crate) const PEEKED_TITLES: [&str; 7] = [
    "#OFFSET",
    "#MESSAGE",
    "STATE",
    "#DELIVERIES",
    "#SIZE",
    "HEADERS",
    "BODY",
];

/// How many characters of a body fit a line of a table.
const BODY_CHARS: usize = 60;
/// How many characters of the headers fit their column.
const HEADERS_CHARS: usize = 40;
/// The default priority of a message.
const PRIORITY: u32 = 4;

/// Encodes a receipt as URL-safe base64, for users to copy and paste.
pub(crate) fn receipt(receipt: &Receipt) -> String {
    URL_SAFE_NO_PAD.encode(receipt.as_bytes())
}

pub(crate) fn parse_receipt(text: &str) -> Option<Receipt> {
    URL_SAFE_NO_PAD
        .decode(text.trim())
        .ok()
        .map(Receipt::from_bytes)
}

/// A delivery for programs. The body is text where it is UTF-8 and base64 where it is not;
/// `body_encoding` tells which.
pub(crate) fn delivery_json(delivery: &Delivery) -> Value {
    let mut object = message_json(delivery.message());
    let fields = json!({
        "message_id": delivery.message_id(),
        "offset": delivery.offset(),
        "delivery_count": delivery.delivery_count(),
        "published_at": time_json(delivery.published_at()),
        "exchange": delivery.exchange(),
        "routing_key": delivery.routing_key(),
        "receipt": receipt(delivery.receipt()),
        "lease_remaining_seconds": delivery.lease_remaining().as_millis() as f64 / 1000.0,
        "deaths": deaths_json(delivery.deaths()),
        "corrected_from": delivery.corrected_from().map(corrected_from_json),
        "failures": delivery.failures().map(failures_json),
        "keeps_result": delivery.keeps_result(),
        "progress": delivery.progress().map(progress_json),
    });
    extend(&mut object, fields);
    Value::Object(object)
}

/// Renders a delivery: only the body if `is_raw`, else as JSON if that is the output format, else with `for_people`.
pub(crate) fn printed(
    delivery: &Delivery,
    (show, is_raw): (Show, bool),
    for_people: fn(&Delivery) -> String,
) -> Vec<u8> {
    match is_raw {
        true => delivery.body().to_vec(),
        false if show.is_json() => delivery_json(delivery).to_string().into_bytes(),
        false => for_people(delivery).into_bytes(),
    }
}

/// A delivery for people, as a block of lines.
pub(crate) fn delivery_block(delivery: &Delivery) -> String {
    let priority = priority(delivery.message());
    let priority = priority.map_or_else(String::new, |priority| format!("   {priority}"));
    let mut lines = vec![format!(
        "message {}   offset {}   delivery {}{priority}   leased for {}",
        delivery.message_id(),
        delivery.offset(),
        delivery.delivery_count(),
        units::show_about(delivery.lease_remaining()),
    )];
    let origin = origin(delivery.exchange(), delivery.routing_key());
    lines.extend(origin.map(|origin| format!("  {origin}")));
    if let Some(properties) = delivery.message().properties() {
        let texts = [
            ("key", &properties.ordering_key_text()),
            ("deduplication id", &properties.deduplication_id),
            ("reply to", &properties.reply_to),
            ("correlation id", &properties.correlation_id),
        ];
        let set = texts.into_iter().filter(|(_, text)| !text.is_empty());
        lines.extend(set.map(|(what, text)| format!("  {what}: {}", name(text))));
        lines.extend(extra_lines(properties));
    }
    for (key, value) in header_texts(delivery.message()) {
        lines.push(format!("  {key}: {value}"));
    }
    for death in delivery.deaths() {
        lines.push(format!("  died: {}", death_text(death)));
    }
    let failed = delivery.failures().map(failures::text);
    lines.extend(failed.map(|failed| format!("  {failed}")));
    let progress = delivery.progress().map(status::progress);
    lines.extend(progress.map(|progress| format!("  progress: {progress}")));
    let corrected = delivery.corrected_from().map(corrected_from);
    lines.extend(corrected.map(|corrected| format!("  {corrected}")));
    lines.push(format!("  receipt: {}", receipt(delivery.receipt())));
    lines.push(body_text(delivery.body()));
    lines.join("\n")
}

/// A delivery for people, in one line.
pub(crate) fn delivery_line(delivery: &Delivery) -> String {
    let again = match delivery.delivery_count() {
        0 | 1 => String::new(),
        count => format!(" (delivery {count})"),
    };
    let dead = match delivery.last_death() {
        Some(death) => format!(" (died: {})", death_text(death)),
        None => String::new(),
    };
    let origin = origin(delivery.exchange(), delivery.routing_key());
    let remarks = origin.into_iter().chain(priority(delivery.message()));
    let remarks = remarks.chain(key::of_message(delivery.message().properties()));
    let remarks: String = remarks.map(|remark| format!(" ({remark})")).collect();
    format!(
        "{}{remarks}{again}{dead}  {}",
        delivery.message_id(),
        body_text(delivery.body())
    )
}

/// A message of a stream for people, in one line: its offset, its time and its body.
pub(crate) fn kept_line(kept: &PeekedMessage) -> String {
    let time = time_json(kept.published_at.as_ref()).unwrap_or_default();
    let origin = origin(&kept.exchange, &kept.routing_key);
    let message = kept.message.as_ref();
    let properties = message.and_then(|message| message.properties.as_ref());
    let remarks = origin.into_iter().chain(key::of_message(properties));
    let remarks = remarks.chain(in_partition(kept));
    let remarks: String = remarks.map(|remark| format!(" ({remark})")).collect();
    // A Redis entry with several fields has only headers.
    let body = message.map(|message| match kept.body_bytes {
        0 => all_headers(kept),
        _ => body_text(&message.body),
    });
    let line = format!(
        "{}  {time}{remarks}  {}",
        kept.offset,
        body.unwrap_or_default()
    );
    line.replace(is_terminal_control, " ").trim_end().to_owned()
}

/// Where Kafka's clients see a message.
fn in_partition(peeked: &PeekedMessage) -> Option<String> {
    let at = peeked.in_partition?;
    Some(format!("partition {}, offset {}", at.partition, at.offset))
}

/// A message's priority, unless it is the default.
fn priority(message: &Message) -> Option<String> {
    let priority = message.properties()?.priority?;
    (priority != PRIORITY).then(|| format!("priority {priority}"))
}

/// The exchange and routing key that a message was published with; `None` if it was published directly to its queue.
fn origin(exchange: &str, routing_key: &str) -> Option<String> {
    let key = match routing_key {
        "" => String::new(),
        key => format!(": {}", name(key)),
    };
    (!exchange.is_empty()).then(|| format!("from {}{key}", name(exchange)))
}

/// A line for each extra property that is set.
pub(super) fn extra_lines(properties: &Properties) -> impl Iterator<Item = String> + use<> {
    let mut extra = extra_json(properties);
    // The ordering key has a line of its own.
    extra.retain(|field, _| field != "key" && field != "key_encoding");
    extra.into_iter().map(|(key, value)| {
        let shown = value.as_str().map_or_else(|| value.to_string(), name);
        format!("  {}: {shown}", key.replace('_', " "))
    })
}

/// The row of a message in the table of `peek`.
pub(crate) fn peeked_row(peeked: &PeekedMessage, with_body: bool, clock: Clock) -> [String; 7] {
    let message = Message::from(peeked.message.clone().unwrap_or_default());
    let mut remarks = Vec::from_iter(origin(&peeked.exchange, &peeked.routing_key));
    remarks.extend(priority(&message));
    remarks.extend(key::of_message(message.properties()));
    remarks.extend(in_partition(peeked));
    let expires_at = peeked.expires_at.as_ref();
    remarks.extend(
        expires_at.map(|time| format!("expires in {}", units::show_about(clock.until(time)))),
    );
    remarks.extend(peeked.corrected_from.as_ref().map(corrected_from));
    for (key, value) in header_texts(&message) {
        remarks.push(format!("{key}={value}"));
    }
    for death in &peeked.deaths {
        remarks.push(format!("died: {}", death_text(death)));
    }
    let failed = peeked.failures.as_ref().map(failures::in_short);
    remarks.extend(failed.map(|failed| format!("({failed})")));
    [
        peeked.offset.to_string(),
        peeked.message_id.to_string(),
        state_with_time(peeked),
        peeked.delivery_count.to_string(),
        units::show_bytes(peeked.body_bytes),
        remarks.join(" ").replace(is_terminal_control, " "),
        only_if(with_body, || beginning(peeked)),
    ]
}

/// A message's state, with the time for which that state still lasts.
pub(super) fn state_with_time(peeked: &PeekedMessage) -> String {
    match &peeked.time_remaining {
        Some(remaining) => format!("{} ({})", state(peeked), about(Some(remaining))),
        None => state(peeked).to_owned(),
    }
}

/// Describes the original message that a corrected message replaced.
pub(super) fn corrected_from(letter: &CorrectedFrom) -> String {
    let (id, offset, queue) = (letter.message_id, letter.offset, name(&letter.queue));
    format!("corrected from message {id} at offset {offset} of `{queue}`")
}

fn death_text(death: &DeathRecord) -> String {
    let times = only_if(death.count > 1, || format!(" {} times", death.count));
    format!(
        "{} in {}{times}",
        reason(death.reason()),
        group::cell(&death.queue, &death.group)
    )
}

pub(super) fn body_text(body: &[u8]) -> String {
    match std::str::from_utf8(body) {
        Ok(text) => text.to_owned(),
        Err(_) => format!("base64:{}", STANDARD.encode(body)),
    }
}

/// The first characters of a message's body, on one line.
pub(super) fn beginning(peeked: &PeekedMessage) -> String {
    let body: &[u8] = match &peeked.message {
        Some(message) => &message.body,
        None => &[],
    };
    shorten(&body_text(body), BODY_CHARS)
}

/// A message's headers, for people. AMQP's tables and lists are binary, so only their size is shown.
pub(super) fn header_texts(message: &Message) -> impl Iterator<Item = (String, String)> {
    let size = |bytes: usize| units::show_bytes(bytes as u64);
    let headers = proto::Message::from(message.clone()).headers;
    headers.into_iter().filter_map(move |header| {
        let value = HeaderValue::from(header.value?.value?);
        let text = match (header.type_label.as_str(), &value) {
            ("A", HeaderValue::Bytes(list)) => format!("(AMQP list, {})", size(list.len())),
            ("F", HeaderValue::Bytes(table)) => format!("(AMQP table, {})", size(table.len())),
            _ => header_text(&value),
        };
        Some((header.key, text))
    })
}

/// A message's first headers, in one line.
pub(super) fn headers(peeked: &PeekedMessage) -> String {
    shorten(&all_headers(peeked), HEADERS_CHARS)
}

fn all_headers(peeked: &PeekedMessage) -> String {
    let message = Message::from(peeked.message.clone().unwrap_or_default());
    let headers = header_texts(&message).map(|(key, value)| format!("{key}={value}"));
    headers.collect::<Vec<_>>().join(" ")
}

/// A text of several lines, with the characters escaped that a terminal would interpret.
pub(crate) fn block(text: &str) -> String {
    let mut shown = String::new();
    for character in text.replace("\r\n", "\n").trim_end().chars() {
        match is_terminal_control(character) && !matches!(character, '\n' | '\t') {
            true => shown.extend(character.escape_unicode()),
            false => shown.push(character),
        }
    }
    shown
}

/// Shortens a text to one line of at most `most` characters.
pub(super) fn shorten(text: &str, most: usize) -> String {
    let plain = |c: char| if is_terminal_control(c) { ' ' } else { c };
    let mut short: String = text.chars().take(most).map(plain).collect();
    if text.chars().nth(most).is_some() {
        short.pop();
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::MessageState;

    fn peeked_row(peeked: &PeekedMessage, with_body: bool) -> [String; 7] {
        super::peeked_row(peeked, with_body, Clock::showing(std::time::UNIX_EPOCH))
    }

    fn peeked(message: Message) -> PeekedMessage {
        PeekedMessage {
            state: MessageState::InFlight.into(),
            message_id: 7,
            offset: 3,
            delivery_count: 2,
            body_bytes: message.body().len() as u64,
            message: Some(message.into()),
            time_remaining: Some(prost_types::Duration {
                seconds: 29,
                nanos: 500_000_000,
            }),
            ..Default::default()
        }
    }

    #[test]
    fn json_has_text_as_text_and_bytes_as_base64() {
        let text = peeked_json(&peeked(Message::new("hé").header("n", 5)), true);
        assert_eq!(
            (&text["body"], &text["body_encoding"]),
            (&json!("hé"), &json!("utf8"))
        );
        assert_eq!(text["headers"], json!({"n": 5}));
        assert_eq!(text["time_remaining_seconds"], json!(29.5));
        let bytes = peeked_json(&peeked(Message::new(vec![0xff, 0])), true);
        assert_eq!(
            (&bytes["body"], &bytes["body_encoding"]),
            (&json!("/wA="), &json!("base64"))
        );
        assert_eq!(
            peeked_json(&peeked(Message::new("x")), false).get("body"),
            None
        );
    }

    #[test]
    fn a_tombstone_is_marked_in_rows_and_lines() {
        let tombstone = peeked(Message::tombstone("tea"));
        assert_eq!(peeked_row(&tombstone, true)[5], "key tea, tombstone");
        assert!(kept_line(&tombstone).contains("(key tea, tombstone)"));
    }

    #[test]
    fn rows_are_one_line() {
        let body = "line\n".repeat(40);
        let row = peeked_row(&peeked(Message::new(body).header("a", "b")), true);
        assert_eq!(
            row[..6],
            ["3", "7", "in flight (29.5s)", "2", "200 B", "a=b"]
        );
        assert_eq!(row[6].chars().count(), BODY_CHARS);
        assert!(row[6].ends_with('…') && !row[6].contains('\n'));
    }

    #[test]
    fn a_message_of_an_exchange_says_which_way_it_came() {
        let mut message = peeked(Message::new("disk full"));
        message.routing_key = "errors".to_owned();
        assert_eq!(peeked_row(&message, true)[5], "");
        message.exchange = "logs".to_owned();
        message.routing_key = "kern.error".to_owned();
        assert_eq!(peeked_row(&message, true)[5], "from logs: kern.error");
        assert_eq!(peeked_json(&message, true)["exchange"], "logs");
        message.routing_key.clear();
        assert_eq!(peeked_row(&message, true)[5], "from logs");
    }

    #[test]
    fn what_is_more_or_less_urgent_says_so() {
        let of = |priority| peeked(Message::new("disk full").priority(priority));
        assert_eq!(peeked_row(&of(9), true)[5], "priority 9");
        assert_eq!(peeked_row(&of(0), true)[5], "priority 0");
        assert_eq!(peeked_row(&of(PRIORITY), true)[5], "");
        assert_eq!(peeked_json(&of(9), true)["priority"], 9);
    }

    #[test]
    fn a_header_stays_in_its_row() {
        let message = peeked(Message::new("x").header("note", "a\nb\u{1b}[2J"));
        assert_eq!(peeked_row(&message, true)[5], "note=a b [2J");
    }

    #[test]
    fn receipts_survive_copy_and_paste() {
        let original = Receipt::from_bytes(vec![0, 255, 254, 1]);
        let text = receipt(&original);
        assert!(
            text.chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
        );
        assert_eq!(parse_receipt(&format!(" {text}\n")), Some(original));
        assert_eq!(parse_receipt("no receipt"), None);
    }
}

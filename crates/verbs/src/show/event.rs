//! What happened to a message.

use ticketrail_client::proto::{MessageEvent, MessageEventKind as Kind};

use super::dead_letter::in_words;
use super::{failures, name, time_json};

pub(crate) use ticketrail_views::json::message::event_json as json;

pub(crate) fn table(events: &[MessageEvent]) -> String {
    let mut table = super::table(&["TIME", "QUEUE", "#OFFSET", "EVENT"]);
    for event in events {
        table.add_row([
            // Use the JSON time format: it always has milliseconds, so all rows have the same width.
            time_json(event.time.as_ref()).unwrap_or_default(),
            super::group::cell(&event.queue, &event.group),
            event.offset.to_string(),
            text(event),
        ]);
    }
    super::lines(&table)
}

fn text(event: &MessageEvent) -> String {
    let why = in_words(event.death_reason());
    let to = name(&event.to_queue);
    match event.kind() {
        Kind::Unspecified => "unknown".to_owned(),
        Kind::Delivered => format!("delivery {}{}", event.delivery_count, consumer(event)),
        Kind::Acknowledged => "acknowledged".to_owned(),
        Kind::Failed => failures::last(event.failure_kind(), &event.failure_reason),
        Kind::Released => "released, without using up a delivery".to_owned(),
        Kind::Parked => format!("parked: {why}"),
        Kind::DeadLettered => format!("dead-lettered to `{to}`: {why}"),
        Kind::Dropped => format!("dropped: {why}"),
        Kind::Moved => format!("moved to `{to}` by an operator"),
        Kind::Deleted if event.replaced_by != 0 => {
            let replaced = format!("replaced by message {}", event.replaced_by);
            match event.old_body_sha256.as_str() {
                "" => replaced,
                hash => format!("{replaced}; the old body had the SHA-256 {hash}"),
            }
        }
        Kind::Deleted => "deleted or replaced by an operator".to_owned(),
    }
}

/// Who got a delivery, as far as that is known.
fn consumer(event: &MessageEvent) -> String {
    match (event.consumer_name.as_str(), event.client.as_str()) {
        ("", "") => String::new(),
        ("", client) => format!(" to {client}"),
        (who, "") => format!(" to {}", name(who)),
        (who, client) => format!(" to {} at {client}", name(who)),
    }
}

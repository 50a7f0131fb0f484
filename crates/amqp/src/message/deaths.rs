//! A dead letter's history, as the headers that RabbitMQ adds.
//!
//! The history is part of the state, and the stored message never changes. So an `x-death` among the stored headers is from before a
//! program republished the message. It is continued, as in RabbitMQ 3: retry loops count on that.

use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Stored;

use super::headers::{Headers, header_value, text};
use crate::wire::{ShortString, Table, Value};

const HISTORY: &str = "x-death";

/// Adds `x-death`, newest first, and the headers about the first and the last death. `deaths` has the oldest first.
pub(super) fn record(
    headers: &mut Headers,
    deaths: &[v1::DeathRecord],
    published: &v1::Route,
    expiration: Option<ShortString>,
) {
    let began = |death: &&v1::DeathRecord| {
        let time = death.first_time.unwrap_or_default();
        (time.seconds, time.nanos, death.arrived_by.is_some())
    };
    let (Some(first), Some(last)) = (deaths.iter().min_by_key(began), deaths.last()) else {
        return;
    };
    let mut entries: Vec<Value> = match headers.get(HISTORY) {
        Some(Value::Array(earlier)) => earlier.iter().collect(),
        _ => Vec::new(),
    };
    if entries.is_empty() {
        summarize(headers, "first", first, published);
    }
    summarize(headers, "last", last, published);
    for death in deaths {
        let mut earlier = entries.iter().enumerate();
        let entry = match earlier.find_map(|(place, entry)| Some((place, continued(entry, death)?)))
        {
            Some((place, entry)) => {
                entries.remove(place);
                entry
            }
            None => new_entry(
                death,
                published,
                expiration.as_ref().filter(|_| death == first),
            ),
        };
        entries.insert(0, Value::Table(entry));
    }
    headers.set(HISTORY, Value::Array(entries.into_iter().collect()));
}

fn summarize(headers: &mut Headers, which: &str, death: &v1::DeathRecord, published: &v1::Route) {
    let route = death.arrived_by.as_ref().unwrap_or(published);
    for (name, value) in [
        ("exchange", route.exchange.as_str()),
        ("queue", death.queue.as_str()),
        ("reason", reason(death)),
    ] {
        headers.set(&format!("x-{which}-death-{name}"), text(value));
    }
}

fn new_entry(
    death: &v1::DeathRecord,
    published: &v1::Route,
    expiration: Option<&ShortString>,
) -> Table {
    let route = death.arrived_by.as_ref().unwrap_or(published);
    let keys = [text(&route.routing_key)].into_iter().collect();
    let time = death.first_time.unwrap_or_default();
    let fields = [
        ("count", Value::I64(death.count as i64)),
        ("reason", text(reason(death))),
        ("queue", text(&death.queue)),
        ("time", Value::Timestamp(time.seconds as u64)),
        ("exchange", text(&route.exchange)),
        ("routing-keys", Value::Array(keys)),
    ];
    let expiration =
        expiration.map(|ms| ("original-expiration", Value::String(ms.bytes().clone())));
    let named = |(key, value)| (ShortString::truncated(key), value);
    fields.into_iter().chain(expiration).map(named).collect()
}

/// Adds the deaths to the count of an earlier entry. `None` if that has another queue or reason.
fn continued(entry: &Value, death: &v1::DeathRecord) -> Option<Table> {
    let Value::Table(entry) = entry else {
        return None;
    };
    let has =
        |key, wanted: &str| matches!(entry.get(key), Some(Value::String(found)) if found == wanted);
    if !has("queue", &death.queue) || !has("reason", reason(death)) {
        return None;
    }
    // A client encodes the count again, in the width that it prefers.
    let earlier = match entry
        .get("count")
        .and_then(|count| header_value(&count).value)
    {
        Some(Stored::Integer(count)) => count,
        _ => 1,
    };
    let count = Value::I64(earlier.saturating_add_unsigned(death.count));
    let others = entry.iter().filter(|(key, _)| key.bytes() != "count");
    Some(
        others
            .chain([(ShortString::truncated("count"), count)])
            .collect(),
    )
}

fn reason(death: &v1::DeathRecord) -> &'static str {
    match death.reason() {
        v1::DeathReason::Rejected | v1::DeathReason::Unspecified => "rejected",
        v1::DeathReason::Expired => "expired",
        v1::DeathReason::MaxDeliveries => "delivery_limit",
        v1::DeathReason::MaxLength => "maxlen",
    }
}

//! The headers in which RabbitMQ tells a letter's first and last death. No stored message has them, but bindings may match them.

use ticketrail_core::exchange::Headers;
use ticketrail_core::{Death, DeathReason};
use ticketrail_proto::stored::header_value_bytes;
use ticketrail_proto::v1::header_value::Value;

const HISTORY: &str = "x-death";

/// Adds them to the headers of a letter that was published to `exchange`. `deaths` has the oldest first.
pub(super) fn add(headers: &mut Headers, deaths: &[Death], exchange: &str) {
    let began = |death: &&Death| (death.first_time, death.arrived_by.is_some());
    let (Some(first), Some(last)) = (deaths.iter().min_by_key(began), deaths.last()) else {
        return;
    };
    // A letter that a program has republished keeps its first death.
    if !headers.iter().any(|(key, _)| key == HISTORY) {
        summarize(headers, "first", first, exchange);
    }
    summarize(headers, "last", last, exchange);
}

fn summarize(headers: &mut Headers, which: &str, death: &Death, published_to: &str) {
    let route = death.arrived_by.as_ref();
    let reason = match death.reason {
        DeathReason::Rejected => "rejected",
        DeathReason::Expired => "expired",
        DeathReason::MaxDeliveries => "delivery_limit",
        DeathReason::MaxLength => "maxlen",
    };
    for (name, text) in [
        (
            "exchange",
            route.map_or(published_to, |route| route.exchange.as_str()),
        ),
        ("queue", death.queue.as_str()),
        ("reason", reason),
    ] {
        let key = format!("x-{which}-death-{name}");
        let value = header_value_bytes(&Value::Text(text.to_owned()).into());
        headers.retain(|(other, _)| *other != key);
        headers.push((key, value.unwrap_or_default()));
    }
}

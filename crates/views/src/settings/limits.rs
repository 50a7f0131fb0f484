//! The options of `queue create` and `queue update` for capacity, time to live, delivery rate and expiry.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Deserialize;

use crate::text::units::{parse_bytes, parse_duration};

/// Limits of a queue. `none` takes one away.
#[derive(Debug, Clone, Default, Args)]
pub struct LimitOptions {
    /// The longest time that a message waits for a consumer, such as 1h, or none. An expired message becomes a dead letter.
    /// Without a dead-letter target it is dropped [default for a new queue: none]
    #[arg(long, value_parser = parse_duration_or_none, value_name = "DURATION")]
    pub message_ttl: Option<OrNone<Duration>>,
    /// The maximum number of messages in the queue, including those in flight, or none [default for a new queue: none]
    #[arg(long, value_parser = parse_max_messages, value_name = "N")]
    pub max_messages: Option<OrNone<u64>>,
    /// The maximum size of all messages in the queue, such as 1GiB, or none [default for a new queue: none]
    #[arg(long, value_parser = parse_max_bytes, value_name = "SIZE")]
    pub max_bytes: Option<OrNone<u64>>,
    /// The policy when the queue is full [default for a new queue: reject-publish]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub overflow: Option<Overflow>,
    /// Deliver at most N messages per second, such as 100 or 0.5, or none. Use it to protect a slow system behind the consumers
    /// [default for a new queue: none]
    #[arg(long, value_parser = parse_rate, value_name = "N")]
    pub rate: Option<OrNone<f64>>,
    /// Delete the queue and its ready messages when it has been unused for this long, such as 1h, or none. A queue is in use
    /// while it has a consumer, a lease, a delayed message or a pending retry, and while it is paused. Receiving from it,
    /// publishing to it by name, creating it again and an arriving dead letter also count as use [default for a new queue: none]
    #[arg(long, value_parser = parse_duration_or_none, value_name = "DURATION")]
    pub idle_expiry: Option<OrNone<Duration>>,
}

/// A setting that can be taken away again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OrNone<T>(pub Option<T>);

/// What happens when a queue would hold more than it may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Overflow {
    /// New messages are refused. Producers wait until the queue is no longer full
    #[value(alias = "reject_publish")]
    RejectPublish,
    /// The oldest messages are dropped and counted
    #[value(alias = "drop_head")]
    DropHead,
    /// The oldest messages become dead letters
    #[value(alias = "dead_letter_head")]
    DeadLetterHead,
}

/// Parses a duration or `none`.
pub fn parse_duration_or_none(text: &str) -> Result<OrNone<Duration>, String> {
    or_none(text, parse_duration)
}

/// Parses a number or `none`.
pub fn parse_max_messages(text: &str) -> Result<OrNone<u64>, String> {
    or_none(text, |text| {
        let number = text.parse();
        number.map_err(|_| "write a number, or none".to_owned())
    })
}

/// Parses a size or `none`.
pub fn parse_max_bytes(text: &str) -> Result<OrNone<u64>, String> {
    or_none(text, parse_bytes)
}

/// Parses a rate or `none`.
pub fn parse_rate(text: &str) -> Result<OrNone<f64>, String> {
    or_none(text, parse_speed)
}

/// Parses a rate in messages per second.
pub fn parse_speed(text: &str) -> Result<f64, String> {
    let number = text.parse().ok();
    let number = number.filter(|number: &f64| number.is_finite());
    number.ok_or_else(|| "write how many messages a second, such as 100 or 0.5".to_owned())
}

fn or_none<T>(text: &str, parse: fn(&str) -> Result<T, String>) -> Result<OrNone<T>, String> {
    match text {
        "none" => Ok(OrNone(None)),
        _ => parse(text).map(|value| OrNone(Some(value))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_a_value_or_none() {
        let hour = Duration::from_secs(3_600);
        assert_eq!(parse_duration_or_none("1h"), Ok(OrNone(Some(hour))));
        assert_eq!(parse_duration_or_none("none"), Ok(OrNone(None)));
        assert_eq!(parse_max_messages("10000"), Ok(OrNone(Some(10_000))));
        assert_eq!(parse_max_bytes("1GiB"), Ok(OrNone(Some(1 << 30))));
        assert_eq!(parse_rate("0.5"), Ok(OrNone(Some(0.5))));
        assert!(parse_max_messages("-1").is_err() && parse_max_messages("many").is_err());
        assert!(parse_rate("inf").is_err() && parse_rate("100/s").is_err());
    }
}

//! The settings of a queue, as `queue create` and `queue update` take them.
#![allow(missing_docs, reason = "clap would print doc comments as help")]

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use serde::Deserialize;

use super::{KeyOptions, LimitOptions, RetentionOptions};
use crate::text::units::parse_duration;

/// The settings of a queue.
#[derive(Debug, Clone, Default, Args)]
pub struct QueueOptions {
    /// The time that a consumer has to settle or extend a delivery [default for a new queue: 30s]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub lease: Option<Duration>,
    /// Give up on a message after N failed deliveries: a number, never or default. With 1, a consumer's crash gives up on all its
    /// unsettled messages, so use a prefetch of 1 [default for a new queue: 10 with a dead-letter queue, else never]
    #[arg(long, value_parser = parse_max_deliveries, value_name = "N")]
    pub max_deliveries: Option<MaxDeliveries>,
    #[command(flatten)]
    pub target: TargetOptions,
    /// The policy for rejected messages if there is no dead-letter queue [default for a new queue: drop]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub on_reject: Option<OnReject>,
    /// Deliver messages to one consumer at a time, in order. Other consumers stand by
    #[arg(long)]
    pub single_active_consumer: bool,
    #[command(flatten)]
    pub keys: KeyOptions,
    #[command(flatten)]
    pub limits: LimitOptions,
    #[command(flatten)]
    pub retry: RetryOptions,
    #[command(flatten)]
    pub backoff: BackoffOptions,
    #[command(flatten)]
    pub retention: RetentionOptions,
}

/// Where messages go that a queue gives up on.
#[derive(Debug, Clone, Default, Args)]
pub struct TargetOptions {
    /// The dead-letter queue, which gets the messages that this queue gives up on. Without one, messages are parked after too
    /// many failures, and dropped when expired or rejected (see --on-reject)
    #[arg(long, value_name = "QUEUE")]
    pub dead_letter: Option<String>,
    /// Send dead letters to this exchange instead. Its bindings decide which queues get them
    #[arg(long, value_name = "NAME", conflicts_with = "dead_letter", value_parser = NonEmptyStringValueParser::new())]
    pub dead_letter_exchange: Option<String>,
    /// The routing key for --dead-letter-exchange [default: the key of each message]
    #[arg(
        long,
        visible_alias = "dead-letter-routing-key",
        value_name = "KEY",
        requires = "dead_letter_exchange",
        conflicts_with = "dead_letter"
    )]
    pub dead_letter_key: Option<String>,
}

/// How long failed messages wait before they are ready again. Each part is a setting of its own.
#[derive(Debug, Clone, Default, Args)]
pub struct RetryOptions {
    /// The wait before a failed message is ready again: a duration, none or default. The wait grows with each failure [default
    /// for a new queue: 1s]
    #[arg(long, value_parser = parse_wait, value_name = "DURATION")]
    pub retry_backoff: Option<Wait>,
    /// The factor by which each further wait grows [default for a new queue: 2]
    #[arg(long, value_name = "FACTOR")]
    pub retry_backoff_factor: Option<f64>,
    /// The longest wait [default for a new queue: 1m]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub retry_backoff_max: Option<Duration>,
    /// The largest share by which a wait is shortened, so that failed messages are not all retried at once [default for a new
    /// queue: 25]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(0..=100))]
    pub retry_backoff_jitter: Option<u32>,
    /// Whether the first retry happens without a wait [default for a new queue: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub retry_backoff_first_at_once: Option<bool>,
}

/// The same for scripts that were written for release 0.1.0, where all of it was one setting: a part that is not named
/// gets the default of that release.
#[derive(Debug, Clone, Default, Args)]
pub struct BackoffOptions {
    #[arg(long, hide = true, value_parser = parse_duration, value_name = "DURATION",
          conflicts_with_all = RETRY_OPTIONS)]
    pub backoff: Option<Duration>,
    #[arg(long, hide = true, requires = "backoff", value_name = "FACTOR")]
    pub backoff_factor: Option<f64>,
    #[arg(long, hide = true, requires = "backoff", value_parser = parse_duration, value_name = "DURATION")]
    pub backoff_max: Option<Duration>,
    #[arg(long, hide = true, requires = "backoff", value_name = "PERCENT",
          value_parser = clap::value_parser!(u32).range(0..=100))]
    pub backoff_jitter: Option<u32>,
}

/// What `queue update` changes.
#[derive(Debug, Clone, Default, Args)]
pub struct QueueChanges {
    #[command(flatten)]
    pub settings: QueueOptions,
    /// Remove the dead-letter queue or exchange from the settings. Parked messages stay parked
    #[arg(long, conflicts_with_all = ["dead_letter", "dead_letter_exchange", "dead_letter_key"])]
    pub no_dead_letter: bool,
    /// Deliver messages to all consumers
    #[arg(long, conflicts_with = "single_active_consumer")]
    pub no_single_active_consumer: bool,
    /// The same as --retry-backoff none, for scripts that were written for release 0.1.0.
    #[arg(long, hide = true, conflicts_with_all = ["backoff", "backoff_factor", "backoff_max"],
          conflicts_with_all = RETRY_OPTIONS)]
    pub no_backoff: bool,
}

/// The names of [`RetryOptions`].
const RETRY_OPTIONS: [&str; 5] = [
    "retry_backoff",
    "retry_backoff_factor",
    "retry_backoff_max",
    "retry_backoff_jitter",
    "retry_backoff_first_at_once",
];

/// After how many deliveries a message is given up; 0 means never, and `None` the cluster's default.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MaxDeliveries(pub Option<u32>);

/// How long a message waits after its first failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// Not at all, and after no other failure either.
    Never,
    /// As in a queue of which nothing is said.
    Default,
    /// So long, and longer after each further one.
    For(Duration),
}

/// What becomes of a rejected message that has nowhere to go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnReject {
    /// The message is deleted and counted as dropped
    Drop,
    /// The message stays in the queue and is not delivered: see `ticketrail dead`
    Park,
}

/// Parses a number, `never` or `default`.
pub fn parse_max_deliveries(text: &str) -> Result<MaxDeliveries, String> {
    match text {
        "default" => Ok(MaxDeliveries(None)),
        "never" => Ok(MaxDeliveries(Some(0))),
        _ => match text.parse() {
            Ok(number) => Ok(MaxDeliveries(Some(number))),
            Err(_) => Err("write a number, never or default".to_owned()),
        },
    }
}

/// Parses a duration, `none` or `default`.
pub fn parse_wait(text: &str) -> Result<Wait, String> {
    match text {
        "default" => Ok(Wait::Default),
        "none" => Ok(Wait::Never),
        _ => match parse_duration(text)? {
            base if base.is_zero() => Ok(Wait::Never),
            base => Ok(Wait::For(base)),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_stand_beside_numbers() {
        let second = Duration::from_secs(1);
        assert_eq!(parse_max_deliveries("never"), parse_max_deliveries("0"));
        assert_eq!(parse_max_deliveries("3"), Ok(MaxDeliveries(Some(3))));
        assert_eq!(parse_max_deliveries("default"), Ok(MaxDeliveries(None)));
        assert!(parse_max_deliveries("-1").is_err());
        assert_eq!(parse_wait("none"), parse_wait("0s"));
        assert_eq!(parse_wait("1s"), Ok(Wait::For(second)));
        assert_eq!(parse_wait("default"), Ok(Wait::Default));
        assert!(parse_wait("soon").is_err());
    }
}

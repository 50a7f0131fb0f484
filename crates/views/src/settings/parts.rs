//! Settings that have several flags each: the dead-letter target, the retry backoff, and a stream's retention.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use ticketrail_client::{DeadLetterTarget, Target};

use super::field::{or_none, parse_count};
use crate::text::units::{parse_bytes, parse_duration};

/// Where messages go that a queue gives up on.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct TargetOptions {
    /// The dead-letter queue, which gets the messages that fail permanently in this queue. Without one, messages are parked after too
    /// many failures, and dropped when expired or rejected (see --on-reject)
    #[arg(long, value_name = "QUEUE")]
    dead_letter: Option<String>,
    /// Send dead letters to this exchange instead. Its bindings decide which queues get them
    #[arg(long, value_name = "NAME", conflicts_with = "dead_letter", value_parser = NonEmptyStringValueParser::new())]
    dead_letter_exchange: Option<String>,
    /// The routing key for --dead-letter-exchange [default: the routing key of each message]
    #[arg(
        long,
        visible_alias = "dead-letter-routing-key",
        value_name = "KEY",
        requires = "dead_letter_exchange",
        conflicts_with = "dead_letter"
    )]
    dead_letter_key: Option<String>,
}

impl TargetOptions {
    pub(super) fn target(self) -> Option<DeadLetterTarget> {
        let target = match (self.dead_letter, self.dead_letter_key) {
            (Some(queue), _) => Target::queue(queue),
            (None, Some(key)) => Target::exchange(self.dead_letter_exchange?).key(key),
            (None, None) => Target::exchange(self.dead_letter_exchange?),
        };
        Some(target.into())
    }
}

/// How long failed messages wait before they are ready again. Each part is a setting of its own.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct RetryOptions {
    /// The delay before a failed message is retried: a duration, none or default. The delay grows with each failure [default
    /// for a new queue: 1s]
    #[arg(long, value_parser = parse_wait, value_name = "DURATION")]
    pub(crate) retry_backoff: Option<Wait>,
    /// The factor by which each further delay grows [default for a new queue: 2]
    #[arg(long, value_name = "FACTOR")]
    pub(crate) retry_backoff_factor: Option<f64>,
    /// The maximum delay [default for a new queue: 1m]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) retry_backoff_max: Option<Duration>,
    /// The largest share by which a delay is randomly shortened, so that failed messages are not all retried at once [default for a new
    /// queue: 25]
    #[arg(long, value_name = "PERCENT", value_parser = clap::value_parser!(u32).range(0..=100))]
    pub(crate) retry_backoff_jitter: Option<u32>,
    /// Whether the first retry happens without a delay [default for a new queue: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) retry_backoff_first_at_once: Option<bool>,
}

/// The hidden backoff flags of release 0.1.0. They replace the whole backoff: a part that is not named gets that release's default.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct BackoffOptions {
    #[arg(long, hide = true, value_parser = parse_duration, value_name = "DURATION",
          conflicts_with_all = RETRY_OPTIONS)]
    pub(super) backoff: Option<Duration>,
    #[arg(long, hide = true, requires = "backoff", value_name = "FACTOR")]
    pub(super) backoff_factor: Option<f64>,
    #[arg(long, hide = true, requires = "backoff", value_parser = parse_duration, value_name = "DURATION")]
    pub(super) backoff_max: Option<Duration>,
    #[arg(long, hide = true, requires = "backoff", value_name = "PERCENT",
          value_parser = clap::value_parser!(u32).range(0..=100))]
    pub(super) backoff_jitter: Option<u32>,
}

/// The names of [`RetryOptions`], which are also their keys in a topology file.
pub(crate) const RETRY_OPTIONS: [&str; 5] = [
    "retry_backoff",
    "retry_backoff_factor",
    "retry_backoff_max",
    "retry_backoff_jitter",
    "retry_backoff_first_at_once",
];

/// How long a message waits after its first failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    /// No wait after any failure.
    Never,
    /// The cluster's default wait.
    Default,
    /// This wait, which grows with each further failure.
    For(Duration),
}

/// Parses a duration, `none` or `default`.
pub(crate) fn parse_wait(text: &str) -> Result<Wait, String> {
    match text {
        "default" => Ok(Wait::Default),
        "none" => Ok(Wait::Never),
        _ => match parse_duration(text)? {
            base if base.is_zero() => Ok(Wait::Never),
            base => Ok(Wait::For(base)),
        },
    }
}

/// What a stream keeps, besides `--keep-age`.
#[derive(Debug, Args)]
pub(super) struct RetentionOptions {
    /// A stream keeps at most this size, such as 10GiB, or none. The disk of each node may hold twice this plus 1 GiB
    #[arg(long, value_parser = |text: &str| or_none(text, parse_bytes).and_then(not_zero), value_name = "SIZE")]
    pub(super) keep_bytes: Option<Limit>,
    /// A stream keeps at most N messages, or none
    #[arg(long, value_parser = |text: &str| or_none(text, parse_count).and_then(not_zero), value_name = "N")]
    pub(super) keep_messages: Option<Limit>,
    /// Keep all messages. Required for a stream without a retention limit
    #[arg(long = "keep", value_enum, value_name = "HOW LONG", conflicts_with_all = ["max_age", "keep_bytes", "keep_messages"])]
    pub(super) keep_forever: Option<Keep>,
}

/// A number or `none`. Without the alias, clap would take `Option<Option<_>>` for a flag whose value may be left out.
type Limit = Option<u64>;

/// Retention without a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Keep {
    /// Retention never deletes a message
    Forever,
}

/// Refuses 0, which users of other brokers may write for "no limit".
fn not_zero(limit: Limit) -> Result<Limit, String> {
    match limit {
        Some(0) => Err("write at least 1, or none for no limit".to_owned()),
        _ => Ok(limit),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_stand_beside_numbers() {
        let second = Duration::from_secs(1);
        assert_eq!(parse_wait("none"), parse_wait("0s"));
        assert_eq!(parse_wait("1s"), Ok(Wait::For(second)));
        assert_eq!(parse_wait("default"), Ok(Wait::Default));
        assert!(parse_wait("soon").is_err());
    }
}

//! The kind of a queue, and what a stream keeps.

use std::time::Duration;

use clap::{Args, ValueEnum};
use serde::Deserialize;

use super::{OrNone, parse_duration_or_none, parse_max_bytes, parse_max_messages};

/// What a stream keeps. `none` takes a limit away.
#[derive(Debug, Clone, Default, Args)]
pub struct RetentionOptions {
    /// The kind of the queue. It cannot be changed later [default: work]
    #[arg(long, value_enum)]
    pub kind: Option<Kind>,
    /// A stream keeps each message for this long, such as 7d, or none. It cuts its oldest messages as soon as one limit is passed,
    /// whether its groups have read them or not
    #[arg(long, value_parser = parse_duration_or_none, value_name = "DURATION")]
    pub keep_age: Option<OrNone<Duration>>,
    /// A stream keeps at most this size, such as 10GiB, or none. The disk of each node may hold twice this and 1 GiB
    #[arg(long, value_parser = |text: &str| parse_max_bytes(text).and_then(not_zero), value_name = "SIZE")]
    pub keep_bytes: Option<OrNone<u64>>,
    /// A stream keeps at most N messages, or none
    #[arg(long, value_parser = |text: &str| parse_max_messages(text).and_then(not_zero), value_name = "N")]
    pub keep_messages: Option<OrNone<u64>>,
    /// A stream without a limit must say so
    #[arg(long, value_enum, value_name = "HOW LONG", conflicts_with_all = ["keep_age", "keep_bytes", "keep_messages"])]
    pub keep: Option<Keep>,
}

/// What a queue does with a message that was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Each message goes to one consumer, and is deleted when it is acknowledged
    Work,
    /// Messages are kept, and each group gets all of them: see `ticketrail group`
    Stream,
}

/// Retention without a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Keep {
    /// No message is ever cut
    Forever,
}

impl RetentionOptions {
    /// The first retention option that was given.
    pub fn first_given(&self) -> Option<&'static str> {
        let options = [
            ("--keep-age", self.keep_age.is_some()),
            ("--keep-bytes", self.keep_bytes.is_some()),
            ("--keep-messages", self.keep_messages.is_some()),
            ("--keep forever", self.keep.is_some()),
        ];
        let given = options.into_iter().find(|(_, is_given)| *is_given);
        given.map(|(option, _)| option)
    }
}

/// In other brokers 0 means no limit.
fn not_zero(limit: OrNone<u64>) -> Result<OrNone<u64>, String> {
    match limit.0 {
        Some(0) => Err("write at least 1, or none for no limit".to_owned()),
        _ => Ok(limit),
    }
}

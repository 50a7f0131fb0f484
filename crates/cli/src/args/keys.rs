//! Keys and deduplication ids: the settings of a queue, the options of `publish`, and `queue keys`.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use serde::Deserialize;

use super::InGroup;
use crate::units::parse_duration;

/// What a queue does with keys and deduplication ids.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct KeyOptions {
    /// What happens to a key when its message is rejected or given up: see `publish --group-key` [default for a new queue: go-on]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub(crate) on_key_failure: Option<OnKeyFailure>,
    /// For how long the queue remembers the id of `publish --deduplication-id` [default for a new queue: window]
    #[arg(long, value_enum, value_name = "HOW LONG")]
    pub(crate) deduplication: Option<Deduplication>,
    /// The time for which a deduplication id is remembered, from its first message: 20s to 7d [default for a new queue: 5m]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    pub(crate) deduplication_window: Option<Duration>,
}

/// What becomes of a key whose message is given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OnKeyFailure {
    /// The message goes where any other would go, and the next one of its key is delivered
    #[value(alias = "go_on")]
    GoOn,
    /// The message is parked in its place. Its key waits until you redrive, edit or delete it: see `ticketrail queue keys`
    Hold,
}

/// For how long a deduplication id is remembered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Deduplication {
    /// For the --deduplication-window, unless the message is cancelled, deleted or purged
    Window,
    /// While the message is ready, delayed or in flight. Not for a stream
    #[value(alias = "until_done")]
    UntilDone,
}

/// The key and the deduplication id of what is published.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct MessageKeys {
    /// The key of the messages, such as a customer's number: up to 128 bytes. Messages with the same key are delivered in their
    /// order, one at a time
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group_key: Option<String>,
    /// Take the key of each message from this field of its JSON body. A path such as /customer/id names a nested field
    #[arg(long, value_name = "FIELD", conflicts_with = "group_key", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group_key_field: Option<String>,
    /// Do not store the message if its queue remembers this id: up to 128 bytes. See `queue create --deduplication`
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) deduplication_id: Option<String>,
    /// Take the deduplication id of each message from this field of its JSON body
    #[arg(long, value_name = "FIELD", conflicts_with = "deduplication_id", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) deduplication_id_field: Option<String>,
}

/// List the keys that wait, and the message that each one waits for
///
/// A key waits if it has a message behind another one, or if a parked message holds it.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  ticketrail queue keys orders --held\n  \
                        ticketrail queue keys events --group billing --sort count")]
pub(crate) struct Keys {
    /// The queue
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Show only this key, even if nothing waits behind its message
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) key: Option<String>,
    /// Show only keys that a parked message holds
    #[arg(long)]
    pub(crate) held: bool,
    /// Which keys come first
    #[arg(long, value_enum, default_value_t = KeySort::Wait, value_name = "BY")]
    pub(crate) sort: KeySort,
    /// Show at most N keys: 1 to 1000
    #[arg(long, short = 'n', alias = "count", default_value_t = 20, value_name = "N",
          value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) limit: u32,
}

/// The order of a list of keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum KeySort {
    /// The key that has waited longest
    Wait,
    /// The key with the most waiting messages
    Count,
}

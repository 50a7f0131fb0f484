//! Keys and deduplication ids: the options of `publish`, and `queue keys`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

use super::InGroup;

/// The key and the deduplication id of what is published.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct MessageKeys {
    /// The ordering key of the messages, such as a customer's number: up to 128 bytes. Messages with the same key are delivered in order,
    /// one at a time
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group_key: Option<String>,
    /// Take the ordering key of each message from this field of its JSON body. A path such as /customer/id names a nested field
    #[arg(long, value_name = "FIELD", conflicts_with = "group_key", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group_key_field: Option<String>,
    /// Do not store the message if its queue remembers this id: up to 128 bytes. See `queue create --deduplication`
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) deduplication_id: Option<String>,
    /// Take the deduplication id of each message from this field of its JSON body
    #[arg(long, value_name = "FIELD", conflicts_with = "deduplication_id", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) deduplication_id_field: Option<String>,
}

/// List the ordering keys that are waiting, and the message that each one waits for
///
/// A key waits if it has a message behind another one, or if a parked message blocks it.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  ticketrail queue keys orders --held\n  \
                        ticketrail queue keys events --group billing --sort count")]
pub(crate) struct Keys {
    /// The queue
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Show only this ordering key, even if nothing waits behind its message
    #[arg(long, value_name = "KEY", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) key: Option<String>,
    /// Show only ordering keys that are blocked by a parked message
    #[arg(long)]
    pub(crate) held: bool,
    /// The sort order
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

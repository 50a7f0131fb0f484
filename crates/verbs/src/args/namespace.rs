//! The arguments of `ticketrail namespace`.

use clap::{Args, Subcommand};

use super::{LabelChanges, LabelOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Namespace {
    /// Create a namespace, unless it exists
    #[command(alias = "declare")]
    Create {
        /// The name
        name: String,
        /// The shard that is to own it, for good [default: main]
        #[arg(long, value_name = "NAME")]
        shard: Option<String>,
        #[command(flatten)]
        labels: LabelOptions,
    },
    /// List the namespaces
    #[command(alias = "ls")]
    List,
    /// Show a namespace
    Show {
        /// The name
        name: String,
    },
    /// Set, remove or show the labels of a namespace
    #[command(
        after_help = "Example:\n  ticketrail namespace label shop team=billing --remove on-call"
    )]
    Label {
        /// The name
        name: String,
        #[command(flatten)]
        changes: LabelChanges,
    },
    Quota(Quota),
    /// Delete an empty namespace
    #[command(alias = "rm")]
    Delete {
        /// The name
        name: String,
    },
}

/// Set the quota of a namespace, or show the quota and its usage
///
/// Limits that you do not name are kept, and `none` removes one. A quota below the current usage deletes nothing: it only refuses more.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  ticketrail namespace quota shop --max-queues 100 --max-bytes 10GiB\n  ticketrail namespace quota shop --max-bytes none"
)]
pub(crate) struct Quota {
    /// The name
    pub(crate) name: String,
    /// The maximum number of queues, streams and consumer groups
    #[arg(long, value_parser = parse_limit, value_name = "N")]
    pub(crate) max_queues: Option<u64>,
    /// The maximum total size of the messages in all its queues and streams, and of their kept results
    #[arg(long, value_parser = parse_size_limit, value_name = "SIZE")]
    pub(crate) max_bytes: Option<u64>,
    /// The maximum number of exchanges, bindings and schedules
    #[arg(long, value_parser = parse_limit, value_name = "N")]
    pub(crate) max_routes: Option<u64>,
    /// The maximum number of deduplication ids, in place of the default of 2,000,000. Each takes about 70 bytes of every node's memory
    #[arg(long, value_parser = parse_limit, value_name = "N")]
    pub(crate) max_deduplication_ids: Option<u64>,
}

fn parse_limit(text: &str) -> Result<u64, String> {
    limit(text, |text| {
        let wrong = |_| format!("`{text}` is not a number: write 100, or none");
        text.parse().map_err(wrong)
    })
}

fn parse_size_limit(text: &str) -> Result<u64, String> {
    limit(text, ticketrail_views::text::units::parse_bytes)
}

/// Parses a limit, with `none` as the API's 0. A typed 0 is refused, since the user may mean that nothing is allowed.
fn limit(text: &str, parse: impl FnOnce(&str) -> Result<u64, String>) -> Result<u64, String> {
    if text == "none" {
        return Ok(0);
    }
    match parse(text)? {
        0 => Err("a limit must be at least 1: write none to remove it".to_owned()),
        limit => Ok(limit),
    }
}

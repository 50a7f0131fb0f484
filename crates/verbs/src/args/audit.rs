//! The arguments of `ticketrail audit`.

use std::time::Duration;

use clap::{Args, value_parser};
use ticketrail_views::text::times::{TimeInput, parse_time};
use ticketrail_views::text::units::parse_duration;

const EXAMPLES: &str = "\
Examples:
  ticketrail audit --on 'orders*' --action PurgeQueue --since 2d
  ticketrail audit --refused --user billing
  ticketrail audit --follow --output json";

/// Show the audit log: who changed what, when and from where, or who was refused
///
/// The cluster keeps the last 100,000 administrative changes. Publishing and consuming are not among them. All namespaces are shown,
/// unless --namespace gives a pattern.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Audit {
    /// Only this user
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// Only this queue, exchange, user or node; or a name prefix followed by `*`
    #[arg(long, value_name = "PATTERN")]
    pub(crate) on: Option<String>,
    /// Only this action: the name of a call, such as PurgeQueue
    #[arg(long, conflicts_with = "refused")]
    pub(crate) action: Option<String>,
    /// Only entries since this time: a duration ago, such as 2d, or a time, such as 2026-01-31T18:30
    #[arg(long, value_parser = parse_past, value_name = "WHEN")]
    pub(crate) since: Option<Past>,
    /// Only entries before this time
    #[arg(long, value_parser = parse_past, value_name = "WHEN", conflicts_with = "follow")]
    pub(crate) until: Option<Past>,
    /// Show the newest N entries, oldest first
    #[arg(long, short = 'n', default_value_t = 50, value_name = "N",
          value_parser = value_parser!(u32).range(1..=100_000))]
    pub(crate) limit: u32,
    /// Show refused calls and failed authentication attempts instead, summed over all nodes. A node forgets them when it restarts
    #[arg(long)]
    pub(crate) refused: bool,
    /// Keep running, and print new entries every second
    #[arg(long, short)]
    pub(crate) follow: bool,
}

/// A moment that has passed.
#[derive(Debug, Clone, Copy)]
pub enum Past {
    /// A duration before now.
    Ago(Duration),
    /// At this time.
    At(TimeInput),
}

pub(super) fn parse_past(text: &str) -> Result<Past, String> {
    let ago = parse_duration(text).map(Past::Ago);
    ago.or_else(|_| parse_time(text).map(Past::At))
        .map_err(|_| {
            format!(
                "`{text}` is not a duration or a time: write 30m, 2d, 18:30 or 2026-01-31T18:30"
            )
        })
}

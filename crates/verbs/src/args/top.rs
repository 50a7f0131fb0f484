//! `top`: what the cluster does now.

use std::time::Duration;

use clap::{Args, ValueEnum};
use ticketrail_views::text::units::parse_duration;

/// Watch nodes and queues in the terminal: leader, lag, queue depths and rates
///
/// Press q to quit, and ? for the other keys. The command works with any node, and continues if that node is lost. With --output
/// json it needs no terminal and prints one object per refresh.
#[derive(Debug, Clone, Args)]
pub(crate) struct Top {
    /// Print one frame as text (one object with --output json) and exit
    #[arg(long)]
    pub(crate) once: bool,
    /// The time between refreshes. Rates are measured between two refreshes
    #[arg(long, value_parser = parse_duration, default_value = "1s", value_name = "DURATION")]
    pub(crate) interval: Duration,
    /// Show only queues whose names contain TEXT
    #[arg(
        long,
        default_value = "",
        hide_default_value = true,
        value_name = "TEXT"
    )]
    pub(crate) filter: String,
    /// The sort order of the queues
    #[arg(long, value_enum, default_value_t = SortBy::Depth)]
    pub(crate) sort: SortBy,
    /// Show the counts of at most N queues: the first ones by name that match the filter
    #[arg(long, default_value_t = 500, value_name = "N",
          value_parser = clap::value_parser!(u16).range(1..=5_000))]
    pub(crate) queues: u16,
}

/// What queues are sorted by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SortBy {
    /// Ready messages, most first
    Depth,
    /// Leased messages, most first
    InFlight,
    /// Messages published per second, most first
    Published,
    /// Messages acknowledged per second, most first
    Acked,
    /// Age of the oldest ready message, oldest first
    Age,
    Name,
}

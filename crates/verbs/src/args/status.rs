//! The arguments of `ticketrail message status`, `cancel` and `progress`, and of waiting for a message.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};
use ticketrail_views::text::units::parse_duration;

/// Show what has become of a message: its state, its progress, and its result
///
/// A queue with --keep-results remembers how each message ended. Any other queue reports a message that has left as gone.
///
/// With --wait or --raw, the exit code is 1 unless the message is done.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  ticketrail message status reports 17\n  \
                        ticketrail message status reports --deduplication-id shop-7 --wait --raw > report.pdf")]
pub(crate) struct Status {
    #[command(flatten)]
    pub(crate) message: OneMessage,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
    /// Print only the result, byte for byte
    #[arg(long, conflicts_with = "output")]
    pub(crate) raw: bool,
}

/// One message of a work queue.
#[derive(Debug, Clone, Args)]
pub(crate) struct OneMessage {
    /// The queue that the message was published or routed to
    pub(crate) queue: String,
    /// The id that `publish` printed
    #[arg(required_unless_present = "deduplication_id", value_parser = super::cancel::parse_id)]
    pub(crate) id: Option<u64>,
    /// The deduplication id of the message, instead of its id. If several messages had it, the newest is meant
    #[arg(long, value_name = "TEXT", conflicts_with = "id", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) deduplication_id: Option<String>,
}

/// Whether to wait for the end of a message.
#[derive(Debug, Clone, Args)]
pub(crate) struct Waiting {
    /// Wait until the message is done, dead or cancelled. A terminal shows its progress meanwhile
    #[arg(long)]
    pub(crate) wait: bool,
    /// Stop waiting after this time. The message stays as it is [default: no limit]
    #[arg(long, requires = "wait", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) wait_timeout: Option<Duration>,
}

/// Report how far the work on a received message has come
///
/// `message status` shows the progress, and the next delivery gets it. The lease is not extended. The exit code is 1 if the work should
/// stop, because the message was cancelled or the lease has ended.
#[derive(Debug, Clone, Args)]
#[command(
    group(ArgGroup::new("progress").args(["percent", "note"]).multiple(true).required(true)),
    after_help = "Example:\n  ticketrail consume books --exec 'ticketrail message progress --percent 40 --note printing; lp'"
)]
pub(crate) struct Progress {
    /// The receipt, as `receive` prints it. `consume --exec` sets the variable
    #[arg(env = "TICKETRAIL_RECEIPT", hide_env_values = true)]
    pub(crate) receipt: String,
    /// The finished share of the work: 0 to 100
    #[arg(long, value_name = "N", value_parser = parse_percent)]
    pub(crate) percent: Option<f64>,
    /// Up to 4 KiB of text: for people, or for the next attempt to resume from
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub(crate) note: Option<String>,
}

fn parse_percent(text: &str) -> Result<f64, String> {
    let percent = text.parse().ok().filter(|n| (0.0..=100.0).contains(n));
    percent.ok_or_else(|| format!("`{text}` is not a number from 0 to 100"))
}

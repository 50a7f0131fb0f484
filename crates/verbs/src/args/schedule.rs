//! The arguments of `ticketrail schedule`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, Subcommand};
use ticketrail_views::settings::OnMissed;
use ticketrail_views::text::units::parse_duration;

use super::publish::parse_header;

#[derive(Debug, Subcommand)]
pub(crate) enum Schedule {
    /// Create a schedule, unless it exists with the same settings
    ///
    /// Each occurrence is published exactly once, or recorded as skipped with its reason. Its message has the headers
    /// ticketrail-schedule and ticketrail-scheduled-at.
    #[command(
        alias = "declare",
        group(ArgGroup::new("when").args(["cron", "every"]).required(true)),
        group(ArgGroup::new("target").args(["queue", "exchange"]).required(true)),
        after_help = "Examples:\n  \
            ticketrail schedule create nightly --cron '0 2 * * *' --zone Europe/Zurich --queue reports --body 'all shops'\n  \
            ticketrail schedule create poll --every 30s --exchange events --routing-key poll --skip-overlapping"
    )]
    Create {
        /// The name
        name: String,
        #[command(flatten)]
        flags: Box<ScheduleFlags>,
    },
    /// List the schedules, each with its next time and its last outcome
    #[command(alias = "ls")]
    List {
        /// List only the schedules whose last attempt to publish failed
        #[arg(long)]
        failing: bool,
    },
    /// Show a schedule, its next five times and its latest outcomes
    Show {
        /// The name
        name: String,
    },
    /// Change the settings that you name, and keep the others
    ///
    /// A new --cron, --zone or --every counts from now. The command needs the permission `peek`, since it reads the message.
    #[command(
        after_help = "Example:\n  ticketrail schedule update nightly --cron '30 3 * * *' --ttl none"
    )]
    Update {
        /// The name
        name: String,
        #[command(flatten)]
        flags: Box<ScheduleFlags>,
        /// Publish each occurrence, even if the previous message is not done
        #[arg(long, conflicts_with = "skip_overlapping")]
        no_skip_overlapping: bool,
        /// Remove this header from the message
        #[arg(long = "remove-header", value_name = "KEY")]
        remove_headers: Vec<String>,
    },
    /// Pause a schedule. The occurrences of the pause are skipped
    Pause {
        /// The name
        name: String,
    },
    /// Resume a paused schedule
    Resume {
        /// The name
        name: String,
    },
    /// Publish the message of a schedule now, even if it is paused. Its next times do not change
    Run {
        /// The name
        name: String,
    },
    /// Delete a schedule. The messages that it has published stay
    #[command(alias = "rm")]
    Delete {
        /// The name
        name: String,
    },
}

/// The settings of a schedule.
#[derive(Debug, Clone, Default, PartialEq, Args)]
pub(crate) struct ScheduleFlags {
    /// A cron expression: minute, hour, day of the month, month and day of the week, such as '0 2 * * MON-FRI'. A sixth field before
    /// them gives the second. @hourly, @daily, @weekly, @monthly and @yearly work, too
    #[arg(long, value_name = "EXPRESSION", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) cron: Option<String>,
    /// The time zone of --cron, such as Europe/Zurich [default for a new schedule: UTC]
    #[arg(long, value_name = "ZONE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) zone: Option<String>,
    /// An interval instead of --cron: 1s to 366d. The first occurrence is one interval from now
    #[arg(long, value_name = "DURATION", conflicts_with_all = ["cron", "zone"], value_parser = parse_duration)]
    pub(crate) every: Option<Duration>,
    /// Publish to this queue or stream
    #[arg(long, value_name = "QUEUE", conflicts_with_all = ["exchange", "routing_key"], value_parser = NonEmptyStringValueParser::new())]
    pub(crate) queue: Option<String>,
    /// Publish to this exchange
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) exchange: Option<String>,
    /// The routing key for the exchange [default for a new schedule: empty]
    #[arg(long, value_name = "KEY")]
    pub(crate) routing_key: Option<String>,
    /// The body of the message: up to 64 KiB with its headers [default for a new schedule: empty]
    #[arg(
        long,
        value_name = "TEXT",
        conflicts_with = "file",
        allow_hyphen_values = true
    )]
    pub(crate) body: Option<String>,
    /// Read the body from this file now, byte for byte. `-` is standard input
    #[arg(long, short, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    /// A header of the message, such as -H source=shop
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(crate) headers: Vec<(String, String)>,
    /// The media type of the body, such as application/json. '' means none
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
    /// The priority of the message: 0 to 31 [default for a new schedule: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=31))]
    pub(crate) priority: Option<u32>,
    /// The ordering key of the message. '' means none
    #[arg(long, value_name = "KEY")]
    pub(crate) group_key: Option<String>,
    /// The time to live, or none: a message expires when it has waited this long for a consumer
    #[arg(long, value_name = "DURATION", value_parser = parse_ttl)]
    pub(crate) ttl: Option<Ttl>,
    /// What happens to occurrences that the cluster has missed by more than a minute [default for a new schedule: once]
    #[arg(long, value_enum, value_name = "WHAT")]
    pub(crate) on_missed: Option<OnMissed>,
    /// Skip an occurrence while the previous message is ready, delayed or in flight
    #[arg(long)]
    pub(crate) skip_overlapping: bool,
}

/// A time to live, or none.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Ttl(pub(crate) Option<prost_types::Duration>);

fn parse_ttl(text: &str) -> Result<Ttl, String> {
    if text == "none" {
        return Ok(Ttl(None));
    }
    let ttl = parse_duration(text)?.try_into();
    Ok(Ttl(Some(ttl.map_err(|_| format!("`{text}` is too long"))?)))
}

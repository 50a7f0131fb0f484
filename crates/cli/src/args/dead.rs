//! `dead ...`

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};

use super::binding::parse_wanted;
use super::cancel::{Ids, parse_ids, parse_offsets};
use super::limits::parse_speed;
use super::publish::parse_header;
use crate::units::parse_duration;

#[derive(Debug, Subcommand)]
pub(crate) enum Dead {
    /// Show the dead letters of a queue, and count them
    #[command(
        alias = "ls",
        after_help = "Example:\n  ticketrail dead list late --reason expired --header customer=12"
    )]
    List {
        /// The queue that they are in
        queue: String,
        /// Show so many messages at most
        #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
        count: u32,
        #[command(flatten)]
        filter: LetterFilter,
    },
    /// Show a dead letter whole, with its history
    #[command(after_help = "Example:\n  ticketrail dead show late 17")]
    Show {
        /// The queue that it is in
        queue: String,
        #[command(flatten)]
        letter: OneLetter,
    },
    Redrive(Redrive),
    /// Delete dead letters for good
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail dead delete late --older-than 30d"
    )]
    Delete {
        /// The queue that they are in
        queue: String,
        /// Do not ask; needed where there is no terminal
        #[arg(long)]
        yes: bool,
        /// Do not wait until it is done
        #[arg(long)]
        detach: bool,
        #[command(flatten)]
        filter: LetterFilter,
    },
    /// Take back what a redrive sent and nobody has got since
    #[command(after_help = "Example:\n  ticketrail dead undo 7")]
    Undo {
        /// The job that sent them
        job: u64,
    },
    Edit(Edit),
    /// List the jobs that redrive, delete or take back dead letters, the newest first
    Jobs {
        /// Show so many jobs at most
        #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
        count: usize,
    },
    /// Show how far a job is, until it ends or cannot go on for --timeout
    Follow {
        /// The job
        job: u64,
    },
    /// Stop a job until it is resumed
    Pause {
        /// The job
        job: u64,
    },
    /// Let a job go on
    Resume {
        /// The job
        job: u64,
    },
    /// End a job; what it did stays
    Cancel {
        /// The job
        job: u64,
    },
}

/// Send dead letters back to where each came from, or elsewhere
///
/// Shows how many there are and asks, at a terminal; then a job of the cluster does it, and goes on when this command ends. That is also
/// when nothing moved for --timeout, since a queue has no room. Where there is no terminal nobody is asked, since `ticketrail dead undo`
/// takes it back.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail dead redrive late --reason expired --rate 100\n  \
                  ticketrail dead redrive late --id 17 --to jobs"
)]
pub(crate) struct Redrive {
    /// The queue that they are in
    pub(crate) queue: String,
    /// Send them to this queue instead
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to: Option<String>,
    /// Send them to this exchange instead
    #[arg(long, value_name = "NAME", conflicts_with = "to", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to_exchange: Option<String>,
    /// The routing key there [default: that of each message]
    #[arg(
        long,
        visible_alias = "routing-key",
        value_name = "KEY",
        requires = "to_exchange",
        conflicts_with = "to"
    )]
    pub(crate) key: Option<String>,
    /// Send so many messages a second, such as 100 or 0.5 [default: as fast as it goes]
    #[arg(long, value_name = "N", value_parser = parse_speed)]
    pub(crate) rate: Option<f64>,
    /// Do not ask
    #[arg(long)]
    pub(crate) yes: bool,
    /// Do not wait until it is done
    #[arg(long)]
    pub(crate) detach: bool,
    #[command(flatten)]
    pub(crate) filter: LetterFilter,
}

/// Send a changed message in the place of a dead letter
///
/// It goes to the queue that gave the dead letter up. What is not changed stays, also its exchange and routing key. Its delay and time to
/// live do not begin again. Without any change the body is opened in $EDITOR.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Example:\n  ticketrail dead edit late 17 --body 'resize 18' --header customer=13"
)]
pub(crate) struct Edit {
    /// The queue that it is in
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) letter: OneLetter,
    /// The new body
    #[arg(long, value_name = "TEXT")]
    pub(crate) body: Option<String>,
    /// Read the new body from this file; `-` is standard input
    #[arg(long, value_name = "FILE", conflicts_with = "body")]
    pub(crate) body_file: Option<PathBuf>,
    /// Add a header, or change its value; that keeps its type where it fits
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(crate) headers: Vec<(String, String)>,
    /// Leave a header out
    #[arg(long, value_name = "KEY")]
    pub(crate) remove_header: Vec<String>,
    /// Send it to this queue instead
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to: Option<String>,
}

/// One dead letter. The copies of a message have one id, so that an id may not be enough.
#[derive(Debug, Clone, Args)]
pub(crate) struct OneLetter {
    /// Its id, as `dead list` shows it
    #[arg(required_unless_present = "offset")]
    pub(crate) id: Option<u64>,
    /// Its offset, as `dead list` shows it; needed where several dead letters have its id
    #[arg(long, value_name = "OFFSET")]
    pub(crate) offset: Option<u64>,
    /// The one that this queue gave up
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) from: Option<String>,
}

/// Which dead letters; what is given must all fit.
// It stands last where it is used: what follows would come under its heading.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Which dead letters")]
pub(crate) struct LetterFilter {
    /// Those with this id; more than once, or with commas in between, for any of them; 20-29 is 20 to 29
    #[arg(long = "id", value_name = "ID", value_delimiter = ',', value_parser = parse_ids)]
    pub(crate) ids: Vec<Ids>,
    /// Those at this offset, written like ids; an offset names one dead letter, an id all copies of a message
    #[arg(long = "offset", value_name = "OFFSET", value_delimiter = ',', value_parser = parse_offsets)]
    pub(crate) offsets: Vec<Ids>,
    /// Those that were given up for this reason; more than once for any of them
    #[arg(long = "reason", value_enum, value_name = "REASON")]
    pub(crate) reasons: Vec<Reason>,
    /// Those that this queue gave up
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) from: Option<String>,
    /// Those that were given up longer ago, by the cluster's clock
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) older_than: Option<Duration>,
    /// Those that were given up since then
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) newer_than: Option<Duration>,
    /// Those with this header, KEY alone is any value; more than once for all of them
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_wanted)]
    pub(crate) headers: Vec<(String, Option<String>)>,
    /// Those with this text in the body
    #[arg(long, value_name = "WORDS", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) text: Option<String>,
}

/// Why a queue gave a message up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Reason {
    /// A consumer rejected it
    Rejected,
    /// Its time was over
    Expired,
    /// It failed too often
    #[value(alias = "max_deliveries")]
    MaxDeliveries,
    /// The queue held too much
    #[value(alias = "max_length")]
    MaxLength,
}

//! The arguments of `ticketrail dead`, which manages dead letters.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use ticketrail_views::settings::parse_speed;
use ticketrail_views::text::units::parse_duration;

use super::InGroup;
use super::binding::parse_wanted;
use super::cancel::{Ids, parse_ids, parse_offsets};
use super::publish::parse_header;

#[derive(Debug, Subcommand)]
pub(crate) enum Dead {
    /// List and count the dead letters of a queue
    #[command(
        alias = "ls",
        after_help = "Example:\n  ticketrail dead list late --reason expired --header customer=12"
    )]
    List {
        /// The queue that contains the dead letters
        queue: String,
        #[command(flatten)]
        in_group: InGroup,
        /// Show at most N messages
        #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
        count: u32,
        #[command(flatten)]
        filter: LetterFilter,
    },
    /// Show one dead letter in full, with its history
    #[command(after_help = "Example:\n  ticketrail dead show late 17")]
    Show {
        /// The queue that contains the dead letter
        queue: String,
        #[command(flatten)]
        in_group: InGroup,
        #[command(flatten)]
        letter: OneLetter,
    },
    Redrive(Redrive),
    /// Delete dead letters permanently
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail dead delete late --older-than 30d"
    )]
    Delete {
        /// The queue that contains the dead letters
        queue: String,
        #[command(flatten)]
        in_group: InGroup,
        /// Do not ask for confirmation. Required if there is no terminal
        #[arg(long)]
        yes: bool,
        /// Show what would be deleted, and change nothing
        #[arg(long)]
        dry_run: bool,
        /// Start the operation, and do not wait for it to finish
        #[arg(long)]
        detach: bool,
        #[command(flatten)]
        filter: LetterFilter,
    },
    /// Undo a redrive, for the messages that have not been delivered since
    #[command(after_help = "Example:\n  ticketrail dead undo 7")]
    Undo {
        /// The id of the redrive operation
        job: u64,
    },
    Edit(Edit),
    /// List the redrive, delete and undo operations (jobs), newest first
    Jobs {
        /// Show at most N operations
        #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
        count: usize,
    },
    /// Show the progress of an operation until it ends, or until it has been blocked for --timeout
    Follow {
        /// The id of the operation, as `dead jobs` lists it
        job: u64,
    },
    /// Pause an operation until it is resumed
    Pause {
        /// The id of the operation, as `dead jobs` lists it
        job: u64,
    },
    /// Resume a paused operation
    Resume {
        /// The id of the operation, as `dead jobs` lists it
        job: u64,
    },
    /// Cancel an operation. Its work so far is not undone
    Cancel {
        /// The id of the operation, as `dead jobs` lists it
        job: u64,
    },
}

/// Redrive dead letters to their source queues, or to another target
///
/// The command counts the dead letters and, at a terminal, asks for confirmation. Without a terminal it does not ask, because
/// `ticketrail dead undo` can undo a redrive.
///
/// An operation in the cluster then moves the dead letters. The operation continues after this command exits. The command also exits if a
/// full queue has blocked the operation for --timeout.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
                  ticketrail dead redrive late --reason expired --rate 100\n  \
                  ticketrail dead redrive late --id 17 --to operations")]
pub(crate) struct Redrive {
    /// The queue that contains the dead letters
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Send them to this queue instead
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to: Option<String>,
    /// Send them to this exchange instead
    #[arg(long, value_name = "NAME", conflicts_with = "to", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to_exchange: Option<String>,
    /// The routing key for --to-exchange [default: the routing key of each message]
    #[arg(
        long,
        visible_alias = "routing-key",
        value_name = "KEY",
        requires = "to_exchange",
        conflicts_with = "to"
    )]
    pub(crate) key: Option<String>,
    /// Send at most N messages per second, such as 100 or 0.5 [default: no limit]
    #[arg(long, value_name = "N", value_parser = parse_speed)]
    pub(crate) rate: Option<f64>,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
    /// Start the operation, and do not wait for it to finish
    #[arg(long)]
    pub(crate) detach: bool,
    #[command(flatten)]
    pub(crate) filter: LetterFilter,
}

/// Replace a dead letter with an edited message, and send that
///
/// The new message is sent to the dead letter's source queue. It keeps everything that you do not change, including the exchange and the
/// routing key. Its delay and its time to live do not restart. If you give no change, the body opens in $EDITOR.
///
/// Without --to, a group's dead letter is corrected for that group alone, whether it is parked or in a dead-letter queue.
/// The stream and its other groups do not change.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Example:\n  ticketrail dead edit late 17 --body 'resize 18' --header customer=13"
)]
pub(crate) struct Edit {
    /// The queue that contains the dead letter
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    #[command(flatten)]
    pub(crate) letter: OneLetter,
    /// The new body
    #[arg(long, value_name = "TEXT")]
    pub(crate) body: Option<String>,
    /// Read the new body from this file. `-` is standard input
    #[arg(long, value_name = "FILE", conflicts_with = "body")]
    pub(crate) body_file: Option<PathBuf>,
    /// Add a header, or change its value. A header keeps its type if the new value fits that type
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(crate) headers: Vec<(String, String)>,
    /// Remove a header
    #[arg(long, value_name = "KEY")]
    pub(crate) remove_header: Vec<String>,
    /// Send it to this queue instead
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) to: Option<String>,
}

/// One dead letter. The copies of a message have one id, so that an id may not be enough.
#[derive(Debug, Clone, Args)]
pub(crate) struct OneLetter {
    /// The id of the dead letter, as `dead list` shows it
    #[arg(required_unless_present = "offset", value_parser = super::cancel::parse_id)]
    pub(crate) id: Option<u64>,
    /// The offset of the dead letter, as `dead list` shows it. Required if several dead letters have the same id
    #[arg(long, value_name = "OFFSET")]
    pub(crate) offset: Option<u64>,
    /// Select the dead letter that came from this queue
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) from: Option<String>,
}

/// Selects dead letters. A dead letter must match all options that are given.
// Flatten this struct as the last field of its parent, or `--help` would list later options under this struct's heading.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Filters")]
pub(crate) struct LetterFilter {
    /// Only dead letters with one of these ids. Repeat the option, or separate ids by commas. 20-29 is a range
    #[arg(long = "id", value_name = "ID", value_delimiter = ',', value_parser = parse_ids)]
    pub(crate) ids: Vec<Ids>,
    /// Only dead letters at one of these offsets, written like ids. An offset selects one dead letter. An id selects all copies
    /// of a message
    #[arg(long = "offset", value_name = "OFFSET", value_delimiter = ',', value_parser = parse_offsets)]
    pub(crate) offsets: Vec<Ids>,
    /// Only dead letters with this reason. Repeat the option to allow several reasons
    #[arg(long = "reason", value_enum, value_name = "REASON")]
    pub(crate) reasons: Vec<Reason>,
    /// Only dead letters that came from this queue
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) from: Option<String>,
    /// Only dead letters that came from this group of the stream --from
    #[arg(long, value_name = "GROUP", requires = "from", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) from_group: Option<String>,
    /// Only messages that became dead letters more than DURATION ago, by the cluster's clock
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) older_than: Option<Duration>,
    /// Only messages that became dead letters within the last DURATION
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) newer_than: Option<Duration>,
    /// Only dead letters with this header. KEY alone matches any value. Repeat the option to require several headers
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_wanted)]
    pub(crate) headers: Vec<(String, Option<String>)>,
    /// Only dead letters whose body contains this text
    #[arg(long, value_name = "WORDS", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) text: Option<String>,
    /// Only dead letters whose last delivery failed with exactly this reason. '' means without a reason
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub(crate) failure: Option<String>,
    /// Only dead letters whose last delivery failed with a reason of this pattern, as `dead list` shows it. Its `*` stands for one
    /// word that contains a digit
    #[arg(long, value_name = "PATTERN", allow_hyphen_values = true)]
    pub(crate) failure_pattern: Option<String>,
    /// Only dead letters whose last delivery failed in this way. Repeat the option to allow several ways
    #[arg(long = "failure-kind", value_enum, value_name = "KIND")]
    pub(crate) failure_kinds: Vec<FailedBy>,
}

/// How a delivery failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FailedBy {
    /// The consumer sent a nack
    Nacked,
    /// The consumer rejected the message
    Rejected,
    /// The lease expired
    #[value(alias = "lease_expired")]
    LeaseExpired,
    /// The consumer's session ended while it held the message
    #[value(alias = "consumer_lost")]
    ConsumerLost,
}

/// Why a queue gave a message up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Reason {
    /// A consumer rejected it
    Rejected,
    /// Its time to live expired
    Expired,
    /// Its retries were exhausted
    #[value(alias = "max_deliveries")]
    MaxDeliveries,
    /// The queue was over its limit
    #[value(alias = "max_length")]
    MaxLength,
}

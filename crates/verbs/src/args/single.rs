//! The arguments of `ticketrail message`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::cancel::{Ids, parse_ids, parse_offsets};
use super::{InGroup, OneMessage, Progress, Status};

#[derive(Debug, Subcommand)]
pub(crate) enum Message {
    Status(Status),
    /// Cancel a message, whether it waits or a worker has it
    ///
    /// A message that waits is deleted. The worker of a message in flight is told to stop, and the message is not retried. It still counts
    /// as done if the worker finishes it. The exit code is 1 if the message had already ended otherwise.
    #[command(after_help = "Example:\n  ticketrail message cancel reports 17")]
    Cancel(OneMessage),
    Progress(Progress),
    Search(Search),
    /// Show the history of a message: who received it, how each delivery ended, and where it went
    ///
    /// The message may have left its queue. Each node remembers the last million events of the cluster, and forgets them when it
    /// restarts.
    #[command(after_help = "Example:\n  ticketrail message events 17")]
    Events {
        /// The id of the message. The events of all its copies are shown
        #[arg(value_parser = super::cancel::parse_id)]
        id: u64,
    },
    /// Delete messages that are ready, delayed or parked, permanently
    ///
    /// With --group, one group skips messages that it has reached. The stream keeps them for its other groups.
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail message delete orders 17 20-29"
    )]
    Delete {
        #[command(flatten)]
        which: WhichMessages,
        /// Do not ask for confirmation. Required if there is no terminal
        #[arg(long)]
        yes: bool,
        /// Show what would be deleted, and change nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Move messages that are ready, delayed or parked to the end of another queue
    ///
    /// They keep their ids, and are ready at once, even if they were delayed. At a terminal the command asks for confirmation.
    ///
    /// With --group, one group skips them, and the other queue gets copies.
    #[command(
        alias = "mv",
        after_help = "Example:\n  ticketrail message move orders 17 --to orders.later"
    )]
    Move {
        #[command(flatten)]
        which: WhichMessages,
        /// The queue that gets them
        #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
        to: String,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

/// Find messages in all queues by a text, an id or a header
///
/// A message matches if its id is TEXT, or if its body, routing key, correlation id or the value of a header contains TEXT.
/// KEY=VALUE also matches a header with exactly that key and value. The case of the letters A to Z does not matter.
///
/// Small queues are searched first. Ctrl-C shows what was found so far.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  ticketrail message search 'order 4711'\n  \
                        ticketrail message search customer=12 --queue orders")]
pub(crate) struct Search {
    /// The text: up to 1,024 bytes
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(crate) text: String,
    /// Search only this queue
    #[arg(long, value_name = "QUEUE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) queue: Option<String>,
    /// Search the queues of all namespaces
    #[arg(long, conflicts_with = "queue")]
    pub(crate) all_namespaces: bool,
    /// Stop after N matches
    #[arg(long, short = 'n', default_value_t = 20, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) count: u32,
}

/// Some messages of one queue.
#[derive(Debug, Clone, Args)]
pub(crate) struct WhichMessages {
    /// The queue that contains the messages
    pub(crate) queue: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Up to 1,000 ids, separated by spaces or commas. 20-29 is a range
    #[arg(required = true, value_name = "ID", value_delimiter = ',', value_parser = parse_ids)]
    pub(crate) ids: Vec<Ids>,
    /// Only the messages at one of these offsets, written like ids. An id alone selects all copies of a message in the queue
    #[arg(long = "offset", value_name = "OFFSET", value_delimiter = ',', value_parser = parse_offsets)]
    pub(crate) offsets: Vec<Ids>,
}

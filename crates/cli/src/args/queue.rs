//! `queue ...`

use clap::{Args, Subcommand, ValueEnum};

use super::{LabelChanges, LabelOptions, QueueChanges, QueueOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Queue {
    /// Create a queue; one that exists with the same settings is left as it is
    ///
    /// A message that a consumer rejects goes to the dead-letter queue. It is dropped where the queue has no dead-letter queue, unless
    /// --on-reject park keeps it.
    #[command(
        alias = "declare",
        after_help = "Example:\n  ticketrail queue create jobs --message-ttl 1h --max-messages 10000 --dead-letter late"
    )]
    Create {
        /// The name
        name: String,
        #[command(flatten)]
        settings: QueueOptions,
        #[command(flatten)]
        labels: LabelOptions,
    },
    /// List the queues with their counts
    #[command(alias = "ls")]
    List,
    /// Show the settings and counts of a queue
    Show {
        /// The name
        name: String,
    },
    /// Change settings of a queue; those that are not named stay
    Update {
        /// The name
        name: String,
        #[command(flatten)]
        changes: QueueChanges,
    },
    /// Set or remove labels of a queue; with neither, show them
    #[command(
        after_help = "Example:\n  ticketrail queue label orders team=billing --remove on-call"
    )]
    Label {
        /// The name
        name: String,
        #[command(flatten)]
        changes: LabelChanges,
    },
    /// Delete a queue
    #[command(alias = "rm")]
    Delete {
        /// The name
        name: String,
        /// Also where it holds messages, which go with it, parked ones too
        #[arg(long)]
        force: bool,
    },
    /// Remove the ready messages of a queue for good; parked ones stay, see `ticketrail dead`
    Purge {
        /// The name
        name: String,
        /// Remove delayed messages, too
        #[arg(long)]
        include_delayed: bool,
        /// Taken as other verbs take it; a purge never asks, so that no script waits
        #[arg(long)]
        yes: bool,
    },
    Peek(Peek),
    /// Stop granting messages; publishing goes on
    Pause {
        /// The name
        name: String,
    },
    /// Grant messages again
    Resume {
        /// The name
        name: String,
    },
}

/// Look at messages without taking them.
#[derive(Debug, Clone, Args)]
pub(crate) struct Peek {
    /// The queue
    pub(crate) name: String,
    /// At most so many messages
    #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
    pub(crate) count: u32,
    /// Begin at this offset
    #[arg(long, default_value_t = 0, value_name = "OFFSET")]
    pub(crate) from: u64,
    /// Only messages in this state; may be given more than once
    #[arg(long, value_enum)]
    pub(crate) state: Vec<State>,
    /// Leave the bodies out
    #[arg(long)]
    pub(crate) no_bodies: bool,
}

/// What a message in a queue is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum State {
    Ready,
    InFlight,
    Delayed,
    Parked,
}

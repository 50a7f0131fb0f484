//! The arguments of `ticketrail queue`.

use clap::{Args, Subcommand, ValueEnum};
use ticketrail_views::settings::{QueueChanges, QueueOptions};

use super::{Consent, InGroup, Keys, LabelChanges, LabelOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Queue {
    /// Create a queue, unless it exists with the same settings. Running it again does not undo a `queue update`
    ///
    /// A message that a consumer rejects moves to the dead-letter queue. Without a dead-letter queue it is dropped, unless
    /// --on-reject park keeps it.
    #[command(
        alias = "declare",
        after_help = "Examples:\n  ticketrail queue create jobs --message-ttl 1h --max-messages 10000 --dead-letter late\n  \
                      ticketrail queue create events --kind stream --keep-age 7d --keep-bytes 10GiB"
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
    /// Show the settings and counts of a queue, and its consumers
    Show {
        /// The name
        name: String,
    },
    /// Change settings of a queue. Settings that you do not name are kept
    #[command(mut_arg("kind", |kind| kind.hide(true)))]
    Update {
        /// The name
        name: String,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        changes: QueueChanges,
    },
    /// Set, remove or show the labels of a queue
    #[command(
        after_help = "Example:\n  ticketrail queue label orders team=billing --remove on-call"
    )]
    Label {
        /// The name
        name: String,
        #[command(flatten)]
        changes: LabelChanges,
    },
    /// Delete a queue, or a stream with its groups
    #[command(alias = "rm")]
    Delete {
        /// The name
        name: String,
        /// Delete the queue even if it contains messages, and delete those too, including parked ones
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete the ready messages of a queue. Messages in flight stay, and so do parked ones: see `ticketrail dead`
    ///
    /// Purging a stream deletes all its messages, for all its groups.
    Purge {
        /// The name
        name: String,
        /// Delete delayed messages, too
        #[arg(long)]
        include_delayed: bool,
        #[command(flatten)]
        consent: Consent,
    },
    Peek(Peek),
    Keys(Keys),
    /// Stop delivering messages. Publishing continues
    Pause {
        /// The name
        name: String,
    },
    /// Resume delivering messages
    Resume {
        /// The name
        name: String,
    },
}

/// Show messages without leasing them.
#[derive(Debug, Clone, Args)]
pub(crate) struct Peek {
    /// The queue
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) in_group: InGroup,
    /// Show at most N messages
    #[arg(long, short = 'n', default_value_t = 20, value_name = "N")]
    pub(crate) count: u32,
    /// Begin at this offset
    #[arg(long, default_value_t = 0, value_name = "OFFSET")]
    pub(crate) from: u64,
    /// Show only messages in this state. Can be repeated
    #[arg(long, value_enum)]
    pub(crate) state: Vec<State>,
    /// Omit the bodies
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

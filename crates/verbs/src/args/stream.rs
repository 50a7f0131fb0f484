//! The arguments of `ticketrail group` and `ticketrail stream`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use ticketrail_views::settings::{QueueChanges, QueueOptions, of_a_group};
use ticketrail_views::text::position::{Position, parse_position};

use super::Consent;

#[derive(Debug, Subcommand)]
pub(crate) enum Group {
    /// Create a group, unless it exists with the same settings. An existing group is not moved
    #[command(
        alias = "declare",
        mut_args = of_a_group,
        after_help = "Example:\n  ticketrail group create events billing --from earliest --dead-letter billing.dead"
    )]
    Create {
        #[command(flatten)]
        group: GroupName,
        /// Where the group begins: earliest, latest, an offset, or a time such as '2h ago' or '2026-01-31 18:30'
        #[arg(long, value_parser = parse_position, value_name = "POSITION")]
        from: Position,
        #[command(flatten)]
        settings: QueueOptions,
    },
    /// List groups with their positions and their lag
    #[command(alias = "ls")]
    List {
        /// The stream [default: all streams]
        stream: Option<String>,
    },
    /// Show the position, lag, settings and counts of a group, and its consumers
    Show(GroupName),
    /// Change settings of a group. Settings that you do not name are kept
    #[command(mut_args = of_a_group)]
    Update {
        #[command(flatten)]
        group: GroupName,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        changes: QueueChanges,
    },
    Seek(Seek),
    /// Stop delivering messages to a group. Other groups continue, and so does retention
    Pause(GroupName),
    /// Resume delivering messages to a group
    Resume(GroupName),
    /// Delete a group, with its position and its parked messages. The stream keeps its messages
    #[command(alias = "rm")]
    Delete {
        #[command(flatten)]
        group: GroupName,
        #[command(flatten)]
        consent: Consent,
    },
}

/// Move a group back for a replay, or forward to skip messages
///
/// The group then gets every message from the new position on, and no earlier one. Its consumers may keep running, and their leases end.
/// Those of a Kafka group must be stopped first, also for --dry-run.
/// Corrections of `dead edit` that wait in the group are discarded.
///
/// At a terminal the command shows what it would do, and asks for confirmation. Without a terminal it does not ask.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail group seek events billing --to '2026-12-01 00:00'\n  \
                  ticketrail group seek events billing --to '2h ago' --dry-run\n  \
                  ticketrail group seek events billing --partition 2 --to 18"
)]
pub(crate) struct Seek {
    #[command(flatten)]
    pub(crate) group: GroupName,
    /// The new position: earliest, latest, an offset, or a time such as '2h ago' or '2026-01-31 18:30'. A time without a zone is
    /// local time
    #[arg(long, value_parser = parse_position, value_name = "POSITION")]
    pub(crate) to: Position,
    /// Move a Kafka group only in this partition. --to is then an offset of the partition, earliest or latest
    #[arg(long, value_name = "N")]
    pub(crate) partition: Option<u32>,
    /// Show what would happen, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub(crate) yes: bool,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct GroupName {
    /// The stream
    pub(crate) stream: String,
    /// The group
    #[arg(value_name = "GROUP", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) name: String,
}

// The `--group` option, shared by all verbs that act on either a work queue or a consumer group.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct InGroup {
    /// The consumer group, if the queue is a stream
    #[arg(long, value_name = "GROUP", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) group: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Stream {
    Read(Read),
}

/// Print the messages of a stream, without a group
///
/// The command is read-only: it leases nothing, and moves no group. Each line has an offset, a time and a body.
///
/// With --output json each message has a `next_position`. Store it, and give it to --from to continue. Unlike a bare offset, it is refused
/// if the stream was restored or created again since.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail stream read events --from '10m ago' --count 20\n  \
                  ticketrail stream read events --from latest --follow\n  \
                  ticketrail stream read events --partition 2 --offset 17"
)]
pub(crate) struct Read {
    /// The stream
    pub(crate) stream: String,
    /// Where to begin: earliest, latest, an offset, a `next_position`, or a time such as '2h ago' or '2026-01-31 18:30'
    #[arg(long, default_value = "earliest", value_parser = parse_position, value_name = "POSITION")]
    pub(crate) from: Position,
    /// Print only the record that Kafka's clients see in this partition, at --offset
    #[arg(long, value_name = "N", requires = "offset", conflicts_with_all = ["from", "count", "follow"])]
    pub(crate) partition: Option<u32>,
    /// That record's offset in its partition
    #[arg(long, value_name = "OFFSET", requires = "partition", conflicts_with_all = ["from", "count", "follow"])]
    pub(crate) offset: Option<u64>,
    /// Stop after N messages
    #[arg(long, short = 'n', value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) count: Option<u64>,
    /// Wait for new messages at the end of the stream
    #[arg(long, short = 'f')]
    pub(crate) follow: bool,
    /// Omit the bodies
    #[arg(long)]
    pub(crate) no_bodies: bool,
    /// Print only the bodies. With -n 1, no line feed is added
    #[arg(long, conflicts_with_all = ["output", "no_bodies"])]
    pub(crate) raw: bool,
}

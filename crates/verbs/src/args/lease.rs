//! The arguments of `ticketrail lease`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::InGroup;

#[derive(Debug, Subcommand)]
pub(crate) enum Lease {
    /// List the holders of leases, with the start and expiry of their leases, oldest first
    #[command(alias = "ls", after_help = "Example:\n  ticketrail lease list orders")]
    #[command(mut_arg("group", |group| group.requires("queue")))]
    List {
        /// The queue [default: all queues and groups with messages in flight]
        queue: Option<String>,
        #[command(flatten)]
        in_group: InGroup,
    },
    /// End leases. The messages become ready again, without using up a delivery
    ///
    /// If a consumer is still working on these messages, the work may be done twice.
    #[command(after_help = "Example:\n  ticketrail lease end orders --all")]
    End {
        /// The queue
        queue: String,
        #[command(flatten)]
        in_group: InGroup,
        #[command(flatten)]
        whose: Whose,
    },
}

/// Whose leases end.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Whose {
    /// End the leases of this holder, as `lease list` shows it. A prefix of a random id is enough
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) holder: Option<String>,
    /// End all leases of the queue
    #[arg(long)]
    pub(crate) all: bool,
}

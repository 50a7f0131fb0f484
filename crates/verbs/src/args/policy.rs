//! The arguments of `ticketrail policy`.

use clap::{Args, Subcommand};
use ticketrail_client::proto::PolicyScope;
use ticketrail_views::settings::{QueueOptions, of_a_policy, parse_scope};

use super::{Consent, LabelOptions};

const YES_HELP: &str =
    "Do not ask for confirmation. Without a terminal, a change that deletes messages requires it";
const DRY_RUN_HELP: &str =
    "Show which queues would change, and how many messages they would lose. Change nothing";

#[derive(Debug, Subcommand)]
pub(crate) enum Policy {
    Set(Box<SetPolicy>),
    /// List the policies in the order in which they are tried
    #[command(alias = "ls")]
    List,
    /// Show a policy
    Show {
        /// The name
        name: String,
    },
    /// Delete a policy. Its queues go back to their own settings, or follow the next policy that matches
    #[command(
        alias = "rm",
        mut_arg("yes", |arg| arg.help(YES_HELP)),
        mut_arg("dry_run", |arg| arg.help(DRY_RUN_HELP))
    )]
    Delete {
        /// The name
        name: String,
        #[command(flatten)]
        consent: Consent,
    },
}

/// Create a policy, or replace all of the one with this name
///
/// A queue follows only the matching policy with the highest priority. Of two limits, the lower one wins, but a policy's retention always
/// does. Otherwise the queue's own value wins, unless it is the default. A missing --dead-letter queue is created.
#[derive(Debug, Args)]
#[command(
    mut_args(of_a_policy),
    mut_arg("labels", |arg| arg.help("A label of the policy. Can be repeated")),
    mut_arg("yes", |arg| arg.help(YES_HELP)),
    mut_arg("dry_run", |arg| arg.help(DRY_RUN_HELP)),
    after_help = "Examples:\n  ticketrail policy set careful '.*' --dead-letter dead --max-deliveries 10\n  \
                  ticketrail policy set week '^logs' --applies-to streams --keep-age 7d --dry-run"
)]
pub(crate) struct SetPolicy {
    /// The name
    pub(crate) name: String,
    /// A regular expression that may match anywhere in a queue's name, such as '^jobs\.'. For a group, the name of its stream counts
    pub(crate) pattern: String,
    /// What it applies to: queues (work queues), classic-queues, quorum-queues, streams or groups
    #[arg(long, value_name = "WHAT", default_value = "queues", value_parser = parse_scope)]
    pub(crate) applies_to: PolicyScope,
    /// Among the policies that match a queue, the highest priority wins, and then the first name
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) priority: i32,
    #[command(flatten)]
    pub(crate) consent: Consent,
    #[command(flatten)]
    pub(crate) settings: QueueOptions,
    #[command(flatten)]
    pub(crate) labels: LabelOptions,
}

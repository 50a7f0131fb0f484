//! The arguments of `ticketrail exchange`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use ticketrail_views::settings::ExchangeType;

use super::{LabelChanges, LabelOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Exchange {
    /// Create an exchange, unless it exists with the same settings
    #[command(
        alias = "declare",
        after_help = "Example:\n  ticketrail exchange create logs --type topic"
    )]
    Create {
        /// The name
        name: String,
        /// The type, which decides how bindings are matched
        #[arg(long = "type", value_enum, value_name = "TYPE")]
        kind: ExchangeType,
        /// The exchange that gets the messages that match no binding. It does not cover exchanges that are bound to this one:
        /// each needs its own [default: none]
        #[arg(long, value_name = "EXCHANGE", value_parser = NonEmptyStringValueParser::new())]
        alternate: Option<String>,
        /// Delete the exchange when its last binding is deleted
        #[arg(long)]
        auto_delete: bool,
        /// Behave like an exchange that an AMQP client declares: the alternate need not exist, and any pattern is accepted
        #[arg(long)]
        rabbitmq_rules: bool,
        #[command(flatten)]
        labels: LabelOptions,
    },
    /// List the exchanges
    #[command(
        alias = "ls",
        after_help = "Example:\n  ticketrail exchange list --output json"
    )]
    List,
    /// Show an exchange
    #[command(after_help = "Example:\n  ticketrail exchange show logs")]
    Show {
        /// The name
        name: String,
    },
    /// Change the alternate exchange of an exchange
    #[command(after_help = "Example:\n  ticketrail exchange update logs --alternate unrouted")]
    Update {
        /// The name
        name: String,
        #[command(flatten)]
        change: AlternateChange,
    },
    /// Set, remove or show the labels of an exchange
    #[command(
        after_help = "Example:\n  ticketrail exchange label logs team=billing --remove on-call"
    )]
    Label {
        /// The name
        name: String,
        #[command(flatten)]
        changes: LabelChanges,
    },
    /// Delete an exchange. Messages that it has routed stay in their queues
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail exchange delete logs --with-bindings"
    )]
    Delete {
        /// The name
        name: String,
        /// Delete the exchange even if it has bindings, and delete those too
        #[arg(long)]
        with_bindings: bool,
    },
}

/// What becomes of messages that no binding takes.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct AlternateChange {
    /// The exchange that gets the messages that match no binding
    #[arg(long, value_name = "EXCHANGE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) alternate: Option<String>,
    /// Remove the alternate exchange
    #[arg(long)]
    pub(crate) no_alternate: bool,
}

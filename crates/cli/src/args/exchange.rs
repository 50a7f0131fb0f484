//! `exchange ...`

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, ValueEnum};
use serde::Deserialize;

use super::{LabelChanges, LabelOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Exchange {
    /// Create an exchange; one that exists with the same settings is left as it is
    #[command(
        alias = "declare",
        after_help = "Example:\n  ticketrail exchange create logs --type topic"
    )]
    Create {
        /// The name
        name: String,
        /// How it chooses among its bindings
        #[arg(long = "type", value_enum, value_name = "TYPE")]
        kind: ExchangeType,
        /// The exchange that gets what none of the bindings takes; each exchange behind this one needs its own [default: nobody does]
        #[arg(long, value_name = "EXCHANGE", value_parser = NonEmptyStringValueParser::new())]
        alternate: Option<String>,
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
    /// Set or remove labels of an exchange; with neither, show them
    #[command(
        after_help = "Example:\n  ticketrail exchange label logs team=billing --remove on-call"
    )]
    Label {
        /// The name
        name: String,
        #[command(flatten)]
        changes: LabelChanges,
    },
    /// Delete an exchange; messages that are in queues stay there
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail exchange delete logs --with-bindings"
    )]
    Delete {
        /// The name
        name: String,
        /// Also where it has bindings, which go with it
        #[arg(long)]
        with_bindings: bool,
    },
}

/// How an exchange chooses among its bindings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ExchangeType {
    /// Those with the message's routing key
    Direct,
    /// All of them
    Fanout,
    /// Those whose pattern fits the routing key, such as '*.error'
    Topic,
    /// Those whose headers the message has
    Headers,
}

/// What becomes of messages that no binding takes.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct AlternateChange {
    /// This exchange gets what none of the bindings takes
    #[arg(long, value_name = "EXCHANGE", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) alternate: Option<String>,
    /// Nobody gets it any more
    #[arg(long)]
    pub(crate) no_alternate: bool,
}

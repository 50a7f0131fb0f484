//! `exchange ...`

use std::sync::LazyLock;

use clap::builder::{NonEmptyStringValueParser, PossibleValue};
use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Deserializer, de};
use ticketrail_client::proto;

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

/// How an exchange chooses among its bindings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ExchangeType(pub(crate) proto::ExchangeType);

impl ValueEnum for ExchangeType {
    fn value_variants<'a>() -> &'a [Self] {
        static ALL: LazyLock<Vec<ExchangeType>> =
            LazyLock::new(|| proto::ExchangeType::all().map(ExchangeType).collect());
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        let help = match self.0 {
            proto::ExchangeType::Unspecified => return None,
            proto::ExchangeType::Direct => "Those with the message's routing key",
            proto::ExchangeType::Fanout => "All of them",
            proto::ExchangeType::Topic => {
                "Those whose pattern fits the routing key, such as '*.error'"
            }
            proto::ExchangeType::Headers => "Those whose headers the message has",
        };
        Some(PossibleValue::new(self.0.word()).help(help))
    }
}

impl<'de> Deserialize<'de> for ExchangeType {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        static WORDS: LazyLock<Vec<&str>> =
            LazyLock::new(|| proto::ExchangeType::all().map(|kind| kind.word()).collect());
        let word = String::deserialize(from)?;
        let kind = proto::ExchangeType::from_word(&word).map(Self);
        kind.ok_or_else(|| de::Error::unknown_variant(&word, &WORDS))
    }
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

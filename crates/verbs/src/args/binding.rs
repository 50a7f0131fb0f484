//! The arguments of `ticketrail binding`.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use ticketrail_views::settings::HeadersMatch;

use super::{LabelChanges, LabelOptions};

#[derive(Debug, Subcommand)]
pub(crate) enum Binding {
    /// Bind a queue or another exchange to an exchange, unless that binding exists
    #[command(
        alias = "declare",
        after_help = "Examples:\n  ticketrail binding create logs errors --key '*.error'\n  \
                      ticketrail binding create events orders --header type=order --header customer\n  \
                      ticketrail binding create news large --filter 'floor < 3 AND body.total >= 100'\n  \
                      ticketrail binding create logs audit --key '#' --to-exchange"
    )]
    Create {
        #[command(flatten)]
        binding: BindingOptions,
        #[command(flatten)]
        labels: LabelOptions,
    },
    /// List the bindings
    #[command(
        alias = "ls",
        after_help = "Example:\n  ticketrail binding list --queue errors"
    )]
    List {
        /// List only the bindings of this exchange
        #[arg(long, value_name = "NAME", conflicts_with = "queue")]
        exchange: Option<String>,
        /// List only the bindings that lead to this queue
        #[arg(long, value_name = "NAME")]
        queue: Option<String>,
    },
    /// Set, remove or show the labels of a binding
    #[command(
        after_help = "Example:\n  ticketrail binding label logs errors --key '*.error' team=billing --remove on-call"
    )]
    Label {
        #[command(flatten)]
        binding: BindingOptions,
        #[command(flatten)]
        changes: LabelChanges,
    },
    /// Delete a binding. Give the same arguments that created it
    #[command(
        alias = "rm",
        after_help = "Example:\n  ticketrail binding delete logs errors --key '*.error'"
    )]
    Delete(BindingOptions),
}

/// A binding: where it leads, and what it takes.
#[derive(Debug, Clone, Args)]
pub(crate) struct BindingOptions {
    /// The exchange that routes the messages
    pub(crate) exchange: String,
    /// The queue that gets the messages. With --to-exchange: the exchange that gets them
    #[arg(value_name = "QUEUE")]
    pub(crate) to: String,
    /// The binding key (direct exchange) or the pattern (topic exchange). A pattern is words separated by dots: * matches one word, and #
    /// any number of words
    #[arg(long, visible_alias = "routing-key", value_name = "KEY")]
    pub(crate) key: Option<String>,
    /// A header that a message must have, with its value (headers exchange). KEY alone matches any value
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_wanted)]
    pub(crate) headers: Vec<(String, Option<String>)>,
    /// Whether a message must have all of the headers, or any of them [default: all]
    #[arg(long = "match", value_enum, value_name = "WHICH", requires = "headers")]
    pub(crate) headers_match: Option<HeadersMatch>,
    /// A condition that a message must meet, too, in the syntax of SQL. A name is a header, and body.NAME is a field of a JSON body
    #[arg(long, value_name = "CONDITION", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) filter: Option<String>,
    /// Treat QUEUE as the name of an exchange
    #[arg(long)]
    pub(crate) to_exchange: bool,
}

/// Parses a header to match; without a value, any value matches.
pub(super) fn parse_wanted(text: &str) -> Result<(String, Option<String>), String> {
    let (key, value) = match text.split_once('=') {
        Some((key, value)) => (key, Some(value.to_owned())),
        None => (text, None),
    };
    match key.is_empty() {
        true => Err(format!("`{text}` is neither KEY=VALUE nor KEY")),
        false => Ok((key.to_owned(), value)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_may_have_any_value() {
        let wanted = |key: &str, value: Option<&str>| Ok((key.into(), value.map(str::to_owned)));
        assert_eq!(parse_wanted("a=b=c"), wanted("a", Some("b=c")));
        assert_eq!(parse_wanted("a="), wanted("a", Some("")));
        assert_eq!(parse_wanted("a"), wanted("a", None));
        assert!(parse_wanted("=b").is_err() && parse_wanted("").is_err());
    }
}

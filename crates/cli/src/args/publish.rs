//! `publish`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use prost_types::Timestamp;
use ticketrail_client::Clock;

use crate::times::{Written, parse_time};
use crate::units::parse_duration;

/// Publish messages: one, or one for each line or stanza of a file.
///
/// One message: the BODY, or the whole of a file or of standard input, byte for byte. Many: --lines, --stanzas or
/// --separator. They take text as editors save it, in UTF-8 or UTF-16 with any line ends, and publish UTF-8, between
/// stanzas with \n at each line end; bytes that are neither pass. A message for a queue that does not exist, or for an
/// exchange that has no queue for it, is refused, and so is everything behind it.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  ticketrail publish jobs 'resize 17' --delay 5m --ttl 1h\n  \
                  ticketrail publish --exchange logs kern.error 'disk full'"
)]
pub(crate) struct Publish {
    /// The queue; with --exchange the routing key, which fanout and headers exchanges do not look at
    #[arg(value_name = "QUEUE")]
    pub(crate) key: String,
    /// The body; `-` or nothing reads standard input
    #[arg(conflicts_with = "file")]
    pub(crate) body: Option<String>,
    /// Read this file instead; `-` is standard input
    #[arg(long, short, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    /// Publish to this exchange, whose bindings say which queues get it
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) exchange: Option<String>,
    /// Drop what the exchange has no queue for, instead of refusing it
    #[arg(long, requires = "exchange")]
    pub(crate) optional: bool,
    #[command(flatten)]
    pub(crate) split: SplitBy,
    /// The input is still being written: leave out its last line unless that has a line end. With --stanzas or --separator the last
    /// message needs its blank line or separator; without these it means --lines
    #[arg(long)]
    pub(crate) whole_lines: bool,
    /// Make it safe to run again, however much later: message n of the input is message n of this producer name, and what
    /// is stored already is not stored again. A name is for one input, which may grow at its end by whole
    /// lines. An input that is shorter, or whose first or last messages differ from the stored ones, is refused.
    /// See `ticketrail producer`
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) idempotent: Option<String>,
    /// Publish nothing unless the --idempotent name is so: a misspelt one would publish everything again
    #[arg(long, value_enum, value_name = "WHAT", requires = "idempotent")]
    pub(crate) name_must_be: Option<NameMustBe>,
    /// Message N of the input has changed since the --idempotent name stored it: publish it once more as it is now, and go on. The old
    /// message is not removed. Later runs need not repeat this
    #[arg(long, value_name = "N", requires = "idempotent", value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) correct: Vec<u64>,
    /// Leave out the first N messages of the input, which are stored already. An --idempotent name counts from behind them, so give it the
    /// same N each time
    #[arg(
        long,
        value_name = "N",
        default_value_t = 0,
        hide_default_value = true,
        overrides_with = "skip"
    )]
    pub(crate) skip: u64,
    /// A header for every message, such as -H source=shop
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = parse_header)]
    pub(crate) headers: Vec<(String, String)>,
    /// How urgent the messages are: 0 to 31, higher ones are delivered first [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=31))]
    pub(crate) priority: Option<u32>,
    /// Let the messages expire when they have waited for a consumer for so long, from when they are ready
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) ttl: Option<Duration>,
    /// Deliver the messages after so long; until then `ticketrail cancel` takes them back
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) delay: Option<Duration>,
    /// Deliver the messages at this time: 2026-01-31T18:30:00Z, 2026-01-31T18:30 for the clock here, or 18:30 for the next time that it
    /// shows so
    #[arg(long, value_name = "TIME", conflicts_with = "delay", value_parser = parse_time)]
    pub(crate) at: Option<Written>,
    /// What `at` means by the cluster's clock, and that clock, once the verb has asked for it.
    #[arg(skip)]
    pub(crate) due: Option<(Timestamp, Clock)>,
    /// What the bodies are, such as application/json
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
    /// The queue in which an answer is awaited
    #[arg(long, value_name = "QUEUE")]
    pub(crate) reply_to: Option<String>,
    /// Ties an answer to its question: an answer repeats that of the question
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub(crate) correlation_id: Option<String>,
}

/// What a script knows of its --idempotent name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum NameMustBe {
    /// Nothing was published under it yet
    New,
    /// Something was published under it before
    Known,
}

/// How the input is cut into messages.
#[derive(Debug, Clone, Args)]
#[group(multiple = false)]
pub(crate) struct SplitBy {
    /// Each line is a message, empty ones too
    #[arg(long, short)]
    pub(crate) lines: bool,
    /// Blank lines stand between messages, as in the output of `apt-cache dumpavail`
    #[arg(long)]
    pub(crate) stanzas: bool,
    /// This text stands between messages, which keep their line ends; \n (any line end), \r, \t, \0 and \\ are
    /// understood
    #[arg(long, value_name = "TEXT", value_parser = parse_separator)]
    pub(crate) separator: Option<Separator>,
}

/// The bytes between two messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Separator(pub(crate) Vec<u8>);

pub(super) fn parse_header(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err(format!("`{text}` is not KEY=VALUE")),
    }
}

fn parse_separator(text: &str) -> Result<Separator, String> {
    let mut bytes = Vec::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let character = match character {
            '\\' => match characters.next() {
                Some('n') => '\n',
                Some('t') => '\t',
                Some('r') => '\r',
                Some('0') => '\0',
                Some('\\') => '\\',
                _ => {
                    return Err(format!(
                        "`{text}` has a backslash without n, t, r, 0 or \\ behind it"
                    ));
                }
            },
            plain => plain,
        };
        bytes.extend(character.to_string().bytes());
    }
    if bytes.is_empty() {
        Err("a separator cannot be empty".to_owned())
    } else {
        Ok(Separator(bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separators_have_escapes() {
        assert_eq!(
            parse_separator(r"\n--\0\\"),
            Ok(Separator(b"\n--\0\\".to_vec()))
        );
        assert!(parse_separator("").is_err());
        assert!(parse_separator(r"\x").is_err());
    }
}

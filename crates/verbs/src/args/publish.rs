//! The arguments of `ticketrail publish`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, ValueEnum};
use prost_types::Timestamp;
use ticketrail_client::Clock;
use ticketrail_views::text::times::{TimeInput, parse_time};
use ticketrail_views::text::units::parse_duration;

use super::{MessageKeys, Waiting};

/// Publish messages: one, or one for each line or stanza of a file.
///
/// By default the command publishes one message: BODY, or a whole file or all of standard input, byte for byte.
///
/// With --lines, --stanzas or --separator it splits the input into many messages. The input may then be UTF-8 or UTF-16, with any
/// line ends. The messages are published as UTF-8, and the lines of a stanza end with \n. Bytes that are not text pass unchanged.
///
/// A message is refused if its queue does not exist, or if its exchange routes it to no queue. All messages after it are refused,
/// too.
///
/// With --wait the command waits for one message, and prints its result. The queue needs --keep-results. The exit code is 1 unless the
/// message is done.
#[derive(Debug, Clone, Args)]
#[command(
    group(ArgGroup::new("waits").arg("wait").conflicts_with_all(["exchange", "lines", "stanzas", "separator", "whole_lines", "idempotent"])),
    after_help = "Examples:\n  ticketrail publish jobs 'resize 17' --delay 5m --ttl 1h\n  \
                  ticketrail publish reports 'shop 7' --wait > report.pdf\n  \
                  ticketrail publish --exchange logs kern.error 'disk full'"
)]
pub(crate) struct Publish {
    /// The queue. With --exchange: the routing key, which fanout and headers exchanges ignore
    #[arg(value_name = "QUEUE")]
    pub(crate) key: String,
    /// The body. With `-` or no body, standard input is read
    #[arg(conflicts_with = "file")]
    pub(crate) body: Option<String>,
    /// Read the input from this file. `-` is standard input
    #[arg(long, short, value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    /// Publish to this exchange. Its bindings decide which queues get each message
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) exchange: Option<String>,
    /// Drop messages that the exchange routes to no queue, instead of refusing them
    #[arg(long, requires = "exchange")]
    pub(crate) optional: bool,
    #[command(flatten)]
    pub(crate) split: SplitBy,
    /// Skip an incomplete last line, for an input that is still being written. With --stanzas or --separator, skip a last message
    /// that lacks its blank line or separator. Without these two, this option implies --lines
    #[arg(long)]
    pub(crate) whole_lines: bool,
    /// Publish under this producer name, so that the command is safe to run again at any later time. Message n of the input is
    /// message n of the name, and stored messages are not stored again. A name belongs to one input, which may grow at its end by
    /// whole lines. An input that is shorter, or whose first or last messages differ from the stored ones, is refused. See
    /// `ticketrail producer`
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) idempotent: Option<String>,
    /// Publish only if the --idempotent name is new, or only if it is known. Without this check, a misspelt name publishes
    /// everything again
    #[arg(long, value_enum, value_name = "WHAT", requires = "idempotent")]
    pub(crate) name_must_be: Option<NameMustBe>,
    /// Publish message N of the input again, because it has changed since it was stored under the --idempotent name, and
    /// continue. The old message is not removed. Later runs do not need this option
    #[arg(long, value_name = "N", requires = "idempotent", value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) correct: Vec<u64>,
    /// Skip the first N messages of the input, which are already stored. An --idempotent name counts from the message after them, so give
    /// the same N on every run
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
    #[command(flatten)]
    pub(crate) keys: MessageKeys,
    /// Publish a message without a body that deletes the --group-key in a compacted stream
    #[arg(
        long,
        requires = "group_key",
        conflicts_with_all = ["body", "file", "lines", "stanzas", "separator", "whole_lines", "idempotent", "group_key_field", "deduplication_id_field"]
    )]
    pub(crate) tombstone: bool,
    /// The priority of the messages: 0 to 31. Higher priorities are delivered first [default: 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=31))]
    pub(crate) priority: Option<u32>,
    /// The time to live: a message expires when it has waited this long for a consumer, counted from when it is ready
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) ttl: Option<Duration>,
    /// Deliver the messages after this delay. Until then, `ticketrail cancel` can cancel them
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) delay: Option<Duration>,
    /// Deliver the messages at this time: 2026-01-31T18:30:00Z, or 2026-01-31T18:30 in local time. A bare 18:30 means the next
    /// 18:30, today or tomorrow
    #[arg(long, value_name = "TIME", conflicts_with = "delay", value_parser = parse_time)]
    pub(crate) at: Option<TimeInput>,
    /// What `at` means by the cluster's clock, and that clock, once the verb has asked for it.
    #[arg(skip)]
    pub(crate) due: Option<(Timestamp, Clock)>,
    /// The media type of the bodies, such as application/json
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
    /// The queue to send replies to
    #[arg(long, value_name = "QUEUE")]
    pub(crate) reply_to: Option<String>,
    /// An id that links a reply to its request. The reply repeats the id of the request
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub(crate) correlation_id: Option<String>,
    #[command(flatten)]
    pub(crate) waiting: Waiting,
}

/// What a script knows of its --idempotent name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum NameMustBe {
    /// No message was published under the name yet
    New,
    /// Messages were published under the name before
    Known,
}

/// How the input is cut into messages.
#[derive(Debug, Clone, Args)]
#[group(multiple = false)]
pub(crate) struct SplitBy {
    /// Publish each line as a message, including empty lines. With a --group-key-field or --deduplication-id-field, empty lines at the
    /// end are ignored
    #[arg(long, short)]
    pub(crate) lines: bool,
    /// Split the input at blank lines, as in the output of `apt-cache dumpavail`
    #[arg(long)]
    pub(crate) stanzas: bool,
    /// Split the input at this text. The messages keep their line ends. Escapes: \n (any line end), \r, \t, \0 and \\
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
                        "`{text}` has a backslash that is not followed by n, t, r, 0 or \\"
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

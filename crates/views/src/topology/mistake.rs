//! Explains an error in a file: what is wrong, in which line, and how to fix it.

use ticketrail_hints::{nearest_name, toml_syntax_mistake};
use toml::de::Error;

/// The parser's names for expected types, and plain words for them.
const WANTED: [(&str, &str); 7] = [
    ("expected a string", "expected text in quotes"),
    ("expected a boolean", "expected true or false"),
    ("expected f64", "expected a number"),
    ("expected i32", "expected a whole number"),
    ("expected u32", "expected a whole number"),
    (
        "expected a sequence",
        "expected [[bindings]] with two brackets, once for each binding",
    ),
    (
        "expected a map",
        "expected [queues.NAME] and [exchanges.NAME] in single brackets, and headers as { KEY = VALUE }",
    ),
];

#[derive(Debug)]
pub(super) struct Lines<'a> {
    text: &'a str,
    /// The offsets at which the lines end.
    ends: Vec<usize>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let ends = text.match_indices('\n').map(|(place, _)| place);
        Self {
            text,
            ends: ends.collect(),
        }
    }

    /// The line number of a byte offset, from 1.
    pub(super) fn number(&self, place: usize) -> usize {
        1 + self.ends.partition_point(|end| *end < place)
    }

    /// Describes a parse error, as (line number, explanation).
    pub(super) fn in_words(&self, error: &Error) -> (usize, String) {
        let number = self.number(error.span().map_or(0, |span| span.start));
        let written = self.text.lines().nth(number - 1).unwrap_or_default();
        let mistake = match unknown(error.message()) {
            Some((what, wrong, known)) => {
                unquoted(written, wrong).unwrap_or_else(|| unknown_in_words(what, wrong, &known))
            }
            None => toml_syntax_mistake(self.text, error).unwrap_or_else(|| other(error.message())),
        };
        (number, mistake)
    }
}

/// Builds serde's "unknown field" or "unknown variant" error, for a list of valid names that is not `'static`.
pub(super) fn unknown_name<E: serde::de::Error>(what: &str, wrong: &str, known: &[&str]) -> E {
    let known = known.join("`, `");
    E::custom(format!("unknown {what} `{wrong}`, expected `{known}`"))
}

/// Parses an error about an unknown name: its kind, the name, and the valid names.
fn unknown(message: &str) -> Option<(&str, &str, Vec<&str>)> {
    let (what, rest) = message.strip_prefix("unknown ")?.split_once(" `")?;
    let (wrong, known) = rest.split_once("`, expected ")?;
    // The valid names are enclosed in backticks, so take every second piece.
    Some((what, wrong, known.split('`').skip(1).step_by(2).collect()))
}

fn unknown_in_words(what: &str, wrong: &str, known: &[&str]) -> String {
    let what = if what == "field" { "setting" } else { "value" };
    match nearest_name(wrong, known.iter().copied()) {
        Some(meant) => format!("there is no {what} `{wrong}` here: did you mean `{meant}`?"),
        None => format!(
            "there is no {what} `{wrong}` here, only {}",
            known.join(", ")
        ),
    }
}

/// A hint if the unknown key `wrong` comes from an unquoted name with dots, like `dead` in `[queues.orders.dead]`.
fn unquoted(written: &str, wrong: &str) -> Option<String> {
    let (header, _) = written.trim().strip_prefix('[')?.split_once(']')?;
    let (group, name) = header.split_once('.')?;
    let (_, rest) = name.split_once('.')?;
    rest.split('.')
        .any(|part| part.trim() == wrong)
        .then(|| format!("a name with dots needs quotes: [{group}.\"{name}\"]"))
}

fn other(message: &str) -> String {
    if let Some(missing) = message.strip_prefix("missing field ") {
        return format!("{missing} is missing here");
    }
    let known = WANTED.iter().find(|(wanted, _)| message.ends_with(wanted));
    match known {
        Some((wanted, words)) => message.replace(wanted, words),
        None => message.to_owned(),
    }
}

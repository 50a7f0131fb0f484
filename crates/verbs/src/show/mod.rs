//! How things look: tables for people, JSON for programs.

pub(crate) mod access;
pub(crate) mod archive;
pub(crate) mod binding;
pub(crate) mod change;
pub(crate) mod consumer;
pub(crate) mod dead_letter;
pub(crate) mod event;
pub(crate) mod exchange;
mod failures;
mod filter;
pub(crate) mod found;
pub(crate) mod group;
pub(crate) mod job;
pub(crate) mod kafka_group;
pub(crate) mod key;
pub(crate) mod labels;
pub(crate) mod lease;
pub(crate) mod limits;
pub(crate) mod message;
mod name;
pub(crate) mod node;
pub(crate) mod option;
pub(crate) mod output;
pub(crate) mod policy;
pub(crate) mod producer;
pub(crate) mod queue;
pub(crate) mod route;
pub(crate) mod schedule;
pub(crate) mod status;
mod stream;
pub(crate) mod tls;
pub(crate) mod transaction;
pub(crate) mod user;

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use clap::ValueEnum;
use comfy_table::{CellAlignment, Table, presets};
use indicatif::{ProgressBar, ProgressState, ProgressStyle};
use serde_json::Value;
use ticketrail_views::text::units;

pub use name::{name, quoted};
pub(crate) use ticketrail_views::json::{duration, hex, time as time_json};

/// How often progress is drawn.
const DRAW_EVERY: Duration = Duration::from_millis(100);

/// What the output is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[allow(missing_docs, reason = "clap would print doc comments as help")]
pub enum Format {
    Table,
    Json,
}

/// Where the output of a verb goes. Every write can fail with a broken pipe, which ends the verb quietly.
#[derive(Debug, Clone, Copy)]
pub struct Show {
    format: Format,
}

impl Show {
    pub(crate) fn new(format: Format) -> Self {
        Self { format }
    }

    /// Whether the output is for programs.
    pub fn is_json(self) -> bool {
        self.format == Format::Json
    }

    /// Prints a command's result: `object` if the output format is JSON, else `sentence`.
    pub fn done(self, sentence: &str, object: &Value) -> io::Result<()> {
        if self.is_json() {
            self.json(object)
        } else {
            self.line(sentence)
        }
    }

    /// Prints a remark unless the output is JSON.
    pub(crate) fn note(self, text: &str) {
        if !self.is_json() {
            remark(text);
        }
    }

    pub(crate) fn line(self, text: &str) -> io::Result<()> {
        write(text.as_bytes(), b"\n")
    }

    pub(crate) fn json(self, object: &Value) -> io::Result<()> {
        self.line(&object.to_string())
    }

    /// Prints a message and a line feed. The line feed is omitted if `is_only` says that --raw asked for exactly one body.
    pub(crate) fn body(self, body: &[u8], is_only: bool) -> io::Result<()> {
        write(body, end(is_only))
    }
}

/// The terminator of a printed message: a line feed, or nothing if one raw body is the whole output (`is_only`).
fn end(is_only: bool) -> &'static [u8] {
    if is_only { b"" } else { b"\n" }
}

fn write(bytes: &[u8], end: &[u8]) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    stdout.write_all(bytes)?;
    stdout.write_all(end)?;
    stdout.flush()
}

/// Prints a line to standard error, keeping it out of the command's output.
pub fn remark(text: &str) {
    // Ignore write errors: if standard error is closed, nobody is there to read the remark.
    let _ = writeln!(io::stderr().lock(), "{text}");
}

/// Whether standard error, where remarks are printed, is a terminal.
pub fn stderr_is_terminal() -> bool {
    io::stderr().is_terminal()
}

/// A progress spinner with a message.
pub(crate) fn spinner() -> Option<ProgressBar> {
    progress(None, "{spinner} {msg}")
}

/// A progress display, if the standard error is a terminal. Besides indicatif's keys, the template may use `{rate}`.
pub fn progress(total: Option<u64>, template: &str) -> Option<ProgressBar> {
    if !stderr_is_terminal() {
        return None;
    }
    let bar = total.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
    if let Ok(style) = ProgressStyle::with_template(template) {
        let rate = |state: &ProgressState, text: &mut dyn std::fmt::Write| {
            let rate = units::show_count(state.per_sec().round() as u64);
            // Writing to a string does not fail.
            let _ = write!(text, "{rate}/s");
        };
        bar.set_style(style.with_key("rate", rate));
    }
    bar.enable_steady_tick(DRAW_EVERY);
    Some(bar)
}

/// A table with these column titles; those with a `#` in front hold numbers.
pub(crate) fn table(titles: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(titles.iter().map(|title| title.trim_start_matches('#')));
    let last = titles.len() - 1;
    for (place, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, if place == last { 0 } else { 3 }));
        if titles[place].starts_with('#') {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table
}

/// Renders a table. A column whose title is in `optional` is left out if it is empty in every row.
pub(crate) fn table_of<const N: usize>(
    titles: &[&str; N],
    rows: &[[String; N]],
    optional: &[&str],
) -> String {
    let says = |place: usize| rows.iter().any(|row| !row[place].is_empty());
    let places = (0..N).filter(|place| !optional.contains(&titles[*place]) || says(*place));
    let places: Vec<usize> = places.collect();
    let titles: Vec<&str> = places.iter().map(|place| titles[*place]).collect();
    let mut table = table(&titles);
    for row in rows {
        table.add_row(places.iter().map(|place| row[*place].as_str()));
    }
    lines(&table)
}

/// The lines of a table, without the blanks at their ends.
pub(crate) fn lines(table: &Table) -> String {
    join_trimmed(table.lines())
}

fn join_trimmed(lines: impl Iterator<Item = String>) -> String {
    let lines: Vec<_> = lines.map(|line| line.trim_end().to_owned()).collect();
    lines.join("\n")
}

/// Names and values, one pair a line, the values in one column.
pub(crate) fn pairs(pairs: &[(&str, String)]) -> String {
    let width = pairs.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let lines = pairs
        .iter()
        .map(|(name, value)| format!("{name:width$}   {value}"));
    join_trimmed(lines)
}

/// Formats a time for text output, with milliseconds only if they are not zero. JSON output uses [`time_json`].
pub(crate) fn time(time: Option<&prost_types::Timestamp>) -> Option<String> {
    time.map(ToString::to_string)
}

/// A point in time for a table: to the second, and `-` for none.
pub(crate) fn second(time: Option<&prost_types::Timestamp>) -> String {
    let whole = time.map(|time| prost_types::Timestamp { nanos: 0, ..*time });
    whole.map_or_else(|| "-".to_owned(), |time| time.to_string())
}

pub(crate) fn about(value: Option<&prost_types::Duration>) -> String {
    duration(value).map_or_else(|| "-".to_owned(), units::show_about)
}

/// The text if the condition holds, else an empty string.
pub(crate) fn only_if(condition: bool, text: impl FnOnce() -> String) -> String {
    if condition { text() } else { String::new() }
}

/// A cell of a table, with a dash in the place of an empty text.
pub(crate) fn or_dash(text: String) -> String {
    match text.is_empty() {
        true => "-".to_owned(),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_align_numbers_right_and_have_no_trailing_blanks() {
        let mut table = table(&["NAME", "#READY", "STATE"]);
        table.add_row(["orders", "12", ""]);
        table.add_row(["a", "3,000", "paused"]);
        let expected = [
            "NAME     READY   STATE",
            "orders      12",
            "a        3,000   paused",
        ];
        assert_eq!(lines(&table), expected.join("\n"));
    }

    #[test]
    fn a_column_that_says_nothing_may_be_left_out() {
        let row = |limits: &str| ["a".to_owned(), limits.to_owned(), String::new()];
        let table = |rows: &[[String; 3]]| table_of(&["NAME", "LIMITS", "BODY"], rows, &["LIMITS"]);
        assert_eq!(table(&[row(""), row("")]), "NAME   BODY\na\na");
        let limited = "NAME   LIMITS   BODY\na      5\na";
        assert_eq!(table(&[row("5"), row("")]), limited);
    }

    #[test]
    fn pairs_share_a_column() {
        let text = pairs(&[("a", "1".into()), ("long", "2".into())]);
        assert_eq!(text, "a      1\nlong   2");
    }
}

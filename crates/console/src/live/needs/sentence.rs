//! An alert's text as typed parts, so that the browser can show times in the reader's time zone and style user-supplied text separately.

use serde::Serialize;
use ticketrail_views::text::units::count_of;

/// A sentence as a list of parts, which the page formats.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub(super) struct Sentence(Vec<Part>);

/// One part of a sentence. Times are milliseconds since 1970, by the cluster's clock.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
enum Part {
    Words(String),
    Name { name: String },
    Quote { quote: String },
    Clock { at: u64 },
    Age { since: u64 },
}

impl Sentence {
    /// Starts a sentence with the name of its subject.
    pub(super) fn about(name: &str) -> Self {
        Self::default().name(name)
    }

    pub(super) fn says(self, words: impl Into<String>) -> Self {
        self.with(Part::Words(words.into()))
    }

    /// Appends a user-chosen name.
    pub(super) fn name(self, name: &str) -> Self {
        self.with(Part::Name { name: name.into() })
    }

    /// Appends a quotation of text from a user's program.
    pub(super) fn quote(self, text: &str) -> Self {
        self.with(Part::Quote { quote: text.into() })
    }

    /// Appends `at` as a time of day.
    pub(super) fn clock(self, at: u64) -> Self {
        self.with(Part::Clock { at })
    }

    /// Appends the time elapsed since `since`. The browser computes it, so the sentence does not change between polls.
    pub(super) fn age(self, since: u64) -> Self {
        self.with(Part::Age { since })
    }

    /// Appends the parts of `rest`.
    pub(super) fn then(mut self, rest: Self) -> Self {
        self.0.extend(rest.0);
        self
    }

    fn with(mut self, part: Part) -> Self {
        self.0.push(part);
        self
    }

    /// Renders the sentence as plain text, with times in whole seconds: `@7` is the time of day at second 7, and `7..` the time since then.
    #[cfg(test)]
    pub(super) fn text(&self) -> String {
        let parts = self.0.iter().map(|part| match part {
            Part::Words(words) => words.clone(),
            Part::Name { name } => format!("`{name}`"),
            Part::Quote { quote } => format!("\"{quote}\""),
            Part::Clock { at } => format!("@{}", at / 1_000),
            Part::Age { since } => format!("{}..", since / 1_000),
        });
        parts.collect()
    }
}

/// Formats a count of waiting messages: `1 message waits`, `2,700 messages wait`.
pub(super) fn waits(messages: u64) -> String {
    let verb = if messages == 1 { "is" } else { "are" };
    format!("{} {verb} waiting", count_of(messages, "message"))
}

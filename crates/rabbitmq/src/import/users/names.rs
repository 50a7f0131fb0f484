//! The names on which a user of RabbitMQ has one of its three permissions.

use std::collections::BTreeSet;

use super::expression;
use crate::pattern::Pattern;

/// The longest name of a namespace, a queue or an exchange.
const NAME_BYTES_MAX: usize = 255;
/// These queues hold the delayed messages of exchanges that a prefix such as `amq.` says nothing about.
const DELAY_QUEUES: &str = "amq.delayed.*";

/// The names that an expression matches, without the exchanges that a topic permission restricts.
pub(super) struct Names {
    /// Patterns that match none but these names.
    pub(super) patterns: Vec<String>,
    /// Whether patterns can express the expression. Topic permissions may still have removed some.
    pub(super) is_expressible: bool,
    /// The patterns of the whole expression.
    within: Vec<String>,
    regex: Option<Pattern>,
    restricted: BTreeSet<String>,
}

impl Names {
    pub(super) fn new(text: &str, restricted: BTreeSet<String>) -> Self {
        let (within, is_complete) = expression::patterns(text);
        let mut patterns = within.clone();
        patterns.retain(|one| {
            one == "*"
                || (is_valid(one.strip_suffix('*').unwrap_or(one.as_str()))
                    && common(one, DELAY_QUEUES).is_none())
        });
        let is_expressible = is_complete && patterns.len() == within.len();
        patterns.retain(|one| !restricted.iter().any(|name| matches(one, name)));
        let can_match = !text.is_empty() && text.is_ascii() && expression::is_portable(text);
        Self {
            patterns,
            is_expressible,
            within,
            regex: can_match.then(|| Pattern::new(text).ok()).flatten(),
            restricted,
        }
    }

    /// Whether RabbitMQ is known to allow everything of this permission on the name.
    pub(super) fn has(&self, name: &str) -> bool {
        !self.is_restricted(name) && self.is_matched(name)
    }

    /// Whether the expression is known to match the name.
    pub(super) fn is_matched(&self, name: &str) -> bool {
        // RabbitMQ matches bytes and our engine characters, so they agree only on ASCII.
        let by_regex = |regex: &Pattern| name.is_ascii() && regex.matches(name).unwrap_or(false);
        self.within.iter().any(|one| matches(one, name))
            || self.regex.as_ref().is_some_and(by_regex)
    }

    pub(super) fn is_restricted(&self, name: &str) -> bool {
        self.restricted.contains(name)
    }

    pub(super) fn is_everything(&self) -> bool {
        self.patterns.iter().any(|one| one == "*")
    }
}

/// Whether a name is also a valid pattern that matches nothing else.
pub(super) fn is_own_pattern(name: &str) -> bool {
    is_valid(name) && !name.ends_with('*')
}

/// Whether a pattern of ours matches a name.
pub(super) fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => pattern == name,
    }
}

/// Whether the pattern `wide` matches all that the pattern `narrow` does.
pub(super) fn includes(wide: &str, narrow: &str) -> bool {
    match narrow.strip_suffix('*') {
        Some(prefix) => wide.ends_with('*') && matches(wide, prefix),
        None => matches(wide, narrow),
    }
}

/// The patterns of the names that both lists match.
pub(super) fn intersection(ones: &[String], others: &[String]) -> Vec<String> {
    let mut all = BTreeSet::new();
    for one in ones {
        all.extend(others.iter().filter_map(|other| common(one, other)));
    }
    all.into_iter().map(str::to_owned).collect()
}

/// Two patterns match no name in common, unless one includes the other.
fn common<'a>(one: &'a str, other: &'a str) -> Option<&'a str> {
    match includes(one, other) {
        true => Some(other),
        false => includes(other, one).then_some(one),
    }
}

fn is_valid(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
}

//! How a consumer group is named inside a node: the name of its stream, U+001F, and its own name.
//!
//! User-chosen names cannot contain control characters, so a command's queue field can also name a group without ambiguity. The joined
//! name is stored, and must never reach a user.

use alloc::format;
use alloc::string::String;

const SEPARATOR: char = '\u{1f}';

/// The joined name of a group of a stream. Such names sort by stream, then by group. An empty `group` returns their common prefix.
#[must_use]
pub fn join_group(stream: &str, group: &str) -> String {
    format!("{stream}{SEPARATOR}{group}")
}

/// Splits a possibly joined name into (queue or stream name, group name if there is one).
#[must_use]
pub fn split_group(name: &str) -> (&str, Option<&str>) {
    match name.split_once(SEPARATOR) {
        Some((stream, group)) => (stream, Some(group)),
        None => (name, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_names_split_again_and_sort_by_their_stream() {
        let joined = join_group("events", "billing");
        assert_eq!(split_group(&joined), ("events", Some("billing")));
        assert_eq!(split_group("events"), ("events", None));
        assert!(join_group("a", "z") < join_group("a b", "a"));
    }
}

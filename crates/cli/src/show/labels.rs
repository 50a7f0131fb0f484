//! Labels. A text may hold anything, also what a terminal obeys, so it is shown as names are.

use ticketrail_client::Labels;

use super::name;

/// So much of all labels fits into a column.
const COLUMN_CHARACTERS: usize = 60;

/// Each as `KEY=VALUE`.
pub(crate) fn each(labels: &Labels) -> impl Iterator<Item = String> {
    labels
        .iter()
        .map(|(key, text)| format!("{}={}", name(key), name(text)))
}

/// A line for each, as `show` has them.
pub(crate) fn pairs(labels: &Labels) -> impl Iterator<Item = (&'static str, String)> {
    each(labels).map(|label| ("label", label))
}

/// Their beginning, for a table.
pub(crate) fn in_short(labels: &Labels) -> String {
    let all = each(labels).collect::<Vec<_>>().join(", ");
    match all.char_indices().nth(COLUMN_CHARACTERS) {
        Some((end, _)) => format!("{}…", &all[..end]),
        None => all,
    }
}

//! Labels. Their text may contain terminal control characters, so it is escaped like a name.

use ticketrail_client::Labels;

use super::name;

/// The maximum width of the labels column.
const COLUMN_CHARACTERS: usize = 60;

/// Each label as `KEY=VALUE`.
pub(crate) fn each(labels: &Labels) -> impl Iterator<Item = String> {
    labels
        .iter()
        .map(|(key, text)| format!("{}={}", name(key), name(text)))
}

/// One line per label, as `show` prints them.
pub(crate) fn pairs(labels: &Labels) -> impl Iterator<Item = (&'static str, String)> {
    each(labels).map(|label| ("label", label))
}

/// The labels, truncated for a table.
pub(crate) fn in_short(labels: &Labels) -> String {
    let all = each(labels).collect::<Vec<_>>().join(", ");
    match all.char_indices().nth(COLUMN_CHARACTERS) {
        Some((end, _)) => format!("{}…", &all[..end]),
        None => all,
    }
}

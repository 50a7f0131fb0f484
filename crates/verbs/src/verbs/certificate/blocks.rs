//! Edits the blocks of a PEM text in place.
//!
//! The text is either a whole file, or the source of a TOML string, including its quotes and escapes. A new block copies the line endings
//! and the indentation of the neighbouring block.

use std::ops::Range;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    Certificate,
    Key,
}

/// The byte ranges of all PEM blocks of `kind` in `text`, each from its first dash to its last.
pub(super) fn find(text: &str, kind: Kind) -> Vec<Range<usize>> {
    let after = |from: usize, mark: &str| Some(from + text[from..].find(mark)? + mark.len());
    let block = |(begin, _): (usize, &str)| {
        let label = text[begin + BEGIN.len()..].split(DASHES).next()?;
        let is_wanted = match kind {
            Kind::Certificate => label == "CERTIFICATE",
            Kind::Key => label.ends_with("PRIVATE KEY"),
        };
        let end = after(after(begin, END)?, DASHES)?;
        is_wanted.then_some(begin..end)
    };
    text.match_indices(BEGIN).filter_map(block).collect()
}

/// Returns `text` with one block replaced by `new`. `place` is the block's index among those of `kind`.
pub(super) fn replaced(text: &str, kind: Kind, place: usize, new: &str) -> Option<String> {
    let old = find(text, kind).into_iter().nth(place)?;
    let new = with_line_end(new, line_end(&text[old.clone()]));
    Some([&text[..old.start], &new, &text[old.end..]].concat())
}

/// The text with one more certificate after its last.
pub(super) fn with_certificate(text: &str, new: &str) -> Option<String> {
    let last = find(text, Kind::Certificate).pop()?;
    let end = line_end(&text[last.clone()]);
    let new = with_line_end(new, end);
    Some([&text[..last.end], end, &new, &text[last.end..]].concat())
}

/// The text without one of its certificates.
pub(super) fn without_certificate(text: &str, place: usize) -> Option<String> {
    let old = find(text, Kind::Certificate).into_iter().nth(place)?;
    let rest = &text[old.end..];
    let rest = rest
        .strip_prefix(line_end(&text[old.clone()]))
        .unwrap_or(rest);
    Some([&text[..old.start], rest].concat())
}

/// The line separator that a PEM block uses: the whitespace or TOML escapes between its first two lines.
fn line_end(block: &str) -> &str {
    let after_label = block[BEGIN.len()..].split_once(DASHES);
    let after_label = after_label.map_or("", |(_, rest)| rest);
    let mut rest = after_label;
    let parts = [r"\n", r"\r", r"\t", "\\", "\n", "\r", "\t", " "];
    while let Some(shorter) = parts.iter().find_map(|part| rest.strip_prefix(part)) {
        rest = shorter;
    }
    &after_label[..after_label.len() - rest.len()]
}

fn with_line_end(block: &str, end: &str) -> String {
    block.lines().collect::<Vec<_>>().join(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(label: &str, content: &str, end: &str) -> String {
        format!("-----BEGIN {label}-----{end}{content}{end}-----END {label}-----")
    }

    #[test]
    fn a_new_block_is_written_as_the_old_one_was() {
        for end in ["\n", "\r\n", "\n    ", r"\n", r"\r\n", "\\n\\\n  "] {
            let text = |key: &str, certificates: &[&str]| {
                let all = certificates
                    .iter()
                    .map(|one| block("CERTIFICATE", one, end));
                let all = all.collect::<Vec<_>>().join(end);
                format!("é{}{end}{all}{end}rest", block("PRIVATE KEY", key, end))
            };
            let new = |label| block(label, "new", "\n") + "\n";
            let old = text("k", &["a", "b"]);
            assert_eq!(
                replaced(&old, Kind::Key, 0, &new("PRIVATE KEY")),
                Some(text("new", &["a", "b"]))
            );
            assert_eq!(
                replaced(&old, Kind::Certificate, 1, &new("CERTIFICATE")),
                Some(text("k", &["a", "new"]))
            );
            assert_eq!(
                with_certificate(&old, &new("CERTIFICATE")),
                Some(text("k", &["a", "b", "new"]))
            );
            assert_eq!(without_certificate(&old, 0), Some(text("k", &["b"])));
            assert_eq!(without_certificate(&old, 1), Some(text("k", &["a"])));
        }
    }

    #[test]
    fn half_a_block_is_none() {
        let whole = block("CERTIFICATE", "a", "\n");
        for length in 0..whole.len() {
            assert_eq!(with_certificate(&whole[..length], &whole), None);
        }
    }
}

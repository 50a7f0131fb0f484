//! Restores a text's line endings after a browser or an editor may have rewritten them.

use std::collections::{BTreeSet, HashMap, VecDeque};

/// A line's text, and its end: `\r\n`, `\n`, `\r`, or nothing for the last one.
type Line<'a> = (&'a str, &'a str);

/// Returns `new` with the line endings of `old`. An unchanged line keeps its ending, a changed line gets that of the line it replaces,
/// and an added line gets that of its neighbour.
pub fn restored(old: &str, new: &str) -> String {
    let (old, new) = (lines(old), lines(new));
    let same = |(old, new): &(&Line<'_>, &Line<'_>)| old.0 == new.0;
    let front = old.iter().zip(&new).take_while(same).count();
    let back = old[front..].iter().rev().zip(new[front..].iter().rev());
    let back = back.take_while(same).count();
    let mut places: HashMap<&str, VecDeque<usize>> = HashMap::new();
    if old.len() != new.len() {
        for (place, (text, _)) in old.iter().enumerate().take(old.len() - back).skip(front) {
            places.entry(text).or_default().push_back(place);
        }
    }
    let (mut text, mut next) = (String::new(), 0);
    for (place, (line, end)) in new.iter().enumerate() {
        let was = match new.len() - place {
            behind if behind <= back => old.len() - behind,
            _ if place < front => place,
            _ => places
                .get_mut(line)
                .and_then(VecDeque::pop_front)
                .unwrap_or(next),
        };
        next = was + 1;
        // Exclude the old text's last line, which has no line ending to copy.
        let ended = &old[..old.len() - 1];
        let kept = ended.get(was).or(ended.last()).filter(|_| !end.is_empty());
        let end = kept.map_or(*end, |(_, end)| end);
        // After a `\r`, end an empty line with `\r`, too: a `\n` would merge with it into a single `\r\n`.
        let joins = line.is_empty() && end == "\n" && text.ends_with('\r');
        text.extend([*line, if joins { "\r" } else { end }]);
    }
    text
}

/// Whether two texts have the same kinds of line ends.
pub fn are_alike(one: &str, other: &str) -> bool {
    let kinds = |text| BTreeSet::from_iter(lines(text).into_iter().map(|(_, end)| end));
    kinds(one) == kinds(other)
}

/// Splits a text into lines. Returns at least one.
fn lines(mut text: &str) -> Vec<Line<'_>> {
    let mut lines = Vec::new();
    while let Some(at) = text.find(['\r', '\n']) {
        let length = if text[at..].starts_with("\r\n") { 2 } else { 1 };
        lines.push((&text[..at], &text[at..at + length]));
        text = &text[at + length..];
    }
    lines.push((text, ""));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_keeps_its_end() {
        for (old, new, expected) in [
            ("a\r\nb\rc\nd", "a\nb\nc\nd", "a\r\nb\rc\nd"),
            ("a\r\nb\rc\nd", "A\nb\nC\nd", "A\r\nb\rC\nd"),
            ("a\r\nb\rc\nd\r", "b\nc\nD\n", "b\rc\nD\r"),
            ("a\r\nb\r\n", "a\nnew\nb\n", "a\r\nnew\r\nb\r\n"),
            ("a\r\nb", "a\nb\nc\n", "a\r\nb\r\nc\r\n"),
            ("a\r\nb\r\n", "a", "a"),
            ("a\nb\n", "a\r\nB\r\n", "a\nB\n"),
            ("a\rb\nc", "a\n\nc", "a\r\rc"),
            ("", "a\nb", "a\nb"),
            ("a\r\n", "", ""),
        ] {
            assert_eq!(restored(old, new), expected, "{old:?} as {new:?}");
        }
    }
}

//! The known name that is nearest to a misspelt one.

/// Suggests which of `names` the unknown name `wanted` may have meant: the one with the smallest edit distance, if that is small
/// for its length. Ignores case.
pub fn nearest_name<'a>(wanted: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wanted: Vec<char> = wanted.to_lowercase().chars().collect();
    let limit = 1 + wanted.len() / 4;
    let near = |name: &&str| {
        let name: Vec<char> = name.to_lowercase().chars().collect();
        // The difference in length is a lower bound on the edit distance.
        let differ = name.len().abs_diff(wanted.len());
        (differ <= limit).then(|| edits(&wanted, &name))
    };
    let names = names
        .into_iter()
        .filter_map(|name| Some((near(&name)?, name)));
    let (fewest, name) = names.min()?;
    (fewest <= limit).then_some(name)
}

/// How many insertions, deletions and replacements of letters lead from one word to the other (Levenshtein). It costs the product
/// of their lengths.
#[must_use]
pub fn edits(from: &[char], to: &[char]) -> usize {
    let mut row: Vec<usize> = (0..=to.len()).collect();
    for (line, letter) in from.iter().enumerate() {
        let mut diagonal = row[0];
        row[0] = line + 1;
        for (column, other) in to.iter().enumerate() {
            let replaced = diagonal + usize::from(letter != other);
            diagonal = row[column + 1];
            row[column + 1] = replaced.min(diagonal + 1).min(row[column] + 1);
        }
    }
    row[to.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_edits() {
        let letters = |text: &str| text.chars().collect::<Vec<_>>();
        for (from, to, expected) in [
            ("", "", 0),
            ("a", "", 1),
            ("kitten", "sitting", 3),
            ("orders", "oders", 1),
        ] {
            let (from, to) = (letters(from), letters(to));
            assert_eq!(edits(&from, &to), expected, "{from:?} {to:?}");
            assert_eq!(edits(&to, &from), expected, "{to:?} {from:?}");
        }
    }

    #[test]
    fn finds_the_nearest_and_nothing_far_away() {
        let names = ["orders", "orders.dead", "tasks"];
        assert_eq!(nearest_name("oders", names), Some("orders"));
        assert_eq!(nearest_name("Orders.Ded", names), Some("orders.dead"));
        assert_eq!(nearest_name("invoices", names), None);
        assert_eq!(nearest_name("x", []), None);
    }
}

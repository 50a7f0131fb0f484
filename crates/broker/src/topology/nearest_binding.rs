//! Finds the binding nearest to a message that matches none: somebody misspelt a word, left one out, or wrote `*` for several.
//!
//! The distance is counted in characters. A binding is similar if the distance is small for the length of its key, as with
//! suggestions for names that are not found.

use std::collections::BTreeMap;

use ticketrail_core::exchange::Headers;
use ticketrail_core::{Binding, BindingRule, ExchangeType, HeaderMatch};
use ticketrail_hints::edits;

/// The maximum number of pairwise character comparisons for one message: about 10 ms.
const COMPARISONS_MAX: usize = 5_000_000;

type Word = Vec<char>;

/// The headers of a message by their lowercase names. Of several with the same name, the first is kept.
type ByName<'a> = BTreeMap<String, &'a (String, Vec<u8>)>;

/// Returns the binding that comes closest to matching a message, or the first on a tie. Each candidate is paired with its exchange's type.
pub(crate) fn nearest_binding(
    bindings: Vec<(ExchangeType, Binding)>,
    routing_key: &str,
    headers: &Headers,
) -> Option<Binding> {
    let key = word_of(routing_key);
    let key_words = words_of(routing_key);
    let mut by_name = ByName::new();
    for header in headers {
        by_name.entry(header.0.to_lowercase()).or_insert(header);
    }
    let mut left = COMPARISONS_MAX;
    let mut nearest: Option<(usize, Binding)> = None;
    for (kind, binding) in bindings {
        let rule = &binding.rule;
        let comparisons = match kind {
            ExchangeType::Headers => rule.headers.len() * headers.len(),
            _ => rule.key.len() * key.len(),
        };
        left = match left.checked_sub(comparisons) {
            Some(left) => left,
            None => break,
        };
        let differs = match kind {
            ExchangeType::Fanout => None,
            ExchangeType::Direct => {
                let differs = edits(&word_of(&rule.key), &key);
                (differs <= little(key.len())).then_some(differs)
            }
            ExchangeType::Topic => pattern_differs(&words_of(&rule.key), &key_words),
            ExchangeType::Headers => headers_differ(rule, &by_name),
        };
        let is_nearer = |differs: &usize| nearest.as_ref().is_none_or(|(least, _)| differs < least);
        if let Some(differs) = differs.filter(is_nearer) {
            nearest = Some((differs, binding));
        }
    }
    nearest.map(|(_, binding)| binding)
}

/// Converts `text` to lowercase characters, for case-insensitive comparison.
fn word_of(text: &str) -> Word {
    text.to_lowercase().chars().collect()
}

fn words_of(text: &str) -> Vec<Word> {
    text.split('.').map(word_of).collect()
}

/// The maximum distance at which a text of this length still counts as similar.
fn little(letters: usize) -> usize {
    1 + letters / 4
}

/// The distance between a pattern and a key, if it is small: the minimum over all alignments of their words.
fn pattern_differs(pattern: &[Word], key: &[Word]) -> Option<usize> {
    // `row[n]` is the distance between the pattern so far and the first n words of the key. An extra word of the key costs 1.
    let mut row: Vec<usize> = (0..=key.len()).collect();
    let mut letters = 0;
    for word in pattern {
        // `left_out` is the cost if the key lacks this word; it is high enough that unrelated words never look similar.
        // `more` is the cost of each extra word of the key after this one.
        let (left_out, more) = match word[..] {
            ['#'] => (0, 0),
            ['*'] => (1, 1),
            _ => (2 + word.len() / 3, 1),
        };
        let is_wild = left_out < 2;
        letters += if is_wild { 0 } else { word.len() };
        let mut next = vec![row[0] + left_out];
        for (place, other) in key.iter().enumerate() {
            let beside = if is_wild { 0 } else { edits(word, other) };
            let least = (row[place] + beside)
                .min(row[place + 1] + left_out)
                .min(next[place] + more);
            next.push(least);
        }
        row = next;
    }
    let differs = row[key.len()];
    (differs <= little(letters)).then_some(differs)
}

/// The distance between a rule's headers and a message's: a missing header costs 2, and a different value or letter case costs 1.
/// `None` if the message has none of the rule's headers.
fn headers_differ(rule: &BindingRule, headers: &ByName<'_>) -> Option<usize> {
    const MISSING: usize = 2;
    let lacks = |wanted: &HeaderMatch| match headers.get(&wanted.name.to_lowercase()) {
        Some((name, value)) => {
            let fits = wanted.value.as_ref().is_none_or(|wanted| wanted == value);
            usize::from(!fits || *name != wanted.name)
        }
        None => MISSING,
    };
    let all = rule.headers.iter().map(lacks);
    let (least, sum) = (all.clone().min()?, all.sum::<usize>());
    let differs = if rule.any { least } else { sum };
    (least < MISSING).then_some(differs)
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Destination;

    use super::*;

    fn binding(rule: BindingRule) -> Binding {
        Binding {
            exchange: "x".to_owned(),
            to: Destination::Queue("q".to_owned()),
            rule,
        }
    }

    fn nearest(kind: ExchangeType, keys: &[&str], key: &str) -> Option<String> {
        let rule = |key: &&str| BindingRule {
            key: (*key).to_owned(),
            ..BindingRule::default()
        };
        let bindings = keys.iter().map(|key| (kind, binding(rule(key))));
        let found = nearest_binding(bindings.collect(), key, &Headers::new());
        found.map(|binding| binding.rule.key)
    }

    #[test]
    fn a_misspelt_key_finds_its_binding() {
        let keys = ["errors", "warnings"];
        let of = |key| nearest(ExchangeType::Direct, &keys, key);
        assert_eq!(of("erors").as_deref(), Some("errors"));
        assert_eq!(of("Warnings").as_deref(), Some("warnings"));
        assert_eq!(of("payments"), None);
        assert_eq!(nearest(ExchangeType::Fanout, &["errors"], "errors"), None);
    }

    #[test]
    fn a_pattern_is_found_by_its_words() {
        let patterns = ["orders.*", "*.error", "app.#.done", "users.deleted"];
        let of = |key| nearest(ExchangeType::Topic, &patterns, key);
        for (key, expected) in [
            ("order.created", Some("orders.*")),
            ("orders.europe.created", Some("orders.*")),
            ("orders", Some("orders.*")),
            ("kern.eror", Some("*.error")),
            ("app.a.long.way.dome", Some("app.#.done")),
            ("invoices.paid", None),
            ("x", None),
        ] {
            assert_eq!(of(key).as_deref(), expected, "{key}");
        }
    }

    #[test]
    fn the_binding_whose_headers_are_nearly_there_is_found() {
        let header = |name: &str, value: u8| HeaderMatch {
            name: name.to_owned(),
            value: Some(vec![value]),
        };
        let rule = |headers: &[HeaderMatch]| BindingRule {
            headers: headers.to_vec(),
            ..BindingRule::default()
        };
        let rules = [
            rule(&[header("land", 1), header("type", 1)]),
            rule(&[header("land", 1), header("size", 1), header("type", 1)]),
        ];
        let of = |headers: &[(&str, u8)]| {
            let bindings = rules.iter().cloned().map(binding);
            let bindings = bindings.map(|binding| (ExchangeType::Headers, binding));
            let header = |(name, value): &(&str, u8)| ((*name).to_owned(), vec![*value]);
            let headers: Headers = headers.iter().map(header).collect();
            let found = nearest_binding(bindings.collect(), "", &headers);
            found.map(|binding| binding.rule.headers.len())
        };
        assert_eq!(of(&[("land", 1), ("type", 2)]), Some(2));
        assert_eq!(of(&[("Size", 1)]), Some(3));
        assert_eq!(of(&[("other", 1)]), None);
    }

    #[test]
    fn the_work_for_one_message_is_bounded() {
        let (far, near) = ("a".repeat(255), "b".repeat(254));
        let after = |others: usize| {
            let mut keys = vec![far.as_str(); others];
            keys.push(&near);
            nearest(ExchangeType::Direct, &keys, &"b".repeat(255))
        };
        assert!(after(10).is_some());
        assert_eq!(after(100), None);
    }
}

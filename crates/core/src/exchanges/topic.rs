//! The patterns of a topic exchange, as a tree of words. A key is matched word by word, along all possible branches at once. So the
//! cost depends on its words and its matches, and no pattern can cause backtracking.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::index::Numbers;
use crate::collections::small_map::SmallMap;

const ONE_WORD: &str = "*";
const ANY_WORDS: &str = "#";
const ROOT: usize = 0;

/// A trie of topic patterns, with one word per edge.
pub(super) struct PatternTree {
    /// All nodes, with the root at index 0. The slots of removed nodes are reused.
    nodes: Vec<Node>,
    unused: Vec<usize>,
}

#[derive(Default)]
struct Node {
    /// The index of the child node for each next word of a pattern, including `*` and `#`.
    next: SmallMap<Word, usize>,
    /// The child for `#`, which is looked up at every word.
    any_words: Option<usize>,
    /// Whether the node is reached by a `#`, which can match further words.
    takes_more: bool,
    /// Bindings whose patterns end here.
    ends: Numbers,
}

/// A word as a key of the tree. Most words are short, and are compared as numbers, without following a pointer.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Word {
    /// The length and the bytes.
    Short(u64, u64),
    Long(Box<str>),
}

impl From<&str> for Word {
    fn from(word: &str) -> Self {
        if word.len() >= size_of::<u128>() {
            return Self::Long(word.into());
        }
        let packed = word.bytes().fold(word.len() as u128, |packed, byte| {
            packed << 8 | u128::from(byte)
        });
        Self::Short(packed as u64, (packed >> 64) as u64)
    }
}

impl Default for PatternTree {
    fn default() -> Self {
        Self {
            nodes: vec![Node::default()],
            unused: Vec::new(),
        }
    }
}

/// What is wrong with a pattern, if anything is.
pub(crate) fn wrong_pattern(pattern: &str) -> Option<&'static str> {
    if pattern.is_empty() {
        return Some("be a pattern such as `orders.*` or `#`, which takes everything");
    }
    let mut words = pattern.split('.');
    let is_bad = |word: &str| word.is_empty() || (word.len() > 1 && word.contains(['*', '#']));
    words
        .any(is_bad)
        .then_some("be words with dots between them, where `*` and `#` stand for whole words: `orders.*`, not `order*`")
}

/// The words of a key. An empty one has none.
pub(super) fn words(key: &str) -> impl Iterator<Item = &str> {
    let is_none = key.is_empty();
    key.split('.').filter(move |_| !is_none)
}

impl PatternTree {
    pub(super) fn add(&mut self, pattern: &str, number: u64) {
        let mut at = ROOT;
        for word in words(pattern) {
            at = self.child_or_insert(at, word);
        }
        if let Some(node) = self.nodes.get_mut(at) {
            node.ends.insert(number, ());
        }
    }

    /// The child of `from` for a word, created if it is missing.
    fn child_or_insert(&mut self, from: usize, word: &str) -> usize {
        if let Some(there) = self.child(from, word) {
            return there;
        }
        let is_any = word == ANY_WORDS;
        let made = Node {
            takes_more: is_any,
            ..Node::default()
        };
        let at = self.unused.pop().unwrap_or_else(|| {
            self.nodes.push(Node::default());
            self.nodes.len() - 1
        });
        if let Some(node) = self.nodes.get_mut(at) {
            *node = made;
        }
        if let Some(node) = self.nodes.get_mut(from) {
            node.next.insert(word.into(), at);
            if is_any {
                node.any_words = Some(at);
            }
        }
        at
    }

    fn child(&self, from: usize, word: &str) -> Option<usize> {
        self.nodes.get(from)?.next.get(&Word::from(word)).copied()
    }

    pub(super) fn remove(&mut self, pattern: &str, number: u64) {
        let mut way = Vec::new();
        let mut at = ROOT;
        for word in words(pattern) {
            let Some(next) = self.child(at, word) else {
                return;
            };
            way.push((at, word));
            at = next;
        }
        if let Some(node) = self.nodes.get_mut(at) {
            node.ends.remove(&number);
        }
        // Remove nodes that lead nowhere any more, from the leaf upwards.
        for (from, word) in way.into_iter().rev() {
            let is_bare = |node: &Node| node.next.len() == 0 && node.ends.len() == 0;
            if !self.nodes.get(at).is_some_and(is_bare) {
                return;
            }
            self.unused.push(at);
            if let Some(node) = self.nodes.get_mut(from) {
                node.next.remove(&Word::from(word));
                if word == ANY_WORDS {
                    node.any_words = None;
                }
            }
            at = from;
        }
    }

    /// The bindings whose pattern matches a key. They are sorted ascending, because node positions depend on past changes and differ
    /// on a restored replica.
    pub(super) fn taking(&self, key: &str) -> Vec<u64> {
        let (mut here, mut next) = (Vec::new(), Vec::new());
        self.enter(ROOT, &mut here);
        let one_word = Word::from(ONE_WORD);
        for word in words(key) {
            let literal = Word::from(word);
            for at in here.drain(..) {
                let Some(node) = self.nodes.get(at) else {
                    continue;
                };
                if node.takes_more {
                    next.push(at);
                }
                // In a routing key, `*` and `#` are literal words, not wildcards.
                let itself = node.next.get(&literal).filter(|_| word != ANY_WORDS);
                let one = node.next.get(&one_word).filter(|_| word != ONE_WORD);
                for behind in itself.into_iter().chain(one) {
                    self.enter(*behind, &mut next);
                }
            }
            // Remove duplicates: after a `#`, two paths can reach the same node.
            if next.len() > 1 {
                next.sort_unstable();
                next.dedup();
            }
            core::mem::swap(&mut here, &mut next);
        }
        let ended = here.into_iter().filter_map(|at| self.nodes.get(at));
        let numbers = ended.flat_map(|node| node.ends.iter());
        let mut taking: Vec<u64> = numbers.map(|(number, ())| *number).collect();
        taking.sort_unstable();
        taking
    }

    /// Adds a node to `places`, and also each `#` node that follows it, since `#` may match zero words.
    fn enter(&self, at: usize, places: &mut Vec<usize>) {
        let mut entered = Some(at);
        while let Some(at) = entered {
            places.push(at);
            entered = self.nodes.get(at).and_then(|node| node.any_words);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::string::String;

    fn tree(patterns: &[&str]) -> PatternTree {
        let mut tree = PatternTree::default();
        for (number, pattern) in (0..).zip(patterns) {
            tree.add(pattern, number);
        }
        tree
    }

    #[test]
    fn a_star_is_one_word_and_a_hash_is_any_number_of_them() {
        let patterns = ["a.b", "a.*", "*.b", "a.#", "#.b", "#", "a.#.b", "*.*.*"];
        let tree = tree(&patterns);
        let of = |key| tree.taking(key);
        assert_eq!(of("a.b"), [0, 1, 2, 3, 4, 5, 6]);
        assert_eq!(of("a"), [3, 5]);
        assert_eq!(of("b"), [4, 5]);
        assert_eq!(of(""), [5]);
        assert_eq!(of("a.x.b"), [3, 4, 5, 6, 7]);
        assert_eq!(of("a.x.y.b"), [3, 4, 5, 6]);
        assert_eq!(of("x."), [5]);
        assert_eq!(of("*.b"), [2, 4, 5]);
    }

    /// A reference matcher that backtracks: slow, but obviously correct.
    fn fits(pattern: &[&str], key: &[&str]) -> bool {
        match (pattern.split_first(), key.split_first()) {
            (None, _) => key.is_empty(),
            (Some((&"#", rest)), _) => (0..=key.len()).any(|n| fits(rest, &key[n..])),
            (Some((&"*", rest)), Some((_, key))) => fits(rest, key),
            (Some((word, rest)), Some((first, key))) => word == first && fits(rest, key),
            (Some(_), None) => false,
        }
    }

    #[test]
    fn whatever_comes_and_goes_it_is_what_trying_every_way_finds() {
        let mut dice = 7_u64;
        let mut roll = |below: u64| {
            dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (dice >> 33) % below
        };
        let mut tree = PatternTree::default();
        let mut there: Vec<(u64, String)> = Vec::new();
        for number in 0..3_000 {
            let mut text = |words: &[&str]| {
                let count = 1 + roll(5);
                let chosen = (0..count).map(|_| words[roll(words.len() as u64) as usize]);
                chosen.collect::<Vec<_>>().join(".")
            };
            let (pattern, key) = (text(&["a", "b", "*", "#"]), text(&["a", "b", "c"]));
            tree.add(&pattern, number);
            there.push((number, pattern));
            if there.len() > 40 {
                let (number, pattern) = there.swap_remove(roll(40) as usize);
                tree.remove(&pattern, number);
            }
            let parts = |text: &str| text.split('.').map(String::from).collect::<Vec<_>>();
            let fitting = there.iter().filter(|(_, pattern)| {
                let (pattern, key) = (parts(pattern), parts(&key));
                let refs = |parts: &[String]| -> Vec<String> { parts.to_vec() };
                let (pattern, key) = (refs(&pattern), refs(&key));
                let pattern: Vec<&str> = pattern.iter().map(String::as_str).collect();
                let key: Vec<&str> = key.iter().map(String::as_str).collect();
                fits(&pattern, &key)
            });
            let mut expected: Vec<u64> = fitting.map(|(number, _)| *number).collect();
            expected.sort_unstable();
            assert_eq!(tree.taking(&key), expected, "{key}");
        }
        for (number, pattern) in there {
            tree.remove(&pattern, number);
        }
        assert_eq!(tree.unused.len() + 1, tree.nodes.len());
    }

    #[test]
    fn many_hashes_cost_no_more_than_their_places() {
        let pattern = ["#", "a"].repeat(60).join(".");
        let tree = tree(&[&pattern]);
        assert_eq!(tree.taking(&["a"; 127].join(".")), [0]);
        assert_eq!(tree.taking(&["a"; 59].join(".")), []);
    }

    #[test]
    fn wrong_patterns_are_told() {
        for pattern in ["", "a..b", ".a", "a.", "order*", "a.#b", "**"] {
            assert!(wrong_pattern(pattern).is_some(), "{pattern}");
        }
        for pattern in ["a", "*", "#", "a.*.b.#", "ü.ß"] {
            assert_eq!(wrong_pattern(pattern), None);
        }
    }
}

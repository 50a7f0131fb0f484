//! Regular expressions for the names of queues.
//!
//! All nodes of all releases must match alike, and no pattern may stall them, so no library does this. A match follows all ways through the
//! pattern at once, as sets of positions in the name. Each node sees each position once at most, so the time is bounded by the pattern's
//! size times the name's length.

mod parser;

use alloc::vec;
use alloc::vec::Vec;

/// A regular expression that may match anywhere in a name. The syntax is a part of Perl's, on bytes:
///
/// * Literal characters, `.`, `^`, `$`, `|`, and punctuation or a space after a backslash.
/// * `\d`, `\w`, `\s`, their capitals, and classes such as `[^a-z\d]`, which list only ASCII.
/// * `(…)`, `(?:…)`, `(?=…)`, `(?!…)`, `(?<=…)` and `(?<!…)`.
/// * `*`, `+`, `?`, `{n}`, `{n,}` and `{n,m}`, each of which a `?` may follow without effect.
/// * `(?i)` at the start, which ignores the case of ASCII letters.
#[derive(Clone, Debug)]
pub struct Pattern {
    /// Each node comes after its parts, so the last one is the whole pattern.
    nodes: Vec<Node>,
    size: usize,
}

/// A part of a pattern. Each `usize` is the index of another node.
#[derive(Clone, Debug)]
enum Node {
    /// One of these bytes.
    Byte(Set),
    Start,
    End,
    Sequence(Vec<usize>),
    Choice(Vec<usize>),
    Optional(usize),
    /// Once or more.
    Repeated(usize),
    Look {
        part: usize,
        is_ahead: bool,
        is_negated: bool,
    },
}

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// The text that follows "must" in a rejection.
    pub fn new(text: &str) -> Result<Self, &'static str> {
        parser::parse(text)
    }

    /// Its length in bytes, in which a part with a count is counted that many times.
    #[must_use]
    pub fn size(&self) -> usize {
        self.size
    }

    /// Whether it matches a part of `name`. A text of more than 255 bytes is no name, and never matches.
    #[must_use]
    pub fn matches(&self, name: &str) -> bool {
        let Ok(end) = u8::try_from(name.len()) else {
            return false;
        };
        let mut search = Search {
            nodes: &self.nodes,
            name: name.as_bytes(),
            end,
            everywhere: (0..=end).collect(),
            seen: vec![Set::EMPTY; self.nodes.len()],
            found: vec![Set::EMPTY; self.nodes.len()],
        };
        search.advance(self.nodes.len() - 1, search.everywhere, false) != Set::EMPTY
    }
}

struct Search<'a> {
    nodes: &'a [Node],
    name: &'a [u8],
    /// The position behind the name's last byte.
    end: u8,
    everywhere: Set,
    /// For each node, the positions from which it was tried.
    seen: Vec<Set>,
    /// For each lookahead and lookbehind, the positions at which its part matches.
    found: Vec<Set>,
}

impl Search<'_> {
    /// The positions at which a node can end if it begins at one of `from`. It leaves out what earlier calls have covered, since the same
    /// nodes follow in any case.
    fn advance(&mut self, node: usize, from: Set, is_backward: bool) -> Set {
        let from = from.without(self.seen[node]);
        if from == Set::EMPTY {
            return from;
        }
        self.seen[node] = self.seen[node].or(from);
        let (nodes, name) = (self.nodes, self.name);
        match &nodes[node] {
            Node::Byte(bytes) => {
                let step = |at: u8| {
                    let index = if is_backward { at.checked_sub(1)? } else { at };
                    let fits = bytes.contains(*name.get(usize::from(index))?);
                    fits.then(|| if is_backward { index } else { index + 1 })
                };
                from.members().filter_map(step).collect()
            }
            Node::Start => from.and(Set::from_iter([0])),
            Node::End => from.and(Set::from_iter([self.end])),
            Node::Sequence(parts) => {
                let step = |at: Set, part: &usize| self.advance(*part, at, is_backward);
                match is_backward {
                    true => parts.iter().rfold(from, step),
                    false => parts.iter().fold(from, step),
                }
            }
            Node::Choice(parts) => parts.iter().fold(Set::EMPTY, |all, part| {
                all.or(self.advance(*part, from, is_backward))
            }),
            Node::Optional(part) => from.or(self.advance(*part, from, is_backward)),
            Node::Repeated(part) => {
                let (mut all, mut new) = (Set::EMPTY, from);
                while new != Set::EMPTY {
                    new = self.advance(*part, new, is_backward);
                    all = all.or(new);
                }
                all
            }
            Node::Look {
                part,
                is_ahead,
                is_negated,
            } => {
                // Going backward from every position finds all at which the part can begin. Only the first call does that work.
                let found = self.advance(*part, self.everywhere, *is_ahead);
                self.found[node] = self.found[node].or(found);
                match *is_negated {
                    true => from.without(self.found[node]),
                    false => from.and(self.found[node]),
                }
            }
        }
    }
}

/// A set of bytes, or of positions in a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Set([u128; 2]);

impl Set {
    const EMPTY: Self = Self([0; 2]);
    const ALL: Self = Self([u128::MAX; 2]);

    fn contains(self, member: u8) -> bool {
        self.0[usize::from(member / 128)] & (1 << (member % 128)) != 0
    }

    fn or(self, other: Self) -> Self {
        Self([self.0[0] | other.0[0], self.0[1] | other.0[1]])
    }

    fn and(self, other: Self) -> Self {
        Self([self.0[0] & other.0[0], self.0[1] & other.0[1]])
    }

    fn without(self, other: Self) -> Self {
        self.and(Self([!other.0[0], !other.0[1]]))
    }

    fn members(self) -> impl Iterator<Item = u8> {
        let mut left = self.0;
        core::iter::from_fn(move || {
            let half = left.iter().position(|bits| *bits != 0)?;
            let lowest = left[half].trailing_zeros();
            left[half] ^= 1 << lowest;
            Some(128 * half as u8 + lowest as u8)
        })
    }
}

impl FromIterator<u8> for Set {
    fn from_iter<I: IntoIterator<Item = u8>>(members: I) -> Self {
        let mut set = Self::EMPTY;
        for member in members {
            set.0[usize::from(member / 128)] |= 1 << (member % 128);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[rustfmt::skip]
    fn patterns_match_as_in_perl() {
        let table: &[(&str, &[&str], &[&str])] = &[
            ("", &["a"], &[]),
            ("jobs", &["jobs", "my.jobs.new"], &["job", "Jobs"]),
            (r"^jobs\..+$", &["jobs.a"], &["jobs.", "jobs-a", "my.jobs.a"]),
            ("^(a|bc|)d$", &["ad", "bcd", "d"], &["abcd", "bd"]),
            ("^a|b$", &["ax", "xb"], &["xa", "bx"]),
            (r"^(?!amq\.).*", &["orders", "amq", "x.amq.y"], &["amq.gen-1"]),
            (r"^(?!.*\.dlq$)", &["a", "a.dlq.b"], &["a.dlq"]),
            ("^((?!dead).)*$", &["dea", "a-b"], &["dead", "a.dead.b"]),
            ("(?<!-dlq)$", &["a", "a-dlqs"], &["a-dlq"]),
            ("(?<=a)b(?=c(?!d))", &["abc", "abcdabc"], &["abcd", "bc", "ab"]),
            (r"^[a-c\d_-]{2,3}$", &["a1", "-_c"], &["a", "abca", "ad"]),
            (r"^[^.\]]+$", &["a-b"], &["a.b", "a]"]),
            ("^[]a]$", &["]", "a"], &["b"]),
            (r"^\w+\s\D\W\S$", &["a_1 b-c"], &["a 1-c", "a bbc", "a b- "]),
            ("^(?:ab){2}c{0}d{2,}?e?$", &["ababdd", "ababddde"], &["abdd", "ababd", "ababcdd"]),
            ("^(a*)*(b?)+$", &["aab", "bb"], &["ba"]),
            ("(?i)^JO[a-b][^s]$", &["jobX"], &["jobS", "jocx"]),
            ("^spä?te$", &["späte", "spte"], &["spöte"]),
        ];
        for (text, matching, others) in table {
            let pattern = Pattern::new(text).unwrap();
            assert!(matching.iter().all(|name| pattern.matches(name)), "{text}");
            assert!(!others.iter().any(|name| pattern.matches(name)), "{text}");
        }
    }

    #[test]
    fn a_pattern_that_makes_others_backtrack_ends_on_the_longest_name() {
        let pattern = Pattern::new("^(((a|aa)+)+(?=a*)){1,20}$").unwrap();
        assert!(pattern.matches(&"a".repeat(255)));
        assert!(!pattern.matches(&("a".repeat(254) + "b")));
    }

    #[test]
    fn what_is_not_supported_is_refused() {
        let deep = "(".repeat(100) + &")".repeat(100);
        #[rustfmt::skip]
        let table = [
            "*", "a**", "a*+", "^*", "(a", "a)", "[a", "[b-a]", r"[a-\d]", "[ä]", "[[:alpha:]]", r"(a)\1", r"\bjobs", "a\\", "(?P<n>a)",
            "a(?i)", "{a}", "a{2", "a{3,2}", "a{,2}", "(a{100}){100}", "a{99999999999999999999}", "a\nb", &deep,
        ];
        for text in table {
            assert!(Pattern::new(text).is_err(), "{text}");
        }
    }
}

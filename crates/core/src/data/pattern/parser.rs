//! Reads the text of a [`Pattern`].

use alloc::vec;
use alloc::vec::Vec;

use super::{Node, Pattern, Set};
use crate::data::limits::{POLICY_PATTERN_BYTES_MAX, POLICY_PATTERN_DEPTH_MAX};

/// An error is the text that follows "must".
type Parsed<T> = Result<T, &'static str>;

const UNBALANCED: &str = "close each `(` and `[`, and no others";
const MISPLACED_REPEAT: &str = "be a regular expression, in which `*`, `+`, `?` and `{` follow something to repeat: `.*` is any text, and `\\*` a star";
const BAD_COUNT: &str = "have only counts such as `{2}`, `{2,}` and `{2,4}`: `\\{` is a brace";
const BAD_CLASS: &str =
    "have only ASCII characters, ascending ranges, `\\d`, `\\w` and `\\s` between `[` and `]`";
const BAD_ESCAPE: &str = "have only punctuation or one of `dDwWsS` after a backslash";
const BAD_GROUP: &str =
    "have only `:`, `=`, `!`, `<=` or `<!` after `(?`, and `(?i)` only at its start";
const TOO_LARGE: &str =
    "have at most 4 KiB with each count written out, and groups at most 32 deep";

pub(super) fn parse(text: &str) -> Parsed<Pattern> {
    if text.contains(char::is_control) {
        return Err("have no control characters");
    }
    let mut parser = Parser {
        rest: text,
        size: 0,
        depth: 0,
        ignores_case: false,
        nodes: Vec::new(),
    };
    parser.ignores_case = parser.take("(?i)");
    parser.choice()?;
    let (nodes, size) = (parser.nodes, parser.size);
    match parser.rest.is_empty() {
        true => Ok(Pattern { nodes, size }),
        false => Err(UNBALANCED),
    }
}

/// The methods that read a part return the index of its node.
struct Parser<'a> {
    rest: &'a str,
    /// The bytes read so far. A part with a count is read once for each copy.
    size: usize,
    /// The number of open groups.
    depth: usize,
    ignores_case: bool,
    nodes: Vec<Node>,
}

impl Parser<'_> {
    fn choice(&mut self) -> Parsed<usize> {
        let mut parts = vec![self.sequence()?];
        while self.take("|") {
            parts.push(self.sequence()?);
        }
        self.add(Node::Choice(parts))
    }

    fn sequence(&mut self) -> Parsed<usize> {
        let mut parts = Vec::new();
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            self.repeated_atom(&mut parts)?;
        }
        self.add(Node::Sequence(parts))
    }

    /// Adds as many copies of an atom to `parts` as its count asks for.
    fn repeated_atom(&mut self, parts: &mut Vec<usize>) -> Parsed<()> {
        let start = self.rest;
        let mut part = self.atom()?;
        let Some((min, max)) = self.count()? else {
            parts.push(part);
            return Ok(());
        };
        if start.starts_with(['^', '$']) {
            return Err(MISPLACED_REPEAT);
        }
        // A lazy repeat matches the same names.
        self.take("?");
        let (end, copies) = (self.rest, max.unwrap_or(min.max(1)));
        for copy in 0..copies {
            if copy > 0 {
                self.rest = start;
                part = self.atom()?;
            }
            if max.is_none() && copy + 1 == copies {
                part = self.add(Node::Repeated(part))?;
            }
            if copy >= min {
                part = self.add(Node::Optional(part))?;
            }
            parts.push(part);
        }
        self.rest = end;
        Ok(())
    }

    /// The least and the most copies, if a repeat follows.
    fn count(&mut self) -> Parsed<Option<(usize, Option<usize>)>> {
        for (sign, count) in [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))] {
            if self.take(sign) {
                return Ok(Some(count));
            }
        }
        if !self.take("{") {
            return Ok(None);
        }
        let min = self.number().ok_or(BAD_COUNT)?;
        let max = match self.take(",") {
            true => self.number(),
            false => Some(min),
        };
        match self.take("}") && max.is_none_or(|max| min <= max) {
            true => Ok(Some((min, max))),
            false => Err(BAD_COUNT),
        }
    }

    fn number(&mut self) -> Option<usize> {
        let rest = self.rest;
        let digits = &rest[..rest.bytes().take_while(u8::is_ascii_digit).count()];
        let number: u16 = digits.parse().ok()?;
        self.take(digits);
        Some(number.into())
    }

    fn atom(&mut self) -> Parsed<usize> {
        let node = match self.character().ok_or(UNBALANCED)? {
            '(' => return self.group(),
            '*' | '+' | '?' | '{' => return Err(MISPLACED_REPEAT),
            '^' => Node::Start,
            '$' => Node::End,
            '.' => Node::Byte(Set::ALL),
            '[' => Node::Byte(self.class()?),
            '\\' => Node::Byte(self.escape()?),
            literal => {
                let (mut parts, mut buffer) = (Vec::new(), [0; 4]);
                for byte in literal.encode_utf8(&mut buffer).bytes() {
                    let bytes = self.in_any_case(Set::from_iter([byte]));
                    parts.push(self.add(Node::Byte(bytes))?);
                }
                if let [only] = parts[..] {
                    return Ok(only);
                }
                Node::Sequence(parts)
            }
        };
        self.add(node)
    }

    fn group(&mut self) -> Parsed<usize> {
        let looks = [
            ("?=", true, false),
            ("?!", true, true),
            ("?<=", false, false),
            ("?<!", false, true),
        ];
        let look = looks.into_iter().find(|(sign, ..)| self.take(sign));
        if look.is_none() && !self.take("?:") && self.rest.starts_with('?') {
            return Err(BAD_GROUP);
        }
        if self.depth == POLICY_PATTERN_DEPTH_MAX {
            return Err(TOO_LARGE);
        }
        self.depth += 1;
        let part = self.choice()?;
        self.depth -= 1;
        if !self.take(")") {
            return Err(UNBALANCED);
        }
        match look {
            None => Ok(part),
            Some((_, is_ahead, is_negated)) => self.add(Node::Look {
                part,
                is_ahead,
                is_negated,
            }),
        }
    }

    fn class(&mut self) -> Parsed<Set> {
        let is_negated = self.take("^");
        let mut all = Set::EMPTY;
        // A `]` at the beginning is a member.
        while all == Set::EMPTY || !self.take("]") {
            let mut members = self.class_member()?;
            if !self.rest.starts_with("-]") && self.take("-") {
                let (first, last) = (only_member(members)?, only_member(self.class_member()?)?);
                if last < first {
                    return Err(BAD_CLASS);
                }
                members = (first..=last).collect();
            }
            all = all.or(members);
        }
        let all = self.in_any_case(all);
        Ok(match is_negated {
            true => Set::ALL.without(all),
            false => all,
        })
    }

    fn class_member(&mut self) -> Parsed<Set> {
        match self.character().ok_or(UNBALANCED)? {
            '\\' => self.escape(),
            '[' if self.rest.starts_with([':', '.', '=']) => Err(BAD_CLASS),
            member if member.is_ascii() => Ok(Set::from_iter([member as u8])),
            _ => Err(BAD_CLASS),
        }
    }

    fn escape(&mut self) -> Parsed<Set> {
        let sign = self.character().ok_or(BAD_ESCAPE)?;
        let members: Set = match sign.to_ascii_lowercase() {
            'd' => (b'0'..=b'9').collect(),
            'w' => (0..128)
                .filter(u8::is_ascii_alphanumeric)
                .chain(*b"_")
                .collect(),
            // A name has no control characters, and so no other ASCII whitespace.
            's' => Set::from_iter(*b" "),
            _ if sign.is_ascii_punctuation() || sign == ' ' => Set::from_iter([sign as u8]),
            _ => return Err(BAD_ESCAPE),
        };
        Ok(match sign.is_ascii_uppercase() {
            true => Set::ALL.without(members),
            false => members,
        })
    }

    fn in_any_case(&self, bytes: Set) -> Set {
        let both = |byte: u8| [byte.to_ascii_lowercase(), byte.to_ascii_uppercase()];
        match self.ignores_case {
            true => bytes.members().flat_map(both).collect(),
            false => bytes,
        }
    }

    fn add(&mut self, node: Node) -> Parsed<usize> {
        if self.size > POLICY_PATTERN_BYTES_MAX {
            return Err(TOO_LARGE);
        }
        self.nodes.push(node);
        Ok(self.nodes.len() - 1)
    }

    fn character(&mut self) -> Option<char> {
        let first = self.rest.chars().next()?;
        self.size += first.len_utf8();
        self.rest = &self.rest[first.len_utf8()..];
        Some(first)
    }

    /// Reads `text` if it comes next.
    fn take(&mut self, text: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(text) else {
            return false;
        };
        self.size += text.len();
        self.rest = rest;
        true
    }
}

/// The byte at one end of a range.
fn only_member(bytes: Set) -> Parsed<u8> {
    let mut members = bytes.members();
    match (members.next(), members.next()) {
        (Some(only), None) => Ok(only),
        _ => Err(BAD_CLASS),
    }
}

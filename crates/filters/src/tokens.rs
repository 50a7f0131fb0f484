//! Splits a condition of SQL into tokens.

use crate::invalid::{InvalidFilter, Result, shortened};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A keyword or a name.
    Word,
    /// A name in double quotes, without them.
    Name(String),
    /// A text in single quotes, without them.
    Text(String),
    Number,
    Symbol,
    End,
}

#[derive(Clone, Debug)]
pub(crate) struct Token<'a> {
    pub(crate) kind: Kind,
    /// As it is written.
    pub(crate) source: &'a str,
    /// The text before it.
    before: &'a str,
}

impl Token<'_> {
    /// Whether it is this keyword, in any case, or this symbol.
    pub(crate) fn is(&self, expected: &str) -> bool {
        self.source.eq_ignore_ascii_case(expected)
    }

    /// An error that points at it.
    pub(crate) fn refuse<T>(&self, why: impl std::fmt::Display) -> Result<T> {
        let (place, source) = (self.before.chars().count() + 1, shortened(self.source));
        Err(InvalidFilter(match self.kind {
            Kind::End => format!("at its end, {why}"),
            _ => format!("at `{source}` (character {place}), {why}"),
        }))
    }
}

/// The first token from the byte `from` on, and where it ends.
pub(crate) fn token_at(text: &str, from: usize) -> Result<(Token<'_>, usize)> {
    let rest = text[from..].trim_start();
    let start = text.len() - rest.len();
    let token = |kind, length: usize| Token {
        kind,
        source: &rest[..length],
        before: &text[..start],
    };
    let is_in_word = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '$');
    let (kind, length) = match rest.chars().next() {
        None => (Kind::End, 0),
        Some(quote @ ('\'' | '"')) => match quoted(rest, quote) {
            Some((text, length)) if quote == '\'' => (Kind::Text(text), length),
            Some((name, length)) => (Kind::Name(name), length),
            None => return token(Kind::Symbol, rest.len()).refuse("the closing quote is missing"),
        },
        // After a name, a dot separates the keys of a path.
        Some('.') if text[..start].ends_with(|it| is_in_word(it) || matches!(it, '"' | ']')) => {
            (Kind::Symbol, 1)
        }
        Some('0'..='9' | '.') => (Kind::Number, number_length(rest)),
        Some(first) if is_in_word(first) => {
            let length = rest.find(|letter| !is_in_word(letter));
            (Kind::Word, length.unwrap_or(rest.len()))
        }
        Some(first) => {
            let pairs = ["<>", "<=", ">=", "!=", "==", "&&", "||"];
            let is_pair = pairs.iter().any(|pair| rest.starts_with(pair));
            (Kind::Symbol, if is_pair { 2 } else { first.len_utf8() })
        }
    };
    Ok((token(kind, length), start + length))
}

/// The content of the quotes that `text` begins with, and their length. A doubled quote stands for one.
pub(crate) fn quoted(text: &str, quote: char) -> Option<(String, usize)> {
    let (mut content, mut rest) = (String::new(), &text[1..]);
    loop {
        let (part, after) = rest.split_once(quote)?;
        content.push_str(part);
        match after.strip_prefix(quote) {
            Some(after) => rest = after,
            None => return Some((content, text.len() - after.len())),
        }
        content.push(quote);
    }
}

fn number_length(text: &str) -> usize {
    let bytes = text.as_bytes();
    let is_inside = |place: &usize| match bytes[*place] {
        b'+' | b'-' => bytes[place - 1].eq_ignore_ascii_case(&b'e'),
        byte => byte.is_ascii_alphanumeric() || byte == b'.',
    };
    1 + (1..bytes.len()).take_while(is_inside).count()
}

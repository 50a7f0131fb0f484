//! Turns the regular expression of a permission into patterns of ours, each of which matches only names that the expression matches.

use fancy_regex::{Assertion, Expr};

/// The most alternatives that are taken from one expression.
const ALTERNATIVES_MAX: usize = 256;
/// The groups and the flag that mean the same here as in RabbitMQ's engine, after their `(`.
const GROUPS: [&str; 6] = ["?:", "?=", "?!", "?<=", "?<!", "?i)"];

/// A part of one alternative of an expression.
#[derive(Clone, Copy, PartialEq)]
enum Piece<'a> {
    Start,
    Text(&'a str),
    /// `.*`
    Anything,
    End,
    /// Something that no pattern can express.
    Other,
}

/// Returns the patterns, and whether they match all that the expression does. A single `.` is taken to mean a dot.
pub(super) fn patterns(expression: &str) -> (Vec<String>, bool) {
    match expression {
        // RabbitMQ reads it as `^$`.
        "" => return (Vec::new(), true),
        // No name is empty.
        ".+" | "^.+" | "^.+$" => return (vec!["*".to_owned()], true),
        _ => {}
    }
    let tree = Expr::parse_tree(expression).ok();
    let tree = tree.filter(|_| is_portable(expression));
    let Some(all) = tree.as_ref().and_then(|tree| alternatives(&tree.expr)) else {
        return (Vec::new(), false);
    };
    let (mut found, mut is_complete) = (Vec::new(), true);
    for pieces in &all {
        let (pattern, is_same) = pattern(pieces);
        found.extend(pattern);
        is_complete &= is_same;
    }
    found.sort();
    found.dedup();
    match found.iter().any(|one| one == "*") {
        true => (vec!["*".to_owned()], true),
        false => (found, is_complete),
    }
}

/// Whether RabbitMQ's engine (PCRE, on bytes) and ours read the expression alike. They differ in escapes such as `\h` and `\<`, in
/// nested classes, and in what a repeat after a character of several bytes applies to.
pub(super) fn is_portable(expression: &str) -> bool {
    let (mut letters, mut is_in_class) = (expression.chars(), false);
    while let Some(letter) = letters.next() {
        let rest = letters.as_str();
        let is_alike = match letter {
            '\\' => letters.next().is_some_and(|escaped| {
                "dDwWbBAz".contains(escaped)
                    || (escaped.is_ascii_punctuation() && !"<>".contains(escaped))
            }),
            '[' => {
                let is_nested = std::mem::replace(&mut is_in_class, true);
                !is_nested && !rest.starts_with(']') && !rest.starts_with("^]")
            }
            ']' => {
                is_in_class = false;
                true
            }
            '&' | '-' | '~' if is_in_class => !rest.starts_with(letter),
            '{' => rest.split_once('}').is_some_and(|(counts, _)| {
                !counts.starts_with(',') && counts.chars().all(|c| c == ',' || c.is_ascii_digit())
            }),
            '(' if rest.starts_with('?') => GROUPS.iter().any(|group| rest.starts_with(*group)),
            _ => letter.is_ascii() || !rest.starts_with(['?', '*', '+', '{']),
        };
        if !is_alike {
            return false;
        }
    }
    true
}

/// Multiplies out the alternatives; `None` if there are too many. The parser bounds the depth.
fn alternatives(expr: &Expr) -> Option<Vec<Vec<Piece<'_>>>> {
    let only = |piece| vec![vec![piece]];
    let all = match expr {
        Expr::Empty => vec![Vec::new()],
        Expr::Assertion(Assertion::StartText) => only(Piece::Start),
        Expr::Assertion(Assertion::EndText) => only(Piece::End),
        Expr::Literal { val, casei: false } => only(Piece::Text(val)),
        Expr::Any { .. } => only(Piece::Text(".")),
        Expr::Group(child) => alternatives(child)?,
        Expr::Repeat {
            child, lo: 0, hi, ..
        } => match (&**child, *hi) {
            (Expr::Any { .. }, usize::MAX) => only(Piece::Anything),
            (_, 1) => [vec![Vec::new()], alternatives(child)?].concat(),
            _ => vec![Vec::new(), vec![Piece::Other]],
        },
        Expr::Alt(parts) => {
            let each: Option<Vec<Vec<Vec<Piece<'_>>>>> = parts.iter().map(alternatives).collect();
            each?.concat()
        }
        Expr::Concat(parts) => {
            let mut heads = vec![Vec::new()];
            for part in parts {
                heads = joined(heads, &alternatives(part)?)?;
            }
            heads
        }
        _ => only(Piece::Other),
    };
    (all.len() <= ALTERNATIVES_MAX).then_some(all)
}

/// Each head followed by each tail; `None` if these are too many.
fn joined<'a>(heads: Vec<Vec<Piece<'a>>>, tails: &[Vec<Piece<'a>>]) -> Option<Vec<Vec<Piece<'a>>>> {
    if heads.len() * tails.len() > ALTERNATIVES_MAX {
        return None;
    }
    let mut all = Vec::new();
    for head in heads {
        for (mut one, tail) in std::iter::repeat_n(head, tails.len()).zip(tails) {
            one.extend_from_slice(tail);
            all.push(one);
        }
    }
    Some(all)
}

/// A pattern within one alternative, and whether it matches the same names.
fn pattern(mut pieces: &[Piece<'_>]) -> (Option<String>, bool) {
    let has_start = skip(&mut pieces, Piece::Start);
    let is_open_before = skip(&mut pieces, Piece::Anything) || !has_start;
    let mut text = String::new();
    while let [Piece::Text(more), rest @ ..] = pieces {
        text.push_str(more);
        pieces = rest;
    }
    let has_anything = skip(&mut pieces, Piece::Anything);
    let is_open_after = !skip(&mut pieces, Piece::End) || has_anything;
    if !pieces.is_empty() {
        return (None, false);
    }
    if text.is_empty() {
        return (
            (is_open_before || is_open_after).then(|| "*".to_owned()),
            true,
        );
    }
    match is_open_after {
        true => (Some(format!("{text}*")), !is_open_before),
        // A suffix is rarely a whole name, and a name that ends in `*` would be read as a prefix.
        false if is_open_before || text.ends_with('*') => (None, false),
        false => (Some(text), true),
    }
}

/// Removes `piece` from the beginning as often as it is there, and returns whether it was.
fn skip<'a>(pieces: &mut &[Piece<'a>], piece: Piece<'a>) -> bool {
    let all = *pieces;
    let count = all.iter().take_while(|one| **one == piece).count();
    *pieces = &all[count..];
    count > 0
}

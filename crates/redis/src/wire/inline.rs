//! Commands that are typed as a line, as people and health checks send them.

use super::WireError;

/// Splits a line into words, with the quotes and escapes of Redis.
pub(super) fn split(line: &[u8]) -> Result<Vec<Vec<u8>>, WireError> {
    let (mut words, mut rest) = (Vec::new(), line.trim_ascii_start());
    while !rest.is_empty() {
        let mut word = Vec::new();
        rest = take_word(rest, &mut word)?.trim_ascii_start();
        words.push(word);
    }
    Ok(words)
}

/// Returns what follows the word.
fn take_word<'a>(mut rest: &'a [u8], word: &mut Vec<u8>) -> Result<&'a [u8], WireError> {
    let mut quote = None;
    loop {
        let (byte, width) = match (quote, rest) {
            (Some(_), []) => return Err(WireError::Quotes),
            (None, [] | [b' ' | b'\t' | b'\r', ..]) => return Ok(rest),
            (None, [opening @ (b'"' | b'\''), after @ ..]) => {
                (quote, rest) = (Some(*opening), after);
                continue;
            }
            (Some(quote), [byte, after @ ..]) if *byte == quote => {
                let is_apart = after.first().is_none_or(u8::is_ascii_whitespace);
                return is_apart.then_some(after).ok_or(WireError::Quotes);
            }
            (Some(b'"'), [b'\\', letter, after @ ..]) => unescape(*letter, after),
            (Some(b'\''), [b'\\', b'\'', ..]) => (b'\'', 2),
            (_, [byte, ..]) => (*byte, 1),
        };
        word.push(byte);
        rest = &rest[width..];
    }
}

/// The byte that an escape stands for, and the escape's length.
fn unescape(letter: u8, after: &[u8]) -> (u8, usize) {
    let digit = |place: usize| char::from(*after.get(place)?).to_digit(16);
    match (letter, digit(0), digit(1)) {
        (b'x', Some(high), Some(low)) => ((high * 16 + low) as u8, 4),
        (b'n', ..) => (b'\n', 2),
        (b'r', ..) => (b'\r', 2),
        (b't', ..) => (b'\t', 2),
        (b'b', ..) => (8, 2),
        (b'a', ..) => (7, 2),
        _ => (letter, 2),
    }
}

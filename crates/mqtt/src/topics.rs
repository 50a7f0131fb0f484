//! Topics and filters, as the names of ActiveMQ's topics: `/` and `.` change places, `+` is `*`, and `#` is `>`. What has a meaning only
//! in those names is escaped as in a URL.

use percent_encoding::{percent_decode_str, percent_encode_byte};
use ticketrail_core::limits::ROUTING_KEY_BYTES_MAX;
use ticketrail_destinations::{Refusal, RefusalKind};

fn swapped(character: char) -> char {
    match character {
        '/' => '.',
        '.' => '/',
        other => other,
    }
}

fn escaped(text: &str) -> String {
    let mut name = String::with_capacity(text.len());
    for (at, character) in text.char_indices() {
        let rest = &text[at + character.len_utf8()..];
        // Names are trimmed, and may begin with a scheme such as `queue://`.
        let is_special = matches!(character, '%' | '*' | '>' | ',')
            || character.is_whitespace() && (at == 0 || rest.is_empty())
            || character == ':' && rest.starts_with("..");
        match is_special {
            true => name.extend(
                text[at..text.len() - rest.len()]
                    .bytes()
                    .map(percent_encode_byte),
            ),
            false => name.push(swapped(character)),
        }
    }
    name
}

fn bounded(name: String) -> Result<String, Refusal> {
    match name.len() {
        1..=ROUTING_KEY_BYTES_MAX => Ok(name),
        _ => Err(invalid(&format!(
            "must have 1 to {ROUTING_KEY_BYTES_MAX} bytes"
        ))),
    }
}

fn invalid(why: &str) -> Refusal {
    Refusal::new(RefusalKind::Destination, format!("a topic {why}"))
}

pub(crate) fn key_of(topic: &str) -> Result<String, Refusal> {
    match topic.contains(['+', '#']) {
        true => Err(invalid("must not have `+` or `#`, except in a filter")),
        false => bounded(escaped(topic)),
    }
}

/// The keys of other protocols may be no valid topics, over which a client would disconnect again and again.
pub(crate) fn topic_of(key: &str) -> String {
    let mut topic = String::with_capacity(key.len());
    for character in percent_decode_str(key).decode_utf8_lossy().chars() {
        match character {
            '+' | '#' | '\0' => topic.push_str(percent_encode_byte(character as u8)),
            other => topic.push(swapped(other)),
        }
    }
    if topic.is_empty() {
        "/".to_owned()
    } else {
        topic
    }
}

pub(crate) fn pattern_of(filter: &str) -> Result<String, Refusal> {
    if filter.starts_with("$share/") {
        return Err(Refusal::unsupported(
            "shared subscriptions",
            "let the workers share the queue of a virtual topic",
        ));
    }
    let name = escaped(filter);
    let mut words = Vec::from_iter(name.split('.'));
    let last = words.len() - 1;
    for (place, word) in words.iter_mut().enumerate() {
        match *word {
            "+" => *word = "*",
            "#" if place == last => *word = ">",
            _ if word.contains(['+', '#']) => {
                return Err(invalid(
                    "filter may have `+` only as a level, and `#` only as its last level",
                ));
            }
            _ => {}
        }
    }
    bounded(words.join("."))
}

pub(crate) fn has_wildcard(pattern: &str) -> bool {
    pattern.contains(['*', '>'])
}

/// Unlike in a binding, a wildcard at the start does not match `$`.
pub(crate) fn matches(pattern: &str, key: &str) -> bool {
    if key.starts_with('$') && pattern.starts_with(['*', '>']) {
        return false;
    }
    let mut words = key.split('.');
    for wanted in pattern.split('.') {
        if wanted == ">" {
            return true;
        }
        if words
            .next()
            .is_none_or(|word| wanted != "*" && wanted != word)
        {
            return false;
        }
    }
    words.next().is_none()
}

//! Explains errors in a TOML file, and how to fix them. No message quotes a value, since it may be a key or a password.

use toml::de::{DeTable, Error};

use crate::nearest::nearest_name;

/// Describes an error in a TOML file, as `line N: explanation`.
#[must_use]
pub fn toml_mistake(text: &str, error: &Error) -> String {
    // Pick the earliest syntax error. The parser reports bad lines before bad values, even if an earlier unclosed quote caused them.
    let (_, of_syntax) = DeTable::parse_recoverable(text);
    let start = |one: &&Error| one.span().map_or(usize::MAX, |span| span.start);
    let error = of_syntax.iter().min_by_key(start).unwrap_or(error);
    let place = TomlLocation::of(text, error);
    let what = toml_syntax_mistake(text, error)
        .or_else(|| misspelt(error))
        .or_else(|| wrong_value(&place, error));
    format!(
        "line {}: {}",
        place.number,
        what.as_deref().unwrap_or(error.message())
    )
}

/// Explains a TOML syntax error, without its line number. `None` if the syntax is valid.
#[must_use]
pub fn toml_syntax_mistake(text: &str, error: &Error) -> Option<String> {
    let (place, message) = (TomlLocation::of(text, error), error.message());
    DeTable::parse(text).err()?;
    let line = place.line.trim_matches([' ', '\t', '\r']);
    let setting = line.split('#').next().unwrap_or_default();
    let value = setting.split_once('=').map(|(_, value)| value.trim());
    let is_bare = |value: &str| !value.starts_with(['"', '\'', '[', '{']);
    let sentence = match value {
        _ if message == "duplicate key" && line.starts_with('[') => {
            "this appears twice: move its settings to the first section of this name"
        }
        _ if message == "duplicate key" => "this appears twice: keep one of the two",
        _ if message.contains("multi-line") && place.is_at_the_end => {
            "the file ends inside a triple-quoted string: if it is incomplete, copy it again"
        }
        _ if setting.contains(['“', '”', '„', '‘', '’']) => {
            "this has typographic quotes: write straight ones (\")"
        }
        _ if setting.contains(['\u{a0}', '\u{202f}', '\u{200b}', '\u{feff}', '\u{1a}']) => {
            "this has an invisible character, such as a no-break space from a web page: type the line again"
        }
        _ if line.starts_with("```") => "this is the fence of a code block in Markdown: remove it",
        _ if line.starts_with(';') || line.starts_with("//") => "a comment begins with `#`",
        _ if message.contains("escape") || message.contains("unicode") => {
            "a string with `\\` needs single quotes"
        }
        _ if line.contains("-----BEGIN") && !line.contains("'''") && !line.contains("\"\"\"") => {
            "PEM has several lines, so it needs three quotes (''') before and after it"
        }
        None if line.starts_with('{') || (line.contains(':') && is_bare(line)) => {
            "this file must be TOML, not YAML or JSON: write `name = value`"
        }
        Some(value) if is_bare(value) && value.contains(" = ") => {
            "each setting needs a line of its own"
        }
        Some(value) if is_bare(value) && place.key.is_some() => {
            return Some(format!(
                "{} cannot be read: write text in quotes, `true` and `false` in lower case, and a number with digits alone{}",
                place.name(),
                place.unit()
            ));
        }
        _ => message,
    };
    Some(sentence.to_owned())
}

/// Where an error is.
pub struct TomlLocation<'a> {
    /// The number of the line, from 1.
    pub number: usize,
    /// The text of the line.
    pub line: &'a str,
    /// The key whose value contains the error.
    key: Option<&'a str>,
    is_at_the_end: bool,
}

impl<'a> TomlLocation<'a> {
    /// Finds an error in the text that was parsed.
    pub fn of(text: &'a str, error: &Error) -> Self {
        let start = error.span().map_or(0, |span| span.start);
        let (before, after) = text.split_at_checked(start).unwrap_or(("", text));
        let begin = before.rfind('\n').map_or(0, |end| end + 1);
        let is_name = |key: &&str| {
            key.chars()
                .all(|c| c.is_ascii_lowercase() || "_.0123456789".contains(c))
        };
        let key = before[begin..].rsplit_once('=').map(|(key, _)| key.trim());
        Self {
            number: before.split('\n').count(),
            line: text[begin..].lines().next().unwrap_or_default(),
            key: key.filter(is_name),
            is_at_the_end: after.trim().is_empty(),
        }
    }

    fn name(&self) -> String {
        self.key.map_or_else(
            || "a value here".to_owned(),
            |key| format!("the value of `{key}`"),
        )
    }

    fn unit(&self) -> &'static str {
        match self.key {
            Some(key) if key.contains("_bytes_") => " (it counts bytes: 4 MiB is 4194304)",
            Some(key) if key.ends_with("_ms") => " (it counts milliseconds: 2 s is 2000)",
            _ => "",
        }
    }
}

/// For an "unknown field" error, returns (the unknown name, the names that are valid there).
pub fn unknown_field(error: &Error) -> Option<(&str, impl Iterator<Item = &str>)> {
    let (name, known) = error
        .message()
        .strip_prefix("unknown field `")?
        .split_once('`')?;
    Some((name, known.split('`').skip(1).step_by(2)))
}

fn misspelt(error: &Error) -> Option<String> {
    let (name, known) = unknown_field(error)?;
    let meant = nearest_name(name, known)?;
    Some(format!("unknown field `{name}`: did you mean `{meant}`?"))
}

fn wrong_value(place: &TomlLocation<'_>, error: &Error) -> Option<String> {
    let (found, expected) = error
        .message()
        .strip_prefix("invalid ")?
        .rsplit_once(", expected ")?;
    let wanted = match expected {
        "a boolean" => "`true` or `false`, without quotes".to_owned(),
        "a string" | "path string" => "a string in quotes".to_owned(),
        "a sequence" => "a list, as in [\"a\", \"b\"], or sections in two brackets".to_owned(),
        "u8" | "u32" | "u64" | "usize" if found.contains(": integer") => {
            return Some(format!("{} is negative or too large", place.name()));
        }
        "u8" | "u32" | "u64" | "usize" | "i64" => {
            format!("a whole number, without quotes or a unit{}", place.unit())
        }
        _ if expected == "a map" || expected.starts_with("struct ") => {
            "a section: a name in single brackets, with its settings below".to_owned()
        }
        other => other.to_owned(),
    };
    Some(format!("{} must be {wanted}", place.name()))
}

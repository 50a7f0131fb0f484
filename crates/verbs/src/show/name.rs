//! Escapes names for tables, where leading, trailing and repeated blanks are hard to see. Also for routing keys and headers,
//! which may contain terminal control characters.

/// Formats a name for a table, so that no two names look alike. A name with ambiguous whitespace is quoted, and its invisible
/// characters, such as a no-break space, are escaped by code point.
pub fn name(name: &str) -> String {
    let is_clear = !name.starts_with([' ', '"'])
        && !name.ends_with(' ')
        && !name.contains("  ")
        && !name.contains(is_unseen);
    if is_clear {
        return name.to_owned();
    }
    let mut shown = String::from('"');
    for character in name.chars() {
        match character {
            '"' | '\\' => shown.extend(['\\', character]),
            _ if is_unseen(character) => shown.extend(character.escape_unicode()),
            _ => shown.push(character),
        }
    }
    shown.push('"');
    shown
}

/// Whether this is a control character, zero-width, or whitespace other than a space. Joiners are exempt: words and emoji need them.
fn is_unseen(character: char) -> bool {
    let zero_width = ['\u{ad}', '\u{200b}', '\u{2060}', '\u{feff}'];
    let is_blank = character.is_whitespace() && character != ' ';
    is_blank || is_terminal_control(character) || zero_width.contains(&character)
}

/// Whether a terminal interprets the character instead of showing it: control characters, and those that change the text direction.
pub(super) fn is_terminal_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Quotes a name for the shell.
pub fn quoted(name: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "-_./:".contains(c);
    if !name.is_empty() && name.chars().all(plain) {
        name.to_owned()
    } else {
        format!("'{}'", name.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_names_are_plain() {
        for usual in [
            "orders",
            "my orders",
            "shop/€ #1",
            "注文",
            "say \"hi\"",
            "a\\b",
        ] {
            assert_eq!(name(usual), usual);
        }
    }

    #[test]
    fn names_that_differ_only_in_blanks_look_different() {
        for (unclear, shown) in [
            (" orders", r#"" orders""#),
            ("orders ", r#""orders ""#),
            ("my  orders", r#""my  orders""#),
            ("my\u{a0}orders", r#""my\u{a0}orders""#),
            ("orders\u{200b}", r#""orders\u{200b}""#),
            ("orders\u{1b}[2J", r#""orders\u{1b}[2J""#),
            ("\u{202e}sredro", r#""\u{202e}sredro""#),
            // A queue's name may look like the escaped form of another.
            ("\" orders\"", r#""\" orders\"""#),
            (" \\u{a0}", r#"" \\u{a0}""#),
        ] {
            assert_eq!(name(unclear), shown);
        }
    }

    #[test]
    fn quotes_for_the_shell() {
        assert_eq!(quoted("a.b/c"), "a.b/c");
        assert_eq!(quoted(""), "''");
        assert_eq!(quoted("it's $x"), r"'it'\''s $x'");
    }
}

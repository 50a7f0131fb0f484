//! The reason texts of failed deliveries: how much of a text is kept, and which texts are grouped as similar.

pub use ticketrail_core::failure::shortened;
pub use ticketrail_core::limits::REASON_BYTES_MAX;

/// The reason with `*` in place of each word that contains a digit. A word is a run of letters, digits and hyphens, of any script.
///
/// This rule must never change: a job's filter may contain such a pattern, and a leader of any release may continue that job.
#[must_use]
pub fn pattern(reason: &str) -> String {
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '-';
    let mut pattern = String::with_capacity(reason.len());
    for piece in reason.split_inclusive(|letter| !is_in_word(letter)) {
        let word = piece.trim_end_matches(|letter| !is_in_word(letter));
        if word.chars().any(char::is_numeric) {
            pattern.push('*');
            pattern.push_str(&piece[word.len()..]);
        } else {
            pattern.push_str(piece);
        }
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_has_a_star_for_each_word_with_a_digit() {
        for (reason, expected) in [
            ("", ""),
            ("no stock", "no stock"),
            ("4711", "*"),
            ("order 4711 is unknown", "order * is unknown"),
            ("user a-17b: HTTP 503!", "user *: HTTP *!"),
            ("10.0.0.7:5432 refused", "*.*.*.*:* refused"),
            ("job_7 is out-of-date", "job_* is out-of-date"),
            ("Größe 42ü\n– ٤٧ fehlt", "Größe *\n– * fehlt"),
        ] {
            assert_eq!(pattern(reason), expected);
            assert_eq!(pattern(expected), expected);
        }
    }

    #[test]
    fn a_long_reason_ends_before_the_character_that_does_not_fit() {
        let full = "a".repeat(REASON_BYTES_MAX);
        assert_eq!(shortened(""), "");
        assert_eq!(shortened(&full), full);
        assert_eq!(shortened(&format!("{full}b")), full);
        assert_eq!(shortened(&"€".repeat(100)), "€".repeat(85));
    }
}

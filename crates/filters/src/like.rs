//! The patterns of `Operator::Like`.

/// Adds a character to a pattern, so that it stands for itself.
pub(crate) fn push_literal(pattern: &mut String, letter: char) {
    if matches!(letter, '%' | '_' | '\\') {
        pattern.push('\\');
    }
    pattern.push(letter);
}

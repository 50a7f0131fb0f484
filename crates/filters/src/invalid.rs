//! Why a filter is refused, and the limits that all syntaxes check.

use ticketrail_core::filter::Expression;
use ticketrail_core::limits::{FILTER_DEPTH_MAX, FILTER_FIELD_BYTES_MAX, FILTER_TEXT_BYTES_MAX};

/// Why a text is no filter, and what to do.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidFilter(pub(crate) String);

pub(crate) type Result<T> = std::result::Result<T, InvalidFilter>;

pub(crate) fn check_length(text: &str) -> Result<()> {
    match text.len() {
        ..=FILTER_TEXT_BYTES_MAX => Ok(()),
        bytes => invalid(format_args!(
            "it has {bytes} bytes, and may have {FILTER_TEXT_BYTES_MAX}"
        )),
    }
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    match name.len() <= FILTER_FIELD_BYTES_MAX {
        true => Ok(()),
        false => invalid(format_args!(
            "the name `{}` has more than {FILTER_FIELD_BYTES_MAX} bytes",
            shortened(name)
        )),
    }
}

pub(crate) fn shallow(expression: Expression) -> Result<Expression> {
    match expression.depth() <= FILTER_DEPTH_MAX {
        true => Ok(expression),
        false => too_deep(),
    }
}

pub(crate) fn too_deep<T>() -> Result<T> {
    invalid(format_args!(
        "it is nested in more than {FILTER_DEPTH_MAX} levels"
    ))
}

pub(crate) fn invalid<T>(why: impl std::fmt::Display) -> Result<T> {
    Err(InvalidFilter(why.to_string()))
}

/// The beginning of a user's text, for a message.
pub(crate) fn shortened(text: &str) -> String {
    const CHARACTERS_MAX: usize = 40;
    match text.char_indices().nth(CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

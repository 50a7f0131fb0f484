//! The errors that SDKs know. They go by the kind; the message is for people.

mod kind;
mod reasons;

use std::fmt::Display;

use ticketrail_proto::error::Reason;

pub(crate) use self::kind::Kind;
use crate::limits::QUOTED_CHARS_MAX;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// Why a request, or an entry of a batch, is refused.
#[derive(Clone, Debug)]
pub(crate) struct Error(Box<Details>);

#[derive(Clone, Debug)]
struct Details {
    kind: Kind,
    message: String,
    reason: Reason,
}

impl Error {
    pub(crate) fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self(Box::new(Details {
            kind,
            message: message.into(),
            reason: kind.reason,
        }))
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Kind::INVALID_PARAMETER_VALUE, message)
    }

    /// In Amazon's words, which some programs search for.
    pub(crate) fn invalid_value(name: &str, value: impl Display, why: impl Display) -> Self {
        let value = value.to_string();
        let value = quoted(&value);
        Self::invalid(format!(
            "Value {value} for parameter {name} is invalid. Reason: {why}."
        ))
    }

    pub(crate) fn missing(name: &str) -> Self {
        let message = format!("The request must contain the parameter {name}.");
        Self::new(Kind::MISSING_PARAMETER, message)
    }

    pub(crate) fn no_queue() -> Self {
        Self::new(
            Kind::QUEUE_DOES_NOT_EXIST,
            "The specified queue does not exist.",
        )
    }

    pub(crate) fn kind(&self) -> Kind {
        self.0.kind
    }

    pub(crate) fn message(&self) -> &str {
        &self.0.message
    }

    /// The broker's reason, or the nearest one if the broker was not asked.
    pub(crate) fn reason(&self) -> Reason {
        self.0.reason
    }

    pub(crate) fn with_kind(mut self, kind: Kind) -> Self {
        self.0.kind = kind;
        self
    }
}

/// As much of a client's text as an error repeats.
pub(crate) fn quoted(text: &str) -> &str {
    let end = text.char_indices().nth(QUOTED_CHARS_MAX);
    end.map_or(text, |(end, _)| &text[..end])
}

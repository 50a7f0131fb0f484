//! Errors, as a client gets them.

use ticketrail_destinations::{Refusal, RefusalKind};
use ticketrail_proto::error::Reason;

use crate::wire::{Map, Value, code};

/// An error of a connection, a link or a delivery.
#[derive(Clone, Debug, PartialEq)]
pub struct Error {
    /// What programs tell errors apart by.
    pub condition: String,
    /// The sentence.
    pub description: String,
    /// Further details.
    pub info: Map,
}

impl Error {
    /// An error without details.
    pub fn new(condition: &str, description: impl Into<String>) -> Self {
        Self {
            condition: condition.to_owned(),
            description: description.into(),
            info: Map::default(),
        }
    }

    pub(crate) fn malformed(why: &str) -> Self {
        Self::new("amqp:decode-error", why)
    }

    pub(crate) fn read(value: &Value) -> Option<Self> {
        Some(Self {
            condition: value.at(0).text()?.to_owned(),
            description: value.at(1).text().unwrap_or_default().to_owned(),
            info: value.at(2).clone().into_map(),
        })
    }
}

impl From<&Error> for Value {
    fn from(error: &Error) -> Self {
        let (condition, text) = (Self::symbol(&error.condition), &*error.description);
        Self::record(
            code::ERROR,
            [condition, text.into(), error.info.clone().into()],
        )
    }
}

impl From<&Refusal> for Error {
    fn from(refusal: &Refusal) -> Self {
        let condition = match refusal.kind {
            _ if refusal.is(Reason::NotYet) => "amqp:not-implemented",
            _ if refusal.is(Reason::QueueInUse) => "amqp:resource-locked",
            RefusalKind::Security => "amqp:unauthorized-access",
            RefusalKind::ClientId | RefusalKind::Selector | RefusalKind::MessageFormat => {
                "amqp:invalid-field"
            }
            RefusalKind::Destination => "amqp:not-found",
            RefusalKind::Resources => "amqp:resource-limit-exceeded",
            RefusalKind::RolledBack => "amqp:transaction:rollback",
            RefusalKind::Stale => "amqp:illegal-state",
            RefusalKind::Node => "amqp:connection:forced",
            RefusalKind::Other => "amqp:not-allowed",
        };
        let mut error = Self::new(condition, refusal.text());
        // Qpid JMS then throws an `InvalidClientIDException`.
        if refusal.kind == RefusalKind::ClientId {
            let (key, field) = (
                Value::symbol("invalid-field"),
                Value::symbol("container-id"),
            );
            error.info.set(key, field);
        }
        error
    }
}

//! The two ways in which a declaration is refused. Both begin with RabbitMQ's words, which some clients look for.

use serde_json::Value;

/// A flag or an argument is invalid, or asks for something that Ticketrail does not do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid arg '{name}': {why}")]
pub struct Refusal {
    /// The name of the flag or argument.
    pub name: &'static str,
    /// The cause and the remedy.
    pub why: String,
    /// RabbitMQ or one of its plugins may accept it, so the operator should learn of it.
    pub is_unsupported: bool,
}

/// A declaration differs from the queue or exchange that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inequivalent {
    /// The name of the flag or argument.
    pub name: &'static str,
    received: String,
    current: String,
}

impl Refusal {
    pub(crate) fn invalid(name: &'static str, why: impl Into<String>) -> Self {
        Self {
            name,
            why: why.into(),
            is_unsupported: false,
        }
    }

    pub(crate) fn must_be(name: &'static str, expected: &str, found: &Value) -> Self {
        Self::invalid(name, format!("it must be {expected}, but is {found}"))
    }

    pub(crate) fn unsupported(name: &'static str, why: impl Into<String>) -> Self {
        Self {
            is_unsupported: true,
            ..Self::invalid(name, why)
        }
    }
}

impl Inequivalent {
    /// The text of the error. `subject` is like `queue 'tasks' in vhost '/'`.
    #[must_use]
    pub fn sentence(&self, subject: &str) -> String {
        format!(
            "inequivalent arg '{}' for {subject}: received {} but current is {}",
            self.name, self.received, self.current
        )
    }

    /// Fails unless the two values are equal. Null stands for an absent argument.
    pub(crate) fn check<T: Into<Value>>(
        name: &'static str,
        received: T,
        current: T,
    ) -> Result<(), Self> {
        let (received, current) = (received.into(), current.into());
        if received == current {
            return Ok(());
        }
        let quoted = |value| match value {
            Value::Null => "none".to_owned(),
            Value::String(text) => format!("'{text}'"),
            other => format!("'{other}'"),
        };
        Err(Self {
            name,
            received: quoted(received),
            current: quoted(current),
        })
    }
}

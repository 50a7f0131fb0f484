//! Where dead letters go.

use ticketrail_api::v1;

/// Where a queue sends its dead letters, or where they are redriven to: a queue, or an exchange of the same namespace.
///
/// ```
/// use ticketrail_client::{QueueSettings, Target};
///
/// let to_late = QueueSettings {
///     dead_letter: Some(Target::queue("late").into()),
///     ..QueueSettings::default()
/// };
/// // Each keeps the routing key that it was published with, or all get this one.
/// let failed = Target::exchange("failed");
/// let failed_jobs = Target::exchange("failed").key("jobs");
/// # assert!(to_late.dead_letter.is_some() && failed != failed_jobs);
/// ```
#[derive(Debug, Clone, PartialEq)]
pub struct Target(v1::DeadLetterTarget);

impl Target {
    /// Targets the queue of this name.
    pub fn queue(name: impl Into<String>) -> Self {
        Self(v1::DeadLetterTarget {
            exchange: String::new(),
            routing_key: Some(name.into()),
        })
    }

    /// Targets each queue that the bindings of this exchange lead to.
    pub fn exchange(name: impl Into<String>) -> Self {
        Self(v1::DeadLetterTarget {
            exchange: name.into(),
            routing_key: None,
        })
    }

    /// The routing key that an exchange sees, instead of the one that each message was published with.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.routing_key = Some(key.into());
        self
    }
}

/// A plain string is taken as a queue name.
impl From<&str> for Target {
    fn from(queue: &str) -> Self {
        Self::queue(queue)
    }
}

impl From<&String> for Target {
    fn from(queue: &String) -> Self {
        Self::queue(queue)
    }
}

impl From<String> for Target {
    fn from(queue: String) -> Self {
        Self::queue(queue)
    }
}

impl From<Target> for v1::DeadLetterTarget {
    fn from(target: Target) -> Self {
        target.0
    }
}

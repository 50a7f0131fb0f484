//! The names that belong to the broker.

use crate::data::limits::EXCLUSIVE_PREFIX;

/// Whether the broker needs this name for a queue of its own, or for the sum of many in its metrics.
///
/// From state version 5 on, a queue, a stream or a group may have any other name that begins with [`crate::limits::RESERVED_PREFIX`], as on
/// other brokers.
#[must_use]
pub fn is_reserved(name: &str) -> bool {
    name.starts_with(EXCLUSIVE_PREFIX) || name.starts_with("tr.delayed.") || name == "tr.other"
}

/// The exchange that keeps bindings for a deleted queue has this name, followed by the queue's. The permissions on the queue apply to it.
pub const PLACEHOLDER_PREFIX: &str = "amq.deleted.";

/// A queue whose name ends so has values that a protocol stores for its clients, such as the states of sessions. No policy applies to it.
pub const VALUES_SUFFIX: &str = "/$state";

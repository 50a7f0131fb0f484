//! What a nack or a reject did with its messages, for the consumer's log.
//!
//! Like the trace, fates are the same on every node, but are in no digest and no row. So every version produces them.

use alloc::string::String;

use crate::data::id::Offset;

/// The fate of neighbouring messages in one range of a `Settle`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleFate {
    /// The index of the range in the command.
    pub range: u32,
    /// The offset of the first message.
    pub first_offset: Offset,
    /// The number of messages, at least 1.
    pub count: u32,
    /// What became of each of them.
    pub fate: Fate,
}

/// What became of a message, with the settings that explain it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fate {
    /// What became of the message.
    pub kind: FateKind,
    /// The queue's limit of deliveries; 0 means no limit.
    pub max_deliveries: u32,
    /// The dead-letter queue or exchange that the message went to, or waits for.
    pub target: Option<String>,
}

/// What can become of a message after a nack or a reject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FateKind {
    /// The message returned to its queue for another delivery.
    Retried {
        /// The time until it is ready.
        delay_ms: u64,
    },
    /// The message has moved to the dead-letter queue.
    DeadLettered,
    /// The message is parked until the leader has forwarded it through the dead-letter exchange.
    Forwarded,
    /// The message is parked, because the dead-letter queue is missing, full or not set.
    Parked,
    /// The message is parked, and blocks the later messages of its key.
    Held,
    /// The message is removed.
    Dropped,
    /// The message is removed, because it was cancelled while it was leased.
    Cancelled,
    /// The stream cut the message while it was leased.
    Cut,
}

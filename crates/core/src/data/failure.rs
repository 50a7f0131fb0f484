//! The failed deliveries of a message: how many there were, and how the last one failed.

use alloc::string::String;

use crate::data::limits::REASON_BYTES_MAX;

/// The failed deliveries of a message. They are recorded from version 3 on.
///
/// * Each failed delivery (see [`FailureKind`]) raises `count` by 1, and at least to the delivery count, because earlier
///   deliveries may have failed before version 3.
/// * A reject that arrives after its lease has ended replaces `kind` and `reason`, but raises `count` only if it is 0: the failure was
///   counted when the lease ended. A late reject does not affect a parked message, and a late nack has no effect at all.
/// * A message keeps this record when it is parked or dead-lettered.
/// * A redrive or a [`crate::command::RemoveMessages`] clears the record. Undoing the message's last redrive restores it.
/// * A message is *failing* from the failure of its second delivery in a queue until that queue gives it up or it leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failures {
    /// The number of failures, from 1.
    pub count: u32,
    /// How the most recent failure happened.
    pub kind: FailureKind,
    /// The reason that the consumer gave for the last failure. Empty if it gave none, or if the text was new and did not fit into
    /// [`crate::data::limits::ALL_REASONS_BYTES_MAX`].
    pub reason: String,
}

/// How a delivery failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FailureKind {
    /// The consumer sent a nack.
    Nacked,
    /// The consumer sent a reject.
    Rejected,
    /// The lease expired.
    LeaseExpired,
    /// The consumer's session ended while it held the message.
    ConsumerLost,
}

impl FailureKind {
    /// Whether the consumer reported the failure itself, which shows that the message did not crash it.
    pub(crate) fn is_answer(self) -> bool {
        matches!(self, Self::Nacked | Self::Rejected)
    }
}

/// Truncates a reason for storage to at most [`REASON_BYTES_MAX`] bytes, at a character boundary.
#[must_use]
pub fn shortened(reason: &str) -> &str {
    let mut ends = (0..=REASON_BYTES_MAX.min(reason.len())).rev();
    ends.find_map(|end| reason.get(..end)).unwrap_or_default()
}

//! The failed deliveries of a message: how many there were, and how the last one failed.

use alloc::string::String;

use crate::data::limits::REASON_BYTES_MAX;

/// The failed deliveries of a message. They are recorded from version 3 on.
///
/// * A delivery fails in one of the ways of [`FailureKind`]. That raises `count` by 1, and at least to the delivery count: earlier
///   deliveries may have failed before version 3.
/// * A reject that comes after its lease has ended replaces `kind` and `reason`, and raises `count` only from 0: its delivery was
///   counted when the lease ended. It changes nothing of a parked message. A nack that comes so late changes nothing at all.
/// * A message keeps them while it is parked, and when it moves on as a dead letter.
/// * A message has none after a redrive or a [`crate::command::RemoveMessages`]. The undo of its last redrive gives them back.
/// * A message is *failing* from the failure of its second delivery in a queue until that queue gives it up or it leaves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failures {
    /// The number of failures, from 1.
    pub count: u32,
    /// How the last one failed.
    pub kind: FailureKind,
    /// What the consumer said of the last one. Empty if it said nothing, or if the text was new and did not fit into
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
    /// Whether the consumer reported the failure itself, and so has survived the message.
    pub(crate) fn is_answer(self) -> bool {
        matches!(self, Self::Nacked | Self::Rejected)
    }
}

/// The part of a reason that is kept: its first [`REASON_BYTES_MAX`] bytes, without a character that does not fit as a whole.
#[must_use]
pub fn shortened(reason: &str) -> &str {
    let mut ends = (0..=REASON_BYTES_MAX.min(reason.len())).rev();
    ends.find_map(|end| reason.get(..end)).unwrap_or_default()
}

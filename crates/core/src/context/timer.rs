//! What falls due by lease time. The folder `timers` fires these.

use crate::data::id::{Offset, QueueId, SessionId};

/// What falls due by lease time. Due at once: in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The leases of the range that begins here end.
    Lease(QueueId, Offset),
    /// A delayed message is ready.
    Delay(QueueId, Offset),
    /// A session without connection ends.
    Grace(SessionId),
    /// A consumer of the queue was kept free for long enough.
    KeptFree(QueueId),
    /// The queue's rate allows a delivery again.
    Allowance(QueueId),
}

/// What is forgotten by lease time. Nobody sees it happen, since whoever asks compares times; so
/// it needs no ticks and is done when an entry comes by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cleanup {
    /// A bucket of settled messages.
    Settled(QueueId, u64),
    /// A receive attempt.
    Attempt(QueueId, u64),
}

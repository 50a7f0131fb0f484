//! What falls due by lease time. The folder `timers` fires these.

use crate::data::id::{Offset, QueueId, SessionId};

/// A timer in lease time. Timers that are due together fire in the order of these variants.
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

/// Data that is forgotten by lease time. Readers compare times themselves, so a cleanup is not observable:
/// it needs no ticks and runs with whichever entry comes next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cleanup {
    /// A bucket of settled messages.
    Settled(QueueId, u64),
    /// A receive attempt.
    Attempt(QueueId, u64),
}

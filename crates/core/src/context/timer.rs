//! The timers and cleanups that are scheduled in lease time. The `timers` module runs them.

use crate::data::id::{Offset, QueueId, SessionId};

/// A timer in lease time. Timers that are due together fire in the order of these variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The lease range that starts at this offset expires.
    Lease(QueueId, Offset),
    /// A delayed message is ready.
    Delay(QueueId, Offset),
    /// The grace period of a disconnected session runs out, which ends the session.
    Grace(SessionId),
    /// The queue stops reserving a consumer for a message that must be delivered alone.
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

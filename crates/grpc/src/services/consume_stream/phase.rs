//! The phases of a consume stream, and the results of its commands, which move it from one to the next.

use ticketrail_broker::Settled;
use ticketrail_broker::delivery_ids::Batch;

/// Where a stream is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Messages are being delivered.
    Delivering,
    /// Asked to stop; what was granted before is still to be delivered.
    Draining { stopped: bool },
    /// Asked to stop and to give everything back.
    Releasing,
    /// No more messages are delivered.
    Drained { released: bool },
    /// This node is stopping: grants are stopped, and undelivered messages are released.
    Leaving,
    /// The client was sent elsewhere; what it holds may still be settled here.
    Left,
}

impl Phase {
    pub(super) fn is_drained(self) -> bool {
        matches!(self, Self::Drained { .. })
    }

    /// The client did not ask to stop before.
    pub(super) fn may_drain(self) -> bool {
        matches!(self, Self::Delivering | Self::Leaving | Self::Left)
    }
}

/// What a command of this stream did.
pub(super) enum Done {
    Settled {
        batch: Batch,
        /// How many messages it named.
        messages: u64,
        /// `None` if all deliveries that it named were already forgotten, so nothing was proposed.
        settled: Option<Settled>,
    },
    Credit,
    /// Grants have stopped. Has the number of released leases.
    Stopped {
        released: Option<u32>,
    },
    /// No grant follows, because this node stops; whether the session is still this stream's.
    Leaving {
        is_ours: bool,
    },
    /// Undelivered messages are back in the queue, or will return after the grace period.
    Left,
}

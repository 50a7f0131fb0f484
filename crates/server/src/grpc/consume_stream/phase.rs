//! The phases of a consume stream, and the results of its commands, which move it from one to the next.

use ticketrail_broker::Settled;
use ticketrail_broker::delivery_ids::Batch;

/// Where a stream is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Messages come.
    Delivering,
    /// Asked to stop; what was granted before is still to be delivered.
    Draining { stopped: bool },
    /// Asked to stop and to give everything back.
    Releasing,
    /// Nothing comes any more.
    Drained { released: bool },
    /// This node stops: no grant shall follow, and what was not given out goes back.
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
        /// `None`: all that it named is forgotten, so there was nothing to ask.
        settled: Option<Settled>,
    },
    Credit,
    /// No grant follows; so many leases were released.
    Stopped {
        released: Option<u32>,
    },
    /// No grant follows, because this node stops; whether the session is still this stream's.
    Leaving {
        is_ours: bool,
    },
    /// What was not given out is back in the queue, or will come back by its grace.
    Left,
}

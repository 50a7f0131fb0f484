//! Events: the side effects of an entry. Every node computes the same events, and acts on those that concern it.

use alloc::string::String;

use crate::data::grant::Grant;
use crate::data::history::DeathReason;
use crate::data::id::{Offset, Owner, QueueId, SessionId};

/// One event of an applied entry. Events of one entry are in the order in which they happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Messages were leased to a consumer: `owner.node` delivers them.
    Delivered {
        /// The consumer's session.
        session: SessionId,
        /// The process and connection that serve the session.
        owner: Owner,
        /// The leased messages.
        grant: Grant,
    },
    /// A consumer lost leases: they expired, its session ended, or it settled the same messages late, using earlier leases that had
    /// already expired.
    LeasesLost {
        /// The consumer's session.
        session: SessionId,
        /// The session's current or last owner.
        owner: Owner,
        /// The queue's incarnation.
        queue: QueueId,
        /// First offset.
        first_offset: Offset,
        /// The number of messages whose leases were lost.
        count: u32,
    },
    /// Somebody has cancelled a message that a consumer holds. The lease continues.
    CancelRequested {
        /// The consumer's session.
        session: SessionId,
        /// The session's current or last owner.
        owner: Owner,
        /// The message's offset in the session's queue.
        offset: Offset,
    },
    /// A session ended.
    SessionEnded {
        /// The session.
        session: SessionId,
        /// The session's last owner.
        owner: Owner,
        /// Why it ended.
        why: SessionEnd,
    },
    /// A session is served by another connection from now on; the old one must stop.
    SessionMoved {
        /// The session.
        session: SessionId,
        /// The previous owner.
        from: Owner,
    },
    /// The queue has ready messages that a `Receive` would get, so waiting long polls should retry. Emitted at most once per queue and
    /// entry, and only if messages became ready or were unblocked in this entry. For a stream, it means that this entry appended
    /// messages, which its groups and readers may want.
    Ready {
        /// The queue's incarnation.
        queue: QueueId,
    },
    /// A queue gave up on messages. Consecutive events of an entry with the same queue, reason and fate are merged. Not emitted in version 1.
    GivenUp {
        /// The queue's incarnation.
        queue: QueueId,
        /// The number of messages given up.
        count: u64,
        /// Why they were given up.
        reason: DeathReason,
        /// What became of them.
        fate: GivenUp,
    },
    /// Messages were removed with their queue, which reached its idle expiry, or was abandoned with dead letters that could not leave.
    RemovedUnused {
        /// The queue's namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// The number of messages removed.
        count: u64,
    },
    /// A consumer group is moved. The `LeasesLost` that follow for it are caused by this seek.
    PositionMoved {
        /// The group's incarnation.
        queue: QueueId,
    },
    /// A queue was deleted; callers that wait on it must be notified.
    QueueDeleted {
        /// The queue's incarnation.
        queue: QueueId,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
}

/// What became of messages that a queue gave up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GivenUp {
    /// The messages moved to the dead-letter queue.
    DeadLettered,
    /// The messages stay in their queue, but are not delivered.
    Parked,
    /// The messages were discarded and counted.
    Dropped,
}

/// Why a session ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SessionEnd {
    /// The consumer closed the session.
    Closed,
    /// The consumer did not reconnect within the grace period, or was replaced as its queue's single active consumer.
    GraceOver,
    /// Its queue was deleted.
    QueueDeleted,
}

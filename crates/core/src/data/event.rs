//! What happened besides the answers: the same on every node, acted on by the node it concerns.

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
    /// A consumer lost leases because they expired, through its session's end, or because it settled the messages under older
    /// leases that it had let lapse.
    LeasesLost {
        /// The consumer's session.
        session: SessionId,
        /// The session's current or last owner.
        owner: Owner,
        /// The queue's incarnation.
        queue: QueueId,
        /// First offset.
        first_offset: Offset,
        /// How many.
        count: u32,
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
    /// Ready messages are left over that a `Receive` would get: whoever waits in a long poll may ask. At most once per queue
    /// and entry, and only when something became ready in this entry, or what kept them from it ended. For a stream: it got
    /// messages in this entry, which its groups and readers may want.
    Ready {
        /// The queue's incarnation.
        queue: QueueId,
    },
    /// A queue gave messages up. Neighbours in an entry with the same reason and fate share one event. Not emitted in version 1.
    GivenUp {
        /// The queue's incarnation.
        queue: QueueId,
        /// How many.
        count: u64,
        /// Why they were given up.
        reason: DeathReason,
        /// What became of them.
        fate: GivenUp,
    },
    /// Messages were removed with their queue, which reached its idle expiry.
    RemovedUnused {
        /// The queue's namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// How many.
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
    /// They are in the queue that is the dead-letter target.
    DeadLettered,
    /// They stay in their queue, granted to nobody.
    Parked,
    /// They are gone, and counted.
    Dropped,
}

/// Why a session ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SessionEnd {
    /// It closed.
    Closed,
    /// It did not come back within its grace; or it was its queue's single active consumer, and another one took over.
    GraceOver,
    /// Its queue was deleted.
    QueueDeleted,
}

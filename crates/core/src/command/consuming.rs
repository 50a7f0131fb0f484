//! Commands of consumers, and the one with which an operator ends their leases.

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::failure::shortened;
use crate::data::id::{Fence, Offset, Owner, QueueId, SessionId, UserId};

/// Leases up to `max_messages` ready messages, in order, without a session. Answer: `Received`.
///
/// * From version 2 on they have at most [`crate::limits::RECEIVE_BYTES_MAX`]. The messages of a run share its bytes evenly.
/// * An `attempt` that got messages is remembered for [`crate::limits::ATTEMPT_MEMORY_MS`]. A repeat leases nothing new: it returns the
///   leases that still have the same fence, with their present deadlines.
/// * `lease_ms` 0 only shows messages, by priority and offset, including those that are granted alone. They have fence 0 and the delivery
///   count of a real grant. The attempt is not remembered.
/// * A paused queue returns nothing. Nor does a queue with a single active consumer while others have its messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receive {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// 1..=[`crate::data::limits::RECEIVE_MESSAGES_MAX`].
    pub max_messages: u32,
    /// The length of the lease; `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// 1..=[`crate::data::limits::ATTEMPT_ID_BYTES_MAX`] bytes, made by the client.
    pub attempt: Vec<u8>,
    /// The client's address, for operators. It is remembered with the attempt, at least as long as any of its messages is leased.
    /// Not known to version 1.
    pub client: Option<SocketAddr>,
    /// What the caller calls itself; may be empty. It is in the log for operators: the state machine does not look at it.
    pub consumer_name: String,
    /// Maximum number of messages of one key, 1..=[`crate::data::limits::KEY_PREFETCH_MAX`]. Not known before version 3.
    pub key_prefetch: u32,
}

/// Attaches a consumer to a queue, which from now on hands it messages in turn while it holds fewer than `prefetch`. A known session moves
/// to `owner` with its leases, and gets this command's values. Answer: `Attached` with the session's leases, and
/// [`crate::Event::SessionMoved`] if the owner changed. Bounds are checked first, in the order of the fields. Then:
///
/// * `SessionNotFound` if the session belongs to another user. The queue is looked up after this check.
/// * `QueueIsExclusive` if the queue belongs to another session, even an ended one.
/// * `InvalidField` if the session is on another queue.
/// * `SessionNotFound` if a later connection of the same process has the session already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttachConsumer {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The session.
    pub session: SessionId,
    /// The process and connection that serve the session.
    pub owner: Owner,
    /// Maximum number of unsettled deliveries, 1..=[`crate::data::limits::PREFETCH_MAX`].
    pub prefetch: u32,
    /// Maximum bytes of unsettled deliveries, at least 1; `None` = no limit. One message may always be held.
    /// Version 1 knows neither this nor `priority`.
    pub prefetch_bytes: Option<u64>,
    /// 1..=[`crate::data::limits::LEASE_MS_MAX`]; `None` = the queue's.
    pub lease_ms: Option<u64>,
    /// A consumer with a higher priority is served first while it has credit: up to [`crate::data::limits::CONSUMER_PRIORITY_MAX`] above
    /// and below 0. A known session whose priority changes goes behind the others of its new priority in line.
    pub priority: i32,
    /// The client's address, for operators. Not known to version 1.
    pub client: Option<SocketAddr>,
    /// The queue is made for this session, with default settings: nobody else gets messages from it (`QueueIsExclusive`), and it is deleted when the
    /// session ends. If it is there already: `QueueExists`. Here a name may begin with [`crate::data::limits::EXCLUSIVE_PREFIX`], with another one behind it. It does not
    /// matter for a session that is known. Not known to version 1.
    pub exclusive: bool,
    /// As in [`Receive`].
    pub consumer_name: String,
    /// Maximum number of messages of one key held at once, 1..=[`crate::data::limits::KEY_PREFETCH_MAX`]. Not known before version 3.
    pub key_prefetch: u32,
    /// The calling user, who owns a new session. The state machine does not look it up. Before version 3 nodes send only `anonymous`.
    pub user: UserId,
}

/// Changes a consumer's prefetch. A consumer that holds more gets nothing until it has settled enough; 0
/// stops deliveries (used to drain). Not attached with this owner, or in its grace:
/// `SessionNotFound`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetPrefetch {
    /// The session.
    pub session: SessionId,
    /// The process and connection that serve the session.
    pub owner: Owner,
    /// 0..=[`crate::data::limits::PREFETCH_MAX`].
    pub prefetch: u32,
    /// As in [`AttachConsumer`].
    pub prefetch_bytes: Option<u64>,
}

/// A consumer's connection ended. `release`: the session ends, what it held goes back at once and
/// without penalty. Otherwise it gets nothing more and has [`crate::data::limits::SESSION_GRACE_MS`] to
/// attach again, after which the session ends and its messages go back as failed; a single active consumer gets no grace if
/// another one is in line. Owner does not match: `SessionNotFound`, nothing changes. A grace that has begun continues unchanged,
/// unless `release` ends it. Answer: `Done`.
///
/// From version 3 on a session that holds more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] messages releases only that many,
/// in offset order, and stays with a prefetch of 0: `PartlyDeleted`. The same happens in each entry once its grace after a goodbye
/// is over; the message that it got first goes back last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetachConsumer {
    /// The session.
    pub session: SessionId,
    /// The process and connection that served the session.
    pub owner: Owner,
    /// Whether its messages go back without penalty.
    pub release: bool,
    /// The client said goodbye. If the session ends by its grace, only the message that it got first counts as failed: the others were
    /// not begun, and go back without penalty. Not known to version 1.
    pub in_order: bool,
}

/// Settles leases, each range on its own. Answer: `Settled` with what was not OK. No range or too
/// many: `InvalidField`.
///
/// A settle is a sign of life from a consumer that let leases lapse, whatever becomes of the ranges: it gets its full share
/// again once all of them are settled. `session` names that consumer. Without `session`, it is the holder of a current lease,
/// or for any other fence the consumer that let it lapse. Only a consumer's last lapsed leases with consecutive fences are
/// remembered, so it may go unrecognised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settle {
    /// The consumer on whose stream the settlement came; an unknown one is ignored. None for a settlement
    /// by receipt, and before version 2.
    pub session: Option<SessionId>,
    /// The ranges, in this order.
    pub ranges: Vec<SettleRange>,
    /// Why the work failed: texts that the ranges name by their index. No answer depends on them. From version 3 on the state keeps them: see
    /// [`crate::Failures`].
    pub reasons: Vec<String>,
}

impl Settle {
    /// The reason with this index, shortened to the length that is kept. Empty if there is none.
    #[must_use]
    pub fn reason(&self, index: u16) -> &str {
        let reason = self.reasons.get(usize::from(index));
        reason.map_or("", |reason| shortened(reason))
    }
}

/// Consecutive leases that are settled alike: the `k`-th has `first_offset + k` and `first_fence + k`.
///
/// * A current lease is settled, and the leases that its session got later are renewed.
/// * If the lease is over and the message was not granted again, an ack or reject still counts. A nack or release is OK and changes
///   nothing, and an extension is `LeaseLost`. In version 1 all are `LeaseLost`.
/// * If the message was last granted to the same consumer again, an ack or reject under the older fence counts, and ends the newer lease.
/// * `AlreadySettled`: this fence was acked, rejected, or nacked so that the message was given up. A parked message was settled by what
///   parked it. This is remembered for [`crate::limits::SETTLED_MEMORY_MS`] from the end of its [`crate::limits::SETTLED_BUCKET_MS`].
/// * `LeaseLost`: any other fence of a message that exists or is remembered.
/// * `NotFound`: the queue is gone, the offset was never used, or the message is forgotten. A message that expired or was purged is
///   forgotten at once.
/// * `Invalid`: the range or the kind is out of bounds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleRange {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// The first offset.
    pub first_offset: Offset,
    /// How many, at least 1; a range of 0 or past the largest offset or fence is `Invalid`.
    pub count: u32,
    /// The first fence.
    pub first_fence: Fence,
    /// What happens to them.
    pub kind: SettleKind,
    /// Why the work failed: an index into [`Settle::reasons`]. It matters only for a nack and a reject. An index without a text is no reason.
    pub reason: Option<u16>,
}

/// How a lease ends or goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettleKind {
    /// Done: the message is removed.
    Ack,
    /// Failed: ready again at its old place after `delay_ms` (`None` = the queue's backoff, else
    /// at once), or given up if that was the last delivery allowed.
    Nack {
        /// 0..=[`crate::data::limits::DELAY_MS_MAX`].
        delay_ms: Option<u64>,
    },
    /// Given up now.
    Reject,
    /// Back to its old place; this delivery does not count.
    Release {
        /// The delay until the message is ready, 0..=[`crate::data::limits::DELAY_MS_MAX`]; in version 1 it is ready at once.
        delay_ms: u64,
    },
    /// Sets the lease to end `lease_ms` from now, which may be sooner than before. It does not shorten a [`crate::row::Renewal`].
    Extend {
        /// 1..=[`crate::data::limits::LEASE_MS_MAX`].
        lease_ms: u64,
    },
}

/// Takes messages back from whoever holds them: they are ready again at their old places, and this delivery does not count. A consumer is treated as if
/// it had let its leases lapse. One command takes back up to [`crate::data::limits::LEASES_ENDED_MAX`] of them, in the order of the queue. Answer: `LeasesEnded`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndLeases {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The holder whose leases end; none: all holders.
    pub holder: Option<Holder>,
}

/// A holder of leases.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A consumer.
    Session(SessionId),
    /// The caller of the `Receive` with this attempt id.
    Attempt(Vec<u8>),
}

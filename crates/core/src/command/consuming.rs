//! Commands of consumers, and the one with which an operator ends their leases.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::failure::shortened;
use crate::data::id::{Fence, Offset, Owner, QueueId, SessionId, UserId};
use crate::data::labels::Labels;
use crate::data::session_mode::SessionMode;
use crate::data::settings::QueueSettings;

/// Leases up to `max_messages` ready messages, in order, without a session. Answer: `Received`.
///
/// * From version 2 on, the messages total at most [`crate::limits::RECEIVE_BYTES_MAX`]. Each counts as an equal share of its run's bytes.
/// * An `attempt` that got messages is remembered for [`crate::limits::ATTEMPT_MEMORY_MS`]. A retry leases nothing new: it returns the
///   leases that still have the same fence, with their current deadlines.
/// * `lease_ms` 0 only peeks at messages, by priority and offset, including those that must be delivered in isolation. They are returned
///   with fence 0 and the delivery count that a real delivery would have. The attempt is not remembered.
/// * With `offsets`, it leases only these messages of a work queue, in this order: each that is [deferred](SettleKind::DEFER) and has not
///   expired, or is ready and does not wait for its key. A deferred one that has expired becomes ready, and so expires. The rate applies, and
///   a paused queue returns nothing, but no other rule on consumers does. After the check of `attempt`, `offsets` must "be at most
///   `max_messages`, with a lease". After the queue's lookup, they must "be none for a group".
/// * A paused queue returns nothing. Nor does a queue with a single active consumer while other consumers hold its messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receive {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The maximum number of messages to lease, 1..=[`crate::data::limits::RECEIVE_MESSAGES_MAX`].
    pub max_messages: u32,
    /// The lease duration; `None` uses the queue's setting.
    pub lease_ms: Option<u64>,
    /// A client-generated id by which a retry is recognised, 1..=[`crate::data::limits::ATTEMPT_ID_BYTES_MAX`] bytes.
    pub attempt: Vec<u8>,
    /// The client's address, for operators. It is remembered with the attempt, at least while any of the attempt's messages is leased.
    /// Requires state version 2.
    pub client: Option<SocketAddr>,
    /// What the caller calls itself; may be empty. It is in the log for operators: the state machine does not look at it.
    pub consumer_name: String,
    /// The maximum number of messages per key, 1..=[`crate::data::limits::KEY_PREFETCH_MAX`]. Requires state version 3.
    pub key_prefetch: u32,
    /// The messages to lease; empty for the next ones. Requires state version 5.
    pub offsets: Vec<Offset>,
}

/// Attaches a consumer to a queue, which then delivers to it round-robin while it holds fewer than `prefetch` messages. An existing session
/// moves to `owner` with its leases, and takes this command's values. Answer: `Attached` with the session's leases, and
/// [`crate::Event::SessionMoved`] if the owner changed. Bounds are checked first, in field order. The other rejections are:
///
/// * `SessionNotFound` if the session belongs to another user. The queue is looked up after this check.
/// * `QueueIsExclusive` if the queue belongs to another session, even an ended one, unless this session is already on the queue or
///   `queue_owner` admits it.
/// * `InvalidField` if the session is on another queue.
/// * `SessionNotFound` if a later connection of the same process has the session already.
/// * `SessionNotFound` if the session is bound, and is disconnected or has another owner.
/// * `QueueInUse` for a new consumer, if the queue has a sole consumer, or has any and the new one is `sole`.
/// * For a new session with a [key](SessionMode::key): `InvalidField`, since `mode.key` must "be for a bound, passive session on a work
///   queue that keeps the order of keys", which a new exclusive queue is not. Then `QueueInUse` if the key has an owner, or its line
///   has a message that is not ready.
/// * `TooMany` for a new session, at the limit on sessions.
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
    /// Maximum number of unsettled deliveries, 1..=[`crate::data::limits::PREFETCH_MAX`]. It may be 0 if `mode` is bound or passive.
    pub prefetch: u32,
    /// Maximum bytes of unsettled deliveries, at least 1; `None` = no limit. A consumer may always hold one message, however large.
    /// State version 1 ignores this field and `priority`.
    pub prefetch_bytes: Option<u64>,
    /// The lease duration, 1..=[`crate::data::limits::LEASE_MS_MAX`]; `None` uses the queue's setting.
    pub lease_ms: Option<u64>,
    /// The consumer's priority, within ±[`crate::data::limits::CONSUMER_PRIORITY_MAX`]. Higher priorities are served first while they have room.
    /// An existing session whose priority changes is queued behind the other consumers of its new priority.
    pub priority: i32,
    /// The client's address, for operators. Ignored in state version 1.
    pub client: Option<SocketAddr>,
    /// Whether to create the queue for this session, which then *owns* it. Other consumers get `QueueIsExclusive`, and the queue is
    /// deleted when the session ends. Fails with `QueueExists` if the queue exists. The queue's name may also be
    /// [`crate::data::limits::EXCLUSIVE_PREFIX`] followed by an ordinary name. Ignored for an existing session. Requires state version 2.
    pub exclusive: bool,
    /// The consumer's display name, for operators only, as in [`Receive`].
    pub consumer_name: String,
    /// The maximum number of messages held at once per key, 1..=[`crate::data::limits::KEY_PREFETCH_MAX`]. Ignored before state version 3.
    pub key_prefetch: u32,
    /// The calling user, who owns a new session. The state machine does not look it up. Before version 3 nodes send only `anonymous`.
    pub user: UserId,
    /// The mode of a new session. An existing one keeps its mode.
    pub mode: SessionMode,
    /// The settings and labels of the queue, if `exclusive` creates one; `None` gives it the defaults. Requires state version 4.
    pub declaration: Option<Box<QueueDeclaration>>,
    /// Admits the session to an exclusive queue, if this is the owning session, which has not ended and belongs to the same user. It has no
    /// effect on other queues. Requires state version 4.
    pub queue_owner: Option<SessionId>,
}

/// The settings and labels of a new exclusive queue. They are checked after the queue's name and before the queue is looked up:
/// `settings.kind` must "be a work queue if the queue is exclusive", then the settings as by `CreateQueue`, then the labels as by `CreateLabelled`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueDeclaration {
    /// The queue's settings.
    pub settings: QueueSettings,
    /// The queue's labels.
    pub labels: Labels,
}

/// Changes a consumer's prefetch. A consumer above the new limit gets nothing until it has settled enough; 0 stops deliveries,
/// which is used to drain. Fails with `SessionNotFound` if the session is not attached with this `owner`, or is disconnected
/// and in its grace period. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetPrefetch {
    /// The session.
    pub session: SessionId,
    /// The process and connection that serve the session.
    pub owner: Owner,
    /// The new maximum number of unsettled deliveries, 0..=[`crate::data::limits::PREFETCH_MAX`].
    pub prefetch: u32,
    /// The new maximum bytes of unsettled deliveries, as in [`AttachConsumer`].
    pub prefetch_bytes: Option<u64>,
    /// Whether a consumer turns passive, for good: see [`SessionMode::passive`]. It keeps its leases. For its queue this is like the end of
    /// the consumer: a use, and the end of its time as the active or sole one. Requires state version 4.
    pub passive: bool,
}

/// Leases to a session the message that a [`Receive`] of one message would get, even on an exclusive queue. Answer: `Fetched`, and an ordinary
/// [`crate::Event::Delivered`]. It is a use of the queue, which always hands out afterwards. Requires state version 4.
///
/// The session's prefetch does not matter, and the session keeps its place in line unless it is now full. A message that is granted alone
/// does not block it. A session that gets a message is no longer held up by one that it was granted alone before.
/// The message counts towards [`crate::limits::HANDED_OUT_PER_ENTRY_MAX`], but is granted beyond that limit, too.
///
/// Fails with `SessionNotFound` as [`SetPrefetch`] does, then with `InvalidField`: `session` must "hold fewer than 65,536 messages" before
/// each grant, and `offsets` must "be at most 256, and none for a group".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// The session.
    pub session: SessionId,
    /// The process and connection that serve the session.
    pub owner: Owner,
    /// If there are any, the session gets these messages instead, in this order: each that is ready and does not wait for its key, while a
    /// `Receive` would get any message. They are no turns. Requires state version 5.
    ///
    /// The [owner of a key](SessionMode::key) gets nothing but these: each that is the first ready message of its key by then, while the
    /// queue is not paused and its rate allows that.
    pub offsets: Vec<Offset>,
}

/// Reports that a consumer's connection ended. With `release`, the session ends, and its messages are requeued at once without counting as
/// failed. Otherwise the session gets no more messages, and has a grace period of [`crate::data::limits::SESSION_GRACE_MS`] to reattach.
/// After that it ends, and its messages are requeued as failed. A single active consumer gets no grace period if another consumer is waiting.
/// A grace period that has already begun continues unchanged, unless `release` ends it.
/// Fails with `SessionNotFound`, and changes nothing, if `owner` does not match. Answer: `Done`.
///
/// From version 3 on, a session that holds more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] messages releases only that many,
/// in offset order, and remains with a prefetch of 0; the answer is `PartlyDeleted`. When the grace period after a clean close is over,
/// each entry likewise releases that many, and the message that was delivered first is requeued last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DetachConsumer {
    /// The session.
    pub session: SessionId,
    /// The process and connection that served the session.
    pub owner: Owner,
    /// Whether to end the session now, and requeue its messages without counting their deliveries as failed.
    pub release: bool,
    /// Whether the client closed its stream cleanly. If the grace period then expires, only the earliest delivered message counts as failed:
    /// the client had not started on the others, so they are requeued without penalty. Requires state version 2.
    pub in_order: bool,
}

/// Settles leases, each range independently. Answer: `Settled`, which lists the settlements that failed. Zero ranges or too many
/// are rejected with `InvalidField`.
///
/// Any `Settle`, even a failed one, shows that a consumer that was throttled for letting leases expire is alive. That consumer gets its full
/// share of messages again after all ranges are processed. `session` identifies the consumer. Without `session`, it is the lease's current
/// holder, or else the consumer that let the lease expire. Only a consumer's latest expired leases with consecutive fences are
/// remembered, so it may go unrecognised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settle {
    /// The consumer on whose stream the settlement came; an unknown one is ignored. None for a settlement
    /// by receipt, and before version 2.
    pub session: Option<SessionId>,
    /// If set, the command fails with `SessionNotFound` unless this connection owns `session`. A node sets it to release messages that it
    /// has not delivered, since a later owner may have delivered them. Ignored without `session`, and before version 4.
    pub owner: Option<Owner>,
    /// The ranges of leases to settle, applied in order.
    pub ranges: Vec<SettleRange>,
    /// The consumers' failure reasons, which the ranges refer to by index. They never affect an outcome. From version 3 on, the state stores
    /// them: see [`crate::Failures`].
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

/// Consecutive leases that are settled in the same way: the `k`-th has `first_offset + k` and `first_fence + k`.
///
/// * A current lease is settled, and the newer leases of its session are renewed.
/// * If the lease has ended and the message was not redelivered, an ack or reject still counts. A nack or release is OK and changes
///   nothing, and an extension gets `LeaseLost`. In version 1 all of these get `LeaseLost`.
/// * If the latest redelivery went to the same consumer, an ack or reject with the older fence counts, and ends the newer lease.
/// * `AlreadySettled`: this fence was acked, rejected, or nacked on the last allowed delivery. A settlement that parked the message counts,
///   too. Settlements are remembered for [`crate::limits::SETTLED_MEMORY_MS`] after their [`crate::limits::SETTLED_BUCKET_MS`] bucket ends.
/// * `LeaseLost`: any other fence of a message that exists or is remembered.
/// * `NotFound`: the queue is gone, the offset was never used, or the message is forgotten. A message that expired or was purged is
///   forgotten at once.
/// * `Invalid`: the range or the kind is out of bounds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleRange {
    /// The queue's id. A recreated queue has a different one.
    pub queue: QueueId,
    /// The first offset.
    pub first_offset: Offset,
    /// The number of leases. The range is `Invalid` if this is 0, or if it overflows the offset or the fence.
    pub count: u32,
    /// The fencing token of the first lease.
    pub first_fence: Fence,
    /// How the leases are settled.
    pub kind: SettleKind,
    /// Why the work failed: an index into [`Settle::reasons`]. Used only for a nack or reject. An index without a text means no reason.
    pub reason: Option<u16>,
}

/// How a lease is ended or extended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettleKind {
    /// Done: the message is removed.
    Ack,
    /// The work failed. The message becomes ready again at its old position after `delay_ms` (`None` uses the queue's backoff, if any).
    /// If this was its last allowed delivery, it is dead-lettered or parked instead.
    Nack {
        /// The delay before the retry, 0..=[`crate::data::limits::DELAY_MS_MAX`].
        delay_ms: Option<u64>,
    },
    /// The work failed permanently. The message is dead-lettered, parked or dropped now, according to the queue's settings.
    Reject,
    /// Requeues the message at its old position, without counting this delivery.
    Release {
        /// The delay until the message is ready, 0..=[`crate::data::limits::DELAY_MS_MAX`]; in version 1 it is ready at once.
        delay_ms: u64,
    },
    /// Sets the lease to end `lease_ms` from now, which may be sooner than before. It does not shorten a [`crate::row::Renewal`].
    Extend {
        /// The new lease duration from now, 1..=[`crate::data::limits::LEASE_MS_MAX`].
        lease_ms: u64,
    },
}

impl SettleKind {
    /// From version 5 on, this release *defers* a message of a work queue: it is delayed for ever, and leaves the line of its key. Only a
    /// [`Receive`] that names its offset gets it. That lease is in no line, and if it ends with a retry or a release, the message is deferred
    /// again. It is out of bounds in a group, and in any command but a [`Settle`].
    pub const DEFER: Self = Self::Release { delay_ms: u64::MAX };
}

/// Revokes leases: the messages become ready again at their old positions, and these deliveries are not counted. An affected consumer is
/// treated as if its leases had expired. One command ends up to [`crate::data::limits::LEASES_ENDED_MAX`] leases, in queue order.
/// Answer: `LeasesEnded`.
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

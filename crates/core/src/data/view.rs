//! What readers of the state are shown: queues, messages, sessions, exchanges and producers.

use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::exchange::ExchangeType;
use crate::data::failure::{FailureKind, Failures};
use crate::data::history::Death;
use crate::data::id::{
    BodyRef, ExchangeId, JobId, KeyHash, LeaseTime, MessageId, Offset, Owner, ProducerId, QueueId,
    SessionId, UserId, WallTime,
};
use crate::data::row::Counters;
use crate::data::settings::QueueSettings;

/// Where a message is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessageState {
    /// To be granted next.
    Ready,
    /// To be ready when it is due.
    Delayed,
    /// Leased.
    InFlight,
    /// Given up and kept.
    Parked,
    /// Kept by a stream, and looked at without a group.
    Kept,
}

/// The current state of a work queue, a stream or a consumer group. A stream has no messages that are ready, in flight or parked.
#[derive(Clone, Copy, Debug)]
pub struct QueueView<'a> {
    /// Its incarnation.
    pub id: QueueId,
    /// Changes of settings, from 1.
    pub revision: u64,
    /// Its namespace.
    pub namespace: &'a str,
    /// Its name; for a group, the joined name.
    pub name: &'a str,
    /// Its settings.
    pub settings: &'a QueueSettings,
    /// Its settings before their first change, and later declarations: see [`crate::Command::NoteDeclaration`].
    pub declarations: &'a [QueueSettings],
    /// Counts of the messages that entered and left.
    pub counters: Counters,
    /// Messages ready.
    pub ready: u64,
    /// Ready messages that wait for an earlier message of their key. A group counts only those that its position has passed.
    pub waiting_for_key: u64,
    /// Keys that are busy.
    pub keys: u64,
    /// Busy keys whose first message is parked.
    pub held_keys: u64,
    /// Messages delayed.
    pub delayed: u64,
    /// Messages leased.
    pub in_flight: u64,
    /// Messages given up and kept; above 0 an operator should look.
    pub parked: u64,
    /// Bytes of all its messages, exact to within a publish. For a stream: its kept and its delayed messages. For a group: 0.
    pub bytes: u64,
    /// Sessions on it, those in their grace included.
    pub consumers: u64,
    /// The session that gets messages, in a queue with a single active consumer.
    pub active: Option<SessionId>,
    /// Offset that the next message gets. Of a stream and of its groups: the end of the stream.
    pub next_offset: Offset,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// When the first ready message in the queue was published, whatever its priority.
    pub oldest_ready: Option<WallTime>,
    /// Whether a `Receive` gets messages, if any are ready: not from a paused queue, nor beside a single active consumer, nor if all of them
    /// wait for their keys.
    pub receivable: bool,
    /// It was made for one consumer, and ends with it.
    pub exclusive: bool,
    /// When it is deleted unless somebody uses it.
    pub unused_at: Option<LeaseTime>,
    /// Deduplication ids that it remembers.
    pub deduplication_ids: u64,
    /// Messages that failed at least twice here, and that it has not given up.
    pub failing: u64,
    /// The failing message with the lowest offset.
    pub first_failing: Option<FailingView<'a>>,
    /// What it keeps, if it is a stream.
    pub stream: Option<StreamView>,
    /// Where it reads, if it is a consumer group.
    pub group: Option<GroupView>,
}

/// What a stream keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamView {
    /// Its oldest message, or its end if it keeps none.
    pub first_offset: Offset,
    /// The offset that its next message gets.
    pub end_offset: Offset,
    /// The time of its oldest message; none if it keeps none.
    pub first_time: Option<WallTime>,
    /// The time of its newest message; none if it keeps none.
    pub last_time: Option<WallTime>,
    /// The bytes of the messages that it keeps.
    pub bytes: u64,
    /// How many consumer groups it has.
    pub groups: u64,
}

impl StreamView {
    /// How many messages it keeps.
    #[must_use]
    pub fn kept(&self) -> u64 {
        self.end_offset.0.saturating_sub(self.first_offset.0)
    }
}

/// Where a consumer group reads, and how far it is behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// Its stream.
    pub stream: QueueId,
    /// Its position: the first kept message that it has not granted yet, or the stream's end.
    pub next_offset: Offset,
    /// Its first message that is ready, leased or delayed; `next_offset` if there is none.
    pub oldest_pending_offset: Offset,
    /// How many messages are ready, leased or delayed.
    pub lag: u64,
    /// When the oldest pending message entered the stream, if there is one.
    pub oldest_pending_time: Option<WallTime>,
}

/// A busy key of a queue or group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyView {
    /// The key's hash.
    pub key: KeyHash,
    /// The message that it waits for.
    pub head: Offset,
    /// How many ready messages wait behind that one.
    pub waiting: u64,
    /// When the waiting message with the lowest offset was published, or when the head was parked if that is earlier.
    /// None if nothing waits or is parked.
    pub since: Option<WallTime>,
    /// Its head is parked.
    pub is_held: bool,
}

/// A message that fails again and again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailingView<'a> {
    /// Its place in the queue.
    pub offset: Offset,
    /// Its id.
    pub message_id: MessageId,
    /// See [`Failures::count`].
    pub count: u32,
    /// See [`Failures::kind`].
    pub kind: FailureKind,
    /// See [`Failures::reason`].
    pub reason: &'a str,
}

impl FailingView<'_> {
    /// Its failed deliveries, as an owned value.
    #[must_use]
    pub fn failures(&self) -> Failures {
        Failures {
            count: self.count,
            kind: self.kind,
            reason: self.reason.into(),
        }
    }
}

/// A message as a peek shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peeked {
    /// Its place in the queue.
    pub offset: Offset,
    /// Its id.
    pub message_id: MessageId,
    /// Where its body is.
    pub body: BodyRef,
    /// Where it is in its life.
    pub state: MessageState,
    /// How often it was granted.
    pub delivery_count: u32,
    /// Death history, oldest first; that of a parked message tells why it was parked.
    pub deaths: Vec<Death>,
    /// When it was published.
    pub published_at: WallTime,
    /// When a delayed message is ready, or a lease ends.
    pub due: Option<LeaseTime>,
    /// When it expires, if it is ready then.
    pub expires_at: Option<WallTime>,
    /// The job that sent it here; it is no longer a dead letter, unless it is parked. [`JobId::NONE`] if an operator moved it.
    pub redriven_by: Option<JobId>,
    /// Its failed deliveries, if any are recorded.
    pub failures: Option<Failures>,
}

/// The current state of a consumer's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionView {
    /// The session's id.
    pub session: SessionId,
    /// The queue that it consumes.
    pub queue: QueueId,
    /// The session's current or last owner.
    pub owner: Owner,
    /// False during its grace.
    pub connected: bool,
    /// Maximum number of unsettled deliveries.
    pub prefetch: u32,
    /// Maximum number of unsettled deliveries of one key.
    pub key_prefetch: u32,
    /// Unsettled deliveries.
    pub held: u64,
    /// Where its client connects from; none where that was not recorded.
    pub client: Option<SocketAddr>,
    /// The user to whom it belongs, who may have been deleted.
    pub user: UserId,
}

/// The current state of an exchange.
#[derive(Clone, Copy, Debug)]
pub struct ExchangeView<'a> {
    /// Its incarnation.
    pub id: ExchangeId,
    /// Its name.
    pub name: &'a str,
    /// How it chooses among its bindings.
    pub kind: ExchangeType,
    /// Name of the exchange that gets the messages that match no binding.
    pub alternate_exchange: Option<&'a str>,
    /// How many bindings it has.
    pub bindings: u64,
    /// Messages that were published to it and accepted, and reached no queue.
    pub unroutable: u64,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
}

/// Selects bindings of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BindingFilter<'a> {
    /// All bindings.
    All,
    /// The bindings of an exchange.
    Of(&'a str),
    /// The bindings that lead to a queue.
    ToQueue(&'a str),
    /// The bindings that lead to an exchange.
    ToExchange(&'a str),
}

/// A binding's place among all: its exchange, and its number there.
pub type BindingCursor = (ExchangeId, u64);

/// The current state of an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerView {
    /// Its newest epoch.
    pub epoch: u32,
    /// The last sequence stored, 0 at first.
    pub last_sequence: u64,
    /// The user to whom it belongs, who may have been deleted.
    pub user: UserId,
}

/// The current state of a named producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedProducer<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its id.
    pub id: ProducerId,
    /// Its newest epoch.
    pub epoch: u32,
    /// The last sequence stored, 0 at first.
    pub last_sequence: u64,
    /// When it was last used, rounded down to [`crate::data::limits::PRODUCER_USE_STEP_MS`].
    pub used_at: WallTime,
    /// The user to whom it belongs, who may have been deleted.
    pub user: UserId,
}

/// The number and size of live bodies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LiveBodies {
    /// Messages.
    pub messages: u64,
    /// Their bytes, as their publishers stated them.
    pub bytes: u64,
}

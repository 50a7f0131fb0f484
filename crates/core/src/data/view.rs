//! What readers of the state are shown: queues, messages, sessions, exchanges and producers.

use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::data::exchange::{ExchangeSettings, ExchangeType};
use crate::data::failure::{FailureKind, Failures};
use crate::data::history::Death;
use crate::data::id::{
    BodyRef, ExchangeId, JobId, KeyHash, LeaseTime, MessageId, Offset, Owner, ProducerId, QueueId,
    SessionId, UserId, WallTime,
};
use crate::data::partitions::Compacted;
use crate::data::places::End;
use crate::data::row::Counters;
use crate::data::session_mode::SessionMode;
use crate::data::settings::QueueSettings;

/// The lifecycle state of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessageState {
    /// Available for delivery.
    Ready,
    /// Waiting for a delay to end.
    Delayed,
    /// Leased.
    InFlight,
    /// Given up, but still stored in its queue.
    Parked,
    /// Retained in a stream, and viewed directly rather than through a consumer group.
    Kept,
}

/// The current state of a work queue, a stream or a consumer group. A stream has no messages that are ready, in flight or parked.
#[derive(Clone, Copy, Debug)]
pub struct QueueView<'a> {
    /// The queue's id, which is never reused.
    pub id: QueueId,
    /// The revision of its own settings; starts at 1 and grows with each change.
    pub revision: u64,
    /// Its namespace.
    pub namespace: &'a str,
    /// The queue's name; for a consumer group, the stream and group names joined by `join_group`.
    pub name: &'a str,
    /// The settings in effect.
    pub settings: &'a QueueSettings,
    /// The settings that were declared or updated. Without a policy they are those in effect.
    pub own_settings: &'a QueueSettings,
    /// The name of the policy that it follows.
    pub policy: Option<&'a str>,
    /// The queue's original settings, once they have been changed, and those of later declarations: see [`crate::Command::NoteDeclaration`].
    pub declarations: &'a [QueueSettings],
    /// Counts of the messages that entered and left.
    pub counters: Counters,
    /// Messages ready.
    pub ready: u64,
    /// Ready messages that wait for an earlier message of their key. A group counts only those that its position has passed.
    pub waiting_for_key: u64,
    /// The number of keys that have pending messages.
    pub keys: u64,
    /// The number of keys that are blocked by a parked message.
    pub held_keys: u64,
    /// Messages delayed.
    pub delayed: u64,
    /// Messages leased.
    pub in_flight: u64,
    /// The number of parked messages. Any value above 0 needs an operator's attention.
    pub parked: u64,
    /// Total bytes of the queue's messages, with sizes averaged per publish. A stream counts retained and delayed messages; a group has 0.
    pub bytes: u64,
    /// The number of sessions that are not passive, including disconnected ones in their grace period.
    pub consumers: u64,
    /// The session that gets messages, in a queue with a single active consumer.
    pub active: Option<SessionId>,
    /// Offset that the next message gets. Of a stream and of its groups: the readable end of the stream.
    pub next_offset: Offset,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
    /// When the first ready message in the queue was published, whatever its priority.
    pub oldest_ready: Option<WallTime>,
    /// Whether a `Receive` would get ready messages. False if the queue is paused, rate-limited, seeking or reserved for a single active
    /// consumer, or if all ready messages wait behind earlier messages of their keys.
    pub receivable: bool,
    /// Whether the queue belongs to one consumer, and is deleted when that consumer's session ends.
    pub exclusive: bool,
    /// The session that owns an exclusive queue. It may have ended, if the queue is being deleted.
    pub owner: Option<SessionId>,
    /// When the queue will be deleted unless it is used first.
    pub unused_at: Option<LeaseTime>,
    /// When its owner or its last consumer left, if it is to be deleted for that.
    pub abandoned_at: Option<LeaseTime>,
    /// The end at which it is filled, if it is a list.
    pub entrance: Option<End>,
    /// Whether `unused_at` was set by an `Expire`, so that no use moves it.
    pub expires: bool,
    /// Deduplication ids that it remembers.
    pub deduplication_ids: u64,
    /// The number of messages that have failed at least twice in this queue and have not been given up.
    pub failing: u64,
    /// The failing message with the lowest offset.
    pub first_failing: Option<FailingView<'a>>,
    /// A summary of the retained messages, if the queue is a stream.
    pub stream: Option<StreamView>,
    /// The read position and lag, if the queue is a consumer group.
    pub group: Option<GroupView>,
}

/// A summary of the messages that a stream retains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamView {
    /// The first offset that is not cut. That may be in a gap.
    pub first_offset: Offset,
    /// Its readable end: the offset that its next message gets, unless a transaction holds readers back.
    pub end_offset: Offset,
    /// The time of its oldest message; none if it keeps none.
    pub first_time: Option<WallTime>,
    /// The time of its newest message; none if it keeps none.
    pub last_time: Option<WallTime>,
    /// The bytes of the messages that it keeps.
    pub bytes: u64,
    /// How many offsets between its first and its end are gaps, or those of deleted messages.
    pub deleted: u64,
    /// How many messages wait behind `end_offset` for the end of a transaction. Its times and its bytes include them.
    pub held_back: u64,
    /// When the first of them arrived.
    pub held_since: Option<WallTime>,
    /// How many records were ever removed because their transactions were aborted.
    pub aborted: u64,
    /// How far it is compacted.
    pub compacted: Compacted,
    /// How many consumer groups it has.
    pub groups: u64,
}

impl StreamView {
    /// How many messages its readers can get.
    #[must_use]
    pub fn kept(&self) -> u64 {
        (self.end_offset.0.saturating_sub(self.first_offset.0)).saturating_sub(self.deleted)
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
    /// Whether its consumers commit positions instead of leasing: see [`crate::command::CommitPositions`].
    pub has_positions: bool,
}

/// A key that has pending messages in a queue or consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyView {
    /// The key's hash.
    pub key: KeyHash,
    /// The offset of the key's first message, which its later messages wait for.
    pub head: Offset,
    /// How many ready messages wait behind `head`.
    pub waiting: u64,
    /// When the waiting message with the lowest offset was published, or when the head was parked if that is earlier.
    /// None if nothing waits or is parked.
    pub since: Option<WallTime>,
    /// Whether the key is blocked because its first message is parked.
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
    /// The message's lifecycle state.
    pub state: MessageState,
    /// How often it was granted.
    pub delivery_count: u32,
    /// Death history, oldest first; that of a parked message tells why it was parked.
    pub deaths: Vec<Death>,
    /// When it was published.
    pub published_at: WallTime,
    /// When a delayed message is ready, or a lease ends.
    pub due: Option<LeaseTime>,
    /// When the message's time to live ends. A message expires only while it is ready.
    pub expires_at: Option<WallTime>,
    /// The job that redrove the message here, or [`JobId::NONE`] for an operator. If set, the message is a dead letter only if it is parked.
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
    /// False while the session is disconnected and in its grace period.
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
    /// How the session differs from an ordinary consumer.
    pub mode: SessionMode,
}

/// The current state of an exchange.
#[derive(Clone, Copy, Debug)]
pub struct ExchangeView<'a> {
    /// The exchange's id, which is never reused.
    pub id: ExchangeId,
    /// Its name.
    pub name: &'a str,
    /// How it chooses among its bindings.
    pub kind: ExchangeType,
    /// Name of the exchange that gets the messages that match no binding.
    pub alternate_exchange: Option<&'a str>,
    /// See [`crate::ExchangeSettings::auto_delete`].
    pub auto_delete: bool,
    /// See [`crate::ExchangeSettings::rabbitmq_rules`].
    pub rabbitmq_rules: bool,
    /// How many bindings it has.
    pub bindings: u64,
    /// Whether one of them has a filter.
    pub has_filters: bool,
    /// Messages that were published to it and accepted, and reached no queue.
    pub unroutable: u64,
    /// When it was created; none where that was not recorded.
    pub created_at: Option<WallTime>,
}

impl ExchangeView<'_> {
    /// The exchange's settings.
    #[must_use]
    pub fn settings(&self) -> ExchangeSettings {
        ExchangeSettings {
            kind: self.kind,
            alternate_exchange: self.alternate_exchange.map(Into::into),
            auto_delete: self.auto_delete,
            rabbitmq_rules: self.rabbitmq_rules,
        }
    }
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

/// A position in the list of all bindings, as (exchange, binding number within the exchange).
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

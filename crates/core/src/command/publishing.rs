//! Commands of producers.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::MessageAt;
use crate::data::id::{DeduplicationHash, KeyHash, MessageId, ProducerId, UserId, WallTime};
use crate::data::limits::DELAY_MS_MAX;

/// Opens a producer. Without a name, or with a name that is new in the namespace, this creates the producer `fresh_id` at epoch 1.
/// A known name keeps its id and gets the next epoch, which fences the older one. Fails with `TooMany` at the limit on producers
/// (resting ones, see below, do not count), and at the separate limit on names. Answer: `Producer`.
///
/// A command whose `fresh_id` is already a producer's id is a retry. It gets the original answer, with the current last sequence, or
/// `InvalidField` if that producer has another name or namespace. A `fresh_id` that already opened an epoch of a named producer gets that
/// epoch again, without raising it. The last [`crate::data::limits::PRODUCER_OPENERS_MAX`] such ids are remembered.
///
/// A producer that was not used for [`crate::data::limits::PRODUCER_IDLE_MS`] of wall time is forgotten. From version 2 on a named producer
/// *rests* instead. It keeps only its epoch, its last sequence and *landmarks*: the digests of its first and its last
/// [`crate::data::limits::PRODUCER_LANDMARKS`] messages. It resumes when it is used again.
///
/// A producer belongs to the user who opened its newest epoch. Opening another user's name fails with `ProducerOfOtherUser`, unless that user
/// is deleted or `anonymous`, or `may_take_over` is set. This is checked directly after the namespace, before `expected`. A retry never
/// changes the owner. Without a name, a `fresh_id` that is another user's producer is rejected with `InvalidField`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenProducer {
    /// The producer's namespace; must exist.
    pub namespace: String,
    /// The producer's name, if it has one.
    pub name: Option<String>,
    /// A random id from the node that received the request. It becomes a new producer's id, and identifies retries.
    pub fresh_id: ProducerId,
    /// Requires the name to be new, or to be already used. Without a name this is rejected with `InvalidField`. A retry skips the check.
    /// Ignored in state version 1.
    pub expected: Option<ProducerPast>,
    /// The calling user. The state machine does not look it up. Before version 3 nodes send only `anonymous`.
    pub user: UserId,
    /// Whether the user may take over a producer name that belongs to another user.
    pub may_take_over: bool,
}

/// The caller's expectation of whether messages were ever stored under a producer name. An unknown name counts as having none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerPast {
    /// Expects that no message was stored. Otherwise opening fails with `ProducerExists`.
    New,
    /// Expects that messages were stored. Otherwise opening fails with `ProducerNotFound`.
    Known,
}

/// Deletes a named producer. Later uses of its id get `UnknownProducer`, and its name counts as new again.
/// Fails with `NamespaceNotFound` or `ProducerNotFound`. Answer: `Done`. Requires state version 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteProducer {
    /// The producer's namespace.
    pub namespace: String,
    /// The producer's name.
    pub name: String,
}

/// Stores messages. Each message first passes the idempotent producer's check (see [`ProducerSequence`]), and is then routed. On the
/// default exchange the routing key must name a queue of the namespace, else `Unroutable`. The exception is a message without `mandatory`
/// whose routing key is empty (in version 1: any key). It is accepted, gets an id, is counted as unroutable, and is dropped. On any other
/// exchange (`ExchangeNotFound` if it is missing) a message goes to each queue that its bindings lead to, once. A message that reaches no
/// queue is `Unroutable` if `mandatory` is set; otherwise it is accepted and counted as unroutable. All copies have one id and one body.
/// The messages of one publish may pass [`crate::data::limits::ROUTE_HOPS_MAX`] exchanges and queues in total, counting every visit. The
/// messages of a run count as one, unless a headers exchange inspected them. A message that exceeds this budget is refused with
/// `TooManyCopies`, and so are all later ones that go to an exchange.
///
/// With `atomic`, one refused message fails the whole publish, and the answer names each refused message; duplicates count as accepted;
/// valid messages get `BatchRefused`. An unroutable message does not put the later ones out of sequence. Without `atomic` each message
/// succeeds or fails independently. A refused message consumes no sequence and no id. Answer: `Published`. Zero or too many messages:
/// `InvalidField`. No namespace: `NamespaceNotFound`. A publish of which anything is accepted counts as use of its producer.
///
/// From version 2 on, a message that would make one of its queues hold more than its limit, counting the earlier accepted messages, is
/// refused for all its queues: `QueueFull`. A queue that evicts old messages instead refuses only in two cases: the message has a delay and
/// nothing is ready that could be evicted; or the queue dead-letters its overflow, and its parked messages have reached its limit. The
/// quota of the namespace is checked together with these limits: see [`super::SetQuota`].
///
/// # Keys and deduplication ids
///
/// Before version 3 `keys` and `deduplication_ids` are ignored. `deduplication_ids` is also ignored if `takes` is set. The messages of a
/// run in which any has a key or an id are checked one by one, as if the earlier accepted ones were stored. These checks follow those of
/// sequence and routing, in order:
///
/// 1. The messages of such runs may together be routed to [`crate::data::limits::ROUTE_HOPS_MAX`] queues. One that would exceed that is
///    `TooManyCopies`; any other message uses up its share of that budget, even if a later check refuses it.
/// 2. The queues that already know the message's deduplication id are left out. If it reached queues and all are left out, the message is
///    accepted as `duplicate` with `queues` 0 and the lowest message id that they remember for it. It takes no new id. It uses up its
///    sequence, which is remembered with that id.
/// 3. Each remaining queue will remember the message's deduplication id, if it has one. `TooManyDeduplicationIds` if the namespace would
///    have more than its [limit](crate::Quota::max_deduplication_ids), or else at [`crate::Cap::DeduplicationIds`]. The namespace's limit
///    has a reserve like a cap. For that, a message holds the ids of all its remaining queues, and those that its command has added so far.
/// 4. `TooManyKeys` for the first work queue that does not have its key, and has [`crate::data::limits::KEYS_MAX`] or more keys. This check
///    is skipped with `takes`. A delayed message is refused in the same way, but does not add its key.
/// 5. Capacity. Consecutive messages of a run that are stored in the same queues form a *piece*, unless a headers exchange looked at them.
///    A piece of `n` messages has `n / count` of the run's bytes, rounded down, and a message needs capacity for what it adds to its piece.
///
/// An accepted message is counted as `deduplicated` in each queue that was left out. On the default exchange it also resets that queue's
/// idle expiry.
///
/// A queue that stores a message remembers its id as the queue's settings say at that time:
///
/// * [`crate::Deduplication::Window`]: until the lease time of now plus the window, whatever becomes of the message. Each entry, when its
///   clocks have moved, forgets the ids whose window has ended: up to [`crate::data::limits::FORGOTTEN_IDS_PER_ENTRY_MAX`], by their time,
///   queue and message id. An id counts in every way until it is forgotten. An entry is due at once while such ids are left, and else at
///   the earliest of these times, rounded up to a multiple of [`crate::data::limits::DEDUPLICATION_TICK_MS`]. From version 4 on,
///   `CancelDelayed`, a deletion by `RemoveMessages` and `PurgeQueue` end the window of each message that they remove, unless it has its
///   offset in a stream.
/// * [`crate::Deduplication::UntilDone`]: until the message is parked or leaves its place in the queue, in whatever way.
///
/// A queue's ids are deleted with the queue. Dead letters and moved messages are not deduplicated, and their ids are not remembered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// Namespace of producer and queues.
    pub namespace: String,
    /// The idempotent producer, or none.
    pub producer: Option<ProducerSequence>,
    /// Whether one refused message makes the whole publish fail.
    pub atomic: bool,
    /// The messages, grouped into runs of consecutive messages with the same routing.
    pub runs: Vec<PublishRun>,
    /// An existing message that this publish replaces: it is removed when the new messages are stored. It is looked up before anything else.
    /// Allowed only with `atomic` and without a producer. Requires state version 2.
    ///
    /// A publish *corrects* a consumer group's dead letter, for that group alone, if it is a single message on the default exchange whose routing
    /// key is the group's full name. The letter must be parked in the group, else `DeadLetterNotFound`. `InvalidField` is returned, in this
    /// order, if the key differs from the letter's, any timing is set, the letter has expired, or the group is mid-seek.
    /// The correction gets a new id, and becomes ready with the letter's offset, publish time and position within its key. It has no deliveries,
    /// failures or history in this group, and no counter changes. A seek to that offset or an earlier one restores the stream's original message.
    /// From version 4 on, a correction that leaves the group as a dead letter can be sent back: a letter counts as a correction if it has the
    /// time and key of the stream's message, and a higher id.
    ///
    /// From version 4 on, the letter may also be in another queue, if it is not parked there and the group was the last to dead-letter it.
    /// It counts as `moved` in that queue, and as `redriven_in` in the group. If a redrive could not return the letter to the group, the
    /// publish fails first with `InvalidField` for `routing_key`.
    pub takes: Option<Taken>,
    /// An idempotency key, remembered for [`crate::data::limits::REQUEST_MEMORY_MS`] of wall time after the publish was stored. From version 3
    /// on, that period restarts if wall time jumps by more than [`crate::data::limits::OUTAGE_MS`]. Allowed only with `atomic`, without a
    /// producer and without `takes`, else `InvalidField`. A retry gets the original answer, marked `duplicate`, before its messages are
    /// checked; it fails with `RequestReused` if its digest differs. A refused publish is not remembered. Fails with `TooMany` at the limit on
    /// remembered requests. Requires state version 2.
    pub request: Option<PublishRequest>,
    /// The key of each message; empty if no message has one. Any other length is rejected with `InvalidField`, after all other field checks.
    pub keys: Vec<Option<KeyHash>>,
    /// The deduplication id of each message; empty if no message has one. The length is checked as for `keys`.
    pub deduplication_ids: Vec<Option<DeduplicationHash>>,
    /// The publishing user, for [status records](super::statuses). The state machine does not look it up.
    pub publisher: UserId,
}

impl Publish {
    /// The key of a message, if it has one.
    #[must_use]
    pub fn key(&self, item: u32) -> Option<KeyHash> {
        self.keys.get(item as usize).copied().flatten()
    }
}

/// The existing message that a publish replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// A dead letter. The publish fails with `DeadLetterNotFound` if the letter is gone or is leased.
    Letter(MessageAt),
    /// Any message that is ready, delayed or parked, else `MessageNotFound`. A queue that is over a limit still accepts the replacement,
    /// unless that takes it further over the limit. From version 3 on.
    Message(MessageAt),
}

impl Taken {
    /// The queue, offset and id of the replaced message.
    #[must_use]
    pub fn at(self) -> MessageAt {
        match self {
            Self::Letter(at) | Self::Message(at) => at,
        }
    }
}

/// The identity of a publish, by which a retry is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublishRequest {
    /// A 128-bit hash of the namespace and the client's request id.
    pub id: u128,
    /// A digest of all messages of the publish.
    pub digest: u64,
}

/// The sequence numbers of an idempotent producer's publish: message `k` has sequence `first_sequence + k`
/// and digest `digests[k]` (there must be one digest per message, else `InvalidField`).
///
/// A new epoch continues the sequence of the old one. Each message is checked as follows, in order:
///
/// * The namespace has no such producer: `UnknownProducer`. That applies even to sequence 1, since only `OpenProducer` creates ids.
/// * The epoch is outdated: `ProducerFenced`, even if another user has taken over the name.
/// * The producer belongs to another user: `UnknownProducer`.
/// * The epoch was never opened, or the sequence is 0: `InvalidField`.
/// * The next sequence is accepted. A gap is `OutOfSequence`.
/// * A remembered sequence is a duplicate with the original message id, or `SequenceReused` if the digest differs.
/// * A forgotten sequence is a duplicate with id 0, or `SequenceReused` if its digest was kept (as a *landmark*) and differs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerSequence {
    /// The producer.
    pub id: ProducerId,
    /// The epoch that the producer was opened with.
    pub epoch: u32,
    /// Sequence of the first message, from 1.
    pub first_sequence: u64,
    /// Digest of each message: its routing, headers, properties and body.
    pub digests: Vec<u64>,
    /// The digests by version 1's algorithm; empty if they all equal `digests`. A node that has not yet seen the upgrade to version 2 puts the
    /// version 2 digests here instead. A message is a duplicate if either digest matches. Ignored in state version 1.
    pub former_digests: Vec<u64>,
    /// The publishing user. Before version 3 nodes send only `anonymous`.
    pub user: UserId,
}

/// Neighbouring messages with the same routing, priority and timing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublishRun {
    /// The exchange; empty is the default one.
    pub exchange: String,
    /// Routing key: on the default exchange the queue's name.
    pub routing_key: String,
    /// The messages' priority, 0..=[`crate::data::limits::PRIORITY_MAX`], else `InvalidField`. Higher priorities are delivered first.
    /// A message keeps its priority when it moves to another queue.
    pub priority: u8,
    /// How many messages, at least 1.
    pub count: u32,
    /// The total stored size of the messages, for the byte counters.
    pub bytes: u64,
    /// Whether to refuse messages that reach no queue.
    pub mandatory: bool,
    /// The messages' delay and time to live. Requires state version 2.
    pub timing: Timing,
    /// Other rules for routing and capacity. Before state version 5 they must be the default, else `InvalidField`.
    pub options: RunOptions,
}

/// What the messages of a run may do differently. `InvalidField` for these comes after that for `timing`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunOptions {
    /// Further routing keys, and a delay before routing.
    pub routing: Option<Box<ExtraRouting>>,
    /// A message that fits some of its queues is stored in those. The answer has it twice: as accepted, and as refused with `QueueFull` for one
    /// of the full queues. That refusal fails no atomic publish, and a transaction's answer leaves it out.
    ///
    /// Each time a further queue is full, the remaining ones count towards the budget of the first check under "Keys and deduplication ids".
    pub skips_full_queues: bool,
    /// Once the quota has refused a message of the publish, it refuses these for the same reason, so that none overtakes that one.
    pub stops_at_quota: bool,
    /// How far the messages may exceed the quota.
    pub allowance: Allowance,
    /// The size of each message's body. In a work queue with `rabbitmq_rules`, the queue's limits count this instead of the stored size.
    /// That stays so while the message moves between such queues. Quotas and counters have the stored size.
    pub body_bytes: Option<u32>,
}

/// The part of a quota's [allowance](super::SetQuota#bytes) that a message may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Allowance {
    /// None.
    #[default]
    None,
    /// Half, if each queue that stores the message is exclusive or has `auto_delete`. Workers find each other through such queues.
    HalfIfTemporary,
    /// Half, if each queue that stores the message is a compacted stream. It is for tombstones, which make room.
    HalfIfCompacted,
    /// Half, rounded down.
    Half,
    /// All of it.
    Whole,
}

/// What routes a message beside its exchange, its routing key and its headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtraRouting {
    /// The message also goes where each of these keys leads, once to each queue. Each passes the exchanges anew, and so counts towards the
    /// budget of hops. Up to [`crate::data::limits::EXTRA_ROUTES_MAX`].
    pub more_keys: Vec<String>,
    /// The exchanges that route the message only after `delay_ms`; up to [`crate::data::limits::EXTRA_ROUTES_MAX`]. A message that
    /// reaches one goes to its [delay queue](delay_queue_of) instead. If that is no work queue, the message is refused with `QueueNotFound`.
    pub delayed_by: Vec<String>,
    /// How long the message waits in a delay queue, whatever its `timing` says; up to [`crate::data::limits::DELAY_MS_MAX`] ms.
    pub delay_ms: u64,
}

/// How the name of a delay queue begins.
pub const DELAY_QUEUE_PREFIX: &str = "amq.delayed.";

/// The name of the queue in which messages wait until `exchange` routes them. It is an ordinary work queue, whose messages expire as soon
/// as they are ready, and whose dead-letter target is that exchange. [`super::ForwardDeadLetters`] says how they leave it.
#[must_use]
pub fn delay_queue_of(exchange: &str) -> String {
    [DELAY_QUEUE_PREFIX, exchange].concat()
}

impl RunOptions {
    /// The default, for constants.
    pub const NONE: Self = Self {
        routing: None,
        skips_full_queues: false,
        stops_at_quota: false,
        allowance: Allowance::None,
        body_bytes: None,
    };
}

/// When messages become ready and when they expire, in wall time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// The time to live, counted from when the messages first become ready: 1..=[`crate::data::limits::TTL_MS_MAX`] ms.
    /// From version 4 on it may reach [`crate::data::limits::LONG_TTL_MS_MAX`]: it must "be 1 ms to 100 years".
    /// The queue's TTL applies instead if it is shorter, or if this is `None`.
    pub ttl_ms: Option<u64>,
    /// The delay from the commit until the messages become ready, up to [`crate::data::limits::DELAY_MS_MAX`] ms. With 0 and no
    /// `deliver_at`, each queue's [`crate::QueueSettings::delivery_delay_ms`] applies.
    pub delay_ms: u64,
    /// When the messages become ready, capped at the maximum delay. A time in the past means at once. Cannot be combined with `delay_ms`.
    pub deliver_at: Option<WallTime>,
}

/// Removes messages that were published with a delay and are not ready yet. Answer: `Cancelled`. Fails with `QueueNotFound`, or with
/// `InvalidField` for zero messages or more than [`crate::data::limits::CANCELLED_PER_COMMAND_MAX`]. Without `queue`, the whole namespace is
/// searched. That fails with `InvalidField` for more than [`crate::data::limits::CANCELLED_ANYWHERE_MAX`] messages, or if more than
/// [`crate::data::limits::CANCEL_QUEUES_MAX`] queues have delayed messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CancelDelayed {
    /// The namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: Option<String>,
    /// The messages to cancel.
    pub messages: Vec<MessageId>,
}

impl Timing {
    /// When messages committed at `now` become ready, apart from a queue's delay; `None` means immediately.
    pub(crate) fn ready_at(&self, now: WallTime) -> Option<WallTime> {
        let asked = self.deliver_at;
        let at = asked.unwrap_or_else(|| now.plus_ms(self.delay_ms));
        let at = at.min(now.plus_ms(DELAY_MS_MAX));
        (at > now).then_some(at)
    }
}

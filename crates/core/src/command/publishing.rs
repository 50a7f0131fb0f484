//! Commands of producers.

use alloc::string::String;
use alloc::vec::Vec;

use crate::command::MessageAt;
use crate::data::id::{DeduplicationHash, KeyHash, MessageId, ProducerId, UserId, WallTime};
use crate::data::limits::DELAY_MS_MAX;

/// Opens a producer. Without a name: a new producer `fresh_id` at epoch 1. With a name that is
/// known in the namespace: the same id, epoch + 1, which fences the older one; with a name that is
/// not: as a new one. `TooMany` at the cap on producers (resting ones do not count), and at the separate cap on names.
/// Asking again with a `fresh_id` that is
/// already a producer's answers as the first time (a retry), with the last sequence as it is now;
/// if that producer has another name or namespace: `InvalidField`. A `fresh_id` that already
/// *opened* an epoch of a named producer answers with that epoch again and raises nothing; the
/// last [`crate::data::limits::PRODUCER_OPENERS_MAX`] are known. Answer: `Producer`.
///
/// A producer that was not used for [`crate::data::limits::PRODUCER_IDLE_MS`] of wall time is forgotten. From version 2 on a named producer
/// *rests* instead. It keeps only its epoch, its last sequence and *landmarks*: the digests of its first and its last
/// [`crate::data::limits::PRODUCER_LANDMARKS`] messages. It goes on when it is used again.
///
/// A producer belongs to the user who opened its newest epoch. A known name is `ProducerOfOtherUser` if its owner is another user, who still exists and
/// is not `anonymous`, unless `may_take_over` is set. That is checked directly after the namespace, before `expected`. Asking again changes no owner.
/// Without a name, a `fresh_id` that is the producer of another user is `InvalidField`, as that of another namespace is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenProducer {
    /// The producer's namespace; must exist.
    pub namespace: String,
    /// Its name, or none.
    pub name: Option<String>,
    /// Random, from the node that took the request.
    pub fresh_id: ProducerId,
    /// A precondition for opening; only with a name, else `InvalidField`. A retry gets the first answer regardless.
    /// Not known to version 1.
    pub expected: Option<ProducerPast>,
    /// The calling user. The state machine does not look it up. Before version 3 nodes send only `anonymous`.
    pub user: UserId,
    /// The user may take the name from another one.
    pub may_take_over: bool,
}

/// Whether messages were stored under a producer's name. A name that is not known has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProducerPast {
    /// No message was stored, else `ProducerExists`.
    New,
    /// Messages were stored, else `ProducerNotFound`.
    Known,
}

/// Forgets a producer and its name: later uses get `UnknownProducer`, and the name is new. `NamespaceNotFound`; `ProducerNotFound`.
/// Answer: `Done`. From version 2 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteProducer {
    /// The producer's namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// Stores messages. Per message, in this order: an idempotent producer's check (see
/// [`ProducerSequence`]), then routing. On the default exchange: key = name of a queue of the
/// namespace, else `Unroutable`. Only an empty key without `mandatory` (in version 1: any) is
/// accepted, counted as unroutable, gets an id, and is kept nowhere. On another exchange (`ExchangeNotFound`) a message goes to
/// each queue that its bindings lead to, once; what reaches none is `Unroutable` with `mandatory`, else accepted and counted so.
/// All copies have one id and one body. The messages of one publish may pass [`crate::data::limits::ROUTE_HOPS_MAX`] exchanges and queues, each
/// as often as something leads there, where those of a run count once unless a headers exchange looked at them. One that has no hops left
/// is `TooManyCopies`, and so are all behind it that go to an exchange.
///
/// `atomic`: one refusal refuses all, and the answer names each refused message; duplicates count as accepted; valid messages get
/// `BatchRefused`. An unroutable message does not put the later ones out of sequence. Without `atomic` each message stands alone. A refused
/// message consumes no sequence and no id. Answer: `Published`. Zero or too many messages: `InvalidField`. No namespace:
/// `NamespaceNotFound`. A publish of which anything is accepted counts as use of its producer.
///
/// From version 2 on, a message that would make one of its queues hold more than its limit, with all before it that are accepted, is refused in all
/// of them: `QueueFull`. A queue that gives up old messages instead refuses only in two cases: the message has a delay and nothing is
/// ready that could be given up; or the queue dead-letters its overflow, and its parked messages have reached its limit.
/// The quota of the namespace is judged with these limits: see [`super::SetQuota`].
///
/// # Keys and deduplication ids
///
/// Before version 3 both lists are ignored. So is `deduplication_ids` with `takes`. The messages of a run in which any has a key or an
/// id are judged one by one, each as if those before it that are accepted were stored. After its sequence and its routing, in this order:
///
/// 1. The messages of such runs may together be routed to [`crate::data::limits::ROUTE_HOPS_MAX`] queues. One that would exceed that is
///    `TooManyCopies`; any other uses up its part, whatever becomes of it.
/// 2. The queues that remember its id are left out. If that leaves none, and there were any, it is accepted as `duplicate` with `queues` 0
///    and the lowest message id that they remember for it. It takes no new id. It uses up its sequence, which is remembered with that id.
/// 3. With an id, each queue that is left will remember one more. `TooManyDeduplicationIds` if the namespace would have more than
///    [`crate::data::limits::NAMESPACE_DEDUPLICATION_IDS_MAX`], or else the cluster more than [`crate::data::limits::DEDUPLICATION_IDS_MAX`].
/// 4. `TooManyKeys` for the first work queue that does not have its key, and has [`crate::data::limits::KEYS_MAX`] or more. Never with `takes`.
///    A delayed message is refused so, too, but does not add its key.
/// 5. Capacity. Neighbours of a run that are stored in the same queues stay a *piece*, unless a headers exchange looked at them. A piece of
///    `n` has `n / count` of the run's bytes, rounded down, and a message needs capacity for what it adds to its piece.
///
/// An accepted message is counted as `deduplicated` in each queue that was left out. On the default exchange it is a use of that queue.
///
/// A queue that stores a message remembers its id as the queue's settings say at that time:
///
/// * [`crate::Deduplication::Window`]: until the lease time of now plus the window, whatever becomes of the message. Each entry, when its
///   clocks have moved, forgets the ids whose time has come: up to [`crate::data::limits::FORGOTTEN_IDS_PER_ENTRY_MAX`], by their time, queue
///   and message id. An id counts in every way until it is forgotten. An entry is due at once while such ids are left, and else at the
///   earliest of these times, rounded up to a multiple of [`crate::data::limits::DEDUPLICATION_TICK_MS`].
///   From version 4 on, `CancelDelayed`, a deletion by `RemoveMessages` and `PurgeQueue` end the window of each message that they remove,
///   unless it has its offset in a stream.
/// * [`crate::Deduplication::UntilDone`]: until the message is parked or leaves its place in the queue, in whatever way.
///
/// The ids of a queue go when the queue does. Dead letters and moved messages are not looked up, and nothing is remembered of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// Namespace of producer and queues.
    pub namespace: String,
    /// The idempotent producer, or none.
    pub producer: Option<ProducerSequence>,
    /// All or nothing.
    pub atomic: bool,
    /// The messages, neighbours with the same routing together.
    pub runs: Vec<PublishRun>,
    /// A message that is gone when the messages are stored: they take its place. It is looked for before anything else. Only together with `atomic`
    /// and without a producer. Not known to version 1.
    ///
    /// A single message on the default exchange whose routing key is the joined name of the letter's own group *corrects* the letter, for that
    /// group alone. The letter must be parked there, else `DeadLetterNotFound`. These are `InvalidField`, in this order: another key than the
    /// letter's, any timing, a letter that has expired, a seek that is not finished. The message gets an id, and is ready under the letter's
    /// offset, with its time and its place in its key. It has no deliveries, failures or history of this group, and no counter changes. A
    /// seek to it or before it brings the stream's message back. If it leaves the group as a dead letter, it can be sent back
    /// from version 4 on: a letter with the time and the key of the stream's message, and a higher id, counts as its correction.
    ///
    /// From version 4 on the letter may also be in another queue, if it is not parked there and that group gave it up last. It counts as `moved`
    /// there, and as `redriven_in` in the group. First, `routing_key` is `InvalidField` if a redrive would not bring it back.
    pub takes: Option<Taken>,
    /// Lets a retry be recognised for [`crate::data::limits::REQUEST_MEMORY_MS`] of wall time after the publish was stored. If wall time
    /// leaps by more than [`crate::data::limits::OUTAGE_MS`], that period restarts for known requests (version 3). Only with `atomic`,
    /// without a producer and without `takes`, else `InvalidField`. A retry gets the first answer, as `duplicate`, before its messages
    /// are looked at; with another digest: `RequestReused`. A refused publish is not remembered. At the cap on remembered requests:
    /// `TooMany`. Not known to version 1.
    pub request: Option<PublishRequest>,
    /// The key of each message; or empty, if none has one. Another length is `InvalidField`, after all other fields.
    pub keys: Vec<Option<KeyHash>>,
    /// The deduplication id of each message; or empty, as with `keys`.
    pub deduplication_ids: Vec<Option<DeduplicationHash>>,
}

impl Publish {
    /// The key of a message, if it has one.
    #[must_use]
    pub fn key(&self, item: u32) -> Option<KeyHash> {
        self.keys.get(item as usize).copied().flatten()
    }
}

/// The message whose place a publish takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// A dead letter. If it is not there any more, or somebody holds it: `DeadLetterNotFound`.
    Letter(MessageAt),
    /// Any message that is ready, delayed or parked, else `MessageNotFound`. A queue that is over a limit still accepts the replacement,
    /// unless that takes it further over the limit. From version 3 on.
    Message(MessageAt),
}

impl Taken {
    /// The place of the message.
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
    /// A hash of the namespace and the client's id, of 128 bits.
    pub id: u128,
    /// Digest of all its messages.
    pub digest: u64,
}

/// An idempotent producer's claim: message `k` of the publish has sequence `first_sequence + k`
/// and digest `digests[k]` (as many digests as messages, else `InvalidField`).
///
/// The checks for each message, in order. A new epoch continues the sequence of the old one.
///
/// * The namespace has no such producer: `UnknownProducer`. That holds for sequence 1, too, since only `OpenProducer` hands out ids.
/// * An older epoch: `ProducerFenced`, also for a user who has lost the name.
/// * The producer of another user: `UnknownProducer`.
/// * An epoch that was never opened, or sequence 0: `InvalidField`.
/// * The next sequence is accepted. A gap is `OutOfSequence`.
/// * A remembered sequence is a duplicate with its first id, or `SequenceReused` if the digest differs.
/// * A forgotten sequence is a duplicate with id 0, or `SequenceReused` if it is a landmark with another digest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerSequence {
    /// The producer.
    pub id: ProducerId,
    /// The epoch that it was opened with.
    pub epoch: u32,
    /// Sequence of the first message, from 1.
    pub first_sequence: u64,
    /// Digest of each message: its routing, headers, properties and body.
    pub digests: Vec<u64>,
    /// The digests as version 1 computed them, if any differs, else empty; a node that has not heard of version 2 yet puts those of
    /// version 2 here. A message is a repeat if either digest matches. Not known to version 1.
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
    /// 0..=[`crate::data::limits::PRIORITY_MAX`], higher is granted first. Out of bounds: `InvalidField`. A message keeps it wherever it
    /// goes.
    pub priority: u8,
    /// How many messages, at least 1.
    pub count: u32,
    /// Their stored bytes together, for the counters.
    pub bytes: u64,
    /// Refuse what reaches no queue.
    pub mandatory: bool,
    /// When they are ready, and for how long. Not known to version 1.
    pub timing: Timing,
}

/// When messages are ready, and for how long, by wall time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// The time to live, from when the messages are first ready, 1..=[`crate::data::limits::TTL_MS_MAX`] ms, unless their queue's TTL is
    /// shorter; `None` = as the queue says.
    pub ttl_ms: Option<u64>,
    /// The delay from their commit until they are ready, up to [`crate::data::limits::DELAY_MS_MAX`] ms.
    pub delay_ms: u64,
    /// When they are ready; at once if that is past, and at the latest after the maximum delay. Not together with a delay.
    pub deliver_at: Option<WallTime>,
}

/// Removes messages that were published with a delay and still wait for their time. Without a queue all of the namespace are searched; `InvalidField` if
/// more than [`crate::data::limits::CANCEL_QUEUES_MAX`] have such messages, or for over [`crate::data::limits::CANCELLED_ANYWHERE_MAX`] messages. None or over
/// [`crate::data::limits::CANCELLED_PER_COMMAND_MAX`]: `InvalidField`. `QueueNotFound`. Answer: `Cancelled`.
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
    /// When messages committed now become ready; none: at once.
    pub(crate) fn ready_at(&self, now: WallTime) -> Option<WallTime> {
        let asked = self.deliver_at;
        let at = asked.unwrap_or_else(|| now.plus_ms(self.delay_ms));
        let at = at.min(now.plus_ms(DELAY_MS_MAX));
        (at > now).then_some(at)
    }
}

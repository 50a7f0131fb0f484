//! What the state machine answers.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::fate::SettleFate;
use crate::data::grant::Grant;
use crate::data::id::{JobId, MessageId, NodeId, Offset, ProducerId, QueueId, SecretId};
use crate::data::user::UserRow;

/// Answer to one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Done, with nothing to report.
    Done,
    /// Not done; nothing changed.
    Rejected(Rejection),
    /// A queue as it is after the command.
    Queue {
        /// Its incarnation.
        id: QueueId,
        /// Counts changes of settings, from 1.
        revision: u64,
        /// Made by this command.
        created: bool,
    },
    /// The exchange or binding exists.
    Declared {
        /// Made by this command.
        created: bool,
    },
    /// An exchange was removed.
    Unbound {
        /// Bindings that were removed with it.
        bindings: u64,
    },
    /// A queue was removed.
    Deleted {
        /// Messages that were removed with it.
        messages: u64,
        /// Bindings to it that were removed with it.
        bindings: u64,
    },
    /// A queue, exchange, namespace or session holds more than one command can remove. A part is gone; repeat the command to continue.
    PartlyDeleted {
        /// Messages that were removed.
        messages: u64,
        /// Bindings that were removed.
        bindings: u64,
    },
    /// Messages were removed.
    Purged {
        /// How many.
        messages: u64,
        /// What is left over; none if that was all.
        rest: Option<PurgeRest>,
    },
    /// A consumer group was moved.
    PositionMoved {
        /// The group's new position.
        offset: Offset,
        /// Its oldest pending offset before the seek.
        previous: Offset,
        /// Messages that it was done with, and gets again.
        replayed: u64,
        /// Messages that it was not done with, and does not get.
        skipped: u64,
    },
    /// A job was started.
    Job {
        /// Its number.
        id: JobId,
    },
    /// What became of the letters that the command named.
    Moved {
        /// How many reached their destination.
        moved: u64,
        /// How many were left alone. The others were not looked at, since a queue has no capacity.
        left: u64,
    },
    /// Delayed messages were removed, except those in `missing`.
    Cancelled {
        /// Messages that were not found waiting for their delay.
        missing: Vec<MessageId>,
    },
    /// Messages were taken back.
    LeasesEnded {
        /// How many.
        messages: u64,
        /// Whether more leases remain to be ended.
        more: bool,
    },
    /// The result of a `RemoveMessages`.
    Removed {
        /// One for each message that was named, in their order.
        outcomes: Vec<Removal>,
    },
    /// The cluster has the TLS policy.
    TlsPolicySet {
        /// Whether the cluster had another policy before, or none.
        changed: bool,
    },
    /// A user is in the state that the command asked for.
    UserChanged {
        /// The user, after the command.
        user: Arc<UserRow>,
        /// Whether the command created or changed the user.
        changed: bool,
    },
    /// A producer is open.
    Producer {
        /// Its id.
        id: ProducerId,
        /// Its epoch, from 1.
        epoch: u32,
        /// The last sequence stored, 0 at first.
        last_sequence: u64,
    },
    /// The result of a publish. Every item is in exactly one of the two lists.
    Published {
        /// Ranges of accepted items, ascending.
        accepted: Vec<AcceptedRange>,
        /// Refused items, ascending. For an atomic publish: if this is not empty, `accepted` is.
        refused: Vec<RefusedItem>,
    },
    /// Messages were leased; may be empty.
    Received {
        /// In queue order.
        grants: Vec<Grant>,
    },
    /// A consumer is attached.
    Attached {
        /// The queue's incarnation.
        queue: QueueId,
        /// Whether the session was known before: it came back or moved.
        resumed: bool,
        /// What it already held when it came back, in queue order; events do not repeat it.
        held: Vec<Grant>,
    },
    /// Leases were settled, except those in `exceptions`.
    Settled {
        /// What was not OK, in request order.
        exceptions: Vec<SettleException>,
        /// What the nacks and rejects did, in request order. The digest does not cover it.
        fates: Vec<SettleFate>,
    },
    /// A transaction took effect, now or before.
    Transacted {
        /// All its messages, ascending; for a repeated one exactly what the first answer had.
        accepted: Vec<AcceptedRange>,
        /// Its request is known: nothing changed this time.
        duplicate: bool,
    },
    /// Nothing of a transaction was done. At least one of the two lists is not empty.
    TransactionRefused {
        /// The settlements that are wrong, ascending by `range`. Each has the count 1, and none is `Invalid`.
        settlements: Vec<SettleException>,
        /// The messages that are wrong in themselves, ascending. None is `BatchRefused`.
        items: Vec<RefusedItem>,
    },
}

/// What became of one message of a `RemoveMessages`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Removal {
    /// It is deleted or moved.
    Done,
    /// It is not in the queue.
    NotFound,
    /// Somebody holds it, so it stays.
    InFlight,
    /// The target has no capacity for it, so it stays.
    TargetFull,
}

/// Items of a publish that were accepted alike: item `first_item + k` has id
/// `first_message_id + k` (0 for all of them where the id is no longer remembered).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedRange {
    /// First item.
    pub first_item: u32,
    /// How many.
    pub count: u32,
    /// Id of the first message, or 0.
    pub first_message_id: MessageId,
    /// Queues that each was put in, 0 where it reached none. For duplicates of a producer or by a deduplication id 0.
    pub queues: u32,
    /// These were stored before.
    pub duplicate: bool,
}

/// One item of a publish that was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedItem {
    /// The item's index.
    pub item: u32,
    /// Why it was refused.
    pub rejection: Rejection,
}

/// Leases of one range of a settle that were not OK, neighbours with one status together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleException {
    /// Place of the range in the command.
    pub range: u32,
    /// First offset.
    pub first_offset: Offset,
    /// How many.
    pub count: u32,
    /// Why they were not OK.
    pub status: SettleStatus,
}

/// Why a settle was not OK. Nothing changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SettleStatus {
    /// Settled before, under the same fence.
    AlreadySettled,
    /// The lease ended; someone else may hold or have settled the message.
    LeaseLost,
    /// No such queue or message.
    NotFound,
    /// The range or kind is out of bounds.
    Invalid,
}

/// Why a command was not done. A value, with what a caller needs to act on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The cluster has no `Bootstrap` yet.
    NotBootstrapped,
    /// Bootstrapped with other values.
    AlreadyBootstrapped,
    /// The state machine is already at a higher version.
    VersionTooLow {
        /// The current version.
        current: u32,
    },
    /// A field is out of bounds.
    InvalidField {
        /// The field, as in the command (`prefetch`, `settings.lease_ms`).
        field: &'static str,
        /// What it must be.
        must: &'static str,
    },
    /// A name is empty, too long, reserved, or holds control characters.
    InvalidName {
        /// The field (`namespace`, `queue`, `name`).
        field: &'static str,
        /// What a name must be.
        must: &'static str,
    },
    /// No such namespace.
    NamespaceNotFound {
        /// Its name.
        namespace: String,
    },
    /// The namespace still has queues or exchanges.
    NamespaceNotEmpty {
        /// How many queues.
        queues: u64,
        /// How many exchanges.
        exchanges: u64,
    },
    /// No such queue.
    QueueNotFound {
        /// Its namespace.
        namespace: String,
        /// Its name.
        queue: String,
    },
    /// The stream is there, and has no such consumer group.
    GroupNotFound {
        /// The stream's namespace.
        namespace: String,
        /// The stream's name.
        stream: String,
        /// The group's own name.
        group: String,
    },
    /// The queue is a stream, and the command works only on its consumer groups.
    GroupRequired {
        /// Its namespace.
        namespace: String,
        /// Its name.
        stream: String,
    },
    /// The queue is a work queue, which has no groups and no positions.
    NotAStream {
        /// Its namespace.
        namespace: String,
        /// Its name.
        queue: String,
    },
    /// The position was cut, or lies beyond the end of the stream.
    PositionOutOfRange {
        /// The oldest message that the stream keeps, or its end if it keeps none.
        first_offset: Offset,
        /// The offset that its next message gets.
        end_offset: Offset,
    },
    /// The queue exists with other settings.
    QueueExists {
        /// Names of the settings that differ, as in [`crate::QueueSettings`].
        differs: Vec<&'static str>,
    },
    /// The queue still has messages.
    QueueNotEmpty {
        /// How many, in any state.
        messages: u64,
    },
    /// A queue has no capacity for a message.
    QueueFull {
        /// Its name.
        queue: String,
        /// Waiting cannot help: what must be stored together exceeds the limit. Not reported for a non-atomic message that has neighbours,
        /// since only their total size is known.
        never_fits: bool,
    },
    /// A work queue has its maximum number of keys, and the message has a new one.
    TooManyKeys {
        /// Its name.
        queue: String,
        /// How many it may have.
        limit: u64,
    },
    /// The limit on remembered deduplication ids is reached.
    TooManyDeduplicationIds {
        /// The name of the first queue that would remember the id.
        queue: String,
        /// Its window; none if it remembers until done.
        window_ms: Option<u64>,
        /// How many may be remembered.
        limit: u64,
        /// Whether `limit` is the namespace's rather than the cluster's.
        of_namespace: bool,
    },
    /// A queue holds more than a limit that it would get.
    LimitTooLow {
        /// The limit, as in the command.
        field: &'static str,
        /// How much the queue holds.
        there: u64,
    },
    /// The dead letter is not there any more, or somebody holds it.
    DeadLetterNotFound,
    /// The message is not there any more, or somebody holds it.
    MessageNotFound,
    /// No such job.
    JobNotFound {
        /// Its number.
        job: JobId,
    },
    /// The job has ended.
    JobEnded {
        /// Its number.
        job: JobId,
    },
    /// The job is not running, or is at another place.
    JobElsewhere,
    /// The queue changed meanwhile.
    RevisionMismatch {
        /// The current revision.
        current: u64,
    },
    /// No such exchange.
    ExchangeNotFound {
        /// Its namespace.
        namespace: String,
        /// Its name.
        exchange: String,
    },
    /// The exchange exists with other settings.
    ExchangeExists {
        /// Names of the settings that differ, as in [`crate::ExchangeSettings`].
        differs: Vec<&'static str>,
    },
    /// Other exchanges lead to the exchange, or it has bindings.
    ExchangeInUse {
        /// Names of the exchanges that lead to it, each once, the oldest first, up to [`crate::data::limits::IN_USE_TOLD_MAX`] of them.
        by: Vec<String>,
        /// Its own bindings.
        bindings: u64,
    },
    /// The exchange has no such binding.
    BindingNotFound,
    /// A message could come back to an exchange that it went through.
    RoutingCycle {
        /// The exchanges of the cycle, from the new edge's destination to its source.
        through: Vec<String>,
    },
    /// The messages of one publish would pass too many exchanges and bindings.
    TooManyCopies {
        /// How many they may pass.
        limit: u64,
    },
    /// A mandatory message reached no queue.
    Unroutable {
        /// The exchange; empty for the default one.
        exchange: String,
        /// Its key.
        routing_key: String,
    },
    /// A newer epoch of this producer was opened.
    ProducerFenced {
        /// The newest epoch.
        current_epoch: u32,
    },
    /// The producer was never opened, or is forgotten.
    UnknownProducer,
    /// Messages were stored under the producer's name, and none was expected.
    ProducerExists {
        /// Its name.
        name: String,
        /// The last sequence stored.
        last_sequence: u64,
    },
    /// No message was stored under the producer's name, or there is none.
    ProducerNotFound {
        /// The name.
        name: String,
    },
    /// The id of the request was used for other messages.
    RequestReused,
    /// The queue was made for another consumer.
    QueueIsExclusive {
        /// Its name.
        queue: String,
    },
    /// That sequence was stored with other content.
    SequenceReused {
        /// The sequence.
        sequence: u64,
    },
    /// The message's sequence leaves a gap.
    OutOfSequence {
        /// The sequence that must come next.
        expected: u64,
    },
    /// Not refused for itself: another item of the atomic publish was.
    BatchRefused,
    /// A cap of the cluster is reached.
    TooMany {
        /// Of what (`producers`, `producer names`, `requests`, `queues`, `exchanges`, `bindings`, `namespaces`, `sessions`, `nodes`, `jobs`, `bytes of labels`, `users`, and `secrets` of one user).
        what: &'static str,
        /// The cap.
        limit: u64,
    },
    /// No such session, or served by another connection now.
    SessionNotFound,
    /// The node id belongs to another disk, or to a node that was removed.
    NodeIdUsed {
        /// The node id.
        node: NodeId,
        /// Whether the node was removed.
        retired: bool,
    },
    /// No such user.
    UserNotFound {
        /// Its name.
        user: String,
    },
    /// There is a user of this name.
    UserExists {
        /// The name.
        user: String,
    },
    /// The user has no such secret.
    SecretNotFound {
        /// The user's name.
        user: String,
        /// The secret.
        secret: SecretId,
    },
    /// The command would leave no administrator whose login does not expire.
    LastAdmin,
    /// The name of the producer belongs to another user.
    ProducerOfOtherUser {
        /// The name.
        name: String,
    },
    /// A namespace has as many queues or routes as its quota allows.
    QuotaExceeded {
        /// Its name.
        namespace: String,
        /// Which limit: `max_queues` or `max_routes`.
        quota: &'static str,
        /// Its value.
        limit: u64,
    },
    /// The quota of a namespace has no room for a message.
    QuotaFull {
        /// Its name.
        namespace: String,
        /// Its `max_bytes`.
        limit: u64,
        /// See [`Rejection::QueueFull`].
        never_fits: bool,
    },
}

/// Messages that a purge left over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PurgeRest {
    /// The incarnation of the queue. If the name belongs to another queue by now, nothing is left.
    pub queue: QueueId,
    /// The first offset that was not there yet when the purge began.
    pub below: Offset,
}

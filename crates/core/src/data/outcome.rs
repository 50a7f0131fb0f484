//! What the state machine answers.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::fate::SettleFate;
use crate::data::grant::Grant;
use crate::data::id::{JobId, MessageId, NodeId, Offset, ProducerId, QueueId, SecretId};
use crate::data::membership::MemberRefusal;
use crate::data::places::{Located, TimedOffset};
use crate::data::schedule::{OccurrenceOutcome, ScheduleName};
use crate::data::transactional::{ProducerEpoch, TransactionalRefusal};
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
        /// The revision of the settings; starts at 1 and grows with each change.
        revision: u64,
        /// Whether this command created the queue.
        created: bool,
    },
    /// The exchange or binding exists.
    Declared {
        /// Whether this command created the exchange or binding.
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
        /// The number of messages removed.
        messages: u64,
        /// Identifies the messages that remain to be purged; `None` if the purge is complete.
        rest: Option<PurgeRest>,
    },
    /// A consumer group was moved.
    PositionMoved {
        /// The group's new position.
        offset: Offset,
        /// Its oldest pending offset before the seek.
        previous: Offset,
        /// The number of messages that the group had finished and will now receive again.
        replayed: u64,
        /// The number of unfinished messages that the seek skipped.
        skipped: u64,
    },
    /// A job was started.
    Job {
        /// Its number.
        id: JobId,
    },
    /// The result of moving the dead letters that the command listed.
    Moved {
        /// How many reached their destination.
        moved: u64,
        /// How many dead letters were skipped. Any that are in neither count were not processed, because a target queue is full.
        left: u64,
    },
    /// Delayed messages were removed, except those in `missing`.
    Cancelled {
        /// The requested ids that were not found among the delayed messages.
        missing: Vec<MessageId>,
    },
    /// Leases were revoked.
    LeasesEnded {
        /// The number of messages whose leases were revoked.
        messages: u64,
        /// Whether more leases remain to be ended.
        more: bool,
    },
    /// The result of a `RemoveMessages` or a `CancelMessage`.
    Removed {
        /// One result for each message in the command, in the same order.
        outcomes: Vec<Removal>,
    },
    /// The cluster now has the requested TLS policy.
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
        /// The refused items, ascending. If an atomic publish has any, `accepted` is empty.
        refused: Vec<RefusedItem>,
    },
    /// Messages were leased; may be empty.
    Received {
        /// The leased messages, in queue order.
        grants: Vec<Grant>,
    },
    /// The result of a `Push`.
    Pushed {
        /// Whether the command created the queue.
        created: bool,
        /// The wall time, and the offset that the first message has got or would have got.
        first: TimedOffset,
        /// The number of a work queue's elements before it hands any out; for a stream, 0.
        length: u64,
    },
    /// The result of a `Pop`.
    Popped {
        /// The index of the queue in the command; 0 if there are no messages.
        queue: u32,
        /// The messages, in the order in which they were taken. Their bodies may be dead.
        messages: Vec<Located>,
    },
    /// The result of an `Expire`.
    ExpirySet {
        /// Whether one of the command's cases applied.
        changed: bool,
    },
    /// The result of an `AsConsumer`.
    Held {
        /// Whether the command made the consumer.
        created: bool,
        /// The messages that it read or claimed, and the deleted ones that it met, in that order of events.
        messages: Vec<Located>,
        /// Where a claim would go on.
        next: Option<TimedOffset>,
    },
    /// The result of a `Fetch`.
    Fetched {
        /// Whether the session got a message.
        granted: bool,
        /// The number of ready messages that are left.
        ready: u64,
    },
    /// A consumer is attached.
    Attached {
        /// The queue's incarnation.
        queue: QueueId,
        /// Whether an existing session was resumed, after a reconnect or a move to another connection.
        resumed: bool,
        /// The leases that the resumed session already holds, in queue order. No new events are emitted for them.
        held: Vec<Grant>,
    },
    /// Leases were settled, except those in `exceptions`.
    Settled {
        /// The leases that could not be settled, in request order.
        exceptions: Vec<SettleException>,
        /// What the nacks and rejects did, in request order. The digest does not cover it.
        fates: Vec<SettleFate>,
    },
    /// The result of a `ReportProgress`.
    ProgressReported {
        /// Whether the lease is current, so that the progress was stored.
        stored: bool,
        /// Whether the lease is current, and somebody has cancelled its message.
        cancel_requested: bool,
    },
    /// A schedule is in the state that the command asked for.
    Schedule {
        /// Its revision.
        revision: u64,
        /// Whether the command created or changed it.
        changed: bool,
    },
    /// A schedule has moved on.
    Advanced {
        /// The number of occurrences that it passed.
        count: u64,
        /// What became of them.
        outcome: OccurrenceOutcome,
    },
    /// A record batch is stored.
    Produced {
        /// The offset of its first record in the partition.
        offset: u64,
        /// Whether an earlier command stored it.
        duplicate: bool,
    },
    /// A transactional id has this producer.
    ProducerInitialized(ProducerEpoch),
    /// A member has joined its group.
    Joined {
        /// The generation that it joins: the current one if the join needs no rebalance, else the next.
        generation: u32,
    },
    /// A transaction took effect, through this command or an earlier one with the same request id.
    Transacted {
        /// All messages of the transaction, ascending. A retry gets exactly the same list as the first answer.
        accepted: Vec<AcceptedRange>,
        /// Whether this was a retry of a transaction that was already applied, so that nothing changed.
        duplicate: bool,
    },
    /// Nothing of a transaction was done. At least one of the two lists is not empty.
    TransactionRefused {
        /// The refused settlements, ascending by `range`. Each has a `count` of 1, and none is `Invalid`.
        settlements: Vec<SettleException>,
        /// The messages that were refused for a reason of their own (never `BatchRefused`), ascending.
        items: Vec<RefusedItem>,
    },
}

/// What became of one message of a `RemoveMessages`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Removal {
    /// The message was deleted or moved.
    Done,
    /// The message is not in the queue.
    NotFound,
    /// The message is leased, so it was not removed.
    InFlight,
    /// The target is full, so the message was not moved.
    TargetFull,
}

/// Consecutive items of a publish that were accepted with the same result. Item `first_item + k` has the id
/// `first_message_id + k`; all ids are 0 if they are no longer remembered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedRange {
    /// First item.
    pub first_item: u32,
    /// The number of items.
    pub count: u32,
    /// The id of the first message, or 0 if it is no longer remembered.
    pub first_message_id: MessageId,
    /// How many queues stored each message. 0 if it reached none, or was a duplicate by producer sequence or deduplication id.
    pub queues: u32,
    /// Whether the items are duplicates of messages that were stored earlier.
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

/// Consecutive leases in one range of a `Settle` that could not be settled, all for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettleException {
    /// Place of the range in the command.
    pub range: u32,
    /// First offset.
    pub first_offset: Offset,
    /// The number of leases.
    pub count: u32,
    /// Why the leases could not be settled.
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

/// Why a command was refused, with the details that the caller needs in order to react.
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
        /// The requirement that the field violates.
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
    /// The namespace still has queues, exchanges or schedules.
    NamespaceNotEmpty {
        /// How many queues.
        queues: u64,
        /// How many exchanges.
        exchanges: u64,
        /// How many schedules.
        schedules: u64,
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
    /// The queue has a sole consumer, or the command requires that it has no consumer.
    QueueInUse {
        /// Its name.
        queue: String,
        /// The number of its consumers.
        consumers: u64,
    },
    /// A queue has no capacity for a message.
    QueueFull {
        /// Its name.
        queue: String,
        /// Whether waiting cannot help, because the messages that must be stored together exceed the limit by themselves. Not set for a message
        /// that is one of several in a non-atomic publish, since only their total size is known.
        never_fits: bool,
    },
    /// A work queue has its maximum number of keys, and the message has a new one.
    TooManyKeys {
        /// Its name.
        queue: String,
        /// The maximum number of keys.
        limit: u64,
    },
    /// The limit on remembered deduplication ids is reached.
    TooManyDeduplicationIds {
        /// The name of the first queue that would remember the id.
        queue: String,
        /// The queue's deduplication window; `None` if it remembers each id until the message is done.
        window_ms: Option<u64>,
        /// How many may be remembered.
        limit: u64,
        /// Whether `limit` is the namespace's rather than the cluster's.
        of_namespace: bool,
    },
    /// The queue already holds more than the requested limit allows.
    LimitTooLow {
        /// The name of the limit's field in the command.
        field: &'static str,
        /// How much the queue holds.
        there: u64,
    },
    /// The dead letter no longer exists, or is leased.
    DeadLetterNotFound,
    /// The message no longer exists, or is leased.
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
    /// The job is not running, or the step does not start at the job's current position.
    JobElsewhere,
    /// The queue's settings are not at the revision that the command expects.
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
        /// The distinct names of the exchanges that route to this exchange, oldest first; at most [`crate::data::limits::IN_USE_TOLD_MAX`].
        by: Vec<String>,
        /// The number of the exchange's own bindings.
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
        /// The maximum number of routing hops for one publish.
        limit: u64,
    },
    /// A mandatory message reached no queue.
    Unroutable {
        /// The exchange; empty for the default one.
        exchange: String,
        /// The message's routing key.
        routing_key: String,
    },
    /// A newer epoch of this producer was opened.
    ProducerFenced {
        /// The newest epoch.
        current_epoch: u32,
    },
    /// The producer was never opened, or is forgotten.
    UnknownProducer,
    /// The caller expected a new producer, but messages were already stored under its name.
    ProducerExists {
        /// Its name.
        name: String,
        /// The last sequence stored.
        last_sequence: u64,
    },
    /// No producer has this name, or the producer has not stored any message.
    ProducerNotFound {
        /// The name.
        name: String,
    },
    /// The id of the request was used for other messages.
    RequestReused,
    /// The queue is exclusive to another consumer.
    QueueIsExclusive {
        /// Its name.
        queue: String,
    },
    /// The producer has already stored a different message under this sequence number.
    SequenceReused {
        /// The sequence.
        sequence: u64,
    },
    /// The message's sequence leaves a gap.
    OutOfSequence {
        /// The sequence that must come next.
        expected: u64,
    },
    /// The item was refused only because another item of the same atomic publish was refused.
    BatchRefused,
    /// A cap of the cluster is reached.
    TooMany {
        /// The limited resource: the [name of a cap](crate::Cap::name), `requests`, `namespaces`, `nodes`, `users`, `secrets` (of one user),
        /// `members of one group`, `partitions of one transaction`, or `positions of one transaction`.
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
        /// The namespace's name.
        namespace: String,
        /// Which limit: `max_queues` or `max_routes`.
        quota: &'static str,
        /// The value of the limit.
        limit: u64,
    },
    /// No such schedule.
    ScheduleNotFound {
        /// Its name.
        schedule: ScheduleName,
    },
    /// The schedule exists with other settings.
    ScheduleExists {
        /// Its name.
        schedule: ScheduleName,
        /// The settings that differ: see [`crate::ScheduleSettings::differences`].
        differs: Vec<&'static str>,
    },
    /// The schedule has changed or moved on since the step was computed, or the step is early.
    ScheduleElsewhere,
    /// The stream has no such partition.
    PartitionNotFound {
        /// The stream's name.
        stream: String,
        /// The first partition of the command that is missing.
        partition: u32,
    },
    /// The command needs a group that leases, and this one has positions, or the reverse.
    WrongGroupType {
        /// The stream's name.
        stream: String,
        /// The group's own name.
        group: String,
        /// Whether the group has positions.
        has_positions: bool,
    },
    /// The call of a group's member is refused.
    Member(MemberRefusal),
    /// The call of a transactional producer is refused.
    Transactional(TransactionalRefusal),
    /// A message without a key is published to a compacted stream.
    KeyRequired {
        /// The stream's name.
        stream: String,
    },
    /// The quota of a namespace has no room for a message.
    QuotaFull {
        /// The namespace's name.
        namespace: String,
        /// The quota's `max_bytes`.
        limit: u64,
        /// See [`Rejection::QueueFull`].
        never_fits: bool,
    },
}

impl From<MemberRefusal> for Rejection {
    fn from(refusal: MemberRefusal) -> Self {
        Self::Member(refusal)
    }
}

impl From<TransactionalRefusal> for Rejection {
    fn from(refusal: TransactionalRefusal) -> Self {
        Self::Transactional(refusal)
    }
}

/// Messages that a purge left over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PurgeRest {
    /// The id of the purged queue. If its name now belongs to another queue, nothing is left to purge.
    pub queue: QueueId,
    /// The queue's end offset when the purge began. Only messages below it are purged.
    pub below: Offset,
}

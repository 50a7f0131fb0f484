use std::fmt;

use tonic::Code;

/// The `domain` of every `google.rpc.ErrorInfo` that Ticketrail sends.
pub const DOMAIN: &str = "ticketrail";

macro_rules! reasons {
    ($($(#[$doc:meta])* $name:ident = $text:literal => $code:ident,)*) => {
        /// A stable identifier for each kind of error. Clients match on it, so a reason is never renamed
        /// and never moves to another gRPC code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Reason {
            $($(#[$doc])* $name,)*
        }

        impl Reason {
            /// All reasons.
            pub const ALL: &[Reason] = &[$(Reason::$name,)*];

            /// The reason's name, as sent in `ErrorInfo.reason`.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self { $(Reason::$name => $text,)* }
            }

            /// Parses a reason's name; `None` if this release does not know the name.
            #[must_use]
            pub fn parse(text: &str) -> Option<Self> {
                match text { $($text => Some(Reason::$name),)* _ => None }
            }

            /// The gRPC status code that is sent with this reason.
            #[must_use]
            pub const fn code(self) -> Code {
                match self { $(Reason::$name => Code::$code,)* }
            }
        }
    };
}

reasons! {
    /// A field is out of its bounds; `BadRequest` names it.
    InvalidField = "INVALID_FIELD" => InvalidArgument,
    /// A settlement names a `delivery_id` that was never sent on the stream.
    UnknownDelivery = "UNKNOWN_DELIVERY" => InvalidArgument,
    /// A message without a key was published to a compacted stream; metadata `queue`.
    KeyRequired = "KEY_REQUIRED" => InvalidArgument,
    /// The field or call needs a later release.
    NotYet = "NOT_YET" => Unimplemented,
    /// No such namespace.
    NamespaceNotFound = "NAMESPACE_NOT_FOUND" => NotFound,
    /// No such queue, or deleted while it was used.
    QueueNotFound = "QUEUE_NOT_FOUND" => NotFound,
    /// The stream has no such consumer group; metadata `nearest_group` where one has a similar name.
    GroupNotFound = "GROUP_NOT_FOUND" => NotFound,
    /// The call expects an existing producer, but no message was ever stored under that producer name.
    ProducerNotFound = "PRODUCER_NOT_FOUND" => NotFound,
    /// No such exchange.
    ExchangeNotFound = "EXCHANGE_NOT_FOUND" => NotFound,
    /// The exchange has no such binding.
    BindingNotFound = "BINDING_NOT_FOUND" => NotFound,
    /// The consumer session has ended.
    SessionNotFound = "SESSION_NOT_FOUND" => NotFound,
    /// The dead letter is not there any more, or a consumer holds it.
    DeadLetterNotFound = "DEAD_LETTER_NOT_FOUND" => NotFound,
    /// The message is not in its queue any more, or a consumer holds it.
    MessageNotFound = "MESSAGE_NOT_FOUND" => NotFound,
    /// The job never existed, or its record is no longer kept.
    JobNotFound = "JOB_NOT_FOUND" => NotFound,
    /// No such schedule; metadata `nearest_schedule` where one has a similar name.
    ScheduleNotFound = "SCHEDULE_NOT_FOUND" => NotFound,
    /// The transactional id is not known, or belongs to another producer by now.
    UnknownTransactionalId = "UNKNOWN_TRANSACTIONAL_ID" => NotFound,
    /// The resource exists with other settings; `PreconditionFailure` names them.
    AlreadyExists = "ALREADY_EXISTS" => AlreadyExists,
    /// The call expects a new producer name, but messages were already stored under it; metadata `last_sequence`.
    ProducerExists = "PRODUCER_EXISTS" => AlreadyExists,
    /// A namespace that still has queues, exchanges or schedules cannot be deleted.
    NamespaceNotEmpty = "NAMESPACE_NOT_EMPTY" => FailedPrecondition,
    /// The call asked to delete the queue only if it is empty, but it still has messages.
    QueueNotEmpty = "QUEUE_NOT_EMPTY" => FailedPrecondition,
    /// The queue has a consumer that admits no others, or the request needs a queue without consumers.
    QueueInUse = "QUEUE_IN_USE" => FailedPrecondition,
    /// The queue is a stream, and the call names none of its consumer groups.
    GroupRequired = "GROUP_REQUIRED" => FailedPrecondition,
    /// The call is for a stream or one of its groups, and the queue is a work queue.
    NotAStream = "NOT_A_STREAM" => FailedPrecondition,
    /// The call needs a group that leases messages and names a group of Kafka's consumers, or the reverse.
    WrongGroupType = "WRONG_GROUP_TYPE" => FailedPrecondition,
    /// The position was removed by retention, or lies beyond the stream's end; metadata `first_offset` and `end_offset`.
    PositionOutOfRange = "POSITION_OUT_OF_RANGE" => OutOfRange,
    /// Other exchanges route to this exchange (metadata `exchanges`), or it has bindings.
    ExchangeInUse = "EXCHANGE_IN_USE" => FailedPrecondition,
    /// Messages could come back to an exchange that they went through; metadata `through` has the path.
    RoutingCycle = "ROUTING_CYCLE" => FailedPrecondition,
    /// A namespace's topology is too large for one response or one declaration.
    TopologyTooLarge = "TOPOLOGY_TOO_LARGE" => FailedPrecondition,
    /// The job has ended: nothing can be changed about it.
    JobEnded = "JOB_ENDED" => FailedPrecondition,
    /// The resource was changed since it was read.
    EtagMismatch = "ETAG_MISMATCH" => Aborted,
    /// A message reached no queue.
    Unroutable = "UNROUTABLE" => FailedPrecondition,
    /// The messages of one publish would reach too many queues.
    TooManyCopies = "TOO_MANY_COPIES" => FailedPrecondition,
    /// A newer epoch of the producer was opened.
    ProducerFenced = "PRODUCER_FENCED" => FailedPrecondition,
    /// The producer was never opened, or is forgotten.
    UnknownProducer = "UNKNOWN_PRODUCER" => FailedPrecondition,
    /// A different message was already stored under this sequence number.
    SequenceReused = "SEQUENCE_REUSED" => FailedPrecondition,
    /// The `request_id` was used for a batch with another content.
    RequestIdReused = "REQUEST_ID_REUSED" => FailedPrecondition,
    /// The sequence is not the next one; metadata `expected_sequence`.
    OutOfSequence = "OUT_OF_SEQUENCE" => FailedPrecondition,
    /// The item was refused only because another item of its all-or-nothing batch was.
    BatchRefused = "BATCH_REFUSED" => Aborted,
    /// The lease is over; nothing changed.
    LeaseLost = "LEASE_LOST" => FailedPrecondition,
    /// The receipt was settled before, so a transaction cannot settle it.
    AlreadySettled = "ALREADY_SETTLED" => FailedPrecondition,
    /// Some items of a transaction were refused, so nothing was done; metadata `settlements` and `items`, and a `TransactionRefusal`.
    TransactionRefused = "TRANSACTION_REFUSED" => Aborted,
    /// A transactional id has no open transaction that the request fits.
    TransactionNotOpen = "TRANSACTION_NOT_OPEN" => FailedPrecondition,
    /// Another stream took the session over.
    SessionMoved = "SESSION_MOVED" => Aborted,
    /// The queue was made for another consumer.
    QueueIsExclusive = "QUEUE_IS_EXCLUSIVE" => FailedPrecondition,
    /// The queue is at its limit of messages or bytes; it takes more when consumers have acknowledged some.
    QueueFull = "QUEUE_FULL" => ResourceExhausted,
    /// A single publish exceeds the queue's total capacity, so it can never fit.
    QueueTooSmall = "QUEUE_TOO_SMALL" => FailedPrecondition,
    /// The queue is at its limit of distinct keys; it accepts a new key once an existing key has no messages left.
    TooManyKeys = "TOO_MANY_KEYS" => ResourceExhausted,
    /// The cluster or the namespace is at its limit of deduplication ids; it accepts more when some are forgotten.
    TooManyDeduplicationIds = "TOO_MANY_DEDUPLICATION_IDS" => ResourceExhausted,
    /// The node is over its budget of bytes, memory or disk.
    Overloaded = "OVERLOADED" => ResourceExhausted,
    /// The cluster is at its limit of namespaces.
    TooManyNamespaces = "TOO_MANY_NAMESPACES" => ResourceExhausted,
    /// The cluster is at its limit of queues.
    TooManyQueues = "TOO_MANY_QUEUES" => ResourceExhausted,
    /// The cluster is at its limit of exchanges.
    TooManyExchanges = "TOO_MANY_EXCHANGES" => ResourceExhausted,
    /// The cluster is at its limit of bindings.
    TooManyBindings = "TOO_MANY_BINDINGS" => ResourceExhausted,
    /// The cluster is at its limit of bytes for labels.
    TooManyLabels = "TOO_MANY_LABELS" => ResourceExhausted,
    /// The cluster is at its limit of producers.
    TooManyProducers = "TOO_MANY_PRODUCERS" => ResourceExhausted,
    /// The cluster is at its limit of attached consumers.
    TooManySessions = "TOO_MANY_SESSIONS" => ResourceExhausted,
    /// The cluster is at its limit of unfinished jobs.
    TooManyJobs = "TOO_MANY_JOBS" => ResourceExhausted,
    /// The cluster is at its limit of schedules, or of the bytes of their messages.
    TooManySchedules = "TOO_MANY_SCHEDULES" => ResourceExhausted,
    /// There is no leader, or none that is known; nothing was done.
    NoLeader = "NO_LEADER" => Unavailable,
    /// The command was proposed, and it is unknown whether it is or will be committed.
    OutcomeUnknown = "OUTCOME_UNKNOWN" => Unavailable,
    /// The node is shutting down; nothing was done.
    ShuttingDown = "SHUTTING_DOWN" => Unavailable,
    /// Forwarding was turned off and this node does not lead; metadata `leader` where known.
    NotLeader = "NOT_LEADER" => FailedPrecondition,
    /// The deadline passed before anything was proposed: no effect, for sure.
    NotProposed = "NOT_PROPOSED" => DeadlineExceeded,
    /// The deadline passed; the outcome is not known.
    DeadlinePassed = "DEADLINE_PASSED" => DeadlineExceeded,
    /// A node-to-node message came from another cluster, or was addressed to another node.
    WrongCluster = "WRONG_CLUSTER" => FailedPrecondition,
    /// The cluster was not bootstrapped yet.
    NotBootstrapped = "NOT_BOOTSTRAPPED" => FailedPrecondition,
    /// The cluster was bootstrapped before, with other values.
    AlreadyBootstrapped = "ALREADY_BOOTSTRAPPED" => FailedPrecondition,
    /// The state machine is at a higher version already.
    VersionTooLow = "VERSION_TOO_LOW" => FailedPrecondition,
    /// The node id belongs to another disk, or to a node that was removed; take a new one.
    NodeIdUsed = "NODE_ID_USED" => FailedPrecondition,
    /// No member of the cluster has this node id.
    NodeNotFound = "NODE_NOT_FOUND" => NotFound,
    /// This node was removed from the cluster.
    NodeRemoved = "NODE_REMOVED" => FailedPrecondition,
    /// The node does not answer at its address.
    NodeUnreachable = "NODE_UNREACHABLE" => FailedPrecondition,
    /// The node is too far behind to vote or to lead; metadata `lag_entries` where known.
    NodeLags = "NODE_LAGS" => FailedPrecondition,
    /// The node does not vote, so it cannot lead.
    NotAVoter = "NOT_A_VOTER" => FailedPrecondition,
    /// The remaining voters would not form a majority; metadata `missing` names the nodes that do not answer.
    NoMajority = "NO_MAJORITY" => FailedPrecondition,
    /// Another change of the members is under way; one at a time.
    ChangeInProgress = "CHANGE_IN_PROGRESS" => Aborted,
    /// The leadership was not taken over in time.
    TransferFailed = "TRANSFER_FAILED" => Aborted,
    /// The cluster is at its limit of remembered node ids.
    TooManyNodes = "TOO_MANY_NODES" => ResourceExhausted,
    /// The node accepts this call only over TLS.
    TlsRequired = "TLS_REQUIRED" => FailedPrecondition,
    /// Requiring TLS now would lock out a member, or the caller.
    TlsNotReady = "TLS_NOT_READY" => FailedPrecondition,
    /// There is no archive, or its bucket cannot be used.
    ArchiveNotReady = "ARCHIVE_NOT_READY" => FailedPrecondition,
    /// The cluster has no shard of this name.
    ShardNotFound = "SHARD_NOT_FOUND" => NotFound,
    /// The shard cannot be added, removed or given this namespace as things are.
    ShardNotReady = "SHARD_NOT_READY" => FailedPrecondition,
    /// The login is wrong, or there is none and `anonymous` lacks the right; metadata `login`.
    NotLoggedIn = "NOT_LOGGED_IN" => Unauthenticated,
    /// The user lacks a right; metadata `user`, `right`, `namespace`, `name` and `group`.
    NotAllowed = "NOT_ALLOWED" => PermissionDenied,
    /// No such user.
    UserNotFound = "USER_NOT_FOUND" => NotFound,
    /// There is a user of this name.
    UserExists = "USER_EXISTS" => AlreadyExists,
    /// The user has no such secret.
    SecretNotFound = "SECRET_NOT_FOUND" => NotFound,
    /// The change would leave nobody able to log in as an administrator.
    LastAdmin = "LAST_ADMIN" => FailedPrecondition,
    /// `anonymous` tried to revoke its own `admin` right. A logged-in administrator must do that, which proves that the login works.
    WouldLockOut = "WOULD_LOCK_OUT" => FailedPrecondition,
    /// The cluster is at its limit of users.
    TooManyUsers = "TOO_MANY_USERS" => ResourceExhausted,
    /// A namespace or a user has as much as its quota allows; metadata `quota`.
    QuotaExceeded = "QUOTA_EXCEEDED" => ResourceExhausted,
    /// The client read a backup so slowly that the node no longer keeps the data for it.
    BackupTooSlow = "BACKUP_TOO_SLOW" => Aborted,
    /// Stored or sent bytes do not decode.
    Corrupt = "CORRUPT" => DataLoss,
    /// An internal invariant is broken: a bug in Ticketrail.
    Internal = "INTERNAL" => Internal,
}

impl Reason {
    /// Whether the same call may be tried again as it is, after the `RetryInfo` where there is one.
    #[must_use]
    pub const fn invites_retry(self) -> bool {
        matches!(self.code(), Code::Unavailable)
            || matches!(self, Reason::Overloaded)
            || self.waits_for_room()
    }

    /// Whether a message was refused because its queue has no room for it now. A producer waits, and sends it again.
    #[must_use]
    pub const fn waits_for_room(self) -> bool {
        matches!(
            self,
            Reason::QueueFull | Reason::TooManyKeys | Reason::TooManyDeduplicationIds
        )
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_upper_snake_unique_and_parse_back() {
        for (place, reason) in Reason::ALL.iter().enumerate() {
            let word = reason.as_str();
            assert!(
                word.bytes().all(|b| b.is_ascii_uppercase() || b == b'_'),
                "{word}"
            );
            assert_eq!(Reason::parse(word), Some(*reason));
            assert!(
                Reason::ALL[..place]
                    .iter()
                    .all(|other| other.as_str() != word),
                "{word} twice"
            );
        }
        assert_eq!(Reason::parse("SOMETHING_NEW"), None);
    }

    #[test]
    fn what_somebody_has_to_decide_is_not_tried_again() {
        for (reason, code) in [
            (Reason::ProducerExists, Code::AlreadyExists),
            (Reason::ProducerNotFound, Code::NotFound),
            (Reason::RequestIdReused, Code::FailedPrecondition),
            (Reason::QueueIsExclusive, Code::FailedPrecondition),
        ] {
            assert_eq!(reason.code(), code, "{reason}");
            assert!(!reason.invites_retry(), "{reason}");
        }
    }
}

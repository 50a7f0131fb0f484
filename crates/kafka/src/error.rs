//! Kafka's error codes, and the one that each of the broker's problems gets.

use ticketrail_core::TransactionalRefusal;
use ticketrail_proto::error::{Problem, Reason};

use crate::limits::ERROR_CHARS_MAX;

/// An error code, under its name in Kafka's protocol guide.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i16)]
pub(crate) enum Code {
    UnknownServerError = -1,
    #[default]
    None = 0,
    OffsetOutOfRange = 1,
    CorruptMessage = 2,
    UnknownTopicOrPartition = 3,
    LeaderNotAvailable = 5,
    NotLeaderOrFollower = 6,
    RequestTimedOut = 7,
    MessageTooLarge = 10,
    OffsetMetadataTooLarge = 12,
    CoordinatorLoadInProgress = 14,
    CoordinatorNotAvailable = 15,
    NotCoordinator = 16,
    InvalidTopic = 17,
    NotEnoughReplicas = 19,
    InvalidRequiredAcks = 21,
    IllegalGeneration = 22,
    InconsistentGroupProtocol = 23,
    InvalidGroupId = 24,
    UnknownMemberId = 25,
    InvalidSessionTimeout = 26,
    RebalanceInProgress = 27,
    InvalidCommitOffsetSize = 28,
    TopicAuthorizationFailed = 29,
    GroupAuthorizationFailed = 30,
    ClusterAuthorizationFailed = 31,
    InvalidTimestamp = 32,
    UnsupportedSaslMechanism = 33,
    IllegalSaslState = 34,
    UnsupportedVersion = 35,
    TopicAlreadyExists = 36,
    InvalidPartitions = 37,
    InvalidReplicationFactor = 38,
    InvalidReplicaAssignment = 39,
    InvalidConfig = 40,
    NotController = 41,
    InvalidRequest = 42,
    PolicyViolation = 44,
    OutOfOrderSequenceNumber = 45,
    InvalidProducerEpoch = 47,
    InvalidTxnState = 48,
    InvalidProducerIdMapping = 49,
    InvalidTransactionTimeout = 50,
    ConcurrentTransactions = 51,
    TransactionalIdAuthorizationFailed = 53,
    SecurityDisabled = 54,
    OperationNotAttempted = 55,
    KafkaStorageError = 56,
    SaslAuthenticationFailed = 58,
    UnknownProducerId = 59,
    NonEmptyGroup = 68,
    GroupIdNotFound = 69,
    FetchSessionIdNotFound = 70,
    FencedLeaderEpoch = 74,
    UnknownLeaderEpoch = 75,
    UnsupportedCompressionType = 76,
    MemberIdRequired = 79,
    GroupMaxSizeReached = 81,
    FencedInstanceId = 82,
    GroupSubscribedToTopic = 86,
    InvalidRecord = 87,
    UnstableOffsetCommit = 88,
    ProducerFenced = 90,
    UnknownTopicId = 100,
    TransactionalIdNotFound = 105,
    UnsupportedEndpointType = 115,
}

/// What a call works on. Clients retry only the codes that they expect of a call, and fail on all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    /// It reads a topic.
    Reading,
    /// It adds or deletes records.
    Writing,
    /// It creates, changes or deletes a topic.
    Topics,
    /// It works on a group.
    Groups,
    /// It begins, extends or ends a transaction.
    Transactions,
    /// It names neither a topic nor a group.
    Cluster,
}

impl Code {
    /// The code for a problem of the broker.
    pub(crate) fn of(problem: &Problem, subject: Subject) -> Self {
        use Reason::*;
        use Subject::{Cluster, Groups, Reading, Topics, Transactions, Writing};
        match (problem.reason(), subject) {
            // Any other retriable code would promise that nothing was stored.
            (OutcomeUnknown | DeadlinePassed, Writing | Topics) => Self::RequestTimedOut,

            (Overloaded | QueueFull, Writing) => Self::NotEnoughReplicas,
            (
                NoLeader | NotLeader | NotProposed | ShuttingDown | NotYet | Overloaded
                | OutcomeUnknown | DeadlinePassed,
                _,
            ) => match subject {
                Reading | Writing => Self::NotLeaderOrFollower,
                Topics => Self::NotController,
                Groups | Transactions => Self::NotCoordinator,
                Cluster => Self::CoordinatorLoadInProgress,
            },
            (NotAllowed | NotLoggedIn | TlsRequired, _) => match subject {
                Reading | Writing | Topics => Self::TopicAuthorizationFailed,
                Groups => Self::GroupAuthorizationFailed,
                Transactions => Self::TransactionalIdAuthorizationFailed,
                Cluster => Self::ClusterAuthorizationFailed,
            },
            (QueueNotFound | NamespaceNotFound, _) => Self::UnknownTopicOrPartition,
            (GroupNotFound, _) => Self::GroupIdNotFound,
            (NotAStream, _) => Self::InvalidTopic,
            (WrongGroupType, _) => Self::InconsistentGroupProtocol,
            (QueueInUse, Groups) => Self::NonEmptyGroup,
            (TooManySessions, Groups) => Self::GroupMaxSizeReached,
            (TooManySessions, Transactions) => Self::PolicyViolation,
            (PositionOutOfRange, _) => Self::OffsetOutOfRange,
            (OutOfSequence | SequenceReused, _) => Self::OutOfOrderSequenceNumber,
            (ProducerFenced, _) => Self::InvalidProducerEpoch,
            (UnknownProducer, _) => Self::UnknownProducerId,
            (UnknownTransactionalId, _) => Self::InvalidProducerIdMapping,
            (TransactionNotOpen, _) => Self::InvalidTxnState,
            (KeyRequired, _) => Self::InvalidRecord,
            (QueueTooSmall, _) => Self::MessageTooLarge,
            (InvalidField, _) => Self::InvalidRequest,
            (QueueFull | QuotaExceeded | TooManyQueues | TooManyLabels, _) => Self::PolicyViolation,
            (Corrupt, _) => Self::KafkaStorageError,
            _ => Self::UnknownServerError,
        }
    }

    /// The code for a refused call of a transactional producer. `knows_fenced`: its version has PRODUCER_FENCED.
    pub(crate) fn of_transactional(refusal: TransactionalRefusal, knows_fenced: bool) -> Self {
        use TransactionalRefusal::*;
        match refusal {
            UnknownProducer => Self::InvalidProducerIdMapping,
            Fenced if knows_fenced => Self::ProducerFenced,
            Fenced => Self::InvalidProducerEpoch,
            OldRequest => Self::NotCoordinator,
            StillAborting => Self::ConcurrentTransactions,
            NotOpen | NotAdded => Self::InvalidTxnState,
        }
    }
}

/// Why a call, or a part of it, is refused. The default value is no error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Error {
    pub(crate) code: Code,
    /// Cause and remedy. Many answers have no field for it.
    pub(crate) message: Option<String>,
}

impl Error {
    pub(crate) fn new(code: Code, message: impl AsRef<str>) -> Self {
        let message = Some(message.as_ref().chars().take(ERROR_CHARS_MAX).collect());
        Self { code, message }
    }

    pub(crate) fn of(problem: &Problem, subject: Subject) -> Self {
        Self::new(Code::of(problem, subject), problem.message_with_commands())
    }
}

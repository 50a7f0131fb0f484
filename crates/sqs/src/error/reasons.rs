//! The error for each reason of the broker.

use ticketrail_proto::error::{Problem, Reason};

use super::{Error, Kind};

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        let mut error = match problem.reason() {
            Reason::QueueNotFound | Reason::Unroutable => Self::no_queue(),
            Reason::NotLoggedIn => not_logged_in(problem.clone()),
            reason => Self::new(kind_of(reason), problem.message_with_commands()),
        };
        error.0.reason = problem.reason();
        error
    }
}

fn not_logged_in(problem: Problem) -> Error {
    let kind = match problem.metadata("login") {
        Some("refused") => Kind::INVALID_CLIENT_TOKEN,
        Some("unencrypted") => Kind::INVALID_SECURITY,
        // The fault is this node's. The SDK repeats the request, and a load balancer may choose another node.
        Some("signing_key") => Kind::UNAVAILABLE,
        _ => Kind::ACCESS_DENIED,
    };
    let way = "sign with a key from `ticketrail user create NAME --access-key`, or set AWS_SESSION_TOKEN to a token";
    Error::new(kind, problem.with_way_to_log_in(way).message())
}

/// There is no arm for the rest, so that the compiler asks about each new reason.
fn kind_of(reason: Reason) -> Kind {
    use Reason::*;
    match reason {
        InvalidField | KeyRequired | QueueTooSmall | TooManyCopies | RoutingCycle
        | BatchRefused => Kind::INVALID_PARAMETER_VALUE,
        QueueNotFound | GroupNotFound | NamespaceNotFound | Unroutable => {
            Kind::QUEUE_DOES_NOT_EXIST
        }
        ExchangeNotFound | BindingNotFound | JobNotFound | JobEnded => Kind::RESOURCE_NOT_FOUND,
        AlreadyExists => Kind::QUEUE_NAME_EXISTS,
        LeaseLost | AlreadySettled => Kind::NOT_IN_FLIGHT,
        NotYet | GroupRequired | WrongGroupType | QueueIsExclusive | QueueInUse | ExchangeInUse => {
            Kind::UNSUPPORTED
        }
        TooManyQueues | TooManyExchanges | TooManyBindings | TooManyLabels | TooManyJobs
        | QuotaExceeded => Kind::OVER_LIMIT,
        NotLoggedIn | NotAllowed => Kind::ACCESS_DENIED,
        TlsRequired => Kind::INVALID_SECURITY,
        QueueFull
        | TooManyKeys
        | TooManyDeduplicationIds
        | Overloaded
        | NoLeader
        | NotLeader
        | OutcomeUnknown
        | ShuttingDown
        | NotProposed
        | DeadlinePassed
        | NotBootstrapped
        | NodeRemoved
        | EtagMismatch => Kind::UNAVAILABLE,
        Corrupt | Internal => Kind::INTERNAL,
        // Only calls that this protocol never makes have these reasons.
        UnknownDelivery
        | ProducerNotFound
        | SessionNotFound
        | DeadLetterNotFound
        | MessageNotFound
        | ScheduleNotFound
        | ShardNotFound
        | ShardNotReady
        | ProducerExists
        | NamespaceNotEmpty
        | QueueNotEmpty
        | NotAStream
        | PositionOutOfRange
        | TopologyTooLarge
        | ProducerFenced
        | UnknownProducer
        | SequenceReused
        | RequestIdReused
        | OutOfSequence
        | TransactionRefused
        | SessionMoved
        | TooManyNamespaces
        | TooManyProducers
        | TooManySessions
        | TooManySchedules
        | WrongCluster
        | AlreadyBootstrapped
        | VersionTooLow
        | NodeIdUsed
        | NodeNotFound
        | NodeUnreachable
        | NodeLags
        | NotAVoter
        | NoMajority
        | ChangeInProgress
        | TransferFailed
        | TooManyNodes
        | TlsNotReady
        | ArchiveNotReady
        | UserNotFound
        | UserExists
        | SecretNotFound
        | LastAdmin
        | WouldLockOut
        | TooManyUsers
        | BackupTooSlow
        | UnknownTransactionalId
        | TransactionNotOpen => Kind::UNSUPPORTED,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sdks_repeat_whatever_a_grpc_client_repeats_and_no_bad_request() {
        for &reason in Reason::ALL {
            let error = Error::from(Problem::new(reason, "why"));
            let (status, code) = (error.kind().status, format!("{:?}", reason.code()));
            assert_eq!(error.reason(), reason);
            if reason.invites_retry() || code == "DeadlineExceeded" {
                assert_eq!(status, 503, "{reason}");
            }
            match code.as_str() {
                "InvalidArgument" | "NotFound" | "AlreadyExists" => {
                    assert!(matches!(status, 400 | 404), "{reason}")
                }
                "Unauthenticated" | "PermissionDenied" => assert_eq!(status, 403, "{reason}"),
                _ => {}
            }
        }
    }
}

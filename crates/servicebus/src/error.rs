//! Errors, by the conditions that the SDKs turn into exceptions.

use ticketrail_amqp1::Error;
use ticketrail_destinations::{Refusal, RefusalKind};
use ticketrail_proto::error::{Problem, Reason};

pub(crate) type Result<T> = std::result::Result<T, Failure>;

/// A condition, with its status in answers to requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Condition(pub(crate) &'static str, pub(crate) u16);

pub(crate) const INVALID: Condition = Condition("com.microsoft:argument-error", 400);
pub(crate) const NOT_ALLOWED: Condition = Condition("amqp:not-allowed", 400);
pub(crate) const UNSUPPORTED: Condition = Condition("amqp:not-implemented", 400);
pub(crate) const UNAUTHORIZED: Condition = Condition("amqp:unauthorized-access", 401);
pub(crate) const DISABLED: Condition = Condition("com.microsoft:entity-disabled", 403);
const FULL: Condition = Condition("amqp:resource-limit-exceeded", 403);
pub(crate) const NO_ENTITY: Condition = Condition("amqp:not-found", 404);
pub(crate) const NO_MESSAGE: Condition = Condition("com.microsoft:message-not-found", 404);
pub(crate) const TIMEOUT: Condition = Condition("com.microsoft:timeout", 408);
pub(crate) const EXISTS: Condition = Condition("com.microsoft:entity-already-exists", 409);
pub(crate) const LOCK_LOST: Condition = Condition("com.microsoft:message-lock-lost", 410);
pub(crate) const SESSION_LOST: Condition = Condition("com.microsoft:session-lock-lost", 410);
pub(crate) const SESSION_TAKEN: Condition =
    Condition("com.microsoft:session-cannot-be-locked", 410);
pub(crate) const TOO_LARGE: Condition = Condition("amqp:link:message-size-exceeded", 413);
/// The SDKs try again after this one.
pub(crate) const BUSY: Condition = Condition("com.microsoft:server-busy", 503);

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) condition: Condition,
    pub(crate) problem: Problem,
}

impl Condition {
    pub(crate) fn because(self, text: impl Into<String>) -> Failure {
        let reason = match self {
            UNSUPPORTED => Reason::NotYet,
            UNAUTHORIZED => Reason::NotLoggedIn,
            NO_ENTITY => Reason::QueueNotFound,
            EXISTS => Reason::AlreadyExists,
            TIMEOUT => Reason::DeadlinePassed,
            LOCK_LOST => Reason::LeaseLost,
            SESSION_LOST => Reason::SessionNotFound,
            _ => Reason::InvalidField,
        };
        let (condition, problem) = (self, Problem::new(reason, text));
        Failure { condition, problem }
    }
}

/// Refuses what Service Bus offers and we do not.
pub(crate) fn unsupported(what: &str, remedy: &str) -> Failure {
    Refusal::unsupported(what, remedy).problem.into()
}

impl Failure {
    pub(crate) fn error(&self) -> Error {
        Error::new(self.condition.0, self.problem.message_with_commands())
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        let Refusal { kind, problem } = problem.into();
        let condition = match (problem.reason(), kind) {
            (Reason::NotYet, _) => UNSUPPORTED,
            (Reason::SessionNotFound, _) => SESSION_LOST,
            (Reason::AlreadyExists, _) => EXISTS,
            (Reason::Overloaded, _) | (_, RefusalKind::Node) => BUSY,
            (_, RefusalKind::Security) => UNAUTHORIZED,
            (_, RefusalKind::Destination) => NO_ENTITY,
            (_, RefusalKind::Resources) => FULL,
            _ => INVALID,
        };
        Self { condition, problem }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        INVALID.because(error.description)
    }
}

/// The sentences of the crate `azure`.
impl From<String> for Failure {
    fn from(text: String) -> Self {
        INVALID.because(text)
    }
}

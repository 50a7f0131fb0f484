//! Errors as AMQP reports them: a reply code, which closes the channel or the whole connection, and a sentence.

use ticketrail_gateway::runtime::patiently_for;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::limits;
use crate::wire::method::{ChannelClose, ConnectionClose};
use crate::wire::{Method, ShortString, WireError};

macro_rules! codes {
    ($($code:ident = $number:literal $name:literal,)*) => {
        /// A reply code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code {
            $($code = $number,)*
        }

        impl Code {
            /// The word with which RabbitMQ begins its reply texts. Some clients look for it.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)*
                }
            }
        }
    };
}

codes! {
    NoRoute = 312 "NO_ROUTE",
    ConnectionForced = 320 "CONNECTION_FORCED",
    AccessRefused = 403 "ACCESS_REFUSED",
    NotFound = 404 "NOT_FOUND",
    ResourceLocked = 405 "RESOURCE_LOCKED",
    PreconditionFailed = 406 "PRECONDITION_FAILED",
    FrameError = 501 "FRAME_ERROR",
    CommandInvalid = 503 "COMMAND_INVALID",
    ChannelError = 504 "CHANNEL_ERROR",
    UnexpectedFrame = 505 "UNEXPECTED_FRAME",
    ResourceError = 506 "RESOURCE_ERROR",
    NotAllowed = 530 "NOT_ALLOWED",
    NotImplemented = 540 "NOT_IMPLEMENTED",
    InternalError = 541 "INTERNAL_ERROR",
}

impl From<Reason> for Code {
    /// Most reasons map by their gRPC code, so a new reason needs no line here.
    fn from(reason: Reason) -> Self {
        use tonic::Code as Grpc;
        match (reason, reason.code()) {
            (Reason::QueueIsExclusive, _) => Self::ResourceLocked,
            (Reason::QueueInUse | Reason::TlsRequired, _)
            | (_, Grpc::Unauthenticated | Grpc::PermissionDenied) => Self::AccessRefused,
            // Clients reconnect after this code.
            (Reason::SessionNotFound | Reason::SessionMoved, _)
            | (_, Grpc::Unavailable | Grpc::DeadlineExceeded) => Self::ConnectionForced,
            (Reason::Overloaded, _) => Self::ResourceError,
            (_, Grpc::NotFound) => Self::NotFound,
            (_, Grpc::Unimplemented) => Self::NotImplemented,
            (_, Grpc::Internal | Grpc::DataLoss) => Self::InternalError,
            _ => Self::PreconditionFailed,
        }
    }
}

/// Why the node closes a channel or a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Exception {
    pub(crate) code: Code,
    pub(crate) text: String,
    /// The reason under which the metrics count it.
    pub(crate) reason: Reason,
    /// The class and method that caused it.
    cause: Option<(u16, u16)>,
}

impl Exception {
    pub(crate) fn new(code: Code, text: impl Into<String>) -> Self {
        let reason = match code {
            Code::AccessRefused => Reason::NotAllowed,
            Code::ResourceLocked => Reason::QueueIsExclusive,
            _ => Reason::InvalidField,
        };
        Self {
            code,
            text: text.into(),
            reason,
            cause: None,
        }
    }

    /// The same exception with another code.
    pub(crate) fn with_code(self, code: Code) -> Self {
        Self { code, ..self }
    }

    /// Names the method that failed, unless an earlier one is named.
    pub(crate) fn caused_by(mut self, method: (u16, u16)) -> Self {
        self.cause.get_or_insert(method);
        self
    }

    pub(crate) fn closes_connection(&self) -> bool {
        !(400..500).contains(&(self.code as u16))
    }

    /// Whether the node closes the connection without any mistake of the client.
    pub(crate) fn is_dismissal(&self) -> bool {
        matches!(
            self.code,
            Code::ConnectionForced | Code::ResourceError | Code::InternalError
        )
    }

    pub(crate) fn channel_close(&self) -> Method {
        let (class_id, method_id) = self.cause.unwrap_or_default();
        Method::ChannelClose(ChannelClose {
            reply_code: self.code as u16,
            reply_text: self.reply_text(),
            class_id,
            method_id,
        })
    }

    pub(crate) fn connection_close(&self) -> Method {
        let (class_id, method_id) = self.cause.unwrap_or_default();
        Method::ConnectionClose(ConnectionClose {
            reply_code: self.code as u16,
            reply_text: self.reply_text(),
            class_id,
            method_id,
        })
    }

    fn reply_text(&self) -> ShortString {
        ShortString::truncated(&format!("{} - {}", self.code.name(), self.text))
    }
}

impl From<Problem> for Exception {
    fn from(problem: Problem) -> Self {
        Self {
            reason: problem.reason(),
            ..Self::new(problem.reason().into(), problem.message_with_commands())
        }
    }
}

impl From<WireError> for Exception {
    fn from(error: WireError) -> Self {
        let code = match error {
            WireError::WrongContentHeader { .. } | WireError::HeartbeatOnChannel(_) => {
                Code::UnexpectedFrame
            }
            WireError::UnknownMethod { .. } => Code::NotImplemented,
            _ => Code::FrameError,
        };
        Self::new(code, error.to_string())
    }
}

/// Makes a call with a deadline, and repeats it while it had no effect for lack of a leader or of capacity. AMQP has no error that
/// asks a client to try again.
pub(crate) async fn patiently<T, F>(call: impl FnMut(Instant) -> F) -> Result<T, Problem>
where
    F: Future<Output = Result<T, Problem>>,
{
    patiently_for(limits::CALL_WAIT_MAX, call).await
}

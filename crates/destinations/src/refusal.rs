//! Why a request is refused.

use ticketrail_gateway::runtime::Notices;
use ticketrail_proto::error::{Problem, Reason};

/// A refusal, with the broker's reason for the metrics.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// What decides the class of a Java exception.
    pub kind: RefusalKind,
    /// The reason and the sentence.
    pub problem: Problem,
}

/// The kinds of errors that programs tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalKind {
    /// The login has failed, or a permission is missing.
    Security,
    /// Another connection has the client id.
    ClientId,
    /// The destination is invalid or gone.
    Destination,
    /// The selector is invalid.
    Selector,
    /// The message cannot be stored as it is.
    MessageFormat,
    /// A queue, a quota or the node is full.
    Resources,
    /// A commit had no effect.
    RolledBack,
    /// The subscription or delivery is unknown. After a failover, correct programs name such ones, too.
    Stale,
    /// This node cannot go on. The connection ends without an answer, so that a client with `failover:` asks another node.
    Node,
    /// Anything else.
    Other,
}

static NOTICES: Notices = Notices::new("client of ActiveMQ, AMQP 1.0 or MQTT");

impl Refusal {
    /// Writes it to the node's log, once.
    pub fn log(&self) {
        NOTICES.once(&format!("refused: {}", self.problem.message()));
    }

    /// A mistake of the client.
    pub fn new(kind: RefusalKind, text: impl Into<String>) -> Self {
        let problem = Problem::new(Reason::InvalidField, text);
        Self { kind, problem }
    }

    /// A mistake of no special kind.
    pub fn other(text: impl Into<String>) -> Self {
        Self::new(RefusalKind::Other, text)
    }

    /// Refuses what ActiveMQ offers and we do not.
    pub fn unsupported(what: &str, remedy: &str) -> Self {
        let text = format!("Ticketrail does not support {what}; {remedy}");
        Problem::new(Reason::NotYet, text).into()
    }

    /// The sentence for the client.
    #[must_use]
    pub fn text(&self) -> String {
        self.problem.message_with_commands()
    }

    pub(crate) fn with_kind(self, kind: RefusalKind) -> Self {
        Self { kind, ..self }
    }

    /// Whether the broker has refused for this reason.
    #[must_use]
    pub fn is(&self, reason: Reason) -> bool {
        self.problem.reason() == reason
    }
}

impl From<Problem> for Refusal {
    /// Most reasons map by their gRPC code, so a new reason needs no line here.
    fn from(problem: Problem) -> Self {
        use Reason::*;
        let is_like = |other: Reason| problem.reason().code() == other.code();
        let kind = match problem.reason() {
            NotAllowed | NotLoggedIn | TlsRequired => RefusalKind::Security,
            SessionNotFound | SessionMoved => RefusalKind::Node,
            Unroutable | QueueIsExclusive | GroupRequired => RefusalKind::Destination,
            _ if is_like(NoLeader) || is_like(DeadlinePassed) => RefusalKind::Node,
            _ if is_like(QueueNotFound) => RefusalKind::Destination,
            _ if is_like(Overloaded) => RefusalKind::Resources,
            _ => RefusalKind::Other,
        };
        Self { kind, problem }
    }
}

//! Errors as Redis reports them: a word that programs look for, and a sentence.

use std::borrow::Cow;
use std::fmt::Display;

use ticketrail_broker::ARCHIVE_KEY;
use ticketrail_proto::error::{Problem, Reason};

use crate::limits::QUOTED_BYTES_MAX;
use crate::wire::WireError;

/// The page that says what differs from Redis.
pub(crate) const PAGE: &str = "docs/migrating/redis.md";

/// Why a command fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Error {
    /// The reply, with its word. `None` ends the connection instead: that is how a Redis client learns that an outcome is unknown.
    pub(crate) text: Option<Cow<'static, str>>,
    /// The reason under which the metrics count it; `None` if the client is gone.
    pub(crate) reason: Option<Reason>,
}

impl Error {
    pub(crate) const SYNTAX: Self = Self::fixed("ERR syntax error", Reason::InvalidField);
    pub(crate) const NO_INTEGER: Self = Self::fixed(
        "ERR value is not an integer or out of range",
        Reason::InvalidField,
    );
    pub(crate) const WRONG_TYPE: Self = Self::fixed(
        "WRONGTYPE Operation against a key holding the wrong kind of value",
        Reason::NotAStream,
    );
    pub(crate) const WRONG_ANSWER: Self = Self::fixed(
        "UNSUPPORTED the broker's answer does not fit the command; please report this bug",
        Reason::Internal,
    );
    /// The client has left, or is told to.
    pub(crate) const GONE: Self = Self {
        text: None,
        reason: None,
    };

    pub(crate) const fn fixed(text: &'static str, reason: Reason) -> Self {
        Self {
            text: Some(Cow::Borrowed(text)),
            reason: Some(reason),
        }
    }

    pub(crate) fn new(word: &str, sentence: impl Display, reason: Reason) -> Self {
        Self {
            text: Some(format!("{word} {sentence}").into()),
            reason: Some(reason),
        }
    }

    /// A mistake that Redis reports, too. In a transaction it fails only its own command.
    pub(crate) fn invalid(sentence: impl Display) -> Self {
        Self::new("ERR", sentence, Reason::InvalidField)
    }

    /// Something that Redis would do. It aborts a transaction, whose other commands may rely on it. Its word is not `ERR`, which phpredis turns
    /// into `false`.
    pub(crate) fn unsupported(sentence: impl Display) -> Self {
        Self::new(
            "UNSUPPORTED",
            format_args!("{sentence} ({PAGE})"),
            Reason::NotYet,
        )
    }

    pub(crate) fn arity(command: &str) -> Self {
        Self::invalid(format_args!(
            "wrong number of arguments for '{command}' command"
        ))
    }

    pub(crate) fn is(&self, reason: Reason) -> bool {
        self.reason == Some(reason)
    }

    pub(crate) fn ends_connection(&self) -> bool {
        self.text.is_none()
    }

    /// Whether the list, stream or database does not exist.
    pub(crate) fn is_missing_key(&self) -> bool {
        self.is(Reason::QueueNotFound) || self.is(Reason::NamespaceNotFound)
    }

    /// Whether the user, or `anonymous`, lacks a right.
    pub(crate) fn is_denial(&self) -> bool {
        self.is(Reason::NotAllowed) || self.is(Reason::NotLoggedIn)
    }

    /// The same reason with another reply.
    pub(crate) fn reworded(self, text: impl Into<Cow<'static, str>>) -> Self {
        let text = Some(text.into());
        Self { text, ..self }
    }
}

/// The word for a reason; `None` if the connection must end. It is never `ERR`: the mistakes for which Redis has that word do not reach the broker.
fn word(reason: Reason) -> Option<&'static str> {
    use Reason::*;
    Some(match reason {
        OutcomeUnknown | DeadlinePassed | ShuttingDown | NodeRemoved => return None,
        NoLeader | NotProposed | Overloaded => "LOADING",
        GroupNotFound => "NOGROUP",
        GroupRequired | NotAStream | AlreadyExists => "WRONGTYPE",
        NotLoggedIn | TlsRequired => "NOAUTH",
        NotAllowed => "NOPERM",
        QueueFull
        | QueueTooSmall
        | QuotaExceeded
        | TooManyKeys
        | TooManyDeduplicationIds
        | TooManyNamespaces
        | TooManyQueues
        | TooManyLabels
        | TooManySessions => "OOM",
        _ => "UNSUPPORTED",
    })
}

impl From<Problem> for Error {
    fn from(problem: Problem) -> Self {
        let reason = problem.reason();
        let error = Self {
            text: None,
            reason: Some(reason),
        };
        match word(reason) {
            None => error,
            // After `LOADING` or `TRYAGAIN`, clients repeat the whole pipeline with its writes.
            Some(_) if problem.metadata(ARCHIVE_KEY).is_some() => {
                Self::new("IOERR", problem.message_with_commands(), reason)
            }
            Some("WRONGTYPE") => Self {
                text: Self::WRONG_TYPE.text,
                ..error
            },
            Some(word) => Self::new(word, problem.message_with_commands(), reason),
        }
    }
}

impl From<WireError> for Error {
    fn from(error: WireError) -> Self {
        let word = match error {
            WireError::TooManyArguments(_) | WireError::TooLarge(_) => "UNSUPPORTED",
            _ => "ERR",
        };
        Self::new(
            word,
            format_args!("Protocol error: {error}"),
            Reason::InvalidField,
        )
    }
}

/// The beginning of a client's text, for an error.
pub(crate) fn quoted(text: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&text[..text.len().min(QUOTED_BYTES_MAX)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_reason_that_programs_act_on_is_a_plain_error() {
        use Reason::*;
        let never_met = [
            TooManyExchanges,
            TooManyBindings,
            TooManyProducers,
            TooManyJobs,
            TooManyNodes,
            TooManyUsers,
            TooManySchedules,
        ];
        for reason in Reason::ALL.iter().filter(|it| !never_met.contains(it)) {
            let is_like = |other: Reason| reason.code() == other.code();
            let needs_a_word = [NoLeader, DeadlinePassed, QueueFull, NotLoggedIn, NotAllowed];
            if needs_a_word.into_iter().any(is_like) {
                assert_ne!(word(*reason), Some("UNSUPPORTED"), "{reason}");
            }
        }
    }
}

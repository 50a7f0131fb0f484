//! How a verb fails: the sentence, what to do next, and the exit code.

mod json;
mod login;
mod tls;

use std::io;
use std::process::ExitCode;

use ticketrail_client::proto::Refusal;
use ticketrail_client::{Code, Error};
use ticketrail_views::settings::BackoffConflict;
use tokio::signal::unix::SignalKind;

use crate::process::signals;
use crate::show::Format;
use crate::show::option::{in_options, of_a_stream, option};

pub(crate) use tls::advice as tls_advice;

/// What the exit codes mean, for `--help`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  done
  1  refused: the cluster answered, and nothing (or not everything) was done
  2  the command line is wrong
  3  unavailable: no node could do it now, and nothing was done; try again
  4  the outcome is unknown: it may or may not have been done
  5  a file, a pipe or a process on this machine failed, or a second Ctrl-C or SIGTERM arrived
  129, 130, 143  ended by SIGHUP, Ctrl-C or SIGTERM before the work was complete

With --output json, an error is one JSON object on the last line of standard error.";

/// Names of API calls and fields that the command line lacks. Advice that mentions one is removed from error messages.
const FOR_PROGRAMS: [&str; 38] = [
    "CreateNamespace",
    "CreateQueue",
    "UpdateQueue",
    "DeleteQueue",
    "CreateGroup",
    "UpdateGroup",
    "ListGroups",
    "ReadStream",
    "CreateExchange",
    "UpdateExchange",
    "DeleteExchange",
    "CreateBinding",
    "ListBindings",
    "ExplainRoute",
    "ListJobs",
    "CancelJob",
    "ListLeases",
    "Peek",
    "UndoRedrive",
    "`with_bindings`",
    "`delete_others`",
    "OpenProducer",
    "ListProducers",
    "DeleteProducer",
    "ListTransactions",
    "ListUsers",
    "GetUser",
    "CreateUser",
    "UpdateUser",
    "AddSecret",
    "EndSecret",
    "SetQuota",
    "CreateSchedule",
    "UpdateSchedule",
    "ListSchedules",
    "DeleteSchedule",
    "`mandatory`",
    "attempt id",
];

const REFUSED: u8 = 1;
const USAGE: u8 = 2;
const UNAVAILABLE: u8 = 3;
const UNKNOWN: u8 = 4;
const LOCAL: u8 = signals::EXIT_AT_ONCE;

/// The outcome of a verb.
pub type Result<T = (), E = Failure> = std::result::Result<T, E>;

/// Why a verb did not do what it was asked for.
#[derive(Debug)]
pub enum Failure {
    /// The cluster said no, or did not answer.
    Cluster {
        /// The error of the call.
        error: Error,
        /// Lines on what to do next.
        hints: Vec<String>,
        /// What to tell the user if it is unknown whether the call took effect.
        effect: Effect,
        /// Whether the settings that the error names belong to a stream.
        is_of_stream: bool,
    },
    /// The cluster answered, and part of the work was refused; the sentence says what.
    Refused(String),
    /// A node is not as healthy as required; the text says which, and what to do.
    Unwell(String),
    /// The command line asks for something that makes no sense.
    Usage(String),
    /// A local operation failed, such as reading a file.
    Local(String),
    /// A signal interrupted the command; the text says how far it got, and how to continue.
    Stopped {
        /// The signal.
        by: SignalKind,
        /// The text for standard error.
        text: String,
    },
    /// The reader of our output has gone.
    BrokenPipe,
}

/// What it means for the user when a failed call may or may not have taken effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The command is not idempotent, so the user should check before retrying.
    LookFirst,
    /// The command is idempotent.
    Repeatable,
    /// Part of the work is done and a retry would repeat it; a hint says how to do the rest.
    Partly,
    /// Only a preparatory step has an unknown outcome.
    Nothing,
    /// A read stopped before its end.
    Incomplete,
}

impl Failure {
    /// A failure of this machine, with the file or step that failed.
    pub fn local(what: impl std::fmt::Display, error: impl std::fmt::Display) -> Self {
        Self::Local(format!("{what}: {error}"))
    }

    /// Builds an error like the library's or the cluster's, for a problem that was detected locally.
    pub(crate) fn of_reason(code: Code, reason: &str, message: String) -> Self {
        Self::from(Error::from(&Refusal {
            code: code as i32,
            reason: reason.to_owned(),
            message,
            ..Default::default()
        }))
    }

    /// Converts the error of a preparatory call, made before the command has changed anything.
    pub(crate) fn before_change(error: Error) -> Self {
        Self::from(error).with_effect(Effect::Nothing)
    }

    /// Adds a line on what to do next.
    pub fn hint(self, hint: impl Into<String>) -> Self {
        self.hints([hint])
    }

    /// Adds any number of lines on what to do next.
    pub(crate) fn hints(mut self, lines: impl IntoIterator<Item: Into<String>>) -> Self {
        if let Self::Cluster { hints, .. } = &mut self {
            hints.extend(lines.into_iter().map(Into::into));
        }
        self
    }

    /// Changes each text that says what to do next.
    pub(crate) fn with_advice(mut self, change: impl Fn(&str) -> String) -> Self {
        match &mut self {
            Self::Cluster { hints, .. } => hints.iter_mut().for_each(|hint| *hint = change(hint)),
            Self::Refused(text) | Self::Usage(text) => *text = change(text),
            _ => {}
        }
        self
    }

    /// Sets what to tell the user if it is unknown whether the call took effect.
    pub fn with_effect(mut self, said: Effect) -> Self {
        if let Self::Cluster { effect, .. } = &mut self {
            *effect = said;
        }
        self
    }

    /// Sets whether the settings that the error names belong to a stream.
    pub(crate) fn for_stream(mut self, is_stream: bool) -> Self {
        if let Self::Cluster { is_of_stream, .. } = &mut self {
            *is_of_stream = is_stream;
        }
        self
    }

    /// The exit code of the process, as `--help` lists them.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Cluster {
                error,
                effect: Effect::Nothing | Effect::Incomplete,
                ..
            } if error.is_outcome_unknown() => UNAVAILABLE,
            Self::Cluster { error, .. } if error.is_outcome_unknown() => UNKNOWN,
            Self::Cluster { error, .. }
                if matches!(
                    error.reason(),
                    "INVALID_ENDPOINT" | "INVALID_CA" | "INVALID_LOGIN"
                ) =>
            {
                USAGE
            }
            Self::Cluster {
                effect: Effect::Partly,
                ..
            } => REFUSED,
            Self::Cluster { error, .. } if error.is_retryable() => UNAVAILABLE,
            Self::Unwell(_) => UNAVAILABLE,
            Self::Cluster { .. } | Self::Refused(_) => REFUSED,
            Self::Usage(_) => USAGE,
            Self::Local(_) => LOCAL,
            // By shell convention, the exit code is 128 plus the signal number.
            Self::Stopped { by, .. } => u8::try_from(128 + by.as_raw_value()).unwrap_or(LOCAL),
            Self::BrokenPipe => 0,
        }
    }

    /// What goes to standard error, line by line.
    pub fn lines(&self) -> Vec<String> {
        match self {
            Self::Cluster {
                error,
                hints,
                effect,
                is_of_stream,
            } => {
                let sentence = in_options(for_people(error), error.field());
                let mut lines = vec![format!("error: {sentence} ({})", error.reason())];
                // Skip violations that the error message already contains, as it often does if there is only one.
                let violations = error.violations().iter();
                let violations =
                    violations.filter(|(_, text)| !error.message().contains(text.as_str()));
                lines.extend(violations.map(|(subject, text)| {
                    let subject = option(subject).unwrap_or(subject);
                    format!("  {subject}: {text}")
                }));
                if *is_of_stream {
                    lines = lines.iter().map(|line| of_a_stream(line)).collect();
                }
                lines.extend(advice(error, *effect).map(|text| format!("  {text}")));
                lines.extend(hints.iter().map(|text| format!("  {text}")));
                lines
            }
            Self::Refused(text) | Self::Unwell(text) | Self::Local(text) => {
                vec![format!("error: {text}")]
            }
            Self::Usage(text) => {
                vec![
                    format!("error: {text}"),
                    "  see the same command with --help".to_owned(),
                ]
            }
            Self::Stopped { text, .. } => vec![text.clone()],
            Self::BrokenPipe => Vec::new(),
        }
    }

    /// Prints the failure to standard error as text or JSON, and returns the exit code. Standard output is only for results.
    pub fn report(&self, format: Format) -> ExitCode {
        use io::Write;
        let mut stderr = io::stderr().lock();
        let lines = match format {
            Format::Table => self.lines(),
            Format::Json => Vec::from_iter(json::object(self).map(|object| object.to_string())),
        };
        for line in lines {
            // Ignore a failed write to standard error: there is nowhere left to report it.
            let _ = writeln!(stderr, "{line}");
        }
        if let Self::Stopped { by, .. } = self {
            signals::end_by(*by);
        }
        ExitCode::from(self.exit_code())
    }
}

/// The cluster's error message, without advice about API calls. Advice for the command line is added separately, as hints.
pub(crate) fn for_people(error: &Error) -> &str {
    match error.reason() {
        // A short message is enough: the hints list the refused items as the user typed them.
        "TRANSACTION_REFUSED" => "the transaction was refused, and nothing was done",
        // Keep these messages whole: they suggest a command, in which a name could be mistaken for an API call.
        "NOT_ALLOWED" | "NOT_LOGGED_IN" => error.message(),
        _ => without_calls(error.message()),
    }
}

fn without_calls(sentence: &str) -> &str {
    // Only this ending is removed, because the advice before it names the stream's groups.
    let sentence = sentence.trim_end_matches(", or only look with ReadStream");
    match sentence.rsplit_once("; ") {
        Some((fact, advice)) if FOR_PROGRAMS.iter().any(|word| advice.contains(word)) => fact,
        _ => sentence,
    }
}

fn advice(error: &Error, effect: Effect) -> Option<&'static str> {
    if error.is_outcome_unknown() {
        return Some(match effect {
            Effect::Incomplete => return None,
            Effect::LookFirst | Effect::Partly => {
                "the outcome is unknown: it may or may not have been done; check before you repeat it"
            }
            Effect::Repeatable => {
                "the outcome is unknown; run the same command again: repeating it does no harm"
            }
            Effect::Nothing => "nothing was sent yet; run the same command again",
        });
    }
    let is_of_quota = error.metadata("quota").is_some();
    match error.reason() {
        "QUEUE_FULL" if is_of_quota => Some(
            "the namespace has space again when messages are acknowledged or purged, or its streams retain less; a longer --timeout waits \
             for that",
        ),
        "NO_LEADER" if effect == Effect::Partly => {
            Some("`ticketrail cluster status` shows which nodes are up, and what they wait for")
        }
        "QUEUE_FULL" if effect == Effect::Partly => Some(
            "the queue accepts messages again when consumers have acknowledged some; a longer --timeout waits for that",
        ),
        "CONNECT_FAILED" => Some(
            "is the cluster running? start one with `ticketrail dev`, or name its nodes with --endpoints",
        ),
        "NO_LEADER" => Some(
            "`ticketrail cluster status` shows which nodes are up, and what they wait for; nothing was done, try again",
        ),
        "QUEUE_FULL" => Some(
            "the queue accepts messages again when consumers have acknowledged some: try again, or wait longer with --timeout",
        ),
        "TOO_MANY_KEYS" => Some(
            "an ordering key is released when its messages are done; list the waiting keys: `ticketrail queue keys QUEUE`",
        ),
        "TOO_MANY_DEDUPLICATION_IDS" => Some(
            "shorten the window with `ticketrail queue update QUEUE --deduplication-window DURATION`, or wait longer with --timeout",
        ),
        "QUEUE_TOO_SMALL" if !is_of_quota => Some(
            "see its limits with `ticketrail queue show`, raise them with `ticketrail queue update`",
        ),
        "QUEUE_IS_EXCLUSIVE" => Some(
            "browse its messages with `ticketrail queue peek`; for a copy of what an exchange sends it, bind a queue of your own: \
             `ticketrail binding create`",
        ),
        "TOO_MANY_PRODUCERS" => Some(
            "delete names that are no longer needed: `ticketrail producer list`, `ticketrail producer delete NAME`",
        ),
        "DEAD_LETTER_NOT_FOUND" => Some(
            "it was redriven or deleted meanwhile, or a consumer has leased it: see `ticketrail lease list`",
        ),
        "JOB_NOT_FOUND" | "JOB_ENDED" => {
            Some("see the jobs, and what they did: ticketrail dead jobs")
        }
        "TOO_MANY_SCHEDULES" => Some(
            "delete schedules that are no longer needed: `ticketrail schedule list`, `ticketrail schedule delete NAME`",
        ),
        "TOO_MANY_JOBS" => Some(
            "wait until one has finished, or cancel one: `ticketrail dead jobs`, `ticketrail dead cancel JOB`",
        ),
        "UNIMPLEMENTED" => Some(
            "is this a Ticketrail server, of a compatible version? It may also be the port for nodes (7500), not the one for clients (7400)",
        ),
        _ => tls_advice(error).or_else(|| login::advice(error)),
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Cluster {
            error,
            hints: Vec::new(),
            effect: Effect::LookFirst,
            is_of_stream: false,
        }
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::BrokenPipe => Self::BrokenPipe,
            _ => Self::Local(error.to_string()),
        }
    }
}

impl From<BackoffConflict> for Failure {
    fn from(conflict: BackoffConflict) -> Self {
        Self::Usage(conflict.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_at_a_terminal_is_told_to_call_the_api() {
        for (sentence, told) in [
            (
                "queue `a; b` not found; create it with CreateQueue",
                "queue `a; b` not found",
            ),
            (
                "the deadline passed; it may or may not have been done: repeat it with the same attempt id",
                "the deadline passed",
            ),
            (
                "job 7 has ended; undo a redrive with UndoRedrive",
                "job 7 has ended",
            ),
            (
                "no message was ever stored under the producer name `till`; ListProducers shows the existing names",
                "no message was ever stored under the producer name `till`",
            ),
            (
                "the queue is not empty; purge it",
                "the queue is not empty; purge it",
            ),
        ] {
            assert_eq!(without_calls(sentence), told);
        }
    }

    #[test]
    fn what_is_done_in_part_is_not_to_be_tried_again() {
        for reason in ["NO_LEADER", "QUEUE_FULL"] {
            let refusal = Refusal {
                code: Code::Unavailable as i32,
                reason: reason.to_owned(),
                ..Default::default()
            };
            let failure = || Failure::from(Error::from(&refusal));
            assert_eq!(failure().exit_code(), 3);
            assert!(failure().lines()[1].contains("try again"));
            let partly = failure().with_effect(Effect::Partly);
            assert_eq!(partly.exit_code(), 1);
            assert!(!partly.lines()[1].contains("try again"));
        }
    }

    #[test]
    fn each_kind_has_its_exit_code_and_a_broken_pipe_is_quiet() {
        assert_eq!(Failure::Usage("x".into()).exit_code(), 2);
        assert_eq!(Failure::Refused("x".into()).exit_code(), 1);
        assert_eq!(Failure::Unwell("x".into()).exit_code(), 3);
        assert_eq!(Failure::Local("x".into()).exit_code(), 5);
        assert_eq!(Failure::from(BackoffConflict).exit_code(), 2);
        let stopped = |by| Failure::Stopped {
            by,
            text: "x".into(),
        };
        assert_eq!(stopped(SignalKind::interrupt()).exit_code(), 130);
        assert_eq!(stopped(SignalKind::terminate()).exit_code(), 143);
        let broken = Failure::from(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!(broken.exit_code(), 0);
        assert!(broken.lines().is_empty());
        let endpoint = ticketrail_client::parse_endpoints("nonsense").unwrap_err();
        assert_eq!(Failure::from(endpoint).exit_code(), 2);
    }
}

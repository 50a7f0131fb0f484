//! The client's error type: a stable reason code, a human-readable message, and whether the request may have taken effect.

mod handshake;
mod refused_item;

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::fmt;
use std::time::Duration;

use ticketrail_api::Reason;
use ticketrail_api::v1::Refusal;
use tonic::{Code, Status};
use tonic_types::StatusExt;

pub use refused_item::RefusedItem;
use refused_item::RefusedItems;

/// The result of everything that talks to the cluster.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The endpoint could not be connected to; nothing was done. Made by this client.
pub(crate) const CONNECT_FAILED: &str = "CONNECT_FAILED";
/// A node is not trusted, or does not speak TLS; nothing was done. Made by this client.
pub(crate) const TLS_FAILED: &str = "TLS_FAILED";
/// The CA of the options cannot be used. Made by this client.
pub(crate) const INVALID_CA: &str = "INVALID_CA";
/// The connection broke before the answer; the outcome is unknown. Made by this client.
pub(crate) const CONNECTION_BROKEN: &str = "CONNECTION_BROKEN";
/// The time for the call was over before the answer; the outcome is unknown. Made by this client.
pub(crate) const TIMED_OUT: &str = "TIMED_OUT";
/// The time for the call was over before it was sent; nothing was done. Made by this client.
pub(crate) const NOT_PROPOSED: &str = "NOT_PROPOSED";
/// The node is shutting down; the request had no effect.
pub(crate) const SHUTTING_DOWN: &str = "SHUTTING_DOWN";
/// The server cannot know whether the request took effect.
pub(crate) const OUTCOME_UNKNOWN: &str = "OUTCOME_UNKNOWN";

/// The failure of a call, or of one message in a streaming call.
///
/// The client has already retried where that is safe, until its [`timeout`](crate::ClientOptions::timeout). To handle an error, ask three questions:
///
/// | question | answer |
/// | --- | --- |
/// | What is wrong? | [`is`](Error::is) and [`reason`](Error::reason), a stable word to match on; [`field`](Error::field) and [`metadata`](Error::metadata) name the object; the text is the server's message, and says what to do |
/// | Was it done? | not unless [`is_outcome_unknown`](Error::is_outcome_unknown): then it may have been, or may still be |
/// | Should I retry? | [`is_retryable`](Error::is_retryable): later that may succeed, after [`retry_after`](Error::retry_after); [`is_safe_to_retry`](Error::is_safe_to_retry): and nothing is done twice |
///
/// ```no_run
/// use ticketrail_client::{Client, Publication, Reason};
///
/// # async fn example(client: Client) -> ticketrail_client::Result<()> {
/// match client.publish([Publication::to_queue("orders", "one coffee")]).await {
///     Ok(_) => println!("stored"),
///     Err(error) if error.is(Reason::Unroutable) => println!("create the queue first"),
///     Err(error) if error.is_safe_to_retry() => println!("not stored; later, perhaps: {error}"),
///     Err(error) if error.is_outcome_unknown() => println!("look whether it is there: {error}"),
///     Err(error) => return Err(error),
/// }
/// # Ok(())
/// # }
/// ```
///
/// [An id of your own](crate::Client::publish_with_request_id) avoids that third case, and so does a
/// [`Producer`](crate::Producer): what is sent again is stored once.
#[derive(Clone)]
pub struct Error(Box<Inner>);

#[derive(Clone)]
struct Inner {
    code: Code,
    reason: String,
    message: String,
    field: Option<String>,
    violations: Vec<(String, String)>,
    metadata: BTreeMap<String, String>,
    refused: RefusedItems,
    retry_after: Option<Duration>,
    outcome_unknown: bool,
    from_server: bool,
}

impl Error {
    /// The gRPC status code.
    pub fn code(&self) -> Code {
        self.0.code
    }

    /// The stable UPPER_SNAKE reason, such as `QUEUE_NOT_FOUND`. The server's are those of [`Reason`]; this client
    /// adds:
    ///
    /// | reason | what happened | was it done? |
    /// | --- | --- | --- |
    /// | `INVALID_ENDPOINT` | an endpoint or the server name cannot be read, or `http://` is given with a CA | no |
    /// | `INVALID_CA` | the CA cannot be read, or has no certificate | no |
    /// | `INVALID_LOGIN` | the credentials cannot be read, conflict, or would be sent unencrypted | no |
    /// | `CONNECT_FAILED` | no connection to any endpoint | no |
    /// | `TLS_FAILED` | the TLS handshake failed; the [`metadata`](Error::metadata) `cause` is `ca`, `name`, `date`, `not_tls`, `client_certificate` or `other` | no |
    /// | `NOT_PROPOSED` | the call timed out before it could be sent | no |
    /// | `CONNECTION_BROKEN` | the connection broke before the answer | unknown |
    /// | `TIMED_OUT` | the call timed out before the answer | unknown |
    /// | `CLOSED` | the producer, consumer or worker ended before the answer | unknown |
    ///
    /// An error from any other server, such as a proxy, has its gRPC code as the reason.
    pub fn reason(&self) -> &str {
        &self.0.reason
    }

    /// Whether the error has this server-defined reason. The client library also produces two of these reasons itself:
    /// `INVALID_FIELD` and `NOT_PROPOSED`.
    pub fn is(&self, reason: Reason) -> bool {
        self.0.reason == reason.as_str()
    }

    /// The human-readable description.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The field of the request that is wrong, such as `items[3].message.body`, for `INVALID_ARGUMENT`.
    pub fn field(&self) -> Option<&str> {
        self.0.field.as_deref()
    }

    /// The individual problems, as (subject, description): the invalid fields of a request, or the settings
    /// in which an existing queue differs from its declaration.
    pub fn violations(&self) -> &[(String, String)] {
        &self.0.violations
    }

    /// Looks up a detail of the error by its key, such as `queue`, `namespace` or `expected_sequence`.
    pub fn metadata(&self, key: &str) -> Option<&str> {
        self.0.metadata.get(key).map(String::as_str)
    }

    /// How long to wait before trying again, where that can help.
    pub fn retry_after(&self) -> Option<Duration> {
        self.0.retry_after
    }

    /// Whether the request may have taken effect. `false` means that it certainly did not.
    pub fn is_outcome_unknown(&self) -> bool {
        self.0.outcome_unknown
    }

    /// Whether a retry may succeed: `UNAVAILABLE`, `RESOURCE_EXHAUSTED` or `TRANSACTION_REFUSED` with a time to wait, or `NOT_PROPOSED`.
    /// If the [outcome is unknown](Error::is_outcome_unknown), the request may then take effect twice.
    pub fn is_retryable(&self) -> bool {
        match self.0.code {
            Code::Unavailable => true,
            Code::ResourceExhausted => self.0.retry_after.is_some(),
            Code::Aborted => self.is(Reason::TransactionRefused) && self.0.retry_after.is_some(),
            Code::DeadlineExceeded => self.reason() == NOT_PROPOSED,
            _ => false,
        }
    }

    /// Whether a retry may succeed, and the request has certainly had no effect so far.
    pub fn is_safe_to_retry(&self) -> bool {
        self.is_retryable() && !self.is_outcome_unknown()
    }

    /// Whether a request that is safe to repeat may succeed later.
    pub(crate) fn is_transient(&self) -> bool {
        self.is_retryable() || self.code() == Code::DeadlineExceeded
    }

    /// Whether a queue is at its limit of messages, keys or deduplication ids, so that the publish must wait for room.
    pub(crate) fn waits_for_room(&self) -> bool {
        let reasons = [
            Reason::QueueFull,
            Reason::TooManyKeys,
            Reason::TooManyDeduplicationIds,
        ];
        reasons.into_iter().any(|reason| self.is(reason))
    }

    /// The login is wrong, or its user lacks a right.
    pub(crate) fn is_about_access(&self) -> bool {
        self.is(Reason::NotLoggedIn) || self.is(Reason::NotAllowed)
    }

    /// No node answered, or the connection broke: the error says nothing about the request.
    pub(crate) fn is_connection(&self) -> bool {
        self.is_unreachable() || matches!(self.reason(), CONNECTION_BROKEN | TIMED_OUT)
    }

    /// Whether this is a connection error that gives no sign that the node is running. A TLS failure does give such a sign.
    pub(crate) fn is_silence(&self) -> bool {
        self.is_connection() && self.reason() != TLS_FAILED
    }

    /// There was no connection to send the request on.
    pub(crate) fn is_unreachable(&self) -> bool {
        matches!(self.reason(), CONNECT_FAILED | TLS_FAILED)
    }

    /// Whether the node is stopping, cut off from the cluster, or unreachable. The request had no effect,
    /// and another node may be able to serve it.
    pub(crate) fn is_turned_away(&self) -> bool {
        let elsewhere = self.names_others() && !self.is_outcome_unknown();
        elsewhere || self.is_unreachable() || self.reason() == SHUTTING_DOWN
    }

    /// Whether the error lists other nodes to try instead.
    pub(crate) fn names_others(&self) -> bool {
        self.metadata("nodes").is_some()
    }

    /// The other nodes that a stopping node named, as `host:port`.
    pub(crate) fn other_nodes(&self) -> impl Iterator<Item = &str> {
        let nodes = self.metadata("nodes").unwrap_or_default();
        nodes.split(',').filter(|address| !address.is_empty())
    }

    pub(crate) fn new(code: Code, reason: &str, message: impl Into<String>) -> Self {
        Self(Box::new(Inner {
            code,
            reason: reason.to_owned(),
            message: message.into(),
            field: None,
            violations: Vec::new(),
            metadata: BTreeMap::new(),
            refused: RefusedItems::default(),
            retry_after: None,
            outcome_unknown: matches!(reason, CONNECTION_BROKEN | TIMED_OUT | OUTCOME_UNKNOWN),
            from_server: false,
        }))
    }

    pub(crate) fn invalid(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, reason, message)
    }

    /// The producer or consumer was closed before the request was answered.
    pub(crate) fn closed(what: &str) -> Self {
        let message = format!("the {what} was closed before this was answered");
        let mut error = Self::new(Code::Aborted, "CLOSED", message);
        error.0.outcome_unknown = true;
        error
    }

    pub(crate) fn timed_out(endpoint: &str, after: Duration) -> Self {
        let message = format!("{endpoint} gave no answer within {after:.1?}");
        Self::new(Code::DeadlineExceeded, TIMED_OUT, message)
    }

    pub(crate) fn stream_ended(endpoint: &str) -> Self {
        let message = format!("{endpoint} ended the stream");
        Self::new(Code::Unavailable, CONNECTION_BROKEN, message)
    }

    /// If `unknown` is true, marks the outcome as unknown, because an earlier attempt of the same call may have taken effect.
    pub(crate) fn with_outcome_unknown(mut self, unknown: bool) -> Self {
        if unknown && !self.0.outcome_unknown {
            self.0.outcome_unknown = true;
            // Reword the node's message: its "nothing was done" is true only of the last attempt.
            let message = self.0.message.trim_end_matches("; try again");
            self.0.message =
                message.replace("nothing was done", "an earlier attempt may have succeeded");
        }
        self
    }

    pub(crate) fn with_field(mut self, field: &str) -> Self {
        self.0.field = Some(field.to_owned());
        self
    }

    pub(crate) fn with_metadata(mut self, key: &str, value: &str) -> Self {
        self.0.metadata.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Adds the queue's name to the error's text and metadata.
    pub(crate) fn with_queue(mut self, queue: &str) -> Self {
        if queue.is_empty() {
            return self;
        }
        if !self.0.message.contains(&format!("`{queue}`")) {
            self.0.message = format!("queue `{queue}`: {}", self.0.message);
        }
        let named = self.0.metadata.entry("queue".to_owned());
        named.or_insert_with(|| queue.to_owned());
        self
    }

    pub(crate) fn with_message(mut self, message: impl Into<String>) -> Self {
        self.0.message = message.into();
        self
    }

    pub(crate) fn from_status(status: &Status, endpoint: &str) -> Self {
        match status.get_details_error_info() {
            Some(info) => Self::from_server(status, info.reason, info.metadata),
            None => Self::from_transport(status, endpoint),
        }
    }

    fn from_server(
        status: &Status,
        reason: String,
        metadata: impl IntoIterator<Item = (String, String)>,
    ) -> Self {
        let mut error = Self::new(status.code(), &reason, status.message());
        let inner = &mut *error.0;
        inner.from_server = true;
        inner.metadata = metadata.into_iter().collect();
        inner.field = inner.metadata.get("field").cloned();
        inner.outcome_unknown |= status.code() == Code::DeadlineExceeded && reason != NOT_PROPOSED;
        inner.retry_after = status
            .get_details_retry_info()
            .and_then(|info| info.retry_delay);
        if reason == Reason::TransactionRefused.as_str() {
            inner.refused = RefusedItems::from_status(status);
        }
        if let Some(request) = status.get_details_bad_request() {
            for one in request.field_violations {
                inner.violations.push((one.field, one.description));
            }
            if let Some((field, _)) = inner.violations.first() {
                inner.field = Some(field.clone());
            }
        }
        if let Some(failure) = status.get_details_precondition_failure() {
            for one in failure.violations {
                inner.violations.push((one.subject, one.description));
            }
        }
        error
    }

    /// Converts a status that lacks Ticketrail's error details: one from tonic, the network, or some other server.
    fn from_transport(status: &Status, endpoint: &str) -> Self {
        let handshake = find::<ticketrail_tls::HandshakeError>(status);
        if let Some(error) = handshake.and_then(|error| handshake::failure(error, endpoint)) {
            return error;
        }
        if find::<tonic::ConnectError>(status).is_some() {
            let message = format!("cannot connect to {endpoint}: {}", root_cause(status));
            return Self::new(Code::Unavailable, CONNECT_FAILED, message);
        }
        if find::<hyper::Error>(status).is_some_and(hyper::Error::is_canceled) {
            let message = format!("{endpoint} closed the connection before this was sent");
            return Self::new(Code::Unavailable, CONNECT_FAILED, message);
        }
        if find::<h2::Error>(status).is_some_and(is_skipped_by_go_away) {
            let message = format!("{endpoint} closed the connection before it looked at this");
            return Self::new(Code::Unavailable, CONNECT_FAILED, message);
        }
        let has_expired = find::<tonic::TimeoutExpired>(status).is_some();
        if status.code() == Code::DeadlineExceeded || has_expired {
            let message = format!("{endpoint} gave no answer in time");
            return Self::new(Code::DeadlineExceeded, TIMED_OUT, message);
        }
        if status.source().is_some() || status.code() == Code::Unavailable {
            let message = format!("the connection to {endpoint} broke: {}", root_cause(status));
            return Self::new(Code::Unavailable, CONNECTION_BROKEN, message);
        }
        let reason = format!("{:?}", status.code()).to_uppercase();
        let text = status.message();
        let message = format!("{endpoint} answered without a Ticketrail error reason: {text}");
        let mut error = Self::new(status.code(), &reason, message);
        error.0.outcome_unknown = matches!(
            status.code(),
            Code::Unknown | Code::Internal | Code::Cancelled
        );
        error
    }
}

impl From<&Refusal> for Error {
    fn from(refusal: &Refusal) -> Self {
        let mut error = Self::new(Code::from(refusal.code), &refusal.reason, &refusal.message);
        let inner = &mut *error.0;
        inner.from_server = true;
        inner.metadata = refusal.metadata.clone();
        inner.field = Some(refusal.field.clone()).filter(|field| !field.is_empty());
        inner.retry_after = refusal
            .retry_after
            .and_then(|duration| Duration::try_from(duration).ok());
        error
    }
}

/// Whether a stopping server never processed the call. Its GOAWAY frame names the last call that it handles (RFC 9113, 6.8). Only later
/// calls get this error; earlier ones get a different error if the connection breaks.
fn is_skipped_by_go_away(error: &h2::Error) -> bool {
    error.is_go_away() && error.is_remote() && error.reason() == Some(h2::Reason::NO_ERROR)
}

fn causes(status: &Status) -> impl Iterator<Item = &(dyn StdError + 'static)> {
    std::iter::successors(status.source(), |&error| error.source())
}

/// Finds the first error of type `E` in the source chain of `status`.
fn find<E: StdError + 'static>(status: &Status) -> Option<&E> {
    causes(status).find_map(|error| error.downcast_ref())
}

fn root_cause(status: &Status) -> String {
    let root = causes(status).last();
    root.map_or_else(|| status.message().to_owned(), |error| error.to_string())
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.0.message, self.0.reason)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Error")
            .field("code", &self.0.code)
            .field("reason", &self.0.reason)
            .field("message", &self.0.message)
            .field("metadata", &self.0.metadata)
            .field("outcome_unknown", &self.0.outcome_unknown)
            .field("from_server", &self.0.from_server)
            .finish_non_exhaustive()
    }
}

impl StdError for Error {}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic_types::ErrorDetails;

    fn status(code: Code, reason: &str) -> Status {
        let mut details = ErrorDetails::new();
        details
            .set_error_info(
                reason,
                "ticketrail",
                [("queue".to_owned(), "orders".to_owned())],
            )
            .set_retry_info(Some(Duration::from_millis(250)))
            .add_bad_request_violation("items[0].message", "is missing");
        Status::with_error_details(code, "queue `orders` is full", details)
    }

    #[test]
    fn reads_the_details_of_the_server() {
        let error = Error::from_status(&status(Code::ResourceExhausted, "QUEUE_FULL"), "x");
        assert_eq!(error.reason(), "QUEUE_FULL");
        assert_eq!(error.metadata("queue"), Some("orders"));
        assert_eq!(error.retry_after(), Some(Duration::from_millis(250)));
        assert_eq!(error.field(), Some("items[0].message"));
        assert!(error.is(Reason::QueueFull) && !error.is(Reason::Overloaded));
        assert!(error.is_retryable() && error.is_safe_to_retry());
        assert!(!error.is_outcome_unknown());
        assert_eq!(error.to_string(), "queue `orders` is full (QUEUE_FULL)");
    }

    #[test]
    fn knows_which_outcomes_are_unknown() {
        let cases = [
            (Code::Unavailable, "NO_LEADER", false),
            (Code::Unavailable, "OUTCOME_UNKNOWN", true),
            (Code::DeadlineExceeded, "DEADLINE", true),
            (Code::DeadlineExceeded, "NOT_PROPOSED", false),
            (Code::NotFound, "QUEUE_NOT_FOUND", false),
        ];
        for (code, reason, unknown) in cases {
            let error = Error::from_status(&status(code, reason), "x");
            assert_eq!(error.is_outcome_unknown(), unknown, "{reason}");
        }
    }

    #[test]
    fn what_came_too_late_to_be_begun_is_safe_to_retry() {
        let safe = |reason| {
            let error = Error::from_status(&status(Code::DeadlineExceeded, reason), "x");
            error.is_safe_to_retry()
        };
        assert!(safe("NOT_PROPOSED") && !safe("DEADLINE_PASSED"));
        let unsure = Error::new(Code::DeadlineExceeded, NOT_PROPOSED, "too late");
        assert!(!unsure.with_outcome_unknown(true).is_safe_to_retry());
    }

    #[test]
    fn an_unknown_outcome_never_says_that_nothing_was_done() {
        let status = ticketrail_proto::error::Problem::no_leader(Duration::ZERO).into_status();
        let told = |unknown| Error::from_status(&status, "x").with_outcome_unknown(unknown);
        assert!(told(false).message().contains("nothing was done"));
        assert_eq!(
            told(true).message(),
            "the cluster has no leader at the moment, an earlier attempt may have succeeded"
        );
    }

    #[test]
    fn a_broken_connection_leaves_the_outcome_unknown() {
        let cause = std::io::Error::other("reset by peer");
        let error = Error::from_status(&Status::from_error(Box::new(cause)), "http://a:1");
        assert_eq!(error.reason(), CONNECTION_BROKEN);
        assert!(error.is_outcome_unknown() && error.is_retryable());
        assert!(!error.is_safe_to_retry());
    }

    #[test]
    fn a_foreign_server_is_named() {
        let error = Error::from_status(&Status::unimplemented("no such service"), "http://a:1");
        assert_eq!(error.reason(), "UNIMPLEMENTED");
        assert!(error.message().contains("http://a:1") && !error.is_retryable());
    }
}

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::time::Duration;

use ticketrail_core::split_group;
use tonic::Status;
use tonic::metadata::{AsciiMetadataKey, MetadataMap};
use tonic_types::{ErrorDetails, StatusExt};

use super::{DOMAIN, Reason};
use crate::v1::{Refusal, TransactionRefusal};

/// The key prefix of the plain-text trailers, which any gRPC stub can read. They carry the reason, the retry delay and the error's metadata.
const PLAIN_PREFIX: &str = "ticketrail-";
/// The longest value sent as a plain-text trailer. Longer values appear only in the status details, since headers must be small.
const PLAIN_BYTES_MAX: usize = 256;

/// Maximum bytes reported about further invalid fields: clients limit the size of the header that carries them.
const FURTHER_BYTES_MAX: usize = 2_048;

/// A refusal on its way to a client, independent of whether it refuses a call or one item. It becomes
/// a [`Status`] or a [`Refusal`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem(Box<ProblemData>);

/// The contents of a `Problem`. They are boxed, so that a `Result`, which is nearly always `Ok`, stays small.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ProblemData {
    reason: Reason,
    message: String,
    metadata: BTreeMap<String, String>,
    field: Option<(String, String)>,
    /// Invalid fields after the first, as (path, description).
    further: Vec<(String, String)>,
    retry_after: Option<Duration>,
    quota: Option<(String, String)>,
    preconditions: Vec<(String, String)>,
    /// Details of our own types, as bytes to append to an encoded `google.rpc.Status`.
    own_details: Vec<u8>,
}

impl ProblemData {
    /// The field that the problem is about, and what is wrong with it.
    fn wrong(&self) -> Option<(String, String)> {
        let named = || Some((self.metadata.get("field")?.clone(), self.message.clone()));
        self.field.clone().or_else(named)
    }
}

impl Problem {
    /// Creates a problem. `message` should name the affected object and tell the user what to do.
    #[must_use]
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self(Box::new(ProblemData {
            reason,
            message: message.into(),
            metadata: BTreeMap::new(),
            field: None,
            further: Vec::new(),
            retry_after: None,
            quota: None,
            preconditions: Vec::new(),
            own_details: Vec::new(),
        }))
    }

    /// A field is out of bounds. `field` is its path from the request (`items[3].message.body`), `must`
    /// completes "must be ...".
    #[must_use]
    pub fn invalid_field(field: impl Into<String>, must: impl fmt::Display) -> Self {
        Self::field_must(field, format_args!("be {must}"))
    }

    /// As [`Problem::invalid_field`], where `must` completes "must ...".
    #[must_use]
    pub fn field_must(field: impl Into<String>, must: impl fmt::Display) -> Self {
        let field = field.into();
        let message = format!("`{field}` must {must}");
        Self::new(Reason::InvalidField, message).field(field, format!("must {must}"))
    }

    /// The error for a field or value that only a later release supports.
    #[must_use]
    pub fn not_yet(field: impl Into<String>) -> Self {
        let field = field.into();
        let message =
            format!("`{field}` is not supported by this release; leave it unset, or upgrade");
        Self::new(Reason::NotYet, message).with("field", field)
    }

    /// The error for a feature that needs all nodes upgraded. `what` is the subject of the message; a name in backticks is taken as the field.
    #[must_use]
    pub fn being_upgraded(what: &str) -> Self {
        let message = format!(
            "{what} must wait until the cluster is upgraded: `ticketrail cluster status` says what it waits for"
        );
        let field = what.split('`').nth(1).unwrap_or(what);
        Self::new(Reason::NotYet, message).with("field", field)
    }

    /// No such namespace.
    #[must_use]
    pub fn namespace_not_found(namespace: impl Into<String>) -> Self {
        let namespace = namespace.into();
        let message = format!("namespace `{namespace}` not found; create it with CreateNamespace");
        Self::new(Reason::NamespaceNotFound, message).with("namespace", namespace)
    }

    /// The error for a missing queue, or for a missing consumer group if `queue` is a group's internal name.
    #[must_use]
    pub fn queue_not_found(namespace: impl Into<String>, queue: impl Into<String>) -> Self {
        let (namespace, queue) = (namespace.into(), queue.into());
        if let (stream, Some(group)) = split_group(&queue) {
            return Self::group_not_found(&namespace, stream, group, None);
        }
        let message = format!(
            "queue `{queue}` not found in namespace `{namespace}`; create it with CreateQueue"
        );
        Self::new(Reason::QueueNotFound, message)
            .with("namespace", namespace)
            .with("queue", queue)
    }

    /// No such exchange; `nearest` is the one that may have been meant.
    #[must_use]
    pub fn exchange_not_found(namespace: &str, exchange: &str, nearest: Option<&str>) -> Self {
        let meant = did_you_mean(nearest);
        let message = format!(
            "exchange `{exchange}` not found in namespace `{namespace}`{meant}; create it with CreateExchange"
        );
        Self::new(Reason::ExchangeNotFound, message)
            .with("namespace", namespace)
            .with("exchange", exchange)
            .with_optional("nearest_exchange", nearest)
    }

    /// A message is for a queue that does not exist; `nearest` is the one that may have been meant.
    #[must_use]
    pub fn unroutable(namespace: &str, routing_key: &str, nearest: Option<&str>) -> Self {
        let meant = did_you_mean(nearest);
        let message = format!(
            "queue `{routing_key}` not found in namespace `{namespace}`, so the message was refused{meant}; \
             create the queue with CreateQueue"
        );
        Self::new(Reason::Unroutable, message)
            .with("namespace", namespace)
            .with("routing_key", routing_key)
            .with_optional("nearest_queue", nearest)
    }

    /// An object exists with other settings. `differs` names these settings, and `what` the object.
    pub(super) fn already_exists(message: String, differs: &[&str], what: &str) -> Self {
        let problem = Self::new(Reason::AlreadyExists, message).with("differs", differs.join(","));
        differs.iter().fold(problem, |problem, name| {
            let text = format!("differs from the existing {what}");
            problem.precondition(format!("settings.{name}"), text)
        })
    }

    /// A node's budget is used up; `what` names the budget.
    #[must_use]
    pub fn overloaded(what: impl Into<String>, retry_after: Duration) -> Self {
        let what = what.into();
        let message = format!("this node is over its budget of {what}; try again after a pause");
        Self::new(Reason::Overloaded, message)
            .with("budget", what.clone())
            .quota("node", format!("budget of {what}"))
            .retry_after(retry_after)
    }

    /// There is no leader; nothing was done.
    #[must_use]
    pub fn no_leader(retry_after: Duration) -> Self {
        let message = "the cluster has no leader at the moment, nothing was done; try again";
        Self::new(Reason::NoLeader, message).retry_after(retry_after)
    }

    /// The namespace of a call is now in another shard; nothing was done.
    #[must_use]
    pub fn left_its_shard(retry_after: Duration) -> Self {
        let message = "this namespace has just left its shard; try again";
        Self::new(Reason::NoLeader, message).retry_after(retry_after)
    }

    /// The command may or may not be committed.
    #[must_use]
    pub fn outcome_unknown(retry_after: Duration) -> Self {
        let message = "this may or may not have been committed; \
             repeat it with the same request id, producer sequence or attempt id";
        Self::new(Reason::OutcomeUnknown, message).retry_after(retry_after)
    }

    /// This node does not lead and was told not to forward. `leader` is the leader's client address.
    #[must_use]
    pub fn not_leader(leader: Option<&str>) -> Self {
        match leader {
            Some(address) => {
                let message = format!("this node is not the leader; ask the leader at {address}");
                Self::new(Reason::NotLeader, message).with("leader", address)
            }
            None => Self::new(
                Reason::NotLeader,
                "this node is not the leader; ask another one",
            ),
        }
    }

    /// A peer message that is not for this cluster or node.
    #[must_use]
    pub fn wrong_cluster(what: impl fmt::Display) -> Self {
        let message = format!("peer message refused: {what}; check the addresses of the peers");
        Self::new(Reason::WrongCluster, message)
    }

    /// Adds metadata.
    #[must_use]
    pub fn with(mut self, key: &str, value: impl fmt::Display) -> Self {
        self.0.metadata.insert(key.to_owned(), value.to_string());
        self
    }

    /// Adds metadata if there is a value.
    pub(super) fn with_optional(self, key: &str, value: Option<impl fmt::Display>) -> Self {
        match value {
            Some(value) => self.with(key, value),
            None => self,
        }
    }

    /// Replaces the problem's message.
    pub(super) fn reworded(mut self, message: String) -> Self {
        self.0.message = message;
        self
    }

    /// Names the field that is wrong, as `BadRequest`.
    #[must_use]
    pub fn field(mut self, field: impl Into<String>, description: impl Into<String>) -> Self {
        self.0.field = Some((field.into(), description.into()));
        self
    }

    /// Adds the invalid field of `other` to this problem, if space permits, so that a client can fix both at once.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.0.field = self.0.wrong();
        let bytes = |(field, text): &(String, String)| field.len() + text.len();
        let further = &mut self.0.further;
        if let Some(wrong) = other.0.wrong()
            && further.iter().map(bytes).sum::<usize>() + bytes(&wrong) <= FURTHER_BYTES_MAX
        {
            further.push(wrong);
        }
        self
    }

    /// Puts `prefix` (such as `items[3]`) before the field's path, also in the error message.
    #[must_use]
    pub fn inside(mut self, prefix: &str) -> Self {
        let facts = &mut *self.0;
        let field = match &mut facts.field {
            Some((field, _)) => Some(field),
            None => facts.metadata.get_mut("field"),
        };
        if let Some(field) = field {
            let path = format!("{prefix}.{field}");
            let (old, new) = (format!("`{field}`"), format!("`{path}`"));
            facts.message = facts.message.replace(&old, &new);
            *field = path;
        }
        self
    }

    /// Says how long to wait before a retry, as `RetryInfo`.
    #[must_use]
    pub fn retry_after(mut self, wait: Duration) -> Self {
        self.0.retry_after = Some(wait);
        self
    }

    /// Names the limit that is used up, as `QuotaFailure`.
    #[must_use]
    pub fn quota(mut self, subject: impl Into<String>, description: impl Into<String>) -> Self {
        self.0.quota = Some((subject.into(), description.into()));
        self
    }

    /// Adds a failed precondition, as `PreconditionFailure`; may be called repeatedly.
    #[must_use]
    pub fn precondition(mut self, subject: impl Into<String>, text: impl Into<String>) -> Self {
        self.0.preconditions.push((subject.into(), text.into()));
        self
    }

    /// Adds the refused items of a transaction to the details.
    pub(super) fn detail(mut self, refusal: &TransactionRefusal) -> Self {
        self.0.own_details = refusal.to_detail();
        self
    }

    /// How long to wait before a retry, if the problem specifies that.
    pub(super) fn wait(&self) -> Option<Duration> {
        self.0.retry_after
    }

    /// The reason.
    #[must_use]
    pub fn reason(&self) -> Reason {
        self.0.reason
    }

    /// The error message.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The value that [`Self::with`] has added under this key.
    #[must_use]
    pub fn metadata(&self, key: &str) -> Option<&str> {
        self.0.metadata.get(key).map(String::as_str)
    }

    /// Converts the problem into the status of a whole call.
    #[must_use]
    pub fn into_status(self) -> Status {
        let plain = self.plain_metadata();
        let facts = *self.0;
        let mut details = ErrorDetails::new();
        let metadata: HashMap<_, _> = facts.metadata.into_iter().collect();
        details.set_error_info(facts.reason.as_str(), DOMAIN, metadata);
        for (field, description) in facts.field.into_iter().chain(facts.further) {
            details.add_bad_request_violation(field, description);
        }
        if let Some(wait) = facts.retry_after {
            details.set_retry_info(Some(wait));
        }
        if let Some((subject, description)) = facts.quota {
            details.add_quota_failure_violation(subject, description);
        }
        for (subject, text) in facts.preconditions {
            details.add_precondition_failure_violation(facts.reason.as_str(), subject, text);
        }
        let code = facts.reason.code();
        let status = Status::with_error_details_and_metadata(code, facts.message, details, plain);
        if facts.own_details.is_empty() {
            return status;
        }
        let details = [status.details(), &facts.own_details].concat().into();
        Status::with_details_and_metadata(
            code,
            status.message(),
            details,
            status.metadata().clone(),
        )
    }

    /// The details as plain-text metadata, for clients that cannot decode them.
    fn plain_metadata(&self) -> MetadataMap {
        let facts = &self.0;
        let mut plain = MetadataMap::new();
        let mut add = |key: &str, value: &str| {
            let is_plain =
                !value.is_empty() && value.bytes().all(|byte| matches!(byte, 0x20..=0x7e));
            let key = format!("{PLAIN_PREFIX}{}", key.replace('_', "-"));
            if is_plain
                && value.len() <= PLAIN_BYTES_MAX
                && let (Ok(key), Ok(value)) = (key.parse::<AsciiMetadataKey>(), value.parse())
            {
                plain.insert(key, value);
            }
        };
        for (key, value) in &facts.metadata {
            add(key, value);
        }
        if let Some((field, _)) = &facts.field {
            add("field", field);
        }
        if let Some(wait) = facts.retry_after {
            add("retry_after_ms", &wait.as_millis().to_string());
        }
        add("reason", facts.reason.as_str());
        plain
    }

    /// Converts the problem into the refusal of one item.
    #[must_use]
    pub fn into_refusal(self) -> Refusal {
        let facts = *self.0;
        let field = match facts.field {
            Some((field, _)) => field,
            None => facts.metadata.get("field").cloned().unwrap_or_default(),
        };
        Refusal {
            code: facts.reason.code() as i32,
            reason: facts.reason.as_str().to_owned(),
            message: facts.message,
            metadata: facts.metadata,
            field,
            retry_after: facts.retry_after.and_then(|wait| wait.try_into().ok()),
        }
    }
}

pub(super) fn did_you_mean(nearest: Option<&str>) -> String {
    let meant = nearest.map(|name| format!(" (did you mean `{name}`?)"));
    meant.unwrap_or_default()
}

impl From<Problem> for Status {
    fn from(problem: Problem) -> Self {
        problem.into_status()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.0.reason, self.0.message)
    }
}

impl std::error::Error for Problem {}

/// The reason in a status that one of our servers sent; none if the status came from elsewhere.
#[must_use]
pub fn reason_of(status: &Status) -> Option<Reason> {
    let info = status.get_details_error_info()?;
    (info.domain == DOMAIN)
        .then(|| Reason::parse(&info.reason))
        .flatten()
}

/// The same refusal without the other nodes that it suggests; `None` if it suggests none.
#[must_use]
pub fn without_nodes(status: &Status) -> Option<Problem> {
    status.get_details_error_info()?.metadata.get("nodes")?;
    let problem = Problem::new(reason_of(status)?, status.message());
    Some(problem.retry_after(retry_after_of(status).unwrap_or_default()))
}

/// How long the server asks to wait before a retry.
#[must_use]
pub fn retry_after_of(status: &Status) -> Option<Duration> {
    status.get_details_retry_info()?.retry_delay
}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic::Code;

    #[test]
    fn a_wrong_field_is_named_in_the_status() {
        let status = Problem::invalid_field("body", "up to 1 MiB").inside("items[3].message");
        let status = status.into_status();
        assert_eq!(status.code(), Code::InvalidArgument);
        assert_eq!(
            status.message(),
            "`items[3].message.body` must be up to 1 MiB"
        );
        assert_eq!(reason_of(&status), Some(Reason::InvalidField));
        let bad = status.get_details_bad_request().unwrap();
        assert_eq!(bad.field_violations[0].field, "items[3].message.body");
    }

    #[test]
    fn what_waits_for_an_upgrade_is_named_by_its_field() {
        let told = |what| {
            Problem::being_upgraded(what)
                .inside("items[0]")
                .into_refusal()
        };
        let delay = told("`delay` of a release");
        assert_eq!(delay.metadata["field"], "items[0].delay");
        let sentence = "`items[0].delay` of a release must wait";
        assert!(delay.message.starts_with(sentence), "{}", delay.message);
        assert_eq!(told("`expected`").metadata["field"], "items[0].expected");
    }

    #[test]
    fn stubs_alone_can_tell_what_is_wrong() {
        let problem = Problem::new(Reason::OutOfSequence, "x").with("expected_sequence", 7);
        let problem = problem
            .with("queue", "Grüße")
            .retry_after(Duration::from_secs(2));
        let status = problem.into_status();
        let told = |key: &str| Some(status.metadata().get(key)?.to_str().ok()?.to_owned());
        assert_eq!(
            told("ticketrail-reason").as_deref(),
            Some("OUT_OF_SEQUENCE")
        );
        assert_eq!(told("ticketrail-expected-sequence").as_deref(), Some("7"));
        assert_eq!(told("ticketrail-retry-after-ms").as_deref(), Some("2000"));
        assert_eq!(told("ticketrail-queue"), None, "no plain ASCII");
    }

    #[test]
    fn an_overloaded_node_says_when_to_come_back() {
        let problem = Problem::overloaded("publish bytes", Duration::from_millis(150));
        let refusal = problem.clone().into_refusal();
        assert_eq!((refusal.code, refusal.reason.as_str()), (8, "OVERLOADED"));
        assert_eq!(refusal.retry_after.unwrap().nanos, 150_000_000);
        let status = problem.into_status();
        assert_eq!(retry_after_of(&status), Some(Duration::from_millis(150)));
        assert!(status.get_details_quota_failure().is_some());
    }

    #[test]
    fn a_misspelt_queue_is_told_with_the_one_that_was_meant() {
        let problem = Problem::unroutable("default", "oders", Some("orders"));
        assert!(problem.message().contains("did you mean `orders`?"));
        assert!(problem.message().contains("CreateQueue"));
        let refusal = problem.into_refusal();
        assert_eq!(refusal.metadata["nearest_queue"], "orders");
        assert_eq!(refusal.metadata["routing_key"], "oders");
    }

    #[test]
    fn a_misspelt_exchange_is_told_with_the_one_that_was_meant() {
        let problem = Problem::exchange_not_found("default", "logz", Some("logs"));
        assert!(problem.message().contains("did you mean `logs`?"));
        assert_eq!(problem.reason().code(), Code::NotFound);
        let refusal = problem.into_refusal();
        assert_eq!(refusal.metadata["nearest_exchange"], "logs");
    }

    #[test]
    fn a_foreign_status_has_no_reason() {
        assert_eq!(reason_of(&Status::unavailable("proxy")), None);
    }
}

//! A transaction: settlements and a batch of messages in one command, all or nothing.

use std::collections::BTreeMap;

use ticketrail_core::command::{PublishRequest, Settle, SettleKind, SettleRange, Transact};
use ticketrail_core::limits::TRANSACTION_SETTLEMENTS_MAX;
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Command, Outcome, Owner, Rejection, SessionId, SettleStatus};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;
use xxhash_rust::xxh3::Xxh3;

use super::publish::{Published, Publishing, publish_of, publish_request};
use super::targets;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::reports::{Decision, PendingPublish};
use crate::broker::settle::lease_of;
use crate::consuming::reasons::FailureReasons;
use crate::input::batch::MessageLimits;
use crate::input::check;
use crate::input::limits::REQUEST_ID_BYTES_MAX;
use crate::input::message::NewMessage;
use crate::input::names::Namespace;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

/// Checked settlements and messages that are committed together.
#[derive(Clone, Debug)]
#[cfg_attr(test, derive(Default))]
pub struct Transaction<'a> {
    namespace: &'a str,
    /// The client-chosen id by which a retry is recognised; empty if there is none.
    request_id: &'a str,
    /// One single-lease range per settlement. No settlement is a lease extension, and no message appears twice.
    settlements: Vec<SettleRange>,
    reasons: FailureReasons,
    pub(super) messages: Vec<NewMessage>,
    /// It fails unless this session is still connected.
    session: Option<(SessionId, Owner)>,
}

impl<'a> Transaction<'a> {
    /// Validates the fields of a [`v1::TransactRequest`] for the user of `broker`.
    ///
    /// # Errors
    /// The first invalid field, receipt or message. A user with no right to settle in the namespace gets a permission error instead.
    pub async fn new(
        broker: &AuthorizedBroker,
        namespace: &'a str,
        request_id: &'a str,
        settlements: &[v1::SettleItem],
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
        limits: &MessageLimits,
    ) -> Result<Self, Problem> {
        let settling = Self::settling(broker, Namespace::new(namespace)?, request_id, settlements);
        settling.await?.with_messages(items, limits)
    }

    /// The first half of [`Self::new`]: checks the request id and the settlements.
    pub async fn settling(
        broker: &AuthorizedBroker,
        Namespace(namespace): Namespace<'a>,
        request_id: &'a str,
        settlements: &[v1::SettleItem],
    ) -> Result<Self, Problem> {
        let mut reasons = FailureReasons::default();
        let ranges = check::at_most(request_id.len(), REQUEST_ID_BYTES_MAX, "request_id")
            .and_then(|()| leases(broker, namespace, settlements, &mut reasons));
        if ranges.is_err() && !settlements.is_empty() {
            broker.require_to_settle(namespace, "").await?;
        }
        Ok(Self {
            namespace,
            request_id,
            settlements: ranges?,
            reasons,
            messages: Vec::new(),
            session: None,
        })
    }

    /// A transaction that stores messages, if `session` is still connected.
    pub(crate) fn of_session(
        (namespace, request_id): (&'a str, &'a str),
        session: Option<(SessionId, Owner)>,
        messages: Vec<NewMessage>,
    ) -> Self {
        Self {
            namespace,
            request_id,
            settlements: Vec::new(),
            reasons: FailureReasons::default(),
            messages,
            session,
        }
    }

    /// The second half of [`Self::new`]: checks the messages, and refuses an empty transaction.
    pub fn with_messages(
        self,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
        limits: &MessageLimits,
    ) -> Result<Self, Problem> {
        let messages = match (items.len(), self.settlements.len()) {
            (0, 0) => return Err(Problem::invalid_field("settlements", "given, or `items`")),
            (0, _) => Vec::new(),
            _ => limits.batch(items)?,
        };
        Ok(Self { messages, ..self })
    }
}

/// Checks the settlements of a transaction, and returns the lease of each.
fn leases(
    broker: &AuthorizedBroker,
    namespace: &str,
    items: &[v1::SettleItem],
    reasons: &mut FailureReasons,
) -> Result<Vec<SettleRange>, Problem> {
    let count = items.len();
    check::count(count, TRANSACTION_SETTLEMENTS_MAX, "settlements")?;
    let (mut ranges, mut places) = (Vec::with_capacity(count), BTreeMap::new());
    for (place, item) in items.iter().enumerate() {
        let wrong = |problem: Problem| problem.inside(&format!("settlements[{place}]"));
        if let v1::SettleKind::Extend | v1::SettleKind::Unspecified = item.kind() {
            let must = "ACK, NACK, REJECT or RELEASE in a transaction; extend a lease with Settle";
            return Err(wrong(Problem::invalid_field("kind", must)));
        }
        let range =
            lease_of(item, |receipt| broker.read_receipt(receipt), reasons).map_err(wrong)?;
        if let Some(first) = places.insert((range.queue, range.first_offset), place) {
            let must = format!("for a different message than `settlements[{first}]`");
            return Err(wrong(Problem::invalid_field("receipt", must)));
        }
        ranges.push(range);
    }
    // Check namespaces here for a better error: the state machine also refuses a foreign receipt, but does not say which one.
    broker.check_namespace(namespace, &ranges, "settlements")?;
    Ok(ranges)
}

/// What became of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transacted {
    /// The commit position and the result for the messages: either all are accepted, or the offending ones are listed as refused.
    pub published: Published,
    /// The refused settlements. Each one's `range` field is its index in the request.
    pub refused_settlements: Vec<SettleException>,
    /// Whether a transaction with this request id was already committed, so that this call changed nothing.
    pub duplicate: bool,
}

impl Transacted {
    /// Whether the transaction had no effect because one of its settlements or messages was refused.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        !self.refused_settlements.is_empty() || !self.published.refused.is_empty()
    }
}

impl AuthorizedBroker {
    /// Settles leases and stores messages atomically. With a request id, the call may be retried on any node.
    ///
    /// # Errors
    /// The caller may not consume from a queue that it settles in, or may not publish one of the messages; overloaded (only with messages);
    /// no such namespace; a `deliver_at` too far ahead; a different transaction used the request id; no leader in time; outcome unknown.
    /// A refused settlement or message is not an error: see [`Transacted::is_refused`].
    pub async fn transact(
        &self,
        transaction: Transaction<'_>,
        deadline: Instant,
    ) -> Result<Transacted, Problem> {
        let namespace = transaction.namespace;
        let pending = self.begin_publish(namespace, &transaction.messages);
        let transacted = self.commit(transaction, deadline).await;
        self.report_transaction(namespace, pending, &transacted);
        transacted
    }

    pub(super) fn report_transaction(
        &self,
        namespace: &str,
        pending: PendingPublish,
        transacted: &Result<Transacted, Problem>,
    ) {
        let totals = self.broker().totals();
        let result = match transacted {
            Ok(done) if done.is_refused() => &totals.refused,
            Ok(done) if done.duplicate => &totals.duplicate,
            Ok(_) => &totals.committed,
            Err(_) => &totals.failed,
        };
        result.add(1);
        // Messages that were left out for a settlement's sake have no refusal of their own.
        let unsettled = transacted
            .iter()
            .flat_map(|done| &done.refused_settlements)
            .next();
        let unsettled = unsettled.map(|wrong| not_settled(wrong.status));
        let decision = transacted.as_ref().and_then(|done| match &unsettled {
            Some(problem) if done.published.refused.is_empty() => Err(problem),
            _ => {
                let decision = done.published.decision();
                Ok(Decision {
                    // A repeated transaction gets the answer of the first.
                    stored: if done.duplicate { 0 } else { decision.stored },
                    is_void: done.is_refused(),
                    ..decision
                })
            }
        });
        self.report_publish(namespace, pending, decision);
    }

    pub(super) async fn commit(
        &self,
        transaction: Transaction<'_>,
        deadline: Instant,
    ) -> Result<Transacted, Problem> {
        let namespace = transaction.namespace;
        self.require_leases(&transaction.settlements, deadline)
            .await?;
        targets::require_all(self.caller(), namespace, &transaction.messages).await?;
        // A transaction with only settlements frees space, so it is allowed even while publishes are refused.
        if !transaction.messages.is_empty() {
            self.check_batch(&transaction.messages)?;
        }
        let request = request(self.caller().key(), namespace, &transaction);
        let publishing = Publishing {
            known_by: None,
            publisher: self.caller().user(),
            atomic: true,
            takes: None,
            state_version: self.log().state_version(),
        };
        let (publish, bodies) = publish_of(namespace, publishing, transaction.messages);
        let command = Command::Transact(Transact {
            namespace: namespace.to_owned(),
            request,
            settle: Settle {
                session: transaction.session.map(|(session, _)| session),
                owner: transaction.session.map(|(_, owner)| owner),
                ..transaction.reasons.command(None, transaction.settlements)
            },
            publish,
        });
        let applied = self
            .log()
            .applied(None, &command, &bodies, Urgency::Now, deadline);
        let (position, outcome) = applied.await?;
        let (accepted, refused, refused_settlements, duplicate) = match outcome {
            Outcome::Transacted {
                accepted,
                duplicate,
            } => (accepted, vec![], vec![], duplicate),
            Outcome::TransactionRefused { settlements, items } => {
                (vec![], items, settlements, false)
            }
            Outcome::Rejected(rejection) => return Err(self.transaction_rejected(&rejection)),
            other => return Err(unexpected(&other)),
        };
        Ok(Transacted {
            published: Published {
                position,
                accepted,
                refused,
            },
            refused_settlements,
            duplicate,
        })
    }

    /// Builds the client error for a refused transaction, listing each refused item; `None` if the transaction took effect.
    #[must_use]
    pub fn transaction_refusal(&self, namespace: &str, transacted: &Transacted) -> Option<Problem> {
        transacted.is_refused().then(|| {
            let settlements = transacted.refused_settlements.iter();
            let settlements = settlements.map(|wrong| (wrong.range, not_settled(wrong.status)));
            let items = transacted.published.refused.iter();
            let items =
                items.map(|wrong| (wrong.item, self.refusal_for(namespace, &wrong.rejection)));
            Problem::transaction_refused(settlements.collect(), items.collect())
        })
    }

    /// Converts a transaction's rejection into an error. Errors about request ids get their own text, as the default one says "publish".
    fn transaction_rejected(&self, rejection: &Rejection) -> Problem {
        match rejection {
            Rejection::RequestReused => Problem::transaction_id_reused(),
            Rejection::TooMany {
                what: "requests",
                limit,
            } => Problem::too_many_transactions(*limit),
            other => self.problem_for(other),
        }
    }
}

fn not_settled(status: SettleStatus) -> Problem {
    match status {
        SettleStatus::LeaseLost => Problem::lease_lost(),
        SettleStatus::AlreadySettled => Problem::already_settled(),
        // `Invalid` cannot occur: the state machine never returns it for a settlement in a transaction.
        SettleStatus::NotFound | SettleStatus::Invalid => Problem::settled_message_not_found(),
    }
}

/// Hashes a transaction's request id and content for the log. The digest is stored, so its formula must never change. It omits failure
/// reasons, which may differ in a retry.
fn request(
    user_key: Option<u128>,
    namespace: &str,
    transaction: &Transaction<'_>,
) -> Option<PublishRequest> {
    if transaction.request_id.is_empty() {
        return None;
    }
    let (id, messages) = (transaction.request_id, &transaction.messages);
    let PublishRequest { id, digest } = publish_request(user_key, namespace, id, messages);
    let mut hash = Xxh3::new();
    hash.update(&digest.to_le_bytes());
    for range in &transaction.settlements {
        let (kind, ms) = match range.kind {
            SettleKind::Ack => (1, 0),
            SettleKind::Nack { delay_ms: None } => (2, 0),
            SettleKind::Nack { delay_ms: Some(ms) } => (3, ms),
            SettleKind::Reject => (4, 0),
            SettleKind::Release { delay_ms } => (5, delay_ms),
            SettleKind::Extend { lease_ms } => (6, lease_ms),
        };
        for number in [
            range.queue.0,
            range.first_offset.0,
            range.first_fence.0,
            kind,
            ms,
        ] {
            hash.update(&number.to_le_bytes());
        }
    }
    let digest = hash.digest();
    Some(PublishRequest { id, digest })
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{Fence, Offset, QueueId};

    use super::*;

    #[test]
    fn a_transaction_is_the_same_again_only_with_the_same_settlements() {
        let of = |request_id: &str, fence, kind, reason| {
            let settlement = SettleRange {
                queue: QueueId(1),
                first_offset: Offset(7),
                count: 1,
                first_fence: Fence(fence),
                kind,
                reason,
            };
            let transaction = Transaction {
                request_id,
                settlements: vec![settlement],
                ..Transaction::default()
            };
            request(None, "default", &transaction)
        };
        assert_eq!(of("", 1, SettleKind::Reject, None), None);
        let first = of("a", 1, SettleKind::Reject, None).unwrap();
        assert_eq!(of("a", 1, SettleKind::Reject, Some(0)), Some(first));
        for other in [
            of("a", 2, SettleKind::Reject, None),
            of("a", 1, SettleKind::Ack, None),
        ] {
            let other = other.unwrap();
            assert!(other.id == first.id && other.digest != first.digest);
        }
    }
}

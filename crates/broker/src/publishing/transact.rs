//! A transaction: settlements and a batch of messages in one command, all or nothing.

use ticketrail_core::command::{PublishRequest, SettleKind, SettleRange, Transact};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::{Command, Outcome, Rejection, SettleStatus};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;
use xxhash_rust::xxh3::Xxh3;

use super::publish::{Published, Publishing, publish_of, publish_request};
use super::targets;
use crate::broker::on_behalf::OnBehalf;
use crate::consuming::reasons::FailureReasons;
use crate::input::message::NewMessage;
use crate::input::namespace::namespace_or_default;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

/// Settlements and messages that are committed together.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    /// The client's name for it, by which it is known again; empty: none.
    pub request_id: String,
    /// A range of one lease for each settlement. None of them extends its lease, and no message is named twice.
    pub settlements: Vec<SettleRange>,
    /// The reasons that these name.
    pub reasons: FailureReasons,
    /// The messages to store.
    pub messages: Vec<NewMessage>,
}

/// What became of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transacted {
    /// Its position, and its messages: all of them accepted, or those that are wrong refused.
    pub published: Published,
    /// The settlements that are wrong; `range` is the index of each.
    pub refused_settlements: Vec<SettleException>,
    /// Its request id was committed before, and nothing changed this time.
    pub duplicate: bool,
}

impl Transacted {
    /// Whether nothing was done, because something in it is wrong.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        !self.refused_settlements.is_empty() || !self.published.refused.is_empty()
    }
}

impl OnBehalf {
    /// Settles leases and stores messages, whole or not at all. With a request id it may be repeated on any node.
    ///
    /// # Errors
    /// The caller may not consume where it settles, or not publish one of its messages; overloaded, if it has messages; no such namespace;
    /// a time that is too far away; another transaction had its id; no leader in time;
    /// outcome unknown. A wrong settlement or message is not an error: see [`Transacted::is_refused`].
    pub async fn transact(
        &self,
        namespace: &str,
        transaction: Transaction,
        deadline: Instant,
    ) -> Result<Transacted, Problem> {
        self.require_leases(&transaction.settlements, deadline)
            .await?;
        targets::require_all(self.caller(), namespace, &transaction.messages).await?;
        // Settlements alone free space, so they go on while publishes are refused.
        if !transaction.messages.is_empty() {
            self.check_batch(&transaction.messages)?;
        }
        let namespace = namespace_or_default(namespace);
        let request = request(self.caller().key(), namespace, &transaction);
        let publishing = Publishing {
            known_by: None,
            atomic: true,
            takes: None,
            state_version: self.log().state_version(),
        };
        let (publish, bodies) = publish_of(namespace, publishing, transaction.messages);
        let command = Command::Transact(Transact {
            namespace: namespace.to_owned(),
            request,
            settle: transaction.reasons.command(None, transaction.settlements),
            publish,
        });
        let applied = self
            .log()
            .applied(&command, &bodies, Urgency::Now, deadline);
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

    /// Why a transaction in this namespace was refused, item by item, in a client's words; none if it took effect.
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

    /// Words a rejection for a transaction, since the usual errors about request ids speak of publishes.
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
        // The state machine calls no settlement of a transaction invalid.
        SettleStatus::NotFound | SettleStatus::Invalid => Problem::settled_message_not_found(),
    }
}

/// What the client's name for a transaction is in the log. The digest is stored, so it never changes. It leaves the failure reasons out,
/// which may differ in a retry as a trace does.
fn request(
    user_key: Option<u128>,
    namespace: &str,
    transaction: &Transaction,
) -> Option<PublishRequest> {
    if transaction.request_id.is_empty() {
        return None;
    }
    let (id, messages) = (&transaction.request_id, &transaction.messages);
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
                request_id: request_id.to_owned(),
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

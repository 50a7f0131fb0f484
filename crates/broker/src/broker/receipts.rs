//! Authorizes settlements: a receipt must be the caller's own, and the caller must still be allowed to consume its queue.
//!
//! Anybody can forge an unsigned receipt with any queue name. So rights are always checked against the queue *id* in the receipt.

use crate::input::names::Name;
use bytes::Bytes;
use ticketrail_core::command::SettleRange;
use ticketrail_core::{QueueId, QueueView, Right, State, UserRow, pattern_matches, split_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::receipt::{Receipt, ReceiptKey, SIGNED_RECEIPT_BYTES, ShortReceipt};
use tokio::time::Instant;

use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::receipts::Receipts;
use crate::input::names::is_server_named;
use crate::input::namespace::namespace_or_default;

/// No queue has this id.
const NO_QUEUE: QueueId = QueueId(0);

/// Whether a user may settle in a queue, as far as this node knows.
enum Verdict {
    Allowed,
    /// The queue is gone, or this node has not heard of it yet.
    Unknown,
    /// The user may not settle there. Holds (namespace, name of the queue or group).
    Refused(String, String),
}

impl AuthorizedBroker {
    /// Returns the receipt builder for a queue's deliveries to the caller. A consumer group's receipts carry the name of its stream.
    pub(crate) fn receipts(&self, namespace: &str, queue: &str) -> Receipts {
        let cluster_id = self.broker().parts.cluster.cluster_id;
        let (queue, _) = split_group(queue);
        Receipts::new(cluster_id, self.caller().key(), namespace, queue)
    }

    /// Decodes a receipt of any queue. A logged-in user may also present an unsigned receipt, while `anonymous` may consume its queue. So a
    /// program that starts to log in can finish its earlier work.
    pub(crate) fn read_receipt(&self, receipt: &[u8]) -> Result<Receipt, Problem> {
        let cluster_id = self.broker().parts.cluster.cluster_id;
        let plain = || Receipt::decode(cluster_id, receipt).ok();
        let (read, must) = match self.caller().key() {
            None => (plain(), "the receipt of a delivery, unchanged"),
            Some(key) => {
                let signed = Receipt::decode_signed(ReceiptKey::new(cluster_id, key), receipt);
                let open = || plain().filter(|plain| self.is_open(plain.queue));
                let must = "the receipt of a delivery to this user, unchanged";
                (signed.ok().or_else(open), must)
            }
        };
        read.ok_or_else(|| Problem::invalid_field("receipt", must))
    }

    /// Signs a receipt together with more bytes. With a plain receipt, the signature is as easy to forge as that receipt.
    pub(crate) fn sign_with_receipt(&self, receipt: &[u8], more: &[u8]) -> u64 {
        let cluster_id = self.broker().parts.cluster.cluster_id;
        let key = self.caller().key();
        let key = key.filter(|_| receipt.len() == SIGNED_RECEIPT_BYTES);
        ReceiptKey::new(cluster_id, key.unwrap_or(0)).sign(&[receipt, more].concat())
    }

    /// The receipt for a short one; `None` unless this user got that from this queue.
    #[must_use]
    pub fn whole_receipt(&self, queue: Name<'_>, short: ShortReceipt) -> Option<Bytes> {
        let (namespace, name) = queue.parts();
        let id = |state: &State| Some(state.queue(namespace, name)?.id);
        let (id, mut receipt) = (self.replica().with_state(id)?, Vec::new());
        (self.receipts(namespace, name)).write_lease(id, short.lease(), &mut receipt);
        (ShortReceipt::of(&receipt) == Some(short)).then(|| receipt.into())
    }

    /// Whether [`Self::settle`] accepts a receipt for this queue. For a protocol that answers each item of a batch by itself.
    #[must_use]
    pub fn accepts_receipt(&self, namespace: &str, queue: &str, receipt: &[u8]) -> bool {
        self.read_receipt_of(&self.receipts(namespace, queue), receipt)
            .is_ok()
    }

    /// Reads a receipt that must belong to the queue of `receipts`.
    pub(crate) fn read_receipt_of(
        &self,
        receipts: &Receipts,
        receipt: &[u8],
    ) -> Result<Receipt, Problem> {
        let receipt = self.read_receipt(receipt)?;
        if receipt.queue_tag != receipts.queue_tag {
            let must = "a receipt from the named queue, but it is from another";
            return Err(Problem::invalid_field("receipt", must));
        }
        Ok(receipt)
    }

    /// Decodes a receipt sent by a consumer of the queue `own`. The receipt may belong to another group, or to a deleted queue with the
    /// same name. The consumer was authorized only for `own`, so the right to any other queue is checked here.
    pub(crate) fn read_receipt_on_stream(
        &self,
        receipts: &Receipts,
        own: QueueId,
        receipt: &[u8],
    ) -> Result<Receipt, Problem> {
        let mut receipt = self.read_receipt_of(receipts, receipt)?;
        if receipt.queue == own || self.caller().is_admin() {
            return Ok(receipt);
        }
        let user = self.caller().row();
        let judge = |state: &State| verdict(state, &user, receipt.queue);
        match self.replica().with_state(judge) {
            Verdict::Allowed => {}
            // A `Consume` stream cannot wait for this node to catch up, so treat an unknown queue as deleted.
            Verdict::Unknown => receipt.queue = NO_QUEUE,
            Verdict::Refused(namespace, queue) => self.check_consumer(&namespace, &queue)?,
        }
        Ok(receipt)
    }

    /// Refuses a caller who has no right to settle in this queue or stream. Call it before any lookup.
    /// If `queue` is empty, a right on any queue is enough; if `namespace` is empty too, in any namespace. Empty names are passed when a
    /// receipt is invalid, because a missing right must be reported before that error.
    pub(crate) async fn require_to_settle(
        &self,
        namespace: &str,
        queue: &str,
    ) -> Result<(), Problem> {
        let caller = self.caller();
        let is_anywhere = namespace.is_empty() && queue.is_empty();
        let namespace = namespace_or_default(namespace);
        // A settlement names no group, so the right for any group will do here.
        let may = || {
            let user = caller.row();
            let may_have_answers = is_server_named(queue);
            user.permissions.iter().any(|permission| {
                let is_for_queue = match permission.right {
                    Right::Admin => true,
                    Right::Publish | Right::Consume if may_have_answers => true,
                    Right::Consume => queue.is_empty() || pattern_matches(&permission.name, queue),
                    _ => false,
                };
                is_for_queue && (is_anywhere || pattern_matches(&permission.namespace, namespace))
            })
        };
        if caller.is_admin() || may() {
            return Ok(());
        }
        let required = match queue {
            "" => caller.require_somewhere(Right::Consume, namespace).await,
            _ => (caller.require(Right::Consume, Resource::name(namespace, queue))).await,
        };
        // Check again after a refusal: this node has just caught up, and may have learned of another right that suffices.
        required.or_else(|problem| may().then_some(()).ok_or(problem))
    }

    /// Fails if any of the ranges belongs to a queue that the caller may not consume.
    pub(crate) async fn require_leases(
        &self,
        ranges: &[SettleRange],
        deadline: Instant,
    ) -> Result<(), Problem> {
        if self.caller().is_admin() || matches!(self.worst(ranges), Verdict::Allowed) {
            return Ok(());
        }
        self.log().read_barrier(deadline).await?;
        match self.worst(ranges) {
            // If the queue is gone, the state machine reports that.
            Verdict::Allowed | Verdict::Unknown => Ok(()),
            Verdict::Refused(namespace, queue) => self.check_consumer(&namespace, &queue),
        }
    }

    fn worst(&self, ranges: &[SettleRange]) -> Verdict {
        let user = self.caller().row();
        self.replica().with_state(|state| {
            let mut worst = Verdict::Allowed;
            for neighbours in ranges.chunk_by(|one, next| one.queue == next.queue) {
                match verdict(state, &user, neighbours[0].queue) {
                    Verdict::Allowed => {}
                    Verdict::Unknown => worst = Verdict::Unknown,
                    refused @ Verdict::Refused(..) => return refused,
                }
            }
            worst
        })
    }

    /// Checks the right to consume a receipt's queue. The error hides the queue's name from anonymous callers who may not watch it:
    /// they could otherwise list all queues by forging receipts. A logged-in user already knows the queue of their own receipt.
    fn check_consumer(&self, namespace: &str, queue: &str) -> Result<(), Problem> {
        let (caller, resource) = (self.caller(), Resource::queue(namespace, queue));
        if !caller.is_anonymous() || caller.may(Right::Watch, resource) {
            return caller.check(Right::Consume, resource);
        }
        let message = "an anonymous client may not consume the queue of this receipt; authenticate as a user who may";
        Err(Problem::new(Reason::NotLoggedIn, message).with("login", "missing"))
    }

    /// Whether clients without a login may consume the queue.
    fn is_open(&self, queue: QueueId) -> bool {
        let names = self
            .replica()
            .with_state(|state| state.queue_by_id(queue).as_ref().map(names));
        names.is_some_and(|(namespace, queue)| {
            let resource = Resource::queue(&namespace, &queue);
            self.caller().anonymous_may(Right::Consume, resource)
        })
    }
}

fn verdict(state: &State, user: &UserRow, queue: QueueId) -> Verdict {
    let Some(view) = state.queue_by_id(queue) else {
        return Verdict::Unknown;
    };
    let (name, group) = split_group(view.name);
    let somewhere = |right| user.may_somewhere(right, view.namespace);
    let has_answers = || {
        view.exclusive
            && is_server_named(name)
            && (somewhere(Right::Publish) || somewhere(Right::Consume))
            && (state.sessions_of(queue)).any(|session| session.user == user.id)
    };
    let group = group.unwrap_or_default();
    if user.may(Right::Consume, view.namespace, name, group) || has_answers() {
        return Verdict::Allowed;
    }
    let (namespace, queue) = names(&view);
    Verdict::Refused(namespace, queue)
}

fn names(view: &QueueView<'_>) -> (String, String) {
    (view.namespace.to_owned(), view.name.to_owned())
}

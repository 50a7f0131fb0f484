//! Who may settle what: a receipt must be the caller's own, and the caller must still be allowed to consume its queue.
//!
//! Anybody can make a plain receipt, with any name in it. So a right is always checked for the queue whose *id* a receipt has.

use ticketrail_core::command::SettleRange;
use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_core::{QueueId, QueueView, Right, State, UserRow, pattern_matches, split_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::receipt::{Receipt, ReceiptKey};
use tokio::time::Instant;

use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::receipts::Receipts;
use crate::input::namespace::namespace_or_default;

/// No queue has this id.
const NO_QUEUE: QueueId = QueueId(0);

/// Whether a user may settle in a queue, as far as this node knows.
enum Verdict {
    Allowed,
    /// The queue is gone, or this node has not heard of it yet.
    Unknown,
    /// With the namespace and the joined name of the queue.
    Refused(String, String),
}

impl AuthorizedBroker {
    /// Returns the maker of receipts for a queue's deliveries to the caller. The receipts of a group name its stream.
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

    /// Reads a receipt that must belong to the queue of `receipts`.
    pub(crate) fn read_receipt_of(
        &self,
        receipts: &Receipts,
        receipt: &[u8],
    ) -> Result<Receipt, Problem> {
        let receipt = self.read_receipt(receipt)?;
        if receipt.queue_tag != receipts.queue_tag {
            let must = "the receipt of a delivery of the named queue, it is of another";
            return Err(Problem::invalid_field("receipt", must));
        }
        Ok(receipt)
    }

    /// Decodes a receipt on a stream that consumes the queue `own`. The receipt may be of another group, or of a deleted queue with the
    /// same name. The stream's right does not cover these, so they are checked here.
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
            // A stream cannot wait for this node to catch up, so an unknown queue counts as deleted.
            Verdict::Unknown => receipt.queue = NO_QUEUE,
            Verdict::Refused(namespace, queue) => self.check_consumer(&namespace, &queue)?,
        }
        Ok(receipt)
    }

    /// Refuses a caller who may settle nothing in this queue or stream. It runs before any lookup.
    /// With an empty `queue`, any queue counts; if `namespace` is empty too, any namespace. That form is used after an invalid receipt,
    /// because a missing right is reported first.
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
            let may_have_answers = queue.starts_with(EXCLUSIVE_PREFIX);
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
        // The check made this node catch up, which may have brought another right that suffices.
        required.or_else(|problem| may().then_some(()).ok_or(problem))
    }

    /// Refuses ranges of which one is in a queue that the caller may not consume.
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

    /// A user knows the queue of their own receipt. Without a login, forged receipts with consecutive ids would reveal all queue names.
    fn check_consumer(&self, namespace: &str, queue: &str) -> Result<(), Problem> {
        let (caller, resource) = (self.caller(), Resource::queue(namespace, queue));
        if !caller.is_anonymous() || caller.may(Right::Watch, resource) {
            return caller.check(Right::Consume, resource);
        }
        let message = "a client without a login may not consume the queue of this receipt; log in as a user who may";
        Err(Problem::new(Reason::NotLoggedIn, message).with("login", "missing"))
    }

    /// Whether anybody may consume a queue, without a login.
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
        name.starts_with(EXCLUSIVE_PREFIX)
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

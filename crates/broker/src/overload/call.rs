//! The budgets that each kind of call uses. A protocol only names the kind:
//!
//! | a call that | counts as bytes of | finds its budget used up | comes while a watermark is reached |
//! | --- | --- | --- | --- |
//! | publishes, once | publishes | is refused | is refused |
//! | publishes on a stream | publishes | waits | is told to pause |
//! | consumes on a stream | other requests | waits | goes on |
//! | does anything else | other requests | is refused | goes on |
//!
//! A call that would be refused counts a large request only once it is whole. Until then the request has a part of the memory for
//! [arriving requests](CallBudgets::try_arrive), so that clients which stall get nobody refused.

use std::sync::Arc;

use ticketrail_proto::error::Problem;

use super::Admission;
use super::bound::Bound;
use super::budget::{Budget, Share};
use super::publish_budget::{BudgetSource, PublishBudget};

/// A request up to this size gets its share before it arrives. A larger one may [arrive first](CallBudgets::arrives_first).
const SHARE_FIRST_BYTES_MAX: usize = 64 << 10;

/// What a call of a client does, on any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallKind {
    /// Stores messages and is answered once.
    Publish,
    /// May store messages, and is answered once. Only its request says whether it does.
    Transact,
    /// Stores messages for as long as the client keeps the stream open.
    PublishStream,
    /// Delivers messages and accepts their settlements for as long as the client keeps the stream open.
    Consume,
    /// Hands out messages and is answered once.
    Receive,
    /// Settles messages.
    Settle,
    /// Declares, changes or removes resources other than messages: queues, producers, members.
    Topology,
    /// Reads without changing anything.
    Read,
}

impl CallKind {
    /// Whether this kind of call waits, leaving its input unread, when the budget is exhausted. Other kinds are refused.
    const fn waits(self) -> bool {
        matches!(self, Self::PublishStream | Self::Consume)
    }

    const fn may_publish(self) -> bool {
        matches!(self, Self::Publish | Self::Transact | Self::PublishStream)
    }
}

/// The budget permits that one request message holds until it is answered. Dropping this releases them.
#[derive(Debug)]
pub struct MessageShare {
    _node: Share,
    _connection: Option<Share>,
}

/// The budgets that a call's messages are counted in.
#[derive(Clone, Debug)]
pub struct CallBudgets {
    node: BudgetSource,
    connection: Option<BudgetSource>,
    admission: Arc<Admission>,
    kind: CallKind,
}

impl CallBudgets {
    /// The budgets for a call of this kind; `connection` is its connection's budget for publishes.
    #[must_use]
    pub fn new(
        admission: &Arc<Admission>,
        kind: CallKind,
        connection: Option<&PublishBudget>,
    ) -> Self {
        let source: Option<fn(&PublishBudget) -> BudgetSource> = match kind {
            CallKind::Publish | CallKind::Transact => Some(PublishBudget::of_calls),
            CallKind::PublishStream => Some(PublishBudget::of_streams),
            _ => None,
        };
        Self {
            node: source.map_or_else(
                || admission.reserved.clone().into(),
                |source| source(&admission.publish),
            ),
            connection: source
                .zip(connection)
                .map(|(source, budget)| source(budget)),
            admission: Arc::clone(admission),
            kind,
        }
    }

    /// Takes the share for a message of this size; `None`: it must wait ([`Self::take`]).
    ///
    /// # Errors
    /// `OVERLOADED`: the budget is used up, and calls of this kind do not wait.
    pub fn try_take(&self, bytes: usize) -> Result<Option<MessageShare>, Problem> {
        match self.share(bytes) {
            Ok(share) => Ok(Some(share)),
            Err(_) if self.kind.waits() => Ok(None),
            Err(bound) => Err(self.refuse(bound)),
        }
    }

    /// Whether a message of this size needs [`Self::try_arrive`] first, and gets its share only when it is whole.
    #[must_use]
    pub fn arrives_first(&self, bytes: usize) -> bool {
        bytes > SHARE_FIRST_BYTES_MAX && !self.kind.waits()
    }

    /// Takes the memory into which a large message arrives; `None`: it must wait ([`Self::arrive`]).
    ///
    /// # Errors
    /// As [`Self::try_take`], so that a client need not send what would be refused.
    pub fn try_arrive(&self, bytes: usize) -> Result<Option<Share>, Problem> {
        self.try_take(bytes)?;
        Ok(self.arriving().try_take(bytes))
    }

    /// Waits for that memory. Meanwhile its client can send `unread_bytes`, which count as input.
    ///
    /// # Errors
    /// `OVERLOADED`: there is no memory for such input.
    pub fn arrive(
        &self,
        bytes: usize,
        unread_bytes: usize,
    ) -> Result<impl Future<Output = Share> + use<>, Problem> {
        let (budget, input) = (self.arriving().clone(), &self.admission.memory.input);
        if input.is_full() {
            let retry_after = budget.retry_after();
            return Err(self.admission.refuse(Bound::InputBytes, retry_after));
        }
        let mut unread = input.share();
        unread.set(unread_bytes);
        Ok(async move {
            let _unread = unread;
            budget.take(bytes).await
        })
    }

    /// Whether the node's budget that a message of this size has while it arrives [is short](Budget::is_short).
    #[must_use]
    pub fn is_short(&self, bytes: usize) -> bool {
        match self.arrives_first(bytes) {
            true => self.arriving().is_short(),
            false => self.node.is_short(),
        }
    }

    /// The share of a message, once the budget allows it.
    pub async fn take(self, bytes: usize) -> MessageShare {
        let connection = match &self.connection {
            Some(source) => Some(source.take(bytes).await),
            None => None,
        };
        MessageShare {
            _node: self.node.take(bytes).await,
            _connection: connection,
        }
    }

    fn arriving(&self) -> &Budget {
        self.admission.memory.arriving(self.kind.may_publish())
    }

    fn share(&self, bytes: usize) -> Result<MessageShare, Bound> {
        let connection = match &self.connection {
            Some(source) => Some(source.try_take(bytes).ok_or(Bound::ConnectionBytes)?),
            None => None,
        };
        let bound = match self.kind.may_publish() {
            true => Bound::PublishBytes,
            false => Bound::ReservedBytes,
        };
        Ok(MessageShare {
            _node: self.node.try_take(bytes).ok_or(bound)?,
            _connection: connection,
        })
    }

    fn refuse(&self, bound: Bound) -> Problem {
        let source = match (bound, &self.connection) {
            (Bound::ConnectionBytes, Some(connection)) => connection,
            _ => &self.node,
        };
        self.admission.refuse(bound, source.retry_after())
    }
}

impl Admission {
    /// Whether a call of this kind is let in now.
    ///
    /// # Errors
    /// As [`Admission::check_publish`].
    pub fn check_call(&self, kind: CallKind) -> Result<(), Problem> {
        match kind {
            CallKind::Publish => self.check_publish(),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::AdmissionConfig;
    use super::*;

    #[test]
    fn calls_take_from_the_budget_of_their_kind_and_only_streams_wait() {
        let admission = Arc::new(Admission::new(AdmissionConfig {
            publish_bytes_max: 400,
            reserved_bytes_max: 400,
            ..AdmissionConfig::default()
        }));
        let take = |kind, bytes| CallBudgets::new(&admission, kind, None).try_take(bytes);
        for (kind, used) in [
            (CallKind::Publish, (100, 0)),
            (CallKind::Transact, (100, 0)),
            (CallKind::PublishStream, (100, 0)),
            (CallKind::Consume, (0, 100)),
            (CallKind::Settle, (0, 100)),
        ] {
            let share = take(kind, 100).unwrap();
            let found = (admission.publish.used(), admission.reserved.used());
            assert_eq!(found, used, "{kind:?}");
            assert!(share.is_some());
        }
        // Streams can take at most three quarters of the publish budget; the rest is reserved for unary calls.
        let _streams = take(CallKind::PublishStream, 300).unwrap().unwrap();
        let _others = take(CallKind::Consume, 400).unwrap().unwrap();
        for kind in [CallKind::PublishStream, CallKind::Consume] {
            assert!(take(kind, 1).unwrap().is_none(), "{kind:?}");
        }
        assert!(take(CallKind::Publish, 100).unwrap().is_some());
        assert!(take(CallKind::Settle, 1).is_err());
        assert_eq!(admission.refusals().of(Bound::ReservedBytes), 1);
    }
}

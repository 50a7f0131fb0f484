//! Local transactions. Their messages and settlements wait here, and a commit makes one command of them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_broker::{Bound, CallKind, Holding, Transaction};
use ticketrail_core::Rejection;
use ticketrail_core::limits::{
    PUBLISH_MESSAGES_MAX, REASON_BYTES_MAX, TRANSACTION_SETTLEMENTS_MAX,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::{Checked, Manner, Tries, items, limits, prepare};
use crate::codec::Verdict;
use crate::consuming::{Key, Named, Number};
use crate::limits::{CALL_WAIT_MAX, OPEN_TRANSACTIONS_MAX, REQUEST_OVERHEAD_BYTES};
use crate::link::{Link, check_id};
use crate::refusal::{Refusal, RefusalKind};

/// The open transactions of a connection. One that has failed keeps only the cause, which its commit reports.
#[derive(Default)]
pub(crate) struct Transactions(HashMap<Bytes, Result<Open, Refusal>>);

#[derive(Default)]
pub(crate) struct Open {
    messages: Vec<Checked>,
    copies: usize,
    bytes: usize,
    pub(crate) verdicts: BTreeMap<(Key, Number), Verdict>,
    /// Whether it may have begun on an earlier connection, and received messages there.
    may_have_received: bool,
    _memory: Vec<Holding>,
}

impl Transactions {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn begin(
        &mut self,
        link: &Link,
        id: &[u8],
        is_restored: bool,
    ) -> Result<(), Refusal> {
        check_id("transaction id", id)?;
        if self.0.contains_key(id) {
            return Err(Refusal::other("this transaction has begun already"));
        }
        if self.0.len() == OPEN_TRANSACTIONS_MAX {
            let text = format!(
                "a connection may have {OPEN_TRANSACTIONS_MAX} open transactions; end some first"
            );
            return Err(Refusal::new(RefusalKind::Resources, text));
        }
        let mut open = Open {
            may_have_received: is_restored,
            ..Open::default()
        };
        let held = open.hold(link, id.len());
        self.0
            .insert(Bytes::copy_from_slice(id), held.map(|()| open));
        Ok(())
    }

    /// Removes a transaction, for its commit or its rollback. The inner error is why it has failed.
    pub(crate) fn end(&mut self, id: &Bytes) -> Result<Result<Open, Refusal>, Refusal> {
        self.0.remove(id).ok_or_else(unknown)
    }

    pub(crate) fn send(
        &mut self,
        link: &Link,
        id: &Bytes,
        message: Result<Checked, Refusal>,
    ) -> Result<(), Refusal> {
        self.change(id, |open| {
            let (message, bytes_max) = (message?, limits(link).batch_bytes_max);
            (open.copies, open.bytes) = (open.copies + message.count(), open.bytes + message.bytes);
            if open.copies > PUBLISH_MESSAGES_MAX || open.bytes > bytes_max && !open.messages.is_empty() {
                return Err(too_large(&format!(
                    "a transaction may send {PUBLISH_MESSAGES_MAX} messages, and {bytes_max} bytes (`limits.batch_bytes_max`)"
                )));
            }
            open.hold(link, message.bytes)?;
            open.messages.push(message);
            Ok(())
        })
    }

    /// The transaction's session has no consumer, so it has received nothing.
    pub(crate) fn note_send_only(&mut self, id: &Bytes) {
        if let Some(Ok(open)) = self.0.get_mut(id) {
            open.may_have_received = false;
        }
    }

    /// A delivery that this connection does not hold fails the transaction. Another consumer may be doing the same work.
    pub(crate) fn settle(
        &mut self,
        link: &Link,
        id: &Bytes,
        named: Result<Named, Refusal>,
        verdict: &Verdict,
    ) -> Result<(), Refusal> {
        self.change(id, |open| {
            let named = Some(named?)
                .filter(|it| it.is_complete)
                .ok_or_else(lost_delivery)?;
            let deliveries = named.numbers.iter().map(|it| (named.key, *it));
            // A cumulative ack leaves an earlier reject as it is.
            let new = Vec::from_iter(deliveries.filter(|it| !open.verdicts.contains_key(it)));
            if open.verdicts.len() + new.len() > TRANSACTION_SETTLEMENTS_MAX {
                let limit =
                    format!("a transaction may receive {TRANSACTION_SETTLEMENTS_MAX} messages");
                return Err(too_large(&limit));
            }
            if !new.is_empty() {
                open.hold(link, new.len() * REASON_BYTES_MAX)?;
            }
            open.verdicts
                .extend(new.into_iter().map(|it| (it, verdict.clone())));
            Ok(())
        })
    }

    fn change(
        &mut self,
        id: &Bytes,
        change: impl FnOnce(&mut Open) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let transaction = self.0.get_mut(id).ok_or_else(unknown)?;
        let changed = transaction
            .as_mut()
            .map_err(|it| it.clone())
            .and_then(change);
        changed.inspect_err(|refusal| *transaction = Err(refusal.clone()))
    }

    pub(crate) fn is_open(&self, id: &Bytes) -> bool {
        self.0.contains_key(id)
    }
}

impl Open {
    /// Java's `failover:` restores a transaction's sends, but not its acks. The client rolls back by itself, unless the connection breaks
    /// between its last check and its request to commit. An ack on this connection shows that the check came after the failover.
    pub(crate) fn may_have_lost_acks(&self) -> bool {
        self.may_have_received && self.verdicts.is_empty()
    }

    /// A transaction may stay open for long, so it must not hold the budget that other publishers wait for.
    fn hold(&mut self, link: &Link, bytes: usize) -> Result<(), Refusal> {
        let (broker, bytes) = (&link.broker, bytes + REQUEST_OVERHEAD_BYTES);
        let holding =
            broker
                .admission()
                .hold(Bound::HeldBytes, broker.holder(link.namespace()), bytes);
        self._memory.push(holding?);
        Ok(())
    }

    /// Commits, with the receipt for each of its `verdicts`.
    pub(crate) async fn commit(
        &self,
        link: Arc<Link>,
        receipts: Vec<Bytes>,
        manner: Manner,
    ) -> Result<(), Refusal> {
        let item = |(receipt, verdict): (Bytes, &Verdict)| {
            let (kind, cause) = verdict.kind();
            v1::SettleItem {
                receipt,
                kind: kind.into(),
                failure_reason: cause.to_owned(),
                ..Default::default()
            }
        };
        let settlements =
            Vec::from_iter(receipts.into_iter().zip(self.verdicts.values()).map(item));
        let mut tries = Tries::new(None, manner);
        while !settlements.is_empty() || !self.messages.is_empty() {
            match self
                .try_commit(&link, &settlements, &tries.id, manner)
                .await
            {
                Ok(()) => break,
                Err(refusal) => tries.wait_after(refusal).await?,
            }
        }
        Ok(())
    }

    async fn try_commit(
        &self,
        link: &Link,
        settlements: &[v1::SettleItem],
        id: &str,
        manner: Manner,
    ) -> Result<(), Refusal> {
        let kind = if self.messages.is_empty() {
            CallKind::Settle
        } else {
            CallKind::Publish
        };
        let (broker, namespace) = (link.admit("commit", kind).await?.broker, link.namespace());
        prepare(link, &self.messages, true).await?;
        let (items, limits) = (items(&self.messages, manner), limits(link));
        let transaction =
            Transaction::new(&broker, namespace, id, settlements, items, &limits).await?;
        let transacted = broker
            .transact(transaction, Instant::now() + CALL_WAIT_MAX)
            .await?;
        let mut causes = transacted
            .published
            .refused
            .iter()
            .map(|item| &item.rejection);
        match causes.find(|cause| **cause != Rejection::BatchRefused) {
            Some(cause) => Err(broker.refusal_for(namespace, cause).into()),
            None if transacted.is_refused() => Err(lost_delivery()),
            None => Ok(()),
        }
    }
}

/// The answer to a commit that had no effect.
pub(crate) fn rolled_back(cause: Refusal) -> Refusal {
    if cause.kind == RefusalKind::Node {
        return cause;
    }
    let text = format!("the transaction was rolled back: {}", cause.text());
    Refusal::from(Problem::new(cause.problem.reason(), text)).with_kind(RefusalKind::RolledBack)
}

pub(crate) fn lost_delivery() -> Refusal {
    let text = "a message that it acknowledges has returned to its queue, as after a failover";
    Refusal::new(RefusalKind::Stale, text)
}

fn unknown() -> Refusal {
    Refusal::new(
        RefusalKind::Stale,
        "this connection has no such transaction; begin it first",
    )
}

fn too_large(limit: &str) -> Refusal {
    Refusal::new(
        RefusalKind::Resources,
        format!("{limit}; commit more often"),
    )
}

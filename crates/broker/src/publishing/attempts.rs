//! A transaction that a protocol repeats for its client, and that must count only once.

use std::sync::Mutex;

use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::transact::{Transacted, Transaction};
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::reports::PendingPublish;
use crate::runtime::lock;

/// The attempts at one transaction. When this is dropped, they are reported as one, with the outcome of the last.
pub struct TransactionAttempts<'a> {
    broker: &'a AuthorizedBroker,
    namespace: &'a str,
    last: Mutex<Option<Attempt>>,
}

struct Attempt {
    messages: usize,
    pending: PendingPublish,
    outcome: Result<Transacted, Problem>,
}

impl<'a> TransactionAttempts<'a> {
    /// Begins a transaction in this namespace.
    #[must_use]
    pub fn new(broker: &'a AuthorizedBroker, namespace: &'a str) -> Self {
        Self {
            broker,
            namespace,
            last: Mutex::new(None),
        }
    }

    /// Like [`AuthorizedBroker::transact`]. The attempt before it must have had no effect. Messages that it leaves out count as refused.
    ///
    /// # Errors
    /// Those of [`AuthorizedBroker::transact`].
    pub async fn transact(
        &self,
        transaction: Transaction<'_>,
        deadline: Instant,
    ) -> Result<Transacted, Problem> {
        let (broker, messages) = (self.broker, transaction.messages.len());
        let before = lock(&self.last).take().map(|last| last.messages);
        let pending = match before {
            None => broker.begin_publish(self.namespace, &transaction.messages),
            Some(before) => {
                let left_out = before.saturating_sub(messages);
                broker.usage().messages.refused.add(left_out as u64);
                broker.repeat_publish(&transaction.messages)
            }
        };
        let outcome = broker.commit(transaction, deadline).await;
        *lock(&self.last) = Some(Attempt {
            messages,
            pending,
            outcome: outcome.clone(),
        });
        outcome
    }
}

impl Drop for TransactionAttempts<'_> {
    fn drop(&mut self) {
        let (broker, last) = (self.broker, lock(&self.last).take());
        if let Some(last) = last {
            broker.report_transaction(self.namespace, last.pending, &last.outcome);
        }
    }
}

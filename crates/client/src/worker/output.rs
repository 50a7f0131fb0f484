//! What a handler returns on success, and how a `transform` commits it together with the ack.

use ticketrail_api::Reason;
use ticketrail_api::v1::JobResult;
use tonic::Code;

use crate::client::Client;
use crate::data::delivery::Receipt;
use crate::data::random_id::random_id;
use crate::error::{Error, Result};
use crate::publish::{Publication, Published};
use crate::transaction::Transaction;
use crate::transport::retry::Backoff;

/// What a handler returns.
pub(crate) trait Output: Send + 'static {
    fn success(self) -> Success;
}

/// How the delivery of a handler that succeeded is acknowledged.
pub(crate) enum Success {
    /// By an ack, which carries the result if the queue keeps it.
    Ack(Option<Box<JobResult>>),
    /// By a transaction, which also publishes these messages.
    Publish(Vec<Publication>),
}

impl Output for () {
    fn success(self) -> Success {
        Success::Ack(None)
    }
}

impl Output for Option<JobResult> {
    fn success(self) -> Success {
        Success::Ack(self.map(Box::new))
    }
}

impl Output for Vec<Publication> {
    fn success(self) -> Success {
        Success::Publish(self)
    }
}

/// Acknowledges and publishes in one transaction, and retries until the transaction is committed or permanently refused.
///
/// Retrying is safe even after the cluster has forgotten the request id, because a receipt can be settled only once.
pub(super) async fn commit(
    client: &Client,
    queue: &str,
    receipt: &Receipt,
    publications: Vec<Publication>,
) -> Result<Vec<Published>> {
    let ack = Transaction::new().ack(receipt).request_id(random_id());
    let transaction = publications.into_iter().fold(ack, Transaction::publish);
    let (mut backoff, mut has_warned, mut is_unknown) = (Backoff::default(), false, false);
    loop {
        let error = match client.transact(transaction.clone()).await {
            Ok(done) => return Ok(done.published),
            Err(error) => error,
        };
        is_unknown |= error.is_outcome_unknown();
        if !may_succeed_later(&error) {
            return Err(error.with_outcome_unknown(is_unknown));
        }
        if !std::mem::replace(&mut has_warned, true) {
            let reason = error.reason();
            tracing::warn!(queue, %error, reason, "the output is not committed yet; trying again");
        }
        tokio::time::sleep(backoff.next(error.retry_after())).await;
    }
}

fn may_succeed_later(error: &Error) -> bool {
    // Check the code, not the error's unknown-outcome flag: an earlier attempt may have set that flag, but a refusal is still final.
    let is_undecided = matches!(
        error.code(),
        Code::DeadlineExceeded | Code::Unknown | Code::Cancelled
    );
    error.is_retryable() || is_undecided || error.is(Reason::OutcomeUnknown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_a_refusal_that_lasts_ends_the_repetitions() {
        let refused = |retry_after| {
            Error::from(&ticketrail_api::v1::Refusal {
                code: Code::Aborted.into(),
                reason: Reason::TransactionRefused.as_str().to_owned(),
                retry_after,
                ..Default::default()
            })
        };
        assert!(may_succeed_later(&refused(Some(Default::default()))));
        assert!(may_succeed_later(&Error::timed_out("a", Duration::ZERO)));
        assert!(!may_succeed_later(&refused(None)));
        let after_a_lost_answer = refused(None).with_outcome_unknown(true);
        assert!(!may_succeed_later(&after_a_lost_answer));
    }
}

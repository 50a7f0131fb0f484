//! What became of the messages of a worker.

use ticketrail_api::v1::SettleOutcome;

use crate::data::settlement::Settlement;
use crate::error::Result;

/// Counts of what a [`Worker`](crate::Worker) has done so far.
///
/// Once the worker has ended, `begun` is the sum of `acknowledged`, `nacked`, `rejected`, `postponed`, `interrupted`, `lost` and
/// `unanswered`. Until then, the difference is the number of messages in progress.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct WorkSummary {
    /// Deliveries that a handler was called with.
    pub begun: u64,
    /// Acknowledged: the handler returned `Ok`, and that is committed.
    pub acknowledged: u64,
    /// Returned as failed, to be redelivered: the handler returned `Err`, panicked, or did not finish within its `job_timeout`.
    pub nacked: u64,
    /// Rejected: the handler returned [`Failure::reject`](crate::Failure::reject).
    pub rejected: u64,
    /// Postponed, not counted as deliveries: the handler returned [`Failure::not_now`](crate::Failure::not_now).
    pub postponed: u64,
    /// Released without using up a delivery, because the handler had not finished when the `drain_timeout` expired.
    pub interrupted: u64,
    /// Handlers that panicked.
    pub panicked: u64,
    /// Messages not settled because their lease was lost first. Another consumer has received them, or will if the handler failed.
    pub lost: u64,
    /// Messages whose settlement got no answer, so its outcome is unknown. They may be redelivered.
    pub unanswered: u64,
    /// Released at the stop, before any handler saw them, without using up a delivery.
    pub released: u64,
}

impl WorkSummary {
    /// Counts the outcome of a worker's settlement.
    pub(super) fn settled(&mut self, settlement: Settlement, outcome: &Result<SettleOutcome>) {
        let done = match outcome {
            Ok(SettleOutcome::Ok | SettleOutcome::AlreadySettled) => match settlement {
                Settlement::Ack => &mut self.acknowledged,
                Settlement::Nack(_) => &mut self.nacked,
                Settlement::Reject => &mut self.rejected,
                Settlement::Release => &mut self.released,
                Settlement::ReleaseAfter(_) => &mut self.postponed,
                Settlement::Extend(_) => return,
            },
            // Do not count a failed release: no handler had started, and the message is simply delivered again.
            _ if settlement == Settlement::Release => return,
            Ok(_) => &mut self.lost,
            Err(_) => &mut self.unanswered,
        };
        *done += 1;
    }

    /// Counts the outcome of releasing an interrupted handler's message.
    pub(super) fn interruption_settled(&mut self, outcome: &Result<SettleOutcome>) {
        match outcome {
            Ok(SettleOutcome::Ok | SettleOutcome::AlreadySettled) => self.interrupted += 1,
            Ok(_) => self.lost += 1,
            Err(_) => self.unanswered += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Error;
    use std::time::Duration;

    #[test]
    fn what_was_begun_ends_in_one_count_each() {
        let mut summary = WorkSummary::default();
        let settlements = [
            (Settlement::Ack, Ok(SettleOutcome::Ok)),
            (Settlement::Ack, Ok(SettleOutcome::AlreadySettled)),
            (Settlement::Nack(None), Ok(SettleOutcome::Ok)),
            (Settlement::Reject, Ok(SettleOutcome::Ok)),
            (Settlement::Ack, Ok(SettleOutcome::LeaseLost)),
            (Settlement::Nack(None), Ok(SettleOutcome::NotFound)),
            (Settlement::Ack, Err(Error::closed("consumer"))),
            (Settlement::Release, Ok(SettleOutcome::Ok)),
            (Settlement::Release, Ok(SettleOutcome::LeaseLost)),
            (
                Settlement::ReleaseAfter(Duration::ZERO),
                Ok(SettleOutcome::Ok),
            ),
            (Settlement::Release, Err(Error::closed("consumer"))),
        ];
        for (settlement, outcome) in settlements {
            summary.settled(settlement, &outcome);
        }
        let expected = WorkSummary {
            acknowledged: 2,
            nacked: 1,
            rejected: 1,
            lost: 2,
            unanswered: 1,
            released: 1,
            postponed: 1,
            ..WorkSummary::default()
        };
        assert_eq!(summary, expected);
    }
}

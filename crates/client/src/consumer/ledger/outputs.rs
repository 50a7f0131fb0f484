//! Settlements that carry an *output*: a result or a traceback. No frame has room for one, so each goes in a unary call of its own.
//!
//! Its delivery stays on the stream until that call is answered, so that its lease is still extended.

use ticketrail_api::v1::settle_with_output_request::Output;

use super::{Call, Ledger, PendingSettlement};

impl Ledger {
    /// As [`Ledger::settle_soon`], with an output if there is one.
    pub(in crate::consumer) fn settle_soon_with(
        &mut self,
        entry: PendingSettlement,
        output: Option<Output>,
    ) {
        let Some(output) = output else {
            return self.settle_soon(entry);
        };
        self.with_output.insert(entry.key);
        self.outputs.push_back((entry, output));
    }

    pub(in crate::consumer) fn has_outputs(&self) -> bool {
        !self.outputs.is_empty()
    }

    /// Takes the next settlement with an output, as a call of one item. Its result goes to [`Ledger::called`].
    pub(in crate::consumer) fn next_output(&mut self) -> Option<(Call, Output)> {
        let (entry, output) = self.outputs.pop_front()?;
        Some((self.begin_call(vec![entry]), output))
    }

    /// Queues the settlement of a failed call again.
    pub(in crate::consumer) fn output_again(&mut self, number: u64, output: Output) {
        if let Some(entry) = self.calls.remove(&number).and_then(|mut call| call.pop()) {
            self.outputs.push_front((entry, output));
        }
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_api::v1::SettleOutcome;

    use crate::consumer::Consumer;
    use crate::data::settlement::Settled;

    #[tokio::test]
    async fn a_result_goes_by_receipt_and_its_ack_is_no_lost_lease() {
        let mut consumer = Consumer::holding(1);
        let leased = consumer.next().await.unwrap().unwrap();
        let lost = leased.lease_lost();
        let settling = leased.ack_with_result("42");
        {
            let ledger = &mut consumer.shared().lock().ledger;
            assert!(ledger.next_frame().is_empty() && ledger.next_call().is_none());
            let (failed, output) = ledger.next_output().unwrap();
            ledger.output_again(failed.number, output);
            let (call, _) = ledger.next_output().unwrap();
            // The stream may report the end of the lease before the call is answered.
            ledger.lost(&[1], false);
            let settled = Settled::without_fate(SettleOutcome::Ok);
            ledger.called(call.number, Ok(vec![settled]));
            assert!(ledger.with_output.is_empty());
        }
        assert_eq!(settling.await.unwrap(), SettleOutcome::Ok);
        assert!(!lost.is_cancelled());
    }
}

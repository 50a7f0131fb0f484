//! Settlements that carry an *output*: a result or a traceback. Small ones go in frames. One that is large, or that the stream has
//! refused, goes in a unary call of its own.
//!
//! Its delivery stays on the stream until the settlement is answered, so that its lease is still extended.

use ticketrail_api::v1;
use ticketrail_api::v1::settle_with_output_request::Output;

use super::{Call, Ledger, PendingSettlement};
use crate::consumer::ranges::{self, RANGES_MAX};

/// The largest output that goes in a frame. A cluster that is short of memory or disk space refuses larger results.
pub(in crate::consumer) const SMALL_OUTPUT_BYTES_MAX: usize = 16 << 10;
/// Further outputs wait while this many bytes of them are in flight. A node keeps them in the memory that all settlements share.
const IN_FLIGHT_BYTES: usize = 256 << 10;

impl Ledger {
    /// As [`Ledger::settle_soon`], with an output if there is one.
    pub(in crate::consumer) fn settle_soon_with(
        &mut self,
        mut entry: PendingSettlement,
        output: Option<Output>,
    ) {
        let Some(output) = output else {
            return self.settle_soon(entry);
        };
        self.with_output.insert(entry.key);
        entry.output = Some(Box::new(output));
        self.outputs.push_back(entry);
    }

    /// Takes the outputs for the next frame; empty if there are none. Those that cannot go on this stream are left for calls.
    pub(in crate::consumer) fn next_outputs(&mut self) -> Vec<v1::ConsumeOutput> {
        let (mut frame, mut outputs) = (Vec::new(), Vec::new());
        while frame.len() < RANGES_MAX
            && self.output_bytes < IN_FLIGHT_BYTES
            && let Some(entry) = self.outputs.pop_front()
        {
            let delivery_id = self.leases.delivery_id(entry.key);
            match delivery_id.and_then(|id| Some((id, in_frame(id, &entry)?))) {
                Some((delivery_id, output)) => {
                    self.output_bytes += entry.output_bytes();
                    frame.push((delivery_id, entry));
                    outputs.push(output);
                }
                None => self.outputs_by_receipt.push_back(entry),
            }
        }
        if !frame.is_empty() {
            self.sent.push_back(frame);
        }
        outputs
    }

    /// Whether outputs are in flight on this stream.
    pub(in crate::consumer) fn awaits_outputs(&self) -> bool {
        let mut firsts = self.sent.iter().filter_map(|frame| frame.first());
        firsts.any(|(_, entry)| entry.output.is_some())
    }

    /// Takes the next settlement with an output, as a call of one item. Its result goes to [`Ledger::called`].
    /// Unless `has_stream`, those that wait for a frame are taken, too.
    pub(in crate::consumer) fn next_output(&mut self, has_stream: bool) -> Option<(Call, Output)> {
        if !has_stream {
            self.outputs_by_receipt.append(&mut self.outputs);
        }
        let entry = self.outputs_by_receipt.pop_front()?;
        let output = entry.output.as_deref()?.clone();
        Some((self.begin_call(vec![entry]), output))
    }

    /// Queues the settlement of a failed call again.
    pub(in crate::consumer) fn output_again(&mut self, number: u64) {
        if let Some(entry) = self.calls.remove(&number).and_then(|mut call| call.pop()) {
            self.outputs_by_receipt.push_front(entry);
        }
    }
}

impl PendingSettlement {
    pub(super) fn output_bytes(&self) -> usize {
        match self.output.as_deref() {
            Some(Output::Result(result)) => result.body.len(),
            Some(Output::Traceback(text) | Output::ResultDropped(text)) => text.len(),
            None => 0,
        }
    }
}

/// A settlement as a part of a frame; `None` if its output needs a call.
fn in_frame(delivery_id: u64, entry: &PendingSettlement) -> Option<v1::ConsumeOutput> {
    let mut output = v1::ConsumeOutput {
        settlement: Some(ranges::range(
            delivery_id,
            entry.settlement,
            entry.reason.as_str(),
        )),
        ..Default::default()
    };
    match entry.output.as_deref()? {
        Output::Result(result) if result.body.len() <= SMALL_OUTPUT_BYTES_MAX => {
            (output.result, output.content_type) =
                (result.body.clone(), result.content_type.clone());
        }
        Output::Traceback(text) if text.len() <= SMALL_OUTPUT_BYTES_MAX => {
            output.traceback.clone_from(text)
        }
        _ => return None,
    }
    Some(output)
}

#[cfg(test)]
mod tests {
    use ticketrail_api::v1::SettleOutcome;

    use super::*;
    use crate::consumer::Consumer;
    use crate::data::settlement::Settled;

    #[tokio::test]
    async fn without_a_stream_a_result_goes_by_receipt_and_its_ack_is_no_lost_lease() {
        let mut consumer = Consumer::holding(1);
        let leased = consumer.next().await.unwrap().unwrap();
        let lost = leased.lease_lost();
        let settling = leased.ack_with_result("42");
        {
            let ledger = &mut consumer.shared().lock().ledger;
            assert!(ledger.next_frame().is_empty() && ledger.next_call().is_none());
            let (failed, _) = ledger.next_output(false).unwrap();
            ledger.output_again(failed.number);
            let (call, _) = ledger.next_output(true).unwrap();
            // The stream may report the end of the lease before the call is answered.
            ledger.lost(&[1], false);
            let settled = Settled::without_fate(SettleOutcome::Ok);
            ledger.called(call.number, Ok(vec![settled]));
            assert!(ledger.with_output.is_empty());
        }
        assert_eq!(settling.await.unwrap(), SettleOutcome::Ok);
        assert!(!lost.is_cancelled());
    }

    #[tokio::test]
    async fn results_wait_while_many_bytes_are_in_flight() {
        let mut consumer = Consumer::holding(20);
        for _ in 0..20 {
            let leased = consumer.next().await.unwrap().unwrap();
            drop(leased.ack_with_result(vec![7; SMALL_OUTPUT_BYTES_MAX]));
        }
        let ledger = &mut consumer.shared().lock().ledger;
        ledger.stream_opened(true);
        assert_eq!(ledger.next_outputs().len(), 16);
        assert!(ledger.next_outputs().is_empty() && ledger.next_output(true).is_none());
        ledger.settled(v1::ConsumeSettled {
            through_settlement: 1,
            ..Default::default()
        });
        assert_eq!(ledger.next_outputs().len(), 4);
    }

    #[tokio::test]
    async fn a_result_goes_by_receipt_if_it_is_large_refused_or_unanswered() {
        let mut consumer = Consumer::holding(4);
        let mut settlings = Vec::new();
        for result in ["stored", "refused", &"x".repeat(SMALL_OUTPUT_BYTES_MAX + 1)] {
            settlings.push(
                consumer
                    .next()
                    .await
                    .unwrap()
                    .unwrap()
                    .ack_with_result(result.to_owned()),
            );
        }
        let last = consumer.next().await.unwrap().unwrap();
        let next_call = |ledger: &mut Ledger, has_stream| {
            let (call, _) = ledger.next_output(has_stream)?;
            Some(call.items[0].0.as_bytes().clone())
        };
        {
            let ledger = &mut consumer.shared().lock().ledger;
            ledger.stream_opened(true);
            let results = ledger.next_outputs().into_iter().map(|it| it.result);
            assert_eq!(Vec::from_iter(results), ["stored", "refused"]);
            assert_eq!(next_call(ledger, true).unwrap(), "3");
            assert!(ledger.awaits_outputs());
            let refused = v1::SettleException {
                settlement: 1,
                first_delivery_id: 2,
                outcome: SettleOutcome::Invalid.into(),
                ..Default::default()
            };
            ledger.settled(v1::ConsumeSettled {
                through_settlement: 1,
                exceptions: vec![refused],
                ..Default::default()
            });
            assert!(ledger.next_outputs().is_empty() && !ledger.awaits_outputs());
            assert_eq!(next_call(ledger, true).unwrap(), "2");
        }
        assert_eq!(settlings.remove(0).await.unwrap(), SettleOutcome::Ok);
        drop(last.ack_with_result("unanswered"));
        let ledger = &mut consumer.shared().lock().ledger;
        assert_eq!(ledger.next_outputs().len(), 1);
        ledger.stream_broke();
        assert!(ledger.next_call().is_none(), "the ack keeps its result");
        assert_eq!(next_call(ledger, false).unwrap(), "4");
    }
}

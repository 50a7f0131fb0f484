//! The settlements of a consume stream: their way to the log, and their answers.

use std::sync::Arc;

use ticketrail_broker::delivery_ids::Gathered;
use ticketrail_broker::{MessageShare, Urgency};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::limits as core;
use ticketrail_gateway::spans::Settling;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, consume_response};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::phase::{Done, Phase};
use super::{Out, Session, frame};
use crate::limits;

impl Session {
    /// Passes the collected settlements to the broker, with the budget shares of their frames and their
    /// data for the trace collector.
    pub(super) fn settle(
        &mut self,
        mut gathered: Gathered,
        shares: Vec<MessageShare>,
        settling: Settling,
    ) {
        let (shares, mut settling) = (Arc::new(shares), Some(settling));
        let redelivered = gathered.has_redelivered();
        let reasons = Arc::new(gathered.take_reasons());
        let commands = gathered.into_commands();
        let last = commands.len().saturating_sub(1);
        let messages =
            |ranges: &[SettleRange]| ranges.iter().map(|range| u64::from(range.count)).sum();
        self.settling += commands
            .iter()
            .map(|(_, ranges)| messages(ranges))
            .sum::<u64>();
        for (place, (batch, ranges)) in commands.into_iter().enumerate() {
            let (handle, shares) = (self.handle.clone(), Arc::clone(&shares));
            let reasons = Arc::clone(&reasons);
            let settling = settling.take_if(|_| place == last);
            let urgency = self.urgency(&ranges, redelivered);
            let messages = messages(&ranges);
            let turn = (self.settles_in_order && !ranges.is_empty()).then(|| {
                let (committed, next) = oneshot::channel();
                (self.last_committed.replace(next), committed)
            });
            let (before, committed) = turn.unzip();
            self.commands.push_back(Box::pin(async move {
                let _shares = shares;
                if ranges.is_empty() {
                    return Ok(Done::Settled {
                        batch,
                        messages,
                        settled: None,
                    });
                }
                if let Some(before) = before.flatten() {
                    let failed = |_| Problem::outcome_unknown(limits::RETRY_AFTER);
                    before.await.map_err(failed)?;
                }
                let deadline = Instant::now() + limits::DEADLINE_DEFAULT;
                let settled = handle.settle_with_reasons(ranges, &reasons, urgency, deadline);
                let settled = settled.await;
                if let Some(committed) = committed.filter(|_| settled.is_ok()) {
                    let _ = committed.send(());
                }
                if let Some(settling) = settling {
                    settling.done(settled.as_ref().map(drop));
                }
                Ok(Done::Settled {
                    batch,
                    messages,
                    settled: Some(settled?),
                })
            }));
        }
    }

    /// Acks delay no delivery while the consumer has spare credit, since all ready messages were delivered before they arrived.
    /// A client that waits for the answer then waits a few milliseconds longer. An ack is urgent if it may unblock another message:
    /// the next message of a key waits for it, a redelivered message may have been granted alone, a consumer that let leases expire
    /// gets one message at a time, and under a byte limit the next message may be waiting for the freed bytes.
    fn urgency(&mut self, ranges: &[SettleRange], redelivered: bool) -> Urgency {
        let next_waits = std::mem::take(&mut self.has_lapsed) || redelivered || self.has_keys;
        let out = self.settlements.held.unsettled() + self.settling;
        let spares = 2 * out <= u64::from(self.credit.messages)
            && self.credit.bytes.is_none()
            && self.phase == Phase::Delivering;
        let acks = ranges.iter().all(|range| range.kind == SettleKind::Ack);
        match spares && acks && !next_waits {
            true => Urgency::WithOthers,
            false => Urgency::Now,
        }
    }
}

/// Adds an answer to the one that waits to be written, or puts it behind what waits.
pub(super) fn tell_settled(told: v1::ConsumeSettled, outbox: &mut Out) {
    if let Some(v1::ConsumeResponse {
        frame: Some(consume_response::Frame::Settled(waiting)),
    }) = outbox.last_mut()
        && waiting.exceptions.len() < core::SETTLE_RANGES_MAX
    {
        waiting.through_settlement = told.through_settlement;
        waiting.exceptions.extend(told.exceptions);
        waiting.position = told.position.or(waiting.position);
        return;
    }
    outbox.push(frame(consume_response::Frame::Settled(told)));
}

//! Handles input from a consumer's client: settlements, credit changes, and a clean close.

use std::mem;
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::commands::Done;
use super::{Consumer, Phase};
use crate::consuming::delivery_ids::{DeliveryRange, Named, ReceiptItem};
use crate::consuming::requests::Credit;
use crate::input::limits;
use crate::input::settlement::{delivery_ids_of, kind_of_item, kind_of_range};
use crate::log::route::Urgency;
use crate::overload::MessageShare;

/// Maximum bytes of an invalid receipt that are echoed to the client.
const WRONG_RECEIPT_BYTES_MAX: usize = 128;

impl Consumer {
    /// Whether to read from the client now; ask again after each event. Input that comes anyway keeps its order, but waits in memory.
    #[must_use]
    pub fn wants_input(&self) -> bool {
        !self.is_closed && self.takes_settlement()
    }

    pub(super) fn takes_settlement(&self) -> bool {
        !self.gathered.is_full()
            && self.commands.has_room()
            && self.storing_bytes < limits::OUTPUTS_WAITING_BYTES_MAX
    }

    /// Accepts one settlement, with `ranges` by delivery id and `items` by receipt. [`super::ConsumerEvent::Settled`] answers it and lists its
    /// invalid parts; `share` is held until then. Returns whether another settlement could be batched into the same command.
    pub fn settle(
        &mut self,
        ranges: &[v1::SettleRange],
        items: &[v1::SettleItem],
        share: Option<MessageShare>,
    ) -> bool {
        if !self.begin_settlement(false, share) {
            return false;
        }
        if let Some(spans) = &mut self.spans {
            ranges.iter().for_each(|range| spans.settle(range));
        }
        let (broker, receipts) = (&self.broker, &self.receipts);
        let queue = self.attachment.handle.queue();
        // Refuse a kind of settlement that the cluster does not support yet, instead of waiting for the upgrade.
        let understood = |kind| broker.log().check_settlement(kind).map(|()| kind);
        let ranges = ranges.iter().enumerate().map(|(place, range)| {
            let (first, last) = delivery_ids_of(range).into_inner();
            let kind = kind_of_range(range).and_then(understood);
            let kind = kind.map_err(|problem| {
                let path = format!("settlement.ranges[{place}]");
                (Named::Ids(first, last), problem.inside(&path))
            })?;
            Ok(DeliveryRange {
                first_delivery_id: first,
                last_delivery_id: last,
                kind,
                reason: &range.failure_reason,
            })
        });
        let items = items.iter().enumerate().map(|(place, item)| {
            let wrong = |problem: Problem| {
                let echoed = &item.receipt[..item.receipt.len().min(WRONG_RECEIPT_BYTES_MAX)];
                let named = Named::Receipt(Bytes::copy_from_slice(echoed));
                (named, problem.inside(&format!("settlement.items[{place}]")))
            };
            let kind = kind_of_item(item).and_then(understood).map_err(wrong)?;
            let lease = broker.read_receipt_on_stream(receipts, queue, &item.receipt);
            Ok(ReceiptItem {
                receipt: item.receipt.clone(),
                lease: lease.map_err(wrong)?,
                kind,
                reason: &item.failure_reason,
            })
        });
        self.settlements
            .gather(ranges, items, "settlement", &mut self.gathered);
        self.takes_settlement()
    }

    /// Makes room for one more settlement. Returns `false` if the consumer is ending.
    pub(super) fn begin_settlement(
        &mut self,
        has_outputs: bool,
        share: Option<MessageShare>,
    ) -> bool {
        if self.ending.is_some() {
            return false;
        }
        if !self.gathered.takes(has_outputs) {
            self.flush();
        }
        self.shares.extend(share);
        true
    }

    /// Submits the settlements that were taken. Waiting for the next event does that, too.
    pub fn flush(&mut self) {
        if self.gathered.is_empty() {
            return;
        }
        let mut gathered = mem::take(&mut self.gathered);
        let mut end_spans = self.spans.as_mut().map(|spans| spans.submit());
        let shared = Arc::new((gathered.take_reasons(), mem::take(&mut self.shares)));
        let (redelivered, outputs) = (gathered.has_redelivered(), gathered.take_outputs());
        self.settling += gathered.messages;
        let commands = gathered.into_commands();
        let last = commands.len() + usize::from(outputs.is_some()) - 1;
        for (place, (batch, ranges)) in commands.into_iter().enumerate() {
            let (handle, shared) = (self.attachment.handle.clone(), Arc::clone(&shared));
            let end_spans = end_spans.take_if(|_| place == last);
            let urgency = self.urgency(&ranges, redelivered);
            let messages = ranges.iter().map(|range| u64::from(range.count)).sum();
            let done = move |settled| Done::Settled {
                batch,
                messages,
                settled,
            };
            if ranges.is_empty() {
                self.commands.push(Box::pin(async { Ok(done(None)) }));
                continue;
            }
            let settle = async move {
                let (reasons, _shares) = &*shared;
                let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
                let settled = handle.settle_with_reasons(ranges, reasons, urgency, deadline);
                Ok(done(Some(settled.await?)))
            };
            self.commands.push_settlement(settle, end_spans);
        }
        if let Some(outputs) = outputs {
            let store = self.store(outputs, &shared.0, redelivered);
            let store = async move {
                let _shares = shared;
                store.await
            };
            self.commands.push_settlement(store, end_spans);
        }
    }

    /// Acks may wait a few milliseconds for a shared log entry while the consumer has spare credit: then no delivery waits for them. They
    /// are urgent if they may unblock another message:
    /// - the next message of a key waits for the ack;
    /// - a redelivered message may have been granted alone;
    /// - a consumer that let leases expire gets one message at a time;
    /// - under a byte limit, the next message may be waiting for the freed bytes.
    pub(super) fn urgency(&mut self, ranges: &[SettleRange], redelivered: bool) -> Urgency {
        let next_waits = mem::take(&mut self.has_lapsed) || redelivered || self.has_keys;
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

    /// Changes the limit on unsettled deliveries. It is ignored once the consumer drains or the node stops.
    ///
    /// # Errors
    /// `prefetch` or `prefetch_bytes` is out of its bounds.
    pub fn set_credit(&mut self, prefetch: u32, bytes: Option<u64>) -> Result<(), Problem> {
        self.flush();
        let credit = Credit::new(prefetch, bytes, self.mode)?;
        if self.phase == Phase::Delivering && self.ending.is_none() {
            self.credit = credit;
            let handle = self.attachment.handle.clone();
            let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
            self.commands.push_credit(Box::pin(async move {
                handle.set_prefetch(prefetch, bytes, deadline).await?;
                Ok(Done::Credit)
            }));
        }
        Ok(())
    }

    /// Stops deliveries after those already granted. With `release_unsettled`, ends the session instead and releases its leases without
    /// counting a delivery. Only the first call has an effect.
    pub fn drain(&mut self, release_unsettled: bool) {
        self.flush();
        let is_cancelled = self.mode.passive
            && matches!(
                self.phase,
                Phase::Draining { .. } | Phase::Drained { released: false }
            );
        if !(self.is_undrained() || is_cancelled) || self.ending.is_some() {
            return;
        }
        self.phase = match release_unsettled {
            true => Phase::Releasing,
            false => Phase::Draining { stopped: false },
        };
        self.forget_settled_elsewhere();
        let unsettled = self
            .settlements
            .held
            .unsettled()
            .saturating_sub(self.storing);
        let unsettled = u32::try_from(unsettled).unwrap_or(u32::MAX);
        let handle = self.attachment.handle.clone();
        let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
        if release_unsettled {
            // The release must not overtake an ack that is proposed again after a change of leader.
            self.commands.push_barrier();
        }
        self.commands.push_credit(Box::pin(async move {
            match release_unsettled {
                true => handle.close(deadline).await?,
                false => handle.set_prefetch(0, None, deadline).await?,
            }
            let released = release_unsettled.then_some(unsettled);
            Ok(Done::Stopped { released })
        }));
    }

    /// Makes the session passive, and releases the messages that were not delivered yet. [`super::ConsumerEvent::Drained`] answers it.
    /// The client may go on settling, until [`Self::drain`] ends the session.
    pub fn cancel(&mut self) {
        self.flush();
        if !self.is_undrained() || self.ending.is_some() {
            return;
        }
        self.phase = Phase::Draining { stopped: false };
        self.mode.passive = true;
        self.attachment.unlist();
        let handle = self.attachment.handle.clone();
        let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
        self.commands.push_credit(Box::pin(async move {
            handle.make_passive(deadline).await?;
            Ok(Done::Cancelled)
        }));
    }

    /// Asks for one message beyond the credit. [`super::ConsumerEvent::Fetched`] answers it.
    pub fn fetch(&mut self) {
        self.flush();
        let handle = self.attachment.handle.clone();
        let deadline = Instant::now() + limits::STREAM_COMMAND_WAIT_MAX;
        self.commands.push(Box::pin(async move {
            handle.fetch(deadline).await.map(Done::Fetched)
        }));
    }

    /// Whether all input so far is committed.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.gathered.is_empty() && self.commands.is_empty()
    }

    /// Whether a change of credit is not committed yet.
    #[must_use]
    pub fn is_changing_credit(&self) -> bool {
        self.commands.changes_credit()
    }

    fn is_undrained(&self) -> bool {
        matches!(self.phase, Phase::Delivering | Phase::Leaving | Phase::Left)
    }

    /// Records a clean close, so that messages the client had not started do not count as failed. Events continue until all input is
    /// answered, or with auto-ack until the consumer is drained.
    pub fn close(&mut self) {
        self.is_closed = true;
        self.attachment.leave_in_order();
    }
}

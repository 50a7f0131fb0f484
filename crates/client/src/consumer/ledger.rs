//! Tracks a consumer's deliveries and pending settlements across streams. Does no IO.
//!
//! The user holds a delivery by a *key*, which never changes. The same lease has a different `delivery_id` on each stream,
//! and is matched to its key by its receipt. A delivery that has an id on the current stream is settled on that stream;
//! any other is settled by receipt, in a separate unary call.

mod outputs;
mod releases;

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use foldhash::HashMap;
use ticketrail_api::v1::settle_with_output_request::Output;
use ticketrail_api::v1::{self, SettleOutcome};
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::exceptions::Exceptions;
use super::finished::Finished;
use super::leases::Leases;
use super::ranges::{self, RANGES_MAX};
use super::summary::WorkSummary;
use crate::data::delivery::{Delivery, Receipt};
use crate::data::failure_reason::FailureReason;
use crate::data::settlement::{Settled, Settlement};
use crate::error::Result;

pub(super) use self::outputs::SMALL_OUTPUT_BYTES_MAX;

pub(crate) type Key = u64;

/// One settlement that is not answered yet.
#[derive(Debug)]
pub(super) struct PendingSettlement {
    pub(super) key: Key,
    pub(super) receipt: Receipt,
    pub(super) settlement: Settlement,
    pub(super) reason: FailureReason,
    pub(super) asker: Asker,
    pub(super) asked: Instant,
    /// A result or a traceback.
    output: Option<Box<Output>>,
}

/// A unary call that settles, by receipt, deliveries that have no id on the current stream.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) number: u64,
    pub(super) items: Vec<(Receipt, Settlement, String)>,
}

/// The recipient of a settlement's outcome.
#[derive(Debug)]
pub(super) enum Asker {
    /// A caller, who may have stopped waiting.
    Caller(oneshot::Sender<Result<SettleOutcome>>),
    /// A worker, which counts the outcome in its summary.
    Worker,
    /// A worker that counts the outcome and also waits for it.
    WaitingWorker(oneshot::Sender<Result<Settled>>),
    /// A stopping worker that interrupted the handler when its drain timeout ran out.
    Drain,
    None,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    next_key: Key,
    leases: Leases,
    /// The deliveries that the user has not taken yet, with their arrival times.
    buffer: VecDeque<(Key, Delivery, Instant)>,
    pending: VecDeque<PendingSettlement>,
    sent: VecDeque<Vec<(u64, PendingSettlement)>>,
    /// The number of the first frame in `sent`.
    first_frame: u64,
    exceptions: Exceptions,
    next_call: u64,
    /// The settlements by receipt that are in flight, by the number of the call.
    calls: HashMap<u64, Vec<PendingSettlement>>,
    finished: Finished,
    /// The deliveries being settled by a transaction. The stream will report their leases as lost, which is expected.
    expected_ends: HashSet<Key>,
    /// The settlements with a result or a traceback that are not sent yet.
    outputs: VecDeque<PendingSettlement>,
    /// Those of them that need a call.
    outputs_by_receipt: VecDeque<PendingSettlement>,
    /// The size of the outputs in `sent`.
    output_bytes: usize,
    /// The deliveries that such a settlement is ending. They stay held until it is answered, whatever the stream reports meanwhile.
    with_output: foldhash::HashSet<Key>,
    summary: WorkSummary,
    /// Delayed releases are sent without their delay, because the cluster is not fully upgraded from release 0.1.0.
    releases_at_once: bool,
    /// Whether the program has dropped a delivery without settling it here. A new stream would deliver such a one again.
    pub(super) has_dropped: bool,
}

impl PendingSettlement {
    pub(super) fn new(key: Key, receipt: Receipt, settlement: Settlement, asker: Asker) -> Self {
        let asked = Instant::now();
        Self {
            key,
            receipt,
            settlement,
            reason: FailureReason::default(),
            asker,
            asked,
            output: None,
        }
    }

    pub(super) fn because(mut self, reason: &str) -> Self {
        self.reason = FailureReason::new(self.settlement, reason);
        self
    }
}

impl Ledger {
    /// Adds a batch of deliveries; those already held only get their new delivery id. Returns the earliest end of their leases.
    pub(super) fn deliver(&mut self, deliveries: Vec<Delivery>, now: Instant) -> Option<Instant> {
        let first_end = deliveries.iter().map(|one| one.lease_end).min();
        let cancelled = deliveries.iter().filter(|one| one.was_cancelled());
        let cancelled: Vec<u64> = cancelled.map(|one| one.delivery_id).collect();
        for delivery in deliveries {
            if !self
                .leases
                .resume(delivery.receipt(), delivery.delivery_id, delivery.lease_end)
            {
                self.new_lease(delivery, now);
            }
        }
        if !cancelled.is_empty() {
            self.cancel_requested(&cancelled);
        }
        first_end
    }

    /// Buffers a new delivery. If its settlement was already confirmed, resends that settlement instead:
    /// the node redelivers a lease when the session moves to a new stream before the settlement commits.
    fn new_lease(&mut self, delivery: Delivery, now: Instant) {
        self.next_key += 1;
        let (key, receipt) = (self.next_key, delivery.receipt());
        self.leases.add(
            key,
            receipt.clone(),
            delivery.delivery_id,
            delivery.lease_end,
        );
        match self.finished.of(receipt.as_bytes()) {
            Some(settlement) => {
                let repeated =
                    PendingSettlement::new(key, receipt.clone(), settlement, Asker::None);
                self.settle_soon(repeated);
            }
            None => self.buffer.push_back((key, delivery, now)),
        }
    }

    #[cfg(test)]
    pub(super) fn take(&mut self) -> Option<(Key, Delivery)> {
        self.take_where(|_| true)
    }

    /// Takes the first buffered delivery that `is_chosen` accepts. Deliveries with the same group key are taken in order.
    pub(super) fn take_where(
        &mut self,
        is_chosen: impl Fn(&Delivery) -> bool,
    ) -> Option<(Key, Delivery)> {
        let waiting = || self.buffer.iter().map(|(_, delivery, _)| delivery);
        let chosen = waiting().position(is_chosen)?;
        // Take the oldest message with the chosen group key: another thread may have freed the key after the search skipped that message.
        let group_key = self.buffer[chosen].1.ordering_key();
        let of_that_key =
            |other: &Delivery| group_key.is_some() && other.ordering_key() == group_key;
        let place = waiting().take(chosen).position(of_that_key);
        let place = place.unwrap_or(chosen);
        let (key, delivery, _) = self.buffer.remove(place)?;
        self.summary.begun += 1;
        Some((key, delivery))
    }

    pub(super) fn summary(&mut self) -> &mut WorkSummary {
        &mut self.summary
    }

    pub(super) fn leases(&mut self) -> &mut Leases {
        &mut self.leases
    }

    pub(super) fn settle_soon(&mut self, entry: PendingSettlement) {
        self.pending.push_back(entry);
    }

    /// Stops tracking and extending a delivery that the user dropped without settling.
    pub(super) fn forget(&mut self, key: Key) {
        self.leases.forget(key);
        if !self.expected_ends.is_empty() {
            self.expected_ends.remove(&key);
        }
        if !self.with_output.is_empty() {
            self.with_output.remove(&key);
        }
    }

    pub(super) fn is_on_stream(&self, key: Key) -> bool {
        self.leases.delivery_id(key).is_some()
    }

    pub(super) fn expect_end(&mut self, key: Key) {
        self.expected_ends.insert(key);
    }

    /// Counts the lost leases in `delivery_ids` whose loss is unexpected: those still held and not being settled by a transaction.
    pub(super) fn unexpected_ends(&self, delivery_ids: &[u64]) -> usize {
        let keys = self.leases.keys_of(delivery_ids);
        keys.difference(&self.expected_ends).count()
    }

    /// Records that leases ended on the server. Their deliveries are dropped if still buffered, so the user never sees them.
    pub(super) fn lost(&mut self, delivery_ids: &[u64], revoked: bool) {
        let lost = self.leases.keys_of(delivery_ids);
        for &key in &lost {
            match self.with_output.contains(&key) {
                true => self.leases.leave_stream(key),
                false => self.leases.lose(key, revoked),
            }
        }
        self.buffer.retain(|(key, ..)| !lost.contains(key));
    }

    /// Extends all leases on this stream that are not being settled, including buffered ones. The implicit renewal by earlier settlements is
    /// not enough: one job may take longer than a lease, and a node of release 0.1.0 does not renew.
    pub(super) fn extend_all(&mut self, lease: Duration) {
        let settling: HashSet<Key> = self.pending.iter().map(|entry| entry.key).collect();
        let held = self.leases.iter();
        let held = held.filter(|(key, _)| self.is_on_stream(*key) && !settling.contains(key));
        let extend = Settlement::Extend(lease);
        let pending: Vec<_> = held
            .map(|(key, receipt)| PendingSettlement::new(key, receipt.clone(), extend, Asker::None))
            .collect();
        self.pending.extend(pending);
    }

    /// Takes the pending settlements for the next frame, as ranges; empty if there is nothing to send on this stream.
    pub(super) fn next_frame(&mut self) -> Vec<v1::SettleRange> {
        let mut frame = Vec::with_capacity(self.pending.len().min(RANGES_MAX));
        for _ in 0..self.pending.len() {
            let Some(entry) = self.pending.pop_front() else {
                break;
            };
            match self.leases.delivery_id(entry.key) {
                Some(delivery_id) if frame.len() < RANGES_MAX => frame.push((delivery_id, entry)),
                _ => self.pending.push_back(entry),
            }
        }
        if frame.is_empty() {
            return Vec::new();
        }
        for (_, entry) in &frame {
            if !matches!(entry.settlement, Settlement::Extend(_)) {
                self.leases.leave_stream(entry.key);
            }
        }
        let ranges = ranges::merge(
            frame
                .iter()
                .map(|(id, entry)| (*id, self.supported(entry.settlement), entry.reason.as_str()))
                .collect(),
        );
        self.sent.push_back(frame);
        ranges
    }

    /// Takes the pending settlements of deliveries that have no id on the current stream, to be sent by receipt in a unary call.
    pub(super) fn next_call(&mut self) -> Option<Call> {
        if self.pending.is_empty() {
            return None;
        }
        let (stay, go): (VecDeque<_>, VecDeque<_>) = self
            .pending
            .drain(..)
            .partition(|entry| self.leases.delivery_id(entry.key).is_some());
        self.pending = stay;
        (!go.is_empty()).then(|| self.begin_call(go.into()))
    }

    fn begin_call(&mut self, go: Vec<PendingSettlement>) -> Call {
        self.next_call += 1;
        let number = self.next_call;
        let items = go
            .iter()
            .map(|entry| {
                let (receipt, reason) = (entry.receipt.clone(), entry.reason.as_str().to_owned());
                (receipt, self.supported(entry.settlement), reason)
            })
            .collect();
        self.calls.insert(number, go);
        Call { number, items }
    }

    /// Records the result of a call; its answers are in the order of its items.
    pub(super) fn called(&mut self, number: u64, result: Result<Vec<Settled>>) {
        let pending = self.calls.remove(&number).unwrap_or_default();
        let mut settlements = pending.iter().map(|entry| entry.settlement);
        if result.is_err() && !self.releases_at_once && settlements.any(is_delayed_release) {
            self.releases_at_once = true;
            self.pending.extend(pending);
            return;
        }
        for (place, entry) in pending.into_iter().enumerate() {
            let answer = match &result {
                Ok(answers) => Ok(answers.get(place).cloned().unwrap_or_default()),
                Err(error) => Err(error.clone()),
            };
            self.answer(entry, answer);
        }
    }

    /// Queues the settlements of a failed call again. They go with the next call, or on the next stream if that resumes the session.
    pub(super) fn call_again(&mut self, number: u64) {
        let pending = self.calls.remove(&number).unwrap_or_default();
        let later = std::mem::take(&mut self.pending);
        self.pending = pending.into_iter().chain(later).collect();
    }

    /// Takes all unanswered settlements, when the consumer ends.
    pub(super) fn take_all(&mut self) -> Vec<PendingSettlement> {
        self.stream_broke();
        self.buffer.clear();
        let called = self.calls.drain().flat_map(|(_, pending)| pending);
        let outputs = self
            .outputs
            .drain(..)
            .chain(self.outputs_by_receipt.drain(..));
        self.pending
            .drain(..)
            .chain(called)
            .chain(outputs)
            .collect()
    }

    /// Whether settlements are in flight on this stream.
    pub(super) fn is_waiting(&self) -> bool {
        !self.sent.is_empty()
    }

    /// The numbers of this stream's settlement frames that are not answered; the end is the number of the next frame.
    pub(super) fn unanswered_frames(&self) -> std::ops::Range<u64> {
        self.first_frame..self.first_frame + self.sent.len() as u64
    }

    /// When the oldest unanswered settlement on this stream was requested.
    pub(super) fn first_asked(&self) -> Option<Instant> {
        Some(self.sent.front()?.first()?.1.asked)
    }

    pub(super) fn settled(&mut self, settled: v1::ConsumeSettled) {
        self.exceptions.add(settled.exceptions);
        while self.first_frame <= settled.through_settlement {
            let Some(frame) = self.sent.pop_front() else {
                break;
            };
            // Settling a delivery renews the leases of all later ones, so only the frame's earliest settled delivery needs recording.
            let mut first: Option<(Key, Instant)> = None;
            for (delivery_id, entry) in frame {
                self.output_bytes -= entry.output_bytes();
                let outcome = self.exceptions.outcome(self.first_frame, delivery_id);
                if outcome.is_err() && entry.output.is_some() {
                    // The call settles without the output if the cluster refuses it again.
                    self.outputs_by_receipt.push_back(entry);
                    continue;
                }
                if outcome.is_err() && is_delayed_release(entry.settlement) {
                    // The cluster refused the delayed release, so retry it as an immediate release, sent by receipt.
                    self.releases_at_once = true;
                    self.pending.push_back(entry);
                    continue;
                }
                let is_done = matches!(outcome, Ok(SettleOutcome::Ok));
                if is_done && first.is_none_or(|(key, _)| entry.key < key) {
                    first = Some((entry.key, entry.asked));
                }
                let fate = match entry.settlement.is_failure() {
                    true => fate_of(delivery_id, &settled.fates),
                    false => None,
                };
                self.answer(entry, outcome.map(|outcome| Settled::new(outcome, fate)));
            }
            if let Some((key, asked)) = first {
                self.leases.renew_after(key, asked);
            }
            self.first_frame += 1;
        }
        self.exceptions.forget_before(self.first_frame);
    }

    pub(super) fn answer(&mut self, entry: PendingSettlement, answer: Result<Settled>) {
        let outcome = match &answer {
            Ok(settled) => Ok(settled.outcome),
            Err(error) => Err(error.clone()),
        };
        let is_over = matches!(
            outcome,
            Ok(SettleOutcome::LeaseLost | SettleOutcome::NotFound)
        );
        match entry.settlement {
            Settlement::Extend(_) if is_over => match self.with_output.contains(&entry.key) {
                true => self.leases.leave_stream(entry.key),
                false => self.leases.lose(entry.key, false),
            },
            Settlement::Extend(lease) if outcome.is_ok() => {
                self.leases.renew(entry.key, entry.asked + lease);
            }
            Settlement::Extend(_) => {}
            settlement => {
                self.forget(entry.key);
                if outcome.is_ok() && !is_over {
                    self.finished.add(&entry.receipt, settlement);
                }
            }
        }
        match entry.asker {
            Asker::Caller(reply) => {
                // Ignore a send error: the caller may have stopped waiting.
                let _ = reply.send(outcome);
            }
            Asker::Worker => self.summary.settled(entry.settlement, &outcome),
            Asker::WaitingWorker(watcher) => {
                self.summary.settled(entry.settlement, &outcome);
                // Ignore a send error: a drain may have aborted the job, or the worker may have stopped waiting.
                let _ = watcher.send(answer);
            }
            Asker::Drain => self.summary.interruption_settled(&outcome),
            Asker::None => {}
        }
    }

    /// Handles a broken stream: its unanswered settlements are sent again, before any others.
    pub(super) fn stream_broke(&mut self) {
        let sent = std::mem::take(&mut self.sent);
        let unanswered = sent.into_iter().flatten().map(|(_, entry)| entry);
        let (mut outputs, mut others): (VecDeque<_>, _) =
            unanswered.partition(|entry| entry.output.is_some());
        outputs.append(&mut self.outputs);
        others.append(&mut self.pending);
        (self.outputs, self.pending) = (outputs, others);
        self.output_bytes = 0;
        self.exceptions.clear();
        self.leases.stream_broke();
    }

    /// A new stream begins: its settlement frames are counted from 1. If the session was not resumed, its
    /// leases are over, and all of them will be delivered again to someone.
    pub(super) fn stream_opened(&mut self, resumed: bool) {
        self.first_frame = 1;
        if resumed {
            self.finished.expect_repeats();
        } else {
            self.buffer.clear();
            self.leases.lose_all();
        }
    }

    /// Sets whether the stream's node lacks support for delayed releases.
    pub(super) fn set_releases_at_once(&mut self, releases_at_once: bool) {
        self.releases_at_once = releases_at_once;
    }

    /// Converts a settlement to a form that the cluster supports.
    fn supported(&self, settlement: Settlement) -> Settlement {
        match is_delayed_release(settlement) && self.releases_at_once {
            true => Settlement::Release,
            false => settlement,
        }
    }
}

fn fate_of(delivery_id: u64, fates: &[v1::DeliveryFate]) -> Option<v1::Fate> {
    let names_it = |one: &&v1::DeliveryFate| {
        (one.first_delivery_id..=one.last_delivery_id).contains(&delivery_id)
    };
    fates.iter().find(names_it)?.fate.clone()
}

fn is_delayed_release(settlement: Settlement) -> bool {
    matches!(settlement, Settlement::ReleaseAfter(_))
}

#[cfg(test)]
mod tests;

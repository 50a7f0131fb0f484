//! Releases that the consumer issues automatically. None of them counts towards a message's delivery limit.

use std::collections::HashSet;

use tokio::time::Instant;

use super::{Asker, Key, Ledger, PendingSettlement};
use crate::data::delivery::Receipt;
use crate::data::settlement::Settlement;

impl Ledger {
    /// The arrival time of the oldest delivery that the user has not taken.
    pub(in crate::consumer) fn buffered_since(&self) -> Option<Instant> {
        self.buffer.front().map(|(.., arrived)| *arrived)
    }

    pub(in crate::consumer) fn buffered_offsets(&self) -> impl Iterator<Item = u64> {
        self.buffer.iter().map(|(_, delivery, _)| delivery.offset())
    }

    /// Releases everything that the user has not taken, because the consumer stops.
    pub(in crate::consumer) fn release_buffer(&mut self) {
        while let Some((key, delivery, _)) = self.buffer.pop_front() {
            self.release(key, delivery.receipt().clone(), Asker::Worker);
        }
    }

    /// Releases buffered deliveries, oldest first, while `is_chosen` accepts their offsets. The worker's summary does not count them.
    pub(in crate::consumer) fn release_while(&mut self, mut is_chosen: impl FnMut(u64) -> bool) {
        while let Some((key, delivery, _)) = self.buffer.front()
            && is_chosen(delivery.offset())
        {
            self.release(*key, delivery.receipt().clone(), Asker::None);
            self.buffer.pop_front();
        }
    }

    /// Records that somebody has cancelled these messages, and releases those that the user has not taken. The cluster deletes them then.
    ///
    /// One with an ordering key is only marked. Its release also ends the later leases of its key, so a worker does that in the key's turn.
    pub(in crate::consumer) fn cancel_requested(&mut self, delivery_ids: &[u64]) {
        let cancelled = self.leases.keys_of(delivery_ids);
        for &key in &cancelled {
            self.leases.watch_cancellation(key).cancel();
        }
        for (key, mut delivery, arrived) in std::mem::take(&mut self.buffer) {
            if cancelled.contains(&key) {
                delivery.set_cancelled();
            }
            match delivery.was_cancelled() && delivery.ordering_key().is_none() {
                true => self.release(key, delivery.receipt().clone(), Asker::None),
                false => self.buffer.push_back((key, delivery, arrived)),
            }
        }
    }

    /// Releases the message of an interrupted handler, and cancels its `lease_lost` token to stop any work that outlives the handler.
    pub(in crate::consumer) fn interrupt(&mut self, key: Key, receipt: Receipt) {
        if self.leases.is_held(key) {
            self.leases.notify_lost(key);
            self.release(key, receipt, Asker::Drain);
        } else {
            self.summary.lost += 1;
        }
    }

    /// Calls `interrupt` for every held lease that has no settlement queued or in flight.
    pub(in crate::consumer) fn interrupt_unsettled(&mut self) {
        let sent = self.sent.iter().flatten().map(|(_, entry)| entry);
        let asked = sent
            .chain(&self.pending)
            .chain(&self.outputs)
            .chain(&self.outputs_by_receipt)
            .chain(self.calls.values().flatten());
        let ending = asked.filter(|entry| !matches!(entry.settlement, Settlement::Extend(_)));
        let ending: HashSet<Key> = ending.map(|entry| entry.key).collect();
        let unsettled = self.leases.iter().filter(|(key, _)| !ending.contains(key));
        let unsettled: Vec<_> = unsettled
            .map(|(key, receipt)| (key, receipt.clone()))
            .collect();
        for (key, receipt) in unsettled {
            self.interrupt(key, receipt);
        }
    }

    fn release(&mut self, key: Key, receipt: Receipt, asker: Asker) {
        let release = PendingSettlement::new(key, receipt, Settlement::Release, asker);
        self.settle_soon(release);
    }
}

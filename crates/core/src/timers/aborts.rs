//! Aborts transactions, and removes their records in bounded steps. [`crate::command::InitTransactional`] has the rules.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::data::id::QueueId;
use crate::data::limits::{PRODUCER_EPOCH_MAX, TIMEOUTS_PER_ENTRY_MAX};
use crate::data::transactional::{LastRequest, TransactionalId, TransactionalRow, Written};
use crate::state::State;

impl TransactionalRow {
    /// Records how the open transaction has ended in the entry at `index`.
    pub(crate) fn note_end(&mut self, commits: bool, index: u64) {
        self.has_committed = Some(commits);
        if self.open().is_some_and(|it| it.awaits_positions) {
            self.last_positions = LastRequest {
                index,
                ..LastRequest::default()
            };
        }
    }
}

impl State {
    /// Aborts the transactions that have reached their deadlines, and goes on removing aborted records.
    pub(crate) fn time_out_transactions(&mut self, index: u64) {
        for _ in 0..TIMEOUTS_PER_ENTRY_MAX {
            match self.transactionals.open.first().cloned() {
                Some((due, id)) if due <= self.context.lease_now => self.time_out(&id, index),
                _ => break,
            }
        }
        if !self.transactionals.aborting.is_empty() {
            self.remove_aborted();
            self.hand_out();
        }
    }

    /// Aborts an open transaction and fences its producer. The caller must call `remove_aborted`.
    pub(crate) fn time_out(&mut self, id: &TransactionalId, index: u64) {
        self.abort(id, index);
        self.transactionals.change(id, |row| {
            row.producer.epoch = (row.producer.epoch + 1).min(PRODUCER_EPOCH_MAX);
            row.previous = None;
        });
    }

    /// Aborts the id's transaction, if one is open. The caller must call `remove_aborted`.
    pub(crate) fn abort(&mut self, id: &TransactionalId, index: u64) {
        let (queues, context) = (&self.queues, &self.context);
        let dropped = self.transactionals.change(id, |row| {
            row.open()?;
            row.note_end(false, index);
            (row.used_at, row.aborted_at) = (context.wall_now, index);
            let transaction = row.transaction.as_deref_mut()?;
            transaction.is_aborting = true;
            transaction
                .partitions
                .retain(|(stream, partition), written| {
                    let kept = queues.get(stream).and_then(|queue| queue.kept);
                    let (Some(kept), Some(written)) = (kept, written) else {
                        return false;
                    };
                    written.remove_from = written.first;
                    written.remove_below = context.messages[kept].partition_end(*partition);
                    true
                });
            Some(core::mem::take(&mut transaction.positions))
        });
        let dropped = dropped.flatten().unwrap_or_default();
        for group in BTreeSet::from_iter(dropped.keys().map(|(group, _)| *group)) {
            self.remove_without_positions(group);
        }
    }

    /// Removes the records of aborted transactions, within the entry's budget.
    pub(crate) fn remove_aborted(&mut self) {
        while self.context.aborted_left > 0
            && self.context.broken.is_none()
            && let Some(id) = self.transactionals.aborting.first().cloned()
        {
            let row = self.transactionals.rows.get(&id);
            let transaction = row.and_then(|row| row.transaction.as_deref());
            let next = transaction.and_then(|it| it.partitions.first_key_value());
            let next = next.and_then(|(at, written)| Some((*at, (*written)?)));
            let rest = next.and_then(|(at, written)| self.remove_some_aborted(at, written));
            self.transactionals.change(&id, |row| {
                let Some(transaction) = row.transaction.as_deref_mut() else {
                    return;
                };
                match next.zip(rest) {
                    Some(((at, _), rest)) => drop(transaction.partitions.insert(at, Some(rest))),
                    None => drop(transaction.partitions.pop_first()),
                }
                if transaction.partitions.is_empty() {
                    row.transaction = None;
                }
            });
        }
    }

    /// Returns what is left to remove in this partition.
    fn remove_some_aborted(&mut self, at: (QueueId, u32), written: Written) -> Option<Written> {
        let (queue, context) = self.change(at.0)?;
        let kept = queue.kept?;
        let (mut own, mut rest) = (Vec::new(), None);
        for (piece, part) in
            context.messages[kept].parts(at.1, written.remove_from, written.remove_below)
        {
            if context.aborted_left == 0 {
                rest = Some(part.offset);
                break;
            }
            context.aborted_left -= 1;
            own.extend((piece.transaction == Some(written.first)).then_some(part));
        }
        if let Err(reason) = context.messages.remove(kept, own) {
            context.halt(reason);
        }
        if rest.is_none() {
            self.let_through(at, written);
        }
        rest.map(|remove_from| Written {
            remove_from,
            ..written
        })
    }
}

//! The transactional ids, with the indexes of their timers and pending positions. [`crate::command::InitTransactional`] has the rules.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::{LeaseTime, QueueId, WallTime};
use crate::data::limits::{EXPIRIES_PER_ENTRY_MAX, SEQUENCE_MEMORY_MS, TRANSACTIONAL_IDS_MAX};
use crate::data::transactional::{
    ProducerEpoch, TransactionalId, TransactionalRefusal, TransactionalRow, Written,
};
use crate::state::State;

#[derive(Default)]
pub(crate) struct Transactionals {
    pub(crate) rows: Tracked<Arc<TransactionalId>, TransactionalRow>,
    /// Each id is in one of these three: without a transaction, with an open one, or with one that is being aborted.
    idle: BTreeSet<(WallTime, Arc<TransactionalId>)>,
    pub(crate) open: BTreeSet<(LeaseTime, Arc<TransactionalId>)>,
    pub(crate) aborting: BTreeSet<Arc<TransactionalId>>,
    /// How many transactions have a position for a group and a partition.
    pub(crate) pending: BTreeMap<(QueueId, u32), u32>,
    /// The size of the transactions.
    pub(crate) bytes: Tally,
}

impl Transactionals {
    /// The row of an id that has this producer.
    pub(crate) fn of(
        &self,
        id: &TransactionalId,
        producer: ProducerEpoch,
    ) -> Result<&TransactionalRow, TransactionalRefusal> {
        match self.rows.get(id) {
            Some(row) if row.producer == producer => Ok(row),
            Some(row) if row.producer.id == producer.id => Err(TransactionalRefusal::Fenced),
            _ => Err(TransactionalRefusal::UnknownProducer),
        }
    }

    pub(crate) fn add(&mut self, id: &TransactionalId, row: TransactionalRow) {
        if self.rows.len() >= TRANSACTIONAL_IDS_MAX {
            self.forget_first();
        }
        let id = Arc::new(id.clone());
        self.index(&id, &row);
        self.rows.insert(id, row);
    }

    /// Changes a row, and keeps the indexes right.
    pub(crate) fn change<T>(
        &mut self,
        id: &TransactionalId,
        change: impl FnOnce(&mut TransactionalRow) -> T,
    ) -> Option<T> {
        let key = Arc::new(id.clone());
        let key = Arc::clone(self.rows.first_in(&key..=&key)?.0);
        let mut row = core::mem::take(self.rows.get_unmarked(id)?);
        self.unindex(&key, &row);
        let result = change(&mut row);
        self.index(&key, &row);
        *self.rows.get_mut(&key)? = row;
        Some(result)
    }

    pub(crate) fn forget_due(&mut self, now: WallTime) {
        for _ in 0..EXPIRIES_PER_ENTRY_MAX {
            match self.idle.first() {
                Some((used_at, _)) if used_at.plus_ms(SEQUENCE_MEMORY_MS) <= now => {
                    self.forget_first();
                }
                _ => return,
            }
        }
    }

    /// Forgets the id that has had no transaction for the longest time. Returns false if there is none.
    pub(crate) fn forget_first(&mut self) -> bool {
        let first = self.idle.pop_first();
        first.is_some_and(|(_, id)| self.rows.remove(&id).is_some())
    }

    pub(crate) fn load(&mut self, id: Arc<TransactionalId>, row: TransactionalRow) -> bool {
        self.index(&id, &row);
        self.rows.load(id, row)
    }

    fn index(&mut self, id: &Arc<TransactionalId>, row: &TransactionalRow) {
        let Some(transaction) = &row.transaction else {
            self.idle.insert((row.used_at, id.clone()));
            return;
        };
        match transaction.is_aborting {
            true => self.aborting.insert(id.clone()),
            false => self.open.insert((transaction.deadline, id.clone())),
        };
        self.bytes.add(&id.namespace, transaction.bytes());
        for key in transaction.positions.keys() {
            *self.pending.entry(*key).or_default() += 1;
        }
    }

    fn unindex(&mut self, id: &Arc<TransactionalId>, row: &TransactionalRow) {
        let Some(transaction) = &row.transaction else {
            self.idle.remove(&(row.used_at, id.clone()));
            return;
        };
        self.aborting.remove(id);
        self.open.remove(&(transaction.deadline, id.clone()));
        self.bytes.take(&id.namespace, transaction.bytes());
        for key in transaction.positions.keys() {
            match self.pending.get_mut(key) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.pending.remove(key)),
            }
        }
    }
}

impl State {
    /// Lets readers pass the records that an ended transaction has written to a partition.
    pub(crate) fn let_through(&mut self, (stream, partition): (QueueId, u32), written: Written) {
        if let Some((queue, context)) = self.change(stream)
            && let Some(kept) = queue.kept
        {
            context.messages[kept].let_through(partition, written);
            queue.note_readable(kept, context);
        }
    }

    /// Stops readers at the records of all transactions, after a restore. Returns false if a stream does not have them.
    pub(crate) fn hold_back_all(&mut self) -> bool {
        let rows = self.transactionals.rows.values();
        let transactions = rows.filter_map(|row| row.transaction.as_deref());
        for (&(stream, partition), written) in transactions.flat_map(|it| &it.partitions) {
            let kept = self.queues.get(&stream).and_then(|queue| queue.kept);
            if let (Some(kept), Some(written)) = (kept, written) {
                let messages = &mut self.context.messages[kept];
                if !(messages.first_offset..messages.next_offset).contains(&written.stream_offset) {
                    return false;
                }
                messages.hold_back(partition, *written);
            }
        }
        true
    }
}

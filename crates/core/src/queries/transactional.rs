//! Transactional ids, and the transactions that hold readers back.

use alloc::sync::Arc;
use core::ops::Bound;

use crate::data::id::{QueueId, UserId};
use crate::data::partitions::{SequenceKey, SequenceRow};
use crate::data::transactional::{TransactionalId, TransactionalRow};
use crate::state::State;

impl State {
    /// A transactional id.
    #[must_use]
    pub fn transactional(&self, id: &TransactionalId) -> Option<&TransactionalRow> {
        self.transactionals.rows.get(id)
    }

    /// The transactional ids of a user in a namespace whose names come after `after`, by name.
    pub fn transactionals<'a>(
        &'a self,
        namespace: &'a str,
        user: UserId,
        after: &str,
    ) -> impl Iterator<Item = (&'a TransactionalId, &'a TransactionalRow)> + use<'a> {
        let from = Arc::new(TransactionalId {
            namespace: namespace.into(),
            user,
            name: after.into(),
        });
        let rows = (self.transactionals.rows).range((Bound::Excluded(from), Bound::Unbounded));
        rows.map(|(id, row)| (&**id, row))
            .take_while(move |(id, _)| id.namespace == namespace && id.user == user)
    }

    /// How many transactional ids there are.
    #[must_use]
    pub fn transactional_count(&self) -> usize {
        self.transactionals.rows.len()
    }

    /// The ids of all namespaces that have a transaction: those that are being aborted, and then the open ones by deadline.
    pub fn unfinished_transactions(
        &self,
    ) -> impl Iterator<Item = (&TransactionalId, &TransactionalRow)> {
        let all = &self.transactionals;
        let ids = all.aborting.iter().chain(all.open.iter().map(|(_, id)| id));
        ids.filter_map(|id| Some((&**id, all.rows.get(id)?)))
    }

    /// How many transactions are open or being aborted.
    #[must_use]
    pub fn unfinished_transaction_count(&self) -> usize {
        self.transactionals.open.len() + self.transactionals.aborting.len()
    }

    /// The idempotent and transactional producers that a partition remembers, with their ids.
    pub fn partition_producers(
        &self,
        stream: QueueId,
        partition: u32,
    ) -> impl Iterator<Item = (u64, &SequenceRow)> {
        let first = SequenceKey {
            stream,
            partition,
            user: UserId(0),
            producer: 0,
        };
        let rows = self.sequences.rows.range(first..);
        rows.take_while(move |(key, _)| (key.stream, key.partition) == (stream, partition))
            .map(|(key, row)| (key.producer, row))
    }

    /// Whether an open transaction has a position for a group in this partition.
    #[must_use]
    pub fn has_pending_position(&self, group: QueueId, partition: u32) -> bool {
        self.transactionals
            .pending
            .contains_key(&(group, partition))
    }

    /// The partitions in which open transactions have a position for a group.
    pub fn pending_positions(&self, group: QueueId) -> impl Iterator<Item = u32> {
        let pending = &self.transactionals.pending;
        let of_group = pending.range((group, 0)..=(group, u32::MAX));
        of_group.map(|((_, partition), _)| *partition)
    }
}

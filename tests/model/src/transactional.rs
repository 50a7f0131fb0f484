//! Producers whose transactions stay open between calls. A stream marks each of their records, and an abort removes them all at once.

use ticketrail_core::command::{
    AbortTransaction, AddPositions, AddToTransaction, EndTransaction, InTransaction,
    InitTransactional, NewPosition, Produce, RequestOrigin,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    GroupName, LastRequest, LeaseTime, OpenTransaction, PendingPosition, ProducerEpoch, QueueId,
    TransactionalId, TransactionalRefusal as Refusal, TransactionalRow, Written, join_group,
    limits,
};

use super::partitions::check_list;
use super::positions::{check_positions, settings_of_positions};
use super::settings::check_group_settings;
use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn init_transactional(&mut self, index: u64, c: &InitTransactional) -> Answer {
        if !(1..=1_024).contains(&c.id.name.len()) || c.id.name.contains(char::is_control) {
            let (field, must) = ("transactional_id", "");
            return Err(Rejection::InvalidName { field, must });
        }
        if !(1..=limits::TRANSACTION_TIMEOUT_MS_MAX).contains(&c.timeout_ms) {
            return Err(invalid("timeout_ms"));
        }
        self.need_namespace(&c.id.namespace)?;
        let mut new = TransactionalRow {
            producer: ProducerEpoch {
                id: c.new_id,
                epoch: 0,
            },
            timeout_ms: c.timeout_ms,
            used_at: self.wall_now,
            last_init: last_request(c.origin, index),
            ..TransactionalRow::default()
        };
        if let Some(old) = self.transactionals.get(&c.id).cloned() {
            if self.is_repetition(c.origin, old.last_init)? {
                return Ok(Outcome::ProducerInitialized(old.producer));
            }
            if c.current.is_none_or(|it| it == old.producer) {
                new.previous = c.current;
                if old.producer.epoch < 32_766 {
                    new.producer = old.producer;
                    new.producer.epoch += 1;
                }
                if old.transaction.is_some() {
                    self.reached("transaction aborted by a new producer");
                    self.abort(&c.id, index);
                }
            } else if c.current == old.previous && old.transaction.is_none() {
                self.reached("new epoch asked for again");
                let last_init = new.last_init;
                new = TransactionalRow { last_init, ..old };
            } else {
                return Err(Refusal::Fenced.into());
            }
        }
        let producer = new.producer;
        self.transactionals.insert(c.id.clone(), new);
        Ok(Outcome::ProducerInitialized(producer))
    }

    pub(super) fn add_to_transaction(&mut self, index: u64, c: &AddToTransaction) -> Answer {
        if c.partitions.values().flatten().count() > 10_000 {
            return Err(invalid("partitions"));
        }
        let row = self.need_producer(&c.id, c.producer)?;
        if self.is_repetition(c.origin, row.last_request)? {
            return Ok(Outcome::Done);
        }
        let mut open = row.open().cloned().unwrap_or(OpenTransaction {
            began_at: self.wall_now,
            began_index: index,
            deadline: self.lease_now.plus_ms(row.timeout_ms),
            ..OpenTransaction::default()
        });
        for (name, numbers) in &c.partitions {
            let stream = self.need_partitions(&c.id.namespace, name, numbers.iter().copied())?;
            for number in numbers {
                open.partitions.entry((stream, *number)).or_default();
            }
        }
        check_size("partitions of one transaction", open.partitions.len())?;
        if c.announces_positions {
            (open.takes_positions, open.awaits_positions) = (true, true);
        }
        let row = self.row_mut(&c.id);
        row.last_request = last_request(c.origin, index);
        (row.has_committed, row.transaction) = (None, Some(open.into()));
        Ok(Outcome::Done)
    }

    pub(super) fn add_positions(&mut self, index: u64, c: &AddPositions) -> Answer {
        self.check_queue_name("group", &c.group)?;
        check_list("positions", c.positions.values().flatten().count())?;
        (c.positions.values()).try_for_each(|some| check_positions(some))?;
        let row = self.need_producer(&c.id, c.producer)?;
        if self.is_repetition(c.origin, row.last_positions)? {
            return Ok(Outcome::Done);
        }
        let mut open = row.open().cloned().ok_or(Refusal::NotOpen)?;
        if !open.takes_positions {
            return Err(Refusal::NotAdded.into());
        }
        let name = GroupName::new(&c.id.namespace, &c.group);
        if let Some(member) = &c.member {
            self.group_of_current(&name, member)?;
        }
        self.check_pending(c, &open)?;
        for (stream, positions) in &c.positions {
            let group = self.group_with_positions(&name, stream, c.idle_expiry_ms)?;
            self.use_queue(group);
            for new in positions {
                let pending = PendingPosition {
                    offset: new.offset,
                    metadata: new.metadata.clone(),
                    epoch: new.epoch,
                    added_at: index,
                };
                open.positions.insert((group, new.partition), pending);
            }
        }
        open.awaits_positions = false;
        let row = self.row_mut(&c.id);
        (row.last_positions, row.transaction) = (last_request(c.origin, index), Some(open.into()));
        Ok(Outcome::Done)
    }

    fn check_pending(&self, c: &AddPositions, open: &OpenTransaction) -> Result<(), Rejection> {
        let (namespace, mut count, mut missing) = (&c.id.namespace, open.positions.len(), 0);
        for (stream, positions) in &c.positions {
            let numbers = positions.iter().map(|it| it.partition);
            self.need_partitions(namespace, stream, numbers.clone())?;
            let group = self.queue(namespace, &join_group(stream, &c.group));
            if let Some(group) = group {
                group.need_positions(true)?;
            } else {
                let settings = settings_of_positions(c.idle_expiry_ms);
                check_group_settings(stream, &settings, self.version)?;
                missing += 1;
            }
            let has =
                |number| group.is_some_and(|it| open.positions.contains_key(&(it.id, number)));
            count += numbers.filter(|number| !has(*number)).count();
        }
        if missing > 0 {
            self.check_more_queues(namespace, missing)?;
        }
        check_size("positions of one transaction", count)
    }

    pub(super) fn end_transaction(&mut self, index: u64, c: &EndTransaction) -> Answer {
        let row = self.need_producer(&c.id, c.producer)?;
        if self.is_repetition(c.origin, row.last_request)? {
            return Ok(Outcome::Done);
        }
        match (row.transaction.is_some(), c.commits) {
            (true, true) => self.commit(&c.id, index),
            (true, false) => self.abort(&c.id, index),
            _ if row.has_committed == Some(c.commits) => self.reached("transaction ended again"),
            _ => return Err(Refusal::NotOpen.into()),
        }
        self.row_mut(&c.id).last_request = last_request(c.origin, index);
        Ok(Outcome::Done)
    }

    pub(super) fn abort_transaction(&mut self, index: u64, c: &AbortTransaction) -> Answer {
        let open = self.transactionals.get(&c.id).and_then(|row| row.open());
        if open.map(|it| it.began_index) != Some(c.began_index) {
            return Err(Refusal::NotOpen.into());
        }
        self.reached("transaction aborted by an operator");
        self.abort(&c.id, index);
        self.fence(&c.id);
        Ok(Outcome::Done)
    }

    /// The id of a batch's transaction, if its producer is the current one.
    pub(super) fn transactional_of(&self, c: &Produce) -> Result<Option<TransactionalId>, Refusal> {
        let Some(InTransaction { name, sent_after }) = c.transaction.clone() else {
            return Ok(None);
        };
        let sequence = c.sequence.ok_or(Refusal::UnknownProducer)?;
        let id = TransactionalId {
            namespace: c.namespace.clone(),
            user: sequence.user,
            name,
        };
        let producer = ProducerEpoch {
            id: sequence.producer,
            epoch: sequence.epoch,
        };
        if sent_after < self.need_producer(&id, producer)?.aborted_at {
            return Err(Refusal::OldRequest);
        }
        Ok(Some(id))
    }

    /// What an open transaction has written to a partition that was added to it.
    pub(super) fn written(
        &mut self,
        id: &TransactionalId,
        at: (QueueId, u32),
    ) -> Result<&mut Option<Written>, Refusal> {
        let open = self.row_mut(id).transaction.as_mut();
        let partitions = &mut open.ok_or(Refusal::NotOpen)?.partitions;
        partitions.get_mut(&at).ok_or(Refusal::NotAdded)
    }

    /// The open transactions, by deadline and id.
    pub(super) fn open_transactions(&self) -> Vec<(LeaseTime, TransactionalId)> {
        let all = self.transactionals.iter();
        let open = all.filter_map(|(id, row)| Some((row.open()?.deadline, id.clone())));
        let mut open = Vec::from_iter(open);
        open.sort();
        open
    }

    /// Whether a transaction has a position for a group in this partition, or in any.
    pub(super) fn has_pending(&self, group: QueueId, partition: Option<u32>) -> bool {
        let open = self.transactionals.values().filter_map(|row| row.open());
        let mut keys = open.flat_map(|it| it.positions.keys());
        keys.any(|key| key.0 == group && partition.is_none_or(|it| it == key.1))
    }

    pub(super) fn time_out_transactions(&mut self, index: u64) {
        let mut due = self.open_transactions();
        due.retain(|(deadline, _)| *deadline <= self.lease_now);
        if due.len() > limits::TIMEOUTS_PER_ENTRY_MAX {
            self.reached("more transactions were due than one entry may abort");
        }
        due.truncate(limits::TIMEOUTS_PER_ENTRY_MAX);
        if due.is_empty() {
            return;
        }
        self.reached("transaction timed out");
        let ids = Vec::from_iter(due.into_iter().map(|(_, id)| id));
        self.abort_all(&ids, index);
        ids.iter().for_each(|id| self.fence(id));
        self.deal_everywhere();
    }

    pub(super) fn forget_transactionals(&mut self) {
        let all = self.transactionals.iter();
        let idle = all.filter(|(_, row)| row.transaction.is_none());
        let mut idle = Vec::from_iter(idle.map(|(id, row)| (row.used_at, id.clone())));
        idle.retain(|(at, _)| at.plus_ms(limits::SEQUENCE_MEMORY_MS) <= self.wall_now);
        idle.sort();
        for (_, id) in idle.iter().take(limits::EXPIRIES_PER_ENTRY_MAX) {
            self.reached("transactional id forgotten");
            self.transactionals.remove(id);
        }
    }

    /// What the restore of a backup does to transactions.
    pub(super) fn take_over_transactions(&mut self) {
        self.wall_now = self.wall_now.plus_ms(1);
        let ids = Vec::from_iter(self.open_transactions().into_iter().map(|(_, id)| id));
        self.abort_all(&ids, 0);
        self.transactionals.clear();
    }

    fn need_producer(
        &self,
        id: &TransactionalId,
        producer: ProducerEpoch,
    ) -> Result<TransactionalRow, Refusal> {
        let row = self.transactionals.get(id);
        let row = row.filter(|row| row.producer.id == producer.id);
        match row.ok_or(Refusal::UnknownProducer)? {
            row if row.producer.epoch == producer.epoch => Ok(row.clone()),
            _ => Err(Refusal::Fenced),
        }
    }

    fn is_repetition(&mut self, origin: RequestOrigin, last: LastRequest) -> Result<bool, Refusal> {
        let is_same = origin.connection == last.connection;
        if is_same && origin.serial < last.serial || !is_same && origin.connected_at < last.index {
            return Err(Refusal::OldRequest);
        }
        let is_repetition = is_same && origin.serial == last.serial;
        if is_repetition {
            self.reached("transactional request repeated");
        }
        Ok(is_repetition)
    }

    fn row_mut(&mut self, id: &TransactionalId) -> &mut TransactionalRow {
        let row = self.transactionals.get_mut(id);
        row.expect("the caller saw the id")
    }

    fn fence(&mut self, id: &TransactionalId) {
        let row = self.row_mut(id);
        (row.producer.epoch, row.previous) = (32_767.min(row.producer.epoch + 1), None);
    }

    fn close(&mut self, id: &TransactionalId, index: u64, commits: bool) -> OpenTransaction {
        let now = self.wall_now;
        let row = self.row_mut(id);
        let open = *row.transaction.take().expect("the caller saw it open");
        (row.has_committed, row.used_at) = (Some(commits), now);
        if !commits {
            row.aborted_at = index;
        }
        if open.awaits_positions {
            row.last_positions = last_request(RequestOrigin::default(), index);
        }
        open
    }

    fn commit(&mut self, id: &TransactionalId, index: u64) {
        let open = self.close(id, index, true);
        self.end_records(id, &open, true);
        for ((group, partition), pending) in open.positions {
            let Some(queue) = self.queues.get(&group) else {
                self.reached("pending position of a group that is gone");
                continue;
            };
            let old = queue.positions.get(&partition);
            if old.is_some_and(|old| old.committed_at > pending.added_at) {
                self.reached("pending position overtaken");
                continue;
            }
            self.reached("pending position set");
            let new = NewPosition {
                partition,
                offset: pending.offset,
                metadata: pending.metadata,
                epoch: pending.epoch,
            };
            let passed = self.move_position(group, &new, pending.added_at);
            self.queue_mut(group).tally.acknowledged += passed;
        }
    }

    fn abort(&mut self, id: &TransactionalId, index: u64) {
        self.abort_all(std::slice::from_ref(id), index);
    }

    /// The positions go in this order, and then the records by id.
    fn abort_all(&mut self, ids: &[TransactionalId], index: u64) {
        let mut aborted = Vec::new();
        for id in ids {
            let open = self.close(id, index, false);
            for (group, _) in open.positions.keys() {
                if self.queues.contains_key(group) && self.remove_without_positions(*group) {
                    self.reached("group gone with an abort");
                }
            }
            aborted.push((id, open));
        }
        aborted.sort_by_key(|(id, _)| *id);
        for (id, open) in aborted {
            self.end_records(id, &open, false);
        }
    }

    /// Partition by partition, the records of a transaction become readable or are removed.
    fn end_records(&mut self, id: &TransactionalId, open: &OpenTransaction, commits: bool) {
        let written = open.partitions.iter().filter(|(_, it)| it.is_some());
        for (&(queue, number), _) in written {
            if !self.queues.contains_key(&queue) {
                self.reached("transaction outlives its stream");
                continue;
            }
            let stream = self.stream_mut(queue);
            let records = stream.records(number, 0..u64::MAX).map(|(_, m)| m.offset);
            let own = Vec::from_iter(records.filter(|at| stream.uncommitted.get(at) == Some(id)));
            stream.uncommitted.retain(|at, _| !own.contains(at));
            if commits {
                self.reached("records committed");
            } else {
                stream.kept.retain(|m| !own.contains(&m.offset));
                stream.aborted += own.len() as u64;
                self.reached("records aborted");
            }
            self.show_to_readers(queue);
        }
    }
}

fn last_request(origin: RequestOrigin, index: u64) -> LastRequest {
    LastRequest {
        connection: origin.connection,
        serial: origin.serial,
        index,
    }
}

fn check_size(what: &'static str, count: usize) -> Result<(), Rejection> {
    let limit = limits::TRANSACTION_PARTITIONS_MAX as u64;
    match count as u64 <= limit {
        true => Ok(()),
        false => Err(Rejection::TooMany { what, limit }),
    }
}

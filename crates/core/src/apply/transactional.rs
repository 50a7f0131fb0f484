//! `InitTransactional`, `AddToTransaction`, `EndTransaction` and `AbortTransaction`. The tests are in `stories/transactional.rs`.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::{Answer, check, check_cap};
use crate::command::{
    AbortTransaction, AddToTransaction, EndTransaction, InitTransactional, RequestOrigin,
};
use crate::data::cap::Cap;
use crate::data::limits::{
    PLACES_PER_COMMAND_MAX, PRODUCER_EPOCH_MAX, TRANSACTION_OVERHEAD_BYTES,
    TRANSACTION_PARTITION_BYTES, TRANSACTION_PARTITIONS_MAX, TRANSACTION_TIMEOUT_MS_MAX,
    TRANSACTIONAL_ID_BYTES_MAX,
};
use crate::data::outcome::{Outcome, Rejection};
use crate::data::transactional::{
    LastRequest, OpenTransaction, ProducerEpoch, TransactionalId, TransactionalRefusal,
    TransactionalRow,
};
use crate::state::State;

impl RequestOrigin {
    /// The request as the last one of its kind; `None` if it is a repetition.
    pub(super) fn after(
        self,
        last: LastRequest,
        index: u64,
    ) -> Result<Option<LastRequest>, TransactionalRefusal> {
        let order = match self.connection == last.connection {
            true => self.serial.cmp(&last.serial),
            false if self.connected_at >= last.index => Ordering::Greater,
            false => Ordering::Less,
        };
        match order {
            Ordering::Less => Err(TransactionalRefusal::OldRequest),
            Ordering::Equal => Ok(None),
            Ordering::Greater => Ok(Some(LastRequest {
                connection: self.connection,
                serial: self.serial,
                index,
            })),
        }
    }
}

impl State {
    pub(super) fn init_transactional(&mut self, index: u64, command: &InitTransactional) -> Answer {
        let (id, timeout_ms, used_at) = (&command.id, command.timeout_ms, self.context.wall_now);
        if !(1..=TRANSACTIONAL_ID_BYTES_MAX).contains(&id.name.len())
            || id.name.chars().any(char::is_control)
        {
            return Err(Rejection::InvalidName {
                field: "transactional_id",
                must: "be 1 to 1,024 bytes without control characters",
            });
        }
        let is_in_bounds = (1..=TRANSACTION_TIMEOUT_MS_MAX).contains(&timeout_ms);
        check(is_in_bounds, "timeout_ms", "be 1 ms to 12 h")?;
        self.find_namespace(&id.namespace)?;
        let first = ProducerEpoch {
            id: command.new_id,
            epoch: 0,
        };
        let RequestOrigin {
            connection, serial, ..
        } = command.origin;
        let last_init = LastRequest {
            connection,
            serial,
            index,
        };
        let new = TransactionalRow {
            producer: first,
            timeout_ms,
            used_at,
            last_init,
            ..TransactionalRow::default()
        };
        let Some(row) = self.transactionals.rows.get(id) else {
            self.transactionals.add(id, new);
            return Ok(Outcome::ProducerInitialized(first));
        };
        let old = row.producer;
        if command.origin.after(row.last_init, index)?.is_none() {
            return Ok(Outcome::ProducerInitialized(old));
        }
        if command.current.is_some_and(|current| current != old) {
            if command.current != row.previous || row.open().is_some() {
                return Err(TransactionalRefusal::Fenced.into());
            }
            self.transactionals
                .change(id, |row| row.last_init = last_init);
            return Ok(Outcome::ProducerInitialized(old));
        }
        // The last epoch is left for a timeout.
        let producer = match old.epoch + 1 {
            epoch if epoch < PRODUCER_EPOCH_MAX => ProducerEpoch { epoch, ..old },
            _ => first,
        };
        self.abort(id, index);
        self.transactionals.change(id, |row| {
            *row = TransactionalRow {
                producer,
                previous: command.current,
                transaction: row.transaction.take(),
                ..new
            };
        });
        self.remove_aborted();
        Ok(Outcome::ProducerInitialized(producer))
    }

    pub(super) fn add_to_transaction(&mut self, index: u64, command: &AddToTransaction) -> Answer {
        let (id, count) = (
            &command.id,
            command.partitions.values().map(Vec::len).sum::<usize>(),
        );
        check(
            count <= PLACES_PER_COMMAND_MAX,
            "partitions",
            "be up to 10,000",
        )?;
        let row = self.transactionals.of(id, command.producer)?;
        let Some(request) = command.origin.after(row.last_request, index)? else {
            return Ok(Outcome::Done);
        };
        let open = row.transaction.as_deref();
        if open.is_some_and(|it| it.is_aborting) {
            return Err(TransactionalRefusal::StillAborting.into());
        }
        let mut new = BTreeSet::new();
        for (name, partitions) in &command.partitions {
            let (stream, _) =
                self.find_partitions(&id.namespace, name, partitions.iter().copied())?;
            let keys = partitions.iter().map(|partition| (stream, *partition));
            new.extend(keys.filter(|key| open.is_none_or(|it| !it.partitions.contains_key(key))));
        }
        let all = new.len() + open.map_or(0, |it| it.partitions.len());
        let what = "partitions of one transaction";
        check_cap(what, all.saturating_sub(1), TRANSACTION_PARTITIONS_MAX)?;
        let growth = new.len() * TRANSACTION_PARTITION_BYTES
            + open.map_or(TRANSACTION_OVERHEAD_BYTES, |_| 0);
        self.check_share(Cap::TransactionBytes, &id.namespace, growth)?;
        let context = &self.context;
        self.transactionals.change(id, |row| {
            (row.last_request, row.has_committed) = (request, None);
            let transaction = row.transaction.get_or_insert_with(|| {
                Box::new(OpenTransaction {
                    began_at: context.wall_now,
                    began_index: index,
                    deadline: context.lease_now.plus_ms(row.timeout_ms),
                    ..OpenTransaction::default()
                })
            });
            let partitions = new.into_iter().map(|key| (key, None));
            transaction.partitions.extend(partitions);
            transaction.takes_positions |= command.announces_positions;
            transaction.awaits_positions |= command.announces_positions;
        });
        Ok(Outcome::Done)
    }

    pub(super) fn end_transaction(&mut self, index: u64, command: &EndTransaction) -> Answer {
        let id = &command.id;
        let row = self.transactionals.of(id, command.producer)?;
        let Some(request) = command.origin.after(row.last_request, index)? else {
            return Ok(Outcome::Done);
        };
        match (row.open(), command.commits) {
            (Some(_), true) => self.commit(id, index),
            (Some(_), false) => {
                self.abort(id, index);
                self.remove_aborted();
            }
            (None, commits) if row.has_committed == Some(commits) => {}
            (None, _) => return Err(TransactionalRefusal::NotOpen.into()),
        }
        self.transactionals
            .change(id, |row| row.last_request = request);
        Ok(Outcome::Done)
    }

    pub(super) fn abort_transaction(&mut self, index: u64, command: &AbortTransaction) -> Answer {
        let row = self.transactionals.rows.get(&command.id);
        let open = row.and_then(TransactionalRow::open);
        if open.is_none_or(|it| it.began_index != command.began_index) {
            return Err(TransactionalRefusal::NotOpen.into());
        }
        self.time_out(&command.id, index);
        self.remove_aborted();
        Ok(Outcome::Done)
    }

    fn commit(&mut self, id: &TransactionalId, index: u64) {
        let now = self.context.wall_now;
        let ended = self.transactionals.change(id, |row| {
            row.note_end(true, index);
            row.used_at = now;
            row.transaction.take()
        });
        let Some(transaction) = ended.flatten() else {
            return;
        };
        for (at, written) in transaction.partitions {
            if let Some(written) = written {
                self.let_through(at, written);
            }
        }
        for ((group, partition), position) in transaction.positions {
            self.set_pending_position(group, partition, position);
        }
    }
}

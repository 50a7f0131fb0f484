//! The stored forms of the commands and rows of transactional producers.

use std::collections::BTreeMap;

use ticketrail_core::command::{
    AbortTransaction, AddPositions, AddToTransaction, EndTransaction, InitTransactional,
    NewPosition, RequestOrigin,
};
use ticketrail_core::{
    LastRequest, OpenTransaction, PendingPosition, ProducerEpoch, QueueId, TransactionalId,
    TransactionalRow, Written,
};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct InitTransactional => store::InitTransactional { id, new_id, current, timeout_ms, origin }
    struct AddToTransaction => store::AddToTransaction {
        id, producer, origin, partitions, announces_positions,
    }
    struct AddPositions => store::AddPositions {
        id, producer, origin, group, member, positions, idle_expiry_ms,
    }
    struct EndTransaction => store::EndTransaction { id, producer, origin, commits }
    struct AbortTransaction => store::AbortTransaction { id, began_index }

    struct TransactionalRow => store::TransactionalRow {
        producer, previous, timeout_ms, used_at => used_at_ms, last_init, last_request,
        last_positions, aborted_at, has_committed, transaction,
    }
    struct OpenTransaction => store::OpenTransaction {
        began_at => began_at_ms, began_index, deadline => deadline_ms, is_aborting, partitions,
        takes_positions, awaits_positions, positions,
    }
    struct Written => store::WrittenRecords { first, stream_offset, remove_from, remove_below }

    struct TransactionalId => store::TransactionalId { namespace, user => user_id, name }
    struct ProducerEpoch => store::ProducerEpoch { id => producer_id, epoch }
    struct RequestOrigin => store::RequestOrigin { connection, connected_at, serial }
    struct LastRequest => store::LastRequest { connection, serial, index }
}

impl Field<Vec<store::StreamPartitions>> for BTreeMap<String, Vec<u32>> {
    fn to_stored(&self) -> Vec<store::StreamPartitions> {
        self.iter()
            .map(|(stream, partitions)| store::StreamPartitions {
                stream: stream.clone(),
                partitions: partitions.clone(),
            })
            .collect()
    }

    fn from_stored(stored: Vec<store::StreamPartitions>, _: &'static str) -> Decoded<Self> {
        let all = stored.into_iter();
        Ok(all.map(|it| (it.stream, it.partitions)).collect())
    }
}

impl Field<Vec<store::StreamPositions>> for BTreeMap<String, Vec<NewPosition>> {
    fn to_stored(&self) -> Vec<store::StreamPositions> {
        self.iter()
            .map(|(stream, positions)| store::StreamPositions {
                stream: stream.clone(),
                positions: Field::to_stored(positions),
            })
            .collect()
    }

    fn from_stored(stored: Vec<store::StreamPositions>, field: &'static str) -> Decoded<Self> {
        let mut all = Self::new();
        for it in stored {
            all.insert(it.stream, Field::from_stored(it.positions, field)?);
        }
        Ok(all)
    }
}

impl Field<Vec<store::TransactionPartition>> for BTreeMap<(QueueId, u32), Option<Written>> {
    fn to_stored(&self) -> Vec<store::TransactionPartition> {
        self.iter()
            .map(|(at, written)| store::TransactionPartition {
                stream_id: at.0.0,
                partition: at.1,
                written: Field::to_stored(written),
            })
            .collect()
    }

    fn from_stored(stored: Vec<store::TransactionPartition>, field: &'static str) -> Decoded<Self> {
        let mut all = Self::new();
        for it in stored {
            let at = (QueueId(it.stream_id), it.partition);
            all.insert(at, Field::from_stored(it.written, field)?);
        }
        Ok(all)
    }
}

impl Field<Vec<store::PendingPosition>> for BTreeMap<(QueueId, u32), PendingPosition> {
    fn to_stored(&self) -> Vec<store::PendingPosition> {
        self.iter()
            .map(|(&(group, partition), it)| store::PendingPosition {
                group_id: group.0,
                partition,
                offset: it.offset,
                metadata: it.metadata.clone(),
                epoch: it.epoch,
                added_at: it.added_at,
            })
            .collect()
    }

    fn from_stored(stored: Vec<store::PendingPosition>, _: &'static str) -> Decoded<Self> {
        let all = stored.into_iter().map(|it| {
            let position = PendingPosition {
                offset: it.offset,
                metadata: it.metadata,
                epoch: it.epoch,
                added_at: it.added_at,
            };
            ((QueueId(it.group_id), it.partition), position)
        });
        Ok(all.collect())
    }
}

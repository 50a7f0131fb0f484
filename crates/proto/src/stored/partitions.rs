//! The stored forms of the commands and rows of partitions.

use std::num::NonZeroU64;

use bytes::Bytes;
use ticketrail_core::command::{
    BatchSequence, InTransaction, LoadKeys, Produce, TrimPartitions, UnloadKeys,
};
use ticketrail_core::{KeyHash, KeyWait, Offset, Piece, SequenceRow, SequencedBatch, UserId};

use super::error::DecodeError;
use super::field::{Decoded, Field, convert};
use crate::store::{self, PieceKind};

convert! {
    struct TrimPartitions => store::TrimPartitions { namespace, stream, starts }
    struct LoadKeys => store::LoadKeys { stream => stream_id, first => first_offset, keys }
    struct UnloadKeys => store::UnloadKeys { stream => stream_id, first => first_offset, count }

    struct SequenceRow => store::SequenceRow { epoch, used_at => used_at_ms, batches }
    struct SequencedBatch => store::SequencedBatch { first_sequence, count, offset }
}

pub(super) fn produce(c: &Produce, messages: &[Bytes]) -> store::Produce {
    store::Produce {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        partition: c.partition,
        count: c.count,
        bytes: c.bytes,
        max_time_ms: c.max_time_ms,
        has_keys: c.has_keys,
        sequence: c.sequence.map(|it| store::BatchSequence {
            user_id: it.user.0,
            producer_id: it.producer,
            epoch: it.epoch,
            first_sequence: it.first_sequence,
        }),
        messages: messages.to_vec(),
        lacks_key: c.lacks_key,
        only_tombstones: c.only_tombstones,
        transaction: c.transaction.as_ref().map(|it| it.name.clone()),
        sent_after: c.transaction.as_ref().map_or(0, |it| it.sent_after),
    }
}

pub(super) fn produce_from(c: store::Produce) -> Produce {
    Produce {
        namespace: c.namespace,
        stream: c.stream,
        partition: c.partition,
        count: c.count,
        bytes: c.bytes,
        max_time_ms: c.max_time_ms,
        has_keys: c.has_keys,
        lacks_key: c.lacks_key,
        only_tombstones: c.only_tombstones,
        transaction: c.transaction.map(|name| InTransaction {
            name,
            sent_after: c.sent_after,
        }),
        sequence: c.sequence.map(|it| BatchSequence {
            user: UserId(it.user_id),
            producer: it.producer_id,
            epoch: it.epoch,
            first_sequence: it.first_sequence,
        }),
    }
}

pub(super) fn pieces(pieces: &[Piece]) -> store::PiecesRow {
    let (mut row, mut before) = (store::PiecesRow::default(), Piece::default());
    for piece in pieces {
        row.offset_steps
            .push(piece.offset.wrapping_sub(before.offset));
        row.stream_offset_steps
            .push(piece.stream_offset.0.wrapping_sub(before.stream_offset.0));
        row.counts.push(piece.count);
        row.max_time_steps
            .push(piece.max_time_ms.wrapping_sub(before.max_time_ms));
        row.push_kinds(match piece.is_batch {
            true => PieceKind::Batch,
            false => PieceKind::Messages,
        });
        let distance = piece.transaction.map(|it| piece.offset.wrapping_sub(it));
        row.transaction_distances.extend(distance);
        before = *piece;
    }
    // Without a transaction the bytes are those of earlier releases.
    if !row.transaction_distances.is_empty() {
        row.in_transaction = pieces.iter().map(|it| it.transaction.is_some()).collect();
    }
    row
}

pub(super) fn pieces_from(row: &store::PiecesRow) -> Result<Vec<Piece>, DecodeError> {
    const BAD: DecodeError = DecodeError::OutOfRange { field: "PiecesRow" };
    let lengths = [
        row.offset_steps.len(),
        row.stream_offset_steps.len(),
        row.max_time_steps.len(),
        row.kinds.len(),
    ];
    let marked = row.in_transaction.iter().filter(|it| **it).count();
    if lengths != [row.counts.len(); 4]
        || ![0, row.counts.len()].contains(&row.in_transaction.len())
        || marked != row.transaction_distances.len()
    {
        return Err(BAD);
    }
    let mut distances = row.transaction_distances.iter();
    let mut piece = Piece::default();
    let next = |k: usize| {
        let offset = piece.offset.wrapping_add(row.offset_steps[k]);
        piece = Piece {
            offset,
            stream_offset: Offset(
                piece
                    .stream_offset
                    .0
                    .wrapping_add(row.stream_offset_steps[k]),
            ),
            count: row.counts[k],
            max_time_ms: piece.max_time_ms.wrapping_add(row.max_time_steps[k]),
            is_batch: match row.kinds[k].try_into() {
                Ok(PieceKind::Batch) => true,
                Ok(PieceKind::Messages) => false,
                Ok(PieceKind::Unspecified) | Err(_) => return Err(BAD),
            },
            transaction: match row.in_transaction.get(k) {
                Some(true) => distances.next().map(|it| offset.wrapping_sub(*it)),
                Some(false) | None => None,
            },
        };
        Ok(piece)
    };
    (0..row.counts.len()).map(next).collect()
}

impl Field<store::PartitionOffset> for (u32, u64) {
    fn to_stored(&self) -> store::PartitionOffset {
        let (partition, offset) = *self;
        store::PartitionOffset { partition, offset }
    }

    fn from_stored(stored: store::PartitionOffset, _: &'static str) -> Decoded<Self> {
        Ok((stored.partition, stored.offset))
    }
}

impl Field<u64> for Option<KeyHash> {
    fn to_stored(&self) -> u64 {
        self.map_or(0, KeyHash::get)
    }

    fn from_stored(stored: u64, _: &'static str) -> Decoded<Self> {
        Ok(NonZeroU64::new(stored).map(KeyHash))
    }
}

/// An unknown number is read as `No`, where the form `enum` would refuse it.
impl Field<i32> for KeyWait {
    fn to_stored(&self) -> i32 {
        i32::from(match self {
            KeyWait::No => store::KeyWait::Unspecified,
            KeyWait::Waiting => store::KeyWait::Waiting,
            KeyWait::Loaded => store::KeyWait::Loaded,
        })
    }

    fn from_stored(stored: i32, _: &'static str) -> Decoded<Self> {
        Ok(match store::KeyWait::try_from(stored) {
            Ok(store::KeyWait::Unspecified) | Err(_) => KeyWait::No,
            Ok(store::KeyWait::Waiting) => KeyWait::Waiting,
            Ok(store::KeyWait::Loaded) => KeyWait::Loaded,
        })
    }
}

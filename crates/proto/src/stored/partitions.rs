//! The stored forms of the commands and rows of partitions.

use std::num::NonZeroU64;

use bytes::Bytes;
use ticketrail_core::command::{BatchSequence, LoadKeys, Produce, TrimPartitions, UnloadKeys};
use ticketrail_core::{
    KeyHash, KeyWait, Offset, Piece, QueueId, SequenceRow, SequencedBatch, UserId, WallTime,
};

use super::error::DecodeError;
use crate::store::{self, PieceKind};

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
        sequence: c.sequence.map(|it| BatchSequence {
            user: UserId(it.user_id),
            producer: it.producer_id,
            epoch: it.epoch,
            first_sequence: it.first_sequence,
        }),
    }
}

pub(super) fn trim_partitions(c: &TrimPartitions) -> store::TrimPartitions {
    let start = |&(partition, offset)| store::PartitionOffset { partition, offset };
    store::TrimPartitions {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        starts: c.starts.iter().map(start).collect(),
    }
}

pub(super) fn trim_partitions_from(c: store::TrimPartitions) -> TrimPartitions {
    let starts = c.starts.iter().map(|it| (it.partition, it.offset));
    TrimPartitions {
        namespace: c.namespace,
        stream: c.stream,
        starts: starts.collect(),
    }
}

pub(super) fn load_keys(c: &LoadKeys) -> store::LoadKeys {
    let keys = c.keys.iter().map(|key| key.map_or(0, KeyHash::get));
    store::LoadKeys {
        stream_id: c.stream.0,
        first_offset: c.first.0,
        keys: keys.collect(),
    }
}

pub(super) fn load_keys_from(c: store::LoadKeys) -> LoadKeys {
    let keys = c
        .keys
        .into_iter()
        .map(|key| NonZeroU64::new(key).map(KeyHash));
    LoadKeys {
        stream: QueueId(c.stream_id),
        first: Offset(c.first_offset),
        keys: keys.collect(),
    }
}

pub(super) fn unload_keys(c: &UnloadKeys) -> store::UnloadKeys {
    store::UnloadKeys {
        stream_id: c.stream.0,
        first_offset: c.first.0,
        count: c.count,
    }
}

pub(super) fn unload_keys_from(c: store::UnloadKeys) -> UnloadKeys {
    UnloadKeys {
        stream: QueueId(c.stream_id),
        first: Offset(c.first_offset),
        count: c.count,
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
        before = *piece;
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
    if lengths != [row.counts.len(); 4] {
        return Err(BAD);
    }
    let mut piece = Piece::default();
    let next = |k: usize| {
        piece = Piece {
            offset: piece.offset.wrapping_add(row.offset_steps[k]),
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
        };
        Ok(piece)
    };
    (0..row.counts.len()).map(next).collect()
}

pub(super) fn sequence(row: &SequenceRow) -> store::SequenceRow {
    let batch = |it: &SequencedBatch| store::SequencedBatch {
        first_sequence: it.first_sequence,
        count: it.count,
        offset: it.offset,
    };
    store::SequenceRow {
        epoch: row.epoch,
        used_at_ms: row.used_at.0,
        batches: row.batches.iter().map(batch).collect(),
    }
}

pub(super) fn sequence_from(row: &store::SequenceRow) -> SequenceRow {
    let batch = |it: &store::SequencedBatch| SequencedBatch {
        first_sequence: it.first_sequence,
        count: it.count,
        offset: it.offset,
    };
    SequenceRow {
        epoch: row.epoch,
        used_at: WallTime(row.used_at_ms),
        batches: row.batches.iter().map(batch).collect(),
    }
}

pub(super) fn key_wait(wait: KeyWait) -> store::KeyWait {
    match wait {
        KeyWait::No => store::KeyWait::Unspecified,
        KeyWait::Waiting => store::KeyWait::Waiting,
        KeyWait::Loaded => store::KeyWait::Loaded,
    }
}

pub(super) fn key_wait_from(wait: store::KeyWait) -> KeyWait {
    match wait {
        store::KeyWait::Unspecified => KeyWait::No,
        store::KeyWait::Waiting => KeyWait::Waiting,
        store::KeyWait::Loaded => KeyWait::Loaded,
    }
}

//! Rows of a checkpoint with the deduplication ids that queues remember, in columns.

use std::num::NonZeroU128;

use bytes::Bytes;
use ticketrail_core::row::{UntilDoneId, WindowId};
use ticketrail_core::{DeduplicationHash, LeaseTime, MessageId, Offset};

use super::error::DecodeError;
use super::row_columns::{differences, sums};
use crate::store::{UntilDoneIdsRow, WindowIdsRow};

pub(super) fn window_ids(all: &[WindowId]) -> WindowIdsRow {
    WindowIdsRow {
        hashes: hashes(all.iter().map(|id| id.hash)),
        message_ids: differences(all.iter().map(|id| id.message_id.0)),
        until_ms: differences(all.iter().map(|id| id.until.0)),
    }
}

pub(super) fn window_ids_from(row: &WindowIdsRow) -> Result<Vec<WindowId>, DecodeError> {
    let id = |hash, message_id, until| WindowId {
        hash,
        message_id,
        until: LeaseTime(until),
    };
    let field = "WindowIdsRow";
    read(&row.hashes, &row.message_ids, &row.until_ms, id).ok_or(DecodeError::OutOfRange { field })
}

pub(super) fn until_done_ids(all: &[UntilDoneId]) -> UntilDoneIdsRow {
    UntilDoneIdsRow {
        hashes: hashes(all.iter().map(|id| id.hash)),
        message_ids: differences(all.iter().map(|id| id.message_id.0)),
        offsets: differences(all.iter().map(|id| id.offset.0)),
    }
}

pub(super) fn until_done_ids_from(row: &UntilDoneIdsRow) -> Result<Vec<UntilDoneId>, DecodeError> {
    let id = |hash, message_id, offset| UntilDoneId {
        hash,
        message_id,
        offset: Offset(offset),
    };
    let field = "UntilDoneIdsRow";
    read(&row.hashes, &row.message_ids, &row.offsets, id).ok_or(DecodeError::OutOfRange { field })
}

fn hashes(all: impl Iterator<Item = DeduplicationHash>) -> Bytes {
    all.flat_map(|hash| hash.get().to_be_bytes()).collect()
}

/// Decodes the columns of a `WindowIdsRow` or an `UntilDoneIdsRow`. `numbers` holds expiry times or offsets, respectively.
fn read<T>(
    hashes: &[u8],
    message_ids: &[i64],
    numbers: &[i64],
    id: impl Fn(DeduplicationHash, MessageId, u64) -> T,
) -> Option<Vec<T>> {
    let (hashes, []) = hashes.as_chunks() else {
        return None;
    };
    let rest = sums(message_ids, hashes.len())?.zip(sums(numbers, hashes.len())?);
    let all = hashes.iter().zip(rest).map(|(hash, (message_id, number))| {
        let hash = DeduplicationHash(NonZeroU128::new(u128::from_be_bytes(*hash))?);
        Some(id(hash, MessageId(message_id), number))
    });
    all.collect()
}

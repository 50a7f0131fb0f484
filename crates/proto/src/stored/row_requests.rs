//! Checkpoint rows, in columns, for the publishes and transactions that are remembered by their request ids.

use ticketrail_core::row::{Copies, RequestRow, TransactionRow};
use ticketrail_core::{LeaseTime, MessageId, WallTime};

use super::error::{DecodeError, required};
use super::row_columns::{differences, leave_out_zeros, next_delta, sums};
use crate::store::{RequestsRow, TransactionsRow};

const ID_BYTES: usize = 16;

pub(super) fn requests<'a>(all: impl ExactSizeIterator<Item = &'a RequestRow>) -> RequestsRow {
    let mut ids = Vec::with_capacity(all.len() * ID_BYTES);
    let mut row = RequestsRow::default();
    let (mut stored_at, mut message_id) = (0, 0);
    for request in all {
        ids.extend_from_slice(&request.id.to_be_bytes());
        row.digests.push(request.digest);
        row.stored_at_ms
            .push(next_delta(&mut stored_at, request.stored_at.0) as u64);
        let first = request.first_message_id.0;
        row.first_message_ids
            .push(next_delta(&mut message_id, first));
        row.more_copies
            .push(u32::try_from(request.more.len()).unwrap_or(u32::MAX));
        for copies in [&request.first].into_iter().chain(&request.more) {
            row.messages.push(copies.messages);
            row.queues.push(copies.queues);
            row.duplicate_of.push(copies.duplicate_of.0);
        }
    }
    row.ids = ids.into();
    leave_out_zeros(&mut row.more_copies);
    leave_out_zeros(&mut row.duplicate_of);
    row
}

pub(super) fn transactions(all: &[TransactionRow]) -> TransactionsRow {
    TransactionsRow {
        requests: Some(requests(all.iter().map(|one| &one.request))),
        until_ms: differences(all.iter().map(|one| one.until.0)),
    }
}

pub(super) fn transactions_from(row: TransactionsRow) -> Result<Vec<TransactionRow>, DecodeError> {
    let requests = requests_from(&required(row.requests, "TransactionsRow.requests")?)?;
    let field = "TransactionsRow.until_ms";
    let times = sums(&row.until_ms, requests.len()).ok_or(DecodeError::OutOfRange { field })?;
    let all = requests.into_iter().zip(times.map(LeaseTime));
    Ok(all
        .map(|(request, until)| TransactionRow { request, until })
        .collect())
}

pub(super) fn requests_from(row: &RequestsRow) -> Result<Vec<RequestRow>, DecodeError> {
    let field = "RequestsRow";
    read(row).ok_or(DecodeError::OutOfRange { field })
}

fn read(row: &RequestsRow) -> Option<Vec<RequestRow>> {
    let (ids, rest) = row.ids.as_chunks::<ID_BYTES>();
    let count = ids.len();
    let columns = [
        row.digests.len(),
        row.stored_at_ms.len(),
        row.first_message_ids.len(),
    ];
    let are_whole = rest.is_empty() && columns.iter().all(|length| *length == count);
    let has_copies = row.more_copies.is_empty() || row.more_copies.len() == count;
    let has_duplicates =
        row.duplicate_of.is_empty() || row.duplicate_of.len() == row.messages.len();
    if !are_whole || !has_copies || !has_duplicates || row.messages.len() != row.queues.len() {
        return None;
    }
    let (mut stored_at, mut message_id) = (0_u64, 0_u64);
    let copies = row.messages.iter().zip(&row.queues).enumerate();
    let mut copies = copies.map(|(k, (messages, queues))| Copies {
        messages: *messages,
        queues: *queues,
        duplicate_of: MessageId(row.duplicate_of.get(k).copied().unwrap_or_default()),
    });
    let mut all = Vec::with_capacity(count);
    for (k, id) in ids.iter().enumerate() {
        stored_at = stored_at.wrapping_add(*row.stored_at_ms.get(k)?);
        message_id = message_id.wrapping_add(*row.first_message_ids.get(k)? as u64);
        let more = row.more_copies.get(k).copied().unwrap_or_default() as usize;
        let request = RequestRow {
            id: u128::from_be_bytes(*id),
            digest: *row.digests.get(k)?,
            stored_at: WallTime(stored_at),
            first_message_id: MessageId(message_id),
            first: copies.next()?,
            more: copies.by_ref().take(more).collect(),
        };
        if request.more.len() != more {
            return None;
        }
        all.push(request);
    }
    copies.next().is_none().then_some(all)
}

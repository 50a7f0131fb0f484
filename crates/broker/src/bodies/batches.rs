//! Unpacks record batches without holding up the runtime's threads, of which a small machine has only one.

use std::sync::Arc;

use ticketrail_core::{BodyRef, Position};
use ticketrail_proto::batch::{Batch, BatchError, Records};
use ticketrail_proto::stored::Bodies as EntryBodies;
use ticketrail_raft::Replica;

use super::{Entry, RecentEntries};

/// A batch with up to this many bytes of records is read where it is needed, since another thread would cost more.
pub(super) const SMALL_BYTES_MAX: usize = 64 << 10;
/// The same for the number of its records. Walking through an uncompressed batch is fast at any size.
const SMALL_RECORDS_MAX: u32 = 1_024;

/// Unpacks a batch to at most `bytes_max`, and passes its records to `read`. `None` means that the node is stopping.
pub(crate) async fn with_records<T: Send + 'static>(
    replica: &Replica,
    batch: &Batch,
    bytes_max: usize,
    read: impl FnOnce(&Records) -> Result<T, BatchError> + Send + 'static,
) -> Option<Result<T, BatchError>> {
    if let Some(records) = unpack_small(batch, bytes_max) {
        return Some(read(&records));
    }
    let (batch, bytes) = (batch.clone(), weight(batch));
    replica
        .unpack(bytes, move || read(&batch.unpack(bytes_max)?))
        .await
        .ok()
}

/// The records of a batch, if it is small and intact.
pub(super) fn unpack_small(batch: &Batch, bytes_max: usize) -> Option<Records> {
    match batch.is_compressed() {
        _ if batch.count() > SMALL_RECORDS_MAX => None,
        true if batch.bytes().len() > SMALL_BYTES_MAX / 4 => None,
        true => batch.unpack(bytes_max.min(SMALL_BYTES_MAX)).ok(),
        false => batch.unpack(bytes_max).ok(),
    }
}

/// What a batch takes of the budget for unpacking. Even at the highest ratio, the batches that fit together unpack to little more than one may.
pub(super) fn weight(batch: &Batch) -> usize {
    batch.bytes().len() * if batch.is_compressed() { 16 } else { 1 }
}

impl RecentEntries<Position> {
    /// Turns the records of the batch at `at` into messages, and keeps them.
    pub(super) fn keep_records(
        &self,
        at: Position,
        stream: &str,
        records: &Records,
        is_cold: bool,
    ) -> Result<Entry, BatchError> {
        let messages = EntryBodies::of_records(at.place, stream, records)?;
        let entry = Entry {
            bytes: messages
                .iter()
                .map(|(_, _, stored)| stored.message.len())
                .sum(),
            messages: Arc::new(messages),
            is_cold,
            batch_place: Some(at.place),
            is_partial: false,
        };
        self.keep(at, entry.clone());
        Ok(entry)
    }
}

impl Entry {
    /// Whether these are the records of a batch.
    pub(crate) fn is_unpacked(&self) -> bool {
        self.batch_place.is_some()
    }

    /// Whether this has `count` messages from `body` on as messages, given that it is of the right entry.
    pub(crate) fn covers(&self, body: BodyRef, count: u32) -> bool {
        let place = body.position.place;
        match self.batch_place {
            Some(own) => own == place,
            None => self.messages.batch(place).is_none() && self.has(body, count),
        }
    }
}

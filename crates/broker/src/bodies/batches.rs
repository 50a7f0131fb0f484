//! Unpacks record batches without holding up the runtime's threads, of which a small machine has only one.

use std::sync::Arc;

use ticketrail_core::Position;
use ticketrail_proto::batch::{Batch, BatchError, Records};
use ticketrail_proto::stored::Bodies as EntryBodies;
use ticketrail_raft::Replica;

use super::Entry;

/// A batch with up to this many bytes of records is read where it is needed, since another thread would cost more.
const SMALL_BYTES_MAX: usize = 64 << 10;
/// The same for the number of its records. Those of an uncompressed batch may have any size.
const SMALL_RECORDS_MAX: u32 = 1_024;
/// How many times its size a batch may unpack to, beyond what its stream accepts uncompressed.
pub(crate) const UNPACKED_RATIO_MAX: usize = 256;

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
    let (batch, bytes) = (batch.clone(), batch.bytes().len() * UNPACKED_RATIO_MAX);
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

impl Entry {
    /// The records of the batch at `at`, as messages.
    pub(super) fn of_records(
        at: Position,
        stream: &str,
        records: &Records,
        is_cold: bool,
    ) -> Result<Self, BatchError> {
        let messages = EntryBodies::of_records(at.place, stream, records)?;
        Ok(Self {
            bytes: messages
                .iter()
                .map(|(_, _, stored)| stored.message.len())
                .sum(),
            messages: Arc::new(messages),
            is_cold,
            batch_place: Some(at.place),
        })
    }

    /// Whether this has the messages of the command at `place`, given that it is of the right entry.
    pub(crate) fn covers(&self, place: u32) -> bool {
        self.batch_place
            .map_or_else(|| self.messages.batch(place).is_none(), |own| own == place)
    }
}

//! The archive as one node reports it, as the pages get it.

use serde::Serialize;
use ticketrail_client::proto::ArchiveStatus;

use super::epoch_ms;

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Archive {
    /// Empty for all but administrators.
    url: String,
    is_disabling: bool,
    /// In milliseconds since 1970.
    newest_restore_point: Option<u64>,
    oldest_restore_point: Option<u64>,
    pack_bytes: u64,
    waiting_bytes: u64,
    is_offloaded: bool,
    bytes_written: u64,
    bytes_read: u64,
    /// The node's work whose last attempt has failed.
    failing: Vec<String>,
}

impl Archive {
    pub(super) fn new(status: &ArchiveStatus) -> Self {
        Self {
            url: status.url.clone(),
            is_disabling: status.is_disabling,
            newest_restore_point: status.newest_restore_point.as_ref().map(epoch_ms),
            oldest_restore_point: status.oldest_restore_point.as_ref().map(epoch_ms),
            pack_bytes: status.pack_bytes,
            waiting_bytes: status.waiting_bytes,
            is_offloaded: status.is_offloaded,
            bytes_written: status.bytes_written,
            bytes_read: status.bytes_read,
            failing: Vec::from_iter(status.failures.iter().map(|it| it.work.replace('_', " "))),
        }
    }
}

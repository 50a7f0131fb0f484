//! How free disk space affects checkpoints, snapshot files and purging.
//!
//! The log is the durable state, and its segments are allocated ahead. So a full disk does no harm, as long as checkpoints and
//! snapshot files wait for space. When space is short, the log is purged more often to free some.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use ticketrail_storage::StorageError;
use ticketrail_storage::checkpoint::CheckpointError;
use ticketrail_storage::disk::is_shortage;

use crate::config::ReplicaConfig;

/// The delay before a write that ran out of space is retried.
pub(crate) const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// Disk space that a checkpoint may need in addition to its rows: sled writes whole leaf pages, and writes them twice.
const CHECKPOINT_SPACE_BYTES: u64 = 16 << 20;
/// When disk space is low, the interval between snapshot files, as long as the state keeps changing.
const SHORT_SNAPSHOT_EVERY: Duration = Duration::from_secs(10);
/// When disk space is low, a snapshot file is written once this many bytes of entries have been applied since the last file.
const SHORT_SNAPSHOT_BYTES: u64 = 64 << 20;
/// When disk space is low, the maximum bytes of log that are kept for lagging peers.
const SHORT_LOG_BYTES_KEPT: u64 = 64 << 20;

/// The free space that surely suffices for a checkpoint with rows of this size.
pub(crate) fn checkpoint_space(row_bytes: u64) -> u64 {
    row_bytes
        .saturating_mul(4)
        .saturating_add(CHECKPOINT_SPACE_BYTES)
}

/// The last measurement of the disk. Until the first one, space counts as unlimited.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    free_bytes: AtomicU64,
    is_short: AtomicBool,
    /// With an archive: how much of the disk the log and the bodies are to use.
    pub(crate) keep_local_bytes: AtomicU64,
}

impl Default for DiskSpace {
    fn default() -> Self {
        Self {
            free_bytes: AtomicU64::new(u64::MAX),
            is_short: AtomicBool::new(false),
            keep_local_bytes: AtomicU64::new(u64::MAX),
        }
    }
}

impl DiskSpace {
    pub(crate) fn measured(&self, free_bytes: u64, is_short: bool) {
        self.set_free(free_bytes);
        self.is_short.store(is_short, Ordering::Relaxed);
    }

    pub(crate) fn set_free(&self, bytes: u64) {
        self.free_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Whether rows of this size surely fit on the disk. If not, no write is attempted.
    pub(crate) fn is_enough_for(&self, row_bytes: u64) -> bool {
        self.free_bytes() >= checkpoint_space(row_bytes)
    }

    /// Returns the limits that apply now.
    pub(crate) fn schedule(&self, config: &ReplicaConfig) -> SnapshotSchedule {
        // Nothing leaves the disk before the log is purged, which is up to three of these behind.
        let part = (self.keep_local_bytes.load(Ordering::Relaxed) / 4).max(SHORT_SNAPSHOT_BYTES);
        let usual = SnapshotSchedule {
            snapshot_every: config.snapshot_every,
            snapshot_bytes: config.snapshot_bytes.min(part),
            log_bytes_kept: config.log_bytes_kept.min(part),
        };
        if !self.is_short() {
            return usual;
        }
        SnapshotSchedule {
            snapshot_every: usual.snapshot_every.min(SHORT_SNAPSHOT_EVERY),
            snapshot_bytes: usual.snapshot_bytes.min(SHORT_SNAPSHOT_BYTES),
            log_bytes_kept: usual.log_bytes_kept.min(SHORT_LOG_BYTES_KEPT),
        }
    }
}

/// How often snapshot files are written, and how much of the log is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotSchedule {
    pub(crate) snapshot_every: Duration,
    pub(crate) snapshot_bytes: u64,
    pub(crate) log_bytes_kept: u64,
}

/// Why a checkpoint or a snapshot file was not written.
#[derive(Debug)]
pub(crate) enum WriteError {
    /// The disk is full, or no file may be opened; nothing is broken.
    NoSpace(String),
    /// The node must stop.
    Broken(String),
}

impl From<CheckpointError> for WriteError {
    fn from(error: CheckpointError) -> Self {
        Self::of(error.to_string())
    }
}

impl From<StorageError> for WriteError {
    fn from(error: StorageError) -> Self {
        Self::of(error.to_string())
    }
}

impl From<std::io::Error> for WriteError {
    fn from(error: std::io::Error) -> Self {
        Self::of(error.to_string())
    }
}

impl WriteError {
    fn of(reason: String) -> Self {
        match is_shortage(&reason) {
            true => Self::NoSpace(reason),
            false => Self::Broken(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use ticketrail_core::{BootId, NodeId};

    use super::*;

    #[test]
    fn a_short_disk_is_purged_sooner() {
        let (space, config) = (
            DiskSpace::default(),
            ReplicaConfig::new(1, NodeId(1), BootId(1)),
        );
        assert_eq!(
            space.schedule(&config).log_bytes_kept,
            config.log_bytes_kept
        );
        assert!(space.is_enough_for(u64::MAX / 8));
        space.measured(20 << 20, true);
        assert_eq!(space.schedule(&config).log_bytes_kept, SHORT_LOG_BYTES_KEPT);
        assert!(space.is_enough_for(1 << 20) && !space.is_enough_for(2 << 20));
    }

    #[test]
    fn a_full_disk_is_told_from_a_broken_one_however_it_is_wrapped() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        let stored = |source| StorageError::Io {
            operation: "write",
            file: "snapshot".to_owned(),
            source,
        };
        let wrapped = io::Error::other(stored(full()));
        assert!(matches!(WriteError::from(wrapped), WriteError::NoSpace(_)));
        assert!(matches!(WriteError::from(full()), WriteError::NoSpace(_)));
        assert!(matches!(
            WriteError::from(stored(full())),
            WriteError::NoSpace(_)
        ));
        let broken = || io::Error::from(io::ErrorKind::PermissionDenied);
        assert!(matches!(
            WriteError::from(stored(broken())),
            WriteError::Broken(_)
        ));
        let source = full();
        let error = CheckpointError::Io {
            operation: "write",
            source,
        };
        assert!(matches!(WriteError::from(error), WriteError::NoSpace(_)));
    }
}

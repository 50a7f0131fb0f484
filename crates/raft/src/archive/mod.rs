//! A replica's work for its archive. The broker decides when to do it, and proposes the commands.
//!
//! `packing` makes packs, `points` uploads restore points and completes backups, and `fetch_back` returns bodies to this node's disk. What
//! leaves that disk is decided in `state/offloaded.rs`.
//!
//! 1. Every live body is on this node's disk, or in a pack that its durable checkpoint names.
//! 2. No confirm, apply, election or start waits for anything here.

mod fetch_back;
mod packing;
mod points;
mod survey;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_core::archive::ArchiveId;
use ticketrail_storage::{Identity, Log};

pub use self::packing::Packed;
pub use self::points::BackupSource;
use crate::bucket::ArchiveError;
use crate::checkpoint::Readers;
use crate::log::disk_reads::DiskReads;
use crate::state::applied::ReplicaState;

/// A pack ends once it has this size. It is built in memory.
pub const PACK_BYTES: u64 = 32 << 20;

/// Moves bodies between a replica and its archive. Cheap to clone.
#[derive(Clone)]
pub struct Archiver {
    pub(crate) owner: Identity,
    pub(crate) shared: Arc<ReplicaState>,
    pub(crate) log: Log,
    pub(crate) readers: Readers,
    /// A budget of its own, so that no reader of messages waits for a pack to be built.
    pub(crate) threads: DiskReads,
    /// The state notes the moves for one survey at a time.
    pub(crate) surveying: Arc<tokio::sync::Mutex<()>>,
    /// The free disk space below which publishes are refused.
    pub(crate) free_bytes_min: Arc<AtomicU64>,
}

impl Archiver {
    /// Whether this node's disk may lack bodies that are in packs.
    #[must_use]
    pub fn is_offloaded(&self) -> bool {
        self.shared.offloaded.is_marked()
    }

    /// Whether it may have lacked some at any time since this node started.
    #[must_use]
    pub fn was_offloaded(&self) -> bool {
        self.shared.offloaded.was_marked.load(Ordering::Acquire)
    }

    /// Records which archive this node could read at its last check. It leaves bodies to no other, since they may be the last copies.
    pub fn note_readable(&self, id: Option<ArchiveId>) {
        let id = id.unwrap_or_default();
        (self.shared.offloaded.readable).store(id.0, Ordering::Relaxed);
    }

    /// Forgets that this node has lacked bodies, if its state has no archive. A snapshot has then brought them all.
    ///
    /// # Errors
    /// The disk has failed.
    pub async fn forget_ended_archives(&self) -> Result<(), ArchiveError> {
        let (shared, holds) = (self.shared.clone(), self.readers.holds.clone());
        // A snapshot that is being fetched has a hold, and may have an archive.
        if !self.is_offloaded()
            || holds.any()
            || shared.lock().state.archive().is_some()
            || shared.failure.borrow().is_some()
        {
            return Ok(());
        }
        let unmark = move || {
            shared
                .offloaded
                .unmark_if(|| !holds.any())
                .map_err(ArchiveError::local)
        };
        self.blocking(unmark).await.map(drop)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, ArchiveError> + Send + 'static,
    ) -> Result<T, ArchiveError> {
        self.threads
            .run_for(0, work)
            .await
            .map_err(ArchiveError::local)?
    }
}

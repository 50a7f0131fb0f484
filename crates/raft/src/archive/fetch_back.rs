//! Returns archived bodies to this node's disk, so that the archive can be turned off.

use std::ops::Range;
use std::sync::atomic::Ordering;

use ticketrail_core::archive::{ArchiveMode, PackRow};
use ticketrail_proto::stored::{decode_bodies, has_items};
use ticketrail_storage::{Log, StorageError};

use super::Archiver;
use super::survey::Wanted;
use crate::bucket::pack::{PackEntries, join};
use crate::bucket::{ArchiveError, Objects};

impl Archiver {
    /// Fetches all live bodies that this node lacks, while the archive is being disabled since the entry `mode_index`. It calls `progress`
    /// with the bytes of the packs that are left. Returns whether the node will have all bodies from now on; if not, call it again.
    ///
    /// # Errors
    /// [`ArchiveError`], also if the disk has no room. What was fetched stays.
    pub async fn fetch_back(
        &self,
        objects: impl Fn() -> Result<Objects, ArchiveError>,
        mode_index: u64,
        progress: impl Fn(u64),
    ) -> Result<bool, ArchiveError> {
        // After a restart from an earlier checkpoint, the node would drop bodies again.
        if self.shared.counts.checkpoint_index() < mode_index {
            drop(self.export().await?);
        }
        let (installs, mut left) = {
            let applied = self.shared.lock();
            (applied.installs, applied.state.pack_totals().1)
        };
        // A compaction job that began earlier may still be about to mark this node.
        drop(self.shared.offloaded.files.lock().await);
        let mut next = 0;
        while let Some((first, pack)) = self.pack_from(next).filter(|_| self.is_offloaded()) {
            if !self.is_disabling(mode_index) {
                return Ok(false);
            }
            progress(left);
            self.fetch_pack(&objects()?, first..pack.end, &pack).await?;
            (next, left) = (pack.end, left.saturating_sub(pack.object.bytes));
        }
        progress(0);
        let _files = self.shared.offloaded.files.lock().await;
        let (shared, holds) = (self.shared.clone(), self.readers.holds.clone());
        // A snapshot that is being fetched has a hold, and may lack bodies.
        let is_unchanged =
            !holds.any() && self.is_disabling(mode_index) && shared.lock().installs == installs;
        let is_complete = move || is_unchanged && !holds.any();
        self.blocking(move || {
            shared
                .offloaded
                .unmark_if(is_complete)
                .map_err(ArchiveError::local)
        })
        .await
    }

    fn is_disabling(&self, mode_index: u64) -> bool {
        let applied = self.shared.lock();
        applied
            .state
            .archive()
            .is_some_and(|it| (it.mode, it.mode_index) == (ArchiveMode::Disabling, mode_index))
    }

    fn pack_from(&self, index: u64) -> Option<(u64, PackRow)> {
        self.shared.lock().state.packs_from(index).next()
    }

    async fn fetch_pack(
        &self,
        objects: &Objects,
        indexes: Range<u64>,
        pack: &PackRow,
    ) -> Result<(), ArchiveError> {
        let (wanted, log) = (self.survey(indexes).await?, self.log.clone());
        let missing = self.blocking(move || Ok(missing(&log, &wanted))).await?;
        if missing.is_empty() {
            return Ok(());
        }
        // Publishes are refused at `free_bytes_min`, and go on while this waits.
        let needed = self
            .free_bytes_min
            .load(Ordering::Relaxed)
            .saturating_mul(2)
            + pack.object.bytes;
        if self.log.free_bytes().is_some_and(|free| free < needed) {
            let why = "this node's disk has no room for the archived messages: enlarge it, shorten the retention of streams, or enable the archive again";
            return Err(ArchiveError::local(why));
        }
        let entries = objects.read_pack(pack, true).await?;
        let files = self.shared.offloaded.files.clone().lock_owned().await;
        let log = self.log.clone();
        self.blocking(move || {
            let _files = files;
            write(&log, &missing, entries)
        })
        .await
    }
}

/// The entries of which the disk lacks a live message. Blocks.
fn missing(log: &Log, wanted: &Wanted) -> Vec<u64> {
    let lacks = |(index, wanted): &(&u64, &Vec<_>)| {
        let bodies = log
            .read_body(**index)
            .ok()
            .and_then(|it| decode_bodies(it).ok());
        bodies.is_none_or(|bodies| wanted.iter().any(|(items, _)| !has_items(&bodies, *items)))
    };
    wanted
        .iter()
        .filter(lacks)
        .map(|(index, _)| *index)
        .collect()
}

/// A new file hides older ones, so it also gets what those have of its entries.
fn write(log: &Log, missing: &[u64], mut entries: PackEntries) -> Result<(), ArchiveError> {
    let mut writer = log.body_writer().map_err(ArchiveError::local)?;
    for index in missing {
        let packed = entries.0.remove(index);
        let packed = packed
            .ok_or_else(|| ArchiveError::Local(format!("log entry {index} is in no pack")))?;
        let own = match log.read_body(*index) {
            Err(StorageError::NoSuchEntry { .. }) => None,
            read => Some(read.map_err(ArchiveError::local)?),
        };
        let joined = join(own.into_iter().chain(packed).collect()).map_err(ArchiveError::local)?;
        writer.push(*index, &joined).map_err(ArchiveError::local)?;
    }
    writer.finish().map(drop).map_err(ArchiveError::local)
}

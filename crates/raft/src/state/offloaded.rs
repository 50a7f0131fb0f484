//! Whether this node lacks bodies that the archive has, and which ones it may drop.
//!
//! A file among the snapshots marks a node that lacks some. It is written before the first one is dropped, and removed once all are back. So
//! a node without the mark never reads the bucket, and one with it notices if the archive is turned off without it.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::State;
use ticketrail_core::archive::{ArchiveId, ArchiveMode};
use ticketrail_core::limits::BODY_BUCKET_INDEXES;
use ticketrail_storage::{Disk, Log};

use super::disk_space::DiskSpace;

const PREFIX: &str = "offloaded-";

/// The marks of a node, one for each archive.
#[derive(Default)]
pub(crate) struct Offloaded {
    disk: Option<Arc<dyn Disk>>,
    marks: Mutex<BTreeSet<ArchiveId>>,
    is_marked: AtomicBool,
    pub(crate) was_marked: AtomicBool,
    /// The archive that this node could read at its last check; 0 for none.
    pub(crate) readable: AtomicU64,
    /// Held while files with bodies are replaced, or dropped for the archive. A search for missing bodies waits for it first.
    pub(crate) files: Arc<tokio::sync::Mutex<()>>,
}

impl Offloaded {
    pub(crate) fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let id = |name: &String| u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok();
        let marks = BTreeSet::from_iter(disk.list()?.iter().filter_map(id).map(ArchiveId));
        Ok(Self {
            disk: Some(disk),
            is_marked: AtomicBool::new(!marks.is_empty()),
            was_marked: AtomicBool::new(!marks.is_empty()),
            marks: Mutex::new(marks),
            ..Self::default()
        })
    }

    fn marks(&self) -> MutexGuard<'_, BTreeSet<ArchiveId>> {
        self.marks.lock().expect("no panic under this lock")
    }

    /// Whether this node may lack bodies of any archive.
    pub(crate) fn is_marked(&self) -> bool {
        self.is_marked.load(Ordering::Acquire)
    }

    /// Whether it may lack bodies that are not in this archive.
    pub(crate) fn has_other_than(&self, id: Option<ArchiveId>) -> bool {
        self.marks().iter().any(|mark| Some(*mark) != id)
    }

    /// Whether the entry `index`, which led to `state`, has turned off an archive that this node still needs.
    pub(crate) fn is_cut_off(&self, state: &State, index: u64) -> bool {
        let ended = || {
            state
                .last_archive()
                .filter(|it| (it.mode, it.mode_index) == (ArchiveMode::Off, index))
        };
        self.is_marked() && ended().is_some_and(|it| self.marks().contains(&it.id))
    }

    /// Records durably that this node may lack bodies. Blocks.
    pub(crate) fn mark(&self, id: ArchiveId) -> io::Result<()> {
        let mut marks = self.marks();
        if let Some(disk) = self.disk.as_ref().filter(|_| !marks.contains(&id)) {
            // An earlier attempt may have left the file.
            if !disk.list()?.contains(&name(id)) {
                disk.create(&name(id))?.sync_data()?;
            }
            disk.sync_dir()?;
        }
        marks.insert(id);
        self.was_marked.store(true, Ordering::Release);
        self.is_marked.store(true, Ordering::Release);
        Ok(())
    }

    /// Removes all marks if `is_complete`, which is asked while none can be added. Returns its answer. Blocks.
    pub(crate) fn unmark_if(&self, is_complete: impl FnOnce() -> bool) -> io::Result<bool> {
        let mut marks = self.marks();
        if !is_complete() {
            return Ok(false);
        }
        if let Some(disk) = self.disk.as_ref().filter(|_| !marks.is_empty()) {
            let mut names = disk.list()?.into_iter().filter(|it| it.starts_with(PREFIX));
            names.try_for_each(|name| disk.remove(&name))?;
            disk.sync_dir()?;
        }
        marks.clear();
        self.is_marked.store(false, Ordering::Release);
        Ok(true)
    }
}

fn name(id: ArchiveId) -> String {
    format!("{PREFIX}{:016x}", id.0)
}

/// Permission to drop the bodies that only streams keep in the entries before `end`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Offload {
    pub(crate) archive: ArchiveId,
    pub(crate) end: u64,
}

impl Offload {
    /// What `state` allows, if the newest files are to stay up to the archive's `keep_local_bytes`. If the disk is short, nothing archived
    /// stays. It also tells `space` that limit.
    pub(crate) fn of(state: &State, log: &Log, space: &DiskSpace) -> Option<Self> {
        let Some(row) = state.archive().filter(|row| row.mode == ArchiveMode::On) else {
            space.keep_local_bytes.store(u64::MAX, Ordering::Relaxed);
            return None;
        };
        let segments = log
            .segments()
            .into_iter()
            .filter_map(|it| Some((it.indexes?.1, it.bytes)));
        let bodies = log
            .body_segments()
            .into_iter()
            .map(|it| (it.last_index, it.bytes));
        let mut files = Vec::from_iter(segments.chain(bodies));
        files.sort_unstable();
        let used: u64 = files.iter().map(|(_, bytes)| bytes).sum();
        let half_of_disk = space.free_bytes().saturating_add(used) / 2;
        let keep = row.settings.keep_local_bytes.unwrap_or(half_of_disk);
        space.keep_local_bytes.store(keep, Ordering::Relaxed);
        let mut left = if space.is_short() { 0 } else { keep };
        let (last_beyond, _) = files
            .into_iter()
            .rev()
            .find(|(_, bytes)| left.checked_sub(*bytes).map(|rest| left = rest).is_none())?;
        // Live bodies are counted in buckets, and the last bucket of that file must go, too.
        let end = last_beyond
            .saturating_add(BODY_BUCKET_INDEXES)
            .min(row.packed_end);
        (end > 0).then_some(Self {
            archive: row.id,
            end,
        })
    }

    pub(crate) fn end_of(offload: Option<Self>) -> u64 {
        offload.map_or(0, |it| it.end)
    }
}

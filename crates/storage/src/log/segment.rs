//! Segment files: how they are made, which entries they hold, and when they may be used again.

use std::io;
use std::sync::{Arc, Mutex};

use super::{bodies, format};
use crate::disk::{AlignedBytes, Disk, DiskFile, remove_file, sync_folder};
use crate::error::StorageError;
use crate::header::{self, HEADER_BYTES, Identity, Magic};

pub(crate) const MAGIC: Magic = Magic(b"TRLOGSG\n");
const LIVE_PREFIX: &str = "log-";
const SPARE_PREFIX: &str = "spare-";
const NEW_PREFIX: &str = "log-new-";
/// Where the first batch of a segment starts.
pub(crate) const DATA_START: u64 = HEADER_BYTES as u64;
pub(crate) fn live_name(epoch: u64) -> String {
    format!("{LIVE_PREFIX}{epoch:016x}")
}

fn spare_name(epoch: u64) -> String {
    format!("{SPARE_PREFIX}{epoch:016x}")
}

/// The epochs of the segment files in a folder, classified by file name and sorted.
#[derive(Default)]
pub(crate) struct SegmentNames {
    pub(crate) live: Vec<u64>,
    pub(crate) spare: Vec<u64>,
    pub(crate) unfinished: Vec<String>,
}

impl SegmentNames {
    pub(crate) fn of(names: &[String]) -> Self {
        let mut found = Self::default();
        for name in names {
            if name.starts_with(NEW_PREFIX) {
                found.unfinished.push(name.clone());
            } else if let Some(epoch) = name.strip_prefix(LIVE_PREFIX).and_then(of_hex) {
                found.live.push(epoch);
            } else if let Some(epoch) = name.strip_prefix(SPARE_PREFIX).and_then(of_hex) {
                found.spare.push(epoch);
            }
        }
        found.live.sort_unstable();
        found.spare.sort_unstable();
        found
    }

    pub(crate) fn newest_epoch(&self) -> u64 {
        *self.live.last().max(self.spare.last()).unwrap_or(&0)
    }
}

/// Parses a number in a file name, which has 16 hexadecimal digits.
pub(crate) fn of_hex(digits: &str) -> Option<u64> {
    let number = u64::from_str_radix(digits, 16).ok();
    number.filter(|_| digits.len() == 16)
}

/// An open segment file. Each reader holds an `Arc` of it, which prevents the file from being recycled during the read.
pub(crate) struct SegmentFile {
    kind: Kind,
    pub(crate) epoch: u64,
    pub(crate) crc_seed: u32,
    pub(crate) bytes: u64,
    pub(crate) file: Arc<dyn DiskFile>,
}

/// What a file of records is for.
#[derive(Clone, Copy)]
enum Kind {
    Log,
    Bodies,
}

impl SegmentFile {
    pub(crate) fn new(
        owner: Identity,
        epoch: u64,
        bytes: u64,
        file: Arc<dyn DiskFile>,
    ) -> Arc<Self> {
        Arc::new(Self {
            kind: Kind::Log,
            epoch,
            crc_seed: format::seed(owner, epoch),
            bytes,
            file,
        })
    }

    /// Wraps the file of a body segment. It has the record format of a log segment, but a different file name and checksum seed.
    pub(crate) fn of_bodies(
        owner: Identity,
        id: u64,
        bytes: u64,
        file: Arc<dyn DiskFile>,
    ) -> Arc<Self> {
        Arc::new(Self {
            kind: Kind::Bodies,
            epoch: id,
            crc_seed: bodies::seed(owner, id),
            bytes,
            file,
        })
    }

    pub(crate) fn name(&self) -> String {
        match self.kind {
            Kind::Log => live_name(self.epoch),
            Kind::Bodies => bodies::name(self.epoch),
        }
    }
}

/// Makes segments ready for writing, from spare files where there are any.
pub(crate) struct SegmentMaker {
    disk: Arc<dyn Disk>,
    owner: Identity,
    segment_bytes: u64,
    next_epoch: u64,
    spares: Arc<Spares>,
    /// How many bytes a new file must leave free on the disk.
    leaves_bytes: u64,
    /// Whether new files are preallocated instead of filled with zeros, if the file system supports that.
    reserves: bool,
}

impl SegmentMaker {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        owner: Identity,
        segment_bytes: u64,
        next_epoch: u64,
        spares: Arc<Spares>,
    ) -> Self {
        Self {
            disk,
            owner,
            segment_bytes,
            next_epoch,
            spares,
            leaves_bytes: 0,
            reserves: false,
        }
    }

    /// From now on, creates a segment file only if another segment's worth of space stays free. This is for retries on a full disk:
    /// each failed attempt takes space from other writers until its file is removed.
    pub(crate) fn leave_space(&mut self) {
        self.leaves_bytes = self.segment_bytes;
    }

    /// If `are_large`, new segments are only preallocated: large batches gain little from zero-filled files (see `batch_sizes`).
    pub(crate) fn expect_large_batches(&mut self, are_large: bool) {
        self.reserves = are_large;
    }

    /// Creates an empty segment, durable with its header and name. `piece_at` maps the bytes written so far to the size of the
    /// next write.
    pub(crate) fn make(&mut self, piece_at: &dyn Fn(u64) -> usize) -> io::Result<Arc<SegmentFile>> {
        let epoch = self.next_epoch;
        self.next_epoch += 1;
        let header = header::encode(MAGIC, self.owner, &epoch.to_le_bytes());
        let (from, file) = match self.take_spare()? {
            Some(spare) => spare,
            None => self.create(epoch, piece_at)?,
        };
        file.write_at(&header, 0)?;
        file.sync_data()?;
        self.disk.rename(&from, &live_name(epoch))?;
        self.disk.sync_dir()?;
        Ok(SegmentFile::new(
            self.owner,
            epoch,
            self.segment_bytes,
            file,
        ))
    }

    /// Deletes the unused segment files that could not be overwritten without new disk space, such as those shared with a snapshot.
    pub(crate) fn sort_out_spares(&self) -> io::Result<()> {
        let epochs = self.spares.lock().clone();
        for epoch in epochs {
            let name = spare_name(epoch);
            if !self.is_fit(&*self.disk.open(&name)?)? {
                self.disk.remove(&name)?;
                self.spares.lock().retain(|other| *other != epoch);
            }
        }
        Ok(())
    }

    /// Whether a whole segment can be written to this file without fresh space, as far as the file system allows that.
    fn is_fit(&self, file: &dyn DiskFile) -> io::Result<bool> {
        Ok(file.len()? == self.segment_bytes
            && !file.has_avoidable_copy_on_write()?
            && file.shared_ranges(0).is_empty())
    }

    fn take_spare(&self) -> io::Result<Option<(String, Arc<dyn DiskFile>)>> {
        while let Some(epoch) = self.spares.take() {
            let name = spare_name(epoch);
            let opened = self.disk.open(&name);
            let file = opened.inspect_err(|_| self.spares.lock().push(epoch))?;
            if self.is_fit(&*file)? {
                return Ok(Some((name, file)));
            }
            self.disk.remove(&name)?;
        }
        Ok(None)
    }

    fn create(
        &self,
        epoch: u64,
        piece_at: &dyn Fn(u64) -> usize,
    ) -> io::Result<(String, Arc<dyn DiskFile>)> {
        let name = format!("{NEW_PREFIX}{epoch:016x}");
        let needed = self.segment_bytes + self.leaves_bytes;
        if self.leaves_bytes > 0 && self.disk.free_bytes()?.is_some_and(|free| free < needed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let file = self.disk.create(&name)?;
        match self.prewrite(&*file, piece_at) {
            Ok(()) => Ok((name, file)),
            Err(error) => {
                // On a full disk, the partial file takes space that others need. If this fails too, the next start removes it.
                let _ = self.disk.remove(&name);
                Err(error)
            }
        }
    }

    fn prewrite(&self, file: &dyn DiskFile, piece_at: &dyn Fn(u64) -> usize) -> io::Result<()> {
        if self.reserves && file.reserve(self.segment_bytes)? {
            return Ok(());
        }
        let mut zeros = AlignedBytes::default();
        let mut at = 0;
        while at < self.segment_bytes {
            let piece = piece_at(at).min((self.segment_bytes - at) as usize);
            zeros.resize(piece.max(zeros.len()));
            file.write_durable(&zeros[..piece], at)?;
            at += piece as u64;
        }
        Ok(())
    }
}

/// Segment files that hold nothing any more and wait to be used again.
pub(crate) struct Spares {
    epochs: Mutex<Vec<u64>>,
    count_max: usize,
}

impl Spares {
    pub(crate) fn new(epochs: Vec<u64>, count_max: usize) -> Arc<Self> {
        Arc::new(Self {
            epochs: Mutex::new(epochs),
            count_max,
        })
    }

    fn take(&self) -> Option<u64> {
        self.lock().pop()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<u64>> {
        self.epochs
            .lock()
            .expect("nothing panics while it holds the list of spares")
    }

    pub(crate) fn count(&self) -> usize {
        self.lock().len()
    }

    /// Keeps freed segment files for reuse. Deletes a file instead if enough are kept, it is still being read, or a copy shares its blocks.
    pub(crate) fn retire(
        &self,
        disk: &dyn Disk,
        freed: Vec<Arc<SegmentFile>>,
    ) -> Result<(), StorageError> {
        let mut spare = Vec::new();
        for segment in freed {
            let (name, epoch) = (segment.name(), segment.epoch);
            if Arc::strong_count(&segment) > 1
                || self.count() + spare.len() >= self.count_max
                || !segment.file.shared_ranges(0).is_empty()
            {
                remove_file(disk, &name)?;
            } else {
                disk.rename(&name, &spare_name(epoch))
                    .map_err(|e| StorageError::io("retire", &name, e))?;
                spare.push(epoch);
            }
        }
        // Sync the renames before the files are reused: after a crash, a new header under the old file name would look like damage.
        sync_folder(disk)?;
        self.lock().extend(spare);
        Ok(())
    }
}

/// The entries of one segment: consecutive indexes, each with its place.
pub(crate) struct SegmentIndex {
    pub(crate) segment: Arc<SegmentFile>,
    pub(crate) first_index: u64,
    /// Offset and whole length of each entry's record.
    pub(crate) places: Vec<(u32, u32)>,
    /// The sum of the lengths in `places`.
    pub(crate) entry_bytes: u64,
    pub(crate) sealed: bool,
    /// The epoch of the oldest segment that lost entries to a truncation recorded in this segment. This segment must outlive that one,
    /// or the truncated entries would reappear at the next startup.
    cuts_into_epoch: Option<u64>,
}

impl SegmentIndex {
    fn new(segment: Arc<SegmentFile>) -> Self {
        Self {
            segment,
            first_index: 0,
            places: Vec::new(),
            entry_bytes: 0,
            sealed: false,
            cuts_into_epoch: None,
        }
    }

    pub(crate) fn last_index(&self) -> Option<u64> {
        Some(self.first_index + (self.places.len() as u64).checked_sub(1)?)
    }

    pub(crate) fn locate(&self, index: u64) -> Option<EntryLocation> {
        let at = usize::try_from(index.checked_sub(self.first_index)?).ok()?;
        let (offset, length) = self.places.get(at).copied()?;
        Some(EntryLocation {
            segment: self.segment.clone(),
            offset,
            length,
        })
    }
}

/// All segments on disk, in the order in which they were written.
#[derive(Default)]
pub(crate) struct SegmentTable {
    pub(crate) segments: Vec<SegmentIndex>,
}

/// Where an entry lies.
pub(crate) struct EntryLocation {
    pub(crate) segment: Arc<SegmentFile>,
    pub(crate) offset: u32,
    pub(crate) length: u32,
}

impl EntryLocation {
    pub(crate) fn payload_bytes(&self) -> usize {
        (self.length as usize).saturating_sub(format::RECORD_HEADER_BYTES)
    }
}

/// A change to the segment table. Changes are applied in the order in which they appear in the log's files.
pub(crate) enum TableChange {
    Segment(Arc<SegmentFile>),
    Entry {
        index: u64,
        offset: u32,
        length: u32,
    },
    Truncate {
        from: u64,
    },
    Seal,
}

impl SegmentTable {
    pub(crate) fn apply(&mut self, change: TableChange) {
        match change {
            TableChange::Segment(segment) => self.segments.push(SegmentIndex::new(segment)),
            TableChange::Entry {
                index,
                offset,
                length,
            } => {
                let Some(current) = self.segments.last_mut() else {
                    return;
                };
                if current.places.is_empty() {
                    current.first_index = index;
                }
                debug_assert_eq!(current.first_index + current.places.len() as u64, index);
                current.places.push((offset, length));
                current.entry_bytes += u64::from(length);
            }
            TableChange::Truncate { from } => self.truncate(from),
            TableChange::Seal => {
                if let Some(current) = self.segments.last_mut() {
                    current.sealed = true;
                    current.places.shrink_to_fit();
                }
            }
        }
    }

    fn truncate(&mut self, from: u64) {
        let mut cut_epoch = None;
        let current_epoch = self.segments.last().map(|current| current.segment.epoch);
        for index in &mut self.segments {
            if index.last_index().is_some_and(|last| last >= from) {
                let kept = from.saturating_sub(index.first_index) as usize;
                let cut = index.places.drain(kept.min(index.places.len())..);
                index.entry_bytes -= cut.map(|(_, length)| u64::from(length)).sum::<u64>();
                if Some(index.segment.epoch) != current_epoch {
                    cut_epoch = cut_epoch.or(Some(index.segment.epoch));
                }
            }
        }
        if let (Some(cut), Some(current)) = (cut_epoch, self.segments.last_mut()) {
            current.cuts_into_epoch = Some(current.cuts_into_epoch.unwrap_or(cut).min(cut));
        }
    }

    /// Where the record of this index lies.
    pub(crate) fn locate(&self, index: u64) -> Option<EntryLocation> {
        self.reaching(index)?.locate(index)
    }

    /// The first segment that holds this index or a later one. Indexes increase from segment to segment, but a truncation may have
    /// emptied some segments. The search treats an empty segment like its predecessor.
    pub(crate) fn reaching(&self, index: u64) -> Option<&SegmentIndex> {
        let (mut low, mut high) = (0, self.segments.len());
        while low < high {
            let middle = low.midpoint(high);
            let mut backwards = self.segments[low..=middle].iter().rev();
            match backwards.find_map(SegmentIndex::last_index) {
                Some(last) if last >= index => high = middle,
                _ => low = middle + 1,
            }
        }
        self.segments.get(low)
    }

    pub(crate) fn last_index(&self) -> Option<u64> {
        self.segments
            .iter()
            .rev()
            .find_map(SegmentIndex::last_index)
    }

    /// Removes and returns the segments that the log no longer needs, and for which `is_live(first_index, last_index)` is false.
    pub(crate) fn take_dead(
        &mut self,
        durable_purged: Option<u64>,
        mut is_live: impl FnMut(u64, u64) -> bool,
    ) -> Vec<Arc<SegmentFile>> {
        let mut freed = Vec::new();
        // Segments that this call frees still pin later ones, because their removal is not durable yet.
        let epochs: Vec<u64> = self.segments.iter().map(|run| run.segment.epoch).collect();
        let newest = self.segments.len().saturating_sub(1);
        let mut position = 0;
        self.segments.retain(|run| {
            let purged = run
                .last_index()
                .is_none_or(|last| durable_purged.is_some_and(|purged| last <= purged));
            let pinned = run.cuts_into_epoch.is_some_and(|cut| {
                epochs
                    .iter()
                    .any(|epoch| (cut..run.segment.epoch).contains(epoch))
            });
            let is_newest = position == newest;
            position += 1;
            let keep = is_newest
                || !run.sealed
                || !purged
                || pinned
                || run
                    .last_index()
                    .is_some_and(|last| is_live(run.first_index, last));
            if !keep {
                freed.push(run.segment.clone());
            }
            keep
        });
        freed
    }
}

//! Recovers the log at startup.
//!
//! A complete segment is trusted: only its trailer and footer are read. Its entries are read on demand, and by
//! [`crate::Log::check_next_segment`] after startup. Incomplete segments are read in order of epoch, batch by batch.
//! If a batch is invalid, the rest of its segment is searched for intact batches. Each batch records how far the log was synced (its
//! *mark*). If any batch there or in a later segment has a mark beyond the invalid batch, durable data was damaged, and startup fails
//! with `DataLoss`. Otherwise the invalid data is a torn tail of writes that were never acknowledged: it is copied to a separate file,
//! overwritten, and reported. Nothing is ever skipped.

mod scan;
mod verify;

use std::sync::Arc;

pub(crate) use self::scan::is_footer_of;
use self::scan::{Scan, Scanned};
use super::bodies::{self, BodyNames};
use super::format::{self, Position, Watermarks};
use super::segment::{DATA_START, SegmentFile, SegmentMaker, SegmentNames, Spares};
use super::state::State;
use super::writer::{Active, WriterStart};
use super::{LogConfig, LogPosition};
use crate::disk::{Disk, create_anew, list_files, read_up_to, remove_file, sync_folder};
use crate::error::StorageError;
use crate::vote::{self, VoteFile};

/// A report of what recovery found and repaired when the log was opened.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Recovery {
    /// Whether the folder held no log before.
    pub is_new: bool,
    /// Segments of the log.
    pub segments: usize,
    /// How many of the `segments` were complete, so that only their footer was read.
    pub segments_trusted: usize,
    /// Body segments that were found whole.
    pub body_segments: usize,
    /// Entries that were found, purged ones included.
    pub entries: u64,
    /// Bytes of whole batches that were found.
    pub bytes: u64,
    /// Torn tails that were cut. None of it had been acknowledged.
    pub cut: Vec<CutTail>,
    /// Copies of the vote that were torn or damaged and have been written again.
    pub vote_copies_repaired: u32,
}

/// An incomplete write that recovery removed from the end of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CutTail {
    /// Segment file.
    pub file: String,
    /// Where the tail began.
    pub offset: u64,
    /// How many bytes were cut.
    pub bytes: u64,
    /// File in the same folder that holds what was cut.
    pub kept_as: String,
}

pub(crate) struct Recovered {
    pub(crate) state: State,
    pub(crate) writer: WriterStart,
    pub(crate) spares: Arc<Spares>,
    pub(crate) report: Recovery,
}

/// The maximum bytes of a torn tail that are kept aside.
const KEPT_ASIDE_BYTES_MAX: u64 = 16 << 20;
const CUT_PREFIX: &str = "cut-";

pub(crate) fn recover(disk: &Arc<dyn Disk>, config: &LogConfig) -> Result<Recovered, StorageError> {
    let found = list_files(&**disk)?;
    let (names, body_names) = (SegmentNames::of(&found), BodyNames::of(&found));
    let is_new = names.live.is_empty();
    for name in names.unfinished.iter().chain(&body_names.unfinished) {
        remove_file(&**disk, name)?;
    }
    if !list_files(&**disk)?.iter().any(|name| name == vote::FILE) {
        if !is_new {
            return Err(StorageError::damaged(
                vote::FILE,
                0,
                "missing, though the directory holds a log",
            ));
        }
        VoteFile::create(&**disk, config.owner())
            .map_err(|e| StorageError::io("create", vote::FILE, e))?;
    }
    let (vote_file, found_vote) = VoteFile::open(&**disk, config.owner())?;

    let mut scan = Scan::new(disk, config);
    for epoch in &names.live {
        scan.segment(*epoch)?;
    }
    let report = Recovery {
        is_new,
        segments: names.live.len(),
        segments_trusted: scan.state.unchecked.len(),
        vote_copies_repaired: found_vote.copies_repaired,
        ..Recovery::default()
    };
    let mut end = scan.finish(report)?;
    if end.watermarks.vote_sequence > found_vote.sequence {
        return Err(StorageError::damaged(
            vote::FILE,
            0,
            format!(
                "holds vote {}, but the log has seen vote {}",
                found_vote.sequence, end.watermarks.vote_sequence
            ),
        ));
    }
    end.state.vote = found_vote.vote;
    for id in &body_names.finished {
        let name = bodies::name(*id);
        let segment = bodies::open(&**disk, config.owner(), *id, &name)?;
        end.state.bodies.add(segment);
    }
    end.report.body_segments = body_names.finished.len();
    end.state.parts = bodies::find_parts(disk, config.owner(), &body_names)?;
    end.state.incoming = body_names.incoming;
    end.watermarks.vote_sequence = found_vote.sequence;

    let spares = Spares::new(names.spare.clone(), config.spare_segments_max);
    let next_epoch = names.newest_epoch() + 1;
    let maker = SegmentMaker::new(
        disk.clone(),
        config.owner(),
        config.segment_bytes,
        next_epoch,
        spares.clone(),
    );
    let writer = WriterStart {
        vote: vote_file,
        watermarks: end.watermarks,
        sequence: end.sequence,
        synced: end.synced,
        active: end.active,
        ready: end.ready,
        maker,
    };
    Ok(Recovered {
        state: end.state,
        writer,
        spares,
        report: end.report,
    })
}

struct ScanEnd {
    state: State,
    watermarks: Watermarks,
    sequence: u64,
    synced: Position,
    active: Option<Active>,
    ready: Vec<Arc<SegmentFile>>,
    report: Recovery,
}

impl Scan<'_> {
    fn finish(mut self, mut report: Recovery) -> Result<ScanEnd, StorageError> {
        self.check_ends()?;
        let watermarks = self
            .newest
            .as_ref()
            .map(|newest| newest.watermarks)
            .unwrap_or_default();
        self.check_continuity(&watermarks)?;
        report.entries = self.entries;
        report.bytes = self.bytes;
        self.cut_torn_tails(&mut report)?;
        let (active, ready, synced) = self.sync_what_was_found()?;
        let sequence = self.newest.as_ref().map_or(0, |newest| newest.sequence + 1);
        let watermarks = fill_state(&mut self.state, watermarks);
        Ok(ScanEnd {
            state: self.state,
            watermarks,
            sequence,
            synced,
            active,
            ready,
            report,
        })
    }

    fn cut_torn_tails(&mut self, report: &mut Recovery) -> Result<(), StorageError> {
        let newest_used = self
            .newest
            .as_ref()
            .map_or(0, |newest| newest.position.epoch);
        for scanned in &mut self.scanned {
            let Some((offset, bytes)) = scanned
                .torn
                .take()
                .filter(|_| scanned.segment.epoch >= newest_used)
            else {
                continue;
            };
            let name = scanned.segment.name();
            let kept_as = format!("{CUT_PREFIX}{:016x}-{offset:010}", scanned.segment.epoch);
            keep_aside(&**self.disk, &kept_as, &bytes)
                .map_err(|e| StorageError::io("keep aside", &kept_as, e))?;
            let zeros = vec![0; bytes.len()];
            let file = &scanned.segment.file;
            file.write_at(&zeros, offset)
                .and_then(|()| file.sync_data())
                .map_err(|e| StorageError::io("cut", &name, e))?;
            report.cut.push(CutTail {
                file: name,
                offset,
                bytes: bytes.len() as u64,
                kept_as,
            });
        }
        Ok(())
    }

    /// Makes the recovered batches durable. If only the process died, they may have been read from the page cache.
    #[allow(clippy::type_complexity)]
    fn sync_what_was_found(
        &self,
    ) -> Result<(Option<Active>, Vec<Arc<SegmentFile>>, Position), StorageError> {
        let mut active = None;
        let mut ready = Vec::new();
        let mut synced = Position {
            epoch: 0,
            offset: 0,
        };
        for scanned in &self.scanned {
            let segment = &scanned.segment;
            if scanned.batches == 0 {
                ready.push(segment.clone());
                continue;
            }
            synced = Position {
                epoch: segment.epoch,
                offset: scanned.end,
            };
            active = (!scanned.sealed).then(|| Active {
                segment: segment.clone(),
                end: scanned.end,
                footer: scanned.footer.clone(),
            });
        }
        if let Some(newest) = self
            .scanned
            .iter()
            .rev()
            .find(|scanned| scanned.batches > 0)
        {
            self.write_again(newest)
                .map_err(|e| StorageError::io("write again", &newest.segment.name(), e))?;
        }
        sync_folder(&**self.disk)?;
        Ok((active, ready, synced))
    }

    /// Rewrites and syncs the batches after the last position known to be synced. A sync alone is not enough: after a failed sync, the
    /// kernel treats the pages as clean and never writes them. Older segments were synced before the newest was begun.
    fn write_again(&self, newest: &Scanned) -> std::io::Result<()> {
        let segment = &newest.segment;
        let from = match self.mark {
            Some(mark) if mark.epoch == segment.epoch => mark.offset.clamp(DATA_START, newest.end),
            _ => DATA_START,
        };
        let bytes = read_up_to(&*segment.file, from, (newest.end - from) as usize)?;
        if !are_batches(segment, &bytes, from) {
            // Since the scan, the kernel has evicted pages that it never wrote. A restart will read what is really on disk.
            return Err(std::io::Error::other(
                "what was read a moment ago is not there any more: start again",
            ));
        }
        segment.file.write_at(&bytes, from)?;
        segment.file.sync_data()
    }
}

/// Whether whole batches fill these bytes, which begin at `from`.
fn are_batches(segment: &SegmentFile, bytes: &[u8], from: u64) -> bool {
    let mut at = 0;
    while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty()) {
        let offset = from + at as u64;
        let found = format::decode_batch(segment.crc_seed, segment.epoch, rest, offset);
        let Some((header, _)) = found else {
            return false;
        };
        at += format::batch_bytes(u64::from(header.body_bytes)) as usize;
    }
    true
}

fn keep_aside(disk: &dyn Disk, name: &str, bytes: &[u8]) -> std::io::Result<()> {
    let file = create_anew(disk, name)?;
    file.write_at(bytes, 0)?;
    file.sync_data()?;
    disk.sync_dir()
}

/// Sets the visible state from what was read and returns the watermarks as they are from now on.
fn fill_state(state: &mut State, mut watermarks: Watermarks) -> Watermarks {
    state.purged = watermarks.purged;
    state.durable_purged = watermarks.purged;
    state.start = watermarks.start_index;
    let purged_index = watermarks.purged.map(|purged| purged.index);
    let last = state
        .table
        .last_index()
        .filter(|last| purged_index.is_none_or(|purged| *last > purged));
    state.last = match last {
        Some(index) => state
            .terms
            .term_of(index)
            .map(|term| LogPosition { index, term }),
        None => watermarks.purged,
    };
    if state.last.is_none() {
        state.start = None;
    }
    if let Some(purged) = purged_index {
        state.terms.purge(purged);
    }
    state.durable_index = state.last.map(|last| last.index);
    state.committed = watermarks.committed.min(state.durable_index);
    watermarks.committed = state.committed;
    watermarks.start_index = state.start;
    watermarks
}

//! The only code that writes to the log. It batches queued operations into one write and one sync, and then acknowledges them.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::batch_sizes::BatchSizes;
use super::footer::{self, Footer, FooterEntry, TRAILER_BYTES};
use super::format::{
    self, BATCH_HEADER_BYTES, BatchBuilder, BatchHeader, BatchKind, Position, RECORD_HEADER_BYTES,
    RecordKind, Watermarks,
};
use super::rewrite::Rewriter;
use super::segment::{DATA_START, SegmentFile, SegmentMaker, TableChange};
use super::shared::{Shared, Waited, copy_of};
use super::state::{Op, Settled};
use super::supply::Supply;
use super::{Done, LogConfig, Record};
use crate::disk::DiskFile;
use crate::vote::VoteFile;

/// The idle time after which a marker is written. From then on, damage to the last batch can be distinguished from a torn write.
const IDLE_MARK_AFTER: Duration = Duration::from_millis(20);

/// The space that every batch leaves free for the empty marker batch that may follow it.
const MARKER_BYTES: u64 = format::ALIGN_BYTES;

/// Largest payload that fits a segment which holds nothing else.
pub(crate) fn payload_bytes_max(segment_bytes: u64) -> usize {
    let overhead = BATCH_HEADER_BYTES as u64 + RECORD_HEADER_BYTES as u64 + format::ALIGN_BYTES;
    let seal = format::seal_bytes(Footer::default().encoded_bytes(1));
    (segment_bytes - DATA_START - MARKER_BYTES - seal - TRAILER_BYTES - overhead) as usize
}

/// Writes the log. Lives on one thread: [`LogWriter::run`] in production, [`LogWriter::run_once`] where a simulator decides when.
pub struct LogWriter {
    shared: Arc<Shared>,
    config: LogConfig,
    vote: VoteFile,
    watermarks: Watermarks,
    /// Sequence of the next batch.
    sequence: u64,
    /// The position up to which the log has been synced.
    synced: Position,
    /// Whether a marker batch is needed, because nothing on disk proves yet that the newest batch was synced.
    mark_due: bool,
    active: Option<Active>,
    supply: Supply,
    rewriter: Rewriter,
    sizes: BatchSizes,
    batch: BatchBuilder,
    failed: bool,
}

/// What recovery hands to the writer.
pub(crate) struct WriterStart {
    pub(crate) vote: VoteFile,
    pub(crate) watermarks: Watermarks,
    pub(crate) sequence: u64,
    pub(crate) synced: Position,
    pub(crate) active: Option<Active>,
    pub(crate) ready: Vec<Arc<SegmentFile>>,
    pub(crate) maker: SegmentMaker,
}

/// The segment that is written to.
pub(crate) struct Active {
    pub(crate) segment: Arc<SegmentFile>,
    /// Where the next batch starts.
    pub(crate) end: u64,
    /// The footer that lists the entries written so far.
    pub(crate) footer: Footer,
}

impl Active {
    fn fits(&self, body_bytes: u64, more_entries: usize) -> bool {
        self.has_space(format::batch_bytes(body_bytes) + MARKER_BYTES, more_entries)
    }

    fn fits_marker(&self) -> bool {
        self.has_space(MARKER_BYTES, 0)
    }

    /// Whether the bytes and entries fit, leaving the space that is needed to complete the segment.
    fn has_space(&self, bytes: u64, more_entries: usize) -> bool {
        let seal = format::seal_bytes(self.footer.encoded_bytes(more_entries));
        self.end + bytes + seal + TRAILER_BYTES <= self.segment.bytes
    }
}

impl LogWriter {
    pub(crate) fn new(config: LogConfig, shared: Arc<Shared>, start: WriterStart) -> Self {
        Self {
            shared,
            config,
            vote: start.vote,
            watermarks: start.watermarks,
            sequence: start.sequence,
            synced: start.synced,
            mark_due: start.active.is_some(),
            active: start.active,
            supply: Supply::Inline {
                ready: start.ready.into(),
                maker: start.maker,
            },
            rewriter: Rewriter::default(),
            sizes: BatchSizes::default(),
            batch: BatchBuilder::default(),
            failed: false,
        }
    }

    /// Writes until the log is closed, with a second thread that makes segments ready.
    ///
    /// # Errors
    /// The first failed write or sync; the log has been stopped by then.
    pub fn run(mut self) -> io::Result<()> {
        let preparer = self.supply.start_background()?;
        if let Some(active) = &self.active {
            self.supply.keep_up_with(active.end);
        }
        self.reserve_again();
        let result = self.run_until_closed();
        self.supply.stop();
        if preparer.join().is_err() && result.is_ok() {
            return Err(io::Error::other(
                "the thread that makes segments ready panicked",
            ));
        }
        result
    }

    /// Preallocates the active and the prepared segments again: copying the folder may have turned preallocated space into holes.
    fn reserve_again(&self) {
        let active = self.active.iter().map(|active| Arc::clone(&active.segment));
        for segment in active.chain(self.supply.ready()) {
            // A full disk is ignored here: the write that needs the space waits for it.
            let _ = segment.file.reserve(segment.bytes);
        }
    }

    fn run_until_closed(&mut self) -> io::Result<()> {
        loop {
            if !self.failed
                && let Err(error) = self.rewrite()
            {
                self.failed = true;
                self.shared.fail(&error);
            }
            let idle_after = match self.mark_due {
                true => IDLE_MARK_AFTER,
                false => self.rewriter.pause(&self.sizes),
            };
            match self.shared.wait(idle_after) {
                Waited::Work => _ = self.run_once(),
                Waited::Idle if self.mark_due => self.mark_idle(),
                Waited::Idle => self.sizes.note_rest(),
                Waited::Closed => {
                    self.mark_idle();
                    return match self.shared.lock().failed() {
                        Some(reason) => Err(io::Error::other(reason)),
                        None => Ok(()),
                    };
                }
            }
        }
    }

    /// Rewrites one piece of the space that the log will use next, if that is shared with a copy or only preallocated (see `rewrite`).
    fn rewrite(&mut self) -> io::Result<()> {
        if self.rewriter.is_time_to_look() {
            let mut files = vec![(Arc::clone(self.vote.file()), 0)];
            let active = self.active.iter();
            files.extend(active.map(|active| (Arc::clone(&active.segment.file), active.end)));
            let ready = self.supply.ready().into_iter();
            files.extend(ready.map(|segment| (Arc::clone(&segment.file), 0)));
            if self.rewriter.look(&files, &self.shared) {
                self.supply.doubt_spares();
            }
        }
        if let Some(active) = &self.active {
            self.rewriter.pass(&active.segment.file, active.end);
        }
        self.rewriter.write_piece(&self.shared, &self.sizes)
    }

    /// Writes and syncs what is waiting, as far as it fits one batch, then answers. Returns false when nothing was waiting.
    pub fn run_once(&mut self) -> bool {
        let (taken, committed) = self.shared.drain(self.config.drain_bytes_max);
        if taken.is_empty() {
            return false;
        }
        let (ops, answers): (Vec<Op>, Vec<Done>) = taken.into_iter().unzip();
        let result = if self.failed {
            Err(io::Error::other("the log stopped"))
        } else {
            self.write(ops, committed)
        };
        match result {
            Ok(settled) => {
                self.shared.lock().settle(settled);
                for done in answers {
                    done(Ok(()));
                }
            }
            Err(error) => {
                self.failed = true;
                self.shared.fail(&error);
                for done in answers {
                    done(Err(copy_of(&error)));
                }
            }
        }
        true
    }

    /// Writes an empty marker batch, which proves to recovery that the newest batch was synced, unless that is already recorded.
    pub fn mark_idle(&mut self) {
        if self.failed || !self.mark_due {
            return;
        }
        if let Err(error) = self.write_marker() {
            self.failed = true;
            self.shared.fail(&error);
        }
    }

    fn write_marker(&mut self) -> io::Result<()> {
        if self.active.as_ref().is_some_and(Active::fits_marker) {
            let committed = self.shared.lock().committed_as_written();
            self.watermarks.committed = committed.max(self.watermarks.committed);
            self.flush_durable(BatchKind::Marker)?;
        }
        self.mark_due = false;
        Ok(())
    }

    fn write(&mut self, ops: Vec<Op>, committed: Option<u64>) -> io::Result<Settled> {
        let mut settled = Settled::default();
        let mut dirty = false;
        for op in ops {
            settled.payload_bytes += op.payload_bytes();
            dirty |= !matches!(op, Op::Nothing | Op::Vote(_));
            self.write_op(op, &mut settled)?;
        }
        if dirty {
            self.make_space(0, 0, &mut settled)?;
            // The committed index goes only into the last batch. In an earlier one, a crash could leave entries marked as
            // committed that a later truncation was to remove.
            self.watermarks.committed = committed.max(self.watermarks.committed);
            self.flush_durable(BatchKind::Data)?;
            self.mark_due = true;
        }
        settled.purged = self.watermarks.purged;
        Ok(settled)
    }

    fn write_op(&mut self, op: Op, settled: &mut Settled) -> io::Result<()> {
        match op {
            Op::Append { records, append } => {
                for record in &records {
                    self.write_entry(record, settled)?;
                }
                settled.append = Some(append);
            }
            Op::Truncate { from } => self.write_truncate(from, settled)?,
            Op::Purge { upto, forget_from } => {
                if let Some(from) = forget_from {
                    self.write_truncate(from, settled)?;
                }
                self.watermarks.purged = Some(upto);
                self.watermarks.start_index = Some(upto.index + 1);
            }
            Op::Vote(vote) => {
                self.supply
                    .with_space(&self.shared, || self.vote.save(&vote))?;
                self.watermarks.vote_sequence = self.vote.sequence();
            }
            Op::Nothing => {}
        }
        Ok(())
    }

    fn write_entry(&mut self, record: &Record, settled: &mut Settled) -> io::Result<()> {
        let has_gap = self.active.as_ref().is_some_and(|active| {
            active
                .footer
                .next_index()
                .is_some_and(|next| next != record.index)
        });
        if has_gap {
            // A segment holds one run of indexes; after a purge beyond the end of the log a new run begins.
            self.roll(settled)?;
        }
        let active = self.make_space(RECORD_HEADER_BYTES + record.payload.len(), 1, settled)?;
        let (seed, epoch, end) = (active.segment.crc_seed, active.segment.epoch, active.end);
        let at = self.batch.push(seed, epoch, RecordKind::Entry, record);
        let entry = FooterEntry {
            index: record.index,
            term: record.term,
            offset: (end + at as u64) as u32,
            length: (RECORD_HEADER_BYTES + record.payload.len()) as u32,
        };
        let active = self
            .active
            .as_mut()
            .expect("make_space leaves an active segment");
        active.footer.entry(&entry);
        settled.changes.push(TableChange::Entry {
            index: entry.index,
            offset: entry.offset,
            length: entry.length,
        });
        self.watermarks.start_index = self.watermarks.start_index.or(Some(record.index));
        Ok(())
    }

    fn write_truncate(&mut self, from: u64, settled: &mut Settled) -> io::Result<()> {
        let active = self.make_space(RECORD_HEADER_BYTES, 0, settled)?;
        let (seed, epoch) = (active.segment.crc_seed, active.segment.epoch);
        let record = Record {
            group: 0,
            term: 0,
            index: from,
            payload: bytes::Bytes::new(),
        };
        self.batch.push(seed, epoch, RecordKind::Truncate, &record);
        let active = self
            .active
            .as_mut()
            .expect("make_space leaves an active segment");
        active.footer.truncate(from);
        settled.changes.push(TableChange::Truncate { from });
        if self.watermarks.purged.is_none()
            && self
                .watermarks
                .start_index
                .is_some_and(|start| start >= from)
        {
            self.watermarks.start_index = None;
        }
        Ok(())
    }

    /// Makes sure that the active segment has space for this addition to the batch, and rolls over if not.
    fn make_space(
        &mut self,
        record_bytes: usize,
        entries: usize,
        settled: &mut Settled,
    ) -> io::Result<&Active> {
        let body_bytes = self.batch.body_bytes() + record_bytes as u64;
        match &self.active {
            None => self.activate(settled)?,
            Some(active) if !active.fits(body_bytes, entries) => self.roll(settled)?,
            Some(_) => {}
        }
        Ok(self
            .active
            .as_ref()
            .expect("a segment has just been activated"))
    }

    /// Completes the active segment by writing its footer, and switches to the next segment.
    fn roll(&mut self, settled: &mut Settled) -> io::Result<()> {
        if !self.batch.is_empty() {
            self.flush(BatchKind::Data)?;
        }
        if let Some(active) = &self.active {
            let footer = Record {
                group: 0,
                term: 0,
                index: active.footer.first_index,
                payload: active.footer.encode(),
            };
            let (seed, epoch, seal_at) =
                (active.segment.crc_seed, active.segment.epoch, active.end);
            self.batch.push(seed, epoch, RecordKind::Footer, &footer);
            self.flush(BatchKind::Seal)?;
            // Synced before the next segment is written, so that a batch there proves this segment complete.
            self.sync()?;
            self.write_trailer(seal_at)?;
            settled.changes.push(TableChange::Seal);
        }
        self.activate(settled)
    }

    /// Writes the trailer, which points to the seal. The seal must be synced first, because a start trusts a segment that has a
    /// trailer. The trailer needs no sync: without it, a start scans the segment.
    fn write_trailer(&self, seal_at: u64) -> io::Result<()> {
        let Some(active) = &self.active else {
            return Ok(());
        };
        let segment = &active.segment;
        let at = segment.bytes - TRAILER_BYTES;
        debug_assert!(
            active.end <= at,
            "every batch leaves space for what completes the segment"
        );
        let trailer = footer::encode_trailer(segment.crc_seed, segment.epoch, seal_at);
        self.shared.counts.note_write(TRAILER_BYTES);
        self.supply
            .with_space(&self.shared, || segment.file.write_at(&trailer, at))
    }

    fn activate(&mut self, settled: &mut Settled) -> io::Result<()> {
        if let Some(complete) = &self.active {
            self.rewriter.pass(&complete.segment.file, u64::MAX);
        }
        let segment = self.supply.take(&self.shared, self.sizes.end_segment())?;
        self.shared.counts.note_segment();
        settled.changes.push(TableChange::Segment(segment.clone()));
        self.active = Some(Active {
            segment,
            end: DATA_START,
            footer: Footer::new(self.sequence),
        });
        Ok(())
    }

    /// Writes the batch; it is durable after [`Self::sync`].
    fn flush(&mut self, kind: BatchKind) -> io::Result<()> {
        self.write_batch(kind, |file, bytes, at| file.write_at(bytes, at))
    }

    /// Writes the batch durably. No earlier write to the segment may still be unsynced.
    fn flush_durable(&mut self, kind: BatchKind) -> io::Result<()> {
        let start = Instant::now();
        self.write_batch(kind, |file, bytes, at| file.write_durable(bytes, at))?;
        self.note_synced(start);
        Ok(())
    }

    fn write_batch(
        &mut self,
        kind: BatchKind,
        write: impl Fn(&dyn DiskFile, &[u8], u64) -> io::Result<()>,
    ) -> io::Result<()> {
        let active = self
            .active
            .as_mut()
            .expect("a batch is only built for an active segment");
        let header = BatchHeader {
            kind,
            body_bytes: 0,
            position: Position {
                epoch: active.segment.epoch,
                offset: active.end,
            },
            sequence: self.sequence,
            mark: self.synced,
            record_count: 0,
            watermarks: self.watermarks,
        };
        let bytes = format::batch_bytes(self.batch.body_bytes());
        self.batch
            .finish(active.segment.crc_seed, header, |bytes| {
                let once = || write(&*active.segment.file, bytes, active.end);
                self.supply.with_space(&self.shared, once)
            })?;
        active.end += bytes;
        self.sizes.note(bytes);
        self.supply.keep_up_with(active.end);
        self.sequence += 1;
        self.shared.counts.note_write(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if let Some(active) = &self.active {
            let start = Instant::now();
            active.segment.file.sync_data()?;
            self.note_synced(start);
        }
        Ok(())
    }

    fn note_synced(&mut self, start: Instant) {
        self.shared.counts.syncs.record_duration(start.elapsed());
        self.synced = self.active.as_ref().map_or(self.synced, |active| Position {
            epoch: active.segment.epoch,
            offset: active.end,
        });
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.supply.stop();
        self.shared.abandon();
    }
}

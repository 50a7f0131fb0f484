//! Rewrites the space that the log will use next with its current bytes, so that the file has its own, initialized blocks there.
//!
//! * Blocks that are **shared** with a file system snapshot or a copy are unshared, as long as the disk has space.
//! * Blocks that are only **reserved** (preallocated) are filled with zeros, once the batches are small (see `batch_sizes`).
//!
//! The log's writer does this itself, one piece between two batches, so there are no concurrent writes to these files.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::batch_sizes::BatchSizes;
use super::shared::Shared;
use crate::disk::{DURABLE_BYTES, DiskFile, is_full, read_up_to};

/// How often the files are checked.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The block size of the file system, which is the unit in which files share space.
const BLOCK_BYTES: u64 = 4096;
/// The free disk space that rewriting must leave for checkpoints and log entries.
const LEFT_FREE_BYTES: u64 = 32 << 20;

/// Rewrites the shared or reserved blocks ahead of the log, piece by piece.
#[derive(Default)]
pub(super) struct Rewriter {
    looked_at: Option<Instant>,
    /// The shared ranges that still have to be rewritten, the most urgent first.
    shared: VecDeque<Piece>,
    reserved: VecDeque<Piece>,
}

type Piece = (Arc<dyn DiskFile>, Range<u64>);

fn pieces(file: &Arc<dyn DiskFile>, ranges: Vec<Range<u64>>) -> impl Iterator<Item = Piece> {
    ranges.into_iter().flat_map(move |range| {
        let starts = range.clone().step_by(DURABLE_BYTES);
        starts.map(move |start| {
            let end = range.end.min(start + DURABLE_BYTES as u64);
            (Arc::clone(file), start..end)
        })
    })
}

impl Rewriter {
    /// How long the log's writer may sleep: zero while there are blocks to rewrite.
    pub(super) fn pause(&self, sizes: &BatchSizes) -> Duration {
        match self.shared.is_empty() && (self.reserved.is_empty() || !sizes.are_small()) {
            true => LOOK_EVERY,
            false => Duration::ZERO,
        }
    }

    pub(super) fn is_time_to_look(&self) -> bool {
        self.looked_at.is_none_or(|at| at.elapsed() >= LOOK_EVERY)
    }

    /// Finds the shared and reserved blocks of `files`, given as (file, offset of its next write). Returns whether any are shared.
    pub(super) fn look(&mut self, files: &[(Arc<dyn DiskFile>, u64)], shared: &Shared) -> bool {
        self.forget();
        for (file, from) in files {
            let block = from - from % BLOCK_BYTES;
            self.shared.extend(pieces(file, file.shared_ranges(block)));
            let reserved = file.reserved_ranges(block);
            self.reserved.extend(pieces(file, reserved));
        }
        let lengths = self.shared.iter().map(|(_, piece)| piece.end - piece.start);
        let bytes = lengths.sum();
        self.looked_at = Some(Instant::now());
        let mut shortage = shared.shortage.lock();
        shortage.times_shared += u64::from(bytes > 0 && shortage.shared_bytes == 0);
        shortage.shared_bytes = bytes;
        bytes > 0
    }

    /// Drops the pending ranges of `file` before `offset`: the log has since written there, so they must not be rewritten.
    pub(super) fn pass(&mut self, file: &Arc<dyn DiskFile>, offset: u64) {
        let block = offset - offset % BLOCK_BYTES;
        for pieces in [&mut self.shared, &mut self.reserved] {
            pieces.retain_mut(|(of, piece)| {
                if Arc::ptr_eq(of, file) {
                    piece.start = piece.start.max(block);
                }
                piece.start < piece.end
            });
        }
    }

    /// Writes one piece. If there is no space, it is left for the next check.
    pub(super) fn write_piece(&mut self, shared: &Shared, sizes: &BatchSizes) -> io::Result<()> {
        let is_shared = !self.shared.is_empty();
        let next = match is_shared {
            true => self.shared.pop_front(),
            false if sizes.are_small() => self.reserved.pop_front(),
            false => None,
        };
        let Some((file, piece)) = next else {
            return Ok(());
        };
        if matches!(shared.disk.free_bytes(), Ok(Some(free)) if free < LEFT_FREE_BYTES) {
            self.forget();
            return Ok(());
        }
        let length = piece.end - piece.start;
        let bytes = read_up_to(&*file, piece.start, length as usize)?;
        match file.write_durable(&bytes, piece.start) {
            Ok(()) if is_shared => shared.shortage.lock().shared_bytes -= length,
            Ok(()) => {}
            Err(error) if is_full(&error) => self.forget(),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn forget(&mut self) {
        self.shared.clear();
        self.reserved.clear();
    }
}

//! Rewrites the space ahead of the log with the same bytes, wherever the file does not have written blocks of its own.
//!
//! * Blocks that a snapshot or a copy has come to **share** become the file's own again, while the disk has space.
//! * Blocks that are only **reserved** are filled with zeros, once the batches are small (see `batch_sizes`).
//!
//! The writer does that itself, a piece between two batches, so nobody else writes to these files meanwhile.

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
/// File systems share whole blocks.
const BLOCK_BYTES: u64 = 4096;
/// The last space of a disk is left to checkpoints, and to the entries themselves.
const LEFT_FREE_BYTES: u64 = 32 << 20;

/// Rewrites the shared or reserved blocks ahead of the log, piece by piece.
#[derive(Default)]
pub(super) struct Rewriter {
    looked_at: Option<Instant>,
    /// What is still to be written, the most urgent first.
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
    /// How long the writer may rest.
    pub(super) fn pause(&self, sizes: &BatchSizes) -> Duration {
        match self.shared.is_empty() && (self.reserved.is_empty() || !sizes.are_small()) {
            true => LOOK_EVERY,
            false => Duration::ZERO,
        }
    }

    pub(super) fn is_time_to_look(&self) -> bool {
        self.looked_at.is_none_or(|at| at.elapsed() >= LOOK_EVERY)
    }

    /// Looks at files, each from the offset on at which it will be written. Returns whether anything is shared.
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

    /// Forgets the pieces of a file that lie before an offset: the log has written there since, and that is not touched again.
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

//! Takes back the space that was written ahead, after a snapshot or a copy has come to share it.
//!
//! What is shared is written once more as it is, while the disk has space. The writer does that itself, a piece between two
//! batches, so nobody else writes to these files meanwhile.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::shared::Shared;
use crate::disk::{DURABLE_BYTES, DiskFile, is_full, read_up_to};

/// The files are looked at so often.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// File systems share whole blocks.
const BLOCK_BYTES: u64 = 4096;
/// The last space of a disk is left to checkpoints, and to the entries themselves.
const LEFT_FREE_BYTES: u64 = 32 << 20;

/// See the module.
#[derive(Default)]
pub(super) struct Unsharer {
    looked_at: Option<Instant>,
    /// What is still to be written, the most urgent first.
    pieces: VecDeque<(Arc<dyn DiskFile>, Range<u64>)>,
}

impl Unsharer {
    /// How long the writer may rest.
    pub(super) fn pause(&self) -> Duration {
        match self.pieces.is_empty() {
            true => LOOK_EVERY,
            false => Duration::ZERO,
        }
    }

    pub(super) fn is_time_to_look(&self) -> bool {
        self.looked_at.is_none_or(|at| at.elapsed() >= LOOK_EVERY)
    }

    /// Looks at files, each from the offset on at which it will be written. Returns whether anything is shared.
    pub(super) fn look(&mut self, files: &[(Arc<dyn DiskFile>, u64)], shared: &Shared) -> bool {
        self.pieces.clear();
        let mut bytes = 0;
        for (file, from) in files {
            for range in file.shared_ranges(from - from % BLOCK_BYTES) {
                for start in range.clone().step_by(DURABLE_BYTES) {
                    let end = range.end.min(start + DURABLE_BYTES as u64);
                    self.pieces.push_back((Arc::clone(file), start..end));
                    bytes += end - start;
                }
            }
        }
        self.looked_at = Some(Instant::now());
        let mut wants = shared.wants.lock();
        wants.times_shared += u64::from(bytes > 0 && wants.shared_bytes == 0);
        wants.shared_bytes = bytes;
        bytes > 0
    }

    /// Forgets the pieces of a file that lie before an offset: the log has written there since, and that is not touched again.
    pub(super) fn pass(&mut self, file: &Arc<dyn DiskFile>, offset: u64) {
        let block = offset - offset % BLOCK_BYTES;
        self.pieces.retain_mut(|(of, piece)| {
            if Arc::ptr_eq(of, file) {
                piece.start = piece.start.max(block);
            }
            piece.start < piece.end
        });
    }

    /// Writes one piece. What finds no space is left to the next look.
    pub(super) fn write_piece(&mut self, shared: &Shared) -> io::Result<()> {
        let Some((file, piece)) = self.pieces.pop_front() else {
            return Ok(());
        };
        if matches!(shared.disk.free_bytes(), Ok(Some(free)) if free < LEFT_FREE_BYTES) {
            self.pieces.clear();
            return Ok(());
        }
        let length = piece.end - piece.start;
        let bytes = read_up_to(&*file, piece.start, length as usize)?;
        match file.write_durable(&bytes, piece.start) {
            Ok(()) => shared.wants.lock().shared_bytes -= length,
            Err(error) if is_full(&error) => self.pieces.clear(),
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

//! Tracks whether the log's batches are large or small, which decides whether segments are filled with zeros in advance.
//!
//! Overwriting zeros makes the sync of a small batch fast, since the file system has nothing to record in its journal. For large
//! batches, the zeros would double the bytes written, and gain little.

use crate::disk::DURABLE_BYTES;

/// The largest batch that counts as small. Larger batches are written through the page cache.
const SMALL_BYTES: u64 = DURABLE_BYTES as u64;
/// After this many small batches in a row, more of them are expected.
const SMALL_IN_A_ROW: u32 = 16;

/// Tracks whether the log's recent batches were large or small.
#[derive(Default)]
pub(super) struct BatchSizes {
    /// The number of batches in the active segment; `bytes` is their total size.
    count: u64,
    bytes: u64,
    /// How many more small batches are needed to reach [`SMALL_IN_A_ROW`].
    small_missing: u32,
}

impl BatchSizes {
    pub(super) fn note(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes += bytes;
        self.small_missing = match bytes <= SMALL_BYTES {
            true => self.small_missing.saturating_sub(1),
            false => SMALL_IN_A_ROW,
        };
    }

    /// Records that the log has been idle for a while, after which small batches are expected.
    pub(super) fn note_rest(&mut self) {
        self.small_missing = 0;
    }

    /// Whether the next batches are expected to be small.
    pub(super) fn are_small(&self) -> bool {
        self.small_missing == 0
    }

    /// Begins the count for a new segment. Returns whether the batches of the last one were large on average.
    pub(super) fn end_segment(&mut self) -> bool {
        let mean = self.bytes.checked_div(self.count).unwrap_or(0);
        (self.count, self.bytes) = (0, 0);
        mean > SMALL_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_large_batch_among_small_ones_makes_no_segment_of_large_ones() {
        let mut sizes = BatchSizes::default();
        assert!(!sizes.end_segment());
        (0..100).for_each(|_| sizes.note(1_024));
        sizes.note(8 * SMALL_BYTES);
        assert!(!sizes.end_segment());
        sizes.note(1_024);
        sizes.note(8 * SMALL_BYTES);
        assert!(sizes.end_segment());
    }

    #[test]
    fn small_batches_are_expected_after_a_row_of_them_or_a_rest() {
        let mut sizes = BatchSizes::default();
        sizes.note(8 * SMALL_BYTES);
        (1..SMALL_IN_A_ROW).for_each(|_| sizes.note(SMALL_BYTES));
        assert!(!sizes.are_small());
        sizes.note(SMALL_BYTES);
        assert!(sizes.are_small());
        sizes.note(SMALL_BYTES + 1);
        assert!(!sizes.are_small());
        sizes.note_rest();
        assert!(sizes.are_small());
    }
}

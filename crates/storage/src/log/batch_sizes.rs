//! Whether the log's batches are large or small. That decides whether zeros are written ahead of them.
//!
//! Zeros make the sync of a small batch quick, since the file system then has nothing to note in its journal. For large batches
//! they would double what is written, and gain little.

use crate::disk::DURABLE_BYTES;

/// Larger batches are written through the page cache.
const SMALL_BYTES: u64 = DURABLE_BYTES as u64;
/// After this many small batches in a row, more of them are expected.
const SMALL_IN_A_ROW: u32 = 16;

/// Tracks whether the log's recent batches were large or small.
#[derive(Default)]
pub(super) struct BatchSizes {
    /// The batches of the active segment, and their bytes.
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

    /// Nothing was written for a while.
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

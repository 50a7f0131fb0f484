//! A byte buffer that is aligned for direct I/O.

use std::ops::{Deref, DerefMut};

/// The memory alignment of a direct write, which is enough for any disk.
pub(super) const MEMORY_ALIGN: usize = 4096;

/// A growable byte buffer that begins at a multiple of [`MEMORY_ALIGN`].
#[derive(Default)]
pub(crate) struct AlignedBytes {
    /// Alignment padding, followed by the data. The `Vec` must never reallocate by itself, since that would break the alignment.
    memory: Vec<u8>,
    padding: usize,
}

impl AlignedBytes {
    /// Adds bytes at the end.
    pub(crate) fn extend_from_slice(&mut self, bytes: &[u8]) {
        self.make_room(self.len() + bytes.len());
        self.memory.extend_from_slice(bytes);
    }

    /// Cuts the end off, or adds zeros.
    pub(crate) fn resize(&mut self, length: usize) {
        self.make_room(length);
        self.memory.resize(self.padding + length, 0);
    }

    fn make_room(&mut self, length: usize) {
        if self.padding + length <= self.memory.capacity() {
            return;
        }
        let mut memory = Vec::<u8>::with_capacity(length.max(2 * self.len()) + MEMORY_ALIGN);
        let padding = memory.as_ptr().addr().wrapping_neg() % MEMORY_ALIGN;
        memory.resize(padding, 0);
        memory.extend_from_slice(self);
        *self = Self { memory, padding };
    }
}

impl Deref for AlignedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.memory[self.padding..]
    }
}

impl DerefMut for AlignedBytes {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.padding..]
    }
}

/// Whether these bytes are aligned for a direct write.
pub(super) fn is_aligned(bytes: &[u8]) -> bool {
    bytes.as_ptr().addr().is_multiple_of(MEMORY_ALIGN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_stay_whole_and_aligned_while_they_grow() {
        let (mut aligned, mut expected) = (AlignedBytes::default(), Vec::new());
        for (value, length) in (1_u8..).zip([1, 100, 4_000, 5_000, 3, 300_000]) {
            aligned.extend_from_slice(&vec![value; length]);
            expected.extend(vec![value; length]);
            assert!(is_aligned(&aligned) && *aligned == *expected, "{length}");
        }
        aligned.resize(1);
        aligned.resize(3);
        assert_eq!(*aligned, [1, 0, 0]);
        assert!(is_aligned(&aligned));
    }
}

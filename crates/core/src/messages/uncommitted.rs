//! Where the transactions begin that hold a stream's readers back. [`crate::command::InitTransactional`] has the rules.
//!
//! This is an index of the transactions' own rows, and is not stored.

use alloc::collections::BTreeSet;

use super::Messages;
use crate::collections::on_demand::Empty;
use crate::data::id::Offset;
use crate::data::transactional::Written;

/// The first record of each such transaction in each of its partitions.
#[derive(Default)]
pub(crate) struct Uncommitted {
    in_stream: BTreeSet<Offset>,
    in_partitions: BTreeSet<(u32, u64)>,
}

impl Empty for Uncommitted {
    const EMPTY: &'static Self = &Self {
        in_stream: BTreeSet::new(),
        in_partitions: BTreeSet::new(),
    };
}

impl Messages {
    /// Where the messages end that groups and readers may get.
    #[inline]
    pub(crate) fn readable_end(&self) -> Offset {
        let stream = self.stream.as_deref();
        let first = stream.and_then(|stream| stream.uncommitted.in_stream.first());
        first.copied().unwrap_or(self.next_offset)
    }

    /// The offset of a partition's first record whose transaction has not ended.
    pub(super) fn first_uncommitted(&self, partition: u32) -> Option<u64> {
        let all = &self.stream.as_deref()?.uncommitted.in_partitions;
        let (_, first) = all.range((partition, 0)..=(partition, u64::MAX)).next()?;
        Some(*first)
    }

    /// How many messages are behind the readable end.
    pub(crate) fn held_back(&self) -> u64 {
        self.next_offset.0 - self.readable_end().0 - self.gaps().held_back
    }

    /// How many aborted records the readable end has ever passed.
    #[inline]
    pub(crate) fn aborted_readable(&self) -> u64 {
        let stream = self.stream.as_deref();
        stream.map_or(0, |stream| stream.aborted - stream.gaps.held_back)
    }

    /// Stops readers at the records that a transaction is writing to a partition.
    pub(crate) fn hold_back(&mut self, partition: u32, written: Written) {
        if let Some(stream) = self.stream.as_deref_mut() {
            let all = &mut *stream.uncommitted;
            all.in_stream.insert(written.stream_offset);
            all.in_partitions.insert((partition, written.first));
        }
    }

    /// Undoes `hold_back`.
    pub(crate) fn let_through(&mut self, partition: u32, written: Written) {
        let before = self.readable_end();
        if let Some(stream) = self.stream.as_deref_mut() {
            let all = &mut *stream.uncommitted;
            all.in_stream.remove(&written.stream_offset);
            all.in_partitions.remove(&(partition, written.first));
        }
        let after = self.readable_end();
        let stream = self.stream.as_deref_mut();
        if let Some(gaps) = stream.and_then(|stream| stream.gaps.existing_mut()) {
            gaps.held_back -= gaps.spans.len_in(before, after);
        }
    }
}

//! The messages of new entries, kept decoded for their readers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use ticketrail_raft::AppliedEntry;

use super::Entry;
use crate::runtime::lock;

/// The maximum number of cached entries.
const ENTRIES_MAX: usize = 4 * 1_024;

/// A cache of decoded new entries. The entry that was added first is evicted first.
pub(crate) struct RecentEntries<K = u64> {
    kept: Mutex<Kept<K>>,
    bytes_max: usize,
}

#[derive(Default)]
struct Kept<K> {
    entries: BTreeMap<K, Entry>,
    order: VecDeque<K>,
    bytes: usize,
}

impl RecentEntries {
    /// Keeps the messages that were decoded to apply an entry, so that its deliveries need not decode it again.
    pub(crate) fn keep_applied(&self, applied: &mut AppliedEntry<'_>) {
        let entry = Entry {
            messages: Arc::new(std::mem::take(&mut applied.bodies)),
            is_cold: false,
            batch_place: None,
            is_partial: false,
            bytes: applied.payload.len(),
        };
        self.keep(applied.index, entry);
    }
}

impl<K: Copy + Ord + Default> RecentEntries<K> {
    /// Creates a cache of at most `bytes_max` bytes, or of one larger entry.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            kept: Mutex::default(),
            bytes_max,
        }
    }

    pub(crate) fn get(&self, index: K) -> Option<Entry> {
        lock(&self.kept).entries.get(&index).cloned()
    }

    pub(super) fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub(super) fn keep(&self, index: K, entry: Entry) {
        let (mut kept, bytes) = (lock(&self.kept), memory_of(&entry));
        if kept.entries.insert(index, entry).is_some() {
            return;
        }
        kept.bytes += bytes;
        kept.order.push_back(index);
        while kept.order.len() > ENTRIES_MAX || kept.bytes > self.bytes_max && kept.order.len() > 1
        {
            let Some(oldest) = kept.order.pop_front() else {
                return;
            };
            if let Some(evicted) = kept.entries.remove(&oldest) {
                kept.bytes -= memory_of(&evicted);
            }
        }
    }
}

fn memory_of(entry: &Entry) -> usize {
    entry.bytes + entry.messages.index_bytes()
}

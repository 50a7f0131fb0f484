//! Caches the newest log entries, so that they can be read before they are on disk, and without disk I/O afterwards.

use std::collections::VecDeque;

use super::Record;

/// A run of consecutive entries that ends with the log's last one.
#[derive(Default)]
pub(crate) struct Cache {
    records: VecDeque<Cached>,
    bytes: usize,
    bytes_max: usize,
}

struct Cached {
    record: Record,
    /// The sequence number of the append that added this entry. The index is not unique: it can be appended again after a truncation.
    append: u64,
}

impl Cache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            ..Self::default()
        }
    }

    pub(crate) fn push(&mut self, record: Record, append: u64) {
        if self
            .records
            .back()
            .is_some_and(|last| last.record.index + 1 != record.index)
        {
            self.clear();
        }
        self.bytes += cost(&record);
        self.records.push_back(Cached { record, append });
    }

    pub(crate) fn truncate(&mut self, from: u64) {
        while self
            .records
            .back()
            .is_some_and(|last| last.record.index >= from)
        {
            if let Some(last) = self.records.pop_back() {
                self.bytes -= cost(&last.record);
            }
        }
    }

    /// Forgets the oldest entries beyond the budget, but never one whose append is not durable yet.
    pub(crate) fn evict(&mut self, durable_append: u64) {
        let bytes_max = self.bytes_max;
        self.evict_while(|first, bytes| bytes > bytes_max && first.append <= durable_append);
    }

    /// Forgets the entries before the index `end`.
    pub(crate) fn evict_before(&mut self, end: u64) {
        self.evict_while(|first, _| first.record.index < end);
    }

    /// `is_due` gets the oldest entry and the cache's size.
    fn evict_while(&mut self, is_due: impl Fn(&Cached, usize) -> bool) {
        while let Some(first) = self.records.front().filter(|it| is_due(it, self.bytes)) {
            self.bytes -= cost(&first.record);
            self.records.pop_front();
        }
        // Shrink the buffer after a burst, so that it does not keep a large allocation forever.
        if self.records.capacity() > 1024 && self.records.len() < self.records.capacity() / 8 {
            self.records.shrink_to(self.records.len() * 2);
        }
    }

    pub(crate) fn clear(&mut self) {
        self.records.clear();
        self.bytes = 0;
    }

    pub(crate) fn get(&self, index: u64) -> Option<&Record> {
        let first = self.records.front()?.record.index;
        let at = usize::try_from(index.checked_sub(first)?).ok()?;
        self.records.get(at).map(|cached| &cached.record)
    }

    pub(crate) fn first_index(&self) -> Option<u64> {
        Some(self.records.front()?.record.index)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

fn cost(record: &Record) -> usize {
    record.payload.len() + size_of::<Cached>()
}

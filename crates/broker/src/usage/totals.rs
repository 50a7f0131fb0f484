//! The counters of messages and transactions, since the start of the process.

use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_proto::error::Reason;

use super::full_queues::FullQueues;

/// A count that only grows.
#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

/// The messages of one protocol's clients.
#[derive(Debug, Default)]
pub struct MessageCounts {
    pub(crate) stored: Counter,
    pub(crate) refused: Counter,
    pub(crate) delivered: Counter,
}

/// The refusals and transactions of all clients of a node.
#[derive(Debug)]
pub struct Totals {
    /// The messages that a full queue or quota refused.
    pub full_queues: FullQueues,
    pub(crate) committed: Counter,
    pub(crate) duplicate: Counter,
    pub(crate) refused: Counter,
    pub(crate) failed: Counter,
    /// In the order of [`Reason::ALL`].
    streamed_refusals: [Counter; Reason::ALL.len()],
}

impl Counter {
    pub(crate) fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl MessageCounts {
    /// Each result with its count.
    pub fn each(&self) -> [(&'static str, u64); 3] {
        [
            ("stored", self.stored.get()),
            ("refused", self.refused.get()),
            ("delivered", self.delivered.get()),
        ]
    }
}

impl Default for Totals {
    fn default() -> Self {
        Self {
            full_queues: FullQueues::default(),
            committed: Counter::default(),
            duplicate: Counter::default(),
            refused: Counter::default(),
            failed: Counter::default(),
            streamed_refusals: std::array::from_fn(|_| Counter::default()),
        }
    }
}

impl Totals {
    /// The transactions by their result.
    pub fn transactions(&self) -> [(&'static str, u64); 4] {
        [
            ("committed", self.committed.get()),
            ("duplicate", self.duplicate.get()),
            ("refused", self.refused.get()),
            ("failed", self.failed.get()),
        ]
    }

    /// The messages that open publishers have refused for this reason. No call ends with their refusal, so none counts it.
    pub fn streamed_refusals(&self, reason: Reason) -> u64 {
        self.streamed_refusals[reason as usize].get()
    }

    pub(crate) fn count_streamed_refusal(&self, reason: Reason, messages: u64) {
        self.streamed_refusals[reason as usize].add(messages);
    }
}

//! Counts of the failures from which a producer recovers without its user noticing.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tonic::Code;

use crate::error::Error;

/// The failures from which a producer recovered by resending. It counts occurrences, not messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Setbacks {
    /// The cluster was overloaded, and said when to retry (`RESOURCE_EXHAUSTED`).
    pub refused_for_load: u64,
    /// How often the producer had to wait for space in a full queue (`QUEUE_FULL`, `TOO_MANY_KEYS`,
    /// `TOO_MANY_DEDUPLICATION_IDS`).
    pub queue_full: u64,
    /// The node told the stream to pause, until it can take messages again.
    pub told_to_pause: u64,
    /// How often a stream broke, could not be opened, or reached a node that had no leader.
    pub retried: u64,
}

/// The counters behind `Setbacks`, which the driver updates.
#[derive(Debug, Default)]
pub(super) struct Counters {
    refused_for_load: AtomicU64,
    queue_full: AtomicU64,
    told_to_pause: AtomicU64,
    retried: AtomicU64,
}

impl Counters {
    pub(super) fn now(&self) -> Setbacks {
        Setbacks {
            refused_for_load: self.refused_for_load.load(Relaxed),
            queue_full: self.queue_full.load(Relaxed),
            told_to_pause: self.told_to_pause.load(Relaxed),
            retried: self.retried.load(Relaxed),
        }
    }

    /// Counts an error that leads to a resend.
    pub(super) fn note(&self, error: &Error) {
        let counter = match error.code() {
            _ if error.waits_for_room() => &self.queue_full,
            Code::ResourceExhausted => &self.refused_for_load,
            _ => &self.retried,
        };
        counter.fetch_add(1, Relaxed);
    }

    pub(super) fn told_to_pause(&self) {
        self.told_to_pause.fetch_add(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn why_a_producer_waited_is_told() {
        let counters = Counters::default();
        counters.note(&Error::new(Code::ResourceExhausted, "OVERLOADED", ""));
        counters.note(&Error::new(Code::Unavailable, "NO_LEADER", ""));
        counters.note(&Error::new(Code::ResourceExhausted, "QUEUE_FULL", ""));
        counters.note(&Error::new(Code::ResourceExhausted, "OVERLOADED", ""));
        counters.told_to_pause();
        let expected = Setbacks {
            refused_for_load: 2,
            queue_full: 1,
            told_to_pause: 1,
            retried: 1,
        };
        assert_eq!(counters.now(), expected);
    }
}

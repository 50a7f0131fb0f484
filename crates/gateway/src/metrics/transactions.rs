//! The transactions that this node answered, counted by their result.

use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_broker::Transacted;
use ticketrail_proto::error::Problem;

/// The number of transactions that this node answered, by result.
#[derive(Debug, Default)]
pub struct TransactionCounts {
    committed: AtomicU64,
    duplicate: AtomicU64,
    refused: AtomicU64,
    failed: AtomicU64,
}

impl TransactionCounts {
    /// Counts the broker's answer to a transaction.
    pub fn count(&self, answer: Result<&Transacted, &Problem>) {
        let count = match answer {
            Ok(transacted) if transacted.is_refused() => &self.refused,
            Ok(transacted) if transacted.duplicate => &self.duplicate,
            Ok(_) => &self.committed,
            Err(_) => &self.failed,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }

    /// Each result with its count.
    pub fn each(&self) -> [(&'static str, u64); 4] {
        [
            ("committed", &self.committed),
            ("duplicate", &self.duplicate),
            ("refused", &self.refused),
            ("failed", &self.failed),
        ]
        .map(|(result, count)| (result, count.load(Ordering::Relaxed)))
    }
}

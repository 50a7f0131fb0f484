//! The transactions that this node answered, counted by their result.

use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_broker::Transacted;
use ticketrail_proto::error::Problem;

use super::names;
use super::text::Text;

/// The number of transactions that this node answered, by result.
#[derive(Debug, Default)]
pub(crate) struct TransactionCounts {
    committed: AtomicU64,
    duplicate: AtomicU64,
    refused: AtomicU64,
    failed: AtomicU64,
}

impl TransactionCounts {
    /// Counts the broker's answer to a transaction.
    pub(crate) fn count(&self, answer: Result<&Transacted, &Problem>) {
        let count = match answer {
            Ok(transacted) if transacted.is_refused() => &self.refused,
            Ok(transacted) if transacted.duplicate => &self.duplicate,
            Ok(_) => &self.committed,
            Err(_) => &self.failed,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn write(&self, text: &mut Text) {
        text.begin(&names::TRANSACTIONS);
        for (result, count) in [
            ("committed", &self.committed),
            ("duplicate", &self.duplicate),
            ("refused", &self.refused),
            ("failed", &self.failed),
        ] {
            text.sample(
                &names::TRANSACTIONS,
                &[result],
                count.load(Ordering::Relaxed),
            );
        }
    }
}

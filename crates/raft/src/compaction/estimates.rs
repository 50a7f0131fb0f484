//! Corrects the estimate of how much of a body segment is live.
//!
//! The state knows only the average size of a publish's messages. A dead letter can be far larger, for example if it came from a compressed
//! record batch. A segment of such messages looks empty even when it has just been written, and would be rewritten for ever.

use std::collections::BTreeMap;

use ticketrail_storage::Log;

/// It is not stored, so each such segment is rewritten once more after a restart.
#[derive(Default)]
pub(super) struct Estimates {
    /// For each body segment, the factor by which the job that wrote it moved more than was estimated.
    factors: BTreeMap<u64, u64>,
    /// The estimate for the current job.
    expected_bytes: u64,
}

impl Estimates {
    pub(super) fn job_begins(&mut self, log: &Log, expected_bytes: u64) {
        self.note_new_segments(log, 1);
        self.expected_bytes = expected_bytes;
    }

    pub(super) fn job_ends(&mut self, log: &Log, moved_bytes: u64) {
        self.note_new_segments(log, (moved_bytes / self.expected_bytes.max(1)).max(1));
    }

    pub(super) fn factor(&self, segment: u64) -> u64 {
        self.factors.get(&segment).copied().unwrap_or(1)
    }

    fn note_new_segments(&mut self, log: &Log, factor: u64) {
        let ids = log.body_segments().into_iter().map(|segment| segment.id);
        self.factors = ids
            .map(|id| (id, self.factors.get(&id).copied().unwrap_or(factor)))
            .collect();
    }
}

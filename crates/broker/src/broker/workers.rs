//! Who works on queues. `consuming/workers` does the work.
//!
//! To list workers, a protocol gets a report from each node, its own included, and has them merged.

use ticketrail_core::QueueId;

use super::Broker;
use crate::consuming::workers::{QueueWorkers, WorkerCounts, WorkerQuery, WorkerReport};

impl Broker {
    /// The workers that this node serves. Asks nobody, and needs no leader.
    pub async fn report_workers(&self, query: &WorkerQuery) -> WorkerReport {
        self.parts.deliverer.report_workers(query).await
    }

    /// Merges the reports that nodes made for `query`. Hands the queues that have a worker or had one to `take`, the oldest queue first, until
    /// that refuses one. Returns whether these were all. The sessions of a node without a report are listed without names and counts.
    pub async fn merge_workers(
        &self,
        query: &WorkerQuery,
        reports: Vec<WorkerReport>,
        take: impl FnMut(QueueWorkers) -> bool,
    ) -> bool {
        let deliverer = &self.parts.deliverer;
        deliverer.merge_workers(query, reports, take).await
    }

    /// The workers of a queue on this node, in numbers. Cheap, and may be called while the state is held.
    #[must_use]
    pub fn worker_counts(&self, queue: QueueId) -> WorkerCounts {
        self.parts.deliverer.roster().counts(queue)
    }
}

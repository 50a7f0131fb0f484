//! Who works on queues. `consuming/workers` does the work.
//!
//! To list workers, a protocol gets a report from each node, its own included, and has them merged.

use ticketrail_core::{QueueId, Right};

use super::Broker;
use super::on_behalf::OnBehalf;
use crate::access::On;
use crate::consuming::workers::{QueueWorkers, WorkerCounts, WorkerQuery, WorkerReport};

impl Broker {
    /// The workers that this node serves. Asks nobody, and needs no leader.
    pub async fn report_workers(&self, query: &WorkerQuery) -> WorkerReport {
        self.parts.deliverer.report_workers(query).await
    }

    /// The workers of a queue on this node, in numbers. Cheap, and may be called while the state is held.
    #[must_use]
    pub fn worker_counts(&self, queue: QueueId) -> WorkerCounts {
        self.parts.deliverer.roster().counts(queue)
    }
}

impl OnBehalf {
    /// Merges the reports that nodes made for `query`. Hands the queues that have a worker or had one, and that the caller may watch, to `take`,
    /// the oldest queue first, until that refuses one. Returns whether these were all. The sessions of a node without a report are listed
    /// without names and counts.
    pub async fn merge_workers(
        &self,
        query: &WorkerQuery,
        reports: Vec<WorkerReport>,
        mut take: impl FnMut(QueueWorkers) -> bool,
    ) -> bool {
        let take_watched = |workers: QueueWorkers| {
            let on = On::queue(&workers.namespace, &workers.name);
            !self.caller().may(Right::Watch, on) || take(workers)
        };
        let deliverer = &self.broker().parts.deliverer;
        deliverer.merge_workers(query, reports, take_watched).await
    }
}

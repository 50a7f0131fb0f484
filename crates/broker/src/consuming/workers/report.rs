//! Checks the roster of workers against the state, and builds reports from it. Both work in chunks, so entries can be applied in between.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::{Fence, QueueId, State};
use tokio::time::sleep;

use super::roster::{ROWS_PER_QUEUE, Roster};
use super::{ServedQueue, Worker, WorkerQuery, WorkerReport, WorkerScope};
use crate::consuming::Deliverer;
use crate::input::limits::ANSWER_BYTES_MAX;

/// How often the whole roster is checked.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// The pause between two locks of the state. The lock is not fair, so retaking it at once could starve the task that applies entries.
pub(super) const BETWEEN_PARTS: Duration = Duration::from_millis(1);
/// The approximate size of a worker in a report, excluding its texts.
const WORKER_BYTES: usize = 64;

/// Removes workers that have left from the roster, for as long as the node runs.
pub(crate) async fn keep_current(deliverer: Arc<Deliverer>) {
    loop {
        sleep(CHECK_EVERY).await;
        deliverer.check_holdings(&WorkerScope::All).await;
        let check = |state: &State, roster: &mut Roster, from| roster.check_queues(state, from);
        deliverer.in_parts(QueueId(0), check).await;
    }
}

impl Deliverer {
    /// Reports the workers that this node serves. The report is truncated after the queue that reaches `ANSWER_BYTES_MAX`.
    pub(crate) async fn report_workers(&self, query: &WorkerQuery) -> WorkerReport {
        self.check_holdings(&query.scope).await;
        let (first, last) = query.scope.ids();
        let (mut report, mut bytes) = (WorkerReport::default(), 0);
        let part = |state: &State, roster: &mut Roster, from| {
            report.known_since = roster.known_since();
            let mut rows = 0;
            for queue in roster.queues(from..=last) {
                if rows >= ROWS_PER_HOLD {
                    return Some(queue);
                }
                rows += ROWS_PER_QUEUE;
                let view = state.queue_by_id(queue);
                if !view.is_some_and(|view| query.scope.includes(view.namespace)) {
                    continue;
                }
                if bytes >= ANSWER_BYTES_MAX {
                    report.ends_before = Some(queue);
                    break;
                }
                let served = roster.served(queue, query.per_queue as usize);
                rows += served.workers.len();
                bytes += served.bytes();
                report.queues.insert(queue, served);
            }
            None
        };
        self.in_parts(first, part).await;
        report
    }

    /// Updates the roster for sessions and leases that have ended according to the state.
    async fn check_holdings(&self, scope: &WorkerScope) {
        let ((first, last), me) = (scope.ids(), self.log.hub.owner());
        let streams = |state: &State, roster: &mut Roster, from| {
            roster.check_streams(state, me, from..=(last, u64::MAX))
        };
        self.in_parts((first, 0), streams).await;
        let leases = |state: &State, roster: &mut Roster, from| {
            roster.check_leases(state, from..=(last, Fence(u64::MAX)))
        };
        self.in_parts((first, Fence(0)), leases).await;
    }

    /// Calls `part` repeatedly, starting with the key `from`. Each call returns the key to continue at, or `None` to stop.
    async fn in_parts<K>(
        &self,
        mut from: K,
        mut part: impl FnMut(&State, &mut Roster, K) -> Option<K>,
    ) {
        let replica = &self.log.replica;
        while let Some(next) = replica.with_state(|state| part(state, &mut self.roster(), from)) {
            from = next;
            sleep(BETWEEN_PARTS).await;
        }
    }
}

impl WorkerScope {
    /// The lowest and the highest queue id that this scope can include.
    pub(super) fn ids(&self) -> (QueueId, QueueId) {
        match self {
            Self::All | Self::Namespace(_) => (QueueId(0), QueueId(u64::MAX)),
            Self::Queue(id) => (*id, *id),
        }
    }

    /// Whether the scope includes a queue of this namespace whose id is within [`Self::ids`].
    pub(super) fn includes(&self, namespace: &str) -> bool {
        match self {
            Self::All | Self::Queue(_) => true,
            Self::Namespace(name) => name == namespace,
        }
    }
}

impl ServedQueue {
    fn bytes(&self) -> usize {
        let bytes = |worker: &Worker| {
            let names = worker.name.len() + worker.user.len();
            WORKER_BYTES + names + worker.program.len() + worker.protocol.len()
        };
        self.workers.iter().chain(&self.last).map(bytes).sum()
    }
}

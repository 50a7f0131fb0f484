//! Measures what new messages wait for on this node, while backlogs are read beside them. The broker paces the backlogs by it.

use ticketrail_broker::Strain;
use tokio::runtime::Handle;
use tokio::time::{Duration, Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use crate::host::scheduling::Scheduling;
use crate::limits;
use crate::node::SharedNode;

/// Counted since the start of the process.
struct Look {
    at: Instant,
    /// The mean of the runtime's threads.
    busy: Duration,
    syncs: u64,
    sync_ns: u64,
    /// Only while backlogs are paced: it takes a file for each thread.
    scheduling: Option<Scheduling>,
}

/// Measures until `stop`, unless an operator has set the rate.
pub(super) async fn measure_strain(node: SharedNode, stop: CancellationToken) {
    if !node.broker.admission().config().backlog_rate_grows {
        return;
    }
    let mut ticks = interval(limits::MEASURE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut before = Look::at(&node).await;
    while stop.run_until_cancelled(ticks.tick()).await.is_some() {
        let now = Look::at(&node).await;
        node.broker.strain_measured(now.since(&before));
        before = now;
    }
}

impl Look {
    async fn at(node: &SharedNode) -> Self {
        let scheduling = match node.broker.paces_backlogs() {
            true => tokio::task::spawn_blocking(Scheduling::now).await.ok(),
            false => None,
        };
        let runtime = Handle::current().metrics();
        let threads = (0..runtime.num_workers()).map(|k| runtime.worker_total_busy_duration(k));
        let syncs = node.broker.replica().log_syncs();
        Self {
            at: Instant::now(),
            busy: threads.sum::<Duration>() / runtime.num_workers() as u32,
            syncs: syncs.counts.iter().sum(),
            sync_ns: syncs.sum,
            scheduling,
        }
    }

    fn since(&self, before: &Self) -> Strain {
        let both = self.scheduling.as_ref().zip(before.scheduling.as_ref());
        let sync_ns = self.sync_ns.saturating_sub(before.sync_ns);
        let sync_ns = sync_ns.checked_div(self.syncs.saturating_sub(before.syncs));
        let busy = self.busy.saturating_sub(before.busy);
        Strain {
            busy: busy.div_duration_f64(self.at - before.at),
            wait_for_core: both.and_then(|(now, before)| now.mean_wait_since(before)),
            sync: sync_ns.map(Duration::from_nanos),
        }
    }
}

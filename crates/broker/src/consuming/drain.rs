//! Graceful shutdown: long polls return whatever is ready, and ended consumer connections are recorded in the log, so that the other nodes
//! need not wait to notice that this node has gone silent.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::Deliverer;

/// Tracks a graceful shutdown and the work that it must wait for.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    /// Whether the shutdown has begun. From then on, long polls do not wait for messages.
    begun: watch::Sender<bool>,
    /// The number of consumer detaches and lease releases that are still on their way to the log.
    detaching: watch::Sender<usize>,
}

impl Drain {
    /// Begins the shutdown: long polls return at once, with no messages if none are ready.
    pub(crate) fn begin(&self) {
        self.begun.send_replace(true);
    }

    /// Waits until the pending consumer detaches and releases of undelivered messages have reached the log.
    /// Returns `false` if `deadline` passes first.
    pub(crate) async fn end(&self, deadline: Instant) -> bool {
        let mut detaching = self.detaching.subscribe();
        let all = detaching.wait_for(|count| *count == 0);
        timeout_at(deadline, all).await.is_ok()
    }

    /// Whether the shutdown has begun.
    pub(crate) fn has_begun(&self) -> bool {
        *self.begun.borrow()
    }

    /// Resolves when the shutdown has begun.
    pub(crate) async fn begun(&self) {
        let mut begun = self.begun.subscribe();
        // The wait cannot fail, since `self` owns the sender.
        let _ = begun.wait_for(|begun| *begun).await;
    }
}

/// A guard that makes a shutdown wait while a detach or a release of leases is on its way to the log.
pub(crate) struct Detaching(Arc<Deliverer>);

impl Detaching {
    pub(crate) fn begin(deliverer: &Arc<Deliverer>) -> Self {
        deliverer.drain.detaching.send_modify(|count| *count += 1);
        Self(Arc::clone(deliverer))
    }

    pub(crate) fn deliverer(&self) -> &Deliverer {
        &self.0
    }
}

impl Drop for Detaching {
    fn drop(&mut self) {
        self.0.drain.detaching.send_modify(|count| *count -= 1);
    }
}

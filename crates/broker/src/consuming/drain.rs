//! The graceful shutdown of a node: long polls return with what is ready, and the log hears of
//! the connections that ended here, so that the others need not find out by this node's silence.

use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::Deliverer;

/// What a stop waits for.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    /// Nobody waits for messages any more.
    begun: watch::Sender<bool>,
    /// Ends of connections, and leases that no client has seen, on their way to the log.
    detaching: watch::Sender<usize>,
}

impl Drain {
    /// The node stops soon: long polls are answered at once, empty where nothing is ready.
    pub(crate) fn begin(&self) {
        self.begun.send_replace(true);
    }

    /// Waits until the log knows of all connections that ended here, and of what their clients have not seen; `false`: not by
    /// `deadline`.
    pub(crate) async fn end(&self, deadline: Instant) -> bool {
        let mut detaching = self.detaching.subscribe();
        let all = detaching.wait_for(|count| *count == 0);
        timeout_at(deadline, all).await.is_ok()
    }

    /// Whether the stop has begun.
    pub(crate) fn has_begun(&self) -> bool {
        *self.begun.borrow()
    }

    /// Resolves when the stop has begun.
    pub(crate) async fn begun(&self) {
        let mut begun = self.begun.subscribe();
        // The sender lives as long as this.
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

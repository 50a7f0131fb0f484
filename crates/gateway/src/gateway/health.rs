//! The health that a node reports on any protocol. The broker determines it; this module adds whether the node is stopping.

use std::time::Duration;

use ticketrail_broker::{Health, Unhealthy, has_quorum};
use ticketrail_raft::Replica;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Gateway;
use crate::limits;

/// The health of a node at its last check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// The node can answer calls.
    pub serving: bool,
    /// The node is well, so clients should be sent to it.
    pub ready: bool,
}

impl Gateway {
    /// Follows the health of this node until its stop begins.
    pub fn readiness(&self) -> watch::Receiver<Readiness> {
        self.readiness.subscribe()
    }

    /// Whether this node reaches a quorum. Unlike [`Self::health`], this ignores a stop, during which accepted calls still finish.
    pub fn reaches_quorum(&self) -> bool {
        self.readiness.borrow().serving || self.broker.health().serving
    }

    /// Monitors this node's health until it stops. Signals streams and calls once the quorum has been lost for `QUORUM_LOST_AFTER`.
    pub(crate) async fn watch_health(&self) {
        let mut leadership = self.broker.leadership();
        let mut look = tokio::time::interval(limits::HEALTH_LOOK);
        let mut last_quorum = Instant::now();
        loop {
            tokio::select! {
                changed = leadership.changed() => if changed.is_err() { break },
                _ = look.tick() => {}
                () = self.stopping.refuses() => break,
            }
            let health = self.broker.health();
            let ready = health.unhealthy.is_none();
            if health.serving {
                last_quorum = Instant::now();
            }
            self.quorum_loss
                .set(last_quorum.elapsed() >= limits::QUORUM_LOST_AFTER);
            let now = Readiness {
                serving: health.serving,
                ready,
            };
            self.readiness
                .send_if_modified(|known| std::mem::replace(known, now) != now);
        }
    }

    /// The current health of this node.
    pub fn health(&self) -> Health {
        match self.stopping.is_refusing() {
            true => Health {
                serving: false,
                unhealthy: Some(Unhealthy::Stops),
            },
            false => self.broker.health(),
        }
    }
}

/// Resolves when this node has known of no quorum for `time`.
pub(crate) async fn quorum_lost_for(replica: &Replica, time: Duration) {
    let mut look = tokio::time::interval(limits::HEALTH_LOOK);
    let mut last = Instant::now();
    while last.elapsed() < time {
        look.tick().await;
        if has_quorum(&replica.status()) {
            last = Instant::now();
        }
    }
}

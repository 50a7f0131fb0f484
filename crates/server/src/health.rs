//! The health that a node reports on any protocol. The broker determines it; this module adds whether the node is stopping.

use std::time::Duration;

use ticketrail_broker::{Health, Unwell, has_quorum};
use ticketrail_raft::Replica;
use tokio::time::Instant;

use crate::limits;
use crate::node::Node;

impl Node {
    /// The current health of this node.
    pub(crate) fn health(&self) -> Health {
        match self.stopping.is_refusing() {
            true => Health {
                serving: false,
                unwell: Some(Unwell::Stops),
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

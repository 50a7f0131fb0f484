//! What a node says of its own health, whoever asks and on whatever protocol. The broker decides it; a stop is known here.

use std::time::Duration;

use ticketrail_broker::{Health, Unwell, has_quorum};
use ticketrail_raft::Replica;
use tokio::time::Instant;

use crate::limits;
use crate::node::Node;

impl Node {
    /// How this node is.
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

/// Resolves when this node knew of no quorum for so long.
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

//! Which of tokio's two schedulers a node runs. They wake tasks in different orders, and by default the number of cores decides.

use std::env;

use super::NodeId;
use crate::seed;

/// The node's setting. In the environment of a test, it applies to all nodes.
pub const WORKER_THREADS_VARIABLE: &str = "TICKETRAIL_WORKER_THREADS";

/// The worker threads of a node: every second node has several, and the seed says which.
#[must_use]
pub fn worker_threads(id: NodeId) -> String {
    let by_seed = |_| {
        if (seed::quietly() ^ id) & 1 == 0 {
            "1"
        } else {
            "4"
        }
        .to_owned()
    };
    env::var(WORKER_THREADS_VARIABLE).unwrap_or_else(by_seed)
}

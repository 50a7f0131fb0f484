//! Warns when a worker's group loses messages to retention or a purge. Deliveries do not show such losses, so the group's counts are polled.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::streams::ConsumerGroup;

/// The time between two polls of the group, and so between two log lines.
const POLL_INTERVAL: Duration = Duration::from_secs(30);
const POLL_TIMEOUT: Duration = Duration::from_secs(10);

/// Polls `group` and logs its lost messages, until dropped. The first warning includes past losses, since most occur while no worker runs.
pub(super) async fn follow(group: ConsumerGroup) {
    let mut told = 0_u64;
    loop {
        // Ignore errors here: the consumer already reports outages and a deleted group.
        if let Ok(Ok(found)) = timeout(POLL_TIMEOUT, group.get()).await {
            let cut = found.stats.map_or(0, |stats| stats.cut);
            if cut > told {
                tracing::warn!(
                    queue = group.stream(),
                    group = group.name(),
                    since_created = cut,
                    since_last_warning = (told > 0).then(|| cut - told),
                    "the group has lost messages, which retention or a purge deleted before they were processed"
                );
                told = cut;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

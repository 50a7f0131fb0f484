//! Keeps file descriptors free for the Raft log, and warns when that log lacks files or space. Nothing here waits for a disk.

use std::sync::Arc;

use ticketrail_gateway::listen::files::ClientFiles;
use ticketrail_storage::LogShortage;
use tokio::time::sleep;

use crate::limits;
use crate::node::SharedNode;

pub(super) async fn watch_shortages(node: SharedNode, client_files: Arc<ClientFiles>) {
    let mut told = LogShortage::default();
    loop {
        sleep(limits::MEASURE_EVERY).await;
        client_files.reclaim();
        let shortage = node.broker.replica().log_shortage();
        tell(&told, &shortage);
        told = shortage;
    }
}

fn tell(before: &LogShortage, now: &LogShortage) {
    match (&before.waits_for, &now.waits_for) {
        (None, Some(reason)) => tracing::error!(
            reason,
            "the log waits, and this node stores nothing meanwhile"
        ),
        (Some(_), None) => tracing::info!("the log accepts writes again"),
        _ => {}
    }
    let is_new = now.times_shared > before.times_shared;
    if is_new {
        tracing::warn!(
            "a snapshot or a copy shares the space that the log has preallocated: it is allocated again, as far as the disk has space"
        );
    }
    if now.shared_bytes == 0 && (is_new || before.shared_bytes > 0) {
        tracing::info!("the log has its own space again");
    }
}

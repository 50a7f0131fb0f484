//! Builds the state that Raft starts with: from the disk, and from a peer if the disk is not enough.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use ticketrail_core::NodeId;
use ticketrail_storage::Log;

use crate::checkpoint::restore::{self, Restored};
use crate::config::ReplicaConfig;
use crate::error::StartError;
use crate::folders::Storage;
use crate::runtime::Runtime;
use crate::snapshot::files::SnapshotFiles;
use crate::state::pages::PageCache;
use crate::transfer::{Fetcher, rejoin};

/// Restores the state from disk. If it is lost or has diverged, first fetches a peer's snapshot, however long that takes.
pub(crate) async fn restored<R: Runtime>(
    config: &ReplicaConfig,
    storage: &mut Storage,
    fetcher: &Fetcher,
) -> Result<Restored, StartError> {
    let peers = config.rejoin_from.iter().copied();
    let peers: Vec<NodeId> = peers.filter(|id| *id != config.node_id).collect();
    let files = &fetcher.snapshot_files;
    let marked = files.is_marked_wrong();
    if marked.map_err(StartError::io("reading the snapshot files"))? {
        replace_wrong::<R>(storage, fetcher, &peers).await?;
    }
    let restored = restore::restore(&mut *storage.checkpoint, files, &storage.log);
    let Err(StartError::StateLost { purged, applied }) = restored else {
        return restored;
    };
    if peers.is_empty() {
        return Err(StartError::StateLost { purged, applied });
    }
    tracing::error!(
        purged,
        applied,
        "the state here ends before the log begins: it is taken from a peer"
    );
    fetch::<R>(fetcher, &peers, purged).await?;
    let counted = &fetcher.counts.replaced_lost;
    counted.fetch_add(1, Ordering::Relaxed);
    restore::restore(&mut *storage.checkpoint, files, &storage.log)
}

/// The source of the state's pages. A node that has lost one lacks a part of its state, which only a peer can replace.
pub(crate) fn pages(config: &ReplicaConfig, log: Log, files: Arc<SnapshotFiles>) -> Arc<PageCache> {
    let has_peers = config.rejoin_from.iter().any(|id| *id != config.node_id);
    PageCache::new(
        move |index| log.read_body(index).map_err(|error| error.to_string()),
        move || {
            if has_peers && let Err(error) = files.mark_wrong() {
                tracing::error!(%error, "the loss of a page could not be recorded");
            }
        },
    )
}

/// Replaces a diverged state with a peer's snapshot. The marker file is removed last, so that no crash lets the node start with the bad state.
async fn replace_wrong<R: Runtime>(
    storage: &mut Storage,
    fetcher: &Fetcher,
    peers: &[NodeId],
) -> Result<(), StartError> {
    if peers.is_empty() {
        return Err(StartError::Diverged);
    }
    tracing::error!("the state here differs from a majority's: it is taken from a peer");
    restore::set_aside(&mut *storage.checkpoint)?;
    let discarded = fetcher.snapshot_files.discard();
    discarded.map_err(StartError::io("removing the snapshot files"))?;
    let purged = storage.log.state().purged.map_or(0, |purged| purged.index);
    fetch::<R>(fetcher, peers, purged).await?;
    let counted = &fetcher.counts.replaced_wrong;
    counted.fetch_add(1, Ordering::Relaxed);
    let unmarked = fetcher.snapshot_files.unmark();
    unmarked.map_err(StartError::io("removing the mark of a wrong state"))
}

async fn fetch<R: Runtime>(
    fetcher: &Fetcher,
    peers: &[NodeId],
    last_index_min: u64,
) -> Result<(), StartError> {
    let fetched = rejoin::<R>(fetcher, peers, last_index_min).await;
    let stored = fetched.map_err(|error| StartError::Rejoin(error.to_string()))?;
    let index = stored.last_index();
    tracing::info!(index, "the state was taken from a peer");
    Ok(())
}

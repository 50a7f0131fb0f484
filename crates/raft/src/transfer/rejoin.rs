//! Recovers a node whose state is lost, ends before its log begins, or was proved wrong. The node's identity, vote and log are
//! intact, so it fetches a snapshot from a peer before starting Raft, and continues from that snapshot.
//!
//! This is safe for the node's earlier votes and acknowledgements: the snapshot holds only committed entries, the vote is unchanged,
//! and the log is kept if it continues the snapshot. Otherwise (the log ends before the snapshot's last entry, or has another term at
//! that index), each dropped entry is either covered by the snapshot or was never committed.
//!
//! All bodies are fetched: a state that is lost or wrong says nothing about which of them this node still has.

use std::time::Duration;

use ticketrail_core::NodeId;

use super::fetch::{FetchError, Fetcher};
use crate::runtime::Runtime;
use crate::snapshot::files::StoredSnapshot;

/// Pause after every peer was asked in vain.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Fetches a snapshot that ends at `last_index_min` or later from whichever peer has one; tries for as
/// long as it takes.
pub(crate) async fn rejoin<R: Runtime>(
    fetcher: &Fetcher,
    peers: &[NodeId],
    last_index_min: u64,
) -> Result<StoredSnapshot, FetchError> {
    let _hold = fetcher.holds.take(None, 0);
    let mut told = None;
    loop {
        for peer in peers {
            match fetcher.fetch::<R>(*peer, last_index_min, None).await {
                Ok(stored) => return Ok(stored),
                Err(error) if error.is_of_this_disk() => return Err(error),
                Err(error @ (FetchError::Stopped | FetchError::TooNew { .. })) => {
                    return Err(error);
                }
                Err(error) => {
                    let text = error.to_string();
                    if told.as_ref() != Some(&text) {
                        tracing::warn!(%peer, reason = text, last_index_min, "waiting for a snapshot to rejoin with");
                        told = Some(text);
                    }
                }
            }
        }
        R::sleep(AGAIN_AFTER).await;
    }
}

//! Snapshot transfer between nodes. The node that needs a snapshot pulls it in checksummed pieces.
//!
//! * `source`: an open snapshot, read locally (`Replica::export`) or by a peer (`serving`).
//! * `offer`: the leader offers a snapshot to a peer that needs purged entries, and waits until the peer has caught up.
//! * `fetch`: the receiver downloads and verifies the rows and bodies, and stores the snapshot file in its own folder.
//! * `remote`: the receiver's calls to the peer, with their timeouts and retries.
//! * `own_bodies`: a node that only lags keeps the bodies that it has, and fetches the later ones.
//! * `space`: a fetch that does not fit the disk does not start.
//! * `receive`: allows one fetch at a time. `node/install_snapshot.rs` starts the fetch on an offer, and installs the result.
//! * `rejoin`: fetches a snapshot before Raft starts, for a node whose state is lost or proved wrong.
//!
//! A receiver makes the bodies durable, then the snapshot file, and then installs the snapshot. So after a crash, the node
//! finds either its old state or a complete newer snapshot (see `restore`). The new bodies are not read before the install,
//! since they lack messages that are still live in the old state.

mod fetch;
mod offer;
mod own_bodies;
mod receive;
mod rejoin;
mod remote;
mod serving;
mod source;
mod space;
#[cfg(test)]
mod tests;
mod throttle;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use ticketrail_core::NodeId;

use crate::checkpoint::Readers;
use crate::status::TransferProgress;
pub(crate) use fetch::{FetchError, Fetcher};
pub(crate) use offer::Offering;
pub(crate) use receive::{FetchState, Receiving};
pub(crate) use rejoin::rejoin;
pub(crate) use serving::{Serving, too_new};
pub use source::{Bodies, Source, SourceError};
pub(crate) use space::{Need, shortage_text};

/// Counters of snapshot transfers, for metrics.
#[derive(Debug, Default)]
pub struct TransferCounts {
    /// Snapshots that were opened by peers.
    pub opened: AtomicU64,
    /// Bytes that were given to peers.
    pub bytes_sent: AtomicU64,
    /// Bytes that were fetched from peers.
    pub bytes_received: AtomicU64,
    /// Snapshots that were installed here.
    pub installed: AtomicU64,
    /// How often a fetch resumed by requesting a piece again that had not arrived.
    pub resumed: AtomicU64,
    /// Fetches and installs that failed.
    pub failed: AtomicU64,
    /// How often the state was replaced by a peer's at startup because it was proved wrong.
    pub replaced_wrong: AtomicU64,
    /// How often the state was replaced by a peer's at startup because it ended before the log began.
    pub replaced_lost: AtomicU64,
}

/// The progress counters of a running transfer.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    done: AtomicU64,
    total: AtomicU64,
}

impl Progress {
    pub(crate) fn set_total(&self, bytes: u64) {
        self.done.store(0, Ordering::Relaxed);
        self.total.store(bytes, Ordering::Relaxed);
    }

    /// Corrects the total, once it is known how much is left.
    pub(crate) fn set_left(&self, bytes: u64) {
        let done = self.done.load(Ordering::Relaxed);
        self.total
            .store(done.saturating_add(bytes), Ordering::Relaxed);
    }

    pub(crate) fn add(&self, bytes: u64) {
        self.done.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> TransferProgress {
        TransferProgress {
            bytes_done: self.done.load(Ordering::Relaxed),
            bytes_total: self.total.load(Ordering::Relaxed),
        }
    }
}

/// All transfers of a replica.
pub(crate) struct Transfers {
    pub(crate) readers: Readers,
    pub(crate) serving: Serving,
    pub(crate) receiving: Receiving,
    pub(crate) counts: Arc<TransferCounts>,
    to_members: Mutex<BTreeMap<NodeId, TransferProgress>>,
}

impl Transfers {
    pub(crate) fn new(readers: Readers, serving: Serving, fetcher: Fetcher) -> Self {
        Self {
            readers,
            counts: fetcher.counts.clone(),
            serving,
            receiving: Receiving::new(fetcher),
            to_members: Mutex::default(),
        }
    }

    fn members(&self) -> MutexGuard<'_, BTreeMap<NodeId, TransferProgress>> {
        self.to_members.lock().expect("no panic under this lock")
    }

    /// On the leader: the progress of each member that is fetching a snapshot.
    pub(crate) fn to_members(&self) -> BTreeMap<NodeId, TransferProgress> {
        self.members().clone()
    }

    pub(crate) fn note_member(&self, member: NodeId, progress: Option<TransferProgress>) {
        match progress {
            Some(progress) => self.members().insert(member, progress),
            None => self.members().remove(&member),
        };
    }

    /// Stops all transfers before their next piece.
    pub(crate) fn stop(&self) {
        self.receiving.fetcher.stop.store(true, Ordering::Release);
        self.serving.close_all();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.receiving.fetcher.stop.load(Ordering::Acquire)
    }
}

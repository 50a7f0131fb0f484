//! The state of the one fetch that a node runs at a time.

use std::sync::{Mutex, MutexGuard};

use super::fetch::Fetcher;
use crate::status::TransferProgress;
use crate::types::Vote;

/// This node's snapshot fetcher, and the state of its current fetch.
pub(crate) struct Receiving {
    pub(crate) fetcher: Fetcher,
    state: Mutex<FetchState>,
    /// Held by the task that fetches, so that a shutdown can wait until it has stopped using the disk.
    pub(crate) running: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(crate) enum FetchState {
    #[default]
    Idle,
    /// A fetch is running. The vote identifies the leader that offered the snapshot.
    Running(Vote),
    /// The fetch failed. The answer to the next offer reports that, once.
    Failed(String),
    /// The snapshot does not fit the disk, and the node waits until so many more bytes are free.
    LacksSpace(u64),
}

impl Receiving {
    pub(crate) fn new(fetcher: Fetcher) -> Self {
        Self {
            fetcher,
            state: Mutex::default(),
            running: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, FetchState> {
        self.state.lock().expect("no panic under this lock")
    }

    /// How far the present fetch is.
    pub(crate) fn progress(&self) -> Option<TransferProgress> {
        let running = matches!(&*self.lock(), FetchState::Running(_));
        running.then(|| self.fetcher.progress.get())
    }

    pub(crate) fn missing_space_bytes(&self) -> Option<u64> {
        match &*self.lock() {
            FetchState::LacksSpace(bytes) => Some(*bytes),
            _ => None,
        }
    }

    pub(crate) fn newest_vote(&self) -> Option<Vote> {
        match &*self.lock() {
            FetchState::Running(vote) => Some(*vote),
            _ => None,
        }
    }
}

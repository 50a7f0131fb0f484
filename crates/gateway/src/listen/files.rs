//! Manages this process's file descriptors. Some are reserved for the log, the checkpoint and peers; clients get the rest.
//!
//! The open-file limit bounds the descriptor *numbers*, and may be changed from outside at any time. So each check reads the limit again,
//! and counts the free numbers below it. Counting opens no file.

use std::collections::BTreeMap;
use std::os::fd::RawFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::process::{Resource, getrlimit, setrlimit};
use tokio_util::sync::CancellationToken;

use crate::limits;

/// Advice for the operator when too few open files are allowed.
pub const ADVICE: &str = "raise the limit of open files (`ulimit -n`, `LimitNOFILE`, `prlimit`)";

/// Raises the soft limit on open files to the hard limit, and warns if the result is below `wanted`.
pub fn raise_limit(wanted: u64) {
    let mut raised = getrlimit(Resource::Nofile);
    raised.current = raised.maximum;
    // A failure leaves the limit as it was, which is checked next.
    let _ = setrlimit(Resource::Nofile, raised);
    let files = limit() as u64;
    if files < wanted {
        tracing::warn!(
            files,
            wanted,
            "this process may open fewer files than `limits.connections_max` may need; raise `ulimit -n`"
        );
    }
}

/// Whether enough file descriptors stay free for the node if a newly accepted connection is kept.
#[must_use]
pub fn has_files_to_spare() -> bool {
    ListenerKind::Client.may_stay(0)
}

/// The kind of caller that a listener serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerKind {
    /// A client of any protocol.
    Client,
    /// A reader of the metrics.
    Scraper,
    /// Another node.
    Peer,
}

impl ListenerKind {
    /// Whether enough files are free to keep a newly accepted connection, given `others` connections of its kind.
    pub(crate) fn may_stay(self, others: u64) -> bool {
        let limit = limit();
        let left_free = match self {
            Self::Scraper if others < limits::SCRAPERS_ALWAYS => 0,
            Self::Peer if others < limits::PEERS_ALWAYS => 0,
            // Peers may use the reserve down to a quarter. Clients are disconnected earlier, when less than half of it is free.
            Self::Peer => share(limit) / 4,
            Self::Client | Self::Scraper => share(limit),
        };
        free(limit, left_free) == left_free
    }
}

/// The connections that are closed when the node needs their files.
#[derive(Debug, Default)]
pub struct ClientFiles(Mutex<BTreeMap<RawFd, CancellationToken>>);

/// A connection's entry in [`ClientFiles`]. It must be dropped before the descriptor is closed, since the number may then be reused.
pub(crate) struct ClientFile(Arc<ClientFiles>, RawFd);

impl ClientFiles {
    /// Notes a connection that ends when `close` is cancelled.
    pub(crate) fn register(self: &Arc<Self>, file: RawFd, close: CancellationToken) -> ClientFile {
        self.lock().insert(file, close);
        ClientFile(Arc::clone(self), file)
    }

    /// If half of the reserve is gone, because the log grew or the limit was lowered, closes connections until it is restored.
    pub fn reclaim(&self) {
        let limit = limit();
        let share = share(limit);
        let free = free(limit, share / 2);
        if free == share / 2 {
            return;
        }
        let client_files = self.lock();
        // Skip descriptors at or above the limit: their numbers cannot be reused, so closing them would not help.
        let last = client_files.range(..limit).rev().take(share - free);
        let last: Vec<_> = last.map(|(_, close)| close.clone()).collect();
        drop(client_files);
        last.iter().for_each(CancellationToken::cancel);
        match last.len() {
            0 => tracing::error!(limit, "too few open files for the node itself: {ADVICE}"),
            closed => tracing::warn!(
                limit,
                closed,
                "too few open files, so clients are disconnected: {ADVICE}"
            ),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<RawFd, CancellationToken>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for ClientFile {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

/// How many files this process may have open now.
pub fn limit() -> RawFd {
    let limit = getrlimit(Resource::Nofile).current;
    RawFd::try_from(limit.unwrap_or(u64::MAX)).unwrap_or(RawFd::MAX)
}

fn share(limit: RawFd) -> usize {
    let part = limit as usize / limits::FILES_KEPT_PART;
    part.clamp(limits::FILES_KEPT_MIN, limits::FILES_KEPT_MAX)
}

/// Counts free descriptor numbers, up to `enough`. The kernel hands out the lowest first, so the search begins at the top.
fn free(limit: RawFd, enough: usize) -> usize {
    // SAFETY: `F_GETFD` only reads flags, and is valid for any number, open or not. The safe wrappers take only open descriptors.
    let is_free = |number: &RawFd| unsafe { libc::fcntl(*number, libc::F_GETFD) } == -1;
    (0..limit).rev().filter(is_free).take(enough).count()
}

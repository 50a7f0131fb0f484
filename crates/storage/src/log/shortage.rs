//! Reports to operators when the log lacks disk space or file descriptors.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The log's current lack of disk space or file descriptors, if any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogShortage {
    /// Why the log cannot write now: it lacks disk space or file descriptors. It resumes by itself.
    pub waits_for: Option<String>,
    /// Bytes ahead of the log that are shared with a file system snapshot or a copy. Overwriting them takes as much fresh space.
    pub shared_bytes: u64,
    /// How often `shared_bytes` has risen from zero.
    pub times_shared: u64,
}

/// The current `LogShortage`, which the writer updates.
#[derive(Default)]
pub(crate) struct CurrentShortage(Mutex<LogShortage>);

impl CurrentShortage {
    pub(crate) fn lock(&self) -> MutexGuard<'_, LogShortage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

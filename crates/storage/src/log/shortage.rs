//! What the log lacks, for reports to operators.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// What the log lacks at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogShortage {
    /// Why it writes nothing now: there is no space, or it may open no file. It goes on by itself.
    pub waits_for: Option<String>,
    /// Bytes that it is going to write over, and shares with a snapshot or a copy: it needs as much fresh space.
    pub shared_bytes: u64,
    /// How often it has found such bytes where it had none.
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

//! Locking of the console's mutexes.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Ignores poisoning: the console changes guarded data only by single calls that do not panic halfway.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

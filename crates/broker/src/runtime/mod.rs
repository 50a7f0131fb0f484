//! Time, randomness and tasks. The broker gets the wall clock and random numbers from its process, and spawns each task through
//! [`Enclose`], so the simulator can replace all three.

pub(crate) mod host;
pub(crate) mod in_flight;
pub(crate) mod when_woken;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::future::BoxFuture;
use tokio::time::Instant;

/// Reads a wall clock: UTC, milliseconds since 1970.
pub type WallClockSource = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Draws 128 random bits.
pub type Entropy = Arc<dyn Fn() -> u128 + Send + Sync>;

/// Wraps every task that a broker spawns. The simulator uses it to tie a node's tasks to that node's lifetime;
/// a real process needs no wrapper (`BrokerConfig::plain`).
pub type Enclose = Arc<dyn Fn(BoxFuture<'static, ()>) -> BoxFuture<'static, ()> + Send + Sync>;

/// The instant halfway to `deadline`. A step that ends by then leaves time for the rest of its call.
pub fn half_way(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + deadline.saturating_duration_since(now) / 2
}

/// Sleeps until `due`, or for ever if it is `None`.
pub(crate) async fn sleep_until_some(due: Option<Instant>) {
    match due {
        Some(due) => tokio::time::sleep_until(due).await,
        None => std::future::pending().await,
    }
}

/// Locks a mutex and ignores poisoning: in this crate, guarded data is changed by single calls that do not panic halfway.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

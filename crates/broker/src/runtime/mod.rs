//! Time, randomness and tasks. The broker gets the wall clock and random numbers from its process, and spawns each task through
//! [`Enclose`], so the simulator can replace all three.

pub(crate) mod host;
pub(crate) mod in_flight;
pub(crate) mod when_woken;

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::time::Instant;

/// Reads a wall clock: UTC, milliseconds since 1970.
pub type WallClockSource = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Draws 128 random bits.
pub type Entropy = Arc<dyn Fn() -> u128 + Send + Sync>;

/// Wraps every task that a broker spawns. A real process needs no wrapper (`BrokerConfig::plain`); the
/// simulator ties the tasks of a node to its life by it.
pub type Enclose = Arc<dyn Fn(BoxFuture<'static, ()>) -> BoxFuture<'static, ()> + Send + Sync>;

/// Half of the time that is left: the other one is for what is still to be done.
pub(crate) fn half_way(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + deadline.saturating_duration_since(now) / 2
}

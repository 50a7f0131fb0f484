//! Whether the cluster is quiet enough for the leader to serve all consumers.
//!
//! The verdict counts the deliveries of all nodes, so it does not change when consumers move.

use std::sync::Mutex;
use std::time::Duration;

use ticketrail_core::Event;
use tokio::time::Instant;

use crate::runtime::lock;

/// A cluster is busy from this many deliveries in one second. Above that they come in batches, and a follower serves them as cheaply.
const BUSY_DELIVERIES: u64 = 5_000;
/// So many bytes of the log count as one delivery.
const DELIVERY_BYTES: usize = 4_096;
/// How long a cluster stays busy, so that bursts do not move consumers back and forth.
const BUSY_FOR: Duration = Duration::from_secs(10);

/// The recent deliveries of the whole cluster.
#[derive(Default)]
pub(crate) struct Traffic(Mutex<Counted>);

#[derive(Default)]
struct Counted {
    deliveries: u64,
    second_ends: Option<Instant>,
    busy_until: Option<Instant>,
}

impl Traffic {
    pub(super) fn applied(&self, events: &[Event], entry_bytes: usize, now: Instant) {
        let mut counted = lock(&self.0);
        if counted.second_ends <= Some(now) {
            (counted.deliveries, counted.second_ends) = (0, Some(now + Duration::from_secs(1)));
        }
        counted.deliveries += (entry_bytes / DELIVERY_BYTES) as u64;
        for event in events {
            if let Event::Delivered { grant, .. } = event {
                counted.deliveries += u64::from(grant.count);
            }
        }
        if counted.deliveries >= BUSY_DELIVERIES {
            counted.busy_until = Some(now + BUSY_FOR);
        }
    }

    pub(crate) fn is_quiet(&self, now: Instant) -> bool {
        lock(&self.0).busy_until <= Some(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_second_counts_for_a_while_and_a_steady_trickle_never_does() {
        let (traffic, mut now) = (Traffic::default(), Instant::now());
        let half = BUSY_DELIVERIES as usize / 2 * DELIVERY_BYTES;
        for _ in 0..5 {
            now += Duration::from_secs(1);
            traffic.applied(&[], half, now);
            assert!(traffic.is_quiet(now));
        }
        traffic.applied(&[], half, now);
        assert!(!traffic.is_quiet(now + BUSY_FOR / 2));
        assert!(traffic.is_quiet(now + BUSY_FOR));
    }
}

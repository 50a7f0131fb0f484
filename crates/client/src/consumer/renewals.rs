//! Tracks implicit renewals: settling a delivery renews the leases of all later deliveries on its stream.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::ledger::Key;

/// A renewal that adds less than 1/`PARTS` of a lease is not recorded, which keeps the list to about `PARTS` entries.
const PARTS: u32 = 16;

/// An entry `(key, end)` means that the leases delivered after `key` last at least until `end`. Both keys and ends are ascending.
#[derive(Debug, Default)]
pub(super) struct Renewals(VecDeque<(Key, Instant)>);

impl Renewals {
    /// Records a committed settlement that was requested at `asked`. Call it in the order of the requests.
    pub(super) fn add(&mut self, settled: Key, asked: Instant, lease: Duration) {
        let end = asked + lease;
        while self.0.front().is_some_and(|(_, end)| *end <= asked) {
            self.0.pop_front();
        }
        // Drop the entries that the new one supersedes: it was requested later, and renews every lease that they do.
        while self.0.back().is_some_and(|(key, _)| *key >= settled) {
            self.0.pop_back();
        }
        let known = self.0.back().map(|(_, end)| *end);
        if known.is_none_or(|known| known + lease / PARTS <= end) {
            self.0.push_back((settled, end));
        }
    }

    /// Until when the lease of this delivery was renewed, if it was.
    pub(super) fn end(&self, delivered: Key) -> Option<Instant> {
        let mut newest_first = self.0.iter().rev();
        let renewal = newest_first.find(|(settled, _)| *settled < delivered);
        renewal.map(|(_, end)| *end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_secs(16);
    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn what_was_delivered_later_is_renewed_and_nothing_else() {
        let start = Instant::now();
        let mut renewals = Renewals::default();
        renewals.add(3, start, LEASE);
        assert_eq!(renewals.end(2), None);
        assert_eq!(renewals.end(3), None);
        assert_eq!(renewals.end(4), Some(start + LEASE));
        // Delivery 5 is settled before delivery 4, so 4 keeps only the renewal that came from settling 3.
        renewals.add(5, start + 2 * SECOND, LEASE);
        assert_eq!(renewals.end(4), Some(start + LEASE));
        assert_eq!(renewals.end(6), Some(start + 2 * SECOND + LEASE));
        renewals.add(1, start + 4 * SECOND, LEASE);
        assert_eq!(renewals.end(4), Some(start + 4 * SECOND + LEASE));
    }

    #[test]
    fn a_quick_consumer_costs_no_more_than_a_slow_one() {
        let start = Instant::now();
        let mut renewals = Renewals::default();
        for key in 0..100_000 {
            let asked = start + Duration::from_millis(key);
            renewals.add(key, asked, LEASE);
            let end = renewals.end(key + 1).unwrap();
            assert!(end <= asked + LEASE && end + SECOND > asked + LEASE);
        }
        assert!(renewals.0.len() <= PARTS as usize + 1);
    }
}

//! Counts the messages delivered to a worker, in total and per recent second.

use tokio::time::Instant;

/// The rate covers this many whole seconds, plus the current one.
const WINDOW_SECONDS: u64 = 10;
const SLOTS: u64 = WINDOW_SECONDS + 1;

/// A worker's message count, in total and per recent second.
#[derive(Debug)]
pub(super) struct Tally {
    began: Instant,
    total: u64,
    /// A ring with one slot for each second since `began`.
    slots: [u32; SLOTS as usize],
    /// The last second that has a slot.
    newest: u64,
}

impl Tally {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            began: now,
            total: 0,
            slots: [0; SLOTS as usize],
            newest: 0,
        }
    }

    pub(super) fn add(&mut self, messages: usize, now: Instant) {
        let second = now.duration_since(self.began).as_secs().max(self.newest);
        for begun in (self.newest + 1..=second).take(SLOTS as usize) {
            self.slots[slot_of(begun)] = 0;
        }
        self.newest = second;
        let slot = &mut self.slots[slot_of(second)];
        *slot = slot.saturating_add(u32::try_from(messages).unwrap_or(u32::MAX));
        self.total = self.total.saturating_add(messages as u64);
    }

    pub(super) fn total(&self) -> u64 {
        self.total
    }

    pub(super) fn per_second(&self, now: Instant) -> f64 {
        let age = now.duration_since(self.began);
        let first = age
            .as_secs()
            .max(self.newest)
            .saturating_sub(WINDOW_SECONDS);
        let slots = (first..=self.newest).map(|second| f64::from(self.slots[slot_of(second)]));
        // Use `fold`, because `sum` returns -0.0 for an empty iterator.
        let messages = slots.fold(0.0, |sum, slot| sum + slot);
        // Divide by at least one second, or a new worker's first batch would give an enormous rate.
        messages / (age.as_secs_f64() - first as f64).max(1.0)
    }
}

fn slot_of(second: u64) -> usize {
    (second % SLOTS) as usize
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_rate_is_that_of_the_last_ten_seconds() {
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let mut tally = Tally::new(began);
        tally.add(20, at(0));
        assert_eq!(tally.per_second(at(0)), 20.0, "a new worker");
        for second in 1..60 {
            tally.add(20, at(second));
            assert_eq!(tally.per_second(at(second + 1)), 20.0, "{second}");
        }
        assert_eq!(tally.per_second(at(65)), 10.0, "half of the time idle");
        assert_eq!(tally.per_second(at(70)).to_bits(), 0, "and not -0");
        tally.add(5, at(3_600));
        assert_eq!((tally.per_second(at(3_600)), tally.total()), (0.5, 1_205));
    }
}

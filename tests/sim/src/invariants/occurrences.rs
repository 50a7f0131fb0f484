//! Each occurrence of a schedule is published once or recorded as skipped: none twice, none early, and none is left out.

use std::collections::BTreeMap;

use ticketrail_core::WallTime;

use super::Violation;

/// The interval of all schedules here.
pub const INTERVAL_MS: u64 = 1_000;

/// The next occurrence of each schedule, by counting from its first one.
#[derive(Default)]
pub struct Occurrences {
    next: BTreeMap<String, WallTime>,
}

impl Occurrences {
    /// The log creates a schedule.
    pub fn created(&mut self, name: &str, first: WallTime) {
        self.next.insert(name.to_owned(), first);
    }

    /// At the time `now`, the log publishes or skips `count` occurrences from `first` on.
    ///
    /// # Errors
    /// These are not the next ones, or their time has not come.
    pub fn passed(
        &mut self,
        name: &str,
        first: WallTime,
        count: u64,
        now: WallTime,
    ) -> Result<(), Violation> {
        let after = first.plus_ms(count * INTERVAL_MS);
        let expected = self.next.insert(name.to_owned(), after);
        match expected == Some(first) && after <= now.plus_ms(INTERVAL_MS) {
            true => Ok(()),
            false => Err(format!(
                "at {now:?}, schedule `{name}` passes {count} occurrences from {first:?} on; its next one is {expected:?}"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_a_missing_and_an_early_occurrence_are_told() {
        let is_right = |first, count| {
            let (mut all, now) = (Occurrences::default(), WallTime(4_000));
            all.created("tick", WallTime(1_000));
            let earlier = all.passed("tick", WallTime(1_000), 2, now);
            earlier.is_ok() && all.passed("tick", WallTime(first), count, now).is_ok()
        };
        assert!(is_right(3_000, 2));
        assert!(!is_right(2_000, 1) && !is_right(4_000, 1) && !is_right(3_000, 3));
    }
}

//! The offsets of dead letters that an exchange did not accept. They are skipped until the next retry, so that they do not block others.

use std::collections::BTreeMap;

use ticketrail_core::Offset;

/// The maximum number of ranges. Beyond that, two ranges are merged, so the letters between them also wait for the next retry.
const RANGES_MAX: usize = 256;

/// The offsets of tried letters, as a map from the start of a range to its exclusive end. Ranges do not touch.
#[derive(Debug, Default)]
pub(super) struct Tried(BTreeMap<Offset, Offset>);

impl Tried {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    pub(super) fn add(&mut self, at: Offset) {
        let (mut first, mut end) = (at, at.plus(1));
        let is_full = self.0.len() >= RANGES_MAX;
        if let Some((below, its_end)) = self.0.range(..=at).next_back()
            && (*its_end >= at || is_full)
        {
            (first, end) = (*below, end.max(*its_end));
        }
        // Merge the ranges that the new one touches.
        while let Some((above, its_end)) = self.0.range(first.plus(1)..=end).next() {
            let (above, its_end) = (*above, *its_end);
            self.0.remove(&above);
            end = end.max(its_end);
        }
        self.0.insert(first, end);
    }

    /// Marks all offsets as tried, including future ones.
    pub(super) fn add_all(&mut self) {
        self.0 = BTreeMap::from([(Offset(0), Offset(u64::MAX))]);
    }

    /// Returns the first untried offset from `at` on.
    pub(super) fn skip(&self, at: Offset) -> Offset {
        match self.0.range(..=at).next_back() {
            Some((_, end)) => at.max(*end),
            None => at,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(offsets: impl IntoIterator<Item = u64>) -> Tried {
        let mut tried = Tried::default();
        offsets.into_iter().for_each(|at| tried.add(Offset(at)));
        tried
    }

    #[test]
    fn neighbours_are_left_out_together_and_nothing_between() {
        let tried = tried([5, 7, 3, 6, 9]);
        let free: Vec<u64> = (0..12)
            .filter(|at| tried.skip(Offset(*at)) == Offset(*at))
            .collect();
        assert_eq!(free, [0, 1, 2, 4, 8, 10, 11]);
        assert_eq!(tried.skip(Offset(5)), Offset(8));
    }

    #[test]
    fn many_places_take_bounded_memory() {
        let tried = tried((0..10 * RANGES_MAX as u64).map(|n| 2 * n));
        assert!(tried.0.len() <= RANGES_MAX);
        assert_eq!(tried.skip(Offset(1)), Offset(1));
        let last = 20 * RANGES_MAX as u64 - 2;
        assert_eq!(tried.skip(Offset(last)), Offset(last + 1));
    }

    #[test]
    fn all_is_what_comes_too() {
        let mut tried = tried([1]);
        tried.add_all();
        assert_eq!(tried.skip(Offset(7)), Offset(u64::MAX));
        tried.clear();
        assert!(tried.is_empty());
    }
}

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use ticketrail_core::{Fence, Offset};

use crate::input::limits;

/// Neighbouring deliveries of one stream: delivery `first_id + k` is the lease of `first_offset + k`
/// under `first_fence + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeliveryRun {
    /// The id of the first delivery.
    pub(crate) first_id: u64,
    /// The number of deliveries.
    pub(crate) count: u64,
    pub(crate) first_offset: Offset,
    pub(crate) first_fence: Fence,
    /// Whether these messages had been delivered before, to any consumer.
    pub(crate) redelivered: bool,
}

impl DeliveryRun {
    fn last_id(&self) -> u64 {
        self.first_id + self.count - 1
    }

    /// The part of this run with ids in `first..=last`. That range must overlap the run.
    fn part(&self, first: u64, last: u64) -> Self {
        let first_id = first.max(self.first_id);
        let skipped = first_id - self.first_id;
        Self {
            first_id,
            count: last.min(self.last_id()) - first_id + 1,
            first_offset: self.first_offset.plus(skipped),
            first_fence: Fence(self.first_fence.0 + skipped),
            redelivered: self.redelivered,
        }
    }
}

/// Maps the delivery ids sent on a `Consume` stream to their leases. Keeps all unsettled deliveries, and a bounded number of settled ones
/// so that a repeated settlement gets an exact answer.
#[derive(Debug, Default)]
pub(crate) struct Held {
    last_id: u64,
    unsettled: BTreeMap<u64, DeliveryRun>,
    /// The number of deliveries in the unsettled runs.
    unsettled_count: u64,
    settled: VecDeque<DeliveryRun>,
    /// Maps the first fence of each unsettled run to its first delivery id. Built lazily, at the first settlement by receipt.
    by_fence: Option<BTreeMap<Fence, u64>>,
}

impl Held {
    pub(crate) fn next_id(&self) -> u64 {
        self.last_id + 1
    }

    pub(crate) fn unsettled(&self) -> u64 {
        self.unsettled_count
    }

    /// Records the next delivery and returns its id. `delivery_count`: how often its message was granted, this time included.
    pub(crate) fn sent(&mut self, offset: Offset, fence: Fence, delivery_count: u32) -> u64 {
        let redelivered = delivery_count > 1;
        self.last_id += 1;
        self.unsettled_count += 1;
        if let Some(mut last) = self.unsettled.last_entry() {
            let run = last.get_mut();
            if run.last_id() + 1 == self.last_id
                && run.first_offset.plus(run.count) == offset
                && run.first_fence.0 + run.count == fence.0
                && run.redelivered == redelivered
            {
                run.count += 1;
                return self.last_id;
            }
        }
        let run = DeliveryRun {
            first_id: self.last_id,
            count: 1,
            first_offset: offset,
            first_fence: fence,
            redelivered,
        };
        self.put(run);
        // Evict the oldest run above the limit. The limit exceeds any prefetch, so the excess must have been settled outside this stream.
        if self.unsettled.len() > limits::UNSETTLED_RUNS_MAX
            && let Some(oldest) = self.unsettled.first_key_value().map(|(key, _)| *key)
            && let Some(oldest) = self.remove(oldest)
        {
            self.unsettled_count -= oldest.count;
            self.remember(oldest);
        }
        self.last_id
    }

    /// Returns the leases of the deliveries `first..=last` in id order, or `None` if any of them was never sent.
    /// Deliveries that were settled too long ago to be remembered are left out.
    /// If `settle` is true, also marks the deliveries as settled.
    pub(crate) fn leases(
        &mut self,
        first: u64,
        last: u64,
        settle: bool,
    ) -> Option<Vec<DeliveryRun>> {
        if first == 0 || last < first || last > self.last_id {
            return None;
        }
        let mut found = if settle {
            self.take(first, last)
        } else {
            self.look(first, last)
        };
        let fresh = found.len();
        if found.iter().map(|run| run.count).sum::<u64>() < last - first + 1 {
            let settled = self.settled.iter();
            let settled = settled.filter(|run| run.first_id <= last && run.last_id() >= first);
            found.extend(settled.map(|run| run.part(first, last)));
        }
        if settle {
            found[..fresh].iter().for_each(|run| self.remember(*run));
        }
        found.sort_unstable_by_key(|run| run.first_id);
        Some(found)
    }

    /// Marks the delivery with this fence as settled, and returns it. `None` if this stream has no such unsettled delivery.
    pub(crate) fn settled_by_receipt(&mut self, fence: Fence) -> Option<DeliveryRun> {
        let runs = &self.unsettled;
        let by_fence = self.by_fence.get_or_insert_with(|| {
            let runs = runs.values();
            runs.map(|run| (run.first_fence, run.first_id)).collect()
        });
        let (_, first_id) = by_fence.range(..=fence).next_back()?;
        let run = self.unsettled.get(first_id)?;
        let place = fence.0.checked_sub(run.first_fence.0)?;
        let id = (place < run.count).then_some(run.first_id + place)?;
        let settled = self.take(id, id).pop()?;
        self.remember(settled);
        Some(settled)
    }

    /// Marks as settled all deliveries whose fences are not in `leased` (ascending), and returns their ids. This is needed because a stream
    /// is not notified when a transaction or another call settles its deliveries.
    pub(crate) fn settled_elsewhere(&mut self, leased: &[RangeInclusive<Fence>]) -> Vec<u64> {
        let is_leased = |fence: Fence| {
            let place = leased.partition_point(|fences| *fences.end() < fence);
            leased
                .get(place)
                .is_some_and(|fences| fences.contains(&fence))
        };
        let each = |run: &DeliveryRun| (run.first_id..=run.last_id()).zip(run.first_fence.0..);
        let deliveries = self.unsettled.values().flat_map(each);
        let ended = deliveries.filter(|(_, fence)| !is_leased(Fence(*fence)));
        let ids: Vec<u64> = ended.map(|(id, _)| id).collect();
        self.end(&ids);
        ids
    }

    fn end(&mut self, ids: &[u64]) {
        for &id in ids {
            self.take(id, id)
                .into_iter()
                .for_each(|run| self.remember(run));
        }
    }

    fn put(&mut self, run: DeliveryRun) {
        if let Some(by_fence) = &mut self.by_fence {
            by_fence.insert(run.first_fence, run.first_id);
        }
        self.unsettled.insert(run.first_id, run);
    }

    fn remove(&mut self, first_id: u64) -> Option<DeliveryRun> {
        let run = self.unsettled.remove(&first_id)?;
        if let Some(by_fence) = &mut self.by_fence {
            by_fence.remove(&run.first_fence);
        }
        Some(run)
    }

    /// Records that leases ended without a settlement, and returns the ids of their deliveries.
    pub(crate) fn lost(&mut self, first_offset: Offset, count: u32) -> Vec<u64> {
        let end = first_offset.plus(u64::from(count));
        let mut ids = Vec::new();
        for run in self.unsettled.values() {
            let run_end = run.first_offset.plus(run.count);
            let from = first_offset.max(run.first_offset);
            let upto = end.min(run_end);
            if from < upto {
                let id = |offset: Offset| run.first_id + (offset.0 - run.first_offset.0);
                ids.extend(id(from)..id(upto));
            }
        }
        self.end(&ids);
        ids
    }

    /// The id of the newest unsettled delivery of the message at this offset.
    pub(crate) fn id_of(&self, offset: Offset) -> Option<u64> {
        self.unsettled.values().rev().find_map(|run| {
            let nth = offset.0.checked_sub(run.first_offset.0)?;
            (nth < run.count).then_some(run.first_id + nth)
        })
    }

    fn look(&self, first: u64, last: u64) -> Vec<DeliveryRun> {
        let before = self
            .unsettled
            .range(..first)
            .next_back()
            .map(|(_, run)| run);
        let inside = self.unsettled.range(first..=last).map(|(_, run)| run);
        before
            .into_iter()
            .chain(inside)
            .filter(|run| run.first_id <= last && run.last_id() >= first)
            .map(|run| run.part(first, last))
            .collect()
    }

    fn take(&mut self, first: u64, last: u64) -> Vec<DeliveryRun> {
        let parts = self.look(first, last);
        for part in &parts {
            let key = self
                .unsettled
                .range(..=part.first_id)
                .next_back()
                .map(|(key, _)| *key);
            let Some(run) = key.and_then(|key| self.remove(key)) else {
                continue;
            };
            self.unsettled_count -= part.count;
            if run.first_id < part.first_id {
                self.put(run.part(run.first_id, part.first_id - 1));
            }
            if run.last_id() > part.last_id() {
                self.put(run.part(part.last_id() + 1, run.last_id()));
            }
        }
        parts
    }

    fn remember(&mut self, run: DeliveryRun) {
        match self.settled.back_mut() {
            Some(last)
                if last.last_id() + 1 == run.first_id
                    && last.first_offset.plus(last.count) == run.first_offset
                    && last.first_fence.0 + last.count == run.first_fence.0
                    && last.redelivered == run.redelivered =>
            {
                last.count += run.count;
            }
            _ => self.settled.push_back(run),
        }
        if self.settled.len() > limits::SETTLED_RUNS_REMEMBERED {
            self.settled.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(first_id: u64, count: u64, offset: u64, fence: u64) -> DeliveryRun {
        DeliveryRun {
            first_id,
            count,
            first_offset: Offset(offset),
            first_fence: Fence(fence),
            redelivered: false,
        }
    }

    /// Ids 1..=5 are offsets 10..=14 under fences 100..=104; 6..=7 are 20..=21 under 105..=106.
    fn held() -> Held {
        let mut held = Held::default();
        for k in 0..5 {
            assert_eq!(held.sent(Offset(10 + k), Fence(100 + k), 1), 1 + k);
        }
        held.sent(Offset(20), Fence(105), 1);
        held.sent(Offset(21), Fence(106), 1);
        held
    }

    #[test]
    fn neighbours_are_one_run() {
        let held = held();
        assert_eq!(held.unsettled.len(), 2);
        assert_eq!((held.unsettled(), held.next_id()), (7, 8));
    }

    #[test]
    fn ids_become_leases_and_rest_stays_unsettled() {
        let mut held = held();
        assert_eq!(held.leases(2, 3, true), Some(vec![run(2, 2, 11, 101)]));
        assert_eq!(held.unsettled(), 5);
        let all = held.leases(1, 7, false).unwrap();
        assert_eq!(
            all,
            [
                run(1, 1, 10, 100),
                run(2, 2, 11, 101),
                run(4, 2, 13, 103),
                run(6, 2, 20, 105)
            ]
        );
        assert_eq!(held.unsettled(), 5, "looking settles nothing");
        assert_eq!(held.leases(1, 7, true), Some(all));
        assert_eq!(held.unsettled(), 0);
    }

    #[test]
    fn ids_that_were_never_sent_are_none() {
        let mut held = held();
        for (first, last) in [(0, 0), (0, 1), (8, 8), (7, 8), (3, 2)] {
            assert_eq!(held.leases(first, last, true), None, "{first}..={last}");
        }
    }

    #[test]
    fn a_repeated_ack_finds_the_same_lease() {
        let mut held = held();
        let once = held.leases(4, 6, true);
        assert_eq!(held.leases(4, 6, true), once);
    }

    #[test]
    fn a_receipt_finds_its_delivery_whatever_was_settled_before() {
        let mut held = held();
        let settled = |held: &mut Held, fence| {
            let run = held.settled_by_receipt(Fence(fence));
            run.map(|run| (run.first_id, run.count))
        };
        assert_eq!(settled(&mut held, 102), Some((3, 1)));
        assert_eq!(settled(&mut held, 102), None);
        held.leases(1, 1, true);
        held.sent(Offset(22), Fence(107), 1);
        assert_eq!(settled(&mut held, 107), Some((8, 1)));
        assert_eq!(settled(&mut held, 104), Some((5, 1)));
        assert_eq!(settled(&mut held, 99), None);
        assert_eq!(held.unsettled(), 4);
    }

    #[test]
    fn lost_leases_are_named_by_id_once() {
        let mut held = held();
        assert_eq!(held.lost(Offset(13), 8), [4, 5, 6]);
        assert_eq!(held.unsettled(), 4);
        assert_eq!(held.lost(Offset(13), 8), Vec::<u64>::new());
        assert_eq!(held.leases(4, 4, true), Some(vec![run(4, 1, 13, 103)]));
    }

    #[test]
    fn what_is_no_longer_leased_was_settled_elsewhere() {
        let mut held = held();
        let leased = [Fence(101)..=Fence(102), Fence(106)..=Fence(110)];
        assert_eq!(held.settled_elsewhere(&leased), [1, 4, 5, 6]);
        assert_eq!(held.unsettled(), 3);
        assert_eq!(held.leases(4, 4, true), Some(vec![run(4, 1, 13, 103)]));
    }

    #[test]
    fn what_is_remembered_of_settled_runs_is_bounded() {
        let mut held = Held::default();
        for k in 0..10_000 {
            // Leave gaps between the offsets, so that each delivery is a separate run.
            held.sent(Offset(2 * k), Fence(k + 1), 1);
        }
        let counted: u64 = held.unsettled.values().map(|run| run.count).sum();
        assert_eq!(held.unsettled(), counted);
        for id in 1..=10_000 {
            assert_eq!(held.leases(id, id, true).unwrap().len(), 1);
        }
        assert_eq!(held.settled.len(), limits::SETTLED_RUNS_REMEMBERED);
        assert_eq!(held.leases(1, 1, true), Some(vec![]));
    }
}

//! Random keys, deduplication ids and transactions.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    /// Often gives the messages keys, or ids. There are few of both, so that they collide.
    pub(super) fn marked(&mut self, mut publish: Publish) -> Publish {
        let count: u64 = publish.runs.iter().map(|run| u64::from(run.count)).sum();
        let count = count.min(2_000) + u64::from(self.wild && self.random.one_in(50));
        if self.random.one_in(2) {
            let keys = self.random.pick(&[2, 6, 40]);
            let key = |_| (!self.random.one_in(5)).then(|| KeyHash::new(self.number(keys)));
            publish.keys = (0..count).map(key).collect();
        }
        if self.random.one_in(4) {
            let id = |_| {
                let id = DeduplicationHash::new(self.number(200).into());
                (!self.random.one_in(3)).then_some(id)
            };
            publish.deduplication_ids = (0..count).map(id).collect();
        }
        publish
    }

    pub(super) fn key_prefetch(&mut self) -> u32 {
        match self.random.one_in(2) {
            true => self.from32(1, 6),
            false => 1,
        }
    }

    /// A transaction that is mostly well-formed and names current leases, so that many take effect.
    pub(super) fn transact(&mut self, state: &State) -> Command {
        let Command::Publish(mut publish) = self.publish(state) else {
            unreachable!("a publish is one");
        };
        let mut ranges: Vec<_> = (0..self.random.below(4)).map(|_| self.range()).collect();
        if !(self.wild && self.random.one_in(5)) {
            (publish.producer, publish.request, publish.atomic) = (None, None, true);
            if self.random.one_in(2) {
                self.aim_at_leases(state, &mut ranges);
            }
            ranges.retain(|range| !matches!(range.kind, SettleKind::Extend { .. }));
            ranges.iter_mut().for_each(|range| range.count = 1);
        }
        if self.random.one_in(3) {
            publish.runs.clear();
            publish.keys.clear();
            publish.deduplication_ids.clear();
        }
        Command::Transact(Transact {
            namespace: publish.namespace.clone(),
            request: self.request(),
            settle: Settle {
                session: None,
                owner: None,
                ranges,
                reasons: vec![self.reason()],
            },
            publish,
        })
    }

    /// Points `ranges` at leases that one consumer got one after the other, often of one key.
    fn aim_at_leases(&mut self, state: &State, ranges: &mut [SettleRange]) {
        let held = state.held(self.session());
        let leases = held.iter().flat_map(|grant| {
            let (offset, fence) = (grant.first_offset.0, grant.first_fence.0);
            (0..u64::from(grant.count)).map(move |k| (fence + k, offset + k, grant.queue))
        });
        let mut leases: Vec<_> = leases.collect();
        leases.sort_unstable();
        for (range, (fence, offset, queue)) in ranges.iter_mut().rev().zip(leases.iter().rev()) {
            range.queue = *queue;
            (range.first_offset, range.first_fence) = (Offset(*offset), Fence(*fence));
        }
    }
}

//! The sessions and the leases of one queue, for a node that lists who works on it.

use crate::data::id::{Fence, Offset, QueueId};
use crate::data::view::SessionView;
use crate::group::settled::fence_minus_offset;
use crate::state::State;

impl State {
    /// The sessions of a queue, ascending, including those in their grace.
    pub fn sessions_of(&self, queue: QueueId) -> impl Iterator<Item = SessionView> {
        let queue = self.queues.get(&queue).into_iter();
        let ids = queue.flat_map(|queue| queue.group.sessions.iter());
        ids.filter_map(|id| self.session(*id))
    }

    /// Checks which of `count` leases, granted from `first` and `first_fence` on, are still held. For each current lease range that overlaps
    /// those messages, yields how many still have their original fence: 0 if they have been granted again since.
    pub fn still_leased(
        &self,
        queue: QueueId,
        first: Offset,
        count: u32,
        first_fence: Fence,
    ) -> impl Iterator<Item = u64> {
        let group = self.queues.get(&queue).map(|queue| &queue.group);
        let (mut at, end) = (first, first.plus(u64::from(count)));
        core::iter::from_fn(move || {
            let group = group.filter(|_| at < end)?;
            let (start, count) = group.leased_at_or_after(at)?;
            let lease = group.leases.get(&start).filter(|_| start < end)?;
            let from = at.max(start);
            at = end.min(start.plus(count));
            let is_same = fence_minus_offset(lease.first_fence, start)
                == fence_minus_offset(first_fence, first);
            Some(if is_same {
                at.0.saturating_sub(from.0)
            } else {
                0
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SettleKind;
    use crate::stories::script::*;
    use std::vec;

    #[test]
    fn leases_that_ended_or_were_granted_again_are_not_counted() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 8));
        script.receive("q", 5, "a");
        script.receive("q", 3, "b");
        let left = |script: &Script, first, count, fence| {
            let state = &script.state;
            let left = state.still_leased(QueueId(1), Offset(first), count, Fence(fence));
            left.sum::<u64>()
        };
        assert_eq!((left(&script, 0, 5, 1), left(&script, 5, 3, 6)), (5, 3));
        let release = SettleKind::Release { delay_ms: 0 };
        script.settle(vec![
            range(1, 1, 2, SettleKind::Ack),
            range(3, 1, 4, release),
        ]);
        script.receive("q", 1, "c");
        assert_eq!((left(&script, 0, 5, 1), left(&script, 3, 1, 9)), (3, 1));
        let gone = script
            .state
            .still_leased(QueueId(9), Offset(0), 5, Fence(1));
        assert_eq!(gone.count(), 0);
    }
}

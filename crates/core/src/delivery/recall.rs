//! When a keyed message returns to its queue, the later leased messages of its key return, too: rule 10 of `group/keys.rs`.

use alloc::vec::Vec;

use crate::command::SettleKind;
use crate::data::id::{Offset, Owner, QueueId, saturating_u32};
use crate::state::State;

/// Consecutive leases within one lease range that can be ended together, for a reason other than an ack.
#[derive(Clone, Copy)]
pub(crate) struct EndingLeases {
    /// The first offset of the enclosing lease range.
    pub(crate) start: Offset,
    pub(crate) first: Offset,
    pub(crate) count: u32,
    /// How many later leases of the same key were revoked because these leases end.
    pub(crate) recalled: usize,
}

impl EndingLeases {
    pub(crate) fn end(self) -> Offset {
        self.first.plus(self.count.into())
    }

    /// The number of these leases plus those recalled for them.
    pub(crate) fn with_recalled(self) -> usize {
        self.count as usize + self.recalled
    }
}

impl State {
    /// Finds the first leases in `from..end` and, before the caller ends them, revokes the later leases of the same key. `None` if nothing there
    /// is leased. Pass `owner` if the holder's session has already been removed.
    pub(crate) fn recall_for(
        &mut self,
        id: QueueId,
        from: Offset,
        end: Offset,
        owner: Option<Owner>,
    ) -> Option<EndingLeases> {
        self.recall_before(id, from, end, owner, false)
    }

    /// Like `recall_for`, for leases that a settlement of this kind ends.
    pub(crate) fn recall_to_settle(
        &mut self,
        id: QueueId,
        from: Offset,
        end: Offset,
        kind: SettleKind,
    ) -> Option<EndingLeases> {
        self.recall_before(id, from, end, None, kind == SettleKind::Reject)
    }

    fn recall_before(
        &mut self,
        id: QueueId,
        from: Offset,
        end: Offset,
        owner: Option<Owner>,
        is_reject: bool,
    ) -> Option<EndingLeases> {
        let queue = self.queues.get(&id).filter(|_| from < end)?;
        let leased = queue.group.leased_at_or_after(from);
        let (start, count) = leased.filter(|(start, _)| *start < end)?;
        let (first, end) = (start.max(from), end.min(start.plus(count)));
        let store = &self.context.messages;
        let keyed = match queue.group.keys.followers() {
            0 => None,
            _ => store[queue.source].key_part(first, end),
        };
        let (end, behind) = match keyed {
            Some(part) if part.first > first => (part.first, Vec::new()),
            Some(_) if is_reject && queue.rejects_without_recall(first, &self.context) => {
                (first.plus(1), Vec::new())
            }
            Some(_) => (first.plus(1), queue.leased_behind(store, first)),
            None => (end, Vec::new()),
        };
        for at in &behind {
            self.recall(id, *at, owner);
        }
        Some(EndingLeases {
            start,
            first,
            count: saturating_u32(end.0 - first.0),
            recalled: behind.len(),
        })
    }

    fn recall(&mut self, id: QueueId, at: Offset, owner: Option<Owner>) {
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        let start = queue.group.lease_of(at).map_or(at, |(start, _)| *start);
        let Some(lease) = queue.end_leases(start, at, 1, context) else {
            return;
        };
        queue.take_back(at, &lease, 0, context);
        if let Some(holder) = lease.session
            && let Some(owner) = owner.or(context.sessions.get(&holder).map(|s| s.row.owner))
        {
            self.tell_lost(holder, owner, id, at, 1);
        }
    }
}

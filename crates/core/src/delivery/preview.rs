//! What the settlements of a transaction will do, found without changing anything.
//!
//! This mirrors `apply/settle.rs`, for single leases and by the stricter rules of [`crate::command::Transact`]. A settlement that is
//! accepted here must be accepted there.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::command::{SettleKind, SettleRange};
use crate::data::history::DeathReason;
use crate::data::id::{DeduplicationHash, KeyHash, Offset, QueueId};
use crate::data::outcome::SettleStatus;
use crate::dead_letters::give_up::Disposal;
use crate::group::settled::fence_minus_offset;
use crate::queue::Queue;
use crate::queue::capacity::Held;
use crate::state::State;

/// The predicted effect of the settlements added so far. Each settlement must be for a different message.
#[derive(Default)]
pub(crate) struct SettlementPreview {
    /// The predicted usage of each size-limited queue that the settlements affect.
    pub(crate) held: BTreeMap<QueueId, Held>,
    /// The deduplication ids that the settlements will free.
    pub(crate) freed_ids: Vec<(QueueId, DeduplicationHash)>,
    /// For each (queue, key), how many of the key's pending messages the settlements will remove.
    pub(crate) out_of_line: BTreeMap<(QueueId, KeyHash), u64>,
    /// The leases ended by settlements other than acks: each settled lease, and the later leases of the same key.
    recalled: BTreeSet<(QueueId, Offset)>,
    /// The acknowledged messages that have a cancel mark. A later recall must not remove them again.
    acked_cancelled: BTreeSet<(QueueId, Offset)>,
}

impl SettlementPreview {
    /// Adds the settlement of one lease to the preview, or returns the status with which it would be refused.
    pub(crate) fn add(&mut self, state: &State, range: &SettleRange) -> Result<(), SettleStatus> {
        let (id, at, kind) = (range.queue, range.first_offset, range.kind);
        let queue = state.queues.get(&id).ok_or(SettleStatus::NotFound)?;
        let is_final = matches!(kind, SettleKind::Ack | SettleKind::Reject);
        let claimed = fence_minus_offset(range.first_fence, at);
        let is_cancelled = queue.is_cancelled(at, &state.context);
        let deliveries = match queue.group.current_lease(at, claimed) {
            Some(_) if self.recalled.contains(&(id, at)) => {
                return match (is_final, is_cancelled) {
                    (false, _) => Ok(()),
                    (true, false) => Err(SettleStatus::LeaseLost),
                    (true, true) => Err(SettleStatus::NotFound),
                };
            }
            Some((_, lease)) => {
                let is_alone = kind == SettleKind::Ack
                    || is_final && queue.rejects_without_recall(at, &state.context);
                if !is_alone {
                    self.recall_behind(state, queue, at);
                }
                lease.delivery_count
            }
            None => {
                let (status, _) = queue.status_of_stale(at, at.plus(1), claimed, &state.context);
                if !is_final || status == SettleStatus::AlreadySettled || !counts_late(queue, range)
                {
                    return Err(status);
                }
                0
            }
        };
        let is_last = (1..=deliveries).contains(&queue.settings.deliveries_max());
        match kind {
            SettleKind::Ack => {
                self.acked_cancelled
                    .extend(is_cancelled.then_some((id, at)));
                self.end(state, queue, at, Disposal::Drop, false);
            }
            _ if is_cancelled => self.remove_cancelled(state, queue, at),
            SettleKind::Reject => self.give_up(state, queue, at, DeathReason::Rejected),
            SettleKind::Nack { .. } if is_last => {
                self.give_up(state, queue, at, DeathReason::MaxDeliveries);
            }
            SettleKind::Nack { .. } | SettleKind::Release { .. } | SettleKind::Extend { .. } => {}
        }
        Ok(())
    }

    fn recall_behind(&mut self, state: &State, queue: &Queue, at: Offset) {
        self.recalled.insert((queue.id, at));
        for behind in queue.leased_behind(&state.context.messages, at) {
            // If this lease is already recalled, so are all later leases of the key.
            if !self.recalled.insert((queue.id, behind)) {
                break;
            }
            if queue.is_cancelled(behind, &state.context)
                && !self.acked_cancelled.contains(&(queue.id, behind))
            {
                self.remove_cancelled(state, queue, behind);
            }
        }
    }

    fn remove_cancelled(&mut self, state: &State, queue: &Queue, at: Offset) {
        let context = &state.context;
        let message = queue.message(&context.messages, at);
        let hash = message.and_then(|it| context.deduplication.in_window(queue.id, it.id));
        self.freed_ids.extend(hash.map(|hash| (queue.id, hash)));
        self.end(state, queue, at, Disposal::Drop, false);
    }

    fn give_up(&mut self, state: &State, queue: &Queue, at: Offset, reason: DeathReason) {
        let store = &state.context.messages;
        if queue.uncut(store, at) > at {
            return self.end(state, queue, at, Disposal::Drop, false);
        }
        let held = |target: &Queue| self.held.get(&target.id).copied();
        let disposal = state.disposal_with(queue, at, reason, held);
        self.end(state, queue, at, disposal, queue.holds(store, at, reason));
    }

    /// Records in the preview that the message at `at` will leave its queue or be parked.
    fn end(
        &mut self,
        state: &State,
        queue: &Queue,
        at: Offset,
        disposal: Disposal,
        holds_key: bool,
    ) {
        let (store, id) = (&state.context.messages, queue.id);
        let hash = state.context.deduplication.until_done(id, at);
        self.freed_ids.extend(hash.map(|hash| (id, hash)));
        let is_in_line = || queue.group.parked.get(at).is_none() || queue.group.parked.is_held(at);
        let key = queue.key_of(store, at);
        if let Some(key) = key.filter(|_| !holds_key && is_in_line()) {
            *self.out_of_line.entry((id, key)).or_default() += 1;
        }
        if let Some(held) = self.held_by(state, id) {
            *held = queue.take_from(*held, store, at);
        }
        let (to, is_parked) = match disposal {
            Disposal::Drop => return,
            Disposal::Park => (id, true),
            Disposal::Move(target) => (target, false),
        };
        if let Some(held) = self.held_by(state, to) {
            *held = held.with(queue.load_of(store, at), is_parked);
        }
    }

    /// The predicted contents of a queue; `None` if it has no limit.
    fn held_by(&mut self, state: &State, id: QueueId) -> Option<&mut Held> {
        let queue = state.queues.get(&id).filter(|_| state.has_limit(id))?;
        let now = || queue.held(&state.context.messages);
        Some(self.held.entry(id).or_insert_with(now))
    }
}

/// Whether an ack or a reject is still accepted although its lease has ended.
fn counts_late(queue: &Queue, range: &SettleRange) -> bool {
    let (group, at) = (&queue.group, range.first_offset);
    let was_last = range.first_fence >= group.first_fence()
        && group.lease_of(at).is_none()
        && group.left.get(at) == Some(fence_minus_offset(range.first_fence, at));
    let parked = group.parked.get(at);
    let is_ack = range.kind == SettleKind::Ack;
    was_last && parked.is_none_or(|parked| is_ack && parked.reason != DeathReason::Rejected)
}

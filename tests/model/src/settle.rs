//! Settling: each lease of each range on its own.

use ticketrail_core::command::{Settle, SettleKind, SettleRange};
use ticketrail_core::outcome::{Outcome, SettleException, SettleStatus};
use ticketrail_core::{
    DeathReason, Exit, FailureKind, Fence, Happened, LeaseTime, Offset, QueueId, SessionId, limits,
};

use super::failures::{Said, said};
use super::state::{Model, Phase, Queue, Settled};
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn settle(&mut self, command: u32, c: &Settle) -> Answer {
        if c.ranges.is_empty() || c.ranges.len() > limits::SETTLE_RANGES_MAX {
            return Err(invalid("ranges"));
        }
        if let (Some(session), Some(owner), 4..) = (c.session, c.owner, self.version) {
            self.owned(session, owner)?;
        }
        let known = |id: &SessionId| self.sessions.contains_key(id);
        let session = c.session.filter(known);
        if session.is_some_and(|id| self.sessions[&id].lapsed.is_some()) {
            self.reached("heard of on its stream");
        }
        let mut heard_of: Vec<SessionId> = session.into_iter().collect();
        let mut exceptions = Vec::new();
        self.cut_meanwhile = Some(Vec::new());
        for (place, range) in (0..).zip(&c.ranges) {
            let mut except = |first_offset, count, status| {
                exceptions.push(SettleException {
                    range: place,
                    first_offset,
                    count,
                    status,
                });
            };
            if is_invalid(range) && !self.defers(range) {
                except(range.first_offset, range.count, SettleStatus::Invalid);
                continue;
            }
            let said = said(command, c, range);
            for k in 0..range.count {
                let offset = range.first_offset.plus(u64::from(k));
                if !self.was_used(range.queue, offset) {
                    // Nor were any of the offsets behind it.
                    except(offset, range.count - k, SettleStatus::NotFound);
                    break;
                }
                let fence = Fence(range.first_fence.0 + u64::from(k));
                let who = self.who_settles(range.queue, offset, fence);
                heard_of.extend(who);
                let settled = self.settle_one(
                    range.queue,
                    offset,
                    fence,
                    range.kind,
                    &said,
                    session.or(who),
                );
                if let Err(status) = settled {
                    except(offset, 1, status);
                }
            }
        }
        for (group, offset) in self.cut_meanwhile.take().unwrap_or_default() {
            self.lose_to_cut(group, offset);
        }
        // Whatever they let end, they work.
        for session in heard_of {
            self.hear_of(session);
        }
        Ok(Outcome::Settled {
            exceptions,
            fates: Vec::new(),
        })
    }

    /// Drops what would not be recalled anyway.
    pub(super) fn forget_settled(&mut self) {
        let now = self.lease_now;
        for queue in self.queues.values_mut() {
            queue
                .settled
                .retain(|settled| is_remembered(settled.at, now));
        }
    }

    pub(super) fn was_used(&self, queue: QueueId, offset: Offset) -> bool {
        let queue = self.queues.get(&queue);
        queue.is_some_and(|queue| offset.0 < queue.next_offset)
    }

    /// Who holds the lease, or let it end.
    fn who_settles(&self, id: QueueId, offset: Offset, fence: Fence) -> Option<SessionId> {
        match current_lease(&self.queues[&id], offset, fence) {
            Some(holder) => holder,
            None => self.who_let_end(id, fence),
        }
    }

    fn settle_one(
        &mut self,
        id: QueueId,
        offset: Offset,
        fence: Fence,
        kind: SettleKind,
        said: &Said,
        settler: Option<SessionId>,
    ) -> Result<(), SettleStatus> {
        let now = self.lease_now;
        let Some(holder) = current_lease(&self.queues[&id], offset, fence) else {
            if self.is_careful() && self.settle_late(id, offset, fence, kind, said, settler) {
                return Ok(());
            }
            return Err(status_of_stale(&self.queues[&id], offset, fence, now));
        };
        if self.settle_reservation(id, offset, kind) {
            return Ok(());
        }
        let is_alone = kind == SettleKind::Reject && self.rejects_without_recall(id, holder);
        if !matches!(kind, SettleKind::Ack | SettleKind::Extend { .. }) && !is_alone {
            self.recall(id, offset);
        }
        match kind {
            SettleKind::Ack => self.acknowledge(id, offset, fence),
            SettleKind::Nack { delay_ms } => {
                self.fail(
                    id,
                    offset,
                    (FailureKind::Nacked, said),
                    delay_ms,
                    Some(fence),
                );
            }
            SettleKind::Reject => {
                self.count_failure(id, offset, FailureKind::Rejected, said);
                self.give_up(id, offset, DeathReason::Rejected, Some(fence));
            }
            SettleKind::Release { delay_ms } => {
                let delay_ms = if self.serves_programs() { delay_ms } else { 0 };
                self.release(id, offset, delay_ms);
            }
            SettleKind::Extend { lease_ms } => {
                let deadline = now.plus_ms(lease_ms);
                let message = self.queue_mut(id).message_mut(offset);
                message.phase = Phase::Leased { deadline, holder };
                if std::mem::take(&mut message.alone) && holder.is_some() {
                    self.reached("extended what was granted alone");
                }
                self.hold_on(id, offset);
            }
        }
        if !matches!(kind, SettleKind::Extend { .. }) {
            self.end_lease(id, holder);
        }
        self.line_up(holder);
        if let (Some(session), true) = (holder, self.is_careful()) {
            self.renew(session, fence);
        }
        Ok(())
    }

    /// Under a fence that is not current, from version 2 on: an ack and a reject count while nobody else got the message, and who
    /// gives it back finds it there. False where that is not so.
    fn settle_late(
        &mut self,
        id: QueueId,
        offset: Offset,
        fence: Fence,
        kind: SettleKind,
        said: &Said,
        settler: Option<SessionId>,
    ) -> bool {
        let Some(message) = self.queues[&id].message(offset) else {
            return false;
        };
        let Some(last) = message.fence else {
            return false;
        };
        let group = self.queues[&id].group;
        if group.is_some_and(|group| fence < group.first_fence) {
            return false;
        }
        let holder = message.holder();
        let is_held = matches!(message.phase, Phase::Leased { .. });
        let had_it_last = match message.phase {
            Phase::Leased { holder, .. } => holder,
            _ => self.who_let_end(id, last),
        };
        let had_it_before = (Fence(1)..last).contains(&fence);
        let keeps_order = |one| message.key.is_none() || self.sessions[&one].key_prefetch == 1;
        let is_same = had_it_before && settler.is_some_and(keeps_order) && settler == had_it_last;
        match kind {
            SettleKind::Extend { .. } => return false,
            SettleKind::Nack { .. } | SettleKind::Release { .. } => return fence == last,
            _ if fence != last && !is_same => return false,
            // It was given up already.
            SettleKind::Reject if message.is_parked() => return true,
            SettleKind::Ack | SettleKind::Reject => {}
        }
        if let Some(session) = holder {
            self.reached("done with what it got again meanwhile");
            self.tell_lost_one(session, offset);
        } else if is_same {
            self.reached("done before it got it once more");
        }
        if kind == SettleKind::Ack {
            self.reached("late ack that counts");
            self.acknowledge(id, offset, fence);
        } else {
            self.reached("late reject that counts");
            self.note_late_reject(id, offset, said);
            self.queue_mut(id).message_mut(offset).fence = Some(fence);
            self.give_up(id, offset, DeathReason::Rejected, Some(fence));
        }
        if is_held {
            self.end_lease(id, holder);
        }
        self.line_up(holder);
        true
    }

    /// A lease is over: its consumer may have credit again.
    pub(super) fn end_lease(&mut self, id: QueueId, holder: Option<SessionId>) {
        let queue = self.queue_mut(id);
        queue.became_ready |= queue.settings.single_active_consumer;
        self.use_queue(id);
        if let Some(session) = holder {
            let session = self.sessions.get_mut(&session);
            session.expect("the holder").is_full = false;
        }
    }

    fn acknowledge(&mut self, id: QueueId, offset: Offset, fence: Fence) {
        self.trace(id, offset, Happened::Acknowledged);
        if self.is_cut(id, offset) {
            self.reached("cut, and acknowledged");
        }
        if self.output.is_some() {
            self.reached("result stored");
        }
        self.record_exits(id, &[offset], Exit::Acknowledged(self.output));
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        queue.take(offset);
        queue.tally.acknowledged += 1;
        remember(queue, offset, fence, now);
    }

    /// Back as if it had never been granted, perhaps for later.
    pub(super) fn release(&mut self, id: QueueId, offset: Offset, delay_ms: u64) {
        self.trace(id, offset, Happened::Released);
        if self.drop_if_cut(id, offset) || self.remove_if_cancelled(id, offset, None) {
            return;
        }
        self.forget_lease_of_follower(id, offset);
        let is_remembered = self.version >= 4;
        let message = self.queue_mut(id).message_mut(offset);
        message.deliveries -= 1;
        message.has_uncounted_delivery |= is_remembered;
        if delay_ms > 0 {
            self.reached("given back for later");
        }
        self.come_back(id, offset, delay_ms);
    }
}

pub(super) fn is_invalid(range: &SettleRange) -> bool {
    let runs_over = |first: u64| first.checked_add(u64::from(range.count)).is_none();
    let bad_kind = match range.kind {
        SettleKind::Nack { delay_ms } => delay_ms.is_some_and(|ms| ms > limits::DELAY_MS_MAX),
        SettleKind::Extend { lease_ms } => !(1..=limits::LEASE_MS_MAX).contains(&lease_ms),
        SettleKind::Release { delay_ms } => delay_ms > limits::DELAY_MS_MAX,
        SettleKind::Ack | SettleKind::Reject => false,
    };
    range.count == 0
        || runs_over(range.first_offset.0)
        || runs_over(range.first_fence.0)
        || bad_kind
}

/// Who holds this lease (nobody's session after a receive), if it is current.
pub(super) fn current_lease(
    queue: &Queue,
    offset: Offset,
    wanted: Fence,
) -> Option<Option<SessionId>> {
    let message = queue.message(offset)?;
    match message.phase {
        Phase::Leased { holder, .. } if message.fence == Some(wanted) => Some(holder),
        _ => None,
    }
}

pub(super) fn status_of_stale(
    queue: &Queue,
    offset: Offset,
    fence: Fence,
    now: LeaseTime,
) -> SettleStatus {
    let remembered = |s: &&Settled| s.offset == offset && is_remembered(s.at, now);
    let mut memory = queue.settled.iter().filter(remembered);
    if queue.group.is_some() {
        match memory.next_back().is_some_and(|last| last.fence == fence) {
            true => SettleStatus::AlreadySettled,
            false => SettleStatus::LeaseLost,
        }
    } else if memory.clone().any(|s| s.fence == fence) {
        SettleStatus::AlreadySettled
    } else if queue.message(offset).is_some() || memory.next().is_some() {
        SettleStatus::LeaseLost
    } else {
        SettleStatus::NotFound
    }
}

/// Settled messages are forgotten by buckets: the one of `at` goes when its last moment is as old
/// as the memory reaches.
fn is_remembered(at: LeaseTime, now: LeaseTime) -> bool {
    let bucket_ends = (at.0 / limits::SETTLED_BUCKET_MS + 1) * limits::SETTLED_BUCKET_MS;
    now.0 < bucket_ends + limits::SETTLED_MEMORY_MS
}

pub(super) fn remember(queue: &mut Queue, offset: Offset, fence: Fence, at: LeaseTime) {
    queue.settled.push(Settled { offset, fence, at });
}

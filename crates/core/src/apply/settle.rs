//! `Settle` and `Reserve`.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::{Settle, SettleKind, SettleRange};
use crate::context::ApplyContext;
use crate::data::failure::FailureKind;
use crate::data::history::DeathReason;
use crate::data::id::{Fence, Offset, SessionId, saturating_u32};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection, SettleException, SettleStatus};
use crate::data::row::Reservation;
use crate::data::status::{Exit, Output};
use crate::data::trace::{Happened, ReasonAt};
use crate::data::version::{CAREFUL_DELIVERY, DEFERRAL, LASTING_NAMES, SETTLEMENTS_BY_OWNER};
use crate::delivery::late_settlement::Settlement;
use crate::group::settled::fence_minus_offset;
use crate::queue::Queue;
use crate::queue::failures::Delivery;
use crate::queue::retry::LastLease;
use crate::state::State;

impl State {
    /// Applies a `Settle`. `place` is the command's index in its log entry.
    pub(super) fn settle(&mut self, place: u32, command: &Settle) -> Answer {
        self.settle_with(place, command, None)
    }

    /// Applies a `Settle` that may have an output, which requires that it names one lease.
    pub(super) fn settle_with(
        &mut self,
        place: u32,
        command: &Settle,
        output: Option<Output>,
    ) -> Answer {
        self.settle_ranges(place, command, output, false)
    }

    /// Applies a `Reserve`.
    pub(super) fn reserve(&mut self, place: u32, command: &Settle) -> Answer {
        self.settle_ranges(place, command, None, true)
    }

    fn settle_ranges(
        &mut self,
        place: u32,
        command: &Settle,
        output: Option<Output>,
        reserves: bool,
    ) -> Answer {
        check(
            (1..=limits::SETTLE_RANGES_MAX).contains(&command.ranges.len()),
            "ranges",
            "be 1 to 10,000",
        )?;
        if let Some((id, owner)) = command.session.zip(command.owner)
            && self.has(SETTLEMENTS_BY_OWNER)
            && self.context.sessions.get(&id).map(|s| s.row.owner) != Some(owner)
        {
            return Err(Rejection::SessionNotFound);
        }
        let is_there = |id: &SessionId| self.context.sessions.get(id).is_some();
        let mut by = Settler {
            session: command.session.filter(is_there),
            heard_of: Vec::new(),
            command,
            place,
            output,
            reserves,
        };
        let mut exceptions = Vec::new();
        for (place, range) in command.ranges.iter().enumerate() {
            let place = saturating_u32(place as u64);
            self.context.fates.begin_range(place);
            self.settle_range(place, range, &mut by, &mut exceptions);
        }
        // Do this last: it clears each session's record of expired leases, which the loop above needs to attribute late settlements.
        for id in by.session.into_iter().chain(by.heard_of) {
            self.note_alive(id);
        }
        let fates = self.context.fates.take();
        Ok(Outcome::Settled { exceptions, fates })
    }

    /// Records a sign of life from a consumer: it is working, even if it let leases lapse.
    fn note_alive(&mut self, id: SessionId) {
        let session = self.context.sessions.get(&id);
        let has_lapsed = session.filter(|session| session.row.lapse.is_some());
        if let Some(queue) = has_lapsed.map(|session| session.row.queue)
            && let Some((queue, context)) = self.change(queue)
        {
            queue.group.note_alive(id, context);
        }
    }

    fn settle_range(
        &mut self,
        place: u32,
        range: &SettleRange,
        by: &mut Settler<'_>,
        exceptions: &mut Vec<SettleException>,
    ) {
        let mut except = |first_offset: Offset, count: u64, status: SettleStatus| {
            add_exception(
                exceptions,
                SettleException {
                    range: place,
                    first_offset,
                    count: saturating_u32(count),
                    status,
                },
            );
        };
        let count = u64::from(range.count);
        let defers = || {
            let (queue, kind) = (self.queues.get(&range.queue), SettleKind::Ack);
            range.kind == SettleKind::DEFER
                && self.has(DEFERRAL)
                && queue.is_none_or(|queue| queue.is_work_queue())
                && is_in_bounds(&SettleRange { kind, ..*range })
        };
        if !is_in_bounds(range) && !defers() {
            return except(range.first_offset, count, SettleStatus::Invalid);
        }
        let end = range.first_offset.plus(count);
        let claimed = fence_minus_offset(range.first_fence, range.first_offset);
        let mut at = range.first_offset;
        while at < end {
            let Some(queue) = self.queues.get(&range.queue) else {
                return except(at, end.0.saturating_sub(at.0), SettleStatus::NotFound);
            };
            let stop = match queue.group.current_lease(at, claimed) {
                Some((_, lease)) if by.reserves || lease.reservation != Reservation::None => {
                    self.settle_reserved(range, at, by);
                    at.plus(1)
                }
                Some((first, lease)) => {
                    let mut stop = end.min(first.plus(u64::from(lease.count)));
                    if !matches!(range.kind, SettleKind::Ack | SettleKind::Extend { .. }) {
                        // A cancelled message is settled by itself, since it leaves while its neighbours may be retried.
                        let cancelled = queue.first_cancelled(at, stop, &self.context);
                        stop = cancelled.map_or(stop, |first| first.max(at.plus(1)));
                        let next = self.recall_to_settle(range.queue, at, stop, range.kind);
                        stop = next.map_or(stop, |next| next.end());
                    }
                    let count = saturating_u32(stop.0.saturating_sub(at.0));
                    self.settle_leases(range, first, at, count, by);
                    stop
                }
                None => {
                    let max = end.0.saturating_sub(at.0);
                    match self.settle_stale(range, at, max, claimed, by) {
                        Ok(settled) => at.plus(settled),
                        Err((status, stop)) => {
                            except(at, stop.0.saturating_sub(at.0), status);
                            stop
                        }
                    }
                }
            };
            if stop <= at {
                return self.context.halt("a settle does not come forward");
            }
            at = stop;
        }
    }

    /// Settles the current lease at `at`, which has a reservation or may get one.
    fn settle_reserved(&mut self, range: &SettleRange, at: Offset, by: &mut Settler<'_>) {
        let Some((queue, context)) = self.change(range.queue) else {
            return;
        };
        let wanted = match by.reserves {
            true => queue.reservation_by(range.kind, at, context),
            false => Reservation::None,
        };
        if wanted != Reservation::None {
            let deadline = match range.kind {
                SettleKind::Extend { lease_ms } => Some(context.lease_now.plus_ms(lease_ms)),
                _ => None,
            };
            return queue.set_reservation(at, wanted, deadline, context);
        }
        let lease = queue.group.lease_of(at);
        if lease.is_some_and(|(_, lease)| lease.reservation != Reservation::None) {
            queue.set_reservation(at, Reservation::None, None, context);
        }
        let mut start = queue.group.lease_of(at).map_or(at, |(start, _)| *start);
        if !matches!(range.kind, SettleKind::Ack | SettleKind::Extend { .. })
            && let Some(ending) = self.recall_to_settle(range.queue, at, at.plus(1), range.kind)
        {
            start = ending.start;
        }
        self.settle_leases(range, start, at, 1, by);
    }

    /// Handles a late settlement of up to `max` consecutive messages from `at`, whose leases are no longer current.
    /// Returns how many were settled, or else (the failure status, the end of the offsets that it applies to).
    fn settle_stale(
        &mut self,
        range: &SettleRange,
        at: Offset,
        max: u64,
        claimed: u64,
        by: &mut Settler<'_>,
    ) -> Result<u64, (SettleStatus, Offset)> {
        let id = range.queue;
        let mut max = max;
        if self.has(CAREFUL_DELIVERY)
            && let Some(queue) = self.queues.get(&id)
            && at < self.context.messages[queue.source].readable_end()
        {
            let fence = Fence(claimed.wrapping_add(at.0));
            let (had_it, together) = queue.group.who_let_lapse(fence);
            // Handle fence 0 by itself: no lease ever has it, so its result does not apply to the following messages.
            max = if fence == Fence(0) {
                1
            } else {
                max.min(together)
            };
            // The number of fences that belong to leases from before a seek.
            let void = queue.group.first_fence().0.saturating_sub(fence.0);
            by.heard_of.extend(had_it);
            let settler;
            (settler, max) = queue.late_settler(at, max, by.session.or(had_it), &self.context);
            let settlement = by.settlement(range);
            if void > 0 {
                max = max.min(void);
            } else if let Some(settled) =
                self.settle_late(id, at, max, claimed, settler, settlement)
            {
                return Ok(settled);
            }
        }
        let end = at.plus(max);
        Err(match self.queues.get(&id) {
            Some(queue) => queue.status_of_stale(at, end, claimed, &self.context),
            None => (SettleStatus::NotFound, end),
        })
    }

    /// Settles `count` current leases from `from` on, all in the lease range that begins at `start`.
    fn settle_leases(
        &mut self,
        range: &SettleRange,
        start: Offset,
        from: Offset,
        count: u32,
        by: &mut Settler<'_>,
    ) {
        let (id, kind) = (range.queue, range.kind);
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        let holder = queue.holder(start, from);
        let holder = holder.filter(|_| context.has(CAREFUL_DELIVERY));
        if !queue.group.lapsed.is_empty() {
            by.heard_of.extend(holder.map(|(id, _)| id));
        }
        if let SettleKind::Extend { lease_ms } = kind {
            let deadline = context.lease_now.plus_ms(lease_ms);
            let group = &mut queue.group;
            group.extend_leases(start, from, count, deadline, context);
            if let Some((holder, fence)) = holder {
                let last_fence = Fence(fence.0.saturating_add(u64::from(count.saturating_sub(1))));
                group.note_extension(holder, last_fence, context);
                queue.renew_after(holder, fence, context);
            }
            return;
        }
        let Some(lease) = queue.end_leases(start, from, count, context) else {
            return;
        };
        let messages = u64::from(count);
        let has_ended = match kind {
            SettleKind::Ack => {
                context.trace_leases(id, from, messages, Happened::Acknowledged);
                queue.depart(from, messages, Exit::Acknowledged(by.output), context);
                let acknowledged = &mut queue.counters.acknowledged;
                *acknowledged = acknowledged.saturating_add(messages);
                true
            }
            SettleKind::Nack { delay_ms } => {
                let cause = by.settlement(range).cause(FailureKind::Nacked);
                self.fail(id, from, &lease, delay_ms, cause)
            }
            SettleKind::Reject => {
                let cause = by.settlement(range).cause(FailureKind::Rejected);
                let delivery = Delivery::Last(lease.delivery_count);
                queue.note_failure(from, messages, delivery, cause, context);
                let last = Some(LastLease::of(from, &lease));
                self.give_up(id, from, messages, last, DeathReason::Rejected);
                true
            }
            SettleKind::Release { delay_ms } => {
                let delay_ms = if context.has(LASTING_NAMES) {
                    delay_ms
                } else {
                    0
                };
                queue.take_back(from, &lease, delay_ms, context);
                false
            }
            SettleKind::Extend { .. } => false,
        };
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        if has_ended {
            let group = &mut queue.group;
            group.remember_given_up(from, messages, lease.first_fence, context);
        }
        if let Some((holder, fence)) = holder {
            queue.renew_after(holder, fence, context);
        }
    }
}

/// The context of a `Settle` command: the command itself, and the consumers known to be behind it.
struct Settler<'a> {
    /// The session on whose stream the command arrived.
    session: Option<SessionId>,
    /// Sessions that are known to be working, because they settled current or former leases.
    heard_of: Vec<SessionId>,
    command: &'a Settle,
    /// The command's index in its entry.
    place: u32,
    output: Option<Output>,
    /// Whether the command is a `Reserve`.
    reserves: bool,
}

impl<'a> Settler<'a> {
    fn settlement(&self, range: &SettleRange) -> Settlement<'a> {
        let place = self.place;
        let reason = range
            .reason
            .map(|index| (self.command.reason(index), ReasonAt { place, index }));
        Settlement {
            kind: range.kind,
            output: self.output,
            reason: reason.filter(|(text, _)| !text.is_empty()),
        }
    }
}

impl Queue {
    /// The session and fence of the lease at offset `at`, which lies in the lease range that begins at `start`.
    fn holder(&self, start: Offset, at: Offset) -> Option<(SessionId, Fence)> {
        let lease = self.group.leases.get(&start)?;
        let skipped = at.0.saturating_sub(start.0);
        let fence = Fence(lease.first_fence.0.saturating_add(skipped));
        Some((lease.session?, fence))
    }

    /// Renews the session's leases that are newer than `fence`. It has just settled or extended that lease, so it has not started on them yet.
    fn renew_after(&mut self, id: SessionId, fence: Fence, context: &mut ApplyContext) {
        let session = context.sessions.get(&id);
        let lease_ms = session.and_then(|session| session.row.lease_ms);
        let lease_ms = lease_ms.unwrap_or(self.settings.lease_ms);
        self.group.renew_after(id, fence, lease_ms, context);
    }
}

pub(super) fn is_in_bounds(range: &SettleRange) -> bool {
    let count = u64::from(range.count);
    let kind = match range.kind {
        SettleKind::Nack { delay_ms } => delay_ms.unwrap_or(0) <= limits::DELAY_MS_MAX,
        SettleKind::Release { delay_ms } => delay_ms <= limits::DELAY_MS_MAX,
        SettleKind::Extend { lease_ms } => (1..=limits::LEASE_MS_MAX).contains(&lease_ms),
        SettleKind::Ack | SettleKind::Reject => true,
    };
    kind && count > 0
        && range.first_offset.0.checked_add(count).is_some()
        && range.first_fence.0.checked_add(count).is_some()
}

/// Appends a failed settlement, merging it into the previous one if both are contiguous and have the same range and status.
fn add_exception(exceptions: &mut Vec<SettleException>, next: SettleException) {
    if let Some(last) = exceptions.last_mut()
        && (last.range, last.status) == (next.range, next.status)
        && last.first_offset.plus(u64::from(last.count)) == next.first_offset
    {
        last.count = last.count.saturating_add(next.count);
        return;
    }
    exceptions.push(next);
}

#[cfg(test)]
mod tests;

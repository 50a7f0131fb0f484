//! How leases begin, change and end. Consecutive messages with matching leases are stored as one range, even if they
//! were granted separately.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::context::timer::Timer;
use crate::data::id::{Fence, LeaseTime, Offset, SessionId, saturating_u32};
use crate::data::limits::RENEWAL_PART;
use crate::data::row::{LeaseRow, Renewal, Reservation};
use crate::group::ConsumerGroup;
use crate::group::settled::fence_minus_offset;

impl ConsumerGroup {
    /// Finds up to `max` consecutive messages from `first` with the same delivery count. Returns their number, and that count if
    /// they were delivered before.
    pub(crate) fn delivered_alike(&self, first: Offset, max: u32) -> (u32, Option<u32>) {
        let (deliveries, end) = self.returned.alike(first, first.plus(max.into()));
        (saturating_u32(end.0 - first.0), deliveries)
    }

    /// Leases messages that were just taken out of the ready ones.
    pub(crate) fn lease(&mut self, first: Offset, lease: LeaseRow, context: &mut ApplyContext) {
        let count = u64::from(lease.count);
        self.pass(first.plus(count));
        if lease.delivered_before() {
            self.returned.remove(first, first.plus(count));
        }
        if self.left.len() > 0 {
            self.left.remove(first, first.plus(count));
        }
        self.next_fence = Fence(self.next_fence.0.saturating_add(count));
        self.in_flight = self.in_flight.saturating_add(count);
        let session = lease.session;
        if let Some(session) = session.and_then(|id| context.sessions.get_unmarked(&id)) {
            session.held = session.held.saturating_add(count);
            session.last_fence = lease.last_fence();
        }
        self.put_lease(first, lease, context);
    }

    /// The lease range that holds a message.
    pub(crate) fn lease_of(&self, at: Offset) -> Option<(&Offset, &LeaseRow)> {
        let before = self.leases.last_in(..=at);
        before.filter(|(first, lease)| first.plus(u64::from(lease.count)) > at)
    }

    /// The lease range that contains `from`, or else the next one, as (first offset, count).
    pub(crate) fn leased_at_or_after(&self, from: Offset) -> Option<(Offset, u64)> {
        let holding = self.lease_of(from);
        let found = holding.or_else(|| self.leases.first_in(from..));
        found.map(|(first, row)| (*first, u64::from(row.count)))
    }

    /// Adds a lease range, merging it into the directly preceding range if their leases match.
    fn put_lease(&mut self, first: Offset, lease: LeaseRow, context: &mut ApplyContext) {
        if let Some((start, total)) = self.lease_to_join(first, &lease)
            && let Some(before) = self.leases.get_mut(&start)
        {
            before.count = total;
            return;
        }
        let timer = Timer::Lease(self.queue, first);
        context.timers.insert((lease.deadline, timer));
        if let Some(session) = lease
            .session
            .and_then(|id| context.sessions.get_unmarked(&id))
        {
            session.leases.insert(first);
        }
        self.leases.insert(first, lease);
    }

    /// The start of the range that `next` can be merged into, and their combined count.
    fn lease_to_join(&self, first: Offset, next: &LeaseRow) -> Option<(Offset, u32)> {
        let (start, before) = self.leases.last_in(..first)?;
        let alike = start.plus(u64::from(before.count)) == first
            && fence_minus_offset(before.first_fence, *start)
                == fence_minus_offset(next.first_fence, first)
            && before.session == next.session
            && before.deadline == next.deadline
            && before.delivery_count == next.delivery_count
            && before.was_released == next.was_released
            && before.was_deferred == next.was_deferred
            && before.reservation == next.reservation
            && before.granted_at == next.granted_at;
        alike.then_some((*start, before.count.checked_add(next.count)?))
    }

    /// Removes `count` leases, starting at `from`, from the range that begins at `start`, and returns them
    /// as a separate range. The caller must give the messages a new state.
    fn cut_lease(
        &mut self,
        start: Offset,
        from: Offset,
        count: u32,
        context: &mut ApplyContext,
    ) -> Option<LeaseRow> {
        let whole = *self.leases.get(&start)?;
        let skip = saturating_u32(from.0.checked_sub(start.0)?);
        let rest = whole.count.checked_sub(skip)?.checked_sub(count)?;
        if skip == 0 {
            self.leases.remove(&start);
            let timer = Timer::Lease(self.queue, start);
            context.timers.remove(&(whole.deadline, timer));
            if let Some(session) = whole
                .session
                .and_then(|id| context.sessions.get_unmarked(&id))
            {
                session.leases.remove(&start);
            }
        } else if let Some(left) = self.leases.get_mut(&start) {
            left.count = skip;
        }
        let shifted = |by: u32, count: u32| LeaseRow {
            count,
            first_fence: Fence(whole.first_fence.0.saturating_add(u64::from(by))),
            ..whole
        };
        if rest > 0 {
            let first = from.plus(u64::from(count));
            self.put_lease(first, shifted(skip.saturating_add(count), rest), context);
        }
        Some(shifted(skip, count))
    }

    /// Ends `count` leases, starting at `from`, within the range that begins at `start`; `bytes` computes their size.
    /// The caller must give the messages a new state, or remove them.
    pub(crate) fn end_leases(
        &mut self,
        start: Offset,
        from: Offset,
        count: u32,
        bytes: &dyn Fn(&ApplyContext) -> u128,
        context: &mut ApplyContext,
    ) -> Option<LeaseRow> {
        let Some(ended) = self.cut_lease(start, from, count, context) else {
            context.halt("a lease is not where it was seen");
            return None;
        };
        self.in_flight = self.in_flight.saturating_sub(u64::from(count));
        if let Some(keys) = self.keys.existing_mut() {
            keys.note_ended(ended.session, from, from.plus(count.into()));
        }
        if let Some(id) = ended.session {
            self.note_end(id, &ended, bytes, context);
        }
        Some(ended)
    }

    /// Sets the deadline of `count` leases, starting at `from`, within the range that begins at `start`.
    pub(crate) fn extend_leases(
        &mut self,
        start: Offset,
        from: Offset,
        count: u32,
        deadline: LeaseTime,
        context: &mut ApplyContext,
    ) {
        // Fast path, since a renewal may touch very many ranges: update in place if the range needs no split or merge.
        if let Some(whole) = self.leases.get(&start).copied()
            && (start, whole.count) == (from, count)
            && self
                .lease_to_join(start, &LeaseRow { deadline, ..whole })
                .is_none()
            && let Some(lease) = self.leases.get_mut(&start)
        {
            lease.deadline = deadline;
            let timer = Timer::Lease(self.queue, start);
            context.timers.remove(&(whole.deadline, timer));
            context.timers.insert((deadline, timer));
            return;
        }
        match self.cut_lease(start, from, count, context) {
            Some(lease) => self.put_lease(from, LeaseRow { deadline, ..lease }, context),
            None => context.halt("a lease is not where it was seen"),
        }
    }

    /// Sets the reservation and the deadline of the lease at `at`.
    pub(crate) fn change_lease(
        &mut self,
        at: Offset,
        reservation: Reservation,
        deadline: LeaseTime,
        context: &mut ApplyContext,
    ) {
        let start = self.lease_of(at).map_or(at, |(start, _)| *start);
        let Some(mut lease) = self.cut_lease(start, at, 1, context) else {
            return context.halt("a lease is not where it was seen");
        };
        (lease.reservation, lease.deadline) = (reservation, deadline);
        self.put_lease(at, lease, context);
    }

    /// Renews a consumer's leases newer than `fence`, which it has just settled or extended: it has presumably not started those messages yet.
    /// The renewal is stored once in the session, with some slack, so that most settlements need not update it.
    /// It is looked up when a lease reaches its own deadline.
    pub(crate) fn renew_after(
        &mut self,
        id: SessionId,
        fence: Fence,
        lease_ms: u64,
        context: &mut ApplyContext,
    ) {
        let Some(session) = context.sessions.get(&id) else {
            return;
        };
        let needed = context.lease_now.plus_ms(lease_ms);
        let before = session.row.renewal;
        let is_fresh = before.is_some_and(|renewal| renewal.until >= needed);
        let until = match before {
            Some(renewal) if is_fresh && renewal.after <= fence => return,
            Some(renewal) if is_fresh => renewal.until,
            _ => needed.plus_ms(lease_ms / RENEWAL_PART),
        };
        if let Some(before) = before.filter(|before| before.after < fence) {
            self.keep_renewal(id, before, fence, context);
        }
        if let Some(session) = context.sessions.get_mut(&id) {
            let after = fence;
            session.row.renewal = Some(Renewal { after, until });
        }
    }

    /// Ends a renewal that was made with a longer lease duration, so that new leases do not get it. Existing leases keep its deadline.
    pub(crate) fn end_renewal(
        &mut self,
        id: SessionId,
        renewal: Renewal,
        context: &mut ApplyContext,
    ) {
        self.keep_renewal(id, renewal, self.next_fence, context);
        if let Some(session) = context.sessions.get_mut(&id) {
            session.row.renewal = None;
        }
    }

    /// Writes the deadline of `renewal` into the leases that it covers up to `fence`, which the next renewal will not cover. A worker that
    /// processes several messages at a time may still be working on them.
    fn keep_renewal(
        &mut self,
        id: SessionId,
        renewal: Renewal,
        fence: Fence,
        context: &mut ApplyContext,
    ) {
        let Some(session) = context.sessions.get(&id) else {
            return;
        };
        let mut passed_over: Vec<(Offset, u32, u32)> = Vec::new();
        for first in &session.leases {
            if let Some(lease) = self.leases.get(first)
                && lease.first_fence <= fence
                && lease.deadline < renewal.until
            {
                passed_over.push((*first, renewal.passes_over(lease), lease.count));
            }
        }
        for (first, skip, count) in passed_over {
            let from = first.plus(u64::from(skip));
            if skip < count {
                self.extend_leases(first, from, count - skip, renewal.until, context);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use crate::command::{SettleKind, UpdateQueue};
    use crate::stories::script::*;
    use crate::*;

    fn with_lease(lease_ms: u64) -> Script {
        let mut script = Script::newest();
        let settings = QueueSettings {
            lease_ms,
            ..QueueSettings::default()
        };
        script.run(create("q", settings));
        script
    }

    #[test]
    fn a_shorter_lease_holds_from_the_next_grant_on() {
        let mut script = with_lease(limits::LEASE_MS_MAX);
        script.run(attach("q", 1, 1));
        script.run(publish("q", 1));
        script.settle(vec![range(0, 1, 1, SettleKind::Ack)]);
        script.run(Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes: QueueChanges {
                lease_ms: Some(1_000),
                ..QueueChanges::default()
            },
            revision: None,
        }));
        script.run(publish("q", 1));
        assert_eq!(script.pass(1_000), vec!["s1 loses 1", "s1 gets 1@3 x2"]);
    }

    #[test]
    fn leases_that_were_extended_together_are_renewed_each_for_itself() {
        let mut script = with_lease(10_000);
        script.run(publish("q", 4));
        script.run(attach("q", 1, 4));
        let lease_ms = 1_000;
        script.settle(vec![range(0, 3, 1, SettleKind::Extend { lease_ms })]);
        script.pass(900);
        script.settle(vec![range(3, 1, 4, SettleKind::Ack)]);
        assert_eq!(script.pass(100), vec!["s1 loses 0", "q1 ready"]);
    }
}

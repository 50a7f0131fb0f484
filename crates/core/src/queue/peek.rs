//! Looking at a queue's messages without changing anything.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::id::{Fence, LeaseTime, Offset};
use crate::data::version::DEAD_LETTERS;
use crate::data::view::{MessageState, Peeked};
use crate::queue::Queue;

/// A message that a peek found, as (offset, state, when its delay or lease ends, delivery count).
type Found = (Offset, MessageState, Option<LeaseTime>, u32);

impl Queue {
    pub(crate) fn peek(
        &self,
        only: Option<MessageState>,
        from: Offset,
        limit: usize,
        context: &ApplyContext,
    ) -> Vec<Peeked> {
        let mut peeked = Vec::new();
        let mut at = from;
        while peeked.len() < limit {
            let Some(found) = self.next_message(only, at, context) else {
                break;
            };
            peeked.extend(self.peeked(found, context));
            let Some(next) = found.0.0.checked_add(1) else {
                break;
            };
            at = Offset(next);
        }
        peeked
    }

    /// Lists the dead letters from offset `from`: parked messages, and those dead-lettered into this queue. Examines up to `looks_max`
    /// current or former dead letters. Returns up to `limit` dead letters, and where to continue.
    pub(crate) fn dead_letters(
        &self,
        from: Offset,
        limit: usize,
        looks_max: usize,
        context: &ApplyContext,
    ) -> (Vec<Peeked>, Option<Offset>) {
        let mut found = Vec::new();
        let mut at = self.uncut(&context.messages, from);
        for _ in 0..looks_max {
            let moved = self
                .histories(&context.messages)
                .first_in(at..)
                .map(|(at, _)| *at);
            let parked = self.group.parked.first_in(at..).map(|(at, _)| at);
            let Some(next) = moved.into_iter().chain(parked).min() else {
                return (found, None);
            };
            at = next;
            if found.len() >= limit {
                break;
            }
            let history = self.histories(&context.messages).get(&next);
            let is_dead = history.is_some_and(|history| history.is_dead_in(&self.name));
            if is_dead || parked == Some(next) {
                let message = self.next_message(None, next, context);
                found.extend(message.and_then(|message| self.peeked(message, context)));
            }
            at = next.plus(1);
        }
        (found, Some(at))
    }

    fn peeked(
        &self,
        (offset, state, due, delivery_count): Found,
        context: &ApplyContext,
    ) -> Option<Peeked> {
        let message = self.message(&context.messages, offset)?;
        let history = self.history(&context.messages, offset);
        let mut history = history.cloned().unwrap_or_default();
        if let Some(parked) = self.group.parked.get(offset) {
            // For a parked message, include the history record that it will get when it is dead-lettered.
            let in_order = context.has(DEAD_LETTERS);
            self.note_death(&mut history, offset, (parked.reason, parked.at), in_order);
        }
        Some(Peeked {
            offset,
            message_id: message.id,
            body: message.body,
            state,
            delivery_count,
            deaths: history.deaths,
            redriven_by: history.redriven_by,
            failures: self.failures(offset, context),
            published_at: message.published_at,
            expires_at: context.messages[self.source].expires_at(offset),
            due,
        })
    }

    /// The first message at or after `at`, restricted to the state `only` if given.
    fn next_message(
        &self,
        only: Option<MessageState>,
        at: Offset,
        context: &ApplyContext,
    ) -> Option<Found> {
        let (group, uncut) = (&self.group, self.uncut(&context.messages, at));
        let wanted = |state| only.is_none_or(|only| only == state);
        let delivered = |at: Offset| group.returned.get(at).unwrap_or(0);
        let ready = || {
            let (first, _) = self.ready_at_or_after(&context.messages, at)?;
            Some((first, MessageState::Ready, None, delivered(first)))
        };
        let delayed = || {
            let (first, span) = group.delayed.at_or_after(uncut)?;
            let due = Some(span.value);
            Some((first, MessageState::Delayed, due, delivered(first)))
        };
        let scheduled = || {
            let (first, _, at) = group.scheduled.at_or_after(at)?;
            // Convert the wall time to lease time, assuming that both clocks advance equally from now on.
            let left = at.0.saturating_sub(context.wall_now.0);
            let due = Some(context.lease_now.plus_ms(left));
            Some((first, MessageState::Delayed, due, 0))
        };
        let leased = || {
            let (first, _) = group.leased_at_or_after(at)?;
            let lease = group.leases.get(&first)?;
            let holder = lease.session.and_then(|id| context.sessions.get(&id));
            let found = first.max(at);
            let skipped = found.0.saturating_sub(first.0);
            let fence = Fence(lease.first_fence.0.saturating_add(skipped));
            let deadline = lease.deadline;
            let deadline = holder.map_or(deadline, |session| session.deadline_of(fence, deadline));
            Some((
                found,
                MessageState::InFlight,
                Some(deadline),
                lease.delivery_count,
            ))
        };
        let parked = || {
            let (first, _) = group.parked.first_in(uncut..)?;
            Some((first, MessageState::Parked, None, delivered(first)))
        };
        let found: [Option<Found>; 5] = [
            wanted(MessageState::Ready).then(ready).flatten(),
            wanted(MessageState::Delayed).then(delayed).flatten(),
            wanted(MessageState::Delayed).then(scheduled).flatten(),
            wanted(MessageState::InFlight).then(leased).flatten(),
            wanted(MessageState::Parked).then(parked).flatten(),
        ];
        found.into_iter().flatten().min_by_key(|found| found.0)
    }
}

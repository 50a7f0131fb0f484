//! Delivers messages: creates leases, and the grants that describe the leased messages to consumers.
//!
//! A grant covers consecutive ready messages of one run with equal delivery counts, or one dead
//! letter. A lease range may span several successive grants, so it is split into grants again when
//! existing leases are reported.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::data::event::Event;
use crate::data::grant::Grant;
use crate::data::id::{Fence, LeaseTime, Offset, SessionId};
use crate::data::limits;
use crate::data::partitions::KeyWait;
use crate::data::row::{AttemptRow, LeaseRow, SessionRow};
use crate::data::trace::Recipient;
use crate::data::version::{DEAD_LETTERS, EVEN_TURNS, SHORT_ENTRIES};
use crate::messages::RunPart;
use crate::messages::runs::RunReader;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::queue::credit::Credit;

impl Queue {
    /// Hands ready messages to the waiting consumers, round robin. A consumer without competitors gets all that it can take in one turn.
    /// Returns false if this is a group whose stream must be cut before it can grant.
    pub(crate) fn hand_out(&mut self, context: &mut ApplyContext) -> bool {
        self.catch_up(&context.messages);
        self.set_key_wait(KeyWait::No);
        let is_single = self.settings.single_active_consumer;
        if is_single {
            self.group.ensure_active(context);
        }
        if self.settings.paused
            || is_single && self.group.others_hold(context)
            || self.is_behind(context)
        {
            self.group.stop_keeping_free(context);
            return true;
        }
        let mut turns_left = 0;
        while context.broken.is_none()
            && self.may_grant(context)
            && self.left_to_hand_out(context) > 0
            && !self.waits_for_keys(&context.messages)
            && let Some((id, alone)) = self.group.next_turn(context)
        {
            if self.overdue_stream(context).is_some() {
                return false;
            }
            if self.pass_over_all(context) {
                continue;
            }
            if self.next_fits(id, alone, context) {
                self.take_turn(id, alone, &mut turns_left, context);
            } else {
                self.group.leave_line(id, context);
            }
        }
        if self.waits_for_keys(&context.messages) && !self.group.line.is_empty() {
            self.set_key_wait(KeyWait::Waiting);
        }
        self.hand_out_followers(context)
    }

    /// How many more messages its consumers may get in this entry.
    pub(crate) fn left_to_hand_out(&self, context: &ApplyContext) -> u64 {
        match context.has(SHORT_ENTRIES) {
            true => limits::HANDED_OUT_PER_ENTRY_MAX
                .saturating_sub(self.group.handed_out)
                .into(),
            false => u64::MAX,
        }
    }

    /// Delivers one round-robin turn's messages to a waiting consumer. `turns_left` counts the turns that remain in the current round.
    fn take_turn(
        &mut self,
        id: SessionId,
        alone: bool,
        turns_left: &mut u64,
        context: &mut ApplyContext,
    ) {
        let turn = self.group.begin_turn(id, alone, context);
        let Some(session) = context.sessions.get(&id) else {
            return context.halt("a consumer in line has no session");
        };
        let mut credit = Credit::of_consumer(turn, session);
        let row = session.row.clone();
        let deadline = self.deadline_for(id, &row, context);
        if !alone && self.group.rivals(row.priority, 1) > 0 {
            let share = self.share(&row, turns_left, context);
            credit.messages = credit.messages.min(share);
        }
        self.limit_turn(&mut credit, context);
        while let Some(grant) = self.grant_front(&mut credit, deadline, Some(id), context) {
            self.deliver(id, &row, grant, &credit, context);
        }
        self.group.join_line(id, context);
    }

    /// A consumer's maximum batch size while others are waiting: the deliverable messages, divided by the turns left in the round.
    fn share(&self, row: &SessionRow, turns_left: &mut u64, context: &ApplyContext) -> u64 {
        let (quantum, ready) = (u64::from(limits::ROUND_ROBIN_QUANTUM), &self.group.ready);
        if !context.has(EVEN_TURNS) {
            return quantum;
        }
        // Give one message per turn: a stream's group cannot know how many of its unread messages will be blocked by their keys.
        if self.is_group()
            && let Some(next) = ready.next(false)
            && self.key_of(&context.messages, next.first).is_some()
        {
            return 1;
        }
        let grantable = (ready.len() - ready.aside_len()).saturating_sub(self.ready_gaps());
        let grantable = grantable.min(self.allowed(context.lease_now));
        if row.mode.plain_turns && grantable <= quantum {
            return 1;
        }
        if *turns_left == 0 {
            // Count only as many consumers as can get a message in this entry, however long the line is.
            let served = grantable.min(self.left_to_hand_out(context));
            *turns_left = 1 + self.group.rivals(row.priority, served.saturating_sub(1));
        }
        let share = grantable.div_ceil(*turns_left);
        *turns_left -= 1;
        share.clamp(1, quantum)
    }

    /// The deadline for the leases that a consumer is about to get.
    pub(crate) fn deadline_for(
        &mut self,
        id: SessionId,
        row: &SessionRow,
        context: &mut ApplyContext,
    ) -> LeaseTime {
        let lease_ms = row.lease_ms.unwrap_or(self.settings.lease_ms);
        let deadline = context.lease_now.plus_ms(lease_ms);
        if let Some(renewal) = row.renewal
            && renewal.until > deadline.plus_ms(lease_ms / limits::RENEWAL_PART)
        {
            self.group.end_renewal(id, renewal, context);
        }
        deadline
    }

    /// Caps a consumer's credit by the queue's rate limit and by the limit of deliveries per entry.
    pub(super) fn limit_turn(&self, credit: &mut Credit, context: &ApplyContext) {
        credit.messages = credit.messages.min(self.allowed(context.lease_now));
        credit.messages = credit.messages.min(self.left_to_hand_out(context));
    }

    /// Emits the `Delivered` event for a grant. `credit` is the consumer's remaining credit after the grant.
    pub(crate) fn deliver(
        &mut self,
        id: SessionId,
        row: &SessionRow,
        grant: Grant,
        credit: &Credit,
        context: &mut ApplyContext,
    ) {
        let to = Recipient::Session {
            session: id,
            client: row.client,
        };
        context.trace_grant(&grant, to);
        self.group.handed_out = self.group.handed_out.saturating_add(grant.count);
        context.events.push(Event::Delivered {
            session: id,
            owner: row.owner,
            grant,
        });
        if let Some(bytes) = credit.held_bytes()
            && let Some(session) = context.sessions.get_unmarked(&id)
        {
            session.held_bytes = bytes;
        }
    }

    /// Grants as many of the next ready messages as fit one grant and the credit. `None` if there are none.
    pub(crate) fn grant_front(
        &mut self,
        credit: &mut Credit,
        deadline: LeaseTime,
        session: Option<SessionId>,
        context: &mut ApplyContext,
    ) -> Option<Grant> {
        let alone = credit.turn.alone;
        if credit.messages == 0 {
            return None;
        }
        if self.is_group() {
            self.pass_over(alone, context);
        }
        let next = self.group.ready.next(alone)?;
        if next.priority < credit.turn.least_priority {
            return None;
        }
        let (first, max) = (next.first, next.count);
        let (grant, lease) = self.next_grant(first, max, credit, deadline, session, context)?;
        let count = u64::from(lease.count);
        self.group.ready.take_next(count, alone);
        self.begin_lease(first, lease, context);
        self.skip_gap(&context.messages);
        self.note_heads(first, first.plus(count), context);
        Some(grant)
    }

    /// Grants the message of a work queue `at` this offset, which must be ready, and must not wait for its key unless `session` owns that.
    pub(crate) fn grant_at(
        &mut self,
        at: Offset,
        credit: &mut Credit,
        deadline: LeaseTime,
        session: Option<SessionId>,
        context: &mut ApplyContext,
    ) -> Option<Grant> {
        let (grant, lease) = self.next_grant(at, 1, credit, deadline, session, context)?;
        self.take_out(at, 1, context);
        self.begin_lease(at, lease, context);
        self.note_heads(at, at.plus(1), context);
        Some(grant)
    }

    /// Builds one grant from up to `max` ready messages at `first`, and charges `credit`. The caller must begin the returned lease.
    #[inline]
    pub(super) fn next_grant(
        &self,
        first: Offset,
        max: u64,
        credit: &mut Credit,
        deadline: LeaseTime,
        session: Option<SessionId>,
        context: &mut ApplyContext,
    ) -> Option<(Grant, LeaseRow)> {
        context.messages[self.source].runs.bookmark(first);
        // The caller loops while anything is ready. So a ready message that cannot be granted
        // must halt the entry, or the loop would never end.
        let Some(run_part) =
            context.messages[self.source].run_part(first, max.min(credit.messages))
        else {
            context.halt("a ready message has no run");
            return None;
        };
        let group = &self.group;
        let mut count = run_part.count;
        if self.is_group() {
            count = self.in_one_grant(first, count);
            count = self.with_loaded_keys(&context.messages, first, count);
            count = self.with_free_keys(&context.messages, first, count);
            count = self.unexpired(first, count, context);
            context.wake_left = context.wake_left.saturating_sub(1);
        }
        let (count, delivered) = group.delivered_alike(first, count);
        let count = credit.take(&run_part, first, count);
        if count == 0 {
            return None;
        }
        let lease = LeaseRow {
            count,
            first_fence: group.next_fence,
            session,
            deadline,
            delivery_count: delivered.unwrap_or(0).saturating_add(1),
            was_released: delivered == Some(0),
            reservation: Default::default(),
            granted_at: match context.has(DEAD_LETTERS) {
                true => context.lease_now,
                false => LeaseTime(0),
            },
            was_deferred: false,
        };
        let grant = self.grant(&context.messages, first, &lease, &run_part);
        Some((grant, lease))
    }

    /// Leases and counts messages that were just taken out of the ready ones.
    pub(super) fn begin_lease(
        &mut self,
        first: Offset,
        lease: LeaseRow,
        context: &mut ApplyContext,
    ) {
        self.group.lease(first, lease, context);
        let count = u64::from(lease.count);
        self.add_unready(&context.messages, first, count);
        self.spend(count, context.lease_now);
        let counters = &mut self.counters;
        counters.granted = counters.granted.saturating_add(count);
        if lease.delivery_count > 1 {
            counters.redelivered = counters.redelivered.saturating_add(count);
        }
    }

    /// Builds one grant without leasing anything, from up to `max` consecutive ready messages of `priority`
    /// at or after `from`.
    pub(crate) fn show(
        &self,
        priority: u8,
        from: Offset,
        max: u64,
        context: &ApplyContext,
    ) -> Option<Grant> {
        let (store, now) = (&context.messages, context.lease_now);
        let (first, ready) = match self.is_group() {
            true if priority == limits::PRIORITY_DEFAULT => self.first_unexpired(from, context)?,
            _ => self.group.ready.of_priority(priority, from)?,
        };
        let run_part = store[self.source].run_part(first, ready.min(max))?;
        let count = self.unexpired(first, self.in_one_grant(first, run_part.count), context);
        let (count, delivered) = self.group.delivered_alike(first, count);
        let lease = LeaseRow {
            count,
            first_fence: Fence(0),
            session: None,
            deadline: now,
            delivery_count: delivered.unwrap_or(0).saturating_add(1),
            was_released: delivered == Some(0),
            granted_at: now,
            reservation: Default::default(),
            was_deferred: false,
        };
        Some(self.grant(store, first, &lease, &run_part))
    }

    /// Builds the grant for a lease on the first messages of a run part.
    fn grant(
        &self,
        store: &MessageStore,
        first: Offset,
        lease: &LeaseRow,
        run_part: &RunPart,
    ) -> Grant {
        let (run, k) = match self.correction(first) {
            Some(correction) => (correction, 0),
            None => (&run_part.run, first.0.saturating_sub(run_part.start.0)),
        };
        Grant {
            queue: self.id,
            first_offset: first,
            count: lease.count,
            first_fence: lease.first_fence,
            first_message_id: run.id_at(k),
            body: run.body_at(k),
            delivery_count: lease.delivery_count,
            delivered_before: lease.delivered_before(),
            deadline: lease.deadline,
            published_at: run.published_at,
            deaths: self
                .history(store, first)
                .map_or_else(Vec::new, |history| history.deaths.clone()),
        }
    }

    /// Converts a lease range to grants.
    pub(crate) fn tell(
        &self,
        store: &MessageStore,
        runs: &mut RunReader<'_>,
        first: Offset,
        lease: &LeaseRow,
        grants: &mut Vec<Grant>,
    ) {
        let mut told = 0;
        while let Some(left) = lease.count.checked_sub(told).filter(|left| *left > 0) {
            let at = first.plus(u64::from(told));
            let Some(run_part) = runs
                .at(at)
                .and_then(|run| store[self.source].part_of(run, at, u64::from(left)))
            else {
                return;
            };
            let part = LeaseRow {
                count: self.in_one_grant(at, run_part.count),
                first_fence: Fence(lease.first_fence.0.saturating_add(u64::from(told))),
                ..*lease
            };
            grants.push(self.grant(store, at, &part, &run_part));
            told = told.saturating_add(part.count);
        }
    }

    /// A session's leases as grants, in queue order. With a `key_prefetch` above 1 they are in the order in which they were granted.
    pub(crate) fn grants_held(&self, store: &MessageStore, session: &Session) -> Vec<Grant> {
        let mut grants = Vec::new();
        let mut runs = RunReader::new(&store[self.source]);
        for first in &session.leases {
            if let Some(lease) = self.group.leases.get(first) {
                let renewal = session.row.renewal;
                let older = renewal.map_or(0, |renewal| renewal.passes_over(lease));
                for (skip, count) in [(0, older), (older, lease.count.saturating_sub(older))] {
                    let first_fence = Fence(lease.first_fence.0.saturating_add(u64::from(skip)));
                    let part = LeaseRow {
                        count,
                        first_fence,
                        deadline: session.deadline_of(first_fence, lease.deadline),
                        ..*lease
                    };
                    self.tell(
                        store,
                        &mut runs,
                        first.plus(u64::from(skip)),
                        &part,
                        &mut grants,
                    );
                }
            }
        }
        if session.row.key_prefetch > 1 {
            grants.sort_by_key(|grant| grant.first_fence);
        }
        grants
    }

    /// Those of an attempt's leases that are still held under the same fence.
    pub(crate) fn grants_of_attempt(
        &self,
        store: &MessageStore,
        attempt: &AttemptRow,
    ) -> Vec<Grant> {
        let mut grants = Vec::new();
        let mut runs = RunReader::new(&store[self.source]);
        let tell = |first, part: &LeaseRow| self.tell(store, &mut runs, first, part, &mut grants);
        self.group.each_held(attempt, tell);
        grants
    }

    /// Whether the message is ready, and does not wait for its key.
    pub(crate) fn is_grantable(&self, at: Offset) -> bool {
        let found = self.group.ready.grantable_from(at);
        found.is_some_and(|(first, _)| first <= at)
    }

    /// Whether the owner of a key, or a `Receive` with offsets, can get a message.
    pub(crate) fn grants_by_offset(&mut self, context: &mut ApplyContext) -> bool {
        !self.settings.paused && self.allowed(context.lease_now) > 0 && !self.is_behind(context)
    }

    /// Whether a `Receive` gets messages, if any are ready.
    pub(crate) fn is_receivable(&self, context: &ApplyContext) -> bool {
        let aside = self.group.ready.aside_len();
        let is_taken = self.group.active.is_some() || self.group.in_flight > 0;
        !(self.settings.paused || self.settings.single_active_consumer && is_taken)
            && self.allowed(context.lease_now) > 0
            && (aside == 0 || aside < self.ready_count(&context.messages))
            && self.group.seeking().is_none()
            && !self.waits_for_keys(&context.messages)
    }
}

#[cfg(test)]
mod tests {
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    #[test]
    fn a_ready_message_without_its_run_halts_and_does_not_spin() {
        let mut script = Script::with_queues(&["q"]);
        let id = script.queue("q").id;
        let queue = script.state.queues.get_mut(&id).unwrap();
        let ready = &mut queue.group.ready;
        ready.put(Offset(7), 1, limits::PRIORITY_DEFAULT, false);
        let entry = Entry {
            stamps: Stamps::default(),
            commands: vec![attach("q", 1, 1)],
            acts: std::vec![],
        };
        let next = script.state.applied_index() + 1;
        let halt = script.state.apply(next, &entry, &()).unwrap_err();
        assert_eq!(halt.reason, "a ready message has no run");
    }
}

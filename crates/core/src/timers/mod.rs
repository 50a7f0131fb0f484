//! Timers: they end leases and delays, delete idle queues, and forget old answers.
//!
//! This file fires the lease-time timers. `schedule` makes delayed messages ready by wall time. `retention` removes and frees old stream
//! messages. `aborts` ends forgotten transactions. Message expiry is not a timer: it runs before messages are handed out (see `dead_letters/expiry.rs`).

mod aborts;
pub(crate) mod idle_queues;
mod retention;
pub(crate) mod schedule;

use crate::context::timer::{Cleanup, Timer};
use crate::data::event::SessionEnd;
use crate::data::failure::FailureKind;
use crate::data::id::{LeaseTime, Offset, ProducerId, QueueId};
use crate::data::limits;
use crate::data::row::Reservation;
use crate::data::version::{
    CAREFUL_DELIVERY, LASTING_NAMES, REQUESTS_OUTLAST_OUTAGES, SHORT_ENTRIES,
};
use crate::queue::failures::Cause;
use crate::state::{State, producer};

impl State {
    /// When the leader must write the next entry, even without commands: at the earliest timer, delay, expiry or end of a deduplication window,
    /// or at [`State::lease_now`] while work is left over. Wall times are converted as if both clocks advanced equally, and may be too early.
    /// Cleanups of settlements, attempts and producers set no deadline, so that an idle cluster writes nothing.
    #[must_use]
    pub fn next_deadline(&self) -> Option<LeaseTime> {
        let now = self.context.lease_now;
        let left_over = [
            &self.unparking,
            &self.overfull,
            &self.context.handing_out,
            &self.context.changed_streams,
            &self.context.messages.freeing,
        ];
        if left_over.iter().any(|queues| !queues.is_empty())
            || !self.unbound.is_empty()
            || !self.policies.pending.is_empty()
            || !self.transactionals.aborting.is_empty()
        {
            return Some(now);
        }
        let timer = self.context.timers.first().map(|(due, _)| *due);
        let timer = timer.filter(|due| *due != LeaseTime::NEVER);
        let end = self.context.ends.first().map(|(due, _)| *due);
        let by_wall_time = [&self.context.scheduled, &self.context.messages.expiries];
        let by_wall_time = by_wall_time.into_iter().filter_map(|times| times.first());
        let by_wall_time = by_wall_time.map(|(due, _)| *due).chain(self.next_cut());
        let statuses = self.context.statuses.next_deadline(self.context.wall_now);
        let by_wall_time = by_wall_time.chain(statuses);
        let by_wall_time = by_wall_time.map(|due| {
            let left = due.0.saturating_sub(self.context.wall_now.0);
            now.plus_ms(left)
        });
        let by_lease_time = timer
            .into_iter()
            .chain(end)
            .chain(self.context.memberships.next_deadline())
            .chain(self.transactionals.open.first().map(|(due, _)| *due));
        let by_lease_time = by_lease_time.chain(self.context.deduplication.next_deadline(now));
        let next = by_lease_time.chain(by_wall_time).min()?;
        Some(next.max(now))
    }

    /// Whether any publish request ids are remembered. If so, the leader must write an entry every [`limits::REQUEST_TICK_MS`], or an idle
    /// period would be mistaken for an outage.
    #[must_use]
    pub fn knows_requests(&self) -> bool {
        self.has(REQUESTS_OUTLAST_OUTAGES) && self.requests.any_known(self.context.wall_now)
    }

    /// Fires expired timers, oldest first, up to the entry's limit, and then unparks messages. Expired queues are deleted last, since a long
    /// queue takes many entries and must not delay the other work.
    pub(crate) fn fire_due(&mut self) {
        let mut left = limits::EXPIRIES_PER_ENTRY_MAX;
        while left > 0
            && self.context.broken.is_none()
            && let Some((due, timer)) = self.context.timers.first().copied()
            && due <= self.context.lease_now
        {
            let fired = self.fire(due, timer, left);
            self.hand_out();
            left = left.saturating_sub(fired.max(1));
        }
        left = left.saturating_sub(self.fire_scheduled(left));
        while left > 0
            && self.context.broken.is_none()
            && let Some(queue) = self.unparking.first().copied()
        {
            if self.unpark_one(queue) {
                self.hand_out();
                left -= 1;
            }
        }
        self.end_queues(left);
        self.remove_unbound_exchanges();
        self.context.memberships.fire_due(self.context.lease_now);
        self.use_emptied_groups();
    }

    /// Fires a timer and returns its cost: 1 per message, or 1 for a session without messages.
    fn fire(&mut self, due: LeaseTime, timer: Timer, max: usize) -> usize {
        match timer {
            Timer::Lease(queue, first) => {
                if !self.renew_lease(queue, first) && !self.wait_for_reserved(queue, first) {
                    return self.expire_one(queue, first);
                }
            }
            Timer::Delay(queue, first) => self.end_one_delay(queue, first),
            Timer::Grace(session) if self.left_in_order(session) && self.ends_in_parts(session) => {
                self.give_back_part(session, self.first_held(session));
                return limits::DELETED_PER_COMMAND_MAX;
            }
            Timer::Grace(session) if self.left_in_order(session) => {
                let held = self.context.sessions.get(&session);
                let held = held.map_or(0, |session| session.held as usize);
                self.fail_first_held(session);
                self.context.timers.remove(&(due, timer));
                self.end_session(session, SessionEnd::GraceOver, true);
                return held;
            }
            Timer::Grace(session) => {
                let (taken, all) = self.expire_held(session, max);
                if all {
                    self.context.timers.remove(&(due, timer));
                    self.end_session(session, SessionEnd::GraceOver, false);
                }
                return taken;
            }
            Timer::KeptFree(queue) => match self.change(queue) {
                Some((queue, context)) => queue.group.give_up_keeping_free(context),
                None => self
                    .context
                    .halt("a consumer is kept free without its queue"),
            },
            Timer::Allowance(queue) => match self.change(queue) {
                Some((queue, context)) => queue.group.end_wait_for_allowance(context),
                None => self.context.halt("a rate without its queue"),
            },
        }
        1
    }

    /// Makes the first message of a delayed span ready because its time has come.
    fn end_one_delay(&mut self, id: QueueId, first: Offset) {
        let Some((queue, context)) = self.change(id) else {
            return self.context.halt("a delay without its queue");
        };
        match queue.group.end_delay(first, 1, context) {
            Some(_) => {
                queue.sub_unready(&context.messages, first, 1);
                let deliveries = queue.group.returned.get(first).unwrap_or(0);
                queue.make_ready(first, 1, deliveries, context);
                queue.note_arrival(context);
            }
            None => context.halt("a delay without its message"),
        }
    }

    /// The new deadline of a lease range whose timer has fired: its holder has settled an earlier message, or is bound and connected.
    /// Also returns how many of the leases get it.
    fn renewed_deadline(&self, id: QueueId, first: Offset) -> Option<(LeaseTime, u32)> {
        let queue = self.queues.get(&id)?;
        let lease = queue.group.leases.get(&first)?;
        let holder = self.context.sessions.get(&lease.session?)?;
        let mut until = holder.deadline_of(lease.first_fence, lease.deadline);
        if until == lease.deadline && holder.row.mode.bound && holder.connected() {
            let lease_ms = holder.row.lease_ms.unwrap_or(queue.settings.lease_ms);
            until = self.context.lease_now.plus_ms(lease_ms);
        }
        // If the session's renewal begins inside the range, the leases from there on get their own timer.
        let older = holder.row.renewal.map(|renewal| renewal.passes_over(lease));
        let count = older.filter(|count| *count > 0).unwrap_or(lease.count);
        (until > lease.deadline).then_some((until, count))
    }

    /// Renews a lease range at its deadline, if it is entitled to that. Returns whether it did.
    fn renew_lease(&mut self, id: QueueId, first: Offset) -> bool {
        let Some((until, count)) = self.renewed_deadline(id, first) else {
            return false;
        };
        if let Some((queue, context)) = self.change(id) {
            let group = &mut queue.group;
            group.extend_leases(first, first, count, until, context);
        }
        true
    }

    /// Makes a lease overdue at its deadline, if its end would recall a reserved one. Returns whether it did.
    fn wait_for_reserved(&mut self, id: QueueId, at: Offset) -> bool {
        let queue = self.queues.get(&id);
        let must_wait = queue.is_some_and(|queue| queue.must_wait(at, &self.context));
        if must_wait && let Some((queue, context)) = self.change(id) {
            queue.set_reservation(at, Reservation::Overdue, None, context);
        }
        must_wait
    }

    /// Ends the first lease of a range because it has expired. Returns how many leases ended, including recalled ones.
    pub(crate) fn expire_one(&mut self, id: QueueId, first: Offset) -> usize {
        let next = self.recall_for(id, first, first.plus(1), None);
        let (Some(next), Some((queue, context))) = (next, self.change(id)) else {
            self.context.halt("a lease without its queue");
            return 1;
        };
        let Some(lease) = queue.end_leases(first, first, 1, context) else {
            return 1;
        };
        queue.counters.leases_expired = queue.counters.leases_expired.saturating_add(1);
        if let Some(holder) = lease.session
            && context.has(CAREFUL_DELIVERY)
        {
            queue.group.note_lapse(holder, &lease, context);
        }
        self.tell_holder_lost(id, first, &lease);
        let cause = Cause::silent(FailureKind::LeaseExpired);
        self.fail(id, first, &lease, None, cause);
        next.with_recalled()
    }

    /// Runs the cleanups that are due, up to the entry's limit.
    pub(crate) fn forget_due(&mut self) {
        let mut left = limits::EXPIRIES_PER_ENTRY_MAX;
        while left > 0
            && let Some((due, cleanup)) = self.context.cleanups.first().copied()
            && due <= self.context.lease_now
        {
            left = left.saturating_sub(self.forget(due, cleanup, left));
        }
        let mut left = limits::EXPIRIES_PER_ENTRY_MAX;
        while left > 0
            && let Some((used_at, id)) = self.producer_uses.first().copied()
            && producer::forgotten_at(used_at) <= self.context.wall_now
        {
            let producer = self.producers.get(&id);
            let has_name = producer.is_some_and(|producer| producer.row.name.is_some());
            match has_name && self.has(LASTING_NAMES) {
                true => self.rest_producer(id),
                false => self.forget_producer(id),
            }
            left -= 1;
        }
        let mut left = limits::EXPIRIES_PER_ENTRY_MAX;
        while left > 0
            && let Some(forgotten) = self.requests.forget_some(self.context.wall_now)
        {
            left = left.saturating_sub(forgotten);
        }
        self.forget_transactions();
        self.sequences.forget_due(&self.context);
        self.transactionals.forget_due(self.context.wall_now);
    }

    /// Forgets up to `max` rows by one cleanup. Returns the work done, at least 1.
    fn forget(&mut self, due: LeaseTime, cleanup: Cleanup, max: usize) -> usize {
        let (Cleanup::Settled(id, _) | Cleanup::Attempt(id, _)) = cleanup;
        let Some(queue) = self.queues.get_mut(&id) else {
            self.context.cleanups.remove(&(due, cleanup));
            return 1;
        };
        self.context.dirty.insert(id);
        match cleanup {
            Cleanup::Settled(_, bucket) => {
                let (done, all) = queue.group.forget_settled(bucket, max);
                if all {
                    self.context.cleanups.remove(&(due, cleanup));
                }
                done.max(1)
            }
            Cleanup::Attempt(_, number) => {
                // Charge for looking up each of the attempt's lease ranges: ten lookups cost as much as one timer.
                let attempt = queue
                    .group
                    .attempts
                    .get(&number)
                    .filter(|_| self.context.has(SHORT_ENTRIES));
                let looks = attempt.map_or(0, |attempt| attempt.leases.len() / 10);
                if !queue.group.keep_attempt(number, &mut self.context) {
                    queue.group.forget_attempt(number, &mut self.context);
                }
                1 + looks
            }
        }
    }

    /// Reduces an idle named producer to what its owner needs to resume.
    fn rest_producer(&mut self, id: ProducerId) {
        let Some(producer) = self.producers.get_mut(&id) else {
            return self.context.halt("a producer was used that is not there");
        };
        producer.rest();
        self.producer_uses.remove(&(producer.row.used_at, id));
        self.awake_producers.take(&producer.row.namespace, 1);
    }
}

#[cfg(test)]
mod tests {
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    #[test]
    fn an_expired_lease_is_a_failed_delivery() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 2));
        script.run(attach("q", 1, 1));
        assert_eq!(script.pass(29_999), vec![""; 0]);
        let told = vec!["s1 loses 0", "s1 gets 0@2 x2", "q1 ready"];
        assert_eq!(script.pass(1), told);
        assert_eq!(script.queue("q").counters.leases_expired, 1);
    }

    #[test]
    fn an_ack_in_the_entry_of_the_expiry_wins() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 1));
        script.receive("q", 1, "a");
        script.pass(29_000);
        let stamps = Stamps {
            lease_now: LeaseTime(30_000),
            wall_now: WallTime(0),
        };
        let ack = settle(vec![range(0, 1, 1, crate::command::SettleKind::Ack)]);
        let outcomes = script.entry(stamps, vec![ack]);
        let (exceptions, fates) = (vec![], vec![]);
        assert_eq!(outcomes, vec![Outcome::Settled { exceptions, fates }]);
        assert_eq!(script.queue("q").counters.acknowledged, 1);
    }

    #[test]
    fn lease_time_goes_on_by_a_second_at_most_and_never_back() {
        let mut script = Script::with_queues(&["q"]);
        let mut stamp = |lease, wall| {
            let stamps = Stamps {
                lease_now: LeaseTime(lease),
                wall_now: WallTime(wall),
            };
            script.entry(stamps, vec![]);
            (script.state.lease_now().0, script.state.wall_now().0)
        };
        assert_eq!(stamp(600, 1_000_000), (600, 1_000_000));
        assert_eq!(stamp(u64::MAX, 5), (1_600, 1_000_000));
        assert_eq!(stamp(3, 1_000_001), (1_600, 1_000_001));
    }

    #[test]
    fn a_thousand_expire_per_entry_oldest_first() {
        let mut script = Script::with_queues(&["q"]);
        for attempt in ["a", "b", "c"] {
            script.run(publish("q", 600));
            script.receive("q", 600, attempt);
        }
        script.pass(29_000);
        script.pass(1_000);
        assert_eq!(script.counts("q"), [1_000, 0, 800, 0]);
        assert_eq!(script.state.next_deadline(), Some(script.state.lease_now()));
        // No message is granted twice: the messages whose expiry has not been processed yet are still leased.
        let told = in_words(&script.receive("q", 1_000, "d"));
        assert_eq!(told, vec!["0-599@1801 x2", "600-999@2401 x2"]);
        assert_eq!(script.counts("q"), [800, 0, 1_000, 0]);
    }

    #[test]
    fn expiry_gives_up_in_the_end() {
        let mut script = Script::new();
        script.run(create("q", dead_to("dead", 1)));
        script.run(create("dead", QueueSettings::default()));
        script.run(publish("q", 2));
        script.receive("q", 2, "a");
        assert_eq!(script.pass(30_000), vec!["q2 ready"]);
        let dead = in_words(&script.receive("dead", 9, "b"));
        let each = |at: u64| std::format!("{at}@{} x1 q:MaxDeliveries*1", at + 1);
        assert_eq!(dead, vec![each(0), each(1)]);
        let late = script.settle(vec![range(0, 2, 1, crate::command::SettleKind::Ack)]);
        assert_eq!(late, vec!["0-1 NotFound"]);
    }
}

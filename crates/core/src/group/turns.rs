//! Chooses the next consumer to serve, and whether it gets ordinary messages or one that must be granted alone.
//!
//! Consumers with credit wait in line. One that let leases expire comes last, with credit for one message, until it settles or extends a
//! lease. It gets nothing while any other consumer has credit, even one that is not being served at the moment.
//!
//! A message that is granted *alone* goes to a consumer that holds nothing. If all consumers are busy, the first in line is *kept free*: it
//! gets nothing else. Its work may take hours, so that wait has a timeout. For a while after a timeout, these messages go to the first in
//! line at once, so that many of them do not stall the queue. Their holder gets nothing more until it settles or extends the lease.
//! Priority decides between these messages and ordinary ones. At equal priority the two kinds alternate, so that neither starves.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::context::timer::Timer;
use crate::data::id::{Fence, SessionId};
use crate::data::limits::{IDLE_SOUGHT_MAX, KEPT_FREE_MS_MAX, KEPT_FREE_PAUSE_MS};
use crate::data::row::{Alone, Lapse, LeaseRow};
use crate::group::{ConsumerGroup, KeptFree};

/// Selects the messages that a consumer or a `Receive` may get in one delivery turn.
#[derive(Clone, Copy)]
pub(crate) struct Turn {
    /// Whether the turn is for one message that is granted alone.
    pub(crate) alone: bool,
    /// The lowest priority that this turn may deliver. Lower priorities must not overtake a waiting message that is to be delivered alone.
    pub(crate) least_priority: u8,
}

impl Turn {
    /// The turn for messages that need not be next: further ones of the keys that a consumer holds, and those that it fetches by offset.
    pub(crate) const OUT_OF_ORDER: Self = Self {
        alone: false,
        least_priority: 0,
    };
}

impl ConsumerGroup {
    /// Notes that some of a consumer's leases have ended.
    pub(crate) fn note_end(
        &mut self,
        id: SessionId,
        ended: &LeaseRow,
        bytes: &dyn Fn(&ApplyContext) -> u128,
        context: &mut ApplyContext,
    ) {
        let Some(session) = context.sessions.get_unmarked(&id) else {
            return;
        };
        session.held = session.held.saturating_sub(u64::from(ended.count));
        if session.held == 0 {
            context.session_counts.set_idle(id, &session.row, true);
        }
        let counts_bytes = session.row.prefetch_bytes.is_some();
        match session.row.alone {
            Alone::Waits if session.held == 0 => self.stop_keeping_free(context),
            // The message that was delivered alone is the consumer's latest delivery, so `last_fence` identifies its lease.
            Alone::Holds if session.last_fence == ended.last_fence() => {
                self.end_alone(id, context);
            }
            _ => {}
        }
        if counts_bytes {
            let bytes = bytes(context);
            if let Some(session) = context.sessions.get_unmarked(&id) {
                session.held_bytes = session.held_bytes.saturating_sub(bytes);
            }
        }
        self.join_line(id, context);
    }

    /// Called after a consumer extends leases up to `last_fence`. If they include its message that was delivered alone, that message has not
    /// crashed it, so normal deliveries resume.
    pub(crate) fn note_extension(
        &mut self,
        id: SessionId,
        last_fence: Fence,
        context: &mut ApplyContext,
    ) {
        let session = context.sessions.get(&id);
        let holds_it = |session: &Session| {
            session.row.alone == Alone::Holds && session.last_fence == last_fence
        };
        if session.is_some_and(holds_it) {
            self.end_alone(id, context);
        }
    }

    /// Lets a consumer get ordinary messages again after one that was granted alone.
    pub(crate) fn end_alone(&mut self, id: SessionId, context: &mut ApplyContext) {
        if let Some(session) = self.leave_line(id, context) {
            session.row.alone = Alone::No;
        }
        self.join_line(id, context);
    }

    /// Picks the next consumer to serve. The flag is true if it gets a message that must be delivered alone. `None` if no consumer can take
    /// any ready message.
    pub(crate) fn next_turn(&mut self, context: &mut ApplyContext) -> Option<(SessionId, bool)> {
        let (alone, others) = (self.ready.highest(true), self.ready.highest(false));
        if alone.is_none() {
            // No message needs to be delivered alone any more, so release the consumer that was reserved for one.
            self.stop_keeping_free(context);
        } else if self.alone_is_first()
            && let Some(id) = self.next_for_alone(context)
        {
            return Some((id, true));
        }
        others?;
        let mut takers = self.takers(context);
        let id = takers.find(|id| Some(*id) != self.kept_free());
        // The reserved consumer may still get messages of a higher priority than the one that it is reserved for.
        let kept_free = self.kept_free().filter(|_| others > alone);
        Some((id.or(kept_free)?, false))
    }

    /// Whether a message that is granted alone is next. The higher priority wins, and at equal priority the kinds alternate.
    fn alone_is_first(&self) -> bool {
        match (self.ready.highest(true), self.ready.highest(false)) {
            (Some(alone), Some(others)) if alone == others => self.alone_next,
            (alone, others) => alone > others,
        }
    }

    /// Takes a consumer out of the line for its turn.
    pub(crate) fn begin_turn(
        &mut self,
        id: SessionId,
        alone: bool,
        context: &mut ApplyContext,
    ) -> Turn {
        if self.kept_free() == Some(id) {
            self.give_up_keeping_free(context);
        }
        if let Some(session) = self.leave_line(id, context)
            && alone
            && !session.row.mode.plain_turns
        {
            session.row.alone = Alone::Holds;
        }
        self.turn(alone)
    }

    pub(crate) fn begin_receive(&mut self) -> Turn {
        self.turn(self.alone_is_first())
    }

    /// Begins a turn for a message delivered alone (if `alone`) or for ordinary messages. At equal priority, the two kinds alternate.
    fn turn(&mut self, alone: bool) -> Turn {
        let waiting = self.ready.highest(true);
        let has_to_wait = alone || self.alone_is_first();
        let least_priority = match waiting.filter(|_| !has_to_wait) {
            Some(priority) => priority + u8::from(self.alone_next),
            None => 0,
        };
        self.alone_next = !alone && waiting.is_some();
        Turn {
            alone,
            least_priority,
        }
    }

    /// Picks the consumer for the next message that must be delivered alone. `None` while waiting for a reserved consumer to become idle.
    fn next_for_alone(&mut self, context: &mut ApplyContext) -> Option<SessionId> {
        let idle = self.idle_in_line(context);
        if idle.is_some() || self.kept_free().is_some() {
            return idle;
        }
        let first = self.takers(context).next()?;
        let in_vain = self.kept_free.as_ref().map(|kept_free| kept_free.until);
        if in_vain.is_some_and(|until| context.lease_now < until.plus_ms(KEPT_FREE_PAUSE_MS))
            || context.sessions.get(&first)?.row.mode.plain_turns
        {
            return Some(first);
        }
        self.keep_free(first, context);
        None
    }

    /// The first consumer that may get a turn and holds nothing.
    fn idle_in_line(&self, context: &ApplyContext) -> Option<SessionId> {
        let is_idle = |id: &SessionId| {
            let session = context.sessions.get(id);
            session.is_some_and(|session| session.held == 0)
        };
        let mut sought = self.takers(context).take(IDLE_SOUGHT_MAX);
        sought.find(is_idle)
    }

    /// Withholds messages from a consumer in line until it holds nothing, for a limited time.
    fn keep_free(&mut self, id: SessionId, context: &mut ApplyContext) {
        if let Some(session) = context.sessions.get_mut(&id) {
            session.row.alone = Alone::Waits;
        }
        let until = context.lease_now.plus_ms(KEPT_FREE_MS_MAX);
        context.timers.insert((until, Timer::KeptFree(self.queue)));
        let consumer = Some(id);
        self.kept_free = Some(Box::new(KeptFree { consumer, until }));
    }

    pub(crate) fn kept_free(&self) -> Option<SessionId> {
        self.kept_free.as_ref()?.consumer
    }

    /// Ends the reservation of a consumer, which keeps its place in line. The next turn goes to the messages that must be delivered alone.
    pub(crate) fn stop_keeping_free(&mut self, context: &mut ApplyContext) {
        let Some(id) = self.kept_free() else {
            return;
        };
        self.alone_next = true;
        if let Some(kept_free) = self.kept_free.take() {
            let timer = Timer::KeptFree(self.queue);
            context.timers.remove(&(kept_free.until, timer));
        }
        if let Some(session) = context.sessions.get_mut(&id) {
            session.row.alone = Alone::No;
        }
    }

    /// Abandons the reservation of a consumer that is still busy, on timeout or for a higher-priority message. No consumer is then reserved
    /// for `KEPT_FREE_PAUSE_MS`.
    pub(crate) fn give_up_keeping_free(&mut self, context: &mut ApplyContext) {
        let before = self.kept_free.as_deref().copied();
        self.stop_keeping_free(context);
        self.kept_free = before.map(|before| {
            Box::new(KeptFree {
                consumer: None,
                until: before.until.min(context.lease_now),
            })
        });
    }

    /// Records that a consumer let a lease range expire, and moves it to the last part of the line.
    pub(crate) fn note_lapse(
        &mut self,
        id: SessionId,
        ended: &LeaseRow,
        context: &mut ApplyContext,
    ) {
        let Some(session) = self.leave_line(id, context) else {
            return;
        };
        let (first, last) = (ended.first_fence, ended.last_fence());
        let before = session.row.lapse;
        let follows = |lapse: &Lapse| lapse.last_fence.0.checked_add(1) == Some(first.0);
        let goes_on = before.filter(follows);
        let lapse = Lapse {
            first_fence: goes_on.map_or(first, |lapse| lapse.first_fence),
            last_fence: last,
        };
        session.row.lapse = Some(lapse);
        if let Some(before) = before {
            self.lapsed.remove(&before.last_fence);
        }
        self.lapsed.insert(last, (id, lapse));
        self.join_line(id, context);
        self.replace_active(id);
    }

    /// Called when a consumer settles or extends a lease. That shows it is alive, so its penalty for expired leases is lifted.
    pub(crate) fn note_alive(&mut self, id: SessionId, context: &mut ApplyContext) {
        let session = context.sessions.get(&id);
        let Some(lapse) = session.and_then(|session| session.row.lapse) else {
            return;
        };
        self.lapsed.remove(&lapse.last_fence);
        if let Some(session) = self.leave_line(id, context) {
            session.row.lapse = None;
        }
        self.join_line(id, context);
    }

    /// Returns (the session that let the lease with `fence` expire, if known; how many consecutive fences from `fence` share that result).
    pub(crate) fn who_let_lapse(&self, fence: Fence) -> (Option<SessionId>, u64) {
        let (who, end) = match self.lapsed.range(fence..).next() {
            Some((last, (id, lapse))) if lapse.first_fence <= fence => {
                (Some(*id), last.0.saturating_add(1))
            }
            Some((_, (_, lapse))) => (None, lapse.first_fence.0),
            None => (None, u64::MAX),
        };
        (who, end.saturating_sub(fence.0).max(1))
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use crate::command::{PurgeQueue, SettleKind};
    use crate::stories::script::*;
    use crate::*;

    const ACK: SettleKind = SettleKind::Ack;
    const NACK: SettleKind = SettleKind::Nack { delay_ms: None };

    fn with_queue() -> Script {
        let mut script = Script::newest();
        let settings = QueueSettings {
            retry_backoff: Some(RetryBackoff::NO_WAIT),
            ..QueueSettings::default()
        };
        script.run(create("q", settings));
        script
    }

    /// Message 0 is leased for the fifth time; next time it is granted alone.
    fn with_worn_message() -> Script {
        let mut script = with_queue();
        script.run(publish("q", 1));
        script.isolate("q", 1);
        script.receive("q", 1, "5");
        script
    }

    #[test]
    fn who_hangs_is_not_trusted_for_what_somebody_else_says_again() {
        let mut script = with_queue();
        script.run(attach("q", 1, 1));
        script.run(attach("q", 2, 1));
        script.run(publish("q", 2));
        script.run(prefetch(1, 16));
        script.settle(vec![range(1, 1, 2, ACK)]);
        script.run(prefetch(2, 0));
        // Consumer 1 lets the leases with fences 1 and 3 expire. Fence 2, between them, belonged to consumer 2.
        script.pass(2 * limits::LEASE_MS_DEFAULT);
        let again = script.settle(vec![range(1, 1, 2, ACK)]);
        assert_eq!(again, vec!["1 AlreadySettled"]);
        script.run(publish("q", 15));
        assert_eq!(script.events, vec!["q1 ready"]);
    }

    #[test]
    fn who_takes_nothing_more_is_not_the_one_that_is_kept_free() {
        let mut script = with_worn_message();
        script.run(attach("q", 1, 2));
        script.run(attach("q", 2, 2));
        script.run(publish("q", 1));
        script.run(publish("q", 1));
        script.settle(vec![range(0, 1, 5, NACK)]);
        script.run(prefetch(1, 0));
        script.run(publish("q", 1));
        assert_eq!(script.events, vec!["q1 ready"]);
        script.settle(vec![range(2, 1, 7, ACK)]);
        assert_eq!(script.events, vec!["s2 gets 0@8 x6"]);
    }

    #[test]
    fn who_was_kept_free_gets_the_message_however_many_others_are_in_line() {
        let mut script = with_worn_message();
        let consumers = 2 * limits::IDLE_SOUGHT_MAX as u64;
        for id in 1..=consumers {
            script.run(attach("q", id, 2));
        }
        for _ in 1..=consumers {
            script.run(publish("q", 1));
        }
        script.settle(vec![range(0, 1, 5, NACK)]);
        script.run(publish("q", 1));
        assert_eq!(script.events, vec!["s2 gets 129@134 x1", "q1 ready"]);
        script.settle(vec![range(1, 1, 6, ACK)]);
        assert_eq!(script.events, vec!["s1 gets 0@135 x6"]);
    }

    #[test]
    fn nobody_is_kept_free_for_a_message_that_is_gone() {
        let mut script = with_worn_message();
        script.run(attach("q", 1, 2));
        script.run(publish("q", 1));
        script.settle(vec![range(0, 1, 5, NACK)]);
        script.run(Command::PurgeQueue(PurgeQueue {
            namespace: "default".into(),
            queue: "q".into(),
            include_delayed: false,
            include_parked: false,
            include_leased: false,
            rest: None,
        }));
        script.run(publish("q", 1));
        assert_eq!(script.events, vec!["s1 gets 2@7 x1"]);
    }
}

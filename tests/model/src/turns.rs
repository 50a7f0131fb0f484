//! Whose turn it is to get messages.
//!
//! From version 2 on a message that may have broken its consumers is granted alone, to one that holds nothing else, and by turns
//! with the others. One is kept free for it, but not for long. Whoever has it gets nothing more until it settles or extends it.
//! Who let leases end stands behind all others, with credit for one message, until it settles something: it gets nothing while
//! anybody else has credit.

use std::cmp::Reverse;

use ticketrail_core::{Fence, QueueId, SessionId, limits};

use super::state::{Message, Model, Queue};

impl Model {
    /// A consumer that has become able to take messages joins its queue's line, behind its equals; one that is no longer able
    /// leaves it.
    pub(super) fn line_up(&mut self, session: Option<SessionId>) {
        let Some(session) = session else { return };
        let queue = &self.queues[&self.sessions[&session].queue];
        let id = queue.id;
        if self.credit(queue, session) == 0 {
            return self.leave_line(session);
        }
        if queue.line.contains(&session) {
            return;
        }
        let rank = |id: &SessionId| {
            let session = &self.sessions[id];
            (session.lapsed.is_some(), Reverse(session.priority))
        };
        let behind = |other: &SessionId| rank(other) > rank(&session);
        let place = queue.line.iter().position(behind);
        let line = &mut self.queue_mut(id).line;
        line.insert(place.unwrap_or(line.len()), session);
    }

    /// Who is next, and whether for a message that is granted alone.
    pub(super) fn next_turn(&mut self, id: QueueId) -> Option<(SessionId, bool)> {
        let queue = &self.queues[&id];
        let alone = queue.ready(true).first().map(|m| m.priority);
        let other = queue.ready(false).first().map(|m| m.priority);
        if alone.is_none() {
            self.keep_none_free(id);
        }
        if self.queues[&id].is_alone_next() {
            let taker = self.idle_in_line(id).or_else(|| self.busy_for_alone(id));
            if let Some(session) = taker {
                return Some((session, true));
            }
        }
        other?;
        let queue = &self.queues[&id];
        let takers = self.takers(queue);
        let kept_free = |id: &&SessionId| queue.kept_free == Some(**id);
        if let Some(first) = takers.iter().find(|id| !kept_free(id)) {
            return Some((*first, false));
        }
        let kept_free = takers.into_iter().find(|id| kept_free(&id));
        kept_free.filter(|_| other > alone).map(|id| (id, false))
    }

    /// Those in line whose turn it may be: who let leases end only where nobody else has credit.
    pub(super) fn takers(&self, queue: &Queue) -> Vec<SessionId> {
        let line = queue.line.iter().copied();
        if queue.settings.single_active_consumer {
            return line.filter(|id| queue.active == Some(*id)).collect();
        }
        let lapsed = |id: &SessionId| self.sessions[id].lapsed.is_some();
        let all = self.sessions_on(queue.id);
        let mut others = all.iter().filter(|id| !lapsed(id));
        let has_credit = others.any(|id| self.unused_prefetch(queue, *id) > 0);
        line.filter(|id| !(has_credit && lapsed(id))).collect()
    }

    /// The first of them who holds nothing.
    fn idle_in_line(&self, id: QueueId) -> Option<SessionId> {
        let queue = &self.queues[&id];
        let mut takers = self.takers(queue).into_iter();
        takers.find(|id| queue.held_by(*id).is_empty())
    }

    /// All are busy: the first in line is kept free, unless that was in vain a moment ago or it takes plain turns. Then it
    /// gets the message as it is.
    fn busy_for_alone(&mut self, id: QueueId) -> Option<SessionId> {
        let now = self.lease_now;
        let first = *self.takers(&self.queues[&id]).first()?;
        let is_plain = self.sessions[&first].mode.plain_turns;
        let queue = self.queue_mut(id);
        if queue.kept_free.is_some() {
            return None;
        }
        let in_vain = queue.kept_free_until;
        if is_plain || in_vain.is_some_and(|until| now < until.plus_ms(limits::KEPT_FREE_PAUSE_MS))
        {
            return Some(first);
        }
        queue.kept_free = Some(first);
        queue.kept_free_until = Some(now.plus_ms(limits::KEPT_FREE_MS_MAX));
        self.reached("kept free for a message that is granted alone");
        None
    }

    /// A consumer need not be kept free any more, or cannot. What it was kept free for is next.
    pub(super) fn keep_none_free(&mut self, id: QueueId) {
        let queue = self.queue_mut(id);
        if queue.kept_free.take().is_some() {
            queue.kept_free_until = None;
            queue.alone_next = true;
        }
    }

    /// Who is kept free and holds nothing is free.
    pub(super) fn see_who_is_free(&mut self, id: QueueId) {
        let queue = &self.queues[&id];
        let is_free = |id: SessionId| queue.held_by(id).is_empty();
        if queue.kept_free.is_some_and(is_free) {
            self.keep_none_free(id);
        }
    }

    /// Time is over for a consumer that is kept free.
    pub(super) fn end_kept_free(&mut self, id: QueueId) {
        let now = self.lease_now;
        self.keep_none_free(id);
        self.queue_mut(id).kept_free_until = Some(now);
    }

    /// How many more messages a consumer may be handed: none beside one that was granted alone.
    pub(super) fn credit(&self, queue: &Queue, id: SessionId) -> u32 {
        let mut messages = queue.messages.iter();
        match messages.any(|m| m.holder() == Some(id) && m.alone) {
            true => 0,
            false => self.unused_prefetch(queue, id),
        }
    }

    /// How many more messages a consumer may hold.
    fn unused_prefetch(&self, queue: &Queue, id: SessionId) -> u32 {
        let session = &self.sessions[&id];
        if session.grace.is_some() || session.is_full {
            return 0;
        }
        let held = queue.held_by(id).len();
        let held = u32::try_from(held).expect("queues of tests are small");
        let most = match session.lapsed {
            None => session.prefetch,
            Some(_) => session.prefetch.min(1),
        };
        most.saturating_sub(held)
    }

    /// A consumer let a lease end.
    pub(super) fn lapse(&mut self, id: SessionId, fence: Fence) {
        self.leave_line(id);
        let session = self.sessions.get_mut(&id).expect("the holder");
        session.lapsed = match session.lapsed {
            Some((first, last)) if last.0 + 1 == fence.0 => Some((first, fence)),
            _ => Some((fence, fence)),
        };
        self.line_up(Some(id));
    }

    /// A consumer settles or extends something: whatever it let end, it works.
    pub(super) fn hear_of(&mut self, id: SessionId) {
        let session = self.sessions.get_mut(&id).expect("the caller saw it");
        if session.lapsed.take().is_some() {
            self.reached("heard of again after its leases ended");
            self.leave_line(id);
            self.line_up(Some(id));
        }
    }

    /// Who let the lease of a fence end, as far as that is remembered.
    pub(super) fn who_let_end(&self, queue: QueueId, fence: Fence) -> Option<SessionId> {
        let had_it = |id: &SessionId| {
            let lapsed = self.sessions[id].lapsed;
            lapsed.is_some_and(|(first, last)| (first..=last).contains(&fence))
        };
        self.sessions_on(queue).into_iter().find(had_it)
    }

    /// A consumer gets nothing for now; another one may have to be kept free.
    pub(super) fn leave_line(&mut self, session: SessionId) {
        let id = self.sessions[&session].queue;
        if self.queues[&id].kept_free == Some(session) {
            self.keep_none_free(id);
        }
        let line = &mut self.queue_mut(id).line;
        line.retain(|other| *other != session);
    }
}

impl Queue {
    /// Whether messages are ready that are granted alone, or others.
    pub(super) fn has_ready(&self, alone: bool) -> bool {
        !self.ready(alone).is_empty()
    }

    /// Whether the next message is one that is granted alone.
    pub(super) fn is_alone_next(&self) -> bool {
        match self.ready(false).first() {
            Some(other) => self.is_alone_before(other),
            None => self.has_ready(true),
        }
    }

    /// Whether one that is granted alone comes before another one: if it is more urgent, or as urgent and it is their turn.
    pub(super) fn is_alone_before(&self, other: &Message) -> bool {
        let alone = self.ready(true);
        let alone = alone.first().map(|m| (m.priority, self.alone_next));
        alone >= Some((other.priority, true))
    }
}

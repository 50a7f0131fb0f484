//! Queues that let one consumer at a time have messages.

use ticketrail_core::{QueueId, SessionId};

use super::state::{Model, Phase, Queue};

impl Model {
    /// Who alone gets messages now, where that is one at a time. If it has no connection while another one could take its place, its
    /// time is over.
    pub(super) fn choose_active(&mut self, id: QueueId) {
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        if !queue.settings.single_active_consumer {
            queue.active = None;
            return;
        }
        let first = queue.line.first().copied();
        let active = *queue.active.get_or_insert(match first {
            Some(first) => first,
            None => return,
        });
        let session = self.sessions.get_mut(&active).expect("it has not ended");
        if first.is_some() && session.grace.is_some_and(|end| end > now) {
            session.grace = Some(now);
            self.reached("active consumer lost its connection");
        }
        let priority = self.sessions[&active].priority;
        let outranks = first.is_some_and(|first| {
            let first = &self.sessions[&first];
            first.mode.plain_turns && first.lapsed.is_none() && first.priority > priority
        });
        if outranks && self.version >= 5 {
            self.queue_mut(id).active = first;
            self.keep_none_free(id);
        }
    }

    /// A lease of a consumer lapsed: if it is the active one, the next in line takes its place.
    pub(super) fn hand_over(&mut self, id: QueueId, from: SessionId) {
        let queue = self.queue_mut(id);
        let mut others = queue.line.iter().copied();
        let next = others.find(|other| *other != from);
        if queue.active == Some(from) && next.is_some() {
            queue.active = next;
            self.reached("active consumer let a lease lapse");
        }
    }

    /// A consumer's session ends.
    pub(super) fn end_active(&mut self, session: SessionId) {
        let id = self.sessions[&session].queue;
        let queue = self.queue_mut(id);
        if queue.active == Some(session) {
            queue.active = None;
            queue.became_ready = true;
        }
    }
}

impl Queue {
    /// Whether a `Receive` gets messages, if any are ready.
    pub(super) fn is_receivable(&self) -> bool {
        if self.has_positions() || self.waits_for_keys() {
            return false;
        }
        let mut ready = self.messages.iter().filter(|m| m.is_ready()).peekable();
        let all_wait = ready.peek().is_some() && ready.all(super::Message::is_aside);
        let in_flight = self.count(|s| matches!(s, Phase::Leased { .. }));
        let is_taken = self.active.is_some() || in_flight > 0;
        let is_taken = self.settings.single_active_consumer && is_taken;
        self.deliveries_allowed() > 0 && !self.settings.paused && !is_taken && !all_wait
    }

    /// Somebody else holds messages than the only one that may.
    pub(super) fn waits_for_others(&self) -> bool {
        let holds = |m: &super::Message| match m.phase {
            Phase::Leased { holder, .. } => holder != self.active || holder.is_none(),
            _ => false,
        };
        self.settings.single_active_consumer && self.messages.iter().any(holds)
    }
}

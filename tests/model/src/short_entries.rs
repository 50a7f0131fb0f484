//! How much one entry does from version 3 on, and what is deleted in parts.

use ticketrail_core::event::SessionEnd;
use ticketrail_core::limits::{self, DELETED_PER_COMMAND_MAX as PART};
use ticketrail_core::{Binding, Destination, Exit, Offset, Outcome, QueueId, SessionId};

use super::state::{Model, Phase};

impl Model {
    pub(super) fn has_short_entries(&self) -> bool {
        self.version >= 3
    }

    pub(super) fn shed_max(&self) -> usize {
        match self.began_short {
            true => {
                limits::SHED_PER_ENTRY_MAX.min(limits::SHED_BEYOND_PUBLISHED_MAX + self.accepted)
            }
            false => limits::SHED_PER_ENTRY_MAX,
        }
    }

    /// Whether one more message of a queue may expire in this entry.
    pub(super) fn may_expire(&self, id: QueueId) -> bool {
        let own = self.expired.get(&id).copied().unwrap_or(0);
        let besides = match self.began_short && own < limits::EXPIRED_SHARE {
            true => limits::EXPIRED_BESIDES_MAX,
            false => 0,
        };
        self.expired.values().sum::<usize>() < limits::EXPIRED_PER_ENTRY_MAX + besides
    }

    pub(super) fn left_to_hand_out(&self, id: QueueId) -> usize {
        let done = self.handed_out.get(&id).copied().unwrap_or(0);
        match self.has_short_entries() {
            true => (limits::HANDED_OUT_PER_ENTRY_MAX as usize).saturating_sub(done),
            false => usize::MAX,
        }
    }

    fn is_too_many(&self, count: usize) -> bool {
        self.has_short_entries() && count > PART
    }

    pub(super) fn delete_part_of_queue(&mut self, id: QueueId) -> Option<Outcome> {
        self.delete_some_holders(id)
            .or_else(|| self.delete_some_records(id))
            .or_else(|| self.unbind_some_of_queue(id))
    }

    /// Removes a part of a queue's leases, or else of its sessions, if these are too many to go with it.
    pub(super) fn delete_some_holders(&mut self, id: QueueId) -> Option<Outcome> {
        let held = self.queues[&id]
            .messages
            .iter()
            .filter(|m| matches!(m.phase, Phase::Leased { .. }));
        let held: Vec<_> = held.map(|m| (m.offset, m.holder())).collect();
        if self.is_too_many(held.len().max(self.sessions_on(id).len())) {
            let queue = self.queue_mut(id);
            if queue.group.is_some() && !queue.settings.paused {
                queue.settings.paused = true;
                if let Some((_, own)) = &mut queue.policy {
                    own.paused = true;
                }
                queue.revision += 1;
            }
        }
        if self.is_too_many(held.len()) {
            for &(offset, holder) in &held[..PART] {
                if let Some(session) = holder {
                    self.tell_lost_one(session, offset);
                }
                self.record_exits(id, &[offset], Exit::Deleted);
                let queue = self.queue_mut(id);
                queue.take(offset);
                queue.tally.purged += 1;
                self.end_lease(id, holder);
                self.line_up(holder);
            }
            return Some(deleted(PART, 0));
        }
        let sessions = self.sessions_on(id);
        if self.is_too_many(sessions.len()) {
            for session in &sessions[..PART] {
                self.give_back(*session);
                self.forget_session(*session, SessionEnd::QueueDeleted);
            }
            return Some(deleted(0, 0));
        }
        None
    }

    /// False where the session can give back all at once.
    pub(super) fn give_back_part(&mut self, session: SessionId, kept: Option<Offset>) -> bool {
        let id = self.sessions[&session].queue;
        let held = self.queues[&id].held_by(session);
        if !self.is_too_many(held.len()) {
            return false;
        }
        self.sessions.get_mut(&session).expect("just seen").prefetch = 0;
        self.leave_line(session);
        let mut ended = 0;
        for offset in held.into_iter().filter(|at| Some(*at) != kept) {
            if ended < PART {
                ended += self.give_back_one(session, offset);
            }
        }
        true
    }

    pub(super) fn unbind_some_of_queue(&mut self, id: QueueId) -> Option<Outcome> {
        let queue = &self.queues[&id];
        let (namespace, to) = (
            queue.namespace.clone(),
            Destination::Queue(queue.name.clone()),
        );
        self.unbind_some(&namespace, |binding| binding.to == to)
    }

    pub(super) fn unbind_some(
        &mut self,
        namespace: &str,
        is_meant: impl Fn(&Binding) -> bool,
    ) -> Option<Outcome> {
        let here = self.exchanges.iter().filter(|e| e.namespace == namespace);
        let meant = here.flat_map(|e| &e.bindings).filter(|b| is_meant(b));
        if !self.is_too_many(meant.count()) {
            return None;
        }
        self.unbind(namespace, PART, is_meant);
        Some(deleted(0, PART))
    }

    pub(super) fn forget_some_producers(&mut self, namespace: &str) -> Option<Outcome> {
        let here = self.producers.values().filter(|p| p.namespace == namespace);
        if !self.is_too_many(here.count()) {
            return None;
        }
        let mut part = 0..PART;
        self.producers
            .retain(|_, p| p.namespace != namespace || part.next().is_none());
        Some(deleted(0, 0))
    }
}

fn deleted(messages: usize, bindings: usize) -> Outcome {
    Outcome::PartlyDeleted {
        messages: messages as u64,
        bindings: bindings as u64,
    }
}

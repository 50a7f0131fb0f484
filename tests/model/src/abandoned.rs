//! Queues that have lost their owner or their last consumer, and exchanges that have lost their last binding.

use ticketrail_core::{Destination, LeaseTime, Offset, QueueId, limits};

use super::state::{Exchange, Message, Model, Phase};

/// The times of a queue that is about to be deleted.
#[derive(Clone, Copy, Debug)]
pub struct Abandoned {
    /// When its deletion is due.
    pub due: LeaseTime,
    /// Until when it may wait for its dead letters to leave.
    pub waits_until: LeaseTime,
}

impl Model {
    /// A consumer has ended, or has turned passive.
    pub(super) fn lose_consumer(&mut self, id: QueueId) {
        self.use_queue(id);
        if self.queues[&id].settings.auto_delete && self.consumers(id).is_empty() {
            self.abandon(id);
        }
    }

    pub(super) fn lose_owner(&mut self, id: QueueId) {
        self.queue_mut(id).has_lost_owner = true;
        self.abandon(id);
    }

    fn abandon(&mut self, id: QueueId) {
        let due = self.lease_now;
        let waits_until = match self.version {
            ..4 => due,
            _ => due.plus_ms(limits::ABANDONED_WAIT_MS_MAX),
        };
        let queue = self.queue_mut(id);
        queue
            .abandoned
            .get_or_insert(Abandoned { due, waits_until });
        queue.expires_at = None;
    }

    /// A use that also saves a queue which has only lost its consumers.
    pub(super) fn keep_queue(&mut self, id: QueueId) {
        self.use_queue(id);
        let queue = self.queue_mut(id);
        if !queue.has_lost_owner && queue.abandoned.take().is_some() {
            self.reached("abandoned queue kept");
        }
    }

    /// Puts off the deletion of an abandoned queue, if its dead letters may still leave.
    pub(super) fn wait_for_letters(&mut self, id: QueueId) -> bool {
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        let has_letters = queue.settings.dead_letter.is_some()
            && queue.messages.iter().any(Message::waits_for_target);
        let Some(abandoned) = queue.abandoned.as_mut().filter(|_| has_letters) else {
            return false;
        };
        if now >= abandoned.waits_until {
            self.reached("abandoned queue waited in vain");
            return false;
        }
        abandoned.due = now.plus_ms(limits::ABANDONED_CHECK_MS);
        self.reached("abandoned queue waits for its letters");
        true
    }

    /// A parked letter is about to leave. If it is part of a backlog, an abandoned queue waits anew.
    pub(super) fn renew_wait(&mut self, id: QueueId, offset: Offset) {
        let message = self.queues[&id].message(offset).expect("the caller saw it");
        let is_old = matches!(message.phase, Phase::Parked { at, .. } if at.plus_ms(limits::BACKLOG_AGE_MS_MIN) <= self.wall_now);
        let (now, version) = (self.lease_now, self.version);
        if let Some(abandoned) = &mut self.queue_mut(id).abandoned
            && is_old
            && version >= 4
        {
            abandoned.waits_until = now.plus_ms(limits::ABANDONED_WAIT_MS_MAX);
            self.reached("abandoned queue waits anew");
        }
    }

    /// The place of the oldest exchange that is to be deleted.
    pub(super) fn next_unbound(&self) -> Option<usize> {
        let is_due = |e: &Exchange| e.settings.auto_delete && e.was_bound && e.bindings.is_empty();
        self.exchanges.iter().position(is_due)
    }

    pub(super) fn delete_unbound_exchanges(&mut self) {
        for _ in 0..limits::DELETED_PER_COMMAND_MAX {
            let Some(place) = self.next_unbound() else {
                return;
            };
            let Exchange {
                namespace, name, ..
            } = self.exchanges[place].clone();
            let to = Destination::Exchange(name);
            if self.unbind(&namespace, 1, |binding| binding.to == to) == 0 {
                self.reached("exchange gone with its last binding");
                self.exchanges.remove(place);
            } else {
                self.reached("binding gone with an unbound exchange");
            }
        }
        self.reached("more exchanges to delete than one entry may");
    }
}

//! Queues that end by themselves: with the consumer that they were made for, or because nobody uses them.

use ticketrail_core::command::AttachConsumer;
use ticketrail_core::outcome::Rejection;
use ticketrail_core::{Event, LeaseTime, QueueId, QueueSettings, SessionId, limits};

use super::queues::{check_length, check_name};
use super::state::{Model, Phase, Queue};

impl Model {
    /// Makes the queue of a consumer that wants one for itself.
    pub(super) fn make_exclusive(&mut self, c: &AttachConsumer) -> Result<(), Rejection> {
        let own = c.queue.strip_prefix(limits::EXCLUSIVE_PREFIX);
        check_name("queue", own.unwrap_or(&c.queue))?;
        check_length("queue", &c.queue)?;
        self.need_namespace(&c.namespace)?;
        if self.queue(&c.namespace, &c.queue).is_some() {
            let differs = vec!["exclusive"];
            return Err(Rejection::QueueExists { differs });
        }
        self.check_one_more_queue(&c.namespace)?;
        let id = self.add_queue(&c.namespace, &c.queue, QueueSettings::default());
        self.queue_mut(id).exclusive = Some(c.session);
        self.reached("queue made for one consumer");
        Ok(())
    }

    pub(super) fn use_queue(&mut self, id: QueueId) {
        let now = self.lease_now;
        self.queue_mut(id).used_at = now;
    }

    /// Since version 3 the end of a delay or of a pause, and a letter that arrives, are uses.
    pub(super) fn came_at_last(&mut self, id: QueueId) {
        if self.version >= 3 {
            self.use_queue(id);
        }
    }

    fn is_still_to_come(&self, queue: &Queue) -> bool {
        let has_job = self
            .jobs
            .values()
            .any(|job| job.queue == queue.id && !job.has_ended());
        let comes = |m: &super::Message| match m.phase {
            Phase::Delayed { .. } | Phase::Scheduled { .. } => true,
            Phase::Parked { .. } => {
                has_job || queue.settings.dead_letter.is_some() && !m.holds_key()
            }
            Phase::Ready | Phase::Leased { .. } => has_job,
        };
        self.version >= 3 && (queue.settings.paused || queue.messages.iter().any(comes))
    }

    /// A session ends, and with it the queue that was made for it.
    pub(super) fn leave_queue(&mut self, session: SessionId) {
        let now = self.lease_now;
        let id = self.sessions[&session].queue;
        self.use_queue(id);
        let queue = self.queue_mut(id);
        if queue.exclusive == Some(session) {
            queue.ended_at.get_or_insert(now);
        }
    }

    /// Nobody used a queue for too long: it is deleted, or as much of it as one entry removes. How many messages that were.
    pub(super) fn end_unused(&mut self, id: QueueId) -> usize {
        let queue = &self.queues[&id];
        let is_leased = |s: &Phase| matches!(s, Phase::Leased { .. });
        let in_use = !self.sessions_on(id).is_empty() || queue.count(is_leased) > 0;
        if queue.exclusive.is_none() && in_use {
            self.reached("unused queue that somebody has messages of");
            self.use_queue(id);
            return 0;
        }
        if queue.exclusive.is_none() && self.is_still_to_come(queue) {
            self.reached("unused queue in which something is still to come");
            self.use_queue(id);
            return 0;
        }
        if queue.group.is_some() {
            self.reached("unused group deleted");
            self.remove_queue(id);
            return 0;
        }
        let first = queue.first_to_purge(&queue.to_purge(true, true));
        if self.version >= 3 && queue.exclusive.is_none() && !first.is_empty() {
            self.events.push(Event::RemovedUnused {
                namespace: queue.namespace.clone(),
                name: queue.name.clone(),
                count: first.len() as u64,
            });
        }
        if first.len() < queue.messages.len() {
            self.reached("unused queue that is deleted in parts");
            let queue = self.queue_mut(id);
            queue.take_all(&first);
            queue.tally.purged += first.len() as u64;
            return first.len();
        }
        if self.unbind_some_of_queue(id).is_some() {
            let queue = self.queue_mut(id);
            queue.messages.clear();
            queue.tally.purged += first.len() as u64;
            return first.len() + limits::DELETED_PER_COMMAND_MAX;
        }
        self.reached(match self.queues[&id].exclusive {
            Some(_) => "queue that ended with its consumer",
            None => "unused queue deleted",
        });
        let bindings = self.remove_queue(id) as usize;
        first.len()
            + if self.has_short_entries() {
                bindings
            } else {
                0
            }
    }
}

impl Queue {
    /// When it is deleted, unless somebody uses it.
    pub(super) fn unused_at(&self) -> Option<LeaseTime> {
        match self.exclusive {
            Some(_) => self.ended_at,
            None => Some(self.used_at.plus_ms(self.settings.idle_expiry_ms?)),
        }
    }

    /// Refuses whoever is not the consumer that the queue was made for, and that one, too, once its session has ended.
    pub(super) fn refuse_others(&self, session: Option<SessionId>) -> Result<(), Rejection> {
        let is_its_own = self.exclusive == session && self.ended_at.is_none();
        match self.exclusive.is_some() && !is_its_own {
            true => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone(),
            }),
            false => Ok(()),
        }
    }
}

//! Queues that end by themselves: because they are abandoned, or because nobody uses them.

use ticketrail_core::command::{AttachConsumer, QueueDeclaration};
use ticketrail_core::outcome::Rejection;
use ticketrail_core::{Event, Exit, Labelled, LeaseTime, QueueId, QueueKind, SessionId, limits};

use super::normal::invalid;
use super::queues::{check_length, check_name};
use super::settings::check_queue_settings;
use super::state::{Model, Phase, Queue};

impl Model {
    /// Makes the queue of a consumer that wants one for itself.
    pub(super) fn make_exclusive(&mut self, c: &AttachConsumer) -> Result<(), Rejection> {
        let own = c.queue.strip_prefix(limits::EXCLUSIVE_PREFIX);
        check_name("queue", own.unwrap_or(&c.queue))?;
        check_length("queue", &c.queue)?;
        let QueueDeclaration { settings, labels } = *c.declaration.clone().unwrap_or_default();
        if settings.kind != QueueKind::Work {
            return Err(invalid("settings.kind"));
        }
        check_queue_settings(&settings, self.version)?;
        let labels = self.first_labels(&labels)?;
        self.need_namespace(&c.namespace)?;
        if self.queue(&c.namespace, &c.queue).is_some() {
            let differs = vec!["exclusive"];
            return Err(Rejection::QueueExists { differs });
        }
        self.check_one_more_queue(&c.namespace)?;
        let id = self.add_queue(&c.namespace, &c.queue, settings);
        let name = (c.namespace.clone(), Labelled::Queue(c.queue.clone()));
        self.labels.insert(name, labels);
        self.queue_mut(id).exclusive = Some(c.session);
        self.follow_policies();
        self.reached("queue made for one consumer");
        Ok(())
    }

    pub(super) fn use_queue(&mut self, id: QueueId) {
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        (queue.used_at, queue.disposed_at) = (now, None);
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
                has_job
                    || queue.settings.dead_letter.is_some() && !m.holds_key() && !m.is_unrouted()
            }
            Phase::Ready | Phase::Leased { .. } => has_job,
        };
        self.version >= 3 && (queue.settings.paused || queue.messages.iter().any(comes))
    }

    /// When a queue is deleted, unless somebody uses it.
    pub(super) fn unused_at(&self, queue: &Queue) -> Option<LeaseTime> {
        match (queue.abandoned, queue.exclusive) {
            (Some(abandoned), _) => Some(abandoned.due),
            _ if queue.expires_at.is_some() => queue.expires_at,
            _ if queue.disposed_at.is_some() => queue.disposed_at,
            (None, Some(owner)) if !self.sessions[&owner].mode.passive => None,
            _ => Some(queue.used_at.plus_ms(queue.settings.idle_expiry_ms?)),
        }
    }

    /// The time of a queue is over. True if it gets more.
    fn spare_queue(&mut self, id: QueueId) -> bool {
        let queue = &self.queues[&id];
        if queue.abandoned.is_some() {
            return self.wait_for_letters(id);
        }
        if queue.expires_at.is_some() {
            self.reached("deleted by its expiry");
            return false;
        }
        if queue.disposed_at.is_some() {
            return self.spare_list(id);
        }
        if self.consumer_count(queue) > 0 || queue.messages.iter().any(super::Message::is_leased) {
            self.reached("unused queue that somebody has messages of");
        } else if self.is_still_to_come(queue) {
            self.reached("unused queue in which something is still to come");
        } else {
            return false;
        }
        // However short its idle time is, it gets the usual minimum.
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        let idle_ms = queue.settings.idle_expiry_ms.expect("its time ran out");
        queue.used_at = now.plus_ms(limits::IDLE_EXPIRY_MS_MIN.saturating_sub(idle_ms));
        true
    }

    /// A queue is abandoned or was unused for too long: it is deleted, or as much of it as one entry removes. How much that counts.
    pub(super) fn end_unused(&mut self, id: QueueId) -> usize {
        if self.spare_queue(id) {
            return 0;
        }
        if self.queues[&id].stream.is_some() {
            self.delete_in_parts(id);
            return limits::EXPIRIES_PER_ENTRY_MAX;
        }
        if self.delete_some_holders(id).is_some() {
            self.reached("abandoned queue loses its leases in parts");
            return limits::EXPIRIES_PER_ENTRY_MAX;
        }
        let (queue, sessions) = (&self.queues[&id], self.sessions_on(id).len());
        if queue.group.is_some() {
            self.reached("unused group deleted");
            self.remove_queue(id);
            return sessions;
        }
        let leases = queue.messages.iter().filter(|m| m.is_leased()).count();
        let first = queue.first_to_purge(&queue.to_purge(true, true));
        let mut count = first.len();
        if queue.abandoned.is_some() {
            let has_target = self.version >= 4 && queue.settings.dead_letter.is_some();
            let letters = queue
                .messages
                .iter()
                .filter(|m| has_target && m.waits_for_target());
            count = letters.filter(|m| first.contains(&m.offset)).count();
        }
        if self.version >= 3 && count > 0 && queue.expires_at.is_none() {
            self.events.push(Event::RemovedUnused {
                namespace: queue.namespace.clone(),
                name: queue.name.clone(),
                count: count as u64,
            });
        }
        let has_more = first.len() + leases < queue.messages.len();
        self.record_exits(id, &first, Exit::Deleted);
        if has_more {
            self.reached("unused queue that is deleted in parts");
            let queue = self.queue_mut(id);
            queue.take_all(&first);
            queue.tally.purged += first.len() as u64;
            return first.len();
        }
        if self.delete_some_records(id).is_some() || self.unbind_some_of_queue(id).is_some() {
            let queue = self.queue_mut(id);
            queue.take_all(&first);
            queue.tally.purged += first.len() as u64;
            return first.len() + limits::DELETED_PER_COMMAND_MAX;
        }
        let queue = &self.queues[&id];
        self.reached(match (queue.abandoned, queue.exclusive) {
            _ if queue.has_lost_owner => "queue that ended with its consumer",
            (Some(_), _) => "queue gone with its last consumer",
            (None, Some(_)) => "unused exclusive queue deleted",
            (None, None) => "unused queue deleted",
        });
        if leases > 0 {
            self.reached("leases gone with an abandoned queue");
        }
        let bindings = self.remove_queue(id) as usize;
        first.len()
            + leases
            + sessions
            + if self.has_short_entries() {
                bindings
            } else {
                0
            }
    }
}

impl Queue {
    /// Refuses whoever is not the consumer that the queue was made for, and that one, too, once its session has ended.
    pub(super) fn refuse_others(&self, session: Option<SessionId>) -> Result<(), Rejection> {
        let is_its_own = self.exclusive == session && !self.has_lost_owner;
        match self.exclusive.is_some() && !is_its_own {
            true => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone(),
            }),
            false => Ok(()),
        }
    }
}

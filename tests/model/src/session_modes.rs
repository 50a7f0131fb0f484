//! Sessions that are bound, sole or passive, and the single messages that they fetch.

use ticketrail_core::command::{AttachConsumer, Fetch};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Grant, Offset, OnKeyFailure, QueueId, SessionId, limits, version};

use super::Answer;
use super::normal::invalid;
use super::state::{Model, Phase, Session};

impl Model {
    /// The sessions of a queue that are not passive.
    pub(super) fn consumers(&self, id: QueueId) -> Vec<&Session> {
        let all = self.sessions.values();
        all.filter(|s| s.queue == id && !s.mode.passive).collect()
    }

    pub(super) fn refuse_used(&self, id: QueueId) -> Result<(), Rejection> {
        match self.consumer_count(&self.queues[&id]) {
            0 => Ok(()),
            consumers => Err(Rejection::QueueInUse {
                queue: self.queues[&id].name.clone(),
                consumers,
            }),
        }
    }

    /// Refuses a session that may not attach to a queue that exists.
    pub(super) fn admit(&mut self, id: QueueId, c: &AttachConsumer) -> Result<(), Rejection> {
        let queue = &self.queues[&id];
        let is_on_it = self.sessions.get(&c.session).is_some_and(|s| s.queue == id);
        if queue.exclusive.is_some() && !is_on_it {
            let has_same_user =
                |owner: &SessionId| self.sessions.get(owner).is_some_and(|s| s.user == c.user);
            queue.refuse_others(c.queue_owner.filter(has_same_user))?;
            self.reached("admitted to an exclusive queue");
        }
        if self.sessions.contains_key(&c.session) || c.mode.passive {
            return Ok(());
        }
        if self
            .consumers(id)
            .iter()
            .any(|s| s.mode.sole || c.mode.sole)
        {
            self.reached("no second consumer beside a sole one");
            return self.refuse_used(id);
        }
        Ok(())
    }

    /// A lease has reached its deadline. True if it goes on, because its holder is bound and connected.
    pub(super) fn renew_bound(&mut self, id: QueueId, offset: Offset) -> bool {
        let holder = self.queue_mut(id).message_mut(offset).holder();
        let session = holder.map(|holder| self.sessions[&holder]);
        let Some(session) = session.filter(|s| s.mode.bound && s.grace.is_none()) else {
            return false;
        };
        let lease_ms = session
            .lease_ms
            .unwrap_or(self.queues[&id].settings.lease_ms);
        let deadline = self.lease_now.plus_ms(lease_ms);
        self.queue_mut(id).message_mut(offset).phase = Phase::Leased { deadline, holder };
        self.reached("lease of a bound session renewed");
        true
    }

    pub(super) fn fetch(&mut self, c: &Fetch) -> Answer {
        let id = self.connected(c.session, c.owner)?.queue;
        let is_of_group = self.queues[&id].group.is_some() && !c.offsets.is_empty();
        if is_of_group || c.offsets.len() > limits::FETCH_OFFSETS_MAX {
            return Err(invalid("offsets"));
        }
        self.use_queue(id);
        self.cut_for_group(id);
        let mut granted = false;
        let key = self.sessions[&c.session].mode.key;
        if c.offsets.is_empty()
            && key.is_none()
            && let Some((offset, alone)) = self.next_to_fetch(id)
        {
            self.reached(match alone {
                true => "fetched what is granted alone",
                false => "fetched",
            });
            self.deliver_fetched(c.session, offset, alone);
            granted = true;
        }
        for &offset in &c.offsets {
            let message = self.queues[&id].message(offset);
            let may_get = match key {
                Some(key) => self.is_next_for_owner(id, key, offset),
                None => {
                    message.is_some_and(|m| m.is_ready() && !m.is_aside())
                        && self.next_to_fetch(id).is_some()
                }
            };
            if may_get {
                let alone_next = self.queues[&id].alone_next;
                self.deliver_fetched(c.session, offset, false);
                self.queue_mut(id).alone_next = alone_next;
                granted = true;
            }
        }
        let ready = self.queues[&id].count(|phase| *phase == Phase::Ready);
        Ok(Outcome::Fetched { granted, ready })
    }

    fn deliver_fetched(&mut self, session: SessionId, offset: Offset, alone: bool) {
        let id = self.sessions[&session].queue;
        self.deliver(session, (alone, 1), |_: &Self, _: &[Grant]| vec![offset]);
        for held in self.queues[&id].held_by(session) {
            self.queue_mut(id).message_mut(held).alone = false;
        }
        self.line_up(Some(session));
    }

    /// Whether a reject by this holder leaves the leases behind it in their line.
    pub(super) fn rejects_without_recall(&self, id: QueueId, holder: Option<SessionId>) -> bool {
        self.version >= version::REJECTS_WITHOUT_RECALL
            && self.queues[&id].settings.on_key_failure == OnKeyFailure::GoOn
            && holder.is_some_and(|holder| self.sessions[&holder].mode.bound)
    }

    /// The message that a `Receive` would get first, and whether it is granted alone.
    fn next_to_fetch(&mut self, id: QueueId) -> Option<(Offset, bool)> {
        let queue = &self.queues[&id];
        if !queue.is_receivable() || self.is_behind(queue) {
            return None;
        }
        self.pass_over_all(id);
        let queue = Some(&self.queues[&id]).filter(|queue| !queue.waits_for_keys())?;
        let alone = queue.is_alone_next();
        Some((queue.ready(alone).first()?.offset, alone))
    }
}

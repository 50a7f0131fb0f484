//! Keys that a session owns, and deferred messages. Both take messages out of the line of their key.

use ticketrail_core::command::{AttachConsumer, Receive, SettleKind, SettleRange};
use ticketrail_core::outcome::Rejection;
use ticketrail_core::{Grant, KeyHash, LeaseTime, Offset, QueueId, Recipient};

use super::keys::LineRank;
use super::normal::invalid;
use super::settle::is_invalid;
use super::state::{Message, Model, Phase, Queue};

const DEFERRED: Phase = Phase::Delayed {
    due: LeaseTime::NEVER,
};

impl Message {
    pub(super) fn is_deferred(&self) -> bool {
        self.phase == DEFERRED
    }
}

impl Queue {
    pub(super) fn has_owner(&self, message: &Message) -> bool {
        message.key.is_some_and(|key| self.owned.contains(&key))
    }
}

impl Model {
    pub(super) fn check_ownable(
        &mut self,
        c: &AttachConsumer,
        key: KeyHash,
        is_new_queue: bool,
    ) -> Result<(), Rejection> {
        let queue = self.queue(&c.namespace, &c.queue);
        let queue = queue.filter(|it| it.group.is_none() && !it.settings.ignore_keys);
        let Some(queue) = queue.filter(|_| c.mode.bound && c.mode.passive && !is_new_queue) else {
            return Err(invalid("mode.key"));
        };
        if !queue.owned.contains(&key) && queue.line_of(key).iter().all(|m| m.is_ready()) {
            return Ok(());
        }
        let rejection = Rejection::QueueInUse {
            queue: queue.name.clone(),
            consumers: self.consumer_count(queue),
        };
        self.reached("key cannot be owned now");
        Err(rejection)
    }

    pub(super) fn own(&mut self, id: QueueId, key: KeyHash) {
        let queue = self.queue_mut(id);
        queue.owned.push(key);
        let line = queue.messages.iter_mut();
        for message in line.filter(|m| m.key == Some(key) && m.place.is_some()) {
            (message.place, message.alone) = (Some(LineRank::Behind), false);
        }
    }

    pub(super) fn is_next_for_owner(&mut self, id: QueueId, key: KeyHash, at: Offset) -> bool {
        let first = self.queues[&id].line_of(key).first().map(|m| m.offset);
        let is_next = first == Some(at) && self.grants_by_offset(id);
        if is_next {
            self.reached("fetched by the owner of its key");
        }
        is_next
    }

    pub(super) fn defers(&self, range: &SettleRange) -> bool {
        let (queue, kind) = (self.queues.get(&range.queue), SettleKind::Ack);
        range.kind == SettleKind::DEFER
            && self.version >= 5
            && queue.is_none_or(|it| it.group.is_none() && it.stream.is_none())
            && !is_invalid(&SettleRange { kind, ..*range })
    }

    /// A lease has ended, and its message stays in the queue.
    pub(super) fn come_back(&mut self, id: QueueId, offset: Offset, delay_ms: u64) {
        let (due, may_defer) = (self.lease_now.plus_ms(delay_ms), self.version >= 5);
        let queue = self.queue_mut(id);
        let has_owner = queue.message(offset).is_some_and(|m| queue.has_owner(m));
        let message = queue.message_mut(offset);
        if message.was_deferred || may_defer && due == LeaseTime::NEVER {
            message.phase = DEFERRED;
            if let (Some(key), Some(_)) = (message.key, message.place.take()) {
                queue.move_up(key);
            }
            self.reached("deferred");
        } else if delay_ms > 0 && !has_owner {
            message.phase = Phase::Delayed { due };
        } else {
            self.make_ready(id, offset);
        }
    }

    pub(super) fn receive_named(&mut self, id: QueueId, place: u32, c: &Receive) -> Vec<Grant> {
        let (mut grants, now) = (Vec::new(), self.wall_now);
        let lease_ms = c.lease_ms.unwrap_or(self.queues[&id].settings.lease_ms);
        let may_grant = self.grants_by_offset(id);
        for &offset in c.offsets.iter().filter(|_| may_grant) {
            let queue = &self.queues[&id];
            let message = queue.message(offset);
            let Some(message) = message.filter(|_| queue.deliveries_allowed() > 0) else {
                continue;
            };
            let has_expired = message.expires_at.is_some_and(|end| end <= now);
            let is_deferred = message.is_deferred();
            if has_expired && is_deferred {
                self.make_ready(id, offset);
            } else if !has_expired && (is_deferred || message.is_ready() && !message.is_aside()) {
                if is_deferred {
                    self.reached("deferred message received");
                }
                grants.push(self.lease(id, offset, lease_ms, Recipient::Receive { place }));
            }
        }
        if !grants.is_empty() {
            self.remember_attempt(id, c, &grants);
        }
        grants
    }

    fn grants_by_offset(&self, id: QueueId) -> bool {
        let queue = &self.queues[&id];
        !queue.settings.paused && queue.deliveries_allowed() > 0 && !self.is_behind(queue)
    }
}

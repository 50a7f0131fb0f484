//! Times on the wall: messages that wait for theirs, and messages whose time is over.

use ticketrail_core::command::{CancelDelayed, RetimeMessages, Timing};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{DeathReason, Exit, Happened, MessageId, Offset, QueueId, WallTime, limits};

use super::state::{Message, Model, Phase, Queue};
use super::{Answer, normal::invalid};

impl Model {
    /// When a message that is published now is ready; none if it is at once.
    pub(super) fn ready_at(&self, timing: &Timing) -> Option<WallTime> {
        let now = self.wall_now;
        let after = now.plus_ms(timing.delay_ms);
        let latest = now.plus_ms(limits::DELAY_MS_MAX);
        let at = timing.deliver_at.unwrap_or(after).min(latest);
        (self.has_limits() && at > now).then_some(at)
    }

    /// Until when a queue delays a message that is published now without a time of its own; none if it does not.
    pub(super) fn delayed_until(&self, id: QueueId) -> Option<WallTime> {
        let queue = &self.queues[&id];
        let delay_ms = queue.settings.delivery_delay_ms;
        let until = self.wall_now.plus_ms(delay_ms.unwrap_or(0));
        let last = queue.last_delayed_with_key.and_then(|at| queue.message(at));
        match last.map(|message| message.phase) {
            Some(Phase::Scheduled { at }) => Some(at.max(until)),
            _ => delay_ms.and(Some(until)),
        }
    }

    /// When a message expires that comes to a queue and is ready there at a time.
    pub(super) fn end_of(
        &self,
        queue: QueueId,
        ready_at: Option<WallTime>,
        ttl_ms: Option<u64>,
    ) -> Option<WallTime> {
        let queue_ttl_ms = self.queues[&queue].settings.message_ttl_ms;
        let shorter = queue_ttl_ms.into_iter().chain(ttl_ms).min();
        let shorter = shorter.filter(|_| self.has_limits())?;
        Some(ready_at.unwrap_or(self.wall_now).plus_ms(shorter))
    }

    pub(super) fn retime_messages(&mut self, c: &RetimeMessages) -> Answer {
        if !(1..=limits::PLACES_PER_COMMAND_MAX).contains(&(c.count as usize)) {
            return Err(invalid("count"));
        }
        let id = self.need_work_queue(&c.namespace, &c.queue)?;
        let now = self.wall_now;
        let queue = self.queue_mut(id);
        queue.became_ready = true;
        let Some(ttl_ms) = queue.settings.message_ttl_ms else {
            return Ok(Outcome::Done);
        };
        let offsets = c.first..c.first.plus(c.count.into());
        let mut has_changed = false;
        for m in (queue.messages.iter_mut()).filter(|m| offsets.contains(&m.offset)) {
            let first_ready = m.scheduled_at().unwrap_or(m.published_at);
            let start = match (m.history.deaths.last(), m.history.redriven_by) {
                (Some(_), Some(_)) => now,
                (Some(death), None) => death.last_time,
                (None, _) => first_ready,
            };
            let (old, new) = (m.expires_at, start.plus_ms(ttl_ms));
            m.expires_at = match c.raised_from_ms {
                None => Some(old.map_or(new, |old| old.min(new))),
                Some(ms) if old >= Some(first_ready.plus_ms(ms)) => old.max(Some(new)),
                Some(_) => old,
            };
            has_changed |= m.expires_at != old;
        }
        if has_changed {
            self.reached(match c.raised_from_ms {
                Some(_) => "expires later by its queue's new time to live",
                None => "expires sooner by its queue's new time to live",
            });
        }
        Ok(Outcome::Done)
    }

    /// Lets go what nobody may get any more, the oldest first.
    pub(super) fn expire(&mut self) {
        while let Some((_, queue, offset)) = self.next_over() {
            *self.expired.entry(queue).or_default() += 1;
            self.queue_mut(queue).became_ready = true;
            self.give_up(queue, offset, DeathReason::Expired, None);
        }
        if self
            .queues
            .values()
            .any(|queue| !self.may_expire(queue.id) && self.is_behind(queue))
        {
            self.reached("more expired than one entry may let go");
        }
    }

    fn next_over(&self) -> Option<(WallTime, QueueId, Offset)> {
        let queues = self
            .queues
            .values()
            .filter(|queue| queue.group.is_none() && self.may_expire(queue.id));
        let over = queues.flat_map(|queue| {
            let over = queue.messages.iter().filter(|m| self.is_over(m));
            over.filter_map(|m| Some((m.expires_at?, queue.id, m.offset)))
        });
        over.min()
    }

    fn is_over(&self, message: &Message) -> bool {
        message.is_ready() && message.expires_at.is_some_and(|end| end <= self.wall_now)
    }

    /// Whether messages have to go before anybody is granted anything.
    pub(super) fn is_behind(&self, queue: &Queue) -> bool {
        queue.group.is_none() && queue.messages.iter().any(|m| self.is_over(m))
    }

    /// The next message whose time has come.
    pub(super) fn next_scheduled(&self) -> Option<(WallTime, QueueId, Offset)> {
        let scheduled = self.queues.values().flat_map(|queue| {
            let messages = queue.messages.iter();
            messages.filter_map(|m| Some((m.scheduled_at()?, queue.id, m.offset)))
        });
        scheduled.min().filter(|(at, ..)| *at <= self.wall_now)
    }

    /// Whether any message has a time on the wall.
    pub(super) fn has_times(&self) -> bool {
        let mut messages = self.timed_messages();
        messages.any(|m| m.expires_at.is_some() || m.scheduled_at().is_some())
    }

    /// No time of a group's message makes anything happen by itself.
    fn timed_messages(&self) -> impl Iterator<Item = &Message> {
        let queues = self.queues.values().filter(|queue| queue.group.is_none());
        queues.flat_map(|queue| &queue.messages)
    }

    /// The next time on the wall at which something happens by itself.
    pub(super) fn next_time(&self) -> Option<WallTime> {
        let times = self.timed_messages().filter_map(|m| match m.phase {
            Phase::Ready => m.expires_at,
            _ => m.scheduled_at(),
        });
        let queues = self.queues.values();
        let ticks = queues.filter_map(|queue| queue.next_tick(self.wall_now));
        times.chain(ticks).chain(self.next_record_end()).min()
    }

    pub(super) fn cancel_delayed(&mut self, c: &CancelDelayed) -> Answer {
        if !(1..=limits::CANCELLED_PER_COMMAND_MAX).contains(&c.messages.len()) {
            return Err(invalid("messages"));
        }
        let waits = |queue: &&Queue| queue.messages.iter().any(|m| m.scheduled_at().is_some());
        let queues: Vec<QueueId> = match &c.queue {
            Some(name) => vec![self.need_queue(&c.namespace, name)?.id],
            None => {
                if c.messages.len() > limits::CANCELLED_ANYWHERE_MAX {
                    return Err(invalid("messages"));
                }
                self.need_namespace(&c.namespace)?;
                let all = self.queues.values();
                let all = all.filter(|queue| queue.namespace == c.namespace);
                all.filter(waits).map(|queue| queue.id).collect()
            }
        };
        if queues.len() > limits::CANCEL_QUEUES_MAX {
            return Err(invalid("queue"));
        }
        let mut missing = Vec::new();
        for id in &c.messages {
            let mut found = false;
            for queue in &queues {
                found |= self.cancel(*queue, *id);
            }
            if found {
                self.reached("cancelled what waited for its time");
            } else {
                missing.push(*id);
            }
        }
        Ok(Outcome::Cancelled { missing })
    }

    fn cancel(&mut self, queue: QueueId, id: MessageId) -> bool {
        let mut messages = self.queues[&queue].messages.iter();
        let found = messages.find(|m| m.id == id && m.scheduled_at().is_some());
        let Some(offset) = found.map(|m| m.offset) else {
            return false;
        };
        self.withdraw_ids(queue, &[offset]);
        self.trace(queue, offset, Happened::Deleted);
        self.record_exits(queue, &[offset], Exit::Deleted);
        let queue = self.queue_mut(queue);
        queue.take(offset);
        queue.tally.moved += 1;
        true
    }
}

impl Message {
    /// When it is ready, if it waits for its time.
    pub(super) fn scheduled_at(&self) -> Option<WallTime> {
        match self.phase {
            Phase::Scheduled { at } => Some(at),
            _ => None,
        }
    }
}

//! What a queue may hold, and what becomes of more.

use std::cmp::Reverse;

use ticketrail_core::outcome::Rejection;
use ticketrail_core::{DeathReason, Offset, Overflow, QueueId, QueueSettings, limits};

use super::state::{Message, Model, Queue};

/// Messages, as far as limits look at them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    messages: u128,
    bytes: u128,
    /// Those of them that could be given up.
    ready: u128,
}

impl Load {
    /// One message.
    pub(super) fn one(bytes: u64, is_ready: bool) -> Self {
        Self {
            messages: 1,
            bytes: bytes.into(),
            ready: is_ready.into(),
        }
    }

    /// Without so many messages of average size, but with at least one.
    pub(super) fn without(self, taken: u128) -> Self {
        let messages = self.messages.saturating_sub(taken).max(1);
        Self {
            messages,
            bytes: self.bytes * messages / self.messages,
            ready: self.ready.min(messages),
        }
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            messages: self.messages + other.messages,
            bytes: self.bytes + other.bytes,
            ready: self.ready + other.ready,
        }
    }
}

impl Message {
    /// The size that the limits of its queue count.
    pub(super) fn counted_bytes(&self) -> u64 {
        self.body_bytes.map_or(self.bytes, u64::from)
    }
}

impl Queue {
    /// The size that its limits count for a message that arrives.
    pub(super) fn counted_bytes(&self, bytes: u64, body_bytes: Option<u32>) -> u64 {
        let body_bytes = body_bytes.filter(|_| self.settings.rabbitmq_rules);
        body_bytes.map_or(bytes, u64::from)
    }

    fn load(&self, wanted: impl Fn(&&Message) -> bool) -> Load {
        let messages = self.messages.iter().filter(wanted);
        let loads = messages.map(|m| Load::one(m.counted_bytes(), m.is_ready()));
        loads.fold(Load::default(), Load::and)
    }

    /// Whether its limits count a message. A queue that gives messages up to keep them holds as many parked ones besides.
    fn counts(&self, message: &Message) -> bool {
        match self.settings.rabbitmq_rules {
            true => message.is_ready(),
            false => self.settings.overflow == Overflow::RejectPublish || !message.is_parked(),
        }
    }

    fn held(&self) -> Load {
        self.load(|m| self.counts(m))
    }

    /// Whether this is more than it may hold. A stream cuts instead.
    fn is_too_much(&self, load: Load) -> bool {
        if self.stream.is_some() {
            return false;
        }
        let over = |max: Option<u64>, there| max.is_some_and(|max| there > u128::from(max));
        over(self.settings.max_messages, load.messages) || over(self.settings.max_bytes, load.bytes)
    }

    /// Whether a message fits behind others that come with it.
    pub(super) fn has_capacity(&self, others: Load, message: Load) -> bool {
        if self.settings.rabbitmq_rules && message.ready == 0 {
            return true;
        }
        let held = self.held();
        let coming = others.and(message);
        // What waits for its time pushes others out, but never all of them.
        let may_push = message.ready > 0 || coming.messages < held.ready;
        !self.is_too_much(held.and(coming)) || may_push && self.pushes_out()
    }

    /// Whether something that is ready goes for what comes.
    fn pushes_out(&self) -> bool {
        let parked = self.load(|m| m.is_parked());
        let waiting = self.load(|m| m.is_parked() && !m.is_unrouted());
        let are_few = self.settings.rabbitmq_rules
            && waiting.messages < limits::PARKED_WHILE_EVICTING_MAX.into()
            && waiting.bytes < limits::PARKED_BYTES_WHILE_EVICTING_MAX.into();
        match self.settings.overflow {
            Overflow::RejectPublish => false,
            Overflow::DropHead => true,
            Overflow::DeadLetterHead => {
                are_few || !self.is_too_much(parked.and(Load::one(0, true)))
            }
        }
    }

    /// Whether it takes a message that a queue gave up, or that somebody sends: any one, while it is not full. Parked ones take none here.
    pub(super) fn takes_letter(&self) -> bool {
        let there = self.load(|m| self.counts(m) && !m.is_parked());
        !self.is_too_much(there.and(Load::one(1, true))) || self.pushes_out()
    }

    /// Whether a parked message can be ready again without being the first one to be given up for it.
    pub(super) fn takes_back(&self, parked: &Message) -> bool {
        self.counts(parked)
            || !self.is_too_much(self.held().and(Load::one(parked.counted_bytes(), true)))
    }

    /// Whether it takes a message that an operator moves, without giving anything up.
    pub(super) fn keeps_limits_with(&self, message: &Message) -> bool {
        let size = self.counted_bytes(message.bytes, message.body_bytes);
        !self.is_too_much(self.held().and(Load::one(size, true)))
    }

    /// Whether what comes for a message that was taken out keeps each limit, or needs no more of it than that one did.
    pub(super) fn is_no_fuller(&self, old: &Message, coming: Load) -> bool {
        let old = match self.counts(old) {
            true => Load::one(old.counted_bytes(), true),
            false => Load::default(),
        };
        let then = self.held().and(coming);
        let keeps = |max: Option<u64>, there| max.is_none_or(|max| there <= u128::from(max));
        (keeps(self.settings.max_messages, then.messages) || coming.messages <= old.messages)
            && (keeps(self.settings.max_bytes, then.bytes) || coming.bytes <= old.bytes)
    }

    /// Whether one more message of any size does not fit.
    pub(super) fn is_full(&self) -> bool {
        !self.has_capacity(Load::default(), Load::one(0, true))
    }

    /// Refuses a message of a publish that does not fit. `least` is what must fit at once, as far as that is known.
    pub(super) fn refuse_full(
        &self,
        others: Load,
        message: Load,
        least: Option<Load>,
    ) -> Result<(), Rejection> {
        if self.has_capacity(others, message) {
            return Ok(());
        }
        let pushes_out = self.settings.overflow != Overflow::RejectPublish && message.ready > 0;
        Err(Rejection::QueueFull {
            queue: self.name.clone(),
            never_fits: !pushes_out && least.is_some_and(|least| self.is_too_much(least)),
        })
    }

    /// What is given up next, if it holds too much: what is least urgent and waits longest. The last one that is ready stays,
    /// except under `rabbitmq_rules`, where from version 5 on the most urgent one goes first.
    fn next_to_shed(&self, version: u32) -> Option<Offset> {
        if self.settings.overflow == Overflow::RejectPublish || !self.is_too_much(self.held()) {
            return None;
        }
        let ready = self.messages.iter().filter(|m| m.is_ready());
        let mut ready: Vec<&Message> = ready.collect();
        match self.settings.rabbitmq_rules && version >= 5 {
            true => ready.sort_by_key(|m| (m.priority, Reverse(m.offset))),
            false => ready.sort_by_key(|m| Reverse((m.priority, m.offset))),
        }
        let first = ready.pop()?;
        (self.settings.rabbitmq_rules || !ready.is_empty()).then_some(first.offset)
    }

    /// A limit that it gets must not be below what it contains.
    pub(super) fn check_limits(
        &self,
        before: &QueueSettings,
        after: &QueueSettings,
    ) -> Result<(), Rejection> {
        let held = self.load(|_| true);
        let limits = [
            (
                "settings.max_messages",
                before.max_messages,
                after.max_messages,
                held.messages,
            ),
            (
                "settings.max_bytes",
                before.max_bytes,
                after.max_bytes,
                held.bytes,
            ),
        ];
        for (field, before, now, there) in limits {
            let is_lower = now < before || before.is_none();
            if now.is_some_and(|max| is_lower && there > u128::from(max)) {
                let there = u64::try_from(there).unwrap_or(u64::MAX);
                return Err(Rejection::LimitTooLow { field, there });
            }
        }
        Ok(())
    }
}

impl Model {
    /// Queues that hold too much give up what they can; whether anything was.
    pub(super) fn shed(&mut self) -> bool {
        if !self.has_limits() {
            return false;
        }
        let before = self.shed;
        let queues = self.queues.values();
        // Where one gets too much by this, it hands out first.
        let overfull = queues.filter(|queue| queue.next_to_shed(self.version).is_some());
        let overfull: Vec<QueueId> = overfull.map(|queue| queue.id).collect();
        for id in overfull {
            while let Some(offset) = self.queues[&id].next_to_shed(self.version) {
                if self.shed == self.shed_max() {
                    self.reached("more was over the limits than one entry may give up");
                    break;
                }
                self.shed += 1;
                self.reached("given up by a full queue");
                self.give_up(id, offset, DeathReason::MaxLength, None);
                if !self.queues[&id].messages.iter().any(Message::is_ready) {
                    self.reached("last ready message evicted");
                }
            }
        }
        self.shed > before
    }

    /// Whether queues hold more than they should, and something can be done about it.
    pub(super) fn has_to_shed(&self) -> bool {
        let mut queues = self.queues.values();
        self.has_limits() && queues.any(|queue| queue.next_to_shed(self.version).is_some())
    }
}

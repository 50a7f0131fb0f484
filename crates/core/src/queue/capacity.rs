//! Checks a queue's size limits. `dead_letters/overflow.rs` evicts the excess.

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::{PARKED_BYTES_WHILE_EVICTING_MAX, PARKED_WHILE_EVICTING_MAX};
use crate::data::outcome::Rejection;
use crate::data::settings::{Overflow, QueueKind, QueueSettings};
use crate::data::version::{EVICTED_HEADS, RUN_OPTIONS};
use crate::messages::Messages;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

/// A number of messages and their total size.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    pub(crate) messages: u64,
    pub(crate) bytes: u128,
}

impl Load {
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_add(other.messages),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }

    /// What is left when consumers have taken up to `credit` messages of average size. One always stays, since each must fit by itself.
    pub(crate) fn left_after(self, credit: u64) -> Self {
        let messages = self.messages.saturating_sub(credit).max(1);
        match messages < self.messages {
            true => Self {
                messages,
                bytes: self.bytes * u128::from(messages) / u128::from(self.messages),
            },
            false => self,
        }
    }

    fn minus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_sub(other.messages),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }
}

/// A queue's usage, for checks against its size limits.
#[derive(Clone, Copy)]
pub(crate) struct Held {
    /// Without the leased and delayed messages, if limits count only ready ones.
    all: Load,
    /// The part of the load that is parked.
    parked: Load,
    /// The part of `parked` that has no route, and is bounded by dropping.
    unrouted: Load,
    /// The number of ready messages.
    ready: u64,
}

impl Held {
    /// Adds one message, which is not counted as ready.
    pub(crate) fn with(mut self, load: Load, is_parked: bool) -> Self {
        self.all = self.all.plus(load);
        if is_parked {
            self.parked = self.parked.plus(load);
        }
        self
    }

    /// The load that counts if the queue evicts messages to keep its limit. Parked ones were already given up.
    fn unparked(self) -> Load {
        self.all.minus(self.parked)
    }
}

impl QueueSettings {
    /// Whether the queue can be full. A stream cannot: its limits are its retention.
    #[must_use]
    pub fn has_limit(&self) -> bool {
        (self.max_messages.is_some() || self.max_bytes.is_some()) && self.kind == QueueKind::Work
    }

    /// Whether `load` is within the queue's limits.
    pub(crate) fn allows(&self, load: Load) -> bool {
        let max_bytes = self.max_bytes.map_or(u128::MAX, u128::from);
        load.messages <= self.max_messages.unwrap_or(u64::MAX) && load.bytes <= max_bytes
            || self.kind == QueueKind::Stream
    }
}

impl Queue {
    /// The messages in all states.
    fn load(&self, store: &MessageStore) -> Load {
        Load {
            messages: self.group.messages(),
            bytes: store[self.source].counted_bytes(),
        }
    }

    pub(crate) fn held(&self, store: &MessageStore) -> Held {
        let mut all = self.load(store);
        if self.settings.rules().limits_count_only_ready {
            all = all.minus(Load {
                messages: self.unready_count(),
                bytes: self.unready_bytes.as_deref().copied().unwrap_or(0),
            });
        }
        Held {
            all,
            parked: Load {
                messages: self.group.parked.len(),
                bytes: self.group.parked.bytes,
            },
            unrouted: Load {
                messages: self.group.parked.unrouted.len() as u64,
                bytes: self.group.parked.unrouted_bytes,
            },
            ready: self.group.ready.len(),
        }
    }

    /// Subtracts the message at `at` from `held`, according to the message's current state.
    pub(crate) fn take_from(&self, mut held: Held, store: &MessageStore, at: Offset) -> Held {
        let load = self.load_of(store, at);
        let ready = self.group.ready.at_or_after(at);
        if self.group.parked.get(at).is_some() {
            held.parked = held.parked.minus(load);
            if self.group.parked.unrouted.contains(&at) {
                held.unrouted = held.unrouted.minus(load);
            }
        } else if ready.is_some_and(|(found, _)| found == at) {
            held.ready = held.ready.saturating_sub(1);
        } else if self.settings.rules().limits_count_only_ready {
            return held;
        }
        held.all = held.all.minus(load);
        held
    }

    /// Whether a queue with the usage `held` accepts a publish of size `coming`.
    pub(crate) fn has_capacity(&self, held: Held, coming: Load, is_delayed: bool) -> bool {
        if is_delayed && self.settings.rules().limits_count_only_ready {
            return true;
        }
        // Delayed messages need enough ready ones to displace: only ready messages are evicted, and never the last one.
        let may_push = !is_delayed || coming.messages < held.ready;
        self.settings.allows(self.counted(held).plus(coming)) || may_push && self.evicts(held)
    }

    /// How many arriving messages go straight to waiting consumers, and so never count against the limits. It may stop counting at `enough`.
    pub(crate) fn waiting_credit(&self, enough: u64, context: &ApplyContext) -> u64 {
        if !context.has(RUN_OPTIONS)
            || !self.settings.rules().limits_count_only_ready
            || self.settings.paused
            || self.group.ready.len() > 0
        {
            return 0;
        }
        let takers = self.group.takers(context).take(enough as usize);
        let sessions = takers.filter_map(|id| context.sessions.get(&id));
        sessions.map(Session::credit).sum()
    }

    /// Whether replacing a message with `coming` would avoid causing or worsening any excess over a limit. `held` excludes the replaced message.
    pub(crate) fn is_no_fuller(&self, store: &MessageStore, held: Held, coming: Load) -> bool {
        let now = self.counted(self.held(store));
        let mut then = self.counted(held).plus(coming);
        // A quantity that does not grow is not checked against its limit.
        if then.messages <= now.messages {
            then.messages = 0;
        }
        if then.bytes <= now.bytes {
            then.bytes = 0;
        }
        self.settings.allows(then)
    }

    /// Whether the queue can take `coming` without giving anything up.
    pub(crate) fn keeps_limits_with(&self, store: &MessageStore, coming: Load) -> bool {
        self.settings
            .allows(self.counted(self.held(store)).plus(coming))
    }

    /// The part of `held` that counts against the limits.
    fn counted(&self, held: Held) -> Load {
        match self.settings.overflow {
            Overflow::RejectPublish if !self.settings.rules().limits_count_only_ready => held.all,
            _ => held.unparked(),
        }
    }

    /// Whether the queue evicts messages to make room for new ones.
    fn evicts(&self, held: Held) -> bool {
        match self.settings.overflow {
            Overflow::RejectPublish => false,
            Overflow::DropHead => true,
            // Letters for an exchange are parked for a moment. In a short queue, a burst would otherwise be refused.
            Overflow::DeadLetterHead => {
                let waiting = held.parked.minus(held.unrouted);
                self.settings.rules().bounds_parked_apart
                    && waiting.messages < PARKED_WHILE_EVICTING_MAX
                    && waiting.bytes < u128::from(PARKED_BYTES_WHILE_EVICTING_MAX)
                    || self.settings.allows(held.parked.plus(ONE))
            }
        }
    }

    /// Whether the queue accepts a dead letter from the queue `from`. Its own dead letters always fit. Others are accepted at any size while
    /// some room is left: a waiting dead letter would block all behind it, and for ever if it is larger than the limit.
    /// Parked messages are not counted here, or two queues that dead-letter to each other could deadlock.
    pub(crate) fn takes_letter(&self, store: &MessageStore, from: QueueId) -> bool {
        self.takes_letter_with(self.held(store), from)
    }

    /// Like `takes_letter`, assuming that the queue holds `held`.
    pub(crate) fn takes_letter_with(&self, held: Held, from: QueueId) -> bool {
        self.id == from || self.settings.allows(held.unparked().plus(LETTER)) || self.evicts(held)
    }

    /// Whether a parked message can be made ready again. False if that would overfill a queue that does not count its parked messages.
    pub(crate) fn takes_back(&self, store: &MessageStore, parked: Offset) -> bool {
        let (settings, load) = (&self.settings, self.load_of(store, parked));
        settings.overflow == Overflow::RejectPublish && !settings.rules().limits_count_only_ready
            || settings.allows(self.held(store).unparked().plus(load))
    }

    /// The message that the queue gives up next because it holds too much.
    pub(crate) fn surplus(&self, context: &ApplyContext) -> Option<Offset> {
        let (settings, store) = (&self.settings, &context.messages);
        let holds_too_much = settings.has_limit()
            && settings.overflow != Overflow::RejectPublish
            && (settings.rules().limits_count_only_ready || self.group.ready.len() > 1)
            && !settings.allows(self.held(store).unparked());
        let ready = holds_too_much.then_some(&self.group.ready)?;
        match settings.rules().evicts_highest_priority && context.has(EVICTED_HEADS) {
            true => ready.head(),
            false => ready.lowest(),
        }
    }

    /// How many messages the queue would evict with these settings. It takes all messages to be of the same size.
    pub(crate) fn excess_with(&self, store: &MessageStore, settings: &QueueSettings) -> u64 {
        if !settings.has_limit() || settings.overflow == Overflow::RejectPublish {
            return 0;
        }
        let held = self.held(store);
        let Load { messages, bytes } = held.unparked();
        let by_bytes = settings.max_bytes.filter(|max| u128::from(*max) < bytes);
        let by_bytes = by_bytes.map(|max| (u128::from(messages) * u128::from(max) / bytes) as u64);
        let staying = by_bytes.into_iter().chain(settings.max_messages).min();
        let excess = messages.saturating_sub(staying.unwrap_or(messages));
        let last = u64::from(!settings.rules().limits_count_only_ready);
        excess.min(held.ready.saturating_sub(last))
    }

    /// Returns a `LimitTooLow` rejection if `wanted` lowers a limit of `before` below what the queue currently holds.
    pub(crate) fn limit_too_low(
        &self,
        store: &MessageStore,
        before: &QueueSettings,
        wanted: &QueueSettings,
    ) -> Option<Rejection> {
        if self.is_stream() {
            return None;
        }
        let holds = self.load(store);
        let bytes = u64::try_from(holds.bytes).unwrap_or(u64::MAX);
        let too_low = |field, max_of: fn(&QueueSettings) -> Option<u64>, there| {
            let max = max_of(wanted)?;
            let is_lowered = max_of(before).is_none_or(|before| max < before);
            (is_lowered && max < there).then_some(Rejection::LimitTooLow { field, there })
        };
        too_low("settings.max_messages", |s| s.max_messages, holds.messages)
            .or_else(|| too_low("settings.max_bytes", |s| s.max_bytes, bytes))
    }

    /// One of the queue's messages, as its limits count it.
    pub(crate) fn load_of(&self, store: &MessageStore, offset: Offset) -> Load {
        Load {
            messages: 1,
            bytes: store[self.source].counted_bytes_of(offset, 1),
        }
    }

    /// A message of another queue, as this queue's limits would count it.
    pub(crate) fn load_from(&self, messages: &Messages, offset: Offset) -> Load {
        let stored = Load {
            messages: 1,
            bytes: messages.bytes_of(offset, 1),
        };
        self.counted_load(stored, messages.body_sizes.spans.get(offset))
    }

    /// Messages of this stored size, whose bodies may have a known size, as the queue's limits count them.
    pub(crate) fn counted_load(&self, stored: Load, body_bytes: Option<u32>) -> Load {
        let bodies = |each| u128::from(each) * u128::from(stored.messages);
        let bytes = self.counted_body(body_bytes).map_or(stored.bytes, bodies);
        Load { bytes, ..stored }
    }

    /// The size of a body, if the queue's limits count that.
    pub(super) fn counted_body(&self, body_bytes: Option<u32>) -> Option<u32> {
        body_bytes.filter(|_| self.settings.rules().limits_count_only_bodies)
    }
}

const ONE: Load = Load {
    messages: 1,
    bytes: 0,
};

/// The load assumed for a dead letter: the smallest possible, so that it is accepted while any room is left.
const LETTER: Load = Load {
    messages: 1,
    bytes: 1,
};

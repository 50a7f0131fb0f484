//! The settings of a queue.

use alloc::{string::String, vec::Vec};

use crate::data::limits;

/// Settings of a work queue, a stream or a consumer group.
///
/// A stream has only `max_age_ms`, `max_messages` and `max_bytes`, which are its retention; without any of them it keeps its messages for
/// ever. It has `deduplication_window_ms`, too. A group has the kind `Work`, and none of these four, nor `message_ttl_ms`, `overflow` or
/// `deduplication`. Settings that do not apply must be as in [`QueueSettings::default`]. So must the last three before version 3.
/// Errors in these three are reported after all others, in the order of the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueSettings {
    /// The kind of queue; it never changes.
    pub kind: QueueKind,
    /// How long a stream keeps each message, [`limits::AGE_MS_MIN`]..=[`limits::AGE_MS_MAX`] ms; `None` = any time.
    pub max_age_ms: Option<u64>,
    /// Lease of a delivery unless the consumer sets one, 1..=[`limits::LEASE_MS_MAX`] ms.
    pub lease_ms: u64,
    /// Deliveries after which a failed message is given up; 0 = never. `None` is
    /// [`limits::MAX_DELIVERIES_DEFAULT`] with a dead-letter target, else never.
    pub max_deliveries: Option<u32>,
    /// Delay before a nacked or expired message is ready again; `None` = [`RetryBackoff::DEFAULT`].
    pub retry_backoff: Option<RetryBackoff>,
    /// Where given-up messages go; `None` = what ran out of deliveries is parked, and what expired or was over the limit is dropped.
    pub dead_letter: Option<DeadLetter>,
    /// What becomes of rejected messages where there is no target.
    pub on_reject: OnReject,
    /// How long messages wait for a consumer at most, 1..=[`limits::TTL_MS_MAX`] ms from when they are ready for the first time;
    /// `None` = for ever. A change applies to messages that arrive afterwards.
    pub message_ttl_ms: Option<u64>,
    /// Maximum number of messages, at least 1; `None` = no limit.
    pub max_messages: Option<u64>,
    /// Maximum bytes of messages, at least 1; `None` = no limit. The last message may exceed it if it is a dead letter.
    pub max_bytes: Option<u64>,
    /// What happens when a limit would be exceeded.
    pub overflow: Overflow,
    /// The maximum rate at which messages are granted.
    pub rate: Option<Rate>,
    /// Only one consumer at a time gets messages.
    pub single_active_consumer: bool,
    /// The idle time after which the queue is deleted, [`limits::IDLE_EXPIRY_MS_MIN`]..=[`limits::IDLE_EXPIRY_MS_MAX`] ms; `None` = never.
    pub idle_expiry_ms: Option<u64>,
    /// Publishing goes on, granting stops.
    pub paused: bool,
    /// What becomes of a key whose message is rejected or has used up its deliveries.
    pub on_key_failure: OnKeyFailure,
    /// How long a deduplication id is remembered. A change applies to messages that arrive afterwards.
    pub deduplication: Deduplication,
    /// The window of [`Deduplication::Window`], [`limits::DEDUPLICATION_WINDOW_MS_MIN`]..=[`limits::DEDUPLICATION_WINDOW_MS_MAX`] ms of
    /// lease time; `None` = [`limits::DEDUPLICATION_WINDOW_MS_DEFAULT`]. It must be `None` with [`Deduplication::UntilDone`].
    pub deduplication_window_ms: Option<u64>,
}

/// What becomes of a key whose message is rejected or has used up its deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OnKeyFailure {
    /// The message goes where any other would go, and the next one of the key is granted.
    #[default]
    GoOn,
    /// The message is parked in its place, and its key waits for an operator.
    Hold,
}

/// For how long a queue remembers the deduplication id of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Deduplication {
    /// For its window, unless the message is cancelled, deleted or purged.
    #[default]
    Window,
    /// Until the message leaves the queue or is parked.
    UntilDone,
}

/// What a queue does with its messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QueueKind {
    /// The queue delivers each message to one consumer, and removes it when that consumer is done.
    #[default]
    Work,
    /// The queue keeps its messages, and its consumer groups deliver them.
    Stream,
}

/// What happens when a queue would hold more than its owner wants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Overflow {
    /// New messages are refused.
    #[default]
    RejectPublish,
    /// The oldest ready messages are removed and counted.
    DropHead,
    /// The oldest ready messages become dead letters.
    DeadLetterHead,
}

/// A rate, in messages per 1,000 seconds, 1..=[`limits::RATE_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rate(pub u64);

impl Default for QueueSettings {
    fn default() -> Self {
        Self {
            kind: QueueKind::Work,
            max_age_ms: None,
            lease_ms: limits::LEASE_MS_DEFAULT,
            max_deliveries: None,
            retry_backoff: None,
            dead_letter: None,
            on_reject: OnReject::Drop,
            message_ttl_ms: None,
            max_messages: None,
            max_bytes: None,
            overflow: Overflow::RejectPublish,
            rate: None,
            single_active_consumer: false,
            idle_expiry_ms: None,
            paused: false,
            on_key_failure: OnKeyFailure::GoOn,
            deduplication: Deduplication::Window,
            deduplication_window_ms: None,
        }
    }
}

impl QueueSettings {
    /// The effective maximum number of deliveries; 0 = never given up.
    #[must_use]
    pub fn deliveries_max(&self) -> u32 {
        let default = match self.dead_letter {
            Some(_) => limits::MAX_DELIVERIES_DEFAULT,
            None => 0,
        };
        self.max_deliveries.unwrap_or(default)
    }

    /// The backoff in force.
    #[must_use]
    pub fn backoff(&self) -> RetryBackoff {
        self.retry_backoff.unwrap_or(RetryBackoff::DEFAULT)
    }

    /// The deduplication window in force, in ms; none with [`Deduplication::UntilDone`].
    #[must_use]
    pub fn window_ms(&self) -> Option<u64> {
        let default = limits::DEDUPLICATION_WINDOW_MS_DEFAULT;
        let window_ms = self.deduplication_window_ms.unwrap_or(default);
        (self.deduplication == Deduplication::Window).then_some(window_ms)
    }

    /// After how many unanswered deliveries a message is granted alone, so that a message that crashes its consumer harms no others.
    /// That applies to the second half of the allowed deliveries, but never to the first delivery. If only one is allowed, messages are
    /// granted together: the owner asked for one try, not for one message at a time.
    pub(crate) fn deliveries_shared(&self) -> u32 {
        match self.deliveries_max() {
            0 => limits::SHARED_DELIVERIES_DEFAULT,
            max => max.div_ceil(2).saturating_sub(1).max(1),
        }
    }

    /// Names of the settings in which a declaration differs from these. One that it leaves to its default is the same as
    /// every default that a release filled in.
    #[must_use]
    pub fn differences(&self, wanted: &Self) -> Vec<&'static str> {
        let same_deliveries = match wanted.max_deliveries {
            Some(max) => self.deliveries_max() == max,
            None => matches!(
                self.max_deliveries,
                None | Some(limits::MAX_DELIVERIES_DEFAULT)
            ),
        };
        let same_backoff = match wanted.retry_backoff {
            Some(backoff) => self.backoff() == backoff,
            None => matches!(self.retry_backoff, None | Some(RetryBackoff::NO_WAIT)),
        };
        let window_ms = |settings: &Self| {
            let default = limits::DEDUPLICATION_WINDOW_MS_DEFAULT;
            settings.deduplication_window_ms.unwrap_or(default)
        };
        let settings = [
            ("kind", self.kind == wanted.kind),
            ("max_age_ms", self.max_age_ms == wanted.max_age_ms),
            ("lease_ms", self.lease_ms == wanted.lease_ms),
            ("max_deliveries", same_deliveries),
            ("retry_backoff", same_backoff),
            ("dead_letter", self.dead_letter == wanted.dead_letter),
            ("on_reject", self.on_reject == wanted.on_reject),
            (
                "message_ttl_ms",
                self.message_ttl_ms == wanted.message_ttl_ms,
            ),
            ("max_messages", self.max_messages == wanted.max_messages),
            ("max_bytes", self.max_bytes == wanted.max_bytes),
            ("overflow", self.overflow == wanted.overflow),
            ("rate", self.rate == wanted.rate),
            (
                "single_active_consumer",
                self.single_active_consumer == wanted.single_active_consumer,
            ),
            (
                "idle_expiry_ms",
                self.idle_expiry_ms == wanted.idle_expiry_ms,
            ),
            ("paused", self.paused == wanted.paused),
            (
                "on_key_failure",
                self.on_key_failure == wanted.on_key_failure,
            ),
            ("deduplication", self.deduplication == wanted.deduplication),
            (
                "deduplication_window_ms",
                window_ms(self) == window_ms(wanted),
            ),
        ];
        let differing = settings.into_iter().filter(|(_, is_same)| !is_same);
        differing.map(|(name, _)| name).collect()
    }

    /// Fills in version 1's values for settings that the owner left unset, or that version 1 did not know.
    pub(crate) fn fill_in_version_1(&mut self) {
        let max = limits::MAX_DELIVERIES_DEFAULT;
        self.max_deliveries.get_or_insert(max);
        self.retry_backoff.get_or_insert(RetryBackoff::NO_WAIT);
        let known = self.clone();
        *self = Self {
            lease_ms: known.lease_ms,
            max_deliveries: known.max_deliveries,
            retry_backoff: known.retry_backoff,
            dead_letter: known.dead_letter.filter(DeadLetter::is_queue),
            on_reject: known.on_reject,
            paused: known.paused,
            ..Self::default()
        };
    }
}

/// What becomes of a message that a consumer rejects where the queue has no dead-letter target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnReject {
    /// It is removed and counted.
    #[default]
    Drop,
    /// It is parked.
    Park,
}

/// Growing delays between deliveries: delivery `n` failed, the next waits
/// `min(base * factor^(n-1), max)`, then less up to `jitter_percent` of it, derived from the message's
/// place in its queue (in version 1 from its id) so that every replica and every replay agrees; neighbours
/// have it in common. With `first_at_once` nothing waits after the first, and `n` counts from the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryBackoff {
    /// First delay, 1..=[`limits::DELAY_MS_MAX`] ms; 0 only in [`RetryBackoff::NO_WAIT`].
    pub base_ms: u64,
    /// Growth per delivery in hundredths: 200 doubles. 100..=10,000.
    pub factor_percent: u32,
    /// Longest delay, `base_ms`..=[`limits::DELAY_MS_MAX`] ms.
    pub max_ms: u64,
    /// 0..=100.
    pub jitter_percent: u32,
    /// The first retry does not wait.
    pub first_at_once: bool,
}

impl RetryBackoff {
    /// Every retry is made at once.
    pub const NO_WAIT: Self = Self {
        base_ms: 0,
        factor_percent: 100,
        max_ms: 0,
        jitter_percent: 0,
        first_at_once: false,
    };

    /// The default: at once, then after 1 s, doubling to 1 min. So no message is given up because something that all consumers
    /// need is down for a few seconds.
    pub const DEFAULT: Self = Self {
        base_ms: 1_000,
        factor_percent: 200,
        max_ms: 60_000,
        jitter_percent: 25,
        first_at_once: true,
    };
}

/// Where messages go, in the same namespace: the target of dead letters, or of those that are sent on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The exchange; empty is the default one. For dead letters it need not exist yet, nor the queue: until it does, they are parked.
    pub exchange: String,
    /// On the default exchange, the name of the queue. On others `None` is the key that each message was published with.
    pub routing_key: Option<String>,
}

impl DeadLetter {
    /// A target that is the queue with this name.
    #[must_use]
    pub fn queue(name: &str) -> Self {
        Self {
            exchange: String::new(),
            routing_key: Some(name.into()),
        }
    }

    /// The name of the queue, where that is the target and not an exchange.
    #[must_use]
    pub fn to_queue(&self) -> Option<&str> {
        let key = self.routing_key.as_deref();
        key.filter(|_| self.exchange.is_empty())
    }

    fn is_queue(&self) -> bool {
        self.to_queue().is_some()
    }
}

/// A change of settings: `None` leaves a setting as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueChanges {
    /// See [`QueueSettings::max_age_ms`].
    pub max_age_ms: Option<Option<u64>>,
    /// See [`QueueSettings::lease_ms`].
    pub lease_ms: Option<u64>,
    /// See [`QueueSettings::max_deliveries`].
    pub max_deliveries: Option<Option<u32>>,
    /// See [`QueueSettings::retry_backoff`].
    pub retry_backoff: Option<Option<RetryBackoff>>,
    /// See [`QueueSettings::dead_letter`].
    pub dead_letter: Option<Option<DeadLetter>>,
    /// See [`QueueSettings::on_reject`].
    pub on_reject: Option<OnReject>,
    /// See [`QueueSettings::message_ttl_ms`].
    pub message_ttl_ms: Option<Option<u64>>,
    /// See [`QueueSettings::max_messages`].
    pub max_messages: Option<Option<u64>>,
    /// See [`QueueSettings::max_bytes`].
    pub max_bytes: Option<Option<u64>>,
    /// See [`QueueSettings::overflow`].
    pub overflow: Option<Overflow>,
    /// See [`QueueSettings::rate`].
    pub rate: Option<Option<Rate>>,
    /// See [`QueueSettings::single_active_consumer`].
    pub single_active_consumer: Option<bool>,
    /// See [`QueueSettings::idle_expiry_ms`].
    pub idle_expiry_ms: Option<Option<u64>>,
    /// See [`QueueSettings::paused`].
    pub paused: Option<bool>,
    /// See [`QueueSettings::on_key_failure`].
    pub on_key_failure: Option<OnKeyFailure>,
    /// See [`QueueSettings::deduplication`].
    pub deduplication: Option<Deduplication>,
    /// See [`QueueSettings::deduplication_window_ms`].
    pub deduplication_window_ms: Option<Option<u64>>,
}

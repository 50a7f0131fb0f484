//! The settings of a queue. `table.rs` lists them; this file has the types of their values, and the defaults for unset settings.

mod descriptor;
mod rules;
mod table;

use alloc::{string::String, vec::Vec};

use self::descriptor::within;
pub use self::descriptor::{Bounds, Descriptor, Form, Role};
pub use self::table::{QueueChanges, QueueSettings, Setting};
use crate::data::limits;

/// What becomes of a key whose message is rejected or has used up its deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OnKeyFailure {
    /// The message is given up like one without a key, and the key's next message is delivered.
    #[default]
    GoOn,
    /// The message is parked, and blocks the later messages of its key until an operator intervenes.
    Hold,
}

/// For how long a queue remembers the deduplication id of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Deduplication {
    /// For the queue's deduplication window, unless the message is cancelled, deleted or purged first.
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

/// What happens when a queue would exceed `max_messages` or `max_bytes`.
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

impl Setting {
    /// The setting that has this name in the public proto.
    #[must_use]
    pub fn from_public_name(name: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|setting| setting.descriptor().public_name == name)
    }

    /// The scalar settings introduced after `version`, with their bounds.
    pub fn scalars_after(version: u32) -> impl Iterator<Item = (Self, Bounds)> {
        let all = Self::ALL.iter();
        let newer = all.filter(move |setting| setting.descriptor().since > version);
        newer.filter_map(|setting| Some((*setting, setting.descriptor().form.bounds()?)))
    }

    /// The bounds of a scalar. They are wide in a queue with `rabbitmq_rules`.
    #[must_use]
    pub fn bounds(self, are_wide: bool) -> Option<Bounds> {
        match self {
            Self::MessageTtl | Self::IdleExpiry if are_wide => {
                Some(within(1, limits::LONG_TTL_MS_MAX, "be 1 ms to 100 years"))
            }
            Self::MaxMessages | Self::MaxBytes if are_wide => {
                Some(within(0, u64::MAX, "be at least 0"))
            }
            _ => self.descriptor().form.bounds(),
        }
    }

    /// Whether a queue of this role may have the setting.
    #[must_use]
    pub fn applies_to(self, role: Role) -> bool {
        self.descriptor().roles.contains(&role)
    }
}

impl QueueSettings {
    /// The number of a stream's partitions.
    #[must_use]
    pub fn partition_count(&self) -> u32 {
        self.partitions.map_or(1, crate::data::id::saturating_u32)
    }

    /// Whether the setting has a value other than its default.
    #[must_use]
    pub fn is_set(&self, setting: Setting) -> bool {
        !self.has_same(setting, &Self::default())
    }

    /// Whether a stream with these settings ever cuts messages.
    #[must_use]
    pub fn has_retention_limit(&self) -> bool {
        self.max_age_ms.is_some() || self.max_bytes.is_some() || self.max_messages.is_some()
    }

    /// The effective maximum number of deliveries; 0 = never given up.
    #[must_use]
    pub fn deliveries_max(&self) -> u32 {
        let default = match self.dead_letter {
            Some(_) if !self.rules().retries_without_end => limits::MAX_DELIVERIES_DEFAULT,
            _ => 0,
        };
        self.max_deliveries.unwrap_or(default)
    }

    /// The backoff in force.
    #[must_use]
    pub fn backoff(&self) -> RetryBackoff {
        self.retry_backoff
            .unwrap_or(match self.rules().retries_without_end {
                true => RetryBackoff::NO_WAIT,
                false => RetryBackoff::DEFAULT,
            })
    }

    /// The priority by which the queue orders a message that arrives with `priority`.
    pub(crate) fn clamp_priority(&self, priority: u8) -> u8 {
        match (self.max_priority, self.priority_threshold) {
            (Some(max), _) => priority.min(max as u8).max(limits::PRIORITY_DEFAULT),
            (None, Some(high)) if u64::from(priority) >= high => high as u8,
            (None, None) if !self.rules().ignores_priorities => priority,
            (None, _) => limits::PRIORITY_DEFAULT,
        }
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

    /// The names of the fields in which `wanted` differs from these settings: `kind` if it differs, then those from [`Self::differing`].
    #[must_use]
    pub fn differences(&self, wanted: &Self) -> Vec<&'static str> {
        let kind = (self.kind != wanted.kind).then_some("kind");
        let names = self.differing(wanted).map(|one| one.descriptor().name);
        kind.into_iter().chain(names).collect()
    }

    /// The settings in which `wanted` differs from `self`. A setting left unset in `wanted` matches the default of any release.
    /// An unset `auto_delete`, `max_priority`, `priority_threshold`, `rabbitmq_rules`, `no_isolation`, `ignore_keys` or
    /// `partitions` matches any value. So does `max_deliveries`, if `self` has `rabbitmq_rules`.
    pub fn differing(&self, wanted: &Self) -> impl Iterator<Item = Setting> {
        let all = Setting::ALL.iter().copied();
        all.filter(|setting| !self.satisfies(*setting, wanted))
    }

    fn satisfies(&self, setting: Setting, wanted: &Self) -> bool {
        match setting {
            Setting::MaxDeliveries => match wanted.max_deliveries {
                Some(max) => self.deliveries_max() == max,
                None if self.rules().retries_without_end => true,
                None => matches!(
                    self.max_deliveries,
                    None | Some(limits::MAX_DELIVERIES_DEFAULT)
                ),
            },
            Setting::RetryBackoff => match wanted.retry_backoff {
                Some(backoff) => self.backoff() == backoff,
                None => matches!(self.retry_backoff, None | Some(RetryBackoff::NO_WAIT)),
            },
            Setting::DeduplicationWindow => {
                let default = limits::DEDUPLICATION_WINDOW_MS_DEFAULT;
                self.deduplication_window_ms.unwrap_or(default)
                    == wanted.deduplication_window_ms.unwrap_or(default)
            }
            Setting::Partitions => wanted
                .partitions
                .is_none_or(|count| count == self.partitions.unwrap_or(1)),
            Setting::AutoDelete
            | Setting::MaxPriority
            | Setting::PriorityThreshold
            | Setting::RabbitmqRules
            | Setting::IgnoreKeys
            | Setting::NoIsolation => !wanted.is_set(setting) || self.has_same(setting, wanted),
            _ => self.has_same(setting, wanted),
        }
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
            dead_letter: known.dead_letter.filter(|to| to.to_queue().is_some()),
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

/// Exponential backoff: after delivery `n` fails, the retry waits `min(base * factor^(n-1), max)`, minus a jitter of up to `jitter_percent`.
/// The jitter is derived from the message's offset (in version 1, from its id), so all replicas and replays agree on it, and neighbouring
/// messages share it. With `first_at_once`, the first retry is immediate and `n` counts from the second delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryBackoff {
    /// First delay, 1..=[`limits::DELAY_MS_MAX`] ms; 0 only in [`RetryBackoff::NO_WAIT`].
    pub base_ms: u64,
    /// Growth per delivery in hundredths: 200 doubles. 100..=10,000.
    pub factor_percent: u32,
    /// Longest delay, `base_ms`..=[`limits::DELAY_MS_MAX`] ms.
    pub max_ms: u64,
    /// The largest percentage by which jitter shortens a delay, 0..=100.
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

    /// The default: retry at once, then after 1 s, doubling up to 1 min. This keeps messages from using up their deliveries when
    /// a service that all consumers depend on is down for a few seconds.
    pub const DEFAULT: Self = Self {
        base_ms: 1_000,
        factor_percent: 200,
        max_ms: 60_000,
        jitter_percent: 25,
        first_at_once: true,
    };
}

/// The destination, in the same namespace, of messages that are dead-lettered or redriven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The exchange; empty for the default one. Dead letters are parked for as long as the target exchange or queue does not exist.
    pub exchange: String,
    /// On the default exchange, the queue's name. On other exchanges, the routing key; `None` keeps each message's original key.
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

    /// The name of the target queue; `None` if the target is an exchange.
    #[must_use]
    pub fn to_queue(&self) -> Option<&str> {
        let key = self.routing_key.as_deref();
        key.filter(|_| self.exchange.is_empty())
    }
}

//! The rules in which queues differ beyond their other settings. The stored flag `rabbitmq_rules` is resolved here, and read nowhere else.

use super::QueueSettings;

/// The rules of a queue. [`QueueSettings::rabbitmq_rules`] has the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct QueueRules {
    /// Limits count neither leased, delayed nor parked messages, and the last ready one may be evicted.
    pub(crate) limits_count_only_ready: bool,
    /// `max_bytes` counts only the body of a message, if its publish told that size.
    pub(crate) limits_count_only_bodies: bool,
    /// A full queue evicts its highest priority first.
    pub(crate) evicts_highest_priority: bool,
    /// A limit may be 0, and a time may be from 1 ms to 100 years.
    pub(crate) has_wide_bounds: bool,
    /// Unless the settings say otherwise, a failed message is retried at once and for ever.
    pub(crate) retries_without_end: bool,
    /// Without `max_priority`, all messages have the same priority.
    pub(crate) ignores_priorities: bool,
    /// A dead letter goes by the routing key with which it arrived, also through the default exchange.
    pub(crate) letters_keep_their_key: bool,
    /// A full target does not keep a dead letter from its other targets.
    pub(crate) letters_skip_full_queues: bool,
    /// Parked messages have a bound of their own, instead of the queue's limits. Only the newest of those without a route are kept.
    pub(crate) bounds_parked_apart: bool,
}

impl QueueRules {
    const fn all(apply: bool) -> Self {
        Self {
            limits_count_only_ready: apply,
            limits_count_only_bodies: apply,
            evicts_highest_priority: apply,
            has_wide_bounds: apply,
            retries_without_end: apply,
            ignores_priorities: apply,
            letters_keep_their_key: apply,
            letters_skip_full_queues: apply,
            bounds_parked_apart: apply,
        }
    }
}

impl QueueSettings {
    #[inline]
    pub(crate) const fn rules(&self) -> QueueRules {
        QueueRules::all(self.rabbitmq_rules)
    }
}

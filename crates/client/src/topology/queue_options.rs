//! A builder for queue settings. It uses the same names as a topology file, and takes `std` durations.

use std::time::Duration;

use ticketrail_api::v1::{self, DeduplicationMode, KeyFailurePolicy, OverflowPolicy, RejectPolicy};

use super::{Labels, Target};
use crate::client::Client;
use crate::data::convert::to_proto;
use crate::error::Result;

/// The default first delay of the retry backoff.
const BACKOFF_FIRST: Duration = Duration::from_secs(1);
/// The default maximum delay of the retry backoff.
const BACKOFF_MAX: Duration = Duration::from_secs(60);

/// The settings of a queue, for [`Client::declare_queue`], [`Client::declare_stream`] and [`Client::declare_group`]. Each has the name
/// and the default that it has in a topology file.
///
/// Durations count in whole milliseconds. The cluster checks the limits, and refuses with `INVALID_FIELD`. For the calls that take
/// [`QueueSettings`](v1::QueueSettings), convert it with `into()`; that leaves the labels out.
#[derive(Debug, Clone, Default, PartialEq)]
#[must_use]
pub struct QueueOptions {
    settings: v1::QueueSettings,
    backoff: Option<Backoff>,
    labels: Labels,
}

/// The parts of `retry_backoff` that were set. In the proto, setting one part changes the defaults of the others; here it does not.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Backoff {
    first: Option<Duration>,
    factor: Option<f64>,
    max: Option<Duration>,
    jitter_percent: Option<u32>,
    first_at_once: Option<bool>,
}

impl Client {
    /// Creates a queue unless it exists with the same settings. So a program can declare its queues each time it starts.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketrail_client::{Client, QueueOptions};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// client.declare_queue("orders.dead", QueueOptions::new()).await?;
    /// let options = QueueOptions::new()
    ///     .lease(Duration::from_secs(60))
    ///     .max_deliveries(3)
    ///     .dead_letter("orders.dead");
    /// client.declare_queue("orders", options).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `ALREADY_EXISTS` if the queue has other settings; and as [`create_queue_with_labels`](Client::create_queue_with_labels).
    pub async fn declare_queue(
        &self,
        name: impl Into<String>,
        mut options: QueueOptions,
    ) -> Result<v1::CreateQueueResponse> {
        let labels = std::mem::take(&mut options.labels);
        self.create_queue_with_labels(name, options.into(), labels)
            .await
    }
}

impl QueueOptions {
    /// The defaults.
    pub fn new() -> Self {
        Self::default()
    }

    /// How long a consumer has to settle or extend a delivery before the message is redelivered: up to 12 h; default 30 s.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.settings.lease_duration = Some(to_proto(lease));
        self
    }

    /// The number of failed deliveries after which a message becomes a dead letter, or is parked if the queue has no
    /// [`dead_letter`](Self::dead_letter). 0 means no limit. The default is 10 with a `dead_letter`, and no limit without one.
    pub fn max_deliveries(mut self, deliveries: u32) -> Self {
        self.settings.max_deliveries = Some(deliveries);
        self
    }

    /// Where dead letters go: the name of a queue, or a [`Target`].
    pub fn dead_letter(mut self, target: impl Into<Target>) -> Self {
        self.settings.dead_letter = Some(target.into().into());
        self
    }

    /// Drops or parks rejected messages if there is no [`dead_letter`](Self::dead_letter). By default they are dropped.
    pub fn on_reject(mut self, policy: RejectPolicy) -> Self {
        self.settings.set_on_reject(policy);
        self
    }

    /// What happens to an [ordering key](crate::Message::group_key) when its message is rejected or has used up its deliveries. By default
    /// the key's next message is delivered. With `Hold` the failed message is parked in place, regardless of
    /// [`dead_letter`](Self::dead_letter) and [`on_reject`](Self::on_reject). Its key is then blocked until somebody redrives, replaces,
    /// moves or deletes the message.
    pub fn on_key_failure(mut self, policy: KeyFailurePolicy) -> Self {
        self.settings.set_on_key_failure(policy);
        self
    }

    /// How long a [deduplication id](crate::Message::deduplication_id) is remembered: for the `deduplication_window` (the default), or until
    /// its message is finished. A stream supports only the window.
    pub fn deduplication(mut self, mode: DeduplicationMode) -> Self {
        self.settings.set_deduplication(mode);
        self
    }

    /// How long a deduplication id is remembered after its first message: 20 s to 7 days; default 5 min.
    pub fn deduplication_window(mut self, window: Duration) -> Self {
        self.settings.deduplication_window = Some(to_proto(window));
        self
    }

    /// The first wait before a failed message is redelivered: up to 366 days; default 1 s. With zero there is never a wait.
    pub fn retry_backoff(mut self, first: Duration) -> Self {
        self.backoff.get_or_insert_default().first = Some(first);
        self
    }

    /// The factor by which each further wait grows: 1 to 100; default 2.
    pub fn retry_backoff_factor(mut self, factor: f64) -> Self {
        self.backoff.get_or_insert_default().factor = Some(factor);
        self
    }

    /// The longest wait: up to 366 days. The default is 1 min, or the first wait if that is longer.
    pub fn retry_backoff_max(mut self, max: Duration) -> Self {
        self.backoff.get_or_insert_default().max = Some(max);
        self
    }

    /// Each wait is shortened by up to this percentage, to spread the retries: 0 to 100; default 25.
    pub fn retry_backoff_jitter(mut self, percent: u32) -> Self {
        self.backoff.get_or_insert_default().jitter_percent = Some(percent);
        self
    }

    /// Whether the first retry is immediate; default `true`. If it is, the backoff starts with the second retry.
    pub fn retry_backoff_first_at_once(mut self, at_once: bool) -> Self {
        self.backoff.get_or_insert_default().first_at_once = Some(at_once);
        self
    }

    /// How long after it first became ready a message expires: 1 ms to 366 days; by default never.
    pub fn message_ttl(mut self, ttl: Duration) -> Self {
        self.settings.message_ttl = Some(to_proto(ttl));
        self
    }

    /// The capacity in messages, whether ready, delayed or in flight: at least 1; by default no limit. A stream over this limit removes its
    /// oldest messages.
    pub fn max_messages(mut self, messages: u64) -> Self {
        self.settings.max_messages = Some(messages);
        self
    }

    /// The capacity in bytes: at least 1; by default no limit. A stream over this limit removes its oldest messages.
    pub fn max_bytes(mut self, bytes: u64) -> Self {
        self.settings.max_bytes = Some(bytes);
        self
    }

    /// How long a stream keeps each message: 1 s to 100 years; by default no limit.
    pub fn max_age(mut self, age: Duration) -> Self {
        self.settings.max_age = Some(to_proto(age));
        self
    }

    /// Makes a stream keep all its messages. Required for a stream that has neither a retention limit nor [`compact`](Self::compact).
    pub fn keep_forever(mut self) -> Self {
        self.settings.keep_forever = true;
        self
    }

    /// What a full queue does. By default it refuses new messages.
    pub fn overflow(mut self, policy: OverflowPolicy) -> Self {
        self.settings.set_overflow(policy);
        self
    }

    /// The maximum deliveries per second to all consumers together: 0.001 to 1,000,000; by default no limit.
    pub fn messages_per_second(mut self, rate: f64) -> Self {
        self.settings.messages_per_second = Some(rate);
        self
    }

    /// Whether only one consumer gets messages, in order, while the others stand by; default `false`.
    pub fn single_active_consumer(mut self, single: bool) -> Self {
        self.settings.single_active_consumer = single;
        self
    }

    /// How long the queue may be unused before it is deleted with its messages: 1 s to 366 days; by default no limit.
    pub fn idle_expiry(mut self, unused: Duration) -> Self {
        self.settings.idle_expiry = Some(to_proto(unused));
        self
    }

    /// Whether the queue is deleted, with its messages, when its last consumer leaves; default `false`.
    pub fn auto_delete(mut self, auto_delete: bool) -> Self {
        self.settings.auto_delete = auto_delete;
        self
    }

    /// The highest priority: 4 to 31; by default no limit. A higher priority counts as this one, and one below 4 counts as 4.
    pub fn max_priority(mut self, priority: u8) -> Self {
        self.settings.max_priority = Some(priority.into());
        self
    }

    /// Gives the queue only two priorities: messages with at least this one, 5 to 31, come before all others. `max_priority` overrides it.
    pub fn priority_threshold(mut self, priority: u8) -> Self {
        self.settings.priority_threshold = Some(priority.into());
        self
    }

    /// Whether the queue follows [RabbitMQ's rules](v1::QueueSettings::rabbitmq_rules); default `false`.
    pub fn rabbitmq_rules(mut self, follows: bool) -> Self {
        self.settings.rabbitmq_rules = follows;
        self
    }

    /// How long the queue remembers how each message ended, and its result: 1 s to 366 days; by default not at all. See
    /// [`Client::message_status`]. Not for a stream.
    pub fn keep_results(mut self, time: Duration) -> Self {
        self.settings.keep_results = Some(to_proto(time));
        self
    }

    /// How long after its commit a message without a delay or a time of its own becomes ready: 1 ms to 366 days; by default at once.
    /// Not for a stream. See [the exact rules](v1::QueueSettings::delivery_delay).
    pub fn delivery_delay(mut self, delay: Duration) -> Self {
        self.settings.delivery_delay = Some(to_proto(delay));
        self
    }

    /// Whether a message that may have crashed its consumers is still delivered together with others; default `false`. Each crash then
    /// uses up a delivery of all messages that the consumer had.
    pub fn no_isolation(mut self, no_isolation: bool) -> Self {
        self.settings.no_isolation = no_isolation;
        self
    }

    /// Whether ordering keys have no effect in this queue; default `false`. It cannot be changed later.
    pub fn ignore_keys(mut self, ignore_keys: bool) -> Self {
        self.settings.ignore_keys = ignore_keys;
        self
    }

    /// Whether expired messages are dropped, although the queue has a dead-letter target; default `false`.
    pub fn drop_expired(mut self, drop_expired: bool) -> Self {
        self.settings.drop_expired = drop_expired;
        self
    }

    /// The number of partitions that Kafka's clients see in a stream: 1..10,000; default 1. It can only grow. A declaration without it
    /// fits a stream with any number.
    pub fn partitions(mut self, partitions: u64) -> Self {
        self.settings.partitions = Some(partitions);
        self
    }

    /// Whether a stream keeps only the last message of each [ordering key](crate::Message::group_key) in each partition; default `false`.
    /// It then refuses messages without a key, and a [tombstone](crate::Message::tombstone) deletes one.
    pub fn compact(mut self, compact: bool) -> Self {
        self.settings.compact = compact;
        self
    }

    /// How long after its arrival a message is safe from compaction: 1 ms to 100 years; by default the cluster chooses.
    pub fn min_compaction_lag(mut self, lag: Duration) -> Self {
        self.settings.min_compaction_lag = Some(to_proto(lag));
        self
    }

    /// How long after a message's arrival a compaction is due at the latest: 1 ms to 100 years; by default no limit.
    pub fn max_compaction_lag(mut self, lag: Duration) -> Self {
        self.settings.max_compaction_lag = Some(to_proto(lag));
        self
    }

    /// How long a tombstone outlasts the messages that it replaces: 1 ms to 100 years; default 1 day.
    pub fn tombstone_retention(mut self, time: Duration) -> Self {
        self.settings.tombstone_retention = Some(to_proto(time));
        self
    }

    /// The bytes that each partition of a stream keeps: at least 1; by default no limit. It removes its oldest messages beyond them.
    pub fn max_partition_bytes(mut self, bytes: u64) -> Self {
        self.settings.max_partition_bytes = Some(bytes);
        self
    }

    /// Adds a label, which is set even if the queue already exists. The queue's other labels are kept.
    pub fn label(mut self, key: impl Into<String>, text: impl Into<String>) -> Self {
        self.labels.insert(key.into(), text.into());
        self
    }

    pub(crate) fn of_stream(mut self) -> Self {
        self.settings.set_kind(v1::QueueKind::Stream);
        self
    }

    pub(crate) fn has_labels(&self) -> bool {
        !self.labels.is_empty()
    }
}

impl From<QueueOptions> for v1::QueueSettings {
    fn from(options: QueueOptions) -> Self {
        Self {
            retry_backoff: options.backoff.map(Backoff::with_defaults),
            ..options.settings
        }
    }
}

impl Backoff {
    fn with_defaults(self) -> v1::RetryBackoff {
        let first = self.first.unwrap_or(BACKOFF_FIRST);
        // If the first delay is zero, fill in no other defaults, so that the result equals a backoff of `none` in a topology file.
        let waits = !first.is_zero();
        let max = self.max.or(waits.then(|| first.max(BACKOFF_MAX)));
        v1::RetryBackoff {
            base: Some(to_proto(first)),
            factor: self.factor,
            max: max.map(to_proto),
            jitter_percent: self.jitter_percent,
            first_at_once: self.first_at_once.unwrap_or(waits),
        }
    }
}

#[cfg(test)]
mod completeness {
    use prost::Message;
    use ticketrail_proto::checklist::{each_setting, example_settings, fields};

    use super::*;

    #[test]
    fn each_setting_of_a_queue_has_its_option() {
        let advice = "Give it a method in crates/client/src/topology/queue_options.rs.";
        each_setting(advice, |setting| {
            let method = setting.name.replace("lease_duration", "lease");
            include_str!("queue_options.rs").contains(&format!("pub fn {method}("))
        });
    }

    #[test]
    fn options_set_their_own_fields() {
        let seconds = Duration::from_secs;
        let options = QueueOptions::new()
            .lease(seconds(60))
            .max_deliveries(3)
            .retry_backoff(seconds(2))
            .retry_backoff_factor(1.5)
            .retry_backoff_max(seconds(90))
            .retry_backoff_jitter(10)
            .retry_backoff_first_at_once(false)
            .dead_letter("dead")
            .on_reject(RejectPolicy::Park)
            .on_key_failure(KeyFailurePolicy::Hold)
            .deduplication(DeduplicationMode::UntilDone)
            .deduplication_window(seconds(600))
            .message_ttl(seconds(3_600))
            .max_messages(10_000)
            .max_bytes(1 << 30)
            .max_age(seconds(604_800))
            .keep_forever()
            .overflow(OverflowPolicy::DropHead)
            .messages_per_second(12.5)
            .single_active_consumer(true)
            .idle_expiry(seconds(86_400));
        let given = v1::QueueSettings::from(options).encode_to_vec();
        // Compare only a prefix: fields are encoded in field-number order, so any newer settings of the example come last.
        assert!(example_settings().encode_to_vec().starts_with(&given));
        assert_eq!(fields(&given).count(), 17);
    }
}

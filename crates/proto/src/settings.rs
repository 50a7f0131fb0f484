//! Maps each queue setting between its public, stored and core forms, using the table at the end of this file.
//!
//! The table converts the scalars. Other settings have their own code in `stored/settings.rs`, in `public.rs` and in the broker's `input`.

use prost_types::Duration;
use ticketrail_core::settings::{QueueChanges, QueueSettings, Role, Setting};

use crate::{store, v1};

/// The unchecked value that a client gave for a scalar setting.
#[derive(Clone, Copy, Debug)]
pub enum Scalar {
    /// A duration.
    Duration(Duration),
    /// A count, a size, or 1 for a flag that is on.
    Number(u64),
}

/// The type of a scalar's field in the public proto.
trait PublicField {
    fn scalar(self) -> Option<Scalar>;
    fn from_number(number: Option<u64>) -> Self;
}

impl PublicField for Option<Duration> {
    fn scalar(self) -> Option<Scalar> {
        self.map(Scalar::Duration)
    }

    fn from_number(ms: Option<u64>) -> Self {
        ms.map(duration)
    }
}

impl PublicField for Option<u64> {
    fn scalar(self) -> Option<Scalar> {
        self.map(Scalar::Number)
    }

    fn from_number(number: Option<u64>) -> Self {
        number
    }
}

impl PublicField for bool {
    fn scalar(self) -> Option<Scalar> {
        self.then_some(Scalar::Number(1))
    }

    fn from_number(number: Option<u64>) -> Self {
        number.is_some()
    }
}

impl From<Option<u64>> for store::NumberChange {
    fn from(value: Option<u64>) -> Self {
        Self { value }
    }
}

impl From<store::NumberChange> for Option<u64> {
    fn from(change: store::NumberChange) -> Self {
        change.value
    }
}

/// A duration that is given in milliseconds.
#[must_use]
pub fn duration(ms: u64) -> Duration {
    Duration {
        seconds: (ms / 1_000).cast_signed(),
        nanos: (ms % 1_000) as i32 * 1_000_000,
    }
}

/// A field with a duration of whole seconds.
#[must_use]
pub fn seconds(seconds: i64) -> Option<Duration> {
    Some(Duration { seconds, nanos: 0 })
}

/// Generates the functions that must list every queue setting. The conversions handle only scalars, and leave other fields at their defaults.
macro_rules! conversions {
    ($($public:ident = $example:expr $(=> $setting:ident($field:ident))?;)*) => {
        /// Example settings, in which every field has a non-default value. Each value is valid on its own, in the kind of queue it applies to.
        #[must_use]
        pub fn example_settings() -> v1::QueueSettings {
            // No `..Default::default()` here, so that a new public field fails to compile until it has a row in the table.
            v1::QueueSettings { kind: v1::QueueKind::Unspecified.into(), $($public: $example,)* }
        }

        /// The public names of the settings for which a client gave a value, in the order of the table.
        pub fn given(wire: &v1::QueueSettings) -> impl Iterator<Item = &'static str> {
            let empty = v1::QueueSettings::default();
            [$((wire.$public != empty.$public).then_some(stringify!($public))),*].into_iter().flatten()
        }

        /// The value that a client gave for a scalar.
        #[must_use]
        pub fn scalar(wire: &v1::QueueSettings, setting: Setting) -> Option<Scalar> {
            match setting {
                $($(Setting::$setting => wire.$public.scalar(),)?)*
                _ => None,
            }
        }

        pub(crate) fn scalars_to_public(settings: &QueueSettings, role: Role) -> v1::QueueSettings {
            let number = |setting: Setting| settings.number(setting).filter(|_| setting.applies_to(role));
            v1::QueueSettings { $($($public: PublicField::from_number(number(Setting::$setting)),)?)* ..Default::default() }
        }

        pub(crate) fn scalars_to_stored(settings: &QueueSettings) -> store::QueueSettings {
            store::QueueSettings { $($($field: settings.$field,)?)* ..Default::default() }
        }

        pub(crate) fn scalars_from_stored(stored: &store::QueueSettings) -> QueueSettings {
            QueueSettings { $($($field: stored.$field,)?)* ..Default::default() }
        }

        pub(crate) fn scalar_changes_to_stored(changes: &QueueChanges) -> store::QueueChanges {
            store::QueueChanges { $($($field: changes.$field.map(Into::into),)?)* ..Default::default() }
        }

        pub(crate) fn scalar_changes_from_stored(stored: &store::QueueChanges) -> QueueChanges {
            QueueChanges { $($($field: stored.$field.map(Into::into),)?)* ..Default::default() }
        }
    };
}

// Each row is `public field = example for tests`. A scalar adds `=> Setting(field)`, where `field` is its name in both the core and the
// stored proto. Add new rows at the end: if several given settings do not apply to a queue, the error names the first in this order.
conversions! {
    lease_duration = seconds(60) => LeaseDuration(lease_ms);
    max_deliveries = Some(3);
    retry_backoff = Some(v1::RetryBackoff {
        base: seconds(2),
        factor: Some(1.5),
        max: seconds(90),
        jitter_percent: Some(10),
        first_at_once: false,
    });
    dead_letter = Some(v1::DeadLetterTarget {
        exchange: String::new(),
        routing_key: Some("dead".to_owned()),
    });
    on_reject = v1::RejectPolicy::Park.into();
    message_ttl = seconds(3_600) => MessageTtl(message_ttl_ms);
    idle_expiry = seconds(86_400) => IdleExpiry(idle_expiry_ms);
    max_messages = Some(10_000) => MaxMessages(max_messages);
    max_bytes = Some(1 << 30) => MaxBytes(max_bytes);
    overflow = v1::OverflowPolicy::DropHead.into();
    messages_per_second = Some(12.5);
    single_active_consumer = true => SingleActiveConsumer(single_active_consumer);
    max_age = seconds(604_800) => MaxAge(max_age_ms);
    keep_forever = true;
    on_key_failure = v1::KeyFailurePolicy::Hold.into();
    deduplication = v1::DeduplicationMode::UntilDone.into();
    deduplication_window = seconds(600) => DeduplicationWindow(deduplication_window_ms);
    auto_delete = true => AutoDelete(auto_delete);
    max_priority = Some(9) => MaxPriority(max_priority);
    rabbitmq_rules = true => RabbitmqRules(rabbitmq_rules);
    keep_results = seconds(3_600) => KeepResults(keep_results_ms);
    delivery_delay = seconds(5) => DeliveryDelay(delivery_delay_ms);
    no_isolation = true => NoIsolation(no_isolation);
    partitions = Some(12) => Partitions(partitions);
    priority_threshold = Some(9) => PriorityThreshold(priority_threshold);
    compact = true => Compact(compact);
    min_compaction_lag = seconds(60) => MinCompactionLag(min_compaction_lag_ms);
    max_compaction_lag = seconds(3_600) => MaxCompactionLag(max_compaction_lag_ms);
    tombstone_retention = seconds(7_200) => TombstoneRetention(tombstone_retention_ms);
    max_partition_bytes = Some(1 << 20) => MaxPartitionBytes(max_partition_bytes);
    ignore_keys = true => IgnoreKeys(ignore_keys);
    drop_expired = true => DropExpired(drop_expired);
}

//! The table of the settings of a queue. [`Descriptor`] explains the columns.
//!
//! Add a new setting at the end: the order of the rows decides which error a command gets. Make it an `Option<u64>` with the default `None`,
//! or a `bool` with the default `false`, since that is how the records of older releases are read.

use super::descriptor::Form::{Bytes, Count, Custom, Duration, Flag};
use super::descriptor::Role::{Group, Stream, WorkQueue};
use super::descriptor::{Descriptor, FieldType, queue_settings, within};
use super::{
    DeadLetter, Deduplication, OnKeyFailure, OnReject, Overflow, QueueKind, Rate, RetryBackoff,
};
use crate::data::{limits, version};

queue_settings! {
    /// How long a stream keeps each message, [`limits::AGE_MS_MIN`]..=[`limits::AGE_MS_MAX`] ms; `None` = no age limit.
    MaxAge(max_age_ms: Option<u64> = None),
    public_name: "max_age", roles: [Stream], since: version::STREAMS,
    form: Duration(within(limits::AGE_MS_MIN, limits::AGE_MS_MAX, "be 1 s to 100 years"));

    /// Lease of a delivery unless the consumer sets one, 1..=[`limits::LEASE_MS_MAX`] ms.
    LeaseDuration(lease_ms: u64 = limits::LEASE_MS_DEFAULT),
    public_name: "lease_duration", roles: [WorkQueue, Group], since: version::RELEASE_0_1_0,
    form: Duration(within(1, limits::LEASE_MS_MAX, "be 1 ms to 12 h"));

    /// Deliveries after which a failed message is given up; 0 = never. `None` is
    /// [`limits::MAX_DELIVERIES_DEFAULT`] with a dead-letter target, else never.
    MaxDeliveries(max_deliveries: Option<u32> = None),
    public_name: "max_deliveries", roles: [WorkQueue, Group], since: version::RELEASE_0_1_0,
    form: Custom;

    /// Delay before a nacked or expired message is ready again; `None` = [`RetryBackoff::DEFAULT`].
    RetryBackoff(retry_backoff: Option<RetryBackoff> = None),
    public_name: "retry_backoff", roles: [WorkQueue, Group], since: version::RELEASE_0_1_0,
    form: Custom;

    /// The dead-letter target. With `None`, messages that run out of deliveries are parked, and expired or overflowing messages are dropped.
    DeadLetter(dead_letter: Option<DeadLetter> = None),
    public_name: "dead_letter", roles: [WorkQueue, Group], since: version::RELEASE_0_1_0,
    form: Custom;

    /// What happens to rejected messages if the queue has no dead-letter target.
    OnReject(on_reject: OnReject = OnReject::Drop),
    public_name: "on_reject", roles: [WorkQueue, Group], since: version::CAREFUL_DELIVERY,
    form: Custom;

    /// How long messages wait for a consumer at most, 1..=[`limits::TTL_MS_MAX`] ms from when they are ready for the first time;
    /// `None` = for ever. A change applies to messages that arrive afterwards.
    MessageTtl(message_ttl_ms: Option<u64> = None),
    public_name: "message_ttl", roles: [WorkQueue], since: version::TIMES_AND_LIMITS,
    form: Duration(within(1, limits::TTL_MS_MAX, "be 1 ms to 1 year"));

    /// Maximum number of messages, at least 1; `None` = no limit.
    MaxMessages(max_messages: Option<u64> = None),
    public_name: "max_messages", roles: [WorkQueue, Stream], since: version::TIMES_AND_LIMITS,
    form: Count(within(1, u64::MAX, "be at least 1"));

    /// Maximum bytes of messages, at least 1; `None` = no limit. The last message may exceed it if it is a dead letter.
    MaxBytes(max_bytes: Option<u64> = None),
    public_name: "max_bytes", roles: [WorkQueue, Stream], since: version::TIMES_AND_LIMITS,
    form: Bytes(within(1, u64::MAX, "be at least 1"));

    /// What happens when a limit would be exceeded.
    Overflow(overflow: Overflow = Overflow::RejectPublish),
    public_name: "overflow", roles: [WorkQueue], since: version::TIMES_AND_LIMITS,
    form: Custom;

    /// The maximum rate at which messages are granted.
    Rate(rate: Option<Rate> = None),
    public_name: "messages_per_second", roles: [WorkQueue, Group], since: version::TIMES_AND_LIMITS,
    form: Custom;

    /// Only one consumer at a time gets messages.
    SingleActiveConsumer(single_active_consumer: bool = false),
    public_name: "single_active_consumer", roles: [WorkQueue, Group], since: version::PRIORITIES,
    form: Flag;

    /// The idle time after which the queue is deleted, [`limits::IDLE_EXPIRY_MS_MIN`]..=[`limits::IDLE_EXPIRY_MS_MAX`] ms; `None` = never.
    IdleExpiry(idle_expiry_ms: Option<u64> = None),
    public_name: "idle_expiry", roles: [WorkQueue, Group], since: version::ENDING_QUEUES,
    form: Duration(within(limits::IDLE_EXPIRY_MS_MIN, limits::IDLE_EXPIRY_MS_MAX, "be 1 s to 1 year"));

    /// Whether deliveries are paused. Publishes are still accepted.
    Paused(paused: bool = false),
    public_name: "paused", roles: [WorkQueue, Group], since: version::RELEASE_0_1_0,
    form: Flag;

    /// What becomes of a key whose message is rejected or has used up its deliveries.
    OnKeyFailure(on_key_failure: OnKeyFailure = OnKeyFailure::GoOn),
    public_name: "on_key_failure", roles: [WorkQueue, Group], since: version::KEYS,
    form: Custom;

    /// How long a deduplication id is remembered. A change applies to messages that arrive afterwards.
    Deduplication(deduplication: Deduplication = Deduplication::Window),
    public_name: "deduplication", roles: [WorkQueue], since: version::DEDUPLICATION,
    form: Custom;

    /// The window of [`Deduplication::Window`], [`limits::DEDUPLICATION_WINDOW_MS_MIN`]..=[`limits::DEDUPLICATION_WINDOW_MS_MAX`] ms of
    /// lease time; `None` = [`limits::DEDUPLICATION_WINDOW_MS_DEFAULT`]. It must be `None` with [`Deduplication::UntilDone`].
    DeduplicationWindow(deduplication_window_ms: Option<u64> = None),
    public_name: "deduplication_window", roles: [WorkQueue, Stream], since: version::DEDUPLICATION,
    form: Duration(within(limits::DEDUPLICATION_WINDOW_MS_MIN, limits::DEDUPLICATION_WINDOW_MS_MAX, "be 20 s to 7 days"));

    /// Whether the queue is deleted when its last consumer ends or turns passive. The rules are in [`crate::command`].
    AutoDelete(auto_delete: bool = false),
    public_name: "auto_delete", roles: [WorkQueue], since: version::AUTO_DELETE,
    form: Flag;

    /// If set, a message that arrives is ordered by its priority clamped to [`limits::PRIORITY_DEFAULT`]`..=max_priority`. A change applies to
    /// messages that arrive afterwards. A message that moves on to another queue arrives there with the priority that it was published with.
    MaxPriority(max_priority: Option<u64> = None),
    public_name: "max_priority", roles: [WorkQueue], since: version::RABBITMQ_RULES,
    form: Count(within(limits::PRIORITY_DEFAULT as u64, limits::PRIORITY_MAX as u64, "be 4 to 31"));

    /// Whether the queue follows RabbitMQ's rules.
    ///
    /// * If unset, `max_priority` is [`limits::PRIORITY_DEFAULT`], `max_deliveries` is never, and `retry_backoff` is no wait.
    /// * Limits and times have wider bounds: see [`Setting::bounds`].
    /// * Limits count only ready messages, and the queue may evict its last one. A delayed message always fits. The messages that a publish
    ///   has had accepted so far all count as ready; those that its transaction requeues do not. `LimitTooLow` still counts all messages.
    /// * From version 5 on, if nothing is ready and the queue is not paused, a publish that is not atomic may bring as many more messages as
    ///   the consumers whose turn it may be have credit. Their share of the bytes is not counted either. One message always is.
    /// * From version 5 on, the oldest message of the highest priority is evicted first, and limits count
    ///   [the size of a body](crate::command::RunOptions::body_bytes) where it is known.
    /// * With [`Overflow::DeadLetterHead`], fewer than [`limits::PARKED_WHILE_EVICTING_MAX`] parked messages never make the queue full
    ///   while their size is below [`limits::PARKED_BYTES_WHILE_EVICTING_MAX`].
    /// * If `dead_letter` has no routing key, a letter goes by the key of its [`crate::Route`]. Such a target may be the default exchange,
    ///   which is then treated like any other exchange: the letter is parked until it is forwarded.
    RabbitmqRules(rabbitmq_rules: bool = false),
    public_name: "rabbitmq_rules", roles: [WorkQueue], since: version::RABBITMQ_RULES,
    form: Flag;

    /// How long the queue remembers how each message left, and its result, in ms of wall time; `None` = not at all. A change applies to
    /// messages that leave afterwards. The rules are in [`crate::command::statuses`].
    KeepResults(keep_results_ms: Option<u64> = None),
    public_name: "keep_results", roles: [WorkQueue], since: version::STATUSES,
    form: Duration(within(limits::KEEP_RESULTS_MS_MIN, limits::DELAY_MS_MAX, "be 1 s to 1 year"));

    /// How long after its commit a published message becomes ready, 1..=[`limits::DELAY_MS_MAX`] ms; `None` = at once.
    ///
    /// * The queue delays only messages whose [`crate::command::Timing`] has neither a `delay_ms` above 0 nor a `deliver_at`, and whose publish
    ///   `takes` no place. In all other rules, such as capacity, keys and time to live, they count as published with a delay to this queue.
    /// * A change applies to messages that are published afterwards. But while the newest message with a key that the queue has delayed still
    ///   waits, even past its time, the queue delays those messages at least until that time or now, also if the setting is `None`.
    DeliveryDelay(delivery_delay_ms: Option<u64> = None),
    public_name: "delivery_delay", roles: [WorkQueue], since: version::DELIVERY_DELAY,
    form: Duration(within(1, limits::DELAY_MS_MAX, "be 1 ms to 1 year"));

    /// Whether no message is granted alone, and a last delivery counts even if it ends without an answer. A message that is already ready
    /// to be granted alone stays so.
    NoIsolation(no_isolation: bool = false),
    public_name: "no_isolation", roles: [WorkQueue, Group], since: version::OPTIONAL_ISOLATION,
    form: Flag;

    /// The number of a stream's partitions, 1..=[`limits::PARTITIONS_MAX`]; `None` = 1. It can only grow.
    Partitions(partitions: Option<u64> = None),
    public_name: "partitions", roles: [Stream], since: version::PARTITIONS,
    form: Count(within(1, limits::PARTITIONS_MAX as u64, "be 1 to 10,000"));

    /// If set, and `max_priority` is not, the queue has two priorities. A message that arrives with at least this one is ordered by this one,
    /// and any other by [`limits::PRIORITY_DEFAULT`]. A change applies as one of `max_priority` does.
    PriorityThreshold(priority_threshold: Option<u64> = None),
    public_name: "priority_threshold", roles: [WorkQueue], since: version::RELEASE_0_5_0,
    form: Count(within(limits::PRIORITY_DEFAULT as u64 + 1, limits::PRIORITY_MAX as u64, "be 5 to 31"));

    /// Whether the leader removes each message that a later one of its partition with the same key replaces: see
    /// [`crate::command::RemoveRecords`]. A publish without a key is refused with `KeyRequired`, after its sequence and its route are checked, and
    /// before its deduplication id is. If the stream has no limit of its own, it takes none from a policy either.
    Compact(compact: bool = false),
    public_name: "compact", roles: [Stream], since: version::COMPACTION,
    form: Flag;

    /// How long after its arrival a message is safe from compaction, in ms; `None` = as the leader chooses.
    MinCompactionLag(min_compaction_lag_ms: Option<u64> = None),
    public_name: "min_compaction_lag", roles: [Stream], since: version::COMPACTION,
    form: Duration(within(1, limits::AGE_MS_MAX, "be 1 ms to 100 years"));

    /// How long after its arrival a message makes a compaction due, in ms; `None` = no limit. It must not be below `min_compaction_lag_ms`.
    MaxCompactionLag(max_compaction_lag_ms: Option<u64> = None),
    public_name: "max_compaction_lag", roles: [Stream], since: version::COMPACTION,
    form: Duration(within(1, limits::AGE_MS_MAX, "be 1 ms to 100 years"));

    /// How long a tombstone outlasts the messages that it replaces, at least, in ms; `None` = [`limits::TOMBSTONE_RETENTION_MS_DEFAULT`].
    TombstoneRetention(tombstone_retention_ms: Option<u64> = None),
    public_name: "tombstone_retention", roles: [Stream], since: version::COMPACTION,
    form: Duration(within(1, limits::AGE_MS_MAX, "be 1 ms to 100 years"));

    /// The bytes that each partition keeps, at least 1; `None` = no limit. The leader removes its oldest publishes while the others have that
    /// many. A policy whose `max_bytes` applies takes this out of effect.
    MaxPartitionBytes(max_partition_bytes: Option<u64> = None),
    public_name: "max_partition_bytes", roles: [Stream], since: version::COMPACTION,
    form: Bytes(within(1, u64::MAX, "be at least 1"));

    /// Whether no message joins the line of its key. It keeps the key for other queues. This cannot change: after the check of `partitions`,
    /// an update fails with `InvalidField`.
    IgnoreKeys(ignore_keys: bool = false),
        public_name: "ignore_keys", roles: [WorkQueue], since: version::KEY_OWNERS,
        form: Flag;

    /// Whether a message that expires is dropped, although the queue has a dead-letter target.
    DropExpired(drop_expired: bool = false),
        public_name: "drop_expired", roles: [WorkQueue], since: version::RELEASE_0_5_0,
        form: Flag;
}

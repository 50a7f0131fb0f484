//! Metrics of streams and their consumer groups. Their names differ from those of work queues, so they trigger no work-queue alerts.

use ticketrail_core::QueueSettings;
use ticketrail_core::view::QueueView;

use super::numbers::{Readings, readings, seconds_since};

/// A stream's current contents and its retention limits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Kept {
    messages: u64,
    groups: u64,
    /// The timestamp of the stream's oldest message, in milliseconds since 1970.
    oldest: Option<u64>,
    /// The size at which the stream's byte and message limits stop its growth.
    bytes_max: Option<u64>,
    age_max_ms: Option<u64>,
    /// The messages that wait for the end of a transaction, and when the first of them arrived.
    held_back: u64,
    held_since: Option<u64>,
    /// Since when a compaction has been due.
    pub(super) compaction_due_since: Option<u64>,
    pub(super) aborted: u64,
}

/// How far a group is behind.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lag {
    messages: u64,
    /// The timestamp of the group's oldest pending message, in milliseconds since 1970.
    oldest: Option<u64>,
    retention_used: f64,
}

impl Kept {
    pub(super) fn of(view: &QueueView<'_>) -> Option<Self> {
        let (stream, limits) = (view.stream?, view.settings);
        let mean_bytes = stream
            .bytes
            .div_ceil((stream.kept() + stream.held_back).max(1));
        let by_count = (limits.max_messages).map(|max| max.saturating_mul(mean_bytes));
        Some(Self {
            messages: stream.kept(),
            groups: stream.groups,
            oldest: stream.first_time.map(|time| time.0),
            bytes_max: bytes_max(limits).into_iter().chain(by_count).min(),
            age_max_ms: limits.max_age_ms,
            held_back: stream.held_back,
            held_since: stream.held_since.map(|time| time.0),
            compaction_due_since: None,
            aborted: stream.aborted,
        })
    }

    /// Adds another stream's values. The total has a retention limit only if every stream in it has one.
    pub(super) fn add(&mut self, other: &Self) {
        self.messages += other.messages;
        self.groups += other.groups;
        self.held_back += other.held_back;
        self.held_since = self.held_since.into_iter().chain(other.held_since).min();
        let due = [self.compaction_due_since, other.compaction_due_since];
        self.compaction_due_since = due.into_iter().flatten().min();
        self.aborted = self.aborted.saturating_add(other.aborted);
        self.oldest = self.oldest.into_iter().chain(other.oldest).min();
        let (bytes, ages) = (
            self.bytes_max.zip(other.bytes_max),
            self.age_max_ms.zip(other.age_max_ms),
        );
        self.bytes_max = bytes.map(|(one, other)| one.saturating_add(other));
        self.age_max_ms = ages.map(|(one, other)| one.max(other));
    }
}

impl Lag {
    /// Computes the lag of the consumer group `view` on its `stream`.
    pub(super) fn of(view: &QueueView<'_>, stream: &QueueView<'_>, now_ms: u64) -> Option<Self> {
        let (group, kept, limits) = (view.group?, stream.stream?, stream.settings);
        let oldest = group.oldest_pending_time.map(|time| time.0);
        let pending = group.oldest_pending_offset.0;
        let offsets = kept.end_offset.0.saturating_sub(pending);
        // Gaps take no room, and it is not known how many of them lie ahead of the group. Messages that are held back do take room.
        let readable = (offsets.saturating_sub(kept.deleted)).max(group.lag.min(offsets));
        let behind = (readable + kept.held_back) as f64;
        let mean_bytes = kept.bytes as f64 / (kept.kept() + kept.held_back).max(1) as f64;
        let used = [
            (limits.max_age_ms, 1e3 * seconds_since(oldest, now_ms)),
            (limits.max_messages, behind),
            (bytes_max(limits), behind * mean_bytes),
        ];
        let shares = used
            .into_iter()
            .filter_map(|(max, used)| Some(used / max? as f64));
        Some(Self {
            messages: group.lag,
            oldest,
            retention_used: shares.fold(0.0, f64::max).min(1.0),
        })
    }

    /// Adds another group's lag. Message counts are summed; the other fields take the worse of the two values.
    pub(super) fn add(&mut self, other: &Self) {
        self.messages += other.messages;
        self.oldest = self.oldest.into_iter().chain(other.oldest).min();
        self.retention_used = self.retention_used.max(other.retention_used);
    }
}

/// The size at which a stream's limits on bytes stop its growth, if its partitions fill evenly.
fn bytes_max(limits: &QueueSettings) -> Option<u64> {
    let partitions = u64::from(limits.partition_count());
    let of_partitions = (limits.max_partition_bytes).map(|max| max.saturating_mul(partitions));
    limits.max_bytes.into_iter().chain(of_partitions).min()
}

/// The metrics that each stream has.
pub(super) const OF_STREAMS: Readings = readings! { |stream, now_ms|
    STREAM_MESSAGES: stream.kept.messages,
    STREAM_DELAYED: stream.delayed,
    STREAM_BYTES: stream.bytes,
    STREAM_OLDEST_AGE: seconds_since(stream.kept.oldest, now_ms),
    STREAM_RETENTION_BYTES: stream.kept.bytes_max?,
    STREAM_RETENTION_SECONDS: stream.kept.age_max_ms? as f64 / 1e3,
    STREAM_GROUPS: stream.kept.groups,
    STREAM_PUBLISHED: stream.counters.published,
    STREAM_PUBLISHED_BYTES: stream.counters.published_bytes,
    STREAM_MOVED_IN: stream.counters.dead_lettered_in + stream.counters.redriven_in,
    STREAM_CUT: stream.counters.cut,
    STREAM_PURGED: stream.counters.purged,
    STREAM_DEDUPLICATION_IDS: stream.deduplication_ids,
    STREAM_DEDUPLICATED: stream.counters.deduplicated,
    STREAM_HELD_BACK: stream.kept.held_back,
    STREAM_HELD_BACK_SECONDS: seconds_since(stream.kept.held_since, now_ms),
    STREAM_ABORTED: stream.kept.aborted,
    STREAM_COMPACTED: stream.counters.compacted,
    STREAM_COMPACTION_OVERDUE: seconds_since(stream.kept.compaction_due_since, now_ms),
};

/// The metrics that each group has.
pub(super) const OF_GROUPS: Readings = readings! { |group, now_ms|
    GROUP_LAG: group.lag.messages,
    GROUP_LAG_SECONDS: seconds_since(group.lag.oldest, now_ms),
    GROUP_RETENTION_USED: group.lag.retention_used,
    GROUP_IN_FLIGHT: group.in_flight,
    GROUP_DELAYED: group.delayed,
    GROUP_PARKED: group.parked,
    GROUP_FAILING: group.failing,
    GROUP_KEYS: group.keys,
    GROUP_WAITING_FOR_KEY: group.waiting_for_key,
    GROUP_HELD_KEYS: group.held_keys,
    GROUP_PAUSED: group.paused,
    GROUP_WORKERS: group.workers.streams + group.workers.receivers,
    GROUP_KAFKA_MEMBERS: group.kafka_members?,
    GROUP_DELIVERED: group.counters.granted,
    GROUP_REDELIVERED: group.counters.redelivered,
    GROUP_ACKNOWLEDGED: group.counters.acknowledged,
    GROUP_DEAD_LETTERED_OUT: group.counters.dead_lettered_out,
    GROUP_DROPPED: group.counters.dropped,
    GROUP_EXPIRED: group.counters.expired,
    GROUP_CUT: group.counters.cut,
    GROUP_COMPACTED: group.counters.compacted,
    GROUP_REPLAYED: group.counters.replayed,
    GROUP_SKIPPED: group.counters.skipped,
};

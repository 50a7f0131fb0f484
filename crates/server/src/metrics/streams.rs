//! The series of streams and of their consumer groups. Neither has those of a work queue, so neither trips an alert that is meant for one.

use ticketrail_core::view::QueueView;

use super::names::{self as n, Metric};
use super::numbers::{Numbers, seconds_since};

/// What a stream keeps, and may keep.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Kept {
    messages: u64,
    groups: u64,
    /// Milliseconds since 1970.
    oldest: Option<u64>,
    /// The size at which the stream's byte and message limits stop its growth.
    bytes_max: Option<u64>,
    age_max_ms: Option<u64>,
}

/// How far a group is behind.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lag {
    messages: u64,
    /// Milliseconds since 1970.
    oldest: Option<u64>,
    retention_used: f64,
}

impl Kept {
    pub(super) fn of(view: &QueueView<'_>) -> Option<Self> {
        let (stream, limits) = (view.stream?, view.settings);
        let mean_bytes = stream.bytes.div_ceil(stream.kept().max(1));
        let by_count = (limits.max_messages).map(|max| max.saturating_mul(mean_bytes));
        Some(Self {
            messages: stream.kept(),
            groups: stream.groups,
            oldest: stream.first_time.map(|time| time.0),
            bytes_max: limits.max_bytes.into_iter().chain(by_count).min(),
            age_max_ms: limits.max_age_ms,
        })
    }

    /// A sum has a limit only if each of its streams has.
    pub(super) fn add(&mut self, other: &Self) {
        self.messages += other.messages;
        self.groups += other.groups;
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
    /// `stream` is the view of the group's stream.
    pub(super) fn of(view: &QueueView<'_>, stream: &QueueView<'_>, now_ms: u64) -> Option<Self> {
        let (group, kept, limits) = (view.group?, stream.stream?, stream.settings);
        let oldest = group.oldest_pending_time.map(|time| time.0);
        let pending = group.oldest_pending_offset.0;
        let behind = kept.end_offset.0.saturating_sub(pending) as f64;
        let mean_bytes = kept.bytes as f64 / kept.kept().max(1) as f64;
        let used = [
            (limits.max_age_ms, 1e3 * seconds_since(oldest, now_ms)),
            (limits.max_messages, behind),
            (limits.max_bytes, behind * mean_bytes),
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

    /// A sum is as far behind as the last of its groups.
    pub(super) fn add(&mut self, other: &Self) {
        self.messages += other.messages;
        self.oldest = self.oldest.into_iter().chain(other.oldest).min();
        self.retention_used = self.retention_used.max(other.retention_used);
    }
}

/// Reads one value at a time of day in milliseconds. Without one there is no sample.
type Value = fn(&Numbers, u64) -> Option<f64>;

/// The metrics that each stream has.
pub(super) const OF_STREAMS: &[(&Metric, Value)] = &[
    (&n::STREAM_MESSAGES, |s, _| count(s.kept.messages)),
    (&n::STREAM_DELAYED, |s, _| count(s.delayed)),
    (&n::STREAM_BYTES, |s, _| count(s.bytes)),
    (&n::STREAM_OLDEST_AGE, |s, now_ms| {
        Some(seconds_since(s.kept.oldest, now_ms))
    }),
    (&n::STREAM_RETENTION_BYTES, |s, _| count(s.kept.bytes_max?)),
    (&n::STREAM_RETENTION_SECONDS, |s, _| {
        Some(s.kept.age_max_ms? as f64 / 1e3)
    }),
    (&n::STREAM_GROUPS, |s, _| count(s.kept.groups)),
    (&n::STREAM_PUBLISHED, |s, _| count(s.counters.published)),
    (&n::STREAM_PUBLISHED_BYTES, |s, _| {
        count(s.counters.published_bytes)
    }),
    (&n::STREAM_MOVED_IN, |s, _| {
        count(s.counters.dead_lettered_in + s.counters.redriven_in)
    }),
    (&n::STREAM_CUT, |s, _| count(s.counters.cut)),
    (&n::STREAM_PURGED, |s, _| count(s.counters.purged)),
    (&n::STREAM_DEDUPLICATION_IDS, |s, _| {
        count(s.deduplication_ids)
    }),
    (&n::STREAM_DEDUPLICATED, |s, _| {
        count(s.counters.deduplicated)
    }),
];

/// The metrics that each group has.
pub(super) const OF_GROUPS: &[(&Metric, Value)] = &[
    (&n::GROUP_LAG, |g, _| count(g.lag.messages)),
    (&n::GROUP_LAG_SECONDS, |g, now_ms| {
        Some(seconds_since(g.lag.oldest, now_ms))
    }),
    (&n::GROUP_RETENTION_USED, |g, _| Some(g.lag.retention_used)),
    (&n::GROUP_IN_FLIGHT, |g, _| count(g.in_flight)),
    (&n::GROUP_DELAYED, |g, _| count(g.delayed)),
    (&n::GROUP_PARKED, |g, _| count(g.parked)),
    (&n::GROUP_FAILING, |g, _| count(g.failing)),
    (&n::GROUP_KEYS, |g, _| count(g.keys)),
    (&n::GROUP_WAITING_FOR_KEY, |g, _| count(g.waiting_for_key)),
    (&n::GROUP_HELD_KEYS, |g, _| count(g.held_keys)),
    (&n::GROUP_PAUSED, |g, _| count(g.paused)),
    (&n::GROUP_WORKERS, |g, _| {
        Some((g.workers.streams + g.workers.receivers) as f64)
    }),
    (&n::GROUP_DELIVERED, |g, _| count(g.counters.granted)),
    (&n::GROUP_REDELIVERED, |g, _| count(g.counters.redelivered)),
    (&n::GROUP_ACKNOWLEDGED, |g, _| {
        count(g.counters.acknowledged)
    }),
    (&n::GROUP_DEAD_LETTERED_OUT, |g, _| {
        count(g.counters.dead_lettered_out)
    }),
    (&n::GROUP_DROPPED, |g, _| count(g.counters.dropped)),
    (&n::GROUP_EXPIRED, |g, _| count(g.counters.expired)),
    (&n::GROUP_CUT, |g, _| count(g.counters.cut)),
    (&n::GROUP_REPLAYED, |g, _| count(g.counters.replayed)),
    (&n::GROUP_SKIPPED, |g, _| count(g.counters.skipped)),
];

fn count(number: u64) -> Option<f64> {
    Some(number as f64)
}

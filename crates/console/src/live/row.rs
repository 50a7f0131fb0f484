//! A work queue, a stream or a consumer group, as the pages know it.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use serde::Serialize;
use ticketrail_views::overview::{GroupRow, QueueRow};

use super::epoch_ms;
use super::needs::Need;
use super::playground_label::is_played;
use super::workers::{self, Worker};

/// Two publish times closer than this are treated as the same message's. They jitter because they are computed from two clocks.
const SAME_AGE_MS: u64 = 1_500;

/// A work queue, stream or consumer group, as pages get it. The `name` of a group is that of its stream.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct Queue {
    pub(super) id: u64,
    namespace: String,
    name: String,
    pub(super) ready: u64,
    pub(super) in_flight: u64,
    delayed: u64,
    parked: u64,
    /// The number of streaming consumers and of programs that call `Receive`.
    consumers: u32,
    /// The names of the first few consumers. `None` if the cluster cannot tell.
    workers: Option<Vec<String>>,
    last_worker: Option<Worker>,
    /// The queue's alerts, the worst first.
    pub(super) needs: Vec<Need>,
    bytes: u64,
    paused: bool,
    full: bool,
    /// Whether a playground created the queue.
    played: bool,
    /// Rates per second: messages that arrived, were acknowledged, and were redelivered after a failure.
    pub(super) came: f64,
    pub(super) done: f64,
    failed: f64,
    /// When the oldest ready message was published, in milliseconds since 1970.
    pub(super) oldest_at: Option<u64>,
    /// The queue or exchange that gets its dead letters.
    dead_letter_queue: Option<String>,
    dead_letter_exchange: Option<String>,
    /// This field and the following counts are totals since the queue was created.
    #[serde(skip)]
    pub(super) published: u64,
    pub(super) acknowledged: u64,
    dead_letters_in: u64,
    dead_letters_out: u64,
    expired: u64,
    dropped: u64,
    #[serde(skip)]
    redelivered: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    stream: Option<Kept>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) group: Option<GroupPosition>,
}

/// The range of messages that a stream retains. Times are milliseconds since 1970.
#[derive(Debug, Clone, PartialEq, Serialize)]
struct Kept {
    first_offset: u64,
    end_offset: u64,
    /// Fewer than the range has offsets, if it has gaps.
    messages: u64,
    first_at: Option<u64>,
    last_at: Option<u64>,
}

/// A consumer group's position in its stream.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(super) struct GroupPosition {
    name: String,
    next_offset: u64,
    oldest_pending_offset: u64,
    lag: u64,
    /// When the group's oldest unfinished message was published, in milliseconds since 1970.
    pending_at: Option<u64>,
    /// Whether it is a group of Kafka's consumers.
    has_positions: bool,
}

impl Queue {
    /// Builds the row at time `at`. `known` is the row of the poll `passed_ms` earlier.
    pub(super) fn new(
        row: QueueRow,
        needs: Vec<Need>,
        at: u64,
        passed_ms: u64,
        known: Option<&Self>,
    ) -> Self {
        let stats = &row.stats;
        let known_at = known.and_then(|known| known.oldest_at);
        let oldest_at = row.oldest_ready_age.map(|age| began(age, at, known_at));
        let failed = known.map_or(0.0, |known| {
            let seconds = passed_ms.max(1) as f64 / 1_000.0;
            stats.redelivered.saturating_sub(known.redelivered) as f64 / seconds
        });
        let target = row.settings.dead_letter.as_ref();
        let (to_queue, to_exchange) = match target {
            Some(target) if target.exchange.is_empty() => (target.routing_key.clone(), None),
            Some(target) => (None, Some(target.exchange.clone())),
            None => (None, None),
        };
        Self {
            id: row.incarnation,
            ready: row.ready,
            in_flight: row.in_flight,
            delayed: row.delayed,
            parked: row.parked,
            consumers: row.consumers,
            workers: workers::names(&row),
            last_worker: Worker::last_of(&row),
            needs,
            bytes: stats.bytes,
            paused: row.paused,
            full: row.full,
            played: is_played(&row.namespace, &row.labels),
            came: rounded(row.published_per_second.unwrap_or_default()),
            done: rounded(row.acknowledged_per_second.unwrap_or_default()),
            failed: rounded(failed),
            oldest_at,
            dead_letter_queue: to_queue,
            dead_letter_exchange: to_exchange,
            published: stats.published + stats.dead_lettered_in,
            acknowledged: stats.acknowledged,
            dead_letters_in: stats.dead_lettered_in,
            dead_letters_out: stats.dead_lettered_out,
            expired: stats.expired,
            dropped: stats.dropped,
            redelivered: stats.redelivered,
            stream: row.stream.map(|stream| Kept {
                first_offset: stream.first_offset,
                end_offset: stream.end_offset,
                messages: stats.kept,
                first_at: stream.first_time.as_ref().map(epoch_ms),
                last_at: stream.last_time.as_ref().map(epoch_ms),
            }),
            group: None,
            namespace: row.namespace,
            name: row.name,
        }
    }

    /// A hash of namespace, name and group. The `id` is not enough: after a restore it may be one that another queue had.
    pub(super) fn name_hash(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        let group = self.group.as_ref().map(|place| &place.name);
        (&self.namespace, &self.name, group).hash(&mut hasher);
        hasher.finish()
    }

    /// As [`new`](Self::new), for a group.
    pub(super) fn of_group(
        group: GroupRow,
        stream: &QueueRow,
        needs: Vec<Need>,
        at: u64,
        passed_ms: u64,
        known: Option<&Self>,
    ) -> Self {
        let known_at = known.and_then(|known| known.group.as_ref()?.pending_at);
        let place = GroupPosition {
            name: group.name,
            next_offset: group.next_offset,
            oldest_pending_offset: group.oldest_pending_offset,
            lag: group.lag,
            pending_at: (group.lag > 0).then(|| began(group.lag_time, at, known_at)),
            has_positions: group.has_positions,
        };
        Self {
            group: Some(place),
            played: is_played(&stream.namespace, &stream.labels),
            ..Self::new(group.row, needs, at, passed_ms, known)
        }
    }
}

/// Converts a message's `age` at time `at` to its publish time. Returns the previous value `known` if that is close, to hide clock jitter.
fn began(age: Duration, at: u64, known: Option<u64>) -> u64 {
    let began = at.saturating_sub(millis(age));
    let same = known.filter(|known| known.abs_diff(began) < SAME_AGE_MS);
    same.unwrap_or(began)
}

/// Rounds to one decimal place.
fn rounded(rate: f64) -> f64 {
    (rate * 10.0).round() / 10.0
}

pub(super) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

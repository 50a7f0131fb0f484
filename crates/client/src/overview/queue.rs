//! A queue with its rates.

use std::time::Duration;

use ticketrail_api::v1::{
    OverflowPolicy, Queue, QueueConsumers, QueueKind, QueueSettings, QueueStats, StreamState,
};
use tokio::time::Instant;

use crate::data::convert::from_proto;

/// A queue, as of one poll.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct QueueRow {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Distinguishes it from earlier and later queues of the same name.
    pub incarnation: u64,
    /// The number of messages that are ready for delivery.
    pub ready: u64,
    /// Messages that are leased.
    pub in_flight: u64,
    /// Messages whose delay is not over yet.
    pub delayed: u64,
    /// Messages that failed permanently and remain in the queue.
    pub parked: u64,
    /// Messages that arrived per second since the previous poll, from producers and as dead letters; none at the first poll.
    pub published_per_second: Option<f64>,
    /// Messages that were acknowledged per second since the previous poll; none at the first poll.
    pub acknowledged_per_second: Option<f64>,
    /// Age of the oldest ready message; none where none is ready.
    pub oldest_ready_age: Option<Duration>,
    /// The number of streaming consumers, plus the programs that call `Receive` if [`workers`](Self::workers) is available.
    pub consumers: u32,
    /// The queue's consumers, with details of the first three and of the one that left last. `None` if this poll could not fetch them.
    pub workers: Option<QueueConsumers>,
    /// Whether deliveries are paused.
    pub paused: bool,
    /// Whether the queue is [full and refuses new messages](is_full).
    pub full: bool,
    /// The queue's statistics, with totals counted since its creation.
    pub stats: QueueStats,
    /// The queue's first message that has failed repeatedly, if any.
    pub first_failing: Option<crate::proto::FailingMessage>,
    /// Its settings.
    pub settings: QueueSettings,
    /// Those of its labels whose keys begin with `tr.`.
    pub labels: crate::topology::Labels,
    /// Describes the retained messages, if the queue is a stream; `None` for a work queue.
    pub stream: Option<StreamState>,
}

/// Whether a queue is full and refuses new messages, so that producers must wait. A stream is never full: it drops its oldest messages.
pub fn is_full(settings: &QueueSettings, stats: &QueueStats) -> bool {
    let messages = stats.ready + stats.delayed + stats.in_flight + stats.parked;
    let is_reached = |max: Option<u64>, there: u64| max.is_some_and(|max| there >= max);
    let refuses = match settings.overflow() {
        OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish => true,
        OverflowPolicy::DropHead | OverflowPolicy::DeadLetterHead => false,
    };
    refuses
        && settings.kind() != QueueKind::Stream
        && (is_reached(settings.max_messages, messages)
            || is_reached(settings.max_bytes, stats.bytes))
}

impl QueueRow {
    /// Builds the row as of `now`, with the rates since `before`.
    pub(super) fn new(
        queue: Queue,
        stats: &QueueStats,
        workers: Option<QueueConsumers>,
        before: Option<&Counted>,
        now: &Counted,
    ) -> Self {
        let rate = |count: fn(&Counted) -> u64| {
            let before = before?;
            let seconds = (now.at - before.at).as_secs_f64();
            (seconds > 0.0).then(|| count(now).saturating_sub(count(before)) as f64 / seconds)
        };
        let receivers = workers.as_ref().map_or(0, |workers| workers.receiver_count);
        let settings = queue.settings.unwrap_or_default();
        Self {
            namespace: queue.namespace,
            name: queue.name,
            incarnation: queue.incarnation,
            ready: stats.ready,
            in_flight: stats.in_flight,
            delayed: stats.delayed,
            parked: stats.parked,
            published_per_second: rate(|counted| counted.published),
            acknowledged_per_second: rate(|counted| counted.acknowledged),
            oldest_ready_age: from_proto(stats.oldest_ready_age),
            consumers: stats.consumers.saturating_add(receivers),
            workers,
            paused: queue.paused,
            full: is_full(&settings, stats),
            stats: *stats,
            first_failing: queue.first_failing,
            labels: queue.labels,
            stream: queue.stream,
            settings,
        }
    }
}

/// A queue's cumulative counts at one poll, from which rates are computed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Counted {
    at: Instant,
    published: u64,
    acknowledged: u64,
}

impl Counted {
    pub(super) fn new(at: Instant, stats: &QueueStats) -> Self {
        Self {
            at,
            published: stats.published + stats.dead_lettered_in,
            acknowledged: stats.acknowledged,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_is_full_where_it_refuses_messages() {
        let stats = QueueStats {
            ready: 3,
            parked: 2,
            bytes: 70,
            ..Default::default()
        };
        let limited = |max_messages, max_bytes, overflow: OverflowPolicy| QueueSettings {
            max_messages,
            max_bytes,
            overflow: overflow.into(),
            ..Default::default()
        };
        for (settings, full) in [
            (QueueSettings::default(), false),
            (limited(Some(5), None, OverflowPolicy::RejectPublish), true),
            (limited(Some(6), None, OverflowPolicy::RejectPublish), false),
            (
                limited(Some(6), Some(70), OverflowPolicy::RejectPublish),
                true,
            ),
            (limited(Some(5), None, OverflowPolicy::DropHead), false),
            (
                QueueSettings {
                    kind: QueueKind::Stream.into(),
                    max_bytes: Some(70),
                    ..Default::default()
                },
                false,
            ),
        ] {
            assert_eq!(is_full(&settings, &stats), full, "{settings:?}");
        }
    }

    #[test]
    fn rates_are_of_the_time_between_two_looks() {
        let at = Instant::now();
        let counted = |seconds, published, acknowledged| Counted {
            at: at + Duration::from_secs(seconds),
            published,
            acknowledged,
        };
        let queue = || Queue {
            name: "orders".to_owned(),
            ..Default::default()
        };
        let stats = QueueStats::default();
        let first = QueueRow::new(queue(), &stats, None, None, &counted(0, 100, 50));
        let rates = |row: &QueueRow| (row.published_per_second, row.acknowledged_per_second);
        assert_eq!(rates(&first), (None, None));
        let before = counted(0, 100, 50);
        let second = QueueRow::new(queue(), &stats, None, Some(&before), &counted(2, 300, 50));
        assert_eq!(rates(&second), (Some(100.0), Some(0.0)));
    }
}

//! The workers of each queue on this node. Unlike the other numbers of a queue, they differ from node to node.

use ticketrail_broker::WorkerCounts;

use super::names::{self, Metric};
use super::text::Text;

/// Writes the samples of one queue, given its namespace and name, at a time of day in milliseconds.
type Samples = fn(&mut Text, [&str; 2], &WorkerCounts, u64);

/// The metrics that each queue has.
pub(super) const OF_EACH: [(&Metric, Samples); 2] = [
    (&names::QUEUE_WORKERS, by_kind),
    (&names::QUEUE_WORKER_SEEN, last_seen),
];

/// Adds the workers of another queue.
pub(super) fn add(sum: &mut WorkerCounts, other: &WorkerCounts) {
    sum.streams += other.streams;
    sum.receivers += other.receivers;
    sum.left_at = sum.left_at.max(other.left_at);
}

fn by_kind(text: &mut Text, [namespace, queue]: [&str; 2], workers: &WorkerCounts, _now_ms: u64) {
    for (kind, count) in [("stream", workers.streams), ("receive", workers.receivers)] {
        text.sample(&names::QUEUE_WORKERS, &[namespace, queue, kind], count);
    }
}

fn last_seen(text: &mut Text, queue: [&str; 2], workers: &WorkerCounts, now_ms: u64) {
    let seen_ms = match workers.streams + workers.receivers {
        0 => workers.left_at.map(|at| at.0),
        _ => Some(now_ms),
    };
    if let Some(seen_ms) = seen_ms {
        text.sample(&names::QUEUE_WORKER_SEEN, &queue, seen_ms as f64 / 1e3);
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::WallTime;

    use super::*;

    #[test]
    fn a_worker_is_seen_until_it_leaves() {
        let seen = |receivers, left_at: Option<u64>| {
            let workers = WorkerCounts {
                streams: 0,
                receivers,
                left_at: left_at.map(WallTime),
            };
            let mut text = Text::default();
            last_seen(&mut text, ["default", "orders"], &workers, 9_000);
            text.take().split_whitespace().nth(1).map(str::to_owned)
        };
        assert_eq!(seen(0, None), None);
        assert_eq!(seen(1, Some(2_500)).unwrap(), "9");
        assert_eq!(seen(0, Some(2_500)).unwrap(), "2.5");
    }
}

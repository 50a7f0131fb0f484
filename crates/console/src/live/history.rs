//! The last hour, so that a page which is opened now shows how it came to this.

use std::collections::{HashMap, VecDeque};

use super::look::{Look, NodeEvent, Queue};

const HOUR_MS: u64 = 3_600_000;
/// Between two samples; longer where there are many queues, so that all hours together stay small.
const INTERVAL_MS: u64 = 10_000;
const QUEUES_PER_INTERVAL: u64 = 2_000;
/// So many events are kept.
const EVENTS_MAX: usize = 500;

/// A point of a chart: when, ready, in flight, came a second, done a second, age of the oldest in seconds.
type Sample = (u64, u32, u32, f32, f32, u32);

/// See the top of the file.
#[derive(Debug, Default)]
pub(super) struct History {
    /// All queues together are number 0, which no queue has.
    samples: HashMap<u64, VecDeque<Sample>>,
    /// What had come to each queue, and was done, at its last sample: bursts between two of them count, too.
    counted: HashMap<u64, (u64, u64)>,
    counted_at: u64,
    events: VecDeque<NodeEvent>,
    next_at: u64,
}

impl History {
    pub(super) fn note(&mut self, look: &Look) {
        self.events.extend(look.events.iter().cloned());
        let surplus = self.events.len().saturating_sub(EVENTS_MAX);
        self.events.drain(..surplus);
        if look.at < self.next_at || look.cluster.nodes.is_empty() {
            return;
        }
        let intervals = 1 + look.queues.len() as u64 / QUEUES_PER_INTERVAL;
        self.next_at = look.at + INTERVAL_MS * intervals;
        let mut before = std::mem::take(&mut self.samples);
        let counted = std::mem::take(&mut self.counted);
        let seconds = look.at.saturating_sub(self.counted_at) as f32 / 1_000.0;
        self.counted_at = look.at;
        let mut all = Sample::default();
        for queue in &look.queues {
            let mut sample = sample(look.at, queue);
            let counts = (queue.published, queue.acknowledged);
            if let Some((published, acknowledged)) = counted.get(&queue.id) {
                let rate = |now: u64, before: u64| now.saturating_sub(before) as f32 / seconds;
                (sample.3, sample.4) = (rate(counts.0, *published), rate(counts.1, *acknowledged));
            }
            self.counted.insert(queue.id, counts);
            all.1 = all.1.saturating_add(sample.1);
            all.2 = all.2.saturating_add(sample.2);
            (all.3, all.4) = (all.3 + sample.3, all.4 + sample.4);
            all.5 = all.5.max(sample.5);
            let samples = before.remove(&queue.id).unwrap_or_default();
            self.samples.insert(queue.id, with(samples, sample));
        }
        all.0 = look.at;
        let samples = before.remove(&0).unwrap_or_default();
        self.samples.insert(0, with(samples, all));
    }

    /// Of a queue, or of all of them.
    pub(super) fn samples(&self, incarnation: Option<u64>) -> Vec<Sample> {
        let samples = self.samples.get(&incarnation.unwrap_or_default());
        samples.into_iter().flatten().copied().collect()
    }

    pub(super) fn events(&self) -> Vec<NodeEvent> {
        self.events.iter().cloned().collect()
    }
}

/// Adds a sample, and forgets what is too old. Where nothing changes, two of them say so.
fn with(mut samples: VecDeque<Sample>, sample: Sample) -> VecDeque<Sample> {
    let is_same = |old: &Sample| {
        (old.1, old.2, old.3, old.4, old.5) == (sample.1, sample.2, sample.3, sample.4, sample.5)
    };
    if samples.len() >= 2 && samples.iter().rev().take(2).all(is_same) {
        samples.pop_back();
    }
    samples.push_back(sample);
    let begin = sample.0.saturating_sub(HOUR_MS);
    // One before the hour, so that a line leads into it.
    while samples.get(1).is_some_and(|second| second.0 <= begin) {
        samples.pop_front();
    }
    samples
}

fn sample(at: u64, queue: &Queue) -> Sample {
    let count = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
    let age = queue
        .oldest_at
        .map_or(0, |oldest| at.saturating_sub(oldest) / 1_000);
    (
        at,
        count(queue.ready),
        count(queue.in_flight),
        queue.came as f32,
        queue.done as f32,
        count(age),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_hour_is_two_samples() {
        let mut samples = VecDeque::new();
        for minute in 0..120 {
            samples = with(samples, (60_000 * minute, 7, 0, 0.0, 0.0, 0));
        }
        assert_eq!(samples.len(), 2);
        for minute in 120..240 {
            samples = with(samples, (60_000 * minute, minute as u32, 0, 0.0, 0.0, 0));
        }
        assert_eq!(samples.len(), 61);
    }
}

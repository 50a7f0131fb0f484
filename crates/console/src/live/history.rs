//! The samples of the last day, so that a newly opened page can show the past.
//!
//! The last hour is kept in fine samples, and the day in coarse ones. With more queues both are further apart, so that there are never
//! more than about 1.5 million samples of 32 bytes.

use std::collections::{HashMap, VecDeque};

use serde_json::{Value, json};

use super::row::Queue;
use super::snapshot::{NodeEvent, Snapshot};

pub(super) const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The interval between samples. It is longer with many queues, so that the history stays small.
const INTERVAL_MS: u64 = 10_000;
const QUEUES_PER_INTERVAL: u64 = 2_000;
const SPARSE_QUEUES_PER_INTERVAL: u64 = QUEUES_PER_INTERVAL / 8;
/// The number of fine samples in a coarse one.
const FINE_PER_COARSE: u32 = 24;
const EVENTS_MAX: usize = 500;

/// A point of a chart: time, ready, in flight, arrivals per second, done per second, age of the oldest in seconds.
type Sample = (u64, u32, u32, f32, f32, u32);

/// The last day's samples of each queue, and the events of the nodes.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// The series by queue incarnation. Key 0, which no queue has, is the sum of all queues.
    samples: HashMap<u64, Series>,
    /// Each queue's totals of arrived and finished messages at its last sample, so that bursts between samples count too.
    counted: HashMap<u64, (u64, u64)>,
    counted_at: u64,
    events: VecDeque<NodeEvent>,
    /// The time of the first snapshot that had nodes.
    began_at: Option<u64>,
    next_at: u64,
    is_sparse: bool,
}

/// The samples of one queue.
#[derive(Debug, Default)]
struct Series {
    name_hash: u64,
    hour: VecDeque<Sample>,
    day: VecDeque<Sample>,
    /// Accumulates the next coarse sample from fine samples: the maximum of each gauge, and the sum of each rate.
    gathered: Sample,
    gathered_count: u32,
}

impl History {
    /// Creates the history of a logged-in user. There may be many users, so its limit on samples is an eighth of the normal one.
    pub(super) fn sparse() -> Self {
        Self {
            is_sparse: true,
            ..Self::default()
        }
    }

    pub(super) fn note(&mut self, look: &Snapshot) {
        self.events.extend(look.events.iter().cloned());
        let surplus = self.events.len().saturating_sub(EVENTS_MAX);
        self.events.drain(..surplus);
        if look.cluster.nodes.is_empty() {
            return;
        }
        self.began_at.get_or_insert(look.at);
        // Take no sample after a failed poll: the snapshot's queues are then stale or missing.
        if look.at < self.next_at || look.cluster.error.is_some() {
            return;
        }
        let per_interval = match self.is_sparse {
            true => SPARSE_QUEUES_PER_INTERVAL,
            false => QUEUES_PER_INTERVAL,
        };
        let intervals = 1 + look.queues() as u64 / per_interval;
        self.next_at = look.at + INTERVAL_MS * intervals;
        let mut before = std::mem::take(&mut self.samples);
        let counted = std::mem::take(&mut self.counted);
        let seconds = look.at.saturating_sub(self.counted_at) as f32 / 1_000.0;
        self.counted_at = look.at;
        let mut all = Sample::default();
        for queue in look.queues.iter().chain(&look.groups) {
            let mut sample = sample(look.at, queue);
            let counts = (queue.published, queue.acknowledged);
            if let Some((published, acknowledged)) = counted.get(&queue.id) {
                let rate = |now: u64, before: u64| now.saturating_sub(before) as f32 / seconds;
                (sample.3, sample.4) = (rate(counts.0, *published), rate(counts.1, *acknowledged));
            }
            self.counted.insert(queue.id, counts);
            add(&mut all, sample, queue);
            let name_hash = queue.name_hash();
            let known = before
                .remove(&queue.id)
                .filter(|known| known.name_hash == name_hash);
            let samples = Series {
                name_hash,
                ..known.unwrap_or_default()
            };
            self.samples.insert(queue.id, samples.with(sample));
        }
        all.0 = look.at;
        let samples = before.remove(&0).unwrap_or_default();
        self.samples.insert(0, samples.with(all));
    }

    /// The last `span_ms` of samples of one queue, or of all queues for `None`. One earlier sample lets the chart's line start at its edge.
    pub(super) fn over(&self, incarnation: Option<u64>, span_ms: u64) -> Vec<Sample> {
        let Some(series) = self.samples.get(&incarnation.unwrap_or_default()) else {
            return Vec::new();
        };
        let fine_from = series.hour.front().map_or(u64::MAX, |first| first.0);
        let coarse = series.day.iter().take_while(|old| old.0 < fine_from);
        let mut all: Vec<Sample> = coarse.chain(&series.hour).copied().collect();
        let begin = self.counted_at.saturating_sub(span_ms);
        let before = all.partition_point(|sample| sample.0 <= begin);
        all.drain(..before.saturating_sub(1));
        all
    }

    /// Returns this user's samples and events, preceded by older ones from the console-wide `record`. Samples are taken from `record` only
    /// for the queues in `look`, the user's own snapshot.
    pub(super) fn after(
        &self,
        record: &Self,
        look: &Snapshot,
        incarnation: Option<u64>,
        span_ms: u64,
    ) -> Value {
        let is_recorded = |queue: &&Queue| {
            let series = record.samples.get(&queue.id);
            series.is_some_and(|series| series.name_hash == queue.name_hash())
        };
        let mut watched = look.queues.iter().chain(&look.groups).filter(is_recorded);
        let own = self.over(incarnation, span_ms);
        let own_from = own.first().map_or(look.at, |first| first.0);
        let mut samples = match incarnation {
            _ if own_from.saturating_add(span_ms) <= look.at => Vec::new(),
            // The user's list of queues is stale, so it must not grant access to newer samples.
            _ if own.is_empty() && look.cluster.error.is_some() => Vec::new(),
            None => record.sum_of(watched, span_ms),
            Some(id) if watched.any(|queue| queue.id == id) => record.over(incarnation, span_ms),
            Some(_) => Vec::new(),
        };
        samples.retain(|sample| sample.0 < own_from);
        samples.extend(own);
        let mut events = record.events();
        events.retain(|event| self.began_at.is_some_and(|began| event.at < began));
        events.extend(self.events());
        json!({ "samples": samples, "events": events })
    }

    /// Sums the samples of `queues` over the last `span_ms`. Their sample times differ, so each series is resampled at regular steps.
    fn sum_of<'a>(&self, queues: impl Iterator<Item = &'a Queue>, span_ms: u64) -> Vec<Sample> {
        let fine_ms = (self.next_at - self.counted_at).max(INTERVAL_MS) as usize;
        let coarse = (HOUR_MS..=DAY_MS).step_by(fine_ms * FINE_PER_COARSE as usize);
        let ages = (0..HOUR_MS).step_by(fine_ms).chain(coarse);
        let times = ages
            .take_while(|age| *age <= span_ms)
            .filter_map(|age| self.counted_at.checked_sub(age));
        let mut sums: Vec<Sample> = times.map(|at| (at, 0, 0, 0.0, 0.0, 0)).collect();
        let mut known_from = u64::MAX;
        for queue in queues {
            let samples = self.over(Some(queue.id), span_ms);
            let from = samples.first().map_or(u64::MAX, |first| first.0);
            known_from = known_from.min(from);
            for sum in sums.iter_mut().take_while(|sum| sum.0 >= from) {
                // Use the first sample at or after this time, because a sample describes the interval that precedes it.
                if let Some(next) = samples.get(samples.partition_point(|one| one.0 < sum.0)) {
                    add(sum, *next, queue);
                }
            }
        }
        sums.retain(|sum| sum.0 >= known_from);
        sums.reverse();
        sums
    }

    pub(super) fn events(&self) -> Vec<NodeEvent> {
        self.events.iter().cloned().collect()
    }
}

impl Series {
    fn with(mut self, sample: Sample) -> Self {
        keep(&mut self.hour, sample, HOUR_MS);
        let (_, ready, in_flight, came, done, age) = self.gathered;
        self.gathered = (
            sample.0,
            ready.max(sample.1),
            in_flight.max(sample.2),
            came + sample.3,
            done + sample.4,
            age.max(sample.5),
        );
        self.gathered_count += 1;
        if self.gathered_count == FINE_PER_COARSE {
            let mut coarse = std::mem::take(&mut self.gathered);
            let count = std::mem::take(&mut self.gathered_count) as f32;
            (coarse.3, coarse.4) = (coarse.3 / count, coarse.4 / count);
            keep(&mut self.day, coarse, DAY_MS);
        }
        self
    }
}

fn add(all: &mut Sample, sample: Sample, of: &Queue) {
    all.1 = all.1.saturating_add(sample.1);
    all.2 = all.2.saturating_add(sample.2);
    // A group's arrivals are already counted at its stream.
    let came = if of.group.is_some() { 0.0 } else { sample.3 };
    (all.3, all.4) = (all.3 + came, all.4 + sample.4);
    all.5 = all.5.max(sample.5);
}

/// Adds a sample, and drops those older than `span_ms`. A stretch without change is stored as two samples.
fn keep(samples: &mut VecDeque<Sample>, sample: Sample, span_ms: u64) {
    let is_same = |old: &Sample| {
        (old.1, old.2, old.3, old.4, old.5) == (sample.1, sample.2, sample.3, sample.4, sample.5)
    };
    if samples.len() >= 2 && samples.iter().rev().take(2).all(is_same) {
        samples.pop_back();
    }
    samples.push_back(sample);
    let begin = sample.0.saturating_sub(span_ms);
    // Keep one sample before the span, so that the chart's line leads into it.
    while samples.get(1).is_some_and(|second| second.0 <= begin) {
        samples.pop_front();
    }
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
            keep(&mut samples, (60_000 * minute, 7, 0, 0.0, 0.0, 0), HOUR_MS);
        }
        assert_eq!(samples.len(), 2);
        for minute in 120..240 {
            keep(
                &mut samples,
                (60_000 * minute, minute as u32, 0, 0.0, 0.0, 0),
                HOUR_MS,
            );
        }
        assert_eq!(samples.len(), 61);
    }

    /// Two days of one queue, with a sample every `interval_ms`. No two samples are equal.
    fn two_days(interval_ms: u64) -> History {
        let mut series = Series::default();
        let last = 2 * DAY_MS / interval_ms;
        for number in 1..=last {
            let came = 8.0 * (number % 2) as f32;
            series = series.with((number * interval_ms, number as u32, 0, came, 1.0, 0));
        }
        History {
            samples: HashMap::from([(7, series)]),
            counted_at: last * interval_ms,
            ..History::default()
        }
    }

    #[test]
    fn a_span_is_fine_in_its_last_hour_and_coarse_before() {
        let history = two_days(INTERVAL_MS);
        assert_eq!(history.over(Some(7), 300_000).len(), 31);
        assert_eq!(history.over(Some(7), HOUR_MS).len(), 361);
        let day = history.over(Some(7), DAY_MS);
        assert_eq!(day.len(), 23 * 15 + 361);
        assert!(day.is_sorted_by(|one, other| one.0 < other.0));
        // A coarse sample holds the maximum ready count and the mean rates of its fine samples.
        assert_eq!(day[0], (DAY_MS, 8_640, 0, 4.0, 1.0, 0));
        assert_eq!(history.over(Some(7), u64::MAX), day);
        assert_eq!(history.over(Some(8), DAY_MS), []);
    }

    #[test]
    fn all_queues_together_have_a_bounded_number_of_samples() {
        for queues in [1_999, 3_999, 19_999, 20_000] {
            let history = two_days(INTERVAL_MS * (1 + queues / QUEUES_PER_INTERVAL));
            let series = &history.samples[&7];
            let samples = queues * (series.hour.len() + series.day.len()) as u64;
            assert!(samples < 1_500_000, "{samples} for {queues} queues");
        }
    }
}

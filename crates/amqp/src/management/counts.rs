//! The counts of queues under RabbitMQ's names, and their rates.
//!
//! Nothing is sampled in the background. A rate is the average since an earlier request, which suits tools that poll.

use std::collections::HashMap;
use std::ops::AddAssign;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use serde_json::{Value, json};
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::limits::{RATE_WINDOW_MAX, RATE_WINDOW_MIN, RATES_MAX};

/// The first [`LENGTHS`] names are lengths. The others are totals, which RabbitMQ has under `message_stats`.
const NAMES: [&str; 7] = [
    "messages",
    "messages_ready",
    "messages_unacknowledged",
    "publish",
    "deliver_get",
    "ack",
    "redeliver",
];
const LENGTHS: usize = 3;

type Values = [u64; NAMES.len()];

/// The counts of one queue, or the sum of several.
#[derive(Default)]
pub(super) struct Counts {
    values: Values,
    rates: [f64; NAMES.len()],
    pub(super) queues: u64,
    pub(super) consumers: u64,
}

/// The counts that earlier requests have seen.
#[derive(Default)]
pub(super) struct History(Mutex<Samples>);

#[derive(Default)]
struct Samples {
    /// The older and the newer sample, by the queue's incarnation.
    queues: HashMap<u64, [(Instant, Values); 2]>,
    pruned_at: Option<Instant>,
}

impl Counts {
    /// Adds the lengths to `object`.
    pub(super) fn with_lengths(&self, object: Value) -> Value {
        self.with(object, 0..LENGTHS)
    }

    pub(super) fn message_stats(&self) -> Value {
        self.with(json!({}), LENGTHS..NAMES.len())
    }

    fn with(&self, mut object: Value, places: std::ops::Range<usize>) -> Value {
        for place in places {
            let (name, rate) = (NAMES[place], (self.rates[place] * 10.0).round() / 10.0);
            object[name] = self.values[place].into();
            object[format!("{name}_details")] = json!({ "rate": rate });
        }
        object
    }
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        for place in 0..NAMES.len() {
            self.values[place] += other.values[place];
            self.rates[place] += other.rates[place];
        }
        self.queues += other.queues;
        self.consumers += other.consumers;
    }
}

impl History {
    /// Records the counts of a queue, and returns them with their rates.
    pub(super) fn counts(&self, queue: &v1::Queue, now: Instant) -> Counts {
        let stats = queue.stats.unwrap_or_default();
        let ready = if queue.stream.is_some() {
            stats.kept
        } else {
            stats.ready
        };
        let values = [
            ready + stats.in_flight,
            ready,
            stats.in_flight,
            stats.published,
            stats.granted,
            stats.acknowledged,
            stats.redelivered,
        ];
        let (then, before) = self.earlier(queue, (now, values));
        let seconds = now.duration_since(then).max(RATE_WINDOW_MIN).as_secs_f64();
        Counts {
            values,
            rates: std::array::from_fn(|place| {
                (values[place] as f64 - before[place] as f64) / seconds
            }),
            queues: 1,
            consumers: stats.consumers.into(),
        }
    }

    /// The sample to compare with.
    fn earlier(&self, queue: &v1::Queue, sample: (Instant, Values)) -> (Instant, Values) {
        let (now, _) = sample;
        let mut samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if samples
            .pruned_at
            .is_none_or(|then| now - then > RATE_WINDOW_MIN)
        {
            samples
                .queues
                .retain(|_, [_, (then, _)]| now - *then < RATE_WINDOW_MAX);
            samples.pruned_at = Some(now);
        }
        if let Some([older, newer]) = samples.queues.get_mut(&queue.incarnation) {
            if now - newer.0 >= RATE_WINDOW_MIN {
                *older = std::mem::replace(newer, sample);
            }
            return *older;
        }
        let older = recent_creation(queue, now).map_or(sample, |then| (then, Values::default()));
        if samples.queues.len() < RATES_MAX {
            samples.queues.insert(queue.incarnation, [older, sample]);
        }
        older
    }
}

/// A new queue needs no earlier request, since it began with nothing.
fn recent_creation(queue: &v1::Queue, now: Instant) -> Option<Instant> {
    let age = SystemTime::try_from(queue.created_at?)
        .ok()?
        .elapsed()
        .ok()?;
    now.checked_sub(age).filter(|_| age < RATE_WINDOW_MAX)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_rate_is_the_average_since_an_earlier_request() {
        let (history, start) = (History::default(), Instant::now());
        for (seconds, published, rate) in [
            (0, 500, 0.0),
            (30, 800, 10.0),
            (31, 810, 10.0),
            (40, 810, 1.0),
            (50, 810, 0.0),
            (5_000, 9_000, 0.0),
        ] {
            let queue = v1::Queue {
                stats: Some(v1::QueueStats {
                    published,
                    ..Default::default()
                }),
                ..Default::default()
            };
            let counts = history.counts(&queue, start + Duration::from_secs(seconds));
            assert_eq!(
                counts.message_stats()["publish_details"]["rate"],
                rate,
                "at {seconds} s"
            );
        }
    }
}

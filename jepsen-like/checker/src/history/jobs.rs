//! The parts of operations on statuses and schedules. Times of day are the cluster's, in milliseconds since 1970.

use serde::{Deserialize, Serialize};

use super::Value;

/// A question about one message, and its answer.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Lookup {
    /// The queue that it was published to.
    pub queue: String,
    /// Its body.
    pub value: Value,
    /// The answer: its status.
    pub state: JobState,
    /// The answer: the delivery count of a running message.
    pub attempt: u32,
    /// Whether such an answer includes the result.
    pub has_output: bool,
    /// The answer: the body of its result.
    pub result: Option<Value>,
}

/// The status of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobState {
    /// It is dead, gone or was never published, or there was no answer.
    #[default]
    Missing,
    /// It is ready or delayed.
    Waiting,
    /// It is leased.
    Running,
    /// It was acknowledged.
    Done,
    /// It was deleted.
    Cancelled,
}

/// A schedule with an interval.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Recurrence {
    /// Its name.
    pub schedule: String,
    /// Its target.
    pub queue: String,
    /// The time of its first occurrence.
    pub first: u64,
    /// Its interval.
    pub every_ms: u64,
    /// Whether it has a reason to skip occurrences, such as a pause.
    pub may_skip: bool,
}

/// The counters of a schedule.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Tally {
    /// Its name.
    pub schedule: String,
    /// The occurrences that it has published.
    pub published: u64,
    /// Those that it has skipped.
    pub skipped: u64,
    /// The time of the first occurrence that is neither. Unknown during a pause, and just after it.
    pub next: Option<u64>,
}

/// A message of a schedule that a client got.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Occurrence {
    /// The name of its schedule.
    pub schedule: String,
    /// The time for which it was scheduled.
    pub due: u64,
    /// The time of its publish.
    pub published_at: u64,
    /// Its id.
    pub id: u64,
}

impl JobState {
    /// Whether it never changes again.
    #[must_use]
    pub fn is_final(self) -> bool {
        matches!(self, Self::Done | Self::Cancelled)
    }
}

impl Recurrence {
    /// The time of the occurrence that has so many before it.
    #[must_use]
    pub fn time_of(&self, number: u64) -> u64 {
        self.first
            .saturating_add(number.saturating_mul(self.every_ms))
    }

    /// The reverse, if there is an occurrence at this time.
    pub(crate) fn number_of(&self, time: u64) -> Option<u64> {
        let number = time.checked_sub(self.first)?.checked_div(self.every_ms)?;
        (self.time_of(number) == time).then_some(number)
    }
}

impl Tally {
    /// The occurrences that it has dealt with.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.published.saturating_add(self.skipped)
    }
}

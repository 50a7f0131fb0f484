//! Schedules, which publish a message again and again. [`crate::command::CreateSchedule`] and its neighbours have the rules.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::data::id::{MessageId, WallTime};
use crate::data::limits::SCHEDULE_HISTORY_MAX;
use crate::data::trace::MovedTo;

/// The name of a schedule. Names are ordered by namespace first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScheduleName {
    /// The schedule's namespace.
    pub namespace: Arc<str>,
    /// Its name there.
    pub name: Arc<str>,
}

/// When a schedule is due. The state machine only stores this: the nodes compute the times.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Recurrence {
    /// At the local times that match an expression.
    Cron {
        /// The expression, 1..=[`crate::limits::NAME_BYTES_MAX`] bytes.
        expression: String,
        /// The IANA name of the time zone, 1..=[`crate::limits::NAME_BYTES_MAX`] bytes.
        zone: String,
    },
    /// At equal distances.
    Interval {
        /// The distance, [`crate::limits::INTERVAL_MS_MIN`]..=[`crate::limits::DELAY_MS_MAX`] ms.
        ms: u64,
    },
}

/// What the leader does with occurrences that it missed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OnMissed {
    /// Publishes the last one, and skips the others.
    #[default]
    Once,
    /// Skips all of them.
    Skip,
    /// Publishes all of them, within a bound.
    All,
}

/// What the owner of a schedule sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleSettings {
    /// When it is due.
    pub recurrence: Recurrence,
    /// The exchange to publish to; empty for the default one.
    pub exchange: String,
    /// The routing key: on the default exchange the queue's name.
    pub routing_key: String,
    /// The encoded message, of up to [`crate::limits::SCHEDULE_MESSAGE_BYTES_MAX`] bytes. The state machine does not read it.
    pub message: Arc<[u8]>,
    /// What the leader does with occurrences that it missed.
    pub on_missed: OnMissed,
    /// Whether an occurrence is skipped while the previous message is not done.
    pub skip_overlapping: bool,
}

/// A schedule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleRow {
    /// Its settings.
    pub settings: ScheduleSettings,
    /// Changes with the settings and with `paused`. It is at least the log index of that change, so a schedule that is created again
    /// does not repeat the revisions of its predecessor.
    pub revision: u64,
    /// When it was created.
    pub created_at: WallTime,
    /// Whether it is paused.
    pub paused: bool,
    /// When it was last resumed. The occurrences up to this time are to be skipped.
    pub resumed_at: Option<WallTime>,
    /// The first occurrence that is neither published nor skipped; `None` if there is no further one.
    pub next: Option<WallTime>,
    /// How many occurrences before `next` were published.
    pub published: u64,
    /// How many occurrences before `next` were skipped.
    pub skipped: u64,
    /// What became of the latest occurrences and manual runs, oldest first; at most [`SCHEDULE_HISTORY_MAX`].
    pub history: Vec<Occurrences>,
    /// Where the last message was put: its first [`crate::limits::SCHEDULE_COPIES_MAX`] copies in work queues.
    pub previous: Vec<MovedTo>,
}

/// Consecutive occurrences of a schedule that had the same outcome. Only skipped ones are merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Occurrences {
    /// When the first was due; for a manual run, when it ran.
    pub first: WallTime,
    /// The same for the last.
    pub last: WallTime,
    /// Their number, at least 1.
    pub count: u64,
    /// What became of them.
    pub outcome: OccurrenceOutcome,
}

/// What became of an occurrence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OccurrenceOutcome {
    /// It was published as this message.
    Published(MessageId),
    /// It is no occurrence: somebody ran the schedule, which published this message.
    Manual(MessageId),
    /// It was not published.
    Skipped(SkipReason),
}

/// Why an occurrence was not published. The order of the variants is part of the digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SkipReason {
    /// The cluster had no leader at its time.
    Missed,
    /// The schedule was paused.
    Paused,
    /// The previous message was not done.
    Overlap,
    /// The queue or exchange does not exist.
    TargetMissing,
    /// The exchange routed the message to no queue.
    Unroutable,
    /// A queue was full.
    QueueFull,
    /// The quota of the namespace was used up.
    QuotaFull,
    /// The message exceeded another limit: on a queue's keys, or on the copies of a publish.
    Refused,
    /// The previous message was not done because of a failure: see [`crate::State::failing_previous`]. From version 5 on.
    PreviousFailing,
}

impl SkipReason {
    /// Whether the schedule could not publish because something is wrong, so that somebody should look at it.
    #[must_use]
    pub fn is_failure(self) -> bool {
        !matches!(self, Self::Missed | Self::Paused | Self::Overlap)
    }
}

impl ScheduleName {
    /// Joins a namespace and a name.
    #[must_use]
    pub fn new(namespace: &str, name: &str) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
        }
    }
}

impl ScheduleSettings {
    /// The names of the settings that differ, as in the public proto.
    #[must_use]
    pub fn differences(&self, other: &Self) -> Vec<&'static str> {
        let compared = [
            ("recurrence", self.recurrence == other.recurrence),
            ("exchange", self.exchange == other.exchange),
            ("routing_key", self.routing_key == other.routing_key),
            ("message", self.message == other.message),
            ("on_missed", self.on_missed == other.on_missed),
            (
                "skip_overlapping",
                self.skip_overlapping == other.skip_overlapping,
            ),
        ];
        let different = compared.into_iter().filter(|(_, is_equal)| !is_equal);
        different.map(|(name, _)| name).collect()
    }
}

impl ScheduleRow {
    /// When the leader has to act on the schedule next.
    #[must_use]
    pub fn due(&self) -> Option<WallTime> {
        self.next.filter(|_| !self.paused)
    }

    /// Why the schedule's last attempt to publish failed, if it did and the schedule is not paused.
    #[must_use]
    pub fn failure(&self) -> Option<SkipReason> {
        let mut outcomes = self.history.iter().rev().map(|record| record.outcome);
        let attempt = outcomes.find_map(|outcome| match outcome {
            OccurrenceOutcome::Skipped(reason) => reason.is_failure().then_some(Some(reason)),
            OccurrenceOutcome::Published(_) | OccurrenceOutcome::Manual(_) => Some(None),
        });
        attempt.flatten().filter(|_| !self.paused)
    }

    /// The latest occurrence in the history.
    pub(crate) fn last_occurrence(&self) -> Option<WallTime> {
        let mut records = self.history.iter();
        let last = records.rfind(|it| !matches!(it.outcome, OccurrenceOutcome::Manual(_)))?;
        Some(last.last)
    }

    /// Counts occurrences, and adds them to the history.
    pub(crate) fn record(&mut self, new: Occurrences) {
        match new.outcome {
            OccurrenceOutcome::Published(_) => self.published = self.published.saturating_add(1),
            OccurrenceOutcome::Skipped(_) => self.skipped = self.skipped.saturating_add(new.count),
            OccurrenceOutcome::Manual(_) => {}
        }
        // Published messages have different ids, so only skipped occurrences are merged.
        if let Some(last) = self.history.last_mut()
            && last.outcome == new.outcome
        {
            last.last = new.last;
            last.count = last.count.saturating_add(new.count);
            return;
        }
        if self.history.len() >= SCHEDULE_HISTORY_MAX {
            self.history.remove(0);
        }
        self.history.push(new);
    }
}

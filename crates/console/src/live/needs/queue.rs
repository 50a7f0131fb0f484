//! Alerts for one queue, and the state kept between polls to detect them.

use ticketrail_client::OverflowPolicy;
use ticketrail_client::proto::{FailingMessage, FailureKind};
use ticketrail_views::json::duration;
use ticketrail_views::overview::QueueRow;
use ticketrail_views::text::units::{count_of, show_count};

use super::drops::{Dropped, Drops};
use super::growth::{Growth, Reading, Speed};
use super::sentence::{Sentence, waits};
use super::{Kind, MessageAt, Need, Snooze, Subject, Weight};
use crate::live::row::millis;
use crate::live::workers::Worker;

/// How long a queue with waiting messages may have no worker before that is reported. This allows for a worker's restart.
const AWAY_MS: u64 = 5_000;
/// Used instead of `AWAY_MS` if the cluster cannot list the callers of `Receive`, whose presence must then be inferred from deliveries.
const AWAY_UNTOLD_MS: u64 = 30_000;
/// Workers count as stuck after finishing nothing for this long. Slow workers are allowed `STUCK_PACES` times as long as their
/// last message took, up to `STUCK_MS_MAX`.
const STUCK_MS: u64 = 20_000;
const STUCK_PACES: u64 = 3;
const STUCK_MS_MAX: u64 = 600_000;
/// How long messages must keep failing before that is reported.
const FAILING_MS: u64 = 5_000;
/// How long a queue still counts as full after it last was, unless it has shrunk. Otherwise the alert would flap while workers run.
const FULL_MS: u64 = 10_000;
/// Workers that reach this fraction of a queue's rate limit are considered throttled by the limit, so more workers would not help.
const NEAR_LIMIT: f64 = 0.85;

/// What is remembered of a queue between polls. Its durations count only the time in which the cluster answered.
#[derive(Debug, Clone, Default)]
pub(in crate::live) struct QueueMemory {
    watched_ms: u64,
    /// The queue's totals at the last poll, as (delivered, acknowledged).
    counts: Option<(u64, u64)>,
    /// The value of `watched_ms` when the queue last had a worker.
    worked_ms: Option<u64>,
    stalled: Option<Stall>,
    /// How long the workers had finished nothing before the last acknowledgement.
    pace_ms: u64,
    failing_ms: Option<u64>,
    /// The value of `watched_ms` when the queue was last full, and its bytes then.
    full: Option<(u64, u64)>,
    growth: Growth,
    drops: Drops,
}

/// A time in which the workers have work but finish none.
#[derive(Debug, Clone, Copy)]
struct Stall {
    since: u64,
    /// How long messages have waited in it.
    ms: u64,
    /// Whether it began before the first poll. Then it is dated by the oldest lease, and other workers may have finished some since.
    is_inferred: bool,
}

impl Stall {
    /// The stall that the first poll finds, unless a worker has just got messages.
    fn inferred(row: &QueueRow, at: u64) -> Option<Self> {
        let workers = row.workers.as_ref()?;
        let held = duration(workers.oldest_lease_age.as_ref())?;
        let waited = held.min(row.oldest_ready_age?);
        let is_busy = (workers.consumers.iter()).any(|one| one.delivered_per_second > 0.0);
        (!is_busy).then(|| Self {
            since: at.saturating_sub(millis(held)),
            ms: millis(waited),
            is_inferred: true,
        })
    }
}

impl QueueMemory {
    /// Records a poll at time `at`, `passed_ms` after the previous one. Returns the queue's alerts, the worst first.
    pub(in crate::live) fn note(&mut self, row: &QueueRow, at: u64, passed_ms: u64) -> Vec<Need> {
        let queue = QueueState::new(row);
        self.remember(&queue, at, passed_ms);
        let speed = self.growth.note(Reading {
            at: self.watched_ms,
            waiting: queue.waiting,
            done: row.stats.acknowledged,
        });
        let is_failing = self.failing_ms.is_some_and(|ms| ms >= FAILING_MS);
        let failing = row.first_failing.as_ref().filter(|_| is_failing);
        let found = [
            self.full.map(|_| queue.full()),
            self.why_messages_wait(&queue, speed),
            (row.stats.held_keys > 0).then(|| queue.held_keys()),
            failing.map(|first| queue.failing(first)),
            (self.drops.note(&row.stats, at)).map(|dropped| queue.drops(dropped)),
            (queue.letters > 0).then(|| queue.dead_letters()),
        ];
        let mut needs: Vec<Need> = found.into_iter().flatten().collect();
        for need in &mut needs {
            need.aside = Snooze::of(&row.labels, None, need.kind, need.messages, at);
        }
        needs.sort_by(|one, other| one.rank().cmp(&other.rank()));
        needs
    }

    fn remember(&mut self, queue: &QueueState, at: u64, passed_ms: u64) {
        let (row, stats) = (queue.row, &queue.row.stats);
        self.watched_ms += passed_ms;
        let is_first = self.counts.is_none();
        let counts = (stats.granted, stats.acknowledged);
        let before = self.counts.replace(counts).unwrap_or(counts);
        if row.consumers > 0 || before != counts {
            self.worked_ms = Some(self.watched_ms);
        }
        let has_finished = before.1 != counts.1;
        if has_finished {
            self.pace_ms = self.stalled.take().map_or(0, |stall| stall.ms);
        }
        // A caller of `Receive` that holds nothing is not stuck: it is between two calls, or gone.
        let is_tried = stats.consumers > 0 || (row.consumers > 0 && row.in_flight > 0);
        let stall = match self.stalled {
            Some(stall) => Some(Stall {
                ms: stall.ms + passed_ms,
                ..stall
            }),
            None if is_first => Stall::inferred(row, at),
            None => None,
        };
        let new = Stall {
            since: at,
            ms: 0,
            is_inferred: false,
        };
        self.stalled =
            (is_tried && queue.waiting > 0 && !row.paused).then_some(stall.unwrap_or(new));
        self.failing_ms =
            (stats.failing > 0).then(|| self.failing_ms.map_or(0, |ms| ms + passed_ms));
        self.full = match row.full {
            true => Some((self.watched_ms, stats.bytes)),
            false => self.full.filter(|(ms, bytes)| {
                self.watched_ms - ms < FULL_MS && stats.bytes >= bytes - bytes / 10
            }),
        };
    }

    /// Returns only the main reason why messages are waiting. For example, a paused queue also grows, but that needs no second alert.
    fn why_messages_wait(&self, queue: &QueueState, speed: Option<Speed>) -> Option<Need> {
        if queue.row.paused {
            return Some(queue.paused());
        }
        if queue.waiting == 0 {
            return None;
        }
        if self.is_left_alone(queue.row) {
            return Some(queue.no_worker());
        }
        let patience_ms = (STUCK_PACES * self.pace_ms).clamp(STUCK_MS, STUCK_MS_MAX);
        match self.stalled {
            Some(stall) if stall.ms >= patience_ms => Some(queue.stuck(stall)),
            _ => speed.map(|speed| queue.grows(speed)),
        }
    }

    fn is_left_alone(&self, row: &QueueRow) -> bool {
        let away_ms = match row.workers {
            Some(_) => AWAY_MS,
            None => AWAY_UNTOLD_MS,
        };
        let has_waited =
            (row.oldest_ready_age).is_some_and(|age| age.as_millis() >= AWAY_MS.into());
        let is_away = match self.worked_ms {
            Some(ms) => self.watched_ms - ms >= away_ms,
            None => row.workers.is_some() || row.stats.granted == 0 || self.watched_ms >= AWAY_MS,
        };
        has_waited && is_away
    }
}

/// A queue's state at one poll, with the methods that build its alerts.
pub(super) struct QueueState<'a> {
    row: &'a QueueRow,
    /// The counts of dead letters and of other ready messages. Both exclude the messages of blocked keys, which have their own alert.
    letters: u64,
    waiting: u64,
}

impl<'a> QueueState<'a> {
    pub(super) fn new(row: &'a QueueRow) -> Self {
        let stats = &row.stats;
        // Count dead letters from other queues only if nobody consumes this queue. Otherwise they are ordinary work.
        let arrived = match row.consumers > 0 || (stats.published > 0 && stats.acknowledged > 0) {
            true => 0,
            false => (row.ready + row.in_flight + row.delayed).min(stats.dead_lettered_in),
        };
        // Workers cannot take messages whose key is blocked by a parked message. The stats do not count those separately,
        // so if any key is blocked, exclude all messages that wait for a key.
        let behind_keys = match stats.held_keys {
            0 => 0,
            _ => stats.waiting_for_key,
        };
        Self {
            row,
            letters: row.parked.saturating_sub(stats.held_keys) + arrived,
            waiting: row.ready.saturating_sub(arrived + behind_keys),
        }
    }

    fn full(&self) -> Need {
        let row = self.row;
        let messages = row.ready + row.in_flight + row.delayed + row.parked;
        let held = count_of(messages, "message");
        let sentence = self.sentence(format!(" is full with {held}: producers have to wait"));
        self.need(Kind::Full, Weight::Grave, messages, sentence)
    }

    fn paused(&self) -> Need {
        let sentence = self.sentence(format!(" is paused: {}", waits(self.waiting)));
        self.need(Kind::Paused, Weight::Notable, self.waiting, sentence)
    }

    fn no_worker(&self) -> Need {
        let (last, waits) = (Worker::last_of(self.row), waits(self.waiting));
        if last.is_none() && self.row.stats.granted == 0 {
            let sentence = self.sentence(format!(" has had no worker yet: {waits}"));
            return self.need(Kind::NoWorker, Weight::Minor, self.waiting, sentence);
        }
        let mut sentence = self.sentence(format!(" has lost its workers: {waits}"));
        if let Some(last) = last {
            sentence = sentence.says(", and the last worker was ").name(&last.name);
            if let Some(until) = last.until {
                sentence = sentence.says(", until ").clock(until);
            }
        }
        self.need(Kind::NoWorker, Weight::Grave, self.waiting, sentence)
    }

    fn stuck(&self, stall: Stall) -> Need {
        let (waits, workers) = (waits(self.waiting), self.its_workers("has", "have"));
        let what = match stall.is_inferred {
            true => "left a message unfinished",
            false => "finished none",
        };
        let words = format!(" is stuck: {waits}, and {workers} {what} for ");
        let sentence = self.sentence(words).age(stall.since);
        self.need(Kind::Stuck, Weight::Grave, self.waiting, sentence)
    }

    fn held_keys(&self) -> Need {
        let held = self.row.stats.held_keys;
        let words = match held {
            1 => " has a blocked ordering key: its message failed permanently, and later ones wait until an operator intervenes".to_owned(),
            _ => format!(" has {} blocked ordering keys: a message of each failed permanently, and later ones wait until an operator \
                intervenes", show_count(held)),
        };
        self.need(Kind::HeldKeys, Weight::Grave, held, self.sentence(words))
    }

    pub(super) fn grows(&self, speed: Speed) -> Need {
        let (growth, done, unit) = speed.in_whole_numbers();
        let workers = self.its_workers("finishes", "finish");
        let [growth, done, came] = [growth, done, growth + done].map(show_count);
        let why = match self.row.settings.messages_per_second {
            Some(limit) if speed.done >= NEAR_LIMIT * limit => {
                ", because of its delivery rate limit"
            }
            _ => "",
        };
        let words = format!(" grows by {growth} {unit}: {workers} {done} of {came}{why}");
        self.need(
            Kind::Grows,
            Weight::Grave,
            self.waiting,
            self.sentence(words),
        )
    }

    fn failing(&self, first: &FailingMessage) -> Need {
        let (failing, id) = (self.row.stats.failing, first.message_id);
        let failures = first.failures.clone().unwrap_or_default();
        let which = match failing {
            1 => "a message that fails".to_owned(),
            _ => format!("{} messages that fail", show_count(failing)),
        };
        let times = count_of(failures.count.into(), "time");
        let words = format!(" has {which} repeatedly: message {id} failed {times}");
        let sentence = self.sentence(words);
        let sentence = match failures.kind() {
            _ if !failures.reason.is_empty() => sentence
                .says(", most recently with ")
                .quote(&failures.reason),
            FailureKind::LeaseExpired => sentence.says(", most recently because its lease expired"),
            FailureKind::ConsumerLost => {
                sentence.says(", most recently because its worker was lost")
            }
            FailureKind::Nacked | FailureKind::Rejected | FailureKind::Unspecified => sentence,
        };
        let offset = first.offset;
        Need {
            message: Some(MessageAt { id, offset }),
            ..self.need(Kind::Failing, Weight::Grave, failing, sentence)
        }
    }

    fn drops(&self, dropped: Dropped) -> Need {
        let why = match self.row.settings.overflow() {
            _ if dropped.expired > dropped.others => ": they expire before a worker takes them",
            OverflowPolicy::DropHead => ": they are over its limit, or workers reject them",
            _ => ": its workers reject them",
        };
        let words = format!(" has dropped {} since ", count_of(dropped.all(), "message"));
        let sentence = self.sentence(words).clock(dropped.since).says(why);
        self.need(Kind::Drops, Weight::Notable, dropped.all(), sentence)
    }

    fn dead_letters(&self) -> Need {
        let letters = count_of(self.letters, "dead letter");
        let sentence = self.sentence(format!(" has {letters}: messages that failed permanently"));
        self.need(Kind::DeadLetters, Weight::Notable, self.letters, sentence)
    }

    /// Formats "its worker(s)" followed by a verb: `one` is the singular form, and `several` the plural.
    fn its_workers(&self, one: &str, several: &str) -> String {
        match self.row.consumers {
            0 => format!("its workers {several}"),
            1 => format!("its worker {one}"),
            workers => format!("its {} workers {several}", show_count(workers.into())),
        }
    }

    pub(super) fn sentence(&self, words: String) -> Sentence {
        Sentence::about(&self.row.name).says(words)
    }

    pub(super) fn need(
        &self,
        kind: Kind,
        weight: Weight,
        messages: u64,
        sentence: Sentence,
    ) -> Need {
        Need {
            messages,
            ..Need::new(kind, weight, Subject::queue(self.row), sentence)
        }
    }
}

//! Dispatches applied entries to whatever waits for them. The hub is the only sink of the replica's apply task.
//!
//! It is called in log order. Each call that this process submitted gets its position and outcome, each session served here gets its
//! events, and long polls are woken. Nothing here blocks, and nothing allocates per message.
//!
//! The hub also keeps records: `counts` and `recent_losses` for metrics, `given_up_log` for the operator's log,
//! `event_ring` for message histories, and `dead_letter_news` for the dead-letter worker.
//!
//! Start at `applied` in this file, then `waiters` and `sessions`. `witness` and `lines` serve the operations on lists and streams.
//! `status_waits` serves the calls that wait for a message to end.

pub(crate) mod counts;
pub(crate) mod dead_letter_news;
pub(crate) mod event_ring;
pub(crate) mod given_up_log;
pub(crate) mod lines;
mod partition_news;
mod progress;
pub(crate) mod queue_signal;
pub(crate) mod recent_losses;
pub(crate) mod sessions;
mod status_waits;
mod traffic;
pub(crate) mod waiters;
pub(crate) mod witness;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use ticketrail_core::{Event, Outcome, Owner, QueueId, SessionId, State};
use ticketrail_raft::{AppliedEntry, AppliedSink, Observer, Origin, Replaced};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use self::counts::Counts;
use self::dead_letter_news::News;
use self::event_ring::EventRing;
use self::lines::Lines;
use self::partition_news::PartitionNews;
use self::progress::NO_DEADLINE;
use self::recent_losses::RecentLosses;
use self::sessions::SessionEvent;
use self::status_waits::StatusWaits;
use self::traffic::Traffic;
use self::waiters::{Answer, Waiters};
use self::witness::Witness;
use crate::bodies::{BacklogThrottle, DELIVERED_BYTES_MAX, RecentEntries};
use crate::runtime::lock;

/// Passes applied entries on to the calls, sessions and long polls that wait for them.
pub(crate) struct Hub {
    owner: Owner,
    waiters: Mutex<Waiters>,
    /// Sessions served here, by session and connection. The channel is bounded by what a session
    /// may hold; one that does not keep up is cut off rather than buffered.
    sessions: Mutex<BTreeMap<(SessionId, u64), mpsc::Sender<SessionEvent>>>,
    polls: Mutex<BTreeMap<QueueId, Arc<Notify>>>,
    /// The number of long polls on consumer groups. Each holds a second signal (its stream's), which metrics must not count.
    second_signals: AtomicUsize,
    /// The number of waiters whose witness reads between their commands.
    observing: AtomicUsize,
    next_correlation: AtomicU64,
    applied_term: AtomicU64,
    state_version: AtomicU32,
    lease_now: AtomicU64,
    wall_now: AtomicU64,
    next_deadline: AtomicU64,
    knows_requests: AtomicBool,
    moved: Notify,
    has_archive: AtomicBool,
    archive_changed: Notify,
    /// No applied entry after this index has messages. It is `u64::MAX` until the first one is applied.
    last_with_bodies: AtomicU64,
    /// The earliest occurrence of any schedule, and the signal that it or the term has changed.
    next_occurrence: AtomicU64,
    schedules_moved: Notify,
    /// The index of the last entry in which a `Receive` of this process got messages from a queue with statuses.
    statuses_received_at: AtomicU64,
    began: Instant,
    /// When the last entry was applied, in milliseconds since the hub was created.
    applied_at: AtomicU64,
    /// When a seek last moved any consumer group.
    sought_at: Mutex<Option<Instant>>,
    /// When a session of this node last lost leases.
    lost_at: Mutex<Option<Instant>>,
    /// The clients that wait for their turn at a list or stream.
    pub(crate) lines: Lines,
    /// The calls that wait for a message to end.
    pub(crate) status_waits: StatusWaits,
    /// This node's metrics.
    pub(crate) counts: Counts,
    /// Counts of the messages that queues gave up on, for the operator's log.
    pub(crate) given_up: given_up_log::Notes,
    /// Counts of recently lost messages, for alerts.
    pub(crate) losses: RecentLosses,
    /// What happened to messages lately.
    pub(crate) events: EventRing,
    /// Notifications for the dead-letter worker.
    pub(crate) letters: News,
    /// Notifications about groups' members and the keys of record batches.
    pub(crate) partitions: PartitionNews,
    /// How much the cluster delivers.
    pub(crate) traffic: Traffic,
    /// How fast backlogs are delivered.
    pub(crate) throttle: BacklogThrottle,
    /// A cache of decoded new entries, for deliveries to this node's consumers.
    pub(crate) recent: Arc<RecentEntries>,
}

impl Hub {
    /// Creates the hub of the process that `owner` identifies. `owner.connection` is ignored.
    pub(crate) fn new(owner: Owner) -> Self {
        Self {
            owner,
            waiters: Mutex::default(),
            sessions: Mutex::default(),
            polls: Mutex::default(),
            second_signals: AtomicUsize::new(0),
            observing: AtomicUsize::new(0),
            next_correlation: AtomicU64::new(1),
            applied_term: AtomicU64::new(0),
            state_version: AtomicU32::new(0),
            lease_now: AtomicU64::new(0),
            wall_now: AtomicU64::new(0),
            next_deadline: AtomicU64::new(NO_DEADLINE),
            knows_requests: AtomicBool::new(false),
            moved: Notify::new(),
            has_archive: AtomicBool::new(false),
            archive_changed: Notify::new(),
            last_with_bodies: AtomicU64::new(u64::MAX),
            next_occurrence: AtomicU64::new(NO_DEADLINE),
            schedules_moved: Notify::new(),
            statuses_received_at: AtomicU64::new(0),
            began: Instant::now(),
            applied_at: AtomicU64::new(0),
            sought_at: Mutex::default(),
            lost_at: Mutex::default(),
            lines: Lines::default(),
            status_waits: StatusWaits::default(),
            counts: Counts::default(),
            given_up: given_up_log::Notes::default(),
            losses: RecentLosses::default(),
            events: EventRing::default(),
            letters: News::default(),
            partitions: PartitionNews::default(),
            traffic: Traffic::default(),
            throttle: BacklogThrottle::default(),
            recent: Arc::new(RecentEntries::new(DELIVERED_BYTES_MAX)),
        }
    }

    /// The identity of this process: its node id and boot id.
    pub(crate) fn owner(&self) -> Owner {
        self.owner
    }

    /// When a seek last moved any consumer group. Grants from before that time may no longer be valid.
    pub(crate) fn sought_at(&self) -> Option<Instant> {
        *lock(&self.sought_at)
    }

    /// When any session on this node last lost leases. Grants from before that time may no longer be valid.
    pub(crate) fn lost_at(&self) -> Option<Instant> {
        *lock(&self.lost_at)
    }

    /// Whether the messages that a `Receive` of this process got in the entry `index` may have statuses.
    pub(crate) fn may_have_statuses(&self, index: u64) -> bool {
        self.statuses_received_at.load(Ordering::Acquire) >= index
    }

    /// The number of commands that are waiting for their outcome.
    pub(crate) fn waiting(&self) -> usize {
        lock(&self.waiters).len()
    }

    /// The number of waiting long polls, and of clients in waiting lines.
    pub(crate) fn polling(&self) -> usize {
        // The map holds one reference to each signal; the others are long polls.
        let polls = lock(&self.polls);
        let held: usize = polls
            .values()
            .map(|signal| Arc::strong_count(signal) - 1)
            .sum();
        held.saturating_sub(self.second_signals.load(Ordering::Relaxed)) + self.lines.len()
    }

    /// Registers a waiter; with a witness, for several commands. Returns its correlation number and the receiver of its answer.
    pub(crate) fn wait(
        &self,
        witness: Option<Arc<dyn Witness>>,
    ) -> (u64, oneshot::Receiver<Answer>) {
        let correlation = self.next_correlation.fetch_add(1, Ordering::Relaxed);
        (correlation, lock(&self.waiters).wait(correlation, witness))
    }

    /// Removes a waiter. Returns whether the command surely never was and never will be
    /// proposed.
    pub(crate) fn give_up(&self, correlation: u64) -> bool {
        lock(&self.waiters).give_up(correlation)
    }

    /// Records that a command is about to be sent to the leader of `term`. Returns `false` if it must not be sent: either its call no longer
    /// waits, or that term has ended, in which case the call gets `Answer::Lost`.
    pub(crate) fn hand_over(&self, correlation: u64, term: u64) -> bool {
        lock(&self.waiters).hand_over(correlation, term)
    }

    /// Tells the waiting call that its command was refused before it was proposed.
    pub(crate) fn refused(&self, correlation: u64) {
        lock(&self.waiters).answer(correlation, Answer::Lost);
    }

    /// Returns a queue's signal for long polls. It fires when messages become ready that no consumer takes, or the queue is deleted.
    pub(crate) fn poll(&self, queue: QueueId) -> Arc<Notify> {
        Arc::clone(lock(&self.polls).entry(queue).or_default())
    }

    /// Unregisters a long poll, and removes the queue's signal if no other poll uses it.
    pub(crate) fn unpoll(&self, queue: QueueId, signal: &Arc<Notify>) {
        let mut polls = lock(&self.polls);
        // With only two references left (the map's and the caller's), no other long poll uses the signal.
        if Arc::strong_count(signal) <= 2 {
            polls.remove(&queue);
        }
    }

    /// Whether an entry grants some of its own messages to a consumer of this process.
    fn delivers_from(&self, applied: &AppliedEntry<'_>) -> bool {
        applied.events.iter().any(|event| match event {
            Event::Delivered { owner, grant, .. } => {
                (owner.node, owner.boot) == (self.owner.node, self.owner.boot)
                    && grant.body.position.index == applied.index
            }
            _ => false,
        })
    }

    /// The commands of an entry that this process has submitted, as (place, correlation number).
    fn own(&self, origins: &[Option<Origin>]) -> impl Iterator<Item = (usize, u64)> {
        let is_own =
            |origin: &Origin| (origin.node, origin.boot) == (self.owner.node, self.owner.boot);
        let origins = origins.iter().enumerate();
        origins.filter_map(move |(place, origin)| Some((place, origin.filter(is_own)?.correlation)))
    }

    fn answer(&self, state: &State, applied: &AppliedEntry<'_>) {
        let mut waiters = lock(&self.waiters);
        for (place, correlation) in self.own(applied.origins) {
            if let Outcome::Received { grants } = &applied.outcomes[place]
                && grants
                    .first()
                    .is_some_and(|it| state.has_statuses(it.queue))
            {
                self.statuses_received_at
                    .store(applied.index, Ordering::Release);
            }
            waiters.complete(
                correlation,
                applied.index,
                &applied.outcomes[..=place],
                state,
            );
        }
        waiters.applied(applied.term);
    }
}

impl AppliedSink for Hub {
    fn observer(&self, origins: &[Option<Origin>]) -> Option<Observer> {
        self.observer_of(origins)
    }

    fn applied(&self, state: &State, mut applied: AppliedEntry<'_>) {
        let now = Instant::now();
        self.throttle
            .applied(&applied.entry.commands, state.lease_now(), now);
        self.traffic
            .applied(applied.events, applied.payload.len(), now);
        if !applied.bodies.is_empty() || self.last_with_bodies.load(Ordering::Acquire) == u64::MAX {
            self.last_with_bodies
                .store(applied.index, Ordering::Release);
        }
        if self.delivers_from(&applied) {
            self.recent.keep_applied(&mut applied);
        }
        // Notify sessions even during replay: a new leader may overwrite the end of this node's log with entries for current sessions.
        // Entries that really are old do no harm, since their sessions belong to earlier processes.
        self.tell_sessions(&applied, state, now);
        self.letters.applied(&applied.entry.commands);
        self.partitions.applied(state);
        self.losses.applied(state, applied.events);
        self.events.applied(state, &applied);
        self.note_progress(state, applied.term);
        self.lines.applied(state, applied.events);
        self.status_waits.applied(applied.trace);
        self.answer(state, &applied);
    }

    fn replaced(&self, state: &State, replaced: Replaced) {
        self.last_with_bodies
            .store(replaced.index, Ordering::Release);
        self.resync_sessions(state, replaced.index);
        for signal in lock(&self.polls).values() {
            signal.notify_waiters();
        }
        self.note_progress(state, replaced.term);
        self.lines.replaced(state);
        self.letters.parked_somewhere();
        self.partitions.replaced(state);
        self.losses.replaced(state);
        self.events.replaced(state);
        lock(&self.waiters).replaced(replaced.term);
    }

    fn polls(&self) -> bool {
        self.polling() > 0
    }
}

#[cfg(test)]
mod tests;

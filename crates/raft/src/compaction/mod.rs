//! Compaction: copies the few live message bodies out of mostly dead files, so that those files can be freed.
//!
//! When the dead bytes in the files that Raft no longer needs exceed a budget, one job runs, in small rounds between
//! checkpoints:
//!
//! 1. A *survey* (a scan of the state) measures how much of each file is live, and the emptiest files are chosen (`choose`).
//! 2. A second survey lists the live messages in the chosen files. Pinned ones count as live (see `pins`).
//! 3. The job waits for a durable checkpoint at or after the end of that survey. A state recovered after a crash then
//!    refers to no other messages in these files.
//! 4. The live bodies are rewritten into body segments and synced.
//! 5. Once no one reads a checkpoint (see `hold`), the new segments are made visible, and only then are the old
//!    files freed. The wait is needed because such a reader may want bodies that died before the survey, and new segments take
//!    precedence over old ones.
//!
//! A crash at any point leaves the old files, the new ones, or both with the same bytes. Apart from merges of small files, only files that are
//! at most half live are compacted, so a message that stays for ever is moved O(log) times.

mod backoff;
mod choose;
mod estimates;
mod job;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ticketrail_core::{LiveRun, PageRef, QueueId, SurveyCursor, Surveyor};
use ticketrail_storage::{Holder, Log};
use tokio::sync::OwnedMutexGuard;

use self::backoff::Backoff;
use self::choose::{Files, choose};
use self::estimates::Estimates;
pub(crate) use self::job::normalise;
use self::job::{Job, Progress};
use crate::state::applied::ReplicaState;
use crate::state::offloaded::Offload;

/// How many runs of live messages are scanned each time the state is locked, which blocks apply.
pub(crate) const SURVEY_RUNS: usize = 256;
/// How many survey calls one round of the worker makes.
const SURVEYS_PER_ROUND: usize = 32;
/// How many buckets of live bodies are counted each time the state is locked. This blocks apply for tens of microseconds.
pub(crate) const BUCKETS_PER_HOLD: usize = 1_024;
/// The storage overhead of a small message, used in the estimate that decides whether to start a compaction job.
const MESSAGE_OVERHEAD_BYTES: u64 = 16;

/// What compaction did since the start.
#[derive(Debug, Default)]
pub struct CompactionCounts {
    /// Jobs that freed files.
    pub jobs: AtomicU64,
    /// Bytes of live bodies that were written anew.
    pub bytes_moved: AtomicU64,
    /// Bytes of files that were freed.
    pub bytes_freed: AtomicU64,
    /// Jobs that were given up.
    pub failures: AtomicU64,
}

/// Starts and runs compaction jobs. Driven by the checkpoint's worker.
pub(crate) struct Compactor {
    shared: Arc<ReplicaState>,
    log: Log,
    dead_bytes_max: u64,
    look_every: Duration,
    looked_at: Duration,
    phase: Phase,
    /// How many snapshots were installed before this phase began. The phase is only valid for the state of that time.
    installs: u64,
    backoff: Backoff,
    /// Files that could not be compacted. They are skipped until there is nothing else to compact.
    stuck: BTreeSet<Holder>,
    estimates: Estimates,
    counts: Arc<CompactionCounts>,
    /// Held unless the phase is idle.
    files: Option<OwnedMutexGuard<()>>,
    /// What this job may drop.
    offload: Option<Offload>,
}

enum Phase {
    Idle,
    Weighing { at: SurveyCursor, files: Files },
    Working(Box<Job>),
}

/// The checkpoint's status, which the checkpoint worker passes to the compactor.
#[derive(Clone, Copy)]
pub(crate) struct CheckpointStatus {
    /// The last entry of the durable checkpoint.
    pub(crate) checkpoint_index: Option<u64>,
    /// Whether a checkpoint is being read, so that no bodies may be removed.
    pub(crate) is_held: bool,
}

impl Compactor {
    pub(crate) fn new(
        shared: Arc<ReplicaState>,
        log: Log,
        dead_bytes_max: u64,
        look_every: Duration,
        counts: Arc<CompactionCounts>,
    ) -> Self {
        Self {
            looked_at: (shared.now)(),
            shared,
            log,
            dead_bytes_max,
            look_every,
            phase: Phase::Idle,
            installs: 0,
            backoff: Backoff::default(),
            stuck: BTreeSet::new(),
            estimates: Estimates::default(),
            counts,
            files: None,
            offload: None,
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.files.is_none()
    }

    /// Does one small step of compaction, if any is needed.
    ///
    /// # Errors
    /// Only when the log has stopped. Any other failure just ends the job, and leaves the old files in place.
    pub(crate) fn run_once(&mut self, status: CheckpointStatus) -> Result<(), String> {
        // Read `installs` after `is_held`. A snapshot install keeps its hold until it has incremented `installs`, so none is missed.
        let installs = self.shared.lock().installs;
        if std::mem::replace(&mut self.installs, installs) != installs {
            self.phase = Phase::Idle;
        }
        match std::mem::replace(&mut self.phase, Phase::Idle) {
            Phase::Idle if self.is_idle() && self.is_due() => self.begin(),
            Phase::Idle => {}
            Phase::Weighing { at, files } => self.weigh(at, files),
            Phase::Working(job) => self.work(job, status)?,
        }
        self.files.take_if(|_| matches!(self.phase, Phase::Idle));
        Ok(())
    }

    fn begin(&mut self) {
        self.files = self.shared.offloaded.files.clone().try_lock_owned().ok();
        if self.files.is_some() {
            self.offload = self.shared.offload(&self.shared.lock().state, &self.log);
            self.phase = Phase::Weighing {
                at: self.cursor(),
                files: Files::of(&self.log),
            };
        }
    }

    fn cursor(&self) -> SurveyCursor {
        SurveyCursor::default().with_streams_from(Offload::end_of(self.offload))
    }

    /// Whether there are more dead bytes than the budget allows, as far as can be told without a survey.
    fn is_due(&mut self) -> bool {
        let now = (self.shared.now)();
        if now.saturating_sub(self.looked_at) < self.look_every {
            return false;
        }
        self.looked_at = now;
        let dead = DiskUse::of(&self.log, &self.shared, self.dead_bytes_max).dead_bytes;
        self.backoff.is_due(now, dead, self.dead_bytes_max)
    }

    fn weigh(&mut self, mut at: SurveyCursor, mut files: Files) {
        let pinned = self.shared.pins.pages();
        let is_pinned = |run: &LiveRun| {
            pinned
                .binary_search_by_key(&run.body, PageRef::body)
                .is_ok()
        };
        for _ in 0..SURVEYS_PER_ROUND {
            let next = self
                .shared
                .lock()
                .state
                .survey(at, SURVEY_RUNS, &mut |run| {
                    if !(run.is_output && is_pinned(&run)) {
                        files.add(run);
                    }
                });
            let Some(next) = next else {
                // Or the pages of a deleted stream would be moved again and again.
                for page in pinned.iter() {
                    files.add(LiveRun::of_output(
                        page.body(),
                        page.bytes,
                        QueueId::default(),
                    ));
                }
                return self.choose(&files);
            };
            at = next;
        }
        self.phase = Phase::Weighing { at, files };
    }

    fn choose(&mut self, files: &Files) {
        let chosen = choose(files, &self.estimates, &self.stuck, self.dead_bytes_max);
        if chosen.is_empty() {
            self.backoff.pause((self.shared.now)());
            self.stuck.clear();
            return;
        }
        self.estimates
            .job_begins(&self.log, files.live_bytes_of(&chosen));
        self.shared.lock().state.begin_survey(Surveyor::Compaction);
        let job = Job::new(self.cursor(), self.offload, chosen, &self.log);
        self.phase = Phase::Working(Box::new(job));
    }

    fn work(&mut self, mut job: Box<Job>, status: CheckpointStatus) -> Result<(), String> {
        match job.run_once(&self.shared, &self.log, status) {
            Ok(Progress::Continues) => self.phase = Phase::Working(job),
            Ok(Progress::Overtaken) => self.count(&self.counts.failures, 1),
            Ok(Progress::Done { moved, freed, left }) => {
                self.stuck.extend(left);
                self.estimates.job_ends(&self.log, moved);
                self.count(&self.counts.jobs, 1);
                self.count(&self.counts.bytes_moved, moved);
                self.count(&self.counts.bytes_freed, freed);
                tracing::info!(moved_bytes = moved, freed_bytes = freed, "bodies compacted");
            }
            Err(error) => {
                if let Some(reason) = self.log.failed() {
                    return Err(reason);
                }
                tracing::error!(%error, "compaction of bodies was abandoned; nothing is lost");
                self.count(&self.counts.failures, 1);
                self.stuck.extend(error.holder);
                // The retry is put off, since causes such as a full disk do not go away at once.
                self.backoff.pause((self.shared.now)());
            }
        }
        Ok(())
    }

    fn count(&self, count: &AtomicU64, more: u64) {
        count.fetch_add(more, Ordering::Relaxed);
    }
}

/// The disk space used by a replica's log and message bodies, in bytes. Covers the whole `log` folder, except for the
/// one preallocated segment and a few small files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskUse {
    /// Log segments that Raft still needs.
    pub log_bytes: u64,
    /// Log segments that Raft no longer needs, kept for the bodies in them.
    pub purged_log_bytes: u64,
    /// Body segments.
    pub body_bytes: u64,
    /// What is live in purged log segments and body segments, estimated.
    pub live_bytes: u64,
    /// The dead bytes in purged log segments and body segments.
    pub dead_bytes: u64,
    /// The size that purged log segments and body segments may reach before compaction shrinks them, given the current live
    /// bytes.
    pub stored_bytes_max: u64,
    /// Unused segments that are kept for later.
    pub spare_bytes: u64,
}

impl DiskUse {
    /// Measures the disk use. Apply continues meanwhile, so the live bytes are approximate.
    pub(crate) fn of(log: &Log, shared: &ReplicaState, dead_bytes_max: u64) -> Self {
        let purged = log.state().purged.map(|purged| purged.index);
        let mut found = Self::default();
        let mut segment_bytes = 0;
        for segment in log.segments() {
            segment_bytes = segment.bytes;
            let is_purged = segment.sealed
                && segment
                    .indexes
                    .is_none_or(|(_, last)| purged.is_some_and(|purged| last <= purged));
            if is_purged {
                found.purged_log_bytes += segment.bytes;
            } else {
                found.log_bytes += segment.bytes;
            }
        }
        found.spare_bytes = log.spare_segments() as u64 * segment_bytes;
        found.body_bytes = log.body_segments().iter().map(|bodies| bodies.bytes).sum();
        let stored = found.purged_log_bytes + found.body_bytes;
        if let Some(purged) = purged.filter(|_| stored > 0) {
            let streams_from = Offload::end_of(shared.offload(&shared.lock().state, log));
            found.live_bytes = live_bytes_upto(purged, streams_from, shared).min(stored);
        }
        found.dead_bytes = stored - found.live_bytes;
        // Compaction keeps the files within twice the live bytes plus the budget; see `choose`.
        found.stored_bytes_max = found
            .live_bytes
            .saturating_mul(2)
            .saturating_add(dead_bytes_max);
        found
    }
}

fn live_bytes_upto(last_index: u64, streams_from: u64, shared: &ReplicaState) -> u64 {
    let (mut sum, mut next) = (0_u64, Some(0));
    while let Some(first) = next {
        let applied = shared.lock();
        let (live, left) =
            applied
                .state
                .local_in(first, last_index, BUCKETS_PER_HOLD, streams_from);
        drop(applied);
        let overhead = live.messages.saturating_mul(MESSAGE_OVERHEAD_BYTES);
        sum = sum.saturating_add(live.bytes).saturating_add(overhead);
        next = left;
    }
    sum
}

//! Writes the checkpoint and the snapshot files in the background, so that no confirm waits for them.
//!
//! Ordering rules:
//!
//! * A checkpoint holds nothing beyond the log's durable index: apply may run ahead of the local
//!   fsync, and a state without its log must not survive a crash.
//! * A snapshot file is made from a checkpoint's rows, so it is never ahead of the checkpoint.
//! * Raft's log is purged up to the *older* of the two snapshot files, except for the entries kept for lagging peers.
//! * A segment is recycled only when the state of a *durable* checkpoint refers to nothing in it: the state
//!   recovered after a crash must find its message bodies.
//! * The pages of the oldest usable snapshot file stay, too (see `pins`). Those of a newer one are among them, or in entries that are not purged.
//! * Bodies of streams count as dead if that checkpoint has them in a pack, and the disk is to keep no more (see `offloaded`).
//! * If a segment still has a few live bodies, they are moved first (see `compaction`).
//! * A full disk is not fatal here: the log is the durable state, and the failed write is retried
//!   (see `disk_space`). Nothing is recycled meanwhile.
//! * While a checkpoint is being read (see `hold`), nothing in or after it is purged or recycled.
//!   Snapshot files are then written only on request, since they would not allow any purging.

mod collector;
pub(crate) mod restore;

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::archive::ArchiveMode;
use ticketrail_storage::Log;
use ticketrail_storage::checkpoint::{Changes, CheckpointStore};
use ticketrail_storage::disk::is_shortage;
use tokio::sync::{mpsc, oneshot};

use self::collector::ChangeCollector;
use self::restore::CheckpointOpener;
use crate::compaction::{CheckpointStatus, CompactionCounts, Compactor};
use crate::config::ReplicaConfig;
use crate::snapshot::export::{Export, ExportError, Exported, ExportedBodies, Exports};
use crate::snapshot::files::SnapshotFiles;
use crate::snapshot::hold::{Hold, Holds};
use crate::state::applied::{AppliedState, ReplicaState};
use crate::state::disk_space::{self, WriteError};
use crate::state::offloaded::Offload;
use crate::types::SnapshotMeta;
use crate::wire::codec;

/// How often the worker looks whether there is something to do.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The interval between checks of segments that were not verified at startup, one segment each time.
const CHECK_EVERY: Duration = Duration::from_millis(250);
/// Segment checks use at most `1 / CHECK_SHARE` of the time: with a large stream they run for hours, and syncs need the disk too.
const CHECK_SHARE: u32 = 4;
/// The delay before a segment that could not be read is retried.
const CHECK_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// The maximum number of attempts to read a segment for its check.
const CHECKS_REFUSED_MAX: u32 = 5;

/// How many times the retry delay may double. It doubles with each consecutive checkpoint store that is abandoned, because a failed
/// store keeps its files and memory until the process ends.
const DOUBLINGS_MAX: u32 = 10;

/// Notifies openraft that a new snapshot file exists, and that it may purge the log up to `purge_upto`.
pub(crate) struct SnapshotWritten {
    pub(crate) purge_upto: Option<u64>,
}

/// What the checkpoint's worker shares with other tasks: export requests, holds, and compaction counters.
#[derive(Clone, Default)]
pub(crate) struct Readers {
    pub(crate) exports: Arc<Exports>,
    pub(crate) holds: Arc<Holds>,
    pub(crate) compactions: Arc<CompactionCounts>,
}

/// The checkpoint store, and the last entry that it covers.
pub(crate) struct Stored {
    pub(crate) store: Box<dyn CheckpointStore>,
    pub(crate) opener: Box<dyn CheckpointOpener>,
    pub(crate) last_index: Option<u64>,
}

/// Writes checkpoints and snapshot files; driven by a worker.
pub(crate) struct Checkpointer {
    shared: Arc<ReplicaState>,
    log: Log,
    /// None after the store ran out of space: only reopening it shows what it still holds.
    store: Option<Box<dyn CheckpointStore>>,
    opener: Box<dyn CheckpointOpener>,
    snapshot_files: Arc<SnapshotFiles>,
    readers: Readers,
    written: mpsc::Sender<SnapshotWritten>,
    config: ReplicaConfig,
    drained: Option<Drained>,
    checkpoint: Mark,
    snapshot: Mark,
    recycled_at: Duration,
    /// The last entry of the snapshot file whose pages are pinned.
    pinned_file: Option<u64>,
    /// When the next segment is due for its check; `None` once all are checked.
    check_at: Option<Duration>,
    /// How many segment checks in a row could not be done.
    checks_refused: u32,
    compactor: Compactor,
    /// After running out of space, nothing is written before this time.
    no_space_until: Option<Duration>,
    /// Stores that were abandoned since the last successful checkpoint.
    stores_given_up: u32,
}

/// The time, applied bytes and last log index of a checkpoint or a snapshot file.
#[derive(Clone, Copy)]
struct Mark {
    at: Duration,
    bytes: u64,
    index: Option<u64>,
}

/// Changes that were taken from the state and are not on disk yet.
struct Drained {
    changes: Changes,
    replaces_all: bool,
    meta: SnapshotMeta,
    version: u32,
    mark: Mark,
    /// The segments that this state no longer refers to; `None` if it was not yet time to check for them.
    dead: Option<DeadSegments>,
    export: Option<Exporting>,
}

/// The segments that a state no longer refers to.
#[derive(Default)]
struct DeadSegments {
    /// Log segments, as first and last entry.
    segments: Vec<(u64, u64)>,
    /// Body segments.
    bodies: Vec<u64>,
    /// Set if some of them still have bodies of streams, which the archive has, too.
    offload: Option<Offload>,
}

/// An export that waits for its checkpoint and snapshot file to be written.
struct Exporting {
    bodies: Arc<ExportedBodies>,
    waiting: Vec<(oneshot::Sender<Exported>, Hold)>,
}

impl Checkpointer {
    pub(crate) fn new(
        shared: Arc<ReplicaState>,
        log: Log,
        stored: Stored,
        snapshot_files: Arc<SnapshotFiles>,
        readers: Readers,
        written: mpsc::Sender<SnapshotWritten>,
        config: ReplicaConfig,
    ) -> Self {
        let now = (shared.now)();
        let mark = Mark {
            at: now,
            bytes: 0,
            index: stored.last_index,
        };
        let snapshot = Mark {
            index: snapshot_files.newest_index(),
            ..mark
        };
        let compactor = Compactor::new(
            shared.clone(),
            log.clone(),
            config.dead_bytes_max,
            config.recycle_every,
            readers.compactions.clone(),
        );
        Self {
            compactor,
            shared,
            log,
            store: Some(stored.store),
            opener: stored.opener,
            snapshot_files,
            readers,
            written,
            config,
            drained: None,
            checkpoint: mark,
            snapshot,
            recycled_at: now,
            pinned_file: None,
            check_at: Some(now + CHECK_EVERY),
            checks_refused: 0,
            stores_given_up: 0,
            no_space_until: None,
        }
    }

    /// Does the work that is due. `last` means that the replica stops, so a checkpoint is due regardless of the time.
    pub(crate) fn run_once(&mut self, last: bool) {
        if last {
            self.readers.exports.close();
        }
        if self.shared.failure.borrow().is_some() {
            self.readers.exports.close();
            return;
        }
        let now = (self.shared.now)();
        if self.no_space_until.is_some_and(|until| now < until) && !last {
            return;
        }
        match self.try_once(last) {
            Ok(()) if self.no_space_until.is_some() && self.drained.is_none() => {
                tracing::info!("checkpoints have space again");
                self.no_space_until = None;
            }
            Ok(()) => {}
            Err(WriteError::NoSpace(reason)) => {
                if self.no_space_until.is_none() {
                    tracing::warn!(reason, "no space for a checkpoint; it is tried again");
                }
                let times = 1 << self.stores_given_up.saturating_sub(1).min(DOUBLINGS_MAX);
                self.no_space_until = Some((self.shared.now)() + disk_space::AGAIN_AFTER * times);
            }
            Err(WriteError::Broken(reason)) => self
                .shared
                .fail(&format!("the checkpoint cannot be written: {reason}")),
        }
    }

    fn try_once(&mut self, last: bool) -> Result<(), WriteError> {
        let applied_bytes = {
            let applied = self.shared.lock();
            if applied.replaced {
                // A snapshot was installed meanwhile. Changes to the old state must not be written over it.
                self.drained = None;
            }
            applied.bytes
        };
        self.readers
            .holds
            .break_old(applied_bytes, self.config.hold_bytes_max);
        if !last {
            self.pin_pages();
        }
        self.checkpoint(last)?;
        if last {
            return Ok(());
        }
        let applied = self.checkpoint.index.unwrap_or(0);
        if let Err(error) = self.log.discard_snapshot_parts(applied) {
            tracing::warn!(%error, "a partly received snapshot could not be removed");
        }
        let compacted = self.compactor.run_once(CheckpointStatus {
            checkpoint_index: self.checkpoint.index,
            is_held: self.readers.holds.any(),
        });
        compacted.map_err(WriteError::Broken)?;
        self.check_segment();
        Ok(())
    }

    /// Returns whether another snapshot file has become the one that a start may need.
    fn pin_pages(&mut self) -> bool {
        let file = self.snapshot_files.oldest_usable(&self.log);
        let Some(file) = file.filter(|it| it.last_index() != self.pinned_file) else {
            return false;
        };
        self.pinned_file = file.last_index();
        match file.pages() {
            Ok(pages) => self.shared.pins.pin_pages(pages),
            Err(error) => tracing::warn!(%error, "a snapshot file could not be read"),
        }
        true
    }

    /// Checks one segment. Damage stops the log, and with it the node; so do repeated read failures.
    fn check_segment(&mut self) {
        let now = (self.shared.now)();
        if self.check_at.is_none_or(|at| now < at) {
            return;
        }
        match self.log.check_next_segment() {
            Ok(true) => {
                self.checks_refused = 0;
                let took = (self.shared.now)().saturating_sub(now);
                self.check_at = Some(now + CHECK_EVERY.max(took * CHECK_SHARE));
            }
            Ok(false) => self.check_at = None,
            Err(error) => {
                tracing::error!(%error, "a complete segment of the log could not be checked");
                self.checks_refused += 1;
                self.check_at = Some(now + CHECK_AGAIN_AFTER);
                if self.checks_refused >= CHECKS_REFUSED_MAX {
                    let reason = format!("a complete segment of the log cannot be read: {error}");
                    self.shared.fail(&reason);
                }
            }
        }
    }

    fn checkpoint(&mut self, last: bool) -> Result<(), WriteError> {
        if self.drained.is_none() {
            self.drained = self.drain(last);
        }
        if self.drained.is_none() {
            return self.recycle_at_rest();
        }
        let durable = self.log.state().durable_index;
        let Some(mut drained) = self
            .drained
            .take_if(|drained| drained.mark.index <= durable)
        else {
            return Ok(());
        };
        let start = (self.shared.now)();
        if let Err(error) = self.write_checkpoint(&drained) {
            // Drop the export; its callers will ask again. Keep the changes for a retry, while newer ones accumulate in the state.
            drained.export = None;
            self.drained = Some(drained);
            return Err(error);
        }
        let counts = &self.shared.counts;
        counts.note_checkpoint(drained.mark.index, start, (self.shared.now)());
        self.checkpoint = drained.mark;
        if let Some(dead) = &drained.dead {
            let own_holds = drained.export.as_ref().map_or(0, |it| it.waiting.len());
            self.recycle(dead, own_holds)?;
        }
        let export = drained.export.take().filter(|_| !last);
        if export.is_some() || (self.snapshot_is_due() && !last) {
            self.write_snapshot(&drained)?;
        }
        if let Some(export) = export {
            self.answer(export, &drained);
        }
        Ok(())
    }

    /// Writes the changes to the store. A retry after a full disk is safe, because writing a row twice does no harm.
    fn write_checkpoint(&mut self, drained: &Drained) -> Result<(), WriteError> {
        // Measure the free space again, since the last measurement may be out of date.
        if let Some(free) = self.opener.free_bytes() {
            self.shared.disk_space.set_free(free);
        }
        let bytes = drained.changes.bytes();
        if !self.shared.disk_space.is_enough_for(bytes) {
            let reason = format!("{bytes} bytes of rows might not fit the disk");
            return Err(WriteError::NoSpace(reason));
        }
        let mut store = match self.store.take() {
            Some(store) => store,
            None => self.reopen(drained)?,
        };
        if drained.replaces_all {
            store.clear()?;
        }
        let meta = codec::meta_to(drained.meta.last_log_id, &drained.meta.last_membership);
        store.write(&drained.changes, meta)?;
        self.store = Some(store);
        self.stores_given_up = 0;
        Ok(())
    }

    /// Reopens the store after it ran out of space. If it holds neither the previous checkpoint nor this one, the changes alone
    /// are not enough, and a rewrite of the whole state is scheduled.
    fn reopen(&mut self, drained: &Drained) -> Result<Box<dyn CheckpointStore>, WriteError> {
        let mut store = match self.opener.open() {
            // Usually the failed store, which never closes, still locks the folder. Discard it: snapshot file and log hold the same data.
            Err(error) if !is_shortage(&error) => {
                tracing::warn!(%error, "the store that ran out of space is replaced by a new one");
                self.opener.discard()?;
                self.stores_given_up += 1;
                self.opener.open()?
            }
            opened => opened?,
        };
        let meta = store.load_meta()?;
        let held = meta.map(|meta| codec::meta_from(&meta)).transpose()?;
        let held = held.and_then(|meta| meta.last_log_id).map(|id| id.index);
        if !drained.replaces_all && held != self.checkpoint.index && held != drained.mark.index {
            tracing::warn!(
                held,
                expected = self.checkpoint.index,
                "the checkpoint differs from what was last written: it is rewritten"
            );
            (self.store, self.checkpoint.index) = (Some(store), held);
            self.shared.lock().replaced = true;
            let reason = "the whole state is to be written first".to_owned();
            return Err(WriteError::NoSpace(reason));
        }
        if held.is_none() {
            // Clear the store: an interrupted first write may have left rows without a metadata record.
            store.clear()?;
        }
        Ok(store)
    }

    /// Sends the new snapshot file to each caller that waits for an export, with a `Hold` that keeps its data on disk.
    fn answer(&self, export: Exporting, drained: &Drained) {
        let file = self.snapshot_files.newest();
        let Some(file) = file.filter(|file| file.last_index() == drained.mark.index) else {
            // A peer's snapshot came meanwhile and is about to be installed.
            for (waiting, _) in export.waiting {
                let _ = waiting.send(Err(ExportError::Busy));
            }
            return;
        };
        for (waiting, hold) in export.waiting {
            let export = Export {
                file: file.clone(),
                bodies: export.bodies.clone(),
                hold,
            };
            // Sending fails if the caller has stopped waiting. The export is then dropped, which releases its hold.
            let _ = waiting.send(Ok(export));
        }
    }

    /// Takes the changes since the last checkpoint, if one is due and there are any.
    fn drain(&mut self, last: bool) -> Option<Drained> {
        let now = (self.shared.now)();
        let wanted = !last && self.readers.exports.is_wanted();
        let mut applied = self.shared.lock();
        let mark_of = |applied: &AppliedState| Mark {
            at: now,
            bytes: applied.bytes,
            index: applied.last.map(|id| id.index),
        };
        let mark = mark_of(&applied);
        let elapsed = now.saturating_sub(self.checkpoint.at);
        let due = last
            || wanted
            || applied.replaced
            // Save user changes promptly: after a crash, a node without a leader checks logins against its checkpoint.
            || applied.state.has_changed_users()
            || elapsed >= self.config.checkpoint_every
            || mark.bytes - self.checkpoint.bytes >= self.config.checkpoint_bytes
            || applied.state.changed_queues() >= self.config.checkpoint_queues;
        if !due || (mark.index == self.checkpoint.index && !applied.replaced && !wanted) {
            return None;
        }
        let mut collector = ChangeCollector::default();
        loop {
            if let Some(all) = applied.take_all_rows() {
                collector = ChangeCollector::whole(all);
            }
            if collector.take(&mut applied.state) {
                break;
            }
            drop(applied);
            collector.encode();
            applied = self.shared.lock();
        }
        let mark = mark_of(&applied);
        // Before the export takes its holds, or frequent restore points would keep the disk from ever being freed.
        let dead = self.recycle_is_due().then(|| self.dead(&applied));
        let export = wanted.then(|| self.export(&applied, mark)).flatten();
        let meta = SnapshotMeta {
            last_log_id: applied.last,
            last_membership: applied.membership.clone(),
        };
        let version = applied.state.version();
        drop(applied);
        Some(Drained {
            replaces_all: collector.is_whole,
            changes: collector.finish(),
            meta,
            version,
            mark,
            dead,
            export,
        })
    }

    /// Takes the callers that wait for an export of exactly this state.
    fn export(&self, applied: &AppliedState, mark: Mark) -> Option<Exporting> {
        let waiting = self.readers.exports.take();
        if mark.index.is_none() {
            for waiting in waiting {
                let _ = waiting.send(Err(ExportError::Empty));
            }
            return None;
        }
        let hold = |waiting| (waiting, self.readers.holds.take(mark.index, mark.bytes));
        Some(Exporting {
            bodies: Arc::new(ExportedBodies::of(&applied.state)),
            waiting: waiting.into_iter().map(hold).collect(),
        })
    }

    /// Recycles dead segments while the state equals the durable checkpoint.
    fn recycle_at_rest(&mut self) -> Result<(), WriteError> {
        if !self.recycle_is_due() {
            return Ok(());
        }
        let applied = self.shared.lock();
        if applied.last.map(|id| id.index) != self.checkpoint.index {
            return Ok(());
        }
        let dead = self.dead(&applied);
        drop(applied);
        self.recycle(&dead, 0)
    }

    fn recycle_is_due(&self) -> bool {
        let elapsed = (self.shared.now)().saturating_sub(self.recycled_at);
        elapsed >= self.config.recycle_every && !self.readers.holds.any()
    }

    /// `own_holds` are those of an export of the very state in which the segments are dead.
    fn recycle(&mut self, dead: &DeadSegments, own_holds: usize) -> Result<(), WriteError> {
        // A reader may have taken a hold since `dead` was computed, or a snapshot may have come. If so, leave the recycling for a later round.
        if self.pin_pages() || self.readers.holds.count() != own_holds {
            return Ok(());
        }
        self.recycled_at = (self.shared.now)();
        // The guard keeps a search for missing bodies from finding those that are about to go.
        let files = self.shared.offloaded.files.try_lock();
        if let Some(offload) = dead.offload {
            let applied = self.shared.lock();
            let is_on = applied
                .state
                .archive()
                .is_some_and(|it| (it.id, it.mode) == (offload.archive, ArchiveMode::On));
            drop(applied);
            // A compaction job has the guard, too, but keeps such a search from starting.
            if !is_on || (files.is_err() && self.compactor.is_idle()) {
                return Ok(());
            }
            self.shared.offloaded.mark(offload.archive)?;
        }
        if !dead.segments.is_empty() {
            let is_live = |first, last| !dead.segments.contains(&(first, last));
            // Any failure here has stopped the log, so it is fatal.
            let recycled = self.log.recycle(is_live);
            recycled.map_err(|error| WriteError::Broken(error.to_string()))?;
        }
        if let Err(error) = self.log.remove_body_segments(&dead.bodies) {
            // Not fatal: the segments are no longer read, and are removed after the next start.
            tracing::warn!(%error, "an old body segment could not be removed");
        }
        Ok(())
    }

    /// The segments that Raft no longer needs, and that neither the state nor a pin refers to.
    fn dead(&self, applied: &AppliedState) -> DeadSegments {
        let (state, offload) = (
            &applied.state,
            self.shared.offload(&applied.state, &self.log),
        );
        let (Some(purged), Some(last)) = (self.log.state().purged, applied.last) else {
            return DeadSegments::default();
        };
        let is_offloading = Cell::new(false);
        let is_dead = |first, last| {
            let is_dead = !state.body_is_local(first, last, Offload::end_of(offload))
                && !self.shared.pins.any_in(first, last);
            if is_dead && offload.is_some() && state.body_is_live(first, last) {
                is_offloading.set(true);
            }
            is_dead
        };
        let segments = self.log.segments().into_iter();
        let segments = segments.filter_map(|segment| segment.indexes);
        let bodies = self.log.body_segments().into_iter();
        let bodies = bodies.filter(|bodies| {
            bodies.last_index <= last.index && is_dead(bodies.first_index, bodies.last_index)
        });
        DeadSegments {
            segments: segments
                .filter(|(first, last)| *last <= purged.index && is_dead(*first, *last))
                .collect(),
            bodies: bodies.map(|bodies| bodies.id).collect(),
            offload: offload.filter(|_| is_offloading.get()),
        }
    }

    fn snapshot_is_due(&self) -> bool {
        let (done, newest) = (self.snapshot, self.checkpoint);
        let schedule = self.shared.disk_space.schedule(&self.config);
        done.index < newest.index
            && !self.readers.holds.any()
            && (newest.bytes - done.bytes >= schedule.snapshot_bytes
                || newest.at.saturating_sub(done.at) >= schedule.snapshot_every)
    }

    fn write_snapshot(&mut self, drained: &Drained) -> Result<(), WriteError> {
        let newest = self.snapshot_files.newest_index();
        if newest >= drained.mark.index {
            return Ok(());
        }
        let start = (self.shared.now)();
        let Some(store) = &self.store else {
            return Ok(());
        };
        let written = self
            .snapshot_files
            .write(drained.meta.clone(), drained.version, |writer| {
                let mut pushed = Ok(());
                let read = store.for_each_row(&mut |key, row| {
                    if pushed.is_ok() {
                        pushed = writer.push(key, row);
                    }
                });
                read.map_err(io::Error::other)?;
                Ok(pushed?)
            });
        written?;
        let took = (self.shared.now)().saturating_sub(start);
        self.shared.counts.note_snapshot(took);
        self.snapshot = drained.mark;
        let purge_upto = self
            .snapshot_files
            .older()
            .and_then(|older| self.purge_upto(older.last_index()?));
        let purge_upto = match self.readers.holds.purge_upto() {
            Some(held) => purge_upto.min(held),
            None => purge_upto,
        };
        // The channel is full only while openraft handles earlier notices. The next file's notice makes up for a dropped one.
        let _ = self.written.try_send(SnapshotWritten { purge_upto });
        Ok(())
    }

    /// The index up to which the log may be purged: at most `covered`, the end of a snapshot file, and early enough to keep the newest
    /// `log_bytes_kept` bytes for lagging peers.
    fn purge_upto(&self, covered: u64) -> Option<u64> {
        let mut kept = 0;
        let log_bytes_kept = self.shared.disk_space.schedule(&self.config).log_bytes_kept;
        for segment in self.log.segments().iter().rev() {
            kept += segment.entry_bytes;
            let Some((first, _)) = segment.indexes else {
                continue;
            };
            if kept >= log_bytes_kept {
                return first.checked_sub(1).map(|upto| upto.min(covered));
            }
        }
        None
    }
}

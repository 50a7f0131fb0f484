//! The segmented log, which is both the message store and the Raft log.
//!
//! A [`Log`] is a cheap handle: it changes the visible state at once and queues the change for the single [`LogWriter`]. That combines
//! the queued changes into one write and one sync, and then acknowledges them. Entries are readable as soon as they are appended, from a
//! bounded cache or from the segments. A failed write or sync stops the log permanently: nothing after it is acknowledged.
//!
//! Start reading at [`Log`]. `format` defines the byte layout, `segment` manages the files, `writer` is the only code that writes, and
//! `recovery` validates the log at startup.

mod batch_sizes;
mod bodies;
mod cache;
mod check;
mod counts;
mod footer;
mod format;
mod reader;
mod recovery;
mod rewrite;
mod segment;
mod shared;
mod shortage;
mod state;
mod supply;
mod writer;

use std::io;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::Disk;
use crate::error::StorageError;
use crate::header::Identity;
use crate::vote::VOTE_BYTES_MAX;
pub use bodies::{AdoptedBodies, BodySegmentInfo, BodyWriter, Holder, Holders};
pub use counts::LogCounts;
pub use reader::{Located, Stretch};
pub use recovery::{CutTail, Recovery};
use shared::{Closer, Shared};
pub use shortage::LogShortage;
use state::Op;
pub use writer::LogWriter;

/// Called once when an operation is durable, or failed. Runs on the writer's thread: it must be short and never block.
pub type Done = Box<dyn FnOnce(io::Result<()>) + Send>;

/// One log entry; the payload is opaque here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Raft group, 0 for now.
    pub group: u32,
    /// Raft term.
    pub term: u64,
    /// Raft log index.
    pub index: u64,
    /// The entry's bytes; the cache holds these very bytes, not a copy.
    pub payload: Bytes,
}

/// Index and term of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    /// Raft log index.
    pub index: u64,
    /// Raft term.
    pub term: u64,
}

/// The state of the log as callers see it, including appended entries that are not durable yet.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LogState {
    /// First index that can be read; one past `last` when the log is empty.
    pub first_index: u64,
    /// Newest entry that was purged.
    pub purged: Option<LogPosition>,
    /// Newest entry, or `purged` when there is none.
    pub last: Option<LogPosition>,
    /// What was last given to [`Log::save_committed`]; after a start never beyond `last`.
    pub committed: Option<u64>,
    /// Newest entry that is on disk.
    pub durable_index: Option<u64>,
    /// The vote.
    pub vote: Option<Bytes>,
}

/// One segment on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentInfo {
    /// Number of the segment, growing, never used twice.
    pub epoch: u64,
    /// The indexes of the segment's first and last entry; `None` if it is empty.
    pub indexes: Option<(u64, u64)>,
    /// Size of the file.
    pub bytes: u64,
    /// The total bytes of the segment's entries.
    pub entry_bytes: u64,
    /// Whether the segment is complete, and gets no more writes.
    pub sealed: bool,
}

/// The settings of a log.
#[derive(Debug, Clone)]
pub struct LogConfig {
    /// The cluster; in every file's header.
    pub cluster_id: u128,
    /// The node; in every file's header.
    pub node_id: u64,
    /// Size of a segment file, `64 MiB`. At least 8 KiB, at most 1 GiB, rounded up to sectors.
    pub segment_bytes: u64,
    /// The size of the cache for the newest entries, `64 MiB` by default. Entries that are not durable yet stay cached even beyond this limit.
    pub cache_bytes: usize,
    /// The maximum bytes of one write and sync, `8 MiB`.
    pub drain_bytes_max: usize,
    /// Maximum unused segment files that are kept for reuse, `16` by default. A replica frees about 1 GiB at once, and each file that is
    /// not kept must later be written in full again. Measured write amplification per node: 1.8 with `4`, and 1.2 with `16`,
    /// which also uses a third less CPU.
    pub spare_segments_max: usize,
}

impl LogConfig {
    /// Production's settings.
    pub fn new(cluster_id: u128, node_id: u64) -> Self {
        Self {
            cluster_id,
            node_id,
            segment_bytes: 64 << 20,
            cache_bytes: 64 << 20,
            drain_bytes_max: 8 << 20,
            spare_segments_max: 16,
        }
    }

    /// Largest payload of one record.
    pub fn payload_bytes_max(&self) -> usize {
        writer::payload_bytes_max(self.segment_bytes)
    }

    /// The cluster and node that own the log's files.
    pub fn owner(&self) -> Identity {
        Identity {
            cluster_id: self.cluster_id,
            node_id: self.node_id,
        }
    }
}

/// A handle to the log. When the last one is dropped, the writer ends as after [`Log::close`].
#[derive(Clone)]
pub struct Log {
    owner: Identity,
    segment_bytes: u64,
    shared: Arc<Shared>,
    _closer: Arc<Closer>,
}

impl Log {
    /// Opens the log of a folder, or makes an empty one. The caller holds the folder (see [`crate::identity::open`]) and lets the
    /// writer run on a thread of its own.
    ///
    /// # Errors
    /// `DataLoss` where bytes that were durable are damaged or gone.
    pub fn open(
        disk: Arc<dyn Disk>,
        mut config: LogConfig,
    ) -> Result<(Self, LogWriter, Recovery), StorageError> {
        config.segment_bytes = format::align_up(config.segment_bytes.clamp(8 << 10, 1 << 30));
        let recovered = recovery::recover(&disk, &config)?;
        let (owner, segment_bytes) = (config.owner(), config.segment_bytes);
        let shared = Shared::new(disk, &config, recovered.state, recovered.spares);
        let writer = LogWriter::new(config, shared.clone(), recovered.writer);
        let log = Self {
            owner,
            segment_bytes,
            _closer: Arc::new(Closer(shared.clone())),
            shared,
        };
        Ok((log, writer, recovered.report))
    }

    /// Appends entries. They can be read when this returns; `done` is called when they are on disk.
    ///
    /// The first new index must follow the log's last index, and no payload may exceed [`LogConfig::payload_bytes_max`]. Otherwise `done`
    /// gets `InvalidInput` and nothing is appended.
    pub fn append(&self, records: Vec<Record>, done: Done) {
        if let Err((error, done)) = self.shared.append(records, done) {
            done(Err(error));
        }
    }

    /// Removes what follows `last_kept`; `None` removes everything that is not purged.
    pub fn truncate_after(&self, last_kept: Option<u64>, done: Done) {
        self.submit(|state| state.truncate_after(last_kept), done);
    }

    /// Marks all entries up to `upto_index` as no longer needed by Raft. Bodies stay readable with [`Log::read_body`] until their
    /// segment is recycled. If the log has no entry with this index and term, as may happen after installing a snapshot, the log is
    /// emptied, bodies included, and continues after `upto_index`.
    pub fn purge(&self, upto_index: u64, term: u64, done: Done) {
        self.purge_keeping(upto_index, term, None, done);
    }

    /// As [`Log::purge`], but a log that is emptied keeps the bodies up to `last_kept` readable. Those entries must be committed and durable.
    pub fn purge_keeping(&self, upto_index: u64, term: u64, last_kept: Option<u64>, done: Done) {
        let upto = LogPosition {
            index: upto_index,
            term,
        };
        self.submit(|state| state.purge(upto, last_kept), done);
    }

    /// Saves the vote, 256 bytes at most.
    pub fn save_vote(&self, vote: Bytes, done: Done) {
        if vote.len() > VOTE_BYTES_MAX {
            return done(Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "a vote has at most 256 bytes",
            )));
        }
        self.submit(
            |state| {
                state.vote = Some(vote.clone());
                Some(Op::Vote(vote))
            },
            done,
        );
    }

    /// Records the committed index. It is written with the next batch, and causes no sync of its own.
    pub fn save_committed(&self, index: u64) {
        let mut state = self.shared.lock();
        state.committed = state.committed.max(Some(index));
    }

    /// What the log holds.
    pub fn state(&self) -> LogState {
        self.shared.lock().view()
    }

    /// One entry; `None` where the log does not hold it (purged, truncated or not yet appended).
    ///
    /// # Errors
    /// `DataLoss` when the bytes on disk fail their check.
    pub fn read(&self, index: u64) -> Result<Option<Record>, StorageError> {
        Ok(self.read_range(index..index.saturating_add(1), 0)?.pop())
    }

    /// The term of an entry in the log, or of the newest purged entry. Does no disk I/O.
    pub fn term_of(&self, index: u64) -> Option<u64> {
        self.shared.lock().term_of(index)
    }

    /// Consecutive entries from `range.start` on: as many as fit `max_bytes` of payload, but at least one if the log holds it.
    ///
    /// # Errors
    /// `DataLoss` when bytes on disk fail their check.
    pub fn read_range(
        &self,
        range: Range<u64>,
        max_bytes: usize,
    ) -> Result<Vec<Record>, StorageError> {
        reader::read_range(&self.shared, range, max_bytes)
    }

    /// Returns the first entries of `range`, up to `max_bytes`, if they are in memory. Otherwise returns their location on disk, which
    /// covers at most 1 MiB. Does no I/O.
    ///
    /// # Errors
    /// `NoSuchEntry` if an entry should be in the log, but no segment has it.
    pub fn locate_range(
        &self,
        range: Range<u64>,
        max_bytes: usize,
    ) -> Result<Located, StorageError> {
        reader::locate_range(&self.shared.lock(), range, max_bytes)
    }

    /// Longest payload that a segment has space for.
    pub fn payload_bytes_max(&self) -> usize {
        self.shared.payload_bytes_max
    }

    /// Reads an entry's payload from its log segment, or else from a body segment. Purged entries stay readable until recycled.
    ///
    /// # Errors
    /// `NoSuchEntry` if no segment holds the payload; `DataLoss` if its bytes fail their check.
    pub fn read_body(&self, index: u64) -> Result<Bytes, StorageError> {
        reader::read_body(&self.shared, index)
    }

    /// The payload of an entry, if it is in memory. Never waits for the disk.
    pub fn cached_body(&self, index: u64) -> Option<Bytes> {
        Some(self.shared.lock().cache.get(index)?.payload.clone())
    }

    /// Locates the first payload of `range` on disk, plus up to 1,024 following ones in the same file that fit into one read of `bytes_max`.
    /// Returns `None` if the range has no payload, or the first one is in memory. Never waits for the disk.
    pub fn locate_bodies(&self, range: RangeInclusive<u64>, bytes_max: usize) -> Option<Stretch> {
        Stretch::of_bodies(&self.shared.lock(), range, bytes_max)
    }

    /// Reads the stored payloads in `range`, purged or not, from log and body segments, in index order. Returns as many as fit into
    /// `max_bytes`, but at least one if any exists. Each payload is the same as [`Log::read_body`] returns.
    ///
    /// # Errors
    /// `DataLoss` when bytes on disk fail their check.
    pub fn read_bodies(
        &self,
        range: RangeInclusive<u64>,
        max_bytes: usize,
    ) -> Result<Vec<(u64, Bytes)>, StorageError> {
        bodies::read_bodies(&self.shared, range, max_bytes)
    }

    /// Creates a writer for body segments. Their payloads survive every purge, and are read when the log no longer holds the entry.
    ///
    /// # Errors
    /// `Stopped` when the log has stopped.
    pub fn body_writer(&self) -> Result<BodyWriter, StorageError> {
        match self.failed() {
            Some(reason) => Err(StorageError::Stopped { reason }),
            None => {
                let shared = self.shared.clone();
                Ok(BodyWriter::new(shared, self.owner, self.segment_bytes))
            }
        }
    }

    /// Starts to write the bodies that follow entry `last_kept` in the snapshot that ends at entry `last_index`. Resumes an earlier,
    /// interrupted transfer that began at the same entry, or shortly before it.
    ///
    /// # Errors
    /// `Stopped` when the log has stopped.
    pub fn snapshot_body_writer(
        &self,
        last_index: u64,
        last_kept: Option<u64>,
    ) -> Result<BodyWriter, StorageError> {
        Ok(self.body_writer()?.for_snapshot(last_index, last_kept))
    }

    /// Removes the parts of an interrupted snapshot transfer if the state, now at entry `applied`, has caught up by itself.
    ///
    /// # Errors
    /// `Io`: a start removes the rest.
    pub fn discard_snapshot_parts(&self, applied: u64) -> Result<(), StorageError> {
        bodies::discard_parts(&self.shared, applied)
    }

    /// Takes over the body segments of the snapshot that ends at entry `last_index`. They become readable with
    /// [`AdoptedBodies::show`], which the caller calls when it installs the snapshot's state.
    ///
    /// # Errors
    /// `Io`, or `DataLoss` where one is damaged: the snapshot must not be installed then.
    pub fn adopt_bodies(&self, last_index: u64) -> Result<AdoptedBodies, StorageError> {
        bodies::adopt(&self.shared, self.owner, last_index)
    }

    /// Last entry of the snapshot whose body segments wait for its install.
    pub fn bodies_wait_for(&self) -> Option<u64> {
        let newest = self.shared.lock().incoming.last().copied();
        newest.map(|incoming| incoming.snapshot)
    }

    /// Removes the body segments of a snapshot that was fetched but not installed.
    ///
    /// # Errors
    /// `Io`; some of the segments then remain.
    pub fn discard_bodies(&self) -> Result<(), StorageError> {
        bodies::discard(&self.shared)
    }

    /// The body segments on disk, oldest first.
    pub fn body_segments(&self) -> Vec<BodySegmentInfo> {
        self.shared.lock().bodies.info()
    }

    /// Which file holds which entry's payload now.
    pub fn holders(&self) -> Holders {
        Holders::of(&self.shared)
    }

    /// Removes body segments whose entries the caller no longer needs, or has stored durably elsewhere. Returns how many were removed.
    ///
    /// # Errors
    /// `Io`; some of the segments may then reappear at the next startup.
    pub fn remove_body_segments(&self, ids: &[u64]) -> Result<usize, StorageError> {
        self.shared.remove_bodies(ids)
    }

    /// Frees the durably purged segments for which `is_live(first_index, last_index)` is false. Returns how many.
    ///
    /// # Errors
    /// `Io`; the log is stopped then.
    pub fn recycle(&self, is_live: impl FnMut(u64, u64) -> bool) -> Result<usize, StorageError> {
        self.shared.recycle(is_live)
    }

    /// The segments on disk, oldest first.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        self.shared.lock().segments()
    }

    /// Fully verifies one of the segments whose footer alone was read at startup. Returns `false` if none is left.
    /// Call this periodically after startup, until it returns `false`.
    ///
    /// # Errors
    /// `DataLoss` if the segment is damaged, which stops the log; `Io` if it cannot be read, in which case the next call retries it.
    pub fn check_next_segment(&self) -> Result<bool, StorageError> {
        check::next_segment(&self.shared)
    }

    /// Unused segment files that are kept for later.
    pub fn spare_segments(&self) -> usize {
        self.shared.spares.count()
    }

    /// Raises the folder's format version, so that older software refuses to open it. Call this before storing data in the new format.
    /// Blocks until the change is durable. A format lower than the current one changes nothing.
    ///
    /// # Errors
    /// `Io`; the caller must then not store data in the new format.
    pub fn raise_format(&self, format: u32) -> Result<(), StorageError> {
        self.shared.raise_format(format)
    }

    /// What was written since the start, and how long the syncs took.
    pub fn counts(&self) -> &LogCounts {
        &self.shared.counts
    }

    /// The total size of the unused segment files. This space is available for new entries even when the disk is full.
    pub fn spare_bytes(&self) -> u64 {
        self.spare_segments() as u64 * self.segment_bytes
    }

    /// The free space on the log's disk at this moment, if known. Blocks.
    pub fn free_bytes(&self) -> Option<u64> {
        self.shared.disk.free_bytes().ok().flatten()
    }

    /// Whether the log is short of disk space or file descriptors.
    pub fn shortage(&self) -> LogShortage {
        self.shared.shortage.lock().clone()
    }

    /// Why the log stopped, if it did.
    pub fn failed(&self) -> Option<String> {
        self.shared.lock().failed()
    }

    /// Sets a hook that is called once when the log fails, or immediately if it already has. The log's owner must then stop the node.
    pub fn on_failure(&self, hook: Box<dyn FnOnce(&io::Error) + Send>) {
        self.shared.on_failure(hook);
    }

    /// Sets a hook that is called when work is queued for the writer. A simulator uses it to schedule [`LogWriter::run_once`].
    pub fn on_work(&self, hook: Box<dyn Fn() + Send + Sync>) {
        self.shared.lock().work_hook = Some(Arc::from(hook));
    }

    /// Whether something waits for the writer.
    pub fn has_work(&self) -> bool {
        self.shared.lock().has_work()
    }

    /// Payload bytes that were appended and are not on disk yet.
    pub fn queued_bytes(&self) -> usize {
        self.shared.lock().queued_bytes
    }

    /// Payload bytes in the cache, including entries that are not durable yet.
    pub fn cached_bytes(&self) -> usize {
        self.shared.lock().cache.bytes()
    }

    /// Tells the writer to write all queued operations and a marker, and then to end. Later operations fail.
    pub fn close(&self) {
        self.shared.close();
    }

    fn submit(&self, change: impl FnOnce(&mut state::State) -> Option<Op>, done: Done) {
        if let Err((error, done)) = self.shared.submit(self.shared.lock(), change, done) {
            done(Err(error));
        }
    }
}

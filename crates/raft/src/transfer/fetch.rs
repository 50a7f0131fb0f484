//! Fetches a snapshot from a peer. Each piece is checked, and then the whole file. The bodies become durable before the file
//! that needs them.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ticketrail_core::NodeId;
use ticketrail_core::archive::{ArchiveId, ArchiveMode, ArchiveRow};
use ticketrail_proto::peer::{self, read_snapshot_request::Place, read_snapshot_response};
use ticketrail_storage::log::BodyWriter;
use ticketrail_storage::{Log, StorageError};

use super::own_bodies::{self, Own};
use super::remote::Opened;
use super::space::{self, Need};
use super::throttle::Throttle;
use super::{Progress, TransferCounts};
use crate::runtime::Runtime;
use crate::snapshot::files::{Incoming, SnapshotFiles, StoredSnapshot};
use crate::snapshot::hold::Holds;
use crate::wire::codec;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{Transport, TransportError};

/// Why a snapshot fetch failed. The next fetch can reuse the message bodies that were already received.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    /// The peer does not answer.
    #[error(transparent)]
    Unreachable(#[from] TransportError),
    /// The peer has no such snapshot, or not any more.
    #[error("node {from} refused: {reason}: {message}")]
    Refused {
        from: NodeId,
        reason: String,
        message: String,
    },
    /// The cluster's state machine has a version that this program does not know.
    #[error("node {from} refused: {message}")]
    TooNew { from: NodeId, message: String },
    /// The peer sent invalid data.
    #[error("node {from} sent a broken snapshot: {what}")]
    Broken { from: NodeId, what: String },
    /// An I/O error on this node's disk.
    #[error("the snapshot cannot be written: {0}")]
    Disk(#[from] io::Error),
    /// A storage error on this node's disk.
    #[error("the snapshot cannot be written: {0}")]
    Storage(#[from] StorageError),
    /// The snapshot does not fit this node's disk.
    #[error("{}", space::shortage_text(*.missing_bytes))]
    NoSpace { need: Need, missing_bytes: u64 },
    /// The snapshot arrived, but Raft did not take it.
    #[error("{0}")]
    NotInstalled(String),
    /// This node stops.
    #[error("this node is stopping")]
    Stopped,
}

impl FetchError {
    /// Whether this node's disk is the cause, so that another peer would not help.
    pub(super) fn is_of_this_disk(&self) -> bool {
        matches!(
            self,
            Self::Disk(_) | Self::Storage(_) | Self::NoSpace { .. }
        )
    }
}

/// What a fetch needs of its node; it does not need a running Raft.
#[derive(Clone)]
pub(crate) struct Fetcher {
    pub(crate) peer_header: PeerHeader,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) log: Log,
    pub(crate) snapshot_files: Arc<SnapshotFiles>,
    pub(crate) holds: Arc<Holds>,
    pub(crate) counts: Arc<TransferCounts>,
    pub(crate) progress: Arc<Progress>,
    pub(crate) stop: Arc<AtomicBool>,
    /// The free disk space below which publishes are refused.
    pub(crate) free_bytes_min: Arc<AtomicU64>,
    /// Whether the latest offer said that the leader commits nothing.
    pub(crate) is_leader_stalled: Arc<AtomicBool>,
    /// Bytes per second at most.
    pub(crate) rate: u64,
}

impl Fetcher {
    /// Whether everything up to an applied entry is durable here. Apply can run ahead of the disk, and the leader treats this
    /// node's answer as a promise of durability.
    pub(crate) fn keeps(&self, index: u64) -> bool {
        let in_log = self.log.state().durable_index;
        // A snapshot file that is not installed yet does not count, because it may still be discarded.
        let waits = self.log.bodies_wait_for();
        let in_file = self.snapshot_files.newest_index();
        let in_file = in_file.filter(|last| waits != Some(*last));
        in_log.max(in_file) >= Some(index)
    }

    /// Fetches a snapshot that ends at `last_index_min` or later. On success, the message bodies and the snapshot file are verified and
    /// on this node's disk, and the file is the newest in its folder. The bodies are not used until the snapshot is installed.
    /// The caller must either install or discard the snapshot.
    ///
    /// The bodies up to entry `last_kept` are left out if this node has them. That entry must be applied and durable.
    pub(crate) async fn fetch<R: Runtime>(
        &self,
        from: NodeId,
        last_index_min: u64,
        last_kept: Option<u64>,
    ) -> Result<StoredSnapshot, FetchError> {
        self.discard::<R>(None).await?;
        let opened = self.open::<R>(from, last_index_min, last_kept).await?;
        tracing::info!(%from, index = opened.snapshot.last_log_id.map(|id| id.index), file_bytes = opened.snapshot.file_bytes,
            body_bytes = opened.snapshot.body_bytes, "fetching a snapshot");
        let fetched = self
            .fetch_opened::<R>(&opened, last_index_min, last_kept)
            .await;
        // After a stop the next start cleans up. It may have begun already, if the shutdown could not wait for this task.
        if let Err(error) = &fetched
            && self.check_stop().is_ok()
        {
            self.discard_or_warn::<R>(None).await;
            // The next fetch can reuse what was received, unless the disk has no space for it.
            if error.is_of_this_disk() {
                let log = self.log.clone();
                let discarded = R::blocking(move || log.discard_snapshot_parts(u64::MAX)).await;
                if !matches!(discarded, Ok(Ok(()))) {
                    tracing::warn!("a partly received snapshot could not be removed");
                }
            }
        }
        // Close the snapshot even after a failure, since it pins disk space on the peer. If this call is lost, the peer's idle
        // timeout closes it.
        self.close::<R>(&opened).await;
        fetched
    }

    async fn discard<R: Runtime>(&self, last_index: Option<u64>) -> io::Result<()> {
        let (log, snapshot_files) = (self.log.clone(), self.snapshot_files.clone());
        let discard = move || snapshot_files.discard_fetched(&log, last_index);
        R::blocking(discard).await?
    }

    /// Removes a fetched snapshot; `last_index` is its last entry if the fetch completed. After an error, the next fetch retries
    /// the removal.
    pub(crate) async fn discard_or_warn<R: Runtime>(&self, last_index: Option<u64>) {
        if let Err(error) = self.discard::<R>(last_index).await {
            tracing::warn!(%error, "a partly fetched snapshot could not be removed");
        }
    }

    async fn fetch_opened<R: Runtime>(
        &self,
        opened: &Opened,
        last_index_min: u64,
        last_kept: Option<u64>,
    ) -> Result<StoredSnapshot, FetchError> {
        let expected = Need::of(&opened.snapshot, last_kept, 0);
        self.progress.set_total(expected.bytes());
        self.check_space_for_file::<R>(expected).await?;
        let mut throttle = Throttle::<R>::new(self.rate);
        let incoming = self.fetch_file::<R>(opened, &mut throttle).await?;
        // The file is checked before the bodies are fetched, since they are most of the work.
        let checked = R::blocking({
            let (snapshot_files, from) = (self.snapshot_files.clone(), opened.from);
            let (log, node) = (self.log.clone(), self.peer_header.node_id);
            move || {
                let (checked, state) = incoming.check(&snapshot_files, from.0)?;
                let (offloaded, archive) = (&snapshot_files.offloaded, state.archive());
                // What this node has dropped for an earlier archive is nowhere but on its peers.
                let has_lost = offloaded.has_other_than(archive.map(|it| it.id));
                // Only a voter is told of a fork, and the check cannot find one among archived or paged messages.
                let members = checked.meta().last_membership.membership();
                let is_learner = members.non_write_voter_ids().any(|id| id == node.0);
                let may_miss_fork = is_learner && state.last_archive().is_some();
                let last_kept = last_kept.filter(|_| !has_lost && !may_miss_fork);
                let own = own_bodies::check(&state, &log, last_kept, offloaded.is_marked());
                let archive = state.last_archive().cloned();
                Ok::<_, io::Error>((checked, own, space::freed_by(&state, &log), archive))
            }
        });
        let checked = self.keeping_open::<R, _>(opened, checked).await??;
        let (checked, own, freed_bytes, archive) =
            checked.map_err(|error| opened.broken(error.to_string()))?;
        let last = checked.meta().last_log_id.map(codec::id_to_peer);
        let last_index = match last {
            Some(id) if last == opened.snapshot.last_log_id && id.index >= last_index_min => {
                id.index
            }
            _ => return Err(opened.broken("it does not end where it should".to_owned())),
        };
        let is_usable = self.is_usable::<R>(opened, own, &mut throttle).await?;
        let has_state = last_kept.is_some();
        let last_kept = last_kept.filter(|kept| is_usable && *kept < last_index);
        let left_to = match archive {
            Some(it) => {
                self.left_to::<R>(it, opened.from, last_kept, has_state)
                    .await?
            }
            None => None,
        };
        let need = Need::of(&opened.snapshot, last_kept, freed_bytes);
        let bodies = self
            .fetch_bodies::<R>(opened, last_index, last_kept, need, &mut throttle)
            .await?;
        let (log, snapshot_files) = (self.log.clone(), self.snapshot_files.clone());
        let log_and_file = move || {
            log.raise_format(checked.version())?;
            if let Some(archive) = left_to {
                snapshot_files.offloaded.mark(archive)?;
            }
            bodies.finish_for_snapshot(last_index)?;
            let stored = checked.keep(&snapshot_files, last_kept)?;
            Ok::<_, FetchError>(stored)
        };
        R::blocking(log_and_file).await?
    }

    /// The archive that this node will need after the transfer. A peer leaves out what that has of streams, unless it has reported itself
    /// complete while the archive is being disabled.
    async fn left_to<R: Runtime>(
        &self,
        archive: ArchiveRow,
        from: NodeId,
        last_kept: Option<u64>,
        has_state: bool,
    ) -> Result<Option<ArchiveId>, FetchError> {
        let is_complete = |node| archive.complete_nodes.contains(&node);
        // The parts of an earlier transfer may lack what this one would bring.
        let outdated = match is_complete(from) {
            true => u64::MAX,
            false => archive.mode_index,
        };
        let log = self.log.clone();
        R::blocking(move || log.discard_snapshot_parts(outdated)).await??;
        if is_complete(from) || last_kept.map_or(0, |kept| kept + 1) >= archive.packed_end {
            return Ok(None);
        }
        // A node's report cannot be taken back, and may still be on its way to the log.
        let may_have_reported = has_state || is_complete(self.peer_header.node_id);
        if archive.mode == ArchiveMode::Disabling
            && may_have_reported
            && !self.snapshot_files.offloaded.is_marked()
        {
            return Err(FetchError::NotInstalled(format!(
                "the archive is being disabled, and node {from} has not fetched its messages yet"
            )));
        }
        Ok(Some(archive.id))
    }

    async fn fetch_file<R: Runtime>(
        &self,
        opened: &Opened,
        throttle: &mut Throttle<R>,
    ) -> Result<Incoming, FetchError> {
        let mut incoming = self.snapshot_files.incoming()?;
        loop {
            let offset = incoming.bytes();
            let piece = match self.read::<R>(opened, Place::FileOffset(offset)).await? {
                read_snapshot_response::Result::File(piece) => piece,
                _ => return Err(opened.broken("not a piece of the file".to_owned())),
            };
            if piece.offset != offset || crc32c::crc32c(&piece.data) != piece.crc32c {
                return Err(opened.broken(format!("the piece at {offset} fails its check")));
            }
            if piece.data.is_empty() && !piece.last {
                return Err(opened.broken(format!("nothing at {offset}, and not the end")));
            }
            incoming.push(&piece.data)?;
            self.received::<R>(piece.data.len(), throttle).await?;
            if piece.last {
                return Ok(incoming);
            }
        }
    }

    /// Whether this node's own bodies can stand in for the peer's.
    async fn is_usable<R: Runtime>(
        &self,
        opened: &Opened,
        own: Own,
        throttle: &mut Throttle<R>,
    ) -> Result<bool, FetchError> {
        let reason = match own {
            Own::NotKept => return Ok(false),
            Own::NotNeeded => return Ok(true),
            Own::Complete(newest) => {
                let piece = self.read_bodies::<R>(opened, newest.index()).await?;
                self.received::<R>(bytes_of(&piece), throttle).await?;
                if piece.bodies.first().is_some_and(|body| newest.is_in(body)) {
                    return Ok(true);
                }
                format!("entry {} differs on node {}", newest.index(), opened.from)
            }
            Own::Incomplete(reason) => reason,
        };
        tracing::warn!(
            reason,
            "this node's messages cannot be kept, so all are fetched"
        );
        Ok(false)
    }

    async fn fetch_bodies<R: Runtime>(
        &self,
        opened: &Opened,
        last_index: u64,
        last_kept: Option<u64>,
        mut need: Need,
        throttle: &mut Throttle<R>,
    ) -> Result<BodyWriter, FetchError> {
        let log = self.log.clone();
        let mut writer =
            R::blocking(move || log.snapshot_body_writer(last_index, last_kept)).await??;
        let mut next = writer.last_index().or(last_kept).map_or(0, |last| last + 1);
        self.progress.set_left(need.body_bytes);
        if writer.last_index().is_some() {
            let bytes = writer.bytes();
            tracing::info!(
                from = next,
                bytes,
                "an interrupted snapshot transfer resumes"
            );
            self.progress.add(bytes);
            self.counts.resumed.fetch_add(1, Ordering::Relaxed);
        }
        loop {
            // Checked before each piece, since the peer's figure is an estimate, and others may write to the disk.
            need.body_bytes = need.body_bytes.max(writer.bytes());
            let on_disk = opened.snapshot.file_bytes.saturating_add(writer.bytes());
            self.check_space::<R>(need, on_disk).await?;
            let piece = self.read_bodies::<R>(opened, next).await?;
            if piece.last {
                return Ok(writer);
            }
            next = piece.next_index;
            let bytes = bytes_of(&piece);
            let written = R::blocking(move || {
                for body in &piece.bodies {
                    writer.push(body.index, &body.payload)?;
                }
                Ok::<_, StorageError>(writer)
            });
            writer = written.await??;
            self.received::<R>(bytes, throttle).await?;
        }
    }

    async fn received<R: Runtime>(
        &self,
        bytes: usize,
        throttle: &mut Throttle<R>,
    ) -> Result<(), FetchError> {
        let bytes = bytes as u64;
        self.progress.add(bytes);
        self.counts
            .bytes_received
            .fetch_add(bytes, Ordering::Relaxed);
        self.check_stop()?;
        throttle.wait_for(bytes).await;
        Ok(())
    }

    pub(super) fn check_stop(&self) -> Result<(), FetchError> {
        if self.stop.load(Ordering::Acquire) {
            return Err(FetchError::Stopped);
        }
        Ok(())
    }
}

fn bytes_of(piece: &peer::BodyPiece) -> usize {
    piece.bodies.iter().map(|body| body.payload.len()).sum()
}

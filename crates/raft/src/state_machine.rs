//! openraft's state machine over the applied state, and its snapshots over snapshot files.

use std::future::ready;
use std::io;
use std::marker::PhantomData;
use std::sync::Arc;

use futures::{FutureExt, Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder, Snapshot};
use ticketrail_storage::Log;
use ticketrail_storage::disk::is_shortage;

use crate::runtime::Runtime;
use crate::snapshot::files::{SnapshotFiles, StoredSnapshot, push_all};
use crate::snapshot::hold::Holds;
use crate::state::applied::ReplicaState;
use crate::state::{disk_space, rows};
use crate::types::{CommittedLeaderId, LogId, Membership, SnapshotMeta, StoredMembership, Types};

/// openraft's snapshot data: a handle to a file. It is a pointer because openraft's commands and futures all reserve space for
/// one, and are copied several times per entry.
pub(crate) type SnapshotFile = Arc<StoredSnapshot>;

pub(crate) type FileSnapshot = Snapshot<CommittedLeaderId, Membership, SnapshotFile>;

/// The state machine of one replica.
pub(crate) struct Machine<R> {
    shared: Arc<ReplicaState>,
    snapshot_files: Arc<SnapshotFiles>,
    log: Log,
    holds: Arc<Holds>,
    runtime: PhantomData<fn() -> R>,
}

impl<R> Machine<R> {
    pub(crate) fn new(
        shared: Arc<ReplicaState>,
        snapshot_files: Arc<SnapshotFiles>,
        log: Log,
        holds: Arc<Holds>,
    ) -> Self {
        Self {
            shared,
            snapshot_files,
            log,
            holds,
            runtime: PhantomData,
        }
    }
}

pub(crate) enum Builder {
    /// The newest existing snapshot file. Checkpointing writes these files (see `checkpoint`), so there is nothing to build.
    Ready(Box<StoredSnapshot>),
    /// The state as it was when the builder was made.
    Rows {
        snapshot_files: Arc<SnapshotFiles>,
        meta: Box<SnapshotMeta>,
        version: u32,
        rows: Vec<(Vec<u8>, Vec<u8>)>,
    },
}

impl<R: Runtime> RaftSnapshotBuilder<Types<R>> for Builder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<FileSnapshot, io::Error> {
        let stored = match self {
            Self::Ready(stored) => (**stored).clone(),
            Self::Rows {
                snapshot_files,
                meta,
                version,
                rows,
            } => snapshot_files.write((**meta).clone(), *version, push_all(rows))?,
        };
        Ok(as_snapshot(stored))
    }
}

/// Converts a snapshot file to openraft's type.
pub(crate) fn as_snapshot(stored: StoredSnapshot) -> FileSnapshot {
    Snapshot {
        meta: stored.meta().clone(),
        snapshot: Arc::new(stored),
    }
}

impl<R: Runtime> RaftStateMachine<Types<R>> for Machine<R> {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let applied = self.shared.lock();
        Ok((applied.last, applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<Types<R>>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some(next) = entries.next().await {
            let (entry, responder) = next.inspect_err(|error| {
                self.shared
                    .fail(&format!("a committed entry cannot be read: {error}"));
            })?;
            let apply = || ready(self.shared.apply(entry.clone()));
            let answer = outlast_shortage::<R, _, _>(apply).await?;
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        match self.newest() {
            Some(stored) if !force => Some(Builder::Ready(Box::new(stored))),
            None if !force => None,
            _ => Some(self.build_from_state()),
        }
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.build_from_state()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> Result<(), io::Error> {
        let snapshot_files = self.snapshot_files.clone();
        let (meta, log, file) = (meta.clone(), self.log.clone(), snapshot.clone());
        let read = move || {
            let (state, rows) = file.read()?;
            if !snapshot_files.is_of(&file) {
                snapshot_files.write(meta.clone(), state.version(), push_all(&rows))?;
            }
            let last_index = meta.last_log_id.map_or(0, |id| id.index);
            let bodies = log.adopt_bodies(last_index).map_err(io::Error::other)?;
            Ok::<_, io::Error>((state, rows::as_changes(rows), meta, bodies))
        };
        let read = || R::blocking(read.clone()).map(|read| read?);
        let (state, rows, meta, bodies) = outlast_shortage::<R, _, _>(read).await?;
        // Purge the log in the same step that replaces the state; openraft would do so only later. Uncommitted entries may differ from the
        // snapshot's, so message bodies must not be read from them. Readers of the old state lose their holds on the log.
        let go_on = || {
            self.holds.break_all();
            bodies.show();
            snapshot.purge(&self.log);
        };
        self.shared
            .replace(state, rows, meta.last_log_id, meta.last_membership, go_on);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<FileSnapshot>, io::Error> {
        Ok(self.newest().map(as_snapshot))
    }
}

impl<R> Machine<R> {
    /// The newest snapshot file, except one from a peer that is not installed yet: openraft would treat it as installed.
    fn newest(&self) -> Option<StoredSnapshot> {
        let applied = self.shared.lock().last;
        self.snapshot_files.newest_upto(applied)
    }

    fn build_from_state(&self) -> Builder {
        let applied = self.shared.lock();
        Builder::Rows {
            snapshot_files: self.snapshot_files.clone(),
            meta: Box::new(SnapshotMeta {
                last_log_id: applied.last,
                last_membership: applied.membership.clone(),
            }),
            version: applied.state.version(),
            rows: rows::encode_all(&applied.state),
        }
    }
}

/// Retries during a shortage of disk space or file descriptors, because openraft treats every error as fatal.
async fn outlast_shortage<R: Runtime, T, F: Future<Output = io::Result<T>>>(
    attempt: impl Fn() -> F,
) -> io::Result<T> {
    loop {
        match attempt().await {
            Err(error) if is_shortage(&error) => tracing::warn!(%error, "the state waits"),
            done => return done,
        }
        R::sleep(disk_space::AGAIN_AFTER).await;
    }
}

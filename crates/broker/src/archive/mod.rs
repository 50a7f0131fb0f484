//! The archive: operators' calls, and the work that goes on without them.
//!
//! The leader uploads packs and restore points (`upload`), replaces packs by smaller ones (`rewrite`), and deletes what is no longer needed
//! (`delete`). Each node checks that it can read the bucket, and fetches back what it lacks when the archive is disabled (`follow`). The state
//! machine refuses a step that is out of date, so those of a deposed leader do no harm.

mod calls;
mod delete;
mod follow;
mod pages;
mod rewrite;
mod status;
mod upload;
mod verify;

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::archive::{ArchiveId, ArchiveMode, ArchiveRow};
use ticketrail_core::command::{ArchiveStep, ChangeArchive};
use ticketrail_core::shard::ShardId;
use ticketrail_core::{Command, NodeId};
use ticketrail_raft::{ArchiveError, ArchiveOwner, Objects};
use tokio::time::{Instant, sleep};

pub(crate) use self::follow::follow;
use self::rewrite::Rewrites;
use crate::bucket::{ArchiveWork, BucketAccess};
use crate::log::Log;
use crate::runtime::Entropy;

/// How often the state is looked at, while there is an archive.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The longest pause after a failure. It begins at [`LOOK_EVERY`], and doubles.
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// How often, at the longest, packs are judged and objects are deleted.
const TIDY_EVERY: Duration = Duration::from_secs(60);
/// How long one command may take.
const COMMAND_TIME_MAX: Duration = Duration::from_secs(30);

/// What the work on an archive needs.
#[derive(Clone)]
pub(crate) struct Archive {
    pub(crate) log: Arc<Log>,
    pub(crate) access: Arc<BucketAccess>,
    pub(crate) entropy: Entropy,
    pub(crate) cluster_id: u128,
}

impl Archive {
    fn owner(&self) -> ArchiveOwner {
        let shard = self.log.replica.with_state(|state| {
            let own = state.catalog()?.shard(state.own_shard())?;
            (own.id != ShardId::MAIN).then(|| own.name.clone())
        });
        let cluster_id = self.cluster_id;
        ArchiveOwner { cluster_id, shard }
    }

    fn row(&self) -> Option<ArchiveRow> {
        self.log
            .replica
            .with_state(|state| state.archive().cloned())
    }

    async fn submit(&self, id: ArchiveId, step: ArchiveStep) -> Result<(), ArchiveError> {
        let command = Command::ChangeArchive(Box::new(ChangeArchive { id, step }));
        let submitted = self
            .log
            .submit(&command, Instant::now() + COMMAND_TIME_MAX)
            .await;
        submitted
            .map(drop)
            .map_err(|problem| ArchiveError::Local(problem.message().to_owned()))
    }

    /// Opens the bucket, and checks that it is the one that was enabled. An unmounted share, for one, is not.
    async fn open(&self, row: &ArchiveRow) -> Result<Objects, ArchiveError> {
        let objects = self.access.objects(&row.settings.url)?;
        check_owner(&objects, row.id, self.cluster_id).await?;
        Ok(objects)
    }

    /// Turns the archive off once all members have all bodies.
    async fn end_if_complete(&self, row: &ArchiveRow) {
        let is_complete = |node: &NodeId| row.complete_nodes.contains(node);
        if self.log.replica.status().members.keys().all(is_complete) {
            // After a failure, the next look tries again.
            let _ = self.submit(row.id, ArchiveStep::End(row.mode_index)).await;
        }
    }

    /// The leader's work. One object is uploaded at a time, and each kind of work gets its turn.
    async fn lead(&self) {
        let (mut rewrites, mut delete_at, mut pause) =
            (Rewrites::default(), Instant::now(), LOOK_EVERY);
        loop {
            let row = match self.row() {
                Some(row) if row.mode == ArchiveMode::On => row,
                other => {
                    self.access.forget(|work, _| is_leaders(work));
                    match other {
                        Some(row) => self.end_if_complete(&row).await,
                        None => self.log.hub.wait_for_archive().await,
                    }
                    sleep(LOOK_EVERY).await;
                    continue;
                }
            };
            let turn = self.access.uploading.lock().await;
            let uploaded = self
                .access
                .note(ArchiveWork::Upload, self.upload(&row).await);
            let has_rewritten = uploaded.is_ok() && rewrites.step(self, &row).await;
            if Instant::now() >= delete_at {
                let deleted = self
                    .access
                    .note(ArchiveWork::Delete, self.delete(&row).await);
                delete_at = Instant::now()
                    + if deleted == Ok(true) {
                        Duration::ZERO
                    } else {
                        tidy_every(&row)
                    };
            }
            drop(turn);
            pause = if uploaded.is_ok() {
                LOOK_EVERY
            } else {
                PAUSE_MAX.min(2 * pause)
            };
            if uploaded != Ok(true) && !has_rewritten {
                sleep(pause).await;
            }
        }
    }
}

/// Returns when the replica stops.
pub(crate) async fn work(archive: Archive, page_items: usize) {
    let mut leadership = archive.log.leadership.clone();
    while leadership.wait_for(|it| it.is_leader).await.is_ok() {
        let deposed = async { drop(leadership.wait_for(|it| !it.is_leader).await) };
        tokio::select! {
            biased;
            () = deposed => {}
            () = archive.lead() => {}
            () = archive.page_indexes(page_items) => {}
        }
        archive.access.forget(|work, _| is_leaders(work));
    }
}

fn is_leaders(work: ArchiveWork) -> bool {
    matches!(
        work,
        ArchiveWork::Upload | ArchiveWork::Rewrite | ArchiveWork::Delete
    )
}

fn tidy_every(row: &ArchiveRow) -> Duration {
    TIDY_EVERY.min(Duration::from_millis(row.settings.grace_ms))
}

async fn check_owner(
    objects: &Objects,
    id: ArchiveId,
    cluster_id: u128,
) -> Result<(), ArchiveError> {
    let why = match objects.owner(id).await.map(|it| it.cluster_id) {
        Ok(owner) if owner == cluster_id => return Ok(()),
        Ok(owner) => format!("the folder `{:016x}` belongs to cluster {owner:032x}", id.0),
        Err(ArchiveError::Missing(name)) => format!(
            "this node does not see the object `{name}`: all nodes must reach the same bucket, or have the same share mounted. If the object \
             was deleted, `ticketrail archive verify --repair` writes it again"
        ),
        Err(error) => return Err(error),
    };
    Err(ArchiveError::Bucket(why))
}

//! Enabling and disabling the archive. All of it is for administrators.

use futures::future::BoxFuture;
use ticketrail_core::archive::{ArchiveId, ArchiveMode, ArchiveSettings};
use ticketrail_core::command::{ArchiveStep, ChangeArchive};
use ticketrail_core::shard::ShardId;
use ticketrail_core::version::ARCHIVE;
use ticketrail_core::{Command, NodeId, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_raft::{ArchiveError, ArchiveOwner, Objects};
use tokio::time::{Instant, timeout_at};

use super::{Archive, check_owner};
use crate::broker::{AuthorizedBroker, Broker};
use crate::bucket::problem_of;
use crate::log::route::Urgency;
use crate::runtime::half_way;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// The status adds up all restore points, and the leader lists them every minute.
const POINTS_MAX: u64 = 20_000;

/// Asks all other members whether they can read the folder of an archive at a URL. Returns those that cannot, each with the reason.
type AskMembers<'a> = &'a (dyn Fn(String, u64) -> BoxFuture<'a, Vec<(NodeId, String)>> + Sync);

impl Broker {
    pub(super) fn archive(&self) -> Archive {
        Archive {
            log: self.log().clone(),
            access: self.bucket().clone(),
            entropy: self.entropy().clone(),
            cluster_id: self.cluster().cluster_id,
        }
    }

    /// Checks for another member that this node can read the folder `id` at `url`.
    ///
    /// # Errors
    /// Why it cannot.
    pub async fn check_archive(&self, url: &str, id: u64) -> Result<(), String> {
        let archive = self.archive();
        let check = async {
            check_owner(
                &archive.access.open_anew(url)?,
                ArchiveId(id),
                archive.cluster_id,
            )
            .await
        };
        check.await.map_err(|error| error.to_string())
    }
}

impl AuthorizedBroker {
    /// Enables the archive, or changes its settings.
    ///
    /// # Errors
    /// `ARCHIVE_NOT_READY` if a member cannot use the bucket, or another cluster does; a setting is wrong; no leader in time.
    pub async fn enable_archive(
        &self,
        request: &v1::EnableArchiveRequest,
        ask_members: AskMembers<'_>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        self.caller().require_admin().await?;
        self.log().read_barrier(deadline).await?;
        if self.log().hub.state_version() < ARCHIVE {
            return Err(Problem::being_upgraded("an archive"));
        }
        let (archive, url) = (self.broker().archive(), request.url.trim_end_matches('/'));
        let Some(row) = archive.row() else {
            if url.is_empty() {
                let message = "this cluster has no archive yet: give its URL, s3://BUCKET/PREFIX or file:///PATH";
                return Err(Problem::new(Reason::InvalidField, message));
            }
            let (id, settings) = (
                ArchiveId((archive.entropy)() as u64 | 1),
                settings(request, defaults(url))?,
            );
            let objects = archive
                .access
                .open_anew(url)
                .map_err(|error| Problem::new(Reason::InvalidField, error.to_string()))?;
            let prepared = timeout_at(
                half_way(deadline),
                prepare(&archive, &objects, id, url, ask_members),
            )
            .await;
            let late = || {
                Problem::new(
                    Reason::ArchiveNotReady,
                    "the bucket did not answer in time: check `archive.endpoint` on the nodes",
                )
            };
            if let Err(problem) = prepared.unwrap_or_else(|_| Err(late())) {
                // An owner that stays has no restore point, and is in nobody's way.
                let _ = timeout_at(half_way(deadline), objects.delete_owner(id)).await;
                return Err(problem);
            }
            return self
                .change_archive(id, ArchiveStep::Enable(settings), deadline)
                .await;
        };
        if ![row.settings.url.as_str(), ""].contains(&url) {
            let message = format!(
                "the archive is at `{}`; before you choose another place, run `ticketrail archive disable`",
                row.settings.url
            );
            return Err(Problem::new(Reason::ArchiveNotReady, message));
        }
        self.change_archive(
            row.id,
            ArchiveStep::Enable(settings(request, row.settings)?),
            deadline,
        )
        .await
    }

    /// Begins to turn the archive off. Returns whether that is news.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn disable_archive(&self, deadline: Instant) -> Result<bool, Problem> {
        self.caller().require_admin().await?;
        self.log().read_barrier(deadline).await?;
        let Some(row) = self
            .broker()
            .archive()
            .row()
            .filter(|it| it.mode == ArchiveMode::On)
        else {
            return Ok(false);
        };
        self.change_archive(row.id, ArchiveStep::Disable(()), deadline)
            .await?;
        Ok(true)
    }

    async fn change_archive(
        &self,
        id: ArchiveId,
        step: ArchiveStep,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let act = match &step {
            ArchiveStep::Enable(settings) => {
                self.caller()
                    .act_in_cluster("EnableArchive", "", detail(settings))
            }
            _ => self
                .caller()
                .act_in_cluster("DisableArchive", "", String::new()),
        };
        let command = Command::ChangeArchive(Box::new(ChangeArchive { id, step }));
        self.log()
            .submit_with(Some(&act), &command, &[], Urgency::Now, deadline)
            .await
            .map(drop)
    }
}

/// Checks that no other cluster uses the URL, and that all members can read what this node writes there.
async fn prepare(
    archive: &Archive,
    objects: &Objects,
    id: ArchiveId,
    url: &str,
    ask_members: AskMembers<'_>,
) -> Result<(), Problem> {
    let here = |error: ArchiveError| {
        problem_of(&ArchiveError::Bucket(format!(
            "node {}: {error}",
            archive.log.node()
        )))
    };
    let owner = archive.owner();
    let folders = objects.archives().await.map_err(here)?;
    let main = |state: &State| Some(state.catalog()?.shard(ShardId::MAIN)?.cluster_id);
    let main = archive.log.replica.with_state(main);
    // `main` claims the URL for all shards, also for one whose earlier group has left its folder there.
    let is_beside_main =
        owner.shard.is_some() && folders.iter().any(|(_, it)| Some(it.cluster_id) == main);
    for (other, ArchiveOwner { cluster_id, shard }) in folders {
        if cluster_id != owner.cluster_id
            && shard.is_none()
            && !is_beside_main
            && !objects.points(other).await.map_err(here)?.is_empty()
        {
            let message = format!(
                "cluster {cluster_id:032x} has its archive at `{url}`, in the folder `{:016x}`: choose another prefix, or delete that folder if that \
                 cluster is gone, and no restored one still needs it",
                other.0
            );
            return Err(Problem::new(Reason::ArchiveNotReady, message));
        }
    }
    // The leader will have to delete, too.
    objects.put_owner(id, &owner).await.map_err(here)?;
    objects.delete_owner(id).await.map_err(here)?;
    objects.put_owner(id, &owner).await.map_err(here)?;
    let unable = ask_members(url.to_owned(), id.0).await;
    let lines = Vec::from_iter(
        unable
            .iter()
            .map(|(node, why)| format!("node {node}: {why}")),
    );
    match lines.is_empty() {
        true => Ok(()),
        false => Err(Problem::new(Reason::ArchiveNotReady, lines.join("; "))),
    }
}

fn defaults(url: &str) -> ArchiveSettings {
    ArchiveSettings {
        url: url.to_owned(),
        keep_local_bytes: None,
        point_every_ms: 5 * MINUTE_MS,
        keep_points_ms: DAY_MS,
        grace_ms: HOUR_MS,
    }
}

/// The settings of a request, and for the others those of `before`.
fn settings(
    request: &v1::EnableArchiveRequest,
    before: ArchiveSettings,
) -> Result<ArchiveSettings, Problem> {
    let given = request.settings.unwrap_or_default();
    let ms = |field: &str, given: Option<prost_types::Duration>, before: u64, days_max: u64| {
        let given =
            given.map(|it| std::time::Duration::try_from(it).map_or(0, |it| it.as_millis()));
        let ms = given.map_or(Ok(before), u64::try_from).ok();
        ms.filter(|ms| (1_000..=days_max * DAY_MS).contains(ms))
            .ok_or_else(|| {
                Problem::field_must(format!("settings.{field}"), format!("be 1s to {days_max}d"))
            })
    };
    let settings = ArchiveSettings {
        keep_local_bytes: given.keep_local_bytes.or(before
            .keep_local_bytes
            .filter(|_| !request.keep_half_of_disk)),
        point_every_ms: ms(
            "restore_point_every",
            given.restore_point_every,
            before.point_every_ms,
            7,
        )?,
        keep_points_ms: ms(
            "keep_restore_points",
            given.keep_restore_points,
            before.keep_points_ms,
            3_650,
        )?,
        grace_ms: ms("delete_after", given.delete_after, before.grace_ms, 365)?,
        url: before.url,
    };
    if settings.keep_points_ms / settings.point_every_ms > POINTS_MAX {
        let must = format!(
            "keep at most {POINTS_MAX} restore points: shorten it, or take them less often"
        );
        return Err(Problem::field_must("settings.keep_restore_points", must));
    }
    Ok(settings)
}

fn detail(settings: &ArchiveSettings) -> String {
    let local = settings
        .keep_local_bytes
        .map_or("half of the disk".to_owned(), |bytes| {
            format!("{bytes} bytes")
        });
    format!(
        "{}, keep {local} local, a restore point every {} s, kept for {} s, delete after {} s",
        settings.url,
        settings.point_every_ms / 1_000,
        settings.keep_points_ms / 1_000,
        settings.grace_ms / 1_000
    )
}

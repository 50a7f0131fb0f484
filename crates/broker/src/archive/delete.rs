//! The leader deletes what the log has retired, once its grace is over.
//!
//! A pack also waits for the restore points that name it, and for the claims of restored clusters. Points are deleted before the claims are
//! read, which `raft/src/backup/from_archive.rs` relies on. Nothing is deleted outside this cluster's folder, except its own claims.

use std::collections::BTreeSet;

use ticketrail_core::State;
use ticketrail_core::archive::{ArchiveId, ArchiveRow, ObjectKey, ObjectKind, RetiredRow};
use ticketrail_core::command::{ArchiveStep, ForgetObjects};
use ticketrail_core::limits::ARCHIVE_OBJECTS_PER_COMMAND_MAX;
use ticketrail_raft::{ArchiveError, Objects, PointName};
use tokio::task::yield_now;

use super::Archive;

/// How many objects of each kind are deleted before uploads get their turn again.
const DELETIONS_PER_STEP: usize = 64;

type Retired = Vec<(ObjectKey, RetiredRow)>;

impl Archive {
    /// Returns whether more is due.
    pub(super) async fn delete(&self, row: &ArchiveRow) -> Result<bool, ArchiveError> {
        let now = self.log.wall_now();
        let expired = |state: &State| {
            let points = state.points_from(0);
            let old = points
                .take_while(|(_, it)| it.taken_at.plus_ms(row.settings.keep_points_ms) <= now);
            old.filter(|(index, _)| state.points_from(index + 1).next().is_some())
                .last()
        };
        if let Some((last, _)) = self.log.replica.with_state(expired) {
            self.submit(row.id, ArchiveStep::ExpirePoints(last + 1))
                .await?;
        }
        let objects = self.open(row).await?;
        self.check_alone(&objects, row).await?;
        let is_due = |it: &RetiredRow, kind| {
            it.kind == kind && it.since.plus_ms(row.settings.grace_ms) <= now
        };

        let mut points = self.retired().await;
        points.retain(|(_, it)| is_due(it, ObjectKind::Point));
        points.truncate(DELETIONS_PER_STEP);
        for &(key, RetiredRow { since, archive, .. }) in &points {
            objects
                .delete_point(PointName {
                    taken_at: since,
                    archive,
                    key,
                })
                .await?;
        }
        self.forget(row, &points).await?;

        let mut packs = self.unnamed_packs().await;
        packs.retain(|(_, it)| is_due(it, ObjectKind::Pack));
        if !packs.is_empty() {
            let claimed = claimed(&objects, row.id).await?;
            packs.retain(|(key, _)| !claimed.contains(key));
        }
        packs.truncate(DELETIONS_PER_STEP);
        for (key, _) in packs.iter().filter(|(_, it)| it.archive == row.id) {
            objects.delete_pack(row.id, *key).await?;
        }
        self.forget(row, &packs).await?;
        self.release_claims(&objects, row).await?;
        Ok(points.len().max(packs.len()) == DELETIONS_PER_STEP)
    }

    /// Fails if the folder has a restore point that the log does not know. A cluster that runs on copies of this one's disks shares its packs.
    async fn check_alone(&self, objects: &Objects, row: &ArchiveRow) -> Result<(), ArchiveError> {
        let listed = objects.points(row.id).await?;
        let unknown = self.log.replica.with_state(|state| {
            let mut known = BTreeSet::from_iter(state.points_from(0).map(|(_, it)| it.key));
            known.extend(state.archive().and_then(|it| it.upload).map(|it| it.key));
            let is_retired = |key| {
                state
                    .retired_from(key)
                    .next()
                    .is_some_and(|(next, _)| next == key)
            };
            listed
                .into_iter()
                .rfind(|it| !known.contains(&it.key) && !is_retired(it.key))
        });
        unknown.map_or(Ok(()), |point| {
            Err(ArchiveError::Local(format!(
                "this cluster did not write the restore point `{}`, so it deletes nothing. If a cluster runs on copies of these disks, disable its \
                 archive. Then delete the restore points that it wrote",
                point.manifest()
            )))
        })
    }

    /// The retired packs that no restore point names. One that is being uploaded, or whose deletion is not known, may name any later one.
    async fn unnamed_packs(&self) -> Retired {
        // Any point that begins later has a state from `seen_index` on.
        let (seen_index, pending, points) = self.log.replica.with_state(|state| {
            let pending = state
                .archive()
                .and_then(|it| it.upload)
                .filter(|it| it.kind == ObjectKind::Point);
            (
                state.applied_index(),
                pending,
                BTreeSet::from_iter(state.points_from(0).map(|(index, _)| index)),
            )
        });
        let mut retired = self.retired().await;
        let uncertain = retired
            .iter()
            .filter(|(_, it)| it.kind == ObjectKind::Point);
        let uncertain = uncertain
            .map(|(_, it)| it.added_index)
            .chain(pending.map(|it| it.began_index));
        let certain_upto = uncertain.fold(seen_index, u64::min);
        retired.retain(|(_, it)| {
            it.retired_index <= certain_upto
                && points
                    .range(it.added_index..it.retired_index)
                    .next()
                    .is_none()
        });
        retired
    }

    async fn retired(&self) -> Retired {
        let (mut all, mut next) = (Retired::new(), Some(0));
        while let Some(key) = next {
            let read = |it: &State| {
                Vec::from_iter(
                    it.retired_from(ObjectKey(key))
                        .take(ARCHIVE_OBJECTS_PER_COMMAND_MAX),
                )
            };
            let page = self.log.replica.with_state(read);
            next = page.last().and_then(|(last, _)| last.0.checked_add(1));
            all.extend(page);
            yield_now().await;
        }
        all
    }

    async fn forget(&self, row: &ArchiveRow, deleted: &Retired) -> Result<(), ArchiveError> {
        let keys = Vec::from_iter(deleted.iter().map(|(key, _)| *key));
        match keys.is_empty() {
            true => Ok(()),
            false => {
                self.submit(row.id, ArchiveStep::Forget(ForgetObjects { keys }))
                    .await
            }
        }
    }

    /// Deletes this cluster's claims in the archives of which neither its state nor its restore points need a pack.
    async fn release_claims(
        &self,
        objects: &Objects,
        row: &ArchiveRow,
    ) -> Result<(), ArchiveError> {
        for other in &row.claims {
            let is_needed = self.log.replica.with_state(|state| {
                state.packs_from(0).any(|(_, it)| it.archive == *other)
                    || state
                        .retired_from(ObjectKey(0))
                        .any(|(_, it)| it.archive == *other)
            });
            if !is_needed {
                objects.delete_claim(*other, row.id).await?;
                self.submit(row.id, ArchiveStep::ReleaseClaim(*other))
                    .await?;
            }
        }
        Ok(())
    }
}

/// The packs that restored clusters need. It fails if a claim goes meanwhile, since a cluster that was restored from its owner may have come.
async fn claimed(objects: &Objects, id: ArchiveId) -> Result<BTreeSet<ObjectKey>, ArchiveError> {
    let mut keys = BTreeSet::new();
    for claimant in objects.claimants(id).await? {
        keys.extend(objects.claim(id, claimant).await?);
    }
    Ok(keys)
}

//! From a restore point to the data folder of a new cluster's first member.
//!
//! The point is downloaded as an ordinary backup, with the bodies of work queues from its packs. Those of streams stay in the bucket. The new
//! cluster *claims* the packs, so that the old one does not delete them until they are copied. The old cluster deletes a point before it reads
//! the claims and deletes its packs. So a point that still exists after the claim was written has all its packs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use ticketrail_core::archive::{ArchiveId, ObjectKey, PackRow};
use ticketrail_core::{Overdue, State};
use ticketrail_storage::BackupWriter;
use tokio::runtime::Handle;

use super::contents::read_state;
use super::restore::{DOWNLOAD, Inherited, begin, finish, take_over, write};
use super::{BackupContents, Expired, FirstMember, RestoreError, while_doing};
use crate::bucket::point::Manifest;
use crate::bucket::{ArchiveError, Objects, PointName, pack};

/// What to restore, and how.
pub struct PointRestore<'a> {
    /// The bucket.
    pub objects: &'a Objects,
    /// The restore point.
    pub point: PointName,
    /// The archive of the new cluster. Without one, all bodies are downloaded, and nothing is written to the bucket.
    pub inherited: Option<Inherited>,
    /// Is told how far the download is. The restore ends if it returns false.
    pub progress: &'a (dyn Fn(Download) -> bool + Sync),
}

/// The progress of a restore.
#[derive(Clone, Copy, Debug, Default)]
pub struct Download {
    /// Bytes of the objects that are done.
    pub done: u64,
    /// Bytes of all objects that are known to be needed.
    pub total: u64,
}

/// Makes the data folder `root` from a restore point. Blocks, so call it on a blocking thread of a tokio runtime.
///
/// # Errors
/// [`RestoreError`]. After a failure what was written is removed, also from the bucket.
pub fn restore_point(
    restore: &PointRestore<'_>,
    root: &Path,
    first_member: &FirstMember,
    expired: Expired,
) -> Result<(BackupContents, Overdue), RestoreError> {
    let manifest = wait(restore.objects.manifest(restore.point))?;
    begin(root)?;
    let (folder, mut claimed) = (root.join(DOWNLOAD), Vec::new());
    let restored = restore
        .download(&manifest, &folder, &mut claimed)
        .and_then(|()| {
            let (opened, overdue) =
                take_over(&folder, first_member, expired, restore.inherited.as_ref())?;
            if let Some(own) = &restore.inherited {
                let owner = crate::bucket::ArchiveOwner {
                    cluster_id: first_member.cluster_id,
                    shard: first_member.shard.clone(),
                };
                wait(restore.objects.put_owner(own.id, &owner))?;
            }
            write(root, &opened, first_member)?;
            fs::remove_dir_all(&folder).map_err(while_doing("removing the download"))?;
            Ok((opened.contents, overdue))
        });
    if let (Err(_), Some(own)) = (&restored, &restore.inherited) {
        // A claim that stays shows in the old cluster's status. Report the first error.
        for archive in claimed {
            let _ = wait(restore.objects.delete_claim(archive, own.id));
        }
        let _ = wait(restore.objects.delete_owner(own.id));
    }
    finish(root, restored)
}

impl PointRestore<'_> {
    fn download(
        &self,
        manifest: &Manifest,
        folder: &Path,
        claimed: &mut Vec<ArchiveId>,
    ) -> Result<(), RestoreError> {
        let (objects, has_streams) = (self.objects, self.inherited.is_none());
        let mut writer = BackupWriter::create_in(folder, manifest.owner, manifest.last)?;
        let mut progress = Download {
            done: 0,
            total: manifest.bytes(),
        };
        for (number, part) in manifest.state.iter().enumerate() {
            writer.push_state(&wait(objects.part(manifest, number))?)?;
            self.advance(&mut progress, part.bytes)?;
        }
        let state = read_state(&writer.state()?)?;
        if let Some(own) = &self.inherited {
            self.claim(&state, own.id, claimed)?;
        }
        let streams_from = if has_streams { 0 } else { u64::MAX };
        let is_needed = |(first, pack): &(u64, PackRow)| {
            state.body_is_local(*first, pack.end - 1, streams_from)
        };
        let packs = Vec::from_iter(state.packs_from(0).filter(is_needed).map(|(_, pack)| pack));
        drop(state);
        progress.total += packs.iter().map(|pack| pack.object.bytes).sum::<u64>();
        for pack in packs {
            for entry in wait(objects.read_pack(&pack, has_streams))?.joined() {
                let (index, payload) =
                    entry.map_err(|error| RestoreError::Broken(error.to_string()))?;
                writer.push_body(index, &payload)?;
            }
            self.advance(&mut progress, pack.object.bytes)?;
        }
        for (nth, part) in manifest.bodies.iter().enumerate() {
            for (index, payload) in wait(objects.part_bodies(manifest, nth))? {
                writer.push_body(index, &payload)?;
            }
            self.advance(&mut progress, part.bytes)?;
        }
        writer.finish(self.point.taken_at.0)?;
        Ok(())
    }

    fn advance(&self, progress: &mut Download, bytes: u64) -> Result<(), RestoreError> {
        progress.done += bytes;
        (self.progress)(*progress)
            .then_some(())
            .ok_or(RestoreError::Stopped)
    }

    /// Claims the packs of `state`, and then checks that they exist.
    fn claim(
        &self,
        state: &State,
        own: ArchiveId,
        claimed: &mut Vec<ArchiveId>,
    ) -> Result<(), RestoreError> {
        let mut keys: BTreeMap<ArchiveId, Vec<ObjectKey>> = BTreeMap::new();
        for (_, pack) in state.packs_from(0) {
            keys.entry(pack.archive).or_default().push(pack.object.key);
        }
        for (archive, keys) in &keys {
            claimed.push(*archive);
            let put = wait(self.objects.put_claim(*archive, own, keys));
            put.map_err(RestoreError::Claim)?;
        }
        wait(self.objects.manifest(self.point))?;
        for (archive, keys) in keys {
            let listed = BTreeSet::from_iter(wait(self.objects.pack_keys(archive))?);
            if let Some(key) = keys.into_iter().find(|key| !listed.contains(key)) {
                return Err(ArchiveError::Missing(pack::name(archive, key)).into());
            }
        }
        Ok(())
    }
}

fn wait<T>(request: impl Future<Output = T>) -> T {
    Handle::current().block_on(request)
}

//! A *restore point* is a snapshot file, the live bodies that are in none of its packs, and a manifest. The manifest is written last and
//! deleted first, so a point that has one is whole.

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::WallTime;
use ticketrail_core::archive::{ArchiveId, ObjectKey};
use ticketrail_proto::store;
use ticketrail_storage::{Identity, LogPosition};

use super::{ArchiveError, Objects, cluster_id, number};

const VERSION: u32 = 1;
/// A restore point is uploaded in objects of about this size. So it needs no multipart upload, whose remains no listing shows.
pub(crate) const PART_BYTES: usize = 16 << 20;

/// Where a restore point is. The order is that of their times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PointName {
    /// It has all that was confirmed before this time.
    pub taken_at: WallTime,
    /// Its archive.
    pub archive: ArchiveId,
    /// Its key.
    pub key: ObjectKey,
}

impl PointName {
    /// The name of its manifest.
    #[must_use]
    pub fn manifest(&self) -> String {
        format!(
            "{:016x}/points/{:013}-{:016x}",
            self.archive.0, self.taken_at.0, self.key.0
        )
    }

    fn parts(&self) -> String {
        format!("{:016x}/parts/{:016x}", self.archive.0, self.key.0)
    }
}

/// The manifest of a restore point.
pub(crate) struct Manifest {
    pub(crate) name: PointName,
    pub(crate) owner: Identity,
    pub(crate) last: LogPosition,
    pub(crate) state: Vec<store::PointPart>,
    pub(crate) bodies: Vec<store::PointPart>,
}

impl Manifest {
    pub(crate) fn parts(&self) -> impl Iterator<Item = &store::PointPart> {
        self.state.iter().chain(&self.bodies)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.parts().map(|part| part.bytes).sum()
    }
}

impl Objects {
    /// The restore points that the bucket lists for an archive, oldest first.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn points(&self, archive: ArchiveId) -> Result<Vec<PointName>, ArchiveError> {
        let names = self.list(&format!("{:016x}/points", archive.0)).await?;
        let mut points = Vec::from_iter(names.iter().filter_map(|name| {
            let (time, key) = name.split_once('-')?;
            let (taken_at, key) = (WallTime(time.parse().ok()?), ObjectKey(number(key)?));
            Some(PointName {
                taken_at,
                archive,
                key,
            })
        }));
        points.sort_unstable();
        Ok(points)
    }

    /// Deletes a restore point, also one that was not finished.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn delete_point(&self, point: PointName) -> Result<(), ArchiveError> {
        self.delete(&point.manifest()).await?;
        for part in self.list(&point.parts()).await? {
            self.delete(&format!("{}/{part}", point.parts())).await?;
        }
        Ok(())
    }

    /// Reads one part of a restore point, and checks every byte of it. Returns its size, and whether it is the last one.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn verify_part(
        &self,
        point: PointName,
        number: usize,
    ) -> Result<(u64, bool), ArchiveError> {
        let manifest = self.manifest(point).await?;
        let bytes = self.part(&manifest, number).await?.len() as u64;
        Ok((bytes, number + 1 == manifest.parts().count()))
    }

    /// Uploads the part that follows those of `manifest`.
    pub(crate) async fn put_part(
        &self,
        manifest: &Manifest,
        bytes: Bytes,
    ) -> Result<store::PointPart, ArchiveError> {
        let part = store::PointPart {
            bytes: bytes.len() as u64,
            crc32c: crc32c::crc32c(&bytes),
        };
        let name = format!("{}/{}", manifest.name.parts(), manifest.parts().count());
        self.put_checked(&name, vec![bytes]).await?;
        Ok(part)
    }

    pub(crate) async fn part(
        &self,
        manifest: &Manifest,
        number: usize,
    ) -> Result<Bytes, ArchiveError> {
        let name = format!("{}/{number}", manifest.name.parts());
        let bytes = self.get(&name, None).await?;
        let found = (bytes.len() as u64, crc32c::crc32c(&bytes));
        match manifest
            .parts()
            .nth(number)
            .is_some_and(|it| (it.bytes, it.crc32c) == found)
        {
            true => Ok(bytes),
            false => Err(ArchiveError::Damaged(name)),
        }
    }

    /// The entries in one of the parts with bodies, as (log index, payload).
    pub(crate) async fn part_bodies(
        &self,
        manifest: &Manifest,
        nth: usize,
    ) -> Result<Vec<(u64, Bytes)>, ArchiveError> {
        let part = self.part(manifest, manifest.state.len() + nth).await?;
        let block = store::PackBlock::decode(part)
            .map_err(|_| ArchiveError::Damaged(manifest.name.parts()))?;
        Ok(block.indexes.into_iter().zip(block.payloads).collect())
    }

    pub(crate) async fn put_manifest(&self, manifest: &Manifest) -> Result<(), ArchiveError> {
        let stored = store::PointManifest {
            version: VERSION,
            cluster_id: manifest.owner.cluster_id.to_be_bytes().to_vec().into(),
            node_id: manifest.owner.node_id,
            last_index: manifest.last.index,
            last_term: manifest.last.term,
            state: manifest.state.clone(),
            bodies: manifest.bodies.clone(),
        };
        self.put_sealed(&manifest.name.manifest(), &stored).await
    }

    pub(crate) async fn manifest(&self, name: PointName) -> Result<Manifest, ArchiveError> {
        let stored: store::PointManifest = self.get_sealed(&name.manifest()).await?;
        if stored.version != VERSION {
            let version = stored.version;
            let why = format!(
                "the restore point has format {version}, this program reads {VERSION}: use a newer one"
            );
            return Err(ArchiveError::Local(why));
        }
        let cluster_id =
            cluster_id(&stored.cluster_id).ok_or_else(|| ArchiveError::Damaged(name.manifest()))?;
        Ok(Manifest {
            name,
            owner: Identity {
                cluster_id,
                node_id: stored.node_id,
            },
            last: LogPosition {
                index: stored.last_index,
                term: stored.last_term,
            },
            state: stored.state,
            bodies: stored.bodies,
        })
    }
}

/// Encodes entries as a part.
pub(crate) fn part_of(bodies: Vec<(u64, Bytes)>) -> Bytes {
    let (indexes, payloads) = bodies.into_iter().unzip();
    store::PackBlock { indexes, payloads }
        .encode_to_vec()
        .into()
}

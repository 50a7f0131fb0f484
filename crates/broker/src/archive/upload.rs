//! The leader's uploads: a pack whenever streams fill one, and a restore point at each interval.
//!
//! Work queues do not count towards a full pack, since most of their messages are gone in seconds. Before a restore point, all that is live is
//! packed, so that no two points store the same body.

use ticketrail_core::archive::{ArchiveRow, ObjectKey, ObjectKind, PointRow, Upload};
use ticketrail_core::command::{AddPoint, ArchiveStep, BeginUpload, SetPack};
use ticketrail_raft::{ArchiveError, Objects, PACK_BYTES, Packed, PointName};

use super::Archive;

/// The time between restore points grows by its setting for each so many bytes that one has.
const POINT_BYTES_PER_INTERVAL: u64 = 256 << 20;

impl Archive {
    /// Uploads what is due. Returns whether there was anything.
    pub(super) async fn upload(&self, row: &ArchiveRow) -> Result<bool, ArchiveError> {
        let replica = &self.log.replica;
        let (end, newest) = replica.with_state(|it| (it.applied_index() + 1, it.newest_point()));
        let age_ms = |point: PointRow| self.log.wall_now().0.abs_diff(point.taken_at.0);
        if newest.is_none_or(|point| age_ms(point) >= point_every_ms(row, newest)) {
            let (objects, mut first) = (self.open(row).await?, row.packed_end);
            while first < end {
                first = self
                    .set_pack(&objects, row, replica.archiver().pack(first..end).await?)
                    .await?;
            }
            self.add_point(&objects, row).await?;
            return Ok(true);
        }
        let waiting = row.packed_end..end;
        let all = replica.archiver().live_in(waiting.clone(), 0).await;
        let queued = replica.archiver().live_in(waiting.clone(), u64::MAX).await;
        if all.bytes.saturating_sub(queued.bytes) < PACK_BYTES {
            return Ok(false);
        }
        let objects = self.open(row).await?;
        self.set_pack(&objects, row, replica.archiver().pack(waiting).await?)
            .await?;
        Ok(true)
    }

    /// Uploads a pack and reads it back, and only then commits it. Returns the end of its range.
    pub(super) async fn set_pack(
        &self,
        objects: &Objects,
        row: &ArchiveRow,
        packed: Packed,
    ) -> Result<u64, ArchiveError> {
        let mut pack = None;
        if let Some(new) = packed.pack {
            let key = self.begin(row, ObjectKind::Pack).await?.key;
            pack = Some(
                objects
                    .put_pack(row.id, key, new, packed.live_bytes)
                    .await?,
            );
        }
        let (first, end) = (packed.indexes.start, packed.indexes.end);
        self.submit(row.id, ArchiveStep::SetPack(SetPack { first, end, pack }))
            .await?;
        Ok(end)
    }

    async fn add_point(&self, objects: &Objects, row: &ArchiveRow) -> Result<(), ArchiveError> {
        let Upload { key, began_at, .. } = self.begin(row, ObjectKind::Point).await?;
        let name = PointName {
            taken_at: began_at,
            archive: row.id,
            key,
        };
        let (index, bytes) = self.log.replica.archiver().put_point(objects, name).await?;
        self.submit(
            row.id,
            ArchiveStep::AddPoint(AddPoint { key, index, bytes }),
        )
        .await
    }

    /// Names an object in the log, so that it is deleted even if this leader never gets further.
    async fn begin(&self, row: &ArchiveRow, kind: ObjectKind) -> Result<Upload, ArchiveError> {
        let (key, uploads) = (
            ObjectKey((self.entropy)() as u64),
            self.row().map_or(0, |it| it.uploads),
        );
        self.submit(
            row.id,
            ArchiveStep::BeginUpload(BeginUpload { uploads, key, kind }),
        )
        .await?;
        let upload = self
            .row()
            .and_then(|it| it.upload)
            .filter(|it| it.key == key);
        upload.ok_or_else(|| ArchiveError::Local("another upload has begun".to_owned()))
    }
}

/// The time from the newest restore point to the next one.
pub(super) fn point_every_ms(row: &ArchiveRow, newest: Option<PointRow>) -> u64 {
    let factor = 1 + newest.map_or(0, |point| point.bytes / POINT_BYTES_PER_INTERVAL);
    row.settings.point_every_ms.saturating_mul(factor)
}

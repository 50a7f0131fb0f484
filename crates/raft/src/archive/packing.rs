//! Makes packs: new ones from this node's disk, and smaller ones from old packs.

use std::ops::Range;

use bytes::Bytes;
use ticketrail_core::archive::PackRow;

use super::survey::Wanted;
use super::{Archiver, PACK_BYTES};
use crate::bucket::pack::{NewPack, PackEntries, PackWriter};
use crate::bucket::{ArchiveError, Objects};

/// What a message costs beside its bytes, while its pack is built.
const MESSAGE_OVERHEAD_BYTES: u64 = 64;

/// The live bodies of a range of log entries.
pub struct Packed {
    /// The entries.
    pub indexes: Range<u64>,
    /// `None` if there are none.
    pub pack: Option<NewPack>,
    /// What the state counted as live in the range.
    pub live_bytes: u64,
}

impl Archiver {
    /// Packs the first of these entries, as many as fill a pack. They must be applied, and in no pack.
    ///
    /// # Errors
    /// The disk has failed, or the state was replaced meanwhile.
    pub async fn pack(&self, indexes: Range<u64>) -> Result<Packed, ArchiveError> {
        let first = indexes.start;
        let end = self.end_of_pack(indexes).await;
        // With the hold, the disk has all that the survey finds, so a missing message is an error.
        let hold = {
            let applied = self.shared.lock();
            (self.readers.holds).take(applied.last.map(|id| id.index), applied.bytes)
        };
        let (wanted, log) = (self.survey(first..end).await?, self.log.clone());
        let (stop, pack) = self
            .blocking(move || {
                let _hold = hold;
                build(wanted, PACK_BYTES, |index| {
                    log.read_body(index).map_err(|it| it.to_string())
                })
            })
            .await?;
        Ok(self.packed(first..stop.unwrap_or(end), pack).await)
    }

    /// Makes one pack of what is still live in neighbouring packs, each of which comes with its first index.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn repack(
        &self,
        objects: &Objects,
        old: &[(u64, PackRow)],
    ) -> Result<Packed, ArchiveError> {
        let ends = old.first().zip(old.last());
        let indexes = ends.map_or(0..0, |((first, _), (_, last))| *first..last.end);
        let wanted = self.survey(indexes.clone()).await?;
        let mut entries = PackEntries::default();
        for (first, pack) in old {
            if wanted.range(*first..pack.end).next().is_some() {
                entries
                    .0
                    .append(&mut objects.read_pack(pack, true).await?.0);
            }
        }
        let read = move |index| {
            entries
                .take(index)
                .ok_or("no pack has it")?
                .map_err(|it| it.to_string())
        };
        let (_, pack) = self.blocking(move || build(wanted, u64::MAX, read)).await?;
        Ok(self.packed(indexes, pack).await)
    }

    /// Makes a pack anew from this node's disk, in place of one that is damaged or missing.
    ///
    /// # Errors
    /// This node lacks one of its live bodies.
    pub async fn repair(&self, indexes: Range<u64>) -> Result<Packed, ArchiveError> {
        let (wanted, log) = (self.survey(indexes.clone()).await?, self.log.clone());
        let read = move |index| log.read_body(index).map_err(|it| it.to_string());
        let (_, pack) = self.blocking(move || build(wanted, u64::MAX, read)).await?;
        Ok(self.packed(indexes, pack).await)
    }

    async fn packed(&self, indexes: Range<u64>, pack: Option<NewPack>) -> Packed {
        Packed {
            live_bytes: self.live_in(indexes.clone(), 0).await.bytes,
            indexes,
            pack,
        }
    }

    /// Estimates where a pack is full, so that no more is surveyed.
    async fn end_of_pack(&self, indexes: Range<u64>) -> u64 {
        let (mut bytes, mut next) = (0, indexes.start);
        while bytes < PACK_BYTES && next < indexes.end {
            let (live, left) = self.shared.lock().state.live_in(next, indexes.end - 1, 1);
            bytes += live.bytes + live.messages * MESSAGE_OVERHEAD_BYTES;
            next = left.unwrap_or(indexes.end);
            tokio::task::consume_budget().await;
        }
        next
    }
}

/// Blocks. Also returns the first entry that it has left out to stay near `bytes_max`.
fn build(
    wanted: Wanted,
    bytes_max: u64,
    mut read: impl FnMut(u64) -> Result<Bytes, String>,
) -> Result<(Option<u64>, Option<NewPack>), ArchiveError> {
    let mut writer = PackWriter::default();
    for (index, wanted) in wanted {
        if writer.bytes() as u64 >= bytes_max {
            return Ok((Some(index), writer.finish()));
        }
        let pushed = read(index).and_then(|payload| {
            writer
                .push(index, payload, wanted)
                .map_err(|it| it.to_string())
        });
        pushed.map_err(|why| {
            ArchiveError::Local(format!("log entry {index} cannot be packed: {why}"))
        })?;
    }
    Ok((None, writer.finish()))
}

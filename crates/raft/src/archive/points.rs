//! Copies of the whole replica: a restore point leaves out what is in packs, and a backup reads it from there.

use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::archive::ArchiveRow;
use ticketrail_storage::LogPosition;

use super::Archiver;
use crate::bucket::point::{Manifest, PART_BYTES, part_of};
use crate::bucket::{ArchiveError, Objects, PointName};
use crate::transfer::{Bodies, Source, SourceError};

/// A consistent copy of a replica with all its bodies, to be read in pieces.
pub struct BackupSource {
    /// The state, and the bodies on this node's disk.
    pub source: Arc<Source>,
    archiver: Archiver,
    /// Whether that disk may lack bodies that are in packs.
    is_offloaded: bool,
}

impl Archiver {
    /// A consistent copy of this node's state and bodies, made now.
    ///
    /// # Errors
    /// There is no state yet, there are too many readers, or the replica stopped.
    pub async fn export(&self) -> Result<BackupSource, ArchiveError> {
        let mut asked = self.readers.exports.ask().map_err(ArchiveError::local)?;
        let export = asked.exported().await.map_err(ArchiveError::local)?;
        let source = Source::open(export, false, self.log.clone()).map_err(ArchiveError::local)?;
        Ok(BackupSource {
            // The export's hold keeps any more from leaving.
            is_offloaded: self.is_offloaded() && source.bodies().archive.is_some(),
            source: Arc::new(source),
            archiver: self.clone(),
        })
    }

    /// Uploads the present state as a restore point. Returns its last log index and its size.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn put_point(
        &self,
        objects: &Objects,
        name: PointName,
    ) -> Result<(u64, u64), ArchiveError> {
        let copy = self.export().await?;
        let (index, term) = (copy.source.last_index(), copy.source.last_term());
        let mut manifest = Manifest {
            name,
            owner: self.owner,
            last: LogPosition { index, term },
            state: Vec::new(),
            bodies: Vec::new(),
        };
        for offset in (0..copy.source.file_bytes()).step_by(PART_BYTES) {
            let part = objects
                .put_part(&manifest, copy.read_file(offset, PART_BYTES).await?)
                .await?;
            manifest.state.push(part);
        }
        let mut next = Some(copy.packed_end());
        while let Some(from) = next {
            let read = copy.read_local(from, PART_BYTES).await?;
            next = read.next_index;
            if !read.bodies.is_empty() {
                let part = objects.put_part(&manifest, part_of(read.bodies)).await?;
                manifest.bodies.push(part);
            }
        }
        drop(copy);
        objects.put_manifest(&manifest).await?;
        Ok((index, manifest.bytes()))
    }
}

impl BackupSource {
    /// The archive from which [`Self::read_bodies`] must read.
    #[must_use]
    pub fn needed_archive(&self) -> Option<&ArchiveRow> {
        self.source
            .bodies()
            .archive
            .as_ref()
            .filter(|_| self.is_offloaded)
    }

    /// About how many bytes of bodies there are.
    #[must_use]
    pub fn body_bytes(&self) -> u64 {
        if !self.is_offloaded {
            return self.source.body_bytes();
        }
        let packs = self.source.bodies().packs.iter();
        let packed: u64 = packs.map(|(_, pack)| pack.object.bytes).sum();
        packed
            + self
                .source
                .body_bytes_after(self.packed_end().saturating_sub(1))
    }

    /// Reads up to `bytes_max` bytes of the snapshot file.
    ///
    /// # Errors
    /// The disk has failed.
    pub async fn read_file(&self, offset: u64, bytes_max: usize) -> Result<Bytes, ArchiveError> {
        let source = Arc::clone(&self.source);
        let read = move || source.read_file(offset, bytes_max).map_err(of_source);
        self.archiver.blocking(read).await
    }

    /// The next bodies at or after the entry `from`: those of a whole pack, or else as many as fit `bytes_max`. Begin with 0.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn read_bodies(
        &self,
        objects: Option<&Objects>,
        from: u64,
        bytes_max: usize,
    ) -> Result<Bodies, ArchiveError> {
        if !self.is_offloaded {
            return self.read_local(from, bytes_max).await;
        }
        let packs = &self.source.bodies().packs;
        let Some((_, pack)) = packs.get(packs.partition_point(|(_, pack)| pack.end <= from)) else {
            return self
                .read_local(from.max(self.packed_end()), bytes_max)
                .await;
        };
        let objects = objects.ok_or_else(|| ArchiveError::local("the archive is not open"))?;
        let entries = objects.read_pack(pack, true).await?;
        let join = move || {
            entries
                .joined()
                .collect::<Result<_, _>>()
                .map_err(ArchiveError::local)
        };
        Ok(Bodies {
            bodies: self.archiver.blocking(join).await?,
            next_index: Some(pack.end),
        })
    }

    async fn read_local(&self, from: u64, bytes_max: usize) -> Result<Bodies, ArchiveError> {
        let source = Arc::clone(&self.source);
        let read = move || source.read_bodies(from, bytes_max).map_err(of_source);
        self.archiver.blocking(read).await
    }

    fn packed_end(&self) -> u64 {
        self.source
            .bodies()
            .archive
            .as_ref()
            .map_or(0, |it| it.packed_end)
    }
}

fn of_source(error: SourceError) -> ArchiveError {
    match error {
        SourceError::Gone => ArchiveError::TooSlow,
        error => ArchiveError::local(error),
    }
}

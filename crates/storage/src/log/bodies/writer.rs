//! Writes body segments. They become readable only after all of them are on disk.

use std::io;
use std::sync::Arc;

use super::file::{self, TRAILER_BYTES, encode_footer, encode_trailer};
use super::parts::{PartFile, open_part};
use super::{BodySegment, Incoming, Part, name, new_name, seed};
use crate::disk::{DiskFile, sync_folder};
use crate::error::StorageError;
use crate::header::{HEADER_BYTES, Identity};
use crate::log::format::{self, RECORD_HEADER_BYTES, RecordKind};
use crate::log::segment::SegmentFile;
use crate::log::shared::Shared;

/// A file is written in pieces of about this size.
const WRITE_BYTES: usize = 256 << 10;
/// A file is synced after this many bytes, so that the log's own syncs do not wait behind a whole file.
const SYNC_BYTES: u64 = 1 << 20;

/// Writes payloads of entries to as many body segments as needed. If dropped unfinished, it removes its files, except for a
/// snapshot's complete parts, from which the next transfer resumes.
pub struct BodyWriter {
    shared: Arc<Shared>,
    owner: Identity,
    segment_bytes: u64,
    current: Option<Current>,
    written: Vec<SyncedFile>,
    last_index: Option<u64>,
    bytes: u64,
    /// The new names of the files renamed so far. They are useless unless all files get renamed.
    named: Vec<String>,
    finished: bool,
    /// The last entry of the snapshot that the bodies belong to. If set, complete files are worth keeping even if the rest fails.
    snapshot: Option<u64>,
    /// The entry after which the snapshot's bodies begin, or 0.
    behind: u64,
}

/// A file that is complete and synced, but does not have its final name yet.
struct SyncedFile {
    id: u64,
    name: String,
    file: Arc<dyn DiskFile>,
    bytes: u64,
    indexes: Vec<u64>,
    offsets: Vec<u32>,
}

/// The file that is written to.
struct Current {
    id: u64,
    crc_seed: u32,
    file: Arc<dyn DiskFile>,
    indexes: Vec<u64>,
    offsets: Vec<u32>,
    buffer: Vec<u8>,
    /// The file offset at which the buffer is written.
    at: u64,
    synced_to: u64,
}

impl BodyWriter {
    pub(crate) fn new(shared: Arc<Shared>, owner: Identity, segment_bytes: u64) -> Self {
        Self {
            shared,
            owner,
            segment_bytes,
            current: None,
            written: Vec::new(),
            last_index: None,
            bytes: 0,
            named: Vec::new(),
            finished: false,
            snapshot: None,
            behind: 0,
        }
    }

    /// Dedicates an unused writer to a snapshot's bodies. It resumes from the parts of an earlier, interrupted transfer.
    pub(crate) fn for_snapshot(mut self, snapshot: u64, last_kept: Option<u64>) -> Self {
        self.snapshot = Some(snapshot);
        self.behind = last_kept.unwrap_or(0);
        let parts = std::mem::take(&mut self.shared.lock().parts);
        let disk = self.shared.disk.clone();
        let mut follows = true;
        for part in parts {
            // A part of a later snapshot is unusable: it lacks messages that may still be live in this snapshot.
            follows &= part.file.snapshot <= snapshot;
            follows &= match self.last_index {
                Some(last) => part.file.behind == last,
                // The first part must cover the beginning, which moves on if the node has applied a few more entries since.
                None => (part.file.behind..=part.last_index).contains(&self.behind),
            };
            // The parts were intact a moment ago. If one is not, everything from there on is fetched again.
            let segment = open_part(&*disk, self.owner, part.file).ok();
            let Some(segment) = segment.filter(|_| follows) else {
                follows = false;
                // Ignore errors: the next startup removes leftover files.
                let _ = disk.remove(&part.file.name());
                continue;
            };
            self.last_index = Some(part.last_index);
            self.bytes += segment.file.bytes;
            self.written.push(SyncedFile {
                id: part.file.id,
                name: part.file.name(),
                file: segment.file.file.clone(),
                bytes: segment.file.bytes,
                indexes: segment.indexes,
                offsets: segment.offsets,
            });
        }
        self
    }

    /// The index of the last entry that was pushed, including those of an interrupted snapshot transfer that this writer resumes.
    pub fn last_index(&self) -> Option<u64> {
        self.last_index
    }

    /// Adds the payload of an entry; indexes grow.
    ///
    /// # Errors
    /// `Io`, also for an index that does not grow or a payload that fits no segment. The writer is to be dropped then.
    pub fn push(&mut self, index: u64, payload: &[u8]) -> Result<(), StorageError> {
        let grows = self.last_index.is_none_or(|last| last < index);
        if !grows || payload.len() as u64 > self.segment_bytes {
            let reason = if grows {
                format!("the body of entry {index} has more bytes than a segment")
            } else {
                format!("the body of entry {index} does not come in the order of indexes")
            };
            let error = io::Error::new(io::ErrorKind::InvalidInput, reason);
            return Err(StorageError::io("write", "body-", error));
        }
        let length = (RECORD_HEADER_BYTES + payload.len()) as u64;
        if self
            .current
            .as_ref()
            .is_some_and(|current| current.end() + length > self.segment_bytes)
        {
            self.complete()?;
        }
        if self.current.is_none() {
            self.current = Some(self.start()?);
        }
        if let Some(current) = &mut self.current {
            let id = current.id;
            current
                .push(index, payload)
                .map_err(|error| StorageError::io("write", &new_name(id), error))?;
        }
        self.last_index = Some(index);
        self.bytes += length;
        Ok(())
    }

    /// Bytes of the records pushed so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Syncs and renames what was pushed: it is readable, and survives a crash, when this returns. Returns the ids of the files.
    ///
    /// # Errors
    /// `Io`. Nothing becomes readable then, and any of the files that a start may find is complete.
    pub fn finish(mut self) -> Result<Vec<u64>, StorageError> {
        let ids = self.complete_as(name)?;
        let segments: Vec<BodySegment> = self
            .written
            .drain(..)
            .map(|written| BodySegment {
                file: SegmentFile::of_bodies(self.owner, written.id, written.bytes, written.file),
                indexes: written.indexes,
                offsets: written.offsets,
            })
            .collect();
        let mut state = self.shared.lock();
        for segment in segments {
            state.bodies.add(segment);
        }
        drop(state);
        Ok(ids)
    }

    /// Syncs the pushed bodies, and names their files after the snapshot that ends at `last_index`. The files are durable when this
    /// returns, but are not read before [`crate::Log::adopt_bodies`].
    ///
    /// # Errors
    /// `Io`; [`crate::Log::discard_bodies`] then removes any leftover files.
    pub fn finish_for_snapshot(mut self, last_index: u64) -> Result<(), StorageError> {
        let incoming = |id| Incoming {
            snapshot: last_index,
            id,
        };
        let ids = self.complete_as(|id| incoming(id).name())?;
        self.shared
            .lock()
            .incoming
            .extend(ids.into_iter().map(incoming));
        Ok(())
    }

    /// Syncs what was pushed, and durably renames the files. Returns their ids.
    fn complete_as(&mut self, name: impl Fn(u64) -> String) -> Result<Vec<u64>, StorageError> {
        self.complete()?;
        let disk = self.shared.disk.clone();
        let ids: Vec<u64> = self.written.iter().map(|written| written.id).collect();
        for written in &self.written {
            let name = name(written.id);
            disk.rename(&written.name, &name)
                .map_err(|error| StorageError::io("name", &name, error))?;
            self.named.push(name);
        }
        if !ids.is_empty() {
            sync_folder(&*disk)?;
        }
        self.finished = true;
        Ok(ids)
    }

    fn start(&self) -> Result<Current, StorageError> {
        let id = self.shared.next_body_id();
        let file = file::create(&*self.shared.disk, self.owner, id, &new_name(id))
            .map_err(|error| StorageError::io("create", &new_name(id), error))?;
        Ok(Current {
            id,
            crc_seed: seed(self.owner, id),
            file,
            indexes: Vec::new(),
            offsets: Vec::new(),
            buffer: Vec::new(),
            at: HEADER_BYTES as u64,
            synced_to: 0,
        })
    }

    fn complete(&mut self) -> Result<(), StorageError> {
        let Some(current) = self.current.take() else {
            return Ok(());
        };
        let id = current.id;
        let before = self.written.last();
        let behind = before.and_then(|before| before.indexes.last()).copied();
        // The file is listed before it is completed, so that `drop` removes it after a failure.
        self.written.push(SyncedFile {
            id,
            name: new_name(id),
            file: current.file.clone(),
            bytes: 0,
            indexes: Vec::new(),
            offsets: Vec::new(),
        });
        let complete = current
            .complete()
            .map_err(|error| StorageError::io("complete", &new_name(id), error))?;
        let Some(last) = self.written.last_mut() else {
            return Ok(());
        };
        *last = complete;
        if let Some(snapshot) = self.snapshot {
            let part = PartFile {
                snapshot,
                id,
                behind: behind.unwrap_or(self.behind),
            };
            let name = part.name();
            let renamed = self.shared.disk.rename(&last.name, &name);
            renamed.map_err(|error| StorageError::io("name", &name, error))?;
            last.name = name;
        }
        Ok(())
    }
}

impl Drop for BodyWriter {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        let current = self.current.take().map(|current| new_name(current.id));
        let mut removed = std::mem::take(&mut self.named);
        // Once some files have their final names, the remaining parts are useless.
        let keeps = removed.is_empty();
        let mut parts = Vec::new();
        for written in self.written.drain(..).skip(removed.len()) {
            let file = PartFile::of_name(&written.name).filter(|_| keeps);
            match (file, written.indexes.last()) {
                (Some(file), Some(last)) => parts.push(Part {
                    file,
                    last_index: *last,
                }),
                _ => removed.push(written.name),
            }
        }
        self.shared.lock().parts.extend(parts);
        for name in removed.into_iter().chain(current) {
            // Ignore errors: the next startup removes leftover files.
            let _ = self.shared.disk.remove(&name);
        }
    }
}

impl Current {
    fn end(&self) -> u64 {
        self.at + self.buffer.len() as u64
    }

    fn push(&mut self, index: u64, payload: &[u8]) -> io::Result<()> {
        self.indexes.push(index);
        self.offsets.push(self.end() as u32);
        format::write_record(
            &mut self.buffer,
            self.crc_seed,
            self.id,
            RecordKind::Entry,
            index,
            payload,
        );
        if self.buffer.len() >= WRITE_BYTES {
            self.write()?;
        }
        Ok(())
    }

    fn write(&mut self) -> io::Result<()> {
        self.file.write_at(&self.buffer, self.at)?;
        self.at += self.buffer.len() as u64;
        self.buffer.clear();
        if self.at - self.synced_to >= SYNC_BYTES {
            self.file.sync_data()?;
            self.synced_to = self.at;
        }
        Ok(())
    }

    fn complete(mut self) -> io::Result<SyncedFile> {
        let footer_at = self.end() as u32;
        self.offsets.push(footer_at);
        let footer = encode_footer(&self.indexes, &self.offsets);
        let first = self.indexes.first().copied().unwrap_or(0);
        let kind = RecordKind::Footer;
        format::write_record(
            &mut self.buffer,
            self.crc_seed,
            self.id,
            kind,
            first,
            &footer,
        );
        let bytes = self.end() + TRAILER_BYTES as u64;
        let trailer = encode_trailer(self.crc_seed, footer_at, bytes as u32);
        self.buffer.extend_from_slice(&trailer);
        self.write()?;
        self.file.sync_data()?;
        self.indexes.shrink_to_fit();
        self.offsets.shrink_to_fit();
        Ok(SyncedFile {
            id: self.id,
            name: new_name(self.id),
            file: self.file,
            bytes,
            indexes: self.indexes,
            offsets: self.offsets,
        })
    }
}

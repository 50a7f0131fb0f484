//! *Parts*: complete body segments from an interrupted snapshot transfer. They are kept, since a payload is the same in every snapshot.
//!
//! The parts hold every body that was live when they were written, from where their transfer began up to their last entry. A later
//! snapshot needs no other bodies in that range, so the next fetch that begins within the first part resumes after them. Parts are never
//! read before then. Once the state has reached their snapshot's last entry, they are no longer needed.

use std::sync::Arc;

use super::BodySegment;
use super::file::{self, BodyNames};
use crate::disk::{Disk, remove_if_present};
use crate::error::StorageError;
use crate::header::Identity;
use crate::log::segment::of_hex;
use crate::log::shared::Shared;

const PREFIX: &str = "body-part-";

/// A complete body segment from an interrupted snapshot transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) file: PartFile,
    /// The index of the last entry in this segment.
    pub(crate) last_index: u64,
}

/// The fields of a part's file name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartFile {
    /// The last log index of the snapshot that this segment belongs to.
    pub(crate) snapshot: u64,
    pub(crate) id: u64,
    /// The last entry of the previous part. For the first part, the entry after which the transfer began, or 0.
    /// A crash may lose any part, and those after the gap are useless.
    pub(crate) behind: u64,
}

impl PartFile {
    pub(super) fn name(self) -> String {
        let (snapshot, id, behind) = (self.snapshot, self.id, self.behind);
        format!("{PREFIX}{snapshot:016x}-{id:016x}-{behind:016x}")
    }

    pub(super) fn of_name(name: &str) -> Option<Self> {
        let mut numbers = name.strip_prefix(PREFIX)?.split('-').map(of_hex);
        let found = Self {
            snapshot: numbers.next()??,
            id: numbers.next()??,
            behind: numbers.next()??,
        };
        numbers.next().is_none().then_some(found)
    }
}

/// Finds the segments of an interrupted snapshot transfer at startup. Removes all from the first incomplete or out-of-sequence one on.
pub(crate) fn find_parts(
    disk: &Arc<dyn Disk>,
    owner: Identity,
    names: &BodyNames,
) -> Result<Vec<Part>, StorageError> {
    let mut found: Vec<Part> = Vec::new();
    let mut follows = true;
    for file in &names.parts {
        let segment = open_part(&**disk, owner, *file).ok();
        let segment = segment.filter(|segment| {
            let before = found.last().map(|part| part.last_index);
            let is_next = before.is_none_or(|before| file.behind == before);
            follows && is_next && before < Some(segment.first_index())
        });
        follows = segment.is_some();
        match segment {
            Some(segment) => found.push(Part {
                file: *file,
                last_index: segment.last_index(),
            }),
            None => remove_if_present(&**disk, &file.name())?,
        }
    }
    Ok(found)
}

pub(super) fn open_part(
    disk: &dyn Disk,
    owner: Identity,
    file: PartFile,
) -> Result<BodySegment, StorageError> {
    file::open(disk, owner, file.id, &file.name())
}

/// Removes the segments of an interrupted snapshot transfer, if `applied` has reached that snapshot's last entry anyway.
pub(crate) fn discard_parts(shared: &Shared, applied: u64) -> Result<(), StorageError> {
    let mut state = shared.lock();
    let wanted = state.parts.last().map(|part| part.file.snapshot);
    if wanted.is_none_or(|wanted| applied < wanted) {
        return Ok(());
    }
    let parts = std::mem::take(&mut state.parts);
    drop(state);
    parts
        .iter()
        .try_for_each(|part| remove_if_present(&*shared.disk, &part.file.name()))
}

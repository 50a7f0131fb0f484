//! An open snapshot: a file with the rows of a checkpoint, and the bodies that are live in it.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_storage::{DiskFile, Log, StorageError};

use crate::snapshot::export::{Export, ExportedBodies};
use crate::types::{LogId, term_of};

/// A consistent copy of a replica, to be read in pieces. The data that it refers to stays on disk until the `Source` is dropped,
/// unless the reader takes too long.
pub struct Source {
    file: Arc<dyn DiskFile>,
    file_bytes: u64,
    body_bytes: u64,
    last: LogId,
    export: Export,
    /// Whether the bodies that the archive has of streams are left out.
    is_local: bool,
    log: Log,
}

/// Why a piece cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The reader took too long, so the snapshot's bodies may be gone.
    #[error("the snapshot was read for too long and is not kept any more")]
    Gone,
    /// The snapshot file could not be read.
    #[error("the snapshot's file cannot be read: {0}")]
    File(io::Error),
    /// A body could not be read.
    #[error("a body of the snapshot cannot be read: {0}")]
    Body(#[from] StorageError),
    /// The requested position is outside the snapshot.
    #[error("the snapshot ends before byte {0}")]
    Beyond(u64),
}

/// One piece of a snapshot's bodies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bodies {
    /// The bodies as (log index, bytes), in ascending order of index.
    pub bodies: Vec<(u64, Bytes)>,
    /// The log index at which the next piece starts; `None` if this is the last piece.
    pub next_index: Option<u64>,
}

impl Bodies {
    /// Adds the bodies from `stored` that fit into `bytes_left`. Returns the index after the last body added, or `None` if none was added.
    fn take(&mut self, stored: Vec<(u64, Bytes)>, bytes_left: &mut usize) -> Option<u64> {
        let mut next = None;
        for (index, body) in stored {
            if body.len() > *bytes_left && !self.bodies.is_empty() {
                *bytes_left = 0;
                return next;
            }
            *bytes_left = bytes_left.saturating_sub(body.len());
            next = Some(index + 1);
            self.next_index = next;
            self.bodies.push((index, body));
        }
        next
    }
}

impl Source {
    pub(crate) fn open(export: Export, is_local: bool, log: Log) -> io::Result<Self> {
        let last = export.file.meta().last_log_id;
        let last = last.ok_or_else(|| io::Error::other("a snapshot of nothing"))?;
        let file = export.file.raw()?;
        Ok(Self {
            file_bytes: file.len()?,
            body_bytes: live_bytes(&log, ranges(&export, is_local)),
            is_local,
            file,
            last,
            export,
            log,
        })
    }

    pub(crate) fn last_log_id(&self) -> LogId {
        self.last
    }

    pub(crate) fn bodies(&self) -> &ExportedBodies {
        &self.export.bodies
    }

    /// The index of the snapshot's last entry.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.last.index
    }

    /// The term of the snapshot's last entry.
    #[must_use]
    pub fn last_term(&self) -> u64 {
        term_of(&self.last)
    }

    /// Length of the file.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// About how many bytes of bodies there are.
    #[must_use]
    pub fn body_bytes(&self) -> u64 {
        self.body_bytes
    }

    /// About how many bytes of bodies follow entry `index`.
    pub(crate) fn body_bytes_after(&self, index: u64) -> u64 {
        let later = ranges(&self.export, self.is_local)
            .iter()
            .filter(|(_, last)| *last > index);
        let later = later.map(|(first, last)| ((*first).max(index + 1), *last));
        live_bytes(&self.log, &later.collect::<Vec<_>>())
    }

    /// Reads up to `bytes_max` bytes of the snapshot file; the result is empty at the end of the file. Verifying the file's frames
    /// requires this node's identity.
    ///
    /// # Errors
    /// See [`SourceError`].
    pub fn read_file(&self, offset: u64, bytes_max: usize) -> Result<Bytes, SourceError> {
        if offset > self.file_bytes {
            return Err(SourceError::Beyond(offset));
        }
        let length = (self.file_bytes - offset).min(bytes_max as u64) as usize;
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, offset);
        match read.map_err(SourceError::File)? {
            read if read == length => Ok(bytes.into()),
            _ => Err(SourceError::File(io::ErrorKind::UnexpectedEof.into())),
        }
    }

    /// The bodies at or after `from_index`, as many as fit `bytes_max`, but at least one if there is
    /// one.
    ///
    /// # Errors
    /// See [`SourceError`].
    pub fn read_bodies(&self, from_index: u64, bytes_max: usize) -> Result<Bodies, SourceError> {
        let runs = ranges(&self.export, self.is_local);
        let behind = runs.partition_point(|(_, last)| *last < from_index);
        let mut found = Bodies::default();
        let mut bytes_left = bytes_max;
        for (first, last) in &runs[behind..] {
            let (first, last) = ((*first).max(from_index), (*last).min(self.last.index));
            if first > last {
                continue;
            }
            if bytes_left == 0 {
                break;
            }
            // Read this range of entries in order, skipping none. Bodies that do not fit are left for the next piece.
            let mut next = first;
            while next <= last && bytes_left > 0 {
                let stored = self.log.read_bodies(next..=last, bytes_left)?;
                let Some(run_on) = found.take(stored, &mut bytes_left) else {
                    break;
                };
                next = run_on;
            }
        }
        // Check the hold on the log after reading: if it is still intact, no body was removed during the read.
        if self.export.hold.is_broken() {
            return Err(SourceError::Gone);
        }
        Ok(found)
    }
}

fn ranges(export: &Export, is_local: bool) -> &[(u64, u64)] {
    match is_local {
        true => &export.bodies.local,
        false => &export.bodies.live,
    }
}

/// Estimates the bytes of the entries in the `live` index ranges, from the average entry size of each segment.
fn live_bytes(log: &Log, live: &[(u64, u64)]) -> u64 {
    let of_run = |first: u64, last: u64, bytes: u64| {
        let overlap = |(from, to): &(u64, u64)| {
            let (from, to) = ((*from).max(first), (*to).min(last));
            to.saturating_add(1).saturating_sub(from)
        };
        let behind = live.partition_point(|(_, to)| *to < first);
        let within = live[behind..].iter().take_while(|(from, _)| *from <= last);
        let entries: u64 = within.map(overlap).sum();
        let all = u128::from(last - first) + 1;
        (u128::from(bytes) * u128::from(entries) / all) as u64
    };
    let segments = log.segments().into_iter();
    let in_log: u64 = segments
        .filter_map(|segment| Some((segment.indexes?, segment.entry_bytes)))
        .map(|((first, last), bytes)| of_run(first, last, bytes))
        .sum();
    let segments = log.body_segments().into_iter();
    let in_bodies: u64 = segments
        .map(|segment| of_run(segment.first_index, segment.last_index, segment.bytes))
        .sum();
    in_log + in_bodies
}

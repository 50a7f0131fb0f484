//! Reading entries back: from the cache, else from their segments, each one checked.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use bytes::Bytes;

use super::format::{self, RECORD_HEADER_BYTES, RecordKind};
use super::segment::{EntryLocation, SegmentFile};
use super::shared::Shared;
use super::state::State;
use super::{Record, bodies};
use crate::disk::read_up_to;
use crate::error::StorageError;

/// The maximum bytes that one read takes from a segment, unless a single entry is larger.
pub(super) const READ_BYTES_MAX: u64 = 1 << 20;

/// The maximum number of entries that are read along with a requested one.
const ENTRIES_AHEAD_MAX: usize = 1_024;

/// Consecutive entries, or their location on disk.
pub enum Located {
    /// The entries are in memory; empty if the log does not hold the first one.
    InMemory(Vec<Record>),
    /// The entries must be read from this location on disk.
    OnDisk(Stretch),
}

pub(crate) fn locate_range(
    state: &State,
    range: Range<u64>,
    max_bytes: usize,
) -> Result<Located, StorageError> {
    let mut found = Found {
        records: Vec::new(),
        bytes_left: max_bytes,
    };
    let mut next = range.start;
    found.take_cached(state, &mut next, range.end);
    if !found.records.is_empty() || range.is_empty() || !state.holds(next) {
        return Ok(Located::InMemory(found.records));
    }
    Stretch::plan(state, next, range.end, max_bytes)
        .map(Located::OnDisk)
        .ok_or(StorageError::NoSuchEntry { index: next })
}

pub(crate) fn read_range(
    shared: &Shared,
    range: Range<u64>,
    max_bytes: usize,
) -> Result<Vec<Record>, StorageError> {
    let mut found = Found {
        records: Vec::new(),
        bytes_left: max_bytes,
    };
    let mut next = range.start;
    while next < range.end && !found.is_full() {
        let stretch = {
            let state = shared.lock();
            if !state.holds(next) {
                break;
            }
            found.take_cached(&state, &mut next, range.end);
            if next >= range.end || found.is_full() || !state.holds(next) {
                break;
            }
            Stretch::plan(&state, next, range.end, found.bytes_left)
                .ok_or(StorageError::NoSuchEntry { index: next })?
        };
        for record in stretch.read()? {
            next = record.index + 1;
            found.push(record);
        }
    }
    Ok(found.records)
}

pub(crate) fn read_body(shared: &Shared, index: u64) -> Result<Bytes, StorageError> {
    let place = {
        let state = shared.lock();
        if let Some(record) = state.cache.get(index) {
            return Ok(record.payload.clone());
        }
        state.locate_body(index)
    };
    let place = place.ok_or(StorageError::NoSuchEntry { index })?;
    let record = Stretch::of(index, place).read()?.pop();
    Ok(record.ok_or(StorageError::NoSuchEntry { index })?.payload)
}

struct Found {
    records: Vec<Record>,
    bytes_left: usize,
}

impl Found {
    fn is_full(&self) -> bool {
        self.bytes_left == 0 && !self.records.is_empty()
    }

    /// Adds the entry if it fits; the first one always does.
    fn push(&mut self, record: Record) {
        if self.is_full() {
            return;
        }
        if record.payload.len() > self.bytes_left && !self.records.is_empty() {
            self.bytes_left = 0;
            return;
        }
        self.bytes_left = self.bytes_left.saturating_sub(record.payload.len());
        self.records.push(record);
    }

    fn take_cached(&mut self, state: &State, next: &mut u64, end: u64) {
        while *next < end && !self.is_full() && state.holds(*next) {
            let Some(record) = state.cache.get(*next) else {
                return;
            };
            self.push(record.clone());
            *next += 1;
        }
    }
}

/// Neighbouring entries in one segment, which any thread can load with a single disk read. A `Stretch` keeps its file open, so the
/// entries stay readable even if they are purged or moved in the meantime.
pub struct Stretch {
    segment: Arc<SegmentFile>,
    /// Each entry as (log index, file offset, record length).
    entries: Vec<(u64, u32, u32)>,
}

impl Stretch {
    /// The log indexes of the entries, ascending. There is always at least one.
    pub fn indexes(&self) -> impl Iterator<Item = u64> {
        self.entries.iter().map(|(index, _, _)| *index)
    }

    /// How many bytes are read.
    pub fn bytes(&self) -> usize {
        let ends = self.entries.first().zip(self.entries.last());
        ends.map_or(0, |((_, start, _), (_, last, length))| {
            (last - start + length) as usize
        })
    }

    /// Shortens the stretch to its first entry.
    #[must_use]
    pub fn first_only(mut self) -> Self {
        self.entries.truncate(1);
        self
    }

    pub(super) fn of(index: u64, place: EntryLocation) -> Self {
        Self {
            segment: place.segment,
            entries: vec![(index, place.offset, place.length)],
        }
    }

    /// Whether `place` follows this stretch in the same file, closely enough that one read of `bytes_max` covers both.
    pub(super) fn takes(&self, place: &EntryLocation, bytes_max: u64) -> bool {
        let (Some((_, start, _)), Some((_, last, length))) =
            (self.entries.first(), self.entries.last())
        else {
            return false;
        };
        // After a larger gap, a separate read is cheaper.
        let gap_max = 64 << 10;
        let end = u64::from(last + length);
        let offset = u64::from(place.offset);
        Arc::ptr_eq(&self.segment, &place.segment)
            && (end..=end + gap_max).contains(&offset)
            && offset + u64::from(place.length) - u64::from(*start) <= bytes_max
    }

    pub(super) fn add(&mut self, index: u64, place: EntryLocation) {
        self.entries.push((index, place.offset, place.length));
    }

    /// See [`super::Log::locate_bodies`].
    pub(super) fn of_bodies(
        state: &State,
        range: RangeInclusive<u64>,
        bytes_max: usize,
    ) -> Option<Self> {
        let mut places = bodies::stored(state, range)
            .take_while(|index| state.cache.get(*index).is_none())
            .filter_map(|index| Some((index, state.locate_body(index)?)));
        let (index, place) = places.next()?;
        let mut stretch = Self::of(index, place);
        for (index, place) in places.take(ENTRIES_AHEAD_MAX) {
            if stretch.takes(&place, bytes_max as u64) {
                stretch.add(index, place);
            } else if stretch.bytes() >= bytes_max || Arc::ptr_eq(&stretch.segment, &place.segment)
            {
                break;
            }
        }
        Some(stretch)
    }

    fn plan(state: &State, first: u64, end: u64, bytes_left: usize) -> Option<Self> {
        let place = state.table.locate(first)?;
        let start = u64::from(place.offset);
        let mut payload = u64::from(place.length);
        let mut stretch = Self::of(first, place);
        // Add slack for record headers: `bytes_left` counts only payloads, but the stored lengths include the headers.
        let payload_max = (bytes_left as u64).saturating_add(RECORD_HEADER_BYTES as u64 * 4096);
        let end = end.min(state.cache.first_index().unwrap_or(u64::MAX));
        for index in first + 1..end {
            let Some(next) = state
                .holds(index)
                .then(|| state.table.locate(index))
                .flatten()
            else {
                break;
            };
            payload += u64::from(next.length);
            let span =
                u64::from(next.offset) + u64::from(next.length) - start.min(u64::from(next.offset));
            let same_file =
                next.segment.epoch == stretch.segment.epoch && u64::from(next.offset) > start;
            if !same_file || span > READ_BYTES_MAX || payload > payload_max {
                break;
            }
            stretch.entries.push((index, next.offset, next.length));
        }
        Some(stretch)
    }

    /// Reads the entries, and checks each. Blocks.
    ///
    /// # Errors
    /// `Io`; `DataLoss` when one of them fails its check.
    pub fn read(&self) -> Result<Vec<Record>, StorageError> {
        let name = self.segment.name();
        let Some((_, start, _)) = self.entries.first() else {
            return Ok(Vec::new());
        };
        let bytes = read_up_to(&*self.segment.file, u64::from(*start), self.bytes())
            .map_err(|e| StorageError::io("read", &name, e))?;
        let bytes = Bytes::from(bytes);
        let mut records = Vec::with_capacity(self.entries.len());
        for (index, offset, length) in &self.entries {
            let at = (offset - start) as usize;
            records.push(self.check(&bytes, at, *index, *length).ok_or_else(|| {
                StorageError::DataLoss {
                    file: name.clone(),
                    offset: u64::from(*offset),
                    first_index: Some(*index),
                    last_index: Some(*index),
                    reason: "an entry fails its check when it is read back".to_owned(),
                }
            })?);
        }
        Ok(records)
    }

    fn check(&self, bytes: &Bytes, at: usize, index: u64, length: u32) -> Option<Record> {
        let found = format::decode_record(self.segment.crc_seed, self.segment.epoch, bytes, at)?;
        let fits = found.kind == RecordKind::Entry
            && found.index == index
            && found.length == length as usize;
        fits.then(|| Record {
            group: found.group,
            term: found.term,
            index: found.index,
            payload: bytes.slice(found.payload_range()),
        })
    }
}

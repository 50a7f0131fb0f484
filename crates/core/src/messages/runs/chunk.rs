//! Neighbouring runs, packed: each is encoded as its difference from the run that its predecessor
//! predicts. The publishes of one entry mostly match the prediction and then cost nothing at all; a run
//! that shares nothing with its predecessor costs some 10 bytes.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::collections::on_demand::OnDemand;
use crate::collections::varint::{put_varint, varint};
use crate::data::id::{MessageId, Offset, WallTime, saturating_u32};
use crate::data::limits;
use crate::data::row::{Run, RunSeries};

/// Bit flags for the fields in which a run differs from the predicted one. A flags byte of 0 is followed by a count of predicted runs.
mod differs {
    pub(super) const COUNT: u8 = 1;
    pub(super) const ID: u8 = 2;
    pub(super) const INDEX: u8 = 4;
    pub(super) const PLACE: u8 = 8;
    pub(super) const ITEM: u8 = 16;
    pub(super) const TIME: u8 = 32;
    pub(super) const BYTES: u8 = 64;
    /// `Run::shared` is the opposite of the previous run's. No value is encoded for this flag.
    pub(super) const SHARED: u8 = 128;
}

/// The state of the delta encoding: the previous run, and the gaps used to predict the next one.
#[derive(Clone, Copy, Default)]
struct Cursor {
    run: Run,
    /// Ids between the last message of a run and the first of the next.
    id_gap: u64,
    /// The number of commands in the log entry between one run's publish and the next run's.
    place_gap: u32,
}

impl Cursor {
    fn expected(&self) -> Run {
        self.ahead(1)
    }

    /// Predicts the run `n` steps ahead, assuming that the gaps stay the same.
    fn ahead(&self, n: u32) -> Run {
        let mut run = self.run;
        let id_step = self.id_step().wrapping_mul(u64::from(n));
        run.first_message_id.0 = run.first_message_id.0.wrapping_add(id_step);
        let place_step = self.place_step().wrapping_mul(n);
        run.body.position.place = run.body.position.place.wrapping_add(place_step);
        run
    }

    fn id_step(&self) -> u64 {
        u64::from(self.run.count).wrapping_add(self.id_gap)
    }

    fn place_step(&self) -> u32 {
        self.place_gap.wrapping_add(1)
    }

    /// Encodes into `bytes` how `next` differs from the predicted run, and advances the cursor to `next`.
    fn write(&mut self, next: Run, bytes: &mut Vec<u8>) {
        let before = self.run;
        let flags_at = bytes.len();
        bytes.push(0);
        let mut flags = 0;
        let mut tell = |flag: u8, value: u64| {
            flags |= flag;
            put_varint(bytes, value);
        };
        if next.count != before.count {
            tell(differs::COUNT, u64::from(next.count));
        }
        let after = before.first_message_id.0;
        let after = after.wrapping_add(u64::from(before.count));
        let id_gap = next.first_message_id.0.wrapping_sub(after);
        if id_gap != self.id_gap {
            tell(differs::ID, zigzag(id_gap));
            self.id_gap = id_gap;
        }
        let (was, is) = (before.body.position, next.body.position);
        if is.index != was.index {
            tell(differs::INDEX, zigzag(is.index.wrapping_sub(was.index)));
            if is.place != 0 {
                tell(differs::PLACE, u64::from(is.place));
            }
        } else {
            let place_gap = is.place.wrapping_sub(was.place).wrapping_sub(1);
            if place_gap != self.place_gap {
                tell(differs::PLACE, u64::from(place_gap));
                self.place_gap = place_gap;
            }
        }
        if next.body.item != before.body.item {
            tell(differs::ITEM, u64::from(next.body.item));
        }
        if next.published_at != before.published_at {
            let later = next.published_at.0.wrapping_sub(before.published_at.0);
            tell(differs::TIME, zigzag(later));
        }
        if next.bytes != before.bytes {
            tell(differs::BYTES, next.bytes);
        }
        if next.shared != before.shared {
            flags |= differs::SHARED;
        }
        if let Some(place) = bytes.get_mut(flags_at) {
            *place = flags;
        }
        self.run = next;
    }

    /// Decodes the next run from `flags` and `bytes`, and advances the cursor to it.
    fn read(&mut self, flags: u8, bytes: &mut &[u8]) -> Option<()> {
        let before = self.run;
        let mut next = before;
        let mut value = |flag: u8| match flags & flag {
            0 => Some(None),
            _ => varint(bytes).map(Some),
        };
        if let Some(count) = value(differs::COUNT)? {
            next.count = count as u32;
        }
        if let Some(gap) = value(differs::ID)? {
            self.id_gap = unzigzag(gap);
        }
        let step = u64::from(before.count).wrapping_add(self.id_gap);
        next.first_message_id = MessageId(before.first_message_id.0.wrapping_add(step));
        let position = &mut next.body.position;
        if let Some(further) = value(differs::INDEX)? {
            position.index = position.index.wrapping_add(unzigzag(further));
            position.place = value(differs::PLACE)?.unwrap_or(0) as u32;
        } else {
            if let Some(gap) = value(differs::PLACE)? {
                self.place_gap = gap as u32;
            }
            position.place = position.place.wrapping_add(self.place_step());
        }
        if let Some(item) = value(differs::ITEM)? {
            next.body.item = item as u32;
        }
        if let Some(later) = value(differs::TIME)? {
            let time = before.published_at.0.wrapping_add(unzigzag(later));
            next.published_at = WallTime(time);
        }
        if let Some(bytes) = value(differs::BYTES)? {
            next.bytes = bytes;
        }
        next.shared = before.shared != (flags & differs::SHARED != 0);
        self.run = next;
        Some(())
    }
}

/// The last run of a chunk that still grows, not packed yet.
struct Tail {
    run: Run,
    /// The encoder's state after the last packed run, which precedes `run`.
    cursor: Cursor,
    /// If the packed bytes end with a repeat marker: (its byte position, its repeat count).
    repeats: Option<(u32, u32)>,
}

/// A saved decoder position between two series of a chunk. Readers start at the nearest one, instead of unpacking all earlier runs.
struct Bookmark {
    /// The number of packed bytes before the bookmark.
    bytes: usize,
    /// The number of messages before the bookmark.
    messages: u64,
    cursor: Cursor,
}

/// The packed bytes between two bookmarks, at least.
const BOOKMARK_GAP_BYTES: usize = 8;
/// A chunk with fewer packed bytes is unpacked quickly enough without bookmarks.
const BOOKMARKED_BYTES_MIN: usize = 48;

/// Runs that follow each other without a gap in the queue's offsets.
pub(crate) struct RunChunk {
    bytes: Vec<u8>,
    pub(super) messages: u64,
    /// Messages that are still in the queue.
    pub(super) live: u64,
    /// The lowest and the highest log index of its bodies, so that a survey of other entries can skip it.
    pub(super) indexes: (u64, u64),
    tail: Option<Box<Tail>>,
    /// Ascending. They take ten times the memory of `bytes`, so only chunks in use have them.
    bookmarks: OnDemand<Vec<Bookmark>>,
}

impl RunChunk {
    pub(super) fn new(run: Run) -> Self {
        let tail = Tail {
            run,
            cursor: Cursor::default(),
            repeats: None,
        };
        Self {
            bytes: Vec::new(),
            messages: u64::from(run.count),
            live: u64::from(run.count),
            indexes: (run.body.position.index, run.body.position.index),
            tail: Some(Box::new(tail)),
            bookmarks: OnDemand::default(),
        }
    }

    /// Whether the chunk takes no more runs.
    pub(super) fn is_closed(&self) -> bool {
        self.tail.is_none()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes.len() >= limits::RUN_CHUNK_BYTES
    }

    #[cfg(test)]
    pub(super) fn packed_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Merges `next` into the last run if it continues that run. With `keeps_sizes`, their bytes per message must be equal, too.
    pub(super) fn joins(&mut self, next: &Run, keeps_sizes: bool) -> bool {
        // Do not merge once a message has left: sizes are averaged over a run, so merging could change a size that was already subtracted.
        if self.live != self.messages {
            return false;
        }
        let Some(tail) = &mut self.tail else {
            return false;
        };
        let last = &mut tail.run;
        let goes_on = last.body.position == next.body.position
            && last.body.item.checked_add(last.count) == Some(next.body.item)
            && last.first_message_id.0.checked_add(u64::from(last.count))
                == Some(next.first_message_id.0)
            && last.published_at == next.published_at
            && last.shared == next.shared
            && (!keeps_sizes || has_equal_shares(last, next));
        let count = last.count.checked_add(next.count);
        let bytes = last.bytes.checked_add(next.bytes);
        let (Some(count), Some(bytes), true) = (count, bytes, goes_on) else {
            return false;
        };
        (last.count, last.bytes) = (count, bytes);
        self.grow(u64::from(next.count));
        true
    }

    fn grow(&mut self, messages: u64) {
        self.messages = self.messages.saturating_add(messages);
        self.live = self.live.saturating_add(messages);
    }

    /// Appends a run. The chunk must not be closed.
    pub(super) fn push(&mut self, run: Run) {
        let (index, (lowest, highest)) = (run.body.position.index, self.indexes);
        self.indexes = (lowest.min(index), highest.max(index));
        self.pack_tail();
        if let Some(tail) = &mut self.tail {
            tail.run = run;
        }
        self.grow(u64::from(run.count));
    }

    fn pack_tail(&mut self) {
        let Some(tail) = &mut self.tail else {
            return;
        };
        if tail.run == tail.cursor.expected() && !self.bytes.is_empty() {
            return self.repeat(1);
        }
        tail.repeats = None;
        tail.cursor.write(tail.run, &mut self.bytes);
    }

    /// Encodes `n` more runs that each match the prediction, as a repeat count.
    fn repeat(&mut self, n: u32) {
        let Some(tail) = &mut self.tail else {
            return;
        };
        let end = saturating_u32(self.bytes.len() as u64);
        let (at, before) = tail.repeats.unwrap_or((end, 0));
        let Some(times) = before.checked_add(n) else {
            tail.repeats = None;
            return self.repeat(n);
        };
        self.bytes.truncate(at as usize);
        self.bytes.push(0);
        put_varint(&mut self.bytes, u64::from(times));
        tail.repeats = Some((at, times));
        tail.cursor.run = tail.cursor.ahead(n);
    }

    /// Packs the last run, and closes the chunk to further runs.
    pub(super) fn close(&mut self) {
        self.pack_tail();
        self.tail = None;
        self.bytes.shrink_to_fit();
    }

    /// Adds stored runs. Returns false if they are invalid.
    pub(super) fn load(&mut self, series: &RunSeries) -> bool {
        let Some(last) = series.runs.checked_sub(1) else {
            return false;
        };
        let run = series.first;
        let messages = u64::from(run.count).checked_mul(u64::from(series.runs));
        let messages = messages.and_then(|more| self.messages.checked_add(more));
        if run.count == 0 || messages.is_none() {
            return false;
        }
        for k in 0..=last.min(1) {
            self.push(series.run(k));
        }
        if last > 1 {
            self.pack_tail();
            if last > 2 {
                self.repeat(last - 2);
            }
            if let Some(tail) = &mut self.tail {
                tail.run = series.run(last);
            }
            self.grow(u64::from(run.count) * u64::from(last - 1));
        }
        true
    }

    /// Rebuilds an open chunk from stored runs, with a live count of 0. `None` if the runs are invalid.
    pub(super) fn restored(stored: &[RunSeries]) -> Option<Self> {
        let (first, others) = stored.split_first()?;
        let mut chunk = Self::new(first.first);
        if first.runs == 0 || first.first.count == 0 {
            return None;
        }
        if first.runs > 1 {
            let rest = RunSeries {
                first: first.run(1),
                runs: first.runs - 1,
                ..*first
            };
            if !chunk.load(&rest) {
                return None;
            }
        }
        if !others.iter().all(|series| chunk.load(series)) {
            return None;
        }
        chunk.live = 0;
        Some(chunk)
    }

    /// The runs, in order, with the offset of each series' first message.
    pub(super) fn series(&self, first: Offset) -> Unpacking<'_> {
        Unpacking {
            bytes: &self.bytes,
            cursor: Cursor::default(),
            tail: self.tail.as_ref().map(|tail| tail.run),
            next: first,
        }
    }

    /// Like `series`, but may skip the runs before `from`. If only the newest run is needed, as for waiting consumers, nothing is unpacked.
    pub(super) fn series_from(&self, first: Offset, from: Offset) -> Unpacking<'_> {
        if let Some(tail) = &self.tail {
            let next = first.plus(self.messages.saturating_sub(u64::from(tail.run.count)));
            if from >= next {
                return Unpacking {
                    bytes: &[],
                    next,
                    ..self.series(first)
                };
            }
        }
        self.series_from_bookmark(first, from)
    }

    fn series_from_bookmark(&self, first: Offset, from: Offset) -> Unpacking<'_> {
        let mut series = self.series(first);
        let before = self
            .bookmarks
            .partition_point(|mark| first.plus(mark.messages) <= from);
        if let Some(mark) = self.bookmarks.get(before.wrapping_sub(1))
            && let Some(rest) = self.bytes.get(mark.bytes..)
        {
            (series.bytes, series.cursor) = (rest, mark.cursor);
            series.next = first.plus(mark.messages);
        }
        series
    }

    /// Adds bookmarks up to the end of the packed runs. Returns whether these are the chunk's first.
    pub(super) fn add_bookmarks(&mut self) -> bool {
        let (had, end) = (
            self.bookmarks.last().map(|mark| mark.bytes),
            self.bytes.len(),
        );
        let mut marked = had.unwrap_or(0);
        if end < BOOKMARKED_BYTES_MIN.max(marked + 3 * BOOKMARK_GAP_BYTES) {
            return false;
        }
        let mut rest = self.series_from_bookmark(Offset(0), Offset(u64::MAX));
        let mut added = Vec::with_capacity((end - marked) / BOOKMARK_GAP_BYTES);
        // No bookmark follows the last series, whose repeat count may still grow.
        while rest.next().is_some() && !rest.bytes.is_empty() {
            let bytes = end - rest.bytes.len();
            if bytes >= marked + BOOKMARK_GAP_BYTES {
                marked = bytes;
                added.push(Bookmark {
                    bytes,
                    messages: rest.next.0,
                    cursor: rest.cursor,
                });
            }
        }
        self.bookmarks.extend(added);
        had.is_none() && marked > 0
    }

    pub(super) fn drop_bookmarks(&mut self) {
        self.bookmarks = OnDemand::default();
    }

    #[cfg(test)]
    pub(super) fn has_bookmarks(&self) -> bool {
        !self.bookmarks.is_empty()
    }
}

/// Whether two runs have the same average bytes per message.
fn has_equal_shares(one: &Run, other: &Run) -> bool {
    let product = |bytes: u64, count: u32| u128::from(bytes) * u128::from(count);
    product(one.bytes, other.count) == product(other.bytes, one.count)
}

/// Reads a chunk.
pub(crate) struct Unpacking<'a> {
    bytes: &'a [u8],
    cursor: Cursor,
    tail: Option<Run>,
    next: Offset,
}

impl Iterator for Unpacking<'_> {
    type Item = (Offset, RunSeries);

    fn next(&mut self) -> Option<Self::Item> {
        let series = match self.bytes.split_first() {
            None => RunSeries::one(self.tail.take()?),
            Some((flags, rest)) => {
                self.bytes = rest;
                self.packed(*flags)?
            }
        };
        let first = self.next;
        self.next = first.plus(series.messages());
        Some((first, series))
    }
}

impl Unpacking<'_> {
    /// Decodes one series: the run whose flags byte is `flags`, plus the runs of a repeat count that follows.
    fn packed(&mut self, flags: u8) -> Option<RunSeries> {
        let first = if flags == 0 {
            self.cursor.expected()
        } else {
            self.cursor.read(flags, &mut self.bytes)?;
            // Common case: no repeat marker (a 0 byte) follows, so the series has one run.
            let Some((0, rest)) = self.bytes.split_first() else {
                return Some(RunSeries::one(self.cursor.run));
            };
            self.bytes = rest;
            self.cursor.run
        };
        let repeats = varint(&mut self.bytes)? as u32;
        self.cursor.run = self.cursor.ahead(repeats);
        let runs = repeats.checked_add(u32::from(flags != 0))?;
        if runs == 1 {
            return Some(RunSeries::one(first));
        }
        Some(RunSeries {
            first,
            runs,
            id_step: self.cursor.id_step(),
            place_step: self.cursor.place_step(),
        })
    }
}

/// Zigzag encoding: maps small differences of either sign to small numbers.
fn zigzag(difference: u64) -> u64 {
    let signed = difference as i64;
    ((signed << 1) ^ (signed >> 63)) as u64
}

fn unzigzag(value: u64) -> u64 {
    (value >> 1) ^ (value & 1).wrapping_neg()
}

//! Compact storage for the id, body location, time and size of each message in a queue.
//!
//! The messages of one publish form a *run*; consecutive runs are packed into *chunks* of a few hundred
//! bytes. A chunk is one stored row, and is kept until its last message has left. A backlog therefore
//! costs a few bytes per publish, and consuming messages does not rewrite their chunk.

mod chunk;
mod reader;

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Range;

use crate::collections::on_demand::OnDemand;
use crate::collections::tracked::Tracked;
use crate::data::id::{MessageId, Offset, saturating_u32};
use crate::data::pages::PageRef;
use crate::data::row::{Run, RunSeries};
use crate::data::status::Output;

pub(crate) use chunk::RunChunk;
pub(crate) use reader::RunReader;

/// How many chunks of a queue may have bookmarks.
const BOOKMARKED_CHUNKS_MAX: usize = 16;

/// Messages of a range that came with one entry of the log, as reported by [`Runs::each_in`].
pub(crate) struct EntryPart {
    /// Log index of the entry.
    pub(crate) index: u64,
    pub(crate) messages: u64,
    /// The total size of these messages.
    pub(crate) bytes: u64,
    /// The first message's id, if other queues may hold copies of these messages. In that case they all come from one publish.
    pub(crate) shared: Option<MessageId>,
}

impl EntryPart {
    /// The bytes of a result or traceback, which count as one message.
    pub(crate) fn of_output(output: Output) -> Self {
        Self {
            index: output.index,
            messages: 1,
            bytes: output.bytes.get().into(),
            shared: None,
        }
    }

    /// The bytes of a page, which count as one message.
    pub(crate) fn of_page(page: &PageRef) -> Self {
        Self {
            index: page.index,
            messages: 1,
            bytes: page.bytes.into(),
            shared: None,
        }
    }

    /// All messages of a run.
    pub(crate) fn of(run: &Run) -> Self {
        Self {
            index: run.body.position.index,
            messages: u64::from(run.count),
            bytes: run.bytes,
            shared: run.shared.then_some(run.first_message_id),
        }
    }
}

/// The runs of one queue, packed into chunks.
#[derive(Default)]
pub(crate) struct Runs {
    pub(crate) chunks: Tracked<Offset, Box<RunChunk>>,
    /// The chunks that got bookmarks, oldest first.
    bookmarked: OnDemand<Vec<Offset>>,
}

impl Runs {
    /// Adds a run at `at`, which must be the queue's next offset. With `keeps_sizes`, it is merged into the previous run only if both have
    /// the same bytes per message.
    pub(crate) fn append(&mut self, at: Offset, run: Run, keeps_sizes: bool) {
        let last = self.chunks.last_unmarked(..);
        let open =
            last.filter(|(first, chunk)| !chunk.is_closed() && first.plus(chunk.messages) == at);
        let Some((first, chunk)) = open else {
            self.chunks.insert(at, Box::new(RunChunk::new(run)));
            return;
        };
        let first = *first;
        if !chunk.joins(&run, keeps_sizes) {
            if chunk.is_full() {
                chunk.close();
                self.chunks.insert(at, Box::new(RunChunk::new(run)));
            } else {
                chunk.push(run);
            }
        }
        self.chunks.mark(&first);
    }

    /// The run that holds this offset, and where it begins.
    pub(crate) fn at(&self, at: Offset) -> Option<(Offset, Run)> {
        RunReader::in_memory(self).at(at)
    }

    /// Speeds up lookups near `at`, where messages are being delivered.
    pub(crate) fn bookmark(&mut self, at: Offset) {
        if let Some((&start, chunk)) = self.chunks.last_unmarked(..=at)
            && chunk.add_bookmarks()
        {
            self.note_bookmarked(start);
        }
    }

    fn note_bookmarked(&mut self, start: Offset) {
        if self.bookmarked.len() == BOOKMARKED_CHUNKS_MAX
            && let Some(oldest) = self.chunks.get_unmarked(&self.bookmarked.remove(0))
        {
            oldest.drop_bookmarks();
        }
        self.bookmarked.push(start);
    }

    /// Visits the messages of `first..end`, grouped by log entry. Returns false if some offset is in
    /// no run.
    pub(crate) fn each_in(
        &self,
        first: Offset,
        end: Offset,
        mut each: impl FnMut(EntryPart),
    ) -> bool {
        let mut at = first;
        while at < end {
            let Some((start, chunk)) = self.chunks.last_in(..=at) else {
                return false;
            };
            let stop = end.min(start.plus(chunk.messages));
            if stop <= at {
                return false;
            }
            each_part(chunk, *start, at, stop, &mut each);
            at = stop;
        }
        true
    }

    /// Visits the runs that contain `first..end`, each with its start, until `each` returns false. Returns whether it has reached `end`.
    pub(super) fn each_run_in(
        &self,
        first: Offset,
        end: Offset,
        mut each: impl FnMut(Offset, Run) -> bool,
    ) -> bool {
        let mut at = first;
        while at < end {
            let Some((start, chunk)) = self.chunks.last_in(..=at) else {
                return false;
            };
            let stop = end.min(start.plus(chunk.messages));
            if stop <= at || !each_run(chunk, *start, at, stop, &mut each) {
                return false;
            }
            at = stop;
        }
        true
    }

    /// The offsets of each chunk that begins at or after `from`.
    pub(super) fn chunks_from(&self, from: Offset) -> impl Iterator<Item = Range<u64>> {
        let chunks = self.chunks.range(from..);
        chunks.map(|(at, chunk)| at.0..at.plus(chunk.messages).0)
    }

    /// About where the chunks end whose bodies are all in log entries before `index`. It relies on the order of most bodies.
    pub(crate) fn end_before_entry(&self, index: u64, mut end: Offset) -> Offset {
        let mut first = Offset(0);
        while first < end {
            let middle = first.plus((end.0 - first.0) / 2);
            match self.chunks.last_in(..=middle) {
                Some((at, chunk)) if chunk.indexes.1 >= index => end = first.max(*at),
                _ => first = middle.plus(1),
            }
        }
        end
    }

    /// Skips the chunks of `first..end` that have no body in the log entries `indexes`, at most `skips_max` of them. Returns the messages
    /// that remain of the next chunk, which are none if it stopped early, and how many chunks it has skipped.
    pub(super) fn seek_bodies(
        &self,
        Range { start: first, end }: Range<Offset>,
        indexes: &Range<u64>,
        skips_max: usize,
    ) -> (Range<Offset>, usize) {
        let start = self.chunks.last_in(..=first).map_or(first, |(at, _)| *at);
        let mut skipped = 0;
        for (at, chunk) in self.chunks.range(start..end) {
            let (from, (lowest, highest)) = (first.max(*at), chunk.indexes);
            let to = end.min(at.plus(chunk.messages));
            if from < to && lowest < indexes.end && highest >= indexes.start {
                return (from..to, skipped);
            }
            if skipped == skips_max {
                return (from..from, skipped);
            }
            skipped += 1;
        }
        (end..end, skipped)
    }

    /// Forgets the messages `first..end`, and reports them as [`Runs::each_in`] does.
    pub(crate) fn forget(
        &mut self,
        first: Offset,
        end: Offset,
        mut each: impl FnMut(EntryPart),
    ) -> Result<(), &'static str> {
        let mut at = first;
        while at < end {
            let Some((start, chunk)) = self.chunks.last_unmarked(..=at) else {
                return Err("a message has no run");
            };
            let start = *start;
            let stop = end.min(start.plus(chunk.messages));
            let messages = stop.0.saturating_sub(at.0);
            if messages == 0 {
                return Err("a message has no run");
            }
            let Some(live) = chunk.live.checked_sub(messages) else {
                return Err("a message left its run twice");
            };
            chunk.live = live;
            each_part(chunk, start, at, stop, &mut each);
            if live == 0 {
                self.chunks.remove(&start);
            } else if chunk.add_bookmarks() {
                self.note_bookmarked(start);
            }
            at = stop;
        }
        Ok(())
    }

    #[cfg(test)]
    /// All runs, in the order of their offsets; some of their messages may have left.
    pub(crate) fn series(&self) -> impl Iterator<Item = (Offset, RunSeries)> {
        let chunks = self.chunks.iter();
        chunks.flat_map(|(first, chunk)| chunk.series(*first))
    }

    /// Loads a stored chunk; the queue's next offset is `next`. Returns false if the chunk is invalid.
    pub(crate) fn load(&mut self, first: Offset, stored: &[RunSeries], next: Offset) -> bool {
        restored(first, stored, next).is_some_and(|chunk| self.chunks.load(first, chunk))
    }

    /// Adds the chunks of a page, whose messages the caller must `revive`.
    pub(super) fn put_back(&mut self, paged: &Self, next: Offset) {
        for (first, chunk) in paged.chunks.iter() {
            if let Some(chunk) = restored(*first, &stored(*first, chunk), next) {
                self.chunks.insert(*first, chunk);
            }
        }
    }

    /// Counts the stored messages `first..end` as live and reports them. Returns false if they are not stored.
    pub(crate) fn revive(
        &mut self,
        first: Offset,
        end: Offset,
        each: impl FnMut(EntryPart),
    ) -> bool {
        let mut at = first;
        while at < end {
            let Some((start, chunk)) = self.chunks.last_unmarked(..=at) else {
                return false;
            };
            let stop = end.min(start.plus(chunk.messages));
            let messages = stop.0.saturating_sub(at.0);
            chunk.live = chunk.live.saturating_add(messages);
            if messages == 0 || chunk.live > chunk.messages {
                return false;
            }
            at = stop;
        }
        first < end && self.each_in(first, end, each)
    }

    /// Whether every chunk has at least one live message.
    pub(crate) fn all_live(&self) -> bool {
        self.chunks.values().all(|chunk| chunk.live > 0)
    }
}

/// The chunk of a stored row, if that is valid in a queue whose next offset is `next`.
fn restored(first: Offset, stored: &[RunSeries], next: Offset) -> Option<Box<RunChunk>> {
    let mut chunk = RunChunk::restored(stored)?;
    if first
        .0
        .checked_add(chunk.messages)
        .filter(|end| *end <= next.0)?
        < next.0
    {
        chunk.close();
    }
    Some(Box::new(chunk))
}

/// Unpacks a chunk into the form that its row stores.
pub(crate) fn stored(first: Offset, chunk: &RunChunk) -> Vec<RunSeries> {
    chunk.series(first).map(|(_, series)| series).collect()
}

/// Visits the runs of the chunk that begins at `start`, clipped to `from..to`.
fn each_part(
    chunk: &RunChunk,
    start: Offset,
    from: Offset,
    to: Offset,
    each: &mut impl FnMut(EntryPart),
) {
    for (first, series) in chunk.series_from(start, from) {
        let end = first.plus(series.messages());
        if end <= from {
            continue;
        }
        let skip = from.max(first).0.saturating_sub(first.0);
        let upto = to.min(end).0.saturating_sub(first.0);
        if series.first.shared {
            each_shared(&series, skip, upto, each);
        } else {
            each(EntryPart {
                index: series.first.body.position.index,
                messages: upto.saturating_sub(skip),
                bytes: series
                    .bytes_before(upto)
                    .saturating_sub(series.bytes_before(skip)),
                shared: None,
            });
        }
        if end >= to {
            return;
        }
    }
}

/// Visits the messages `from..to` of a series run by run, since their copies in other queues are counted by id.
fn each_shared(series: &RunSeries, from: u64, to: u64, each: &mut impl FnMut(EntryPart)) {
    let count = u64::from(series.first.count).max(1);
    let mut at = from;
    while at < to {
        let (k, into) = (at / count, at % count);
        let stop = to.min(at - into + count);
        let run = series.run(saturating_u32(k));
        let alone = RunSeries::one(run);
        let bytes = alone.bytes_before(into + stop - at);
        each(EntryPart {
            index: run.body.position.index,
            messages: stop - at,
            bytes: bytes.saturating_sub(alone.bytes_before(into)),
            shared: Some(run.id_at(into)),
        });
        at = stop;
    }
}

/// Visits the single runs in `from..to` of the chunk that begins at `start`. Returns false if `each` did.
fn each_run(
    chunk: &RunChunk,
    start: Offset,
    from: Offset,
    to: Offset,
    each: &mut impl FnMut(Offset, Run) -> bool,
) -> bool {
    for (first, series) in chunk.series_from(start, from) {
        if first.plus(series.messages()) <= from {
            continue;
        }
        let count = u64::from(series.first.count).max(1);
        let skip = from.max(first).0.saturating_sub(first.0) / count;
        for k in skip..u64::from(series.runs) {
            let begins = first.plus(k.saturating_mul(count));
            if begins >= to {
                return true;
            }
            if !each(begins, series.run(saturating_u32(k))) {
                return false;
            }
        }
    }
    true
}

#[cfg(test)]
mod tests;

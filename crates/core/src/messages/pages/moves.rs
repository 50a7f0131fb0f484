//! Takes parts of a stream's index out of the memory, and brings them back.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use super::PageSource;
use crate::collections::spans::Spans;
use crate::data::id::Offset;
use crate::data::limits::{PAGE_ITEMS, PAGED_BODIES_INDEXES, RUN_CHUNK_ITEMS};
use crate::data::pages::{PageContents, PageKey, PageKind, PageRef, PageRow, PagedBodies};
use crate::messages::Messages;
use crate::messages::live_counts::KeptBy;
use crate::messages::runs::{self, EntryPart};
use crate::messages::store::{MessageStore, Source};

impl Messages {
    /// The units that pages are made of, which are in memory and begin at or after a key: each with its offsets and its number of items.
    pub(crate) fn units_from(
        &self,
        PageKey { kind, first }: PageKey,
    ) -> Box<dyn Iterator<Item = (Range<u64>, usize)> + '_> {
        let from = Offset(first).max(self.first_offset);
        match kind {
            PageKind::Runs => Box::new(self.runs.chunks_from(from).map(|it| (it, RUN_CHUNK_ITEMS))),
            PageKind::Keys => Box::new(
                self.keys
                    .ranges_from(from)
                    .map(|it| (it.start.0..it.end.0, 1)),
            ),
            PageKind::Pieces(partition) => Box::new(self.partitions().units_from(
                partition,
                first,
                self.first_offset,
            )),
        }
    }

    /// What a page from `key` up to `end` would have; `None` if there can be no such page.
    pub(crate) fn contents_of(&self, key: PageKey, end: u64) -> Option<PageContents> {
        let (mut units, mut items) = (Vec::new(), 0);
        for (unit, more) in self
            .units_from(key)
            .take_while(|(unit, _)| unit.start < end)
        {
            items += more;
            units.push((items <= 2 * PAGE_ITEMS).then_some(unit)?);
        }
        let next_page = self
            .pages()
            .from(key.kind, key.first)
            .find(|(first, _)| *first < end);
        if (units.first()?.start, units.last()?.end) != (key.first, end) || next_page.is_some() {
            return None;
        }
        let (mut contents, starts) = (
            PageContents::default(),
            units.iter().map(|it| Offset(it.start)),
        );
        match key.kind {
            PageKind::Runs => {
                let chunk = |at| Some((at, runs::stored(at, self.runs.chunks.get(&at)?)));
                contents.runs = starts.map(chunk).collect::<Option<_>>()?;
                // The page's row has their size as a `u64`.
                let mut series = contents.runs.iter().flat_map(|(_, chunk)| chunk);
                series.try_fold(0_u64, |sum, it| {
                    sum.checked_add(it.first.bytes.checked_mul(it.runs.into())?)
                })?;
            }
            PageKind::Keys => {
                let mut keys = Spans::new();
                for (at, unit) in starts.zip(&units) {
                    keys.insert(at, unit.end - unit.start, self.keys.get(at)?);
                }
                contents.keys = keys.chunks.rows().collect();
            }
            PageKind::Pieces(partition) => {
                contents.pieces = self.partitions().pieces_to_page(partition, &units)?
            }
        }
        Some(contents)
    }
}

impl MessageStore {
    /// Sets the source of pages for all streams.
    pub(crate) fn read_pages_from(&mut self, source: &Arc<dyn PageSource>) {
        let streams = self
            .slots
            .iter_mut()
            .filter_map(|it| it.stream.as_deref_mut());
        for pages in streams.filter_map(|stream| stream.pages.existing_mut()) {
            pages.source = Some(Arc::clone(source));
        }
        self.page_source = Some(Arc::clone(source));
    }

    /// Replaces a range of the index by a page. `contents` are from [`Messages::contents_of`].
    pub(crate) fn page_out(
        &mut self,
        source: Source,
        key: PageKey,
        end: u64,
        contents: &PageContents,
        stored: PageRef,
    ) {
        let mut row = PageRow {
            end,
            stored,
            ..PageRow::default()
        };
        let (first, end) = (Offset(key.first), Offset(end));
        if key.kind == PageKind::Runs {
            self.summarise_runs(source, first..end, &mut row);
        }
        let messages = &mut *self.slots[source.slot()];
        let Some(stream) = messages.stream.as_deref_mut() else {
            return;
        };
        match key.kind {
            PageKind::Runs => {
                for (at, _) in &contents.runs {
                    messages.runs.chunks.remove(at);
                }
                stream.totals.thin_marks(first..end);
            }
            PageKind::Keys => messages.keys.remove(first, end),
            PageKind::Pieces(partition) => {
                stream
                    .partitions
                    .page_out((partition, key.first), &contents.pieces, &mut row);
            }
        }
        self.live.add_page(&row);
        stream.pages.source.clone_from(&self.page_source);
        stream.pages.rows.insert(key, Box::new(row));
        self.changed.insert(messages.owner);
    }

    /// Moves the counts of these messages' bodies into the row of their page.
    fn summarise_runs(
        &mut self,
        source: Source,
        Range { start: mut at, end }: Range<Offset>,
        row: &mut PageRow,
    ) {
        let (messages, mut bodies) = (&self.slots[source.slot()], BTreeMap::new());
        row.first_message = messages.past_gap(at);
        while let Some(stored) = messages.stored_range(at, end) {
            messages
                .runs
                .each_in(stored.start, stored.end, |part: EntryPart| {
                    self.live.sub(&part, KeptBy::Stream);
                    let sum =
                        bodies
                            .entry(part.index / PAGED_BODIES_INDEXES)
                            .or_insert(PagedBodies {
                                first_index: part.index,
                                ..PagedBodies::default()
                            });
                    sum.first_index = sum.first_index.min(part.index);
                    sum.last_index = sum.last_index.max(part.index);
                    sum.messages += part.messages;
                    sum.bytes += part.bytes;
                });
            at = stored.end;
        }
        let time = |at| {
            messages
                .get(at)
                .map(|it| it.published_at)
                .unwrap_or_default()
        };
        (row.first_time, row.last_time) = (
            time(row.first_message),
            time(Offset(at.0.saturating_sub(1))),
        );
        row.bodies = bodies.into_values().collect();
        row.bodies.shrink_to_fit();
    }

    /// Brings the runs and keys of these messages back into the memory, with the rest of their pages.
    #[inline]
    pub(crate) fn page_in(&mut self, source: Source, first: Offset, end: Offset) {
        if !self[source].pages().rows.is_empty() {
            self.page_in_kind(source, PageKind::Runs, first, end);
            self.page_in_kind(source, PageKind::Keys, first, end);
        }
    }

    pub(in crate::messages) fn page_in_kind(
        &mut self,
        source: Source,
        kind: PageKind,
        first: Offset,
        end: Offset,
    ) {
        while let Some((start, row)) = self[source].pages().first_in(kind, first, end) {
            let (page, stop) = (self[source].pages().read(&row.stored), Offset(row.end));
            self.drop_page(
                source,
                PageKey {
                    kind,
                    first: start.0,
                },
            );
            let messages = &mut *self.slots[source.slot()];
            for (at, span) in page.keys.iter() {
                messages.keys.insert(at, span.count, span.value);
            }
            messages.runs.put_back(&page.runs, messages.next_offset);
            let mut at = start;
            while kind == PageKind::Runs
                && let Some((first, count)) = messages
                    .unfreed_range(at)
                    .filter(|(first, _)| *first < stop)
            {
                at = stop.min(first.plus(count));
                (messages.runs).revive(first, at, |part| self.live.add(&part, KeptBy::Stream));
            }
        }
    }

    /// Forgets a page whose contents are in the memory again.
    pub(in crate::messages) fn drop_page(&mut self, source: Source, key: PageKey) {
        let messages = &mut *self.slots[source.slot()];
        if let Some(row) = messages
            .stream
            .as_deref_mut()
            .and_then(|it| it.pages.rows.remove(&key))
        {
            self.live.sub_page(&row);
            self.changed.insert(messages.owner);
        }
    }

    /// Counts a stream's pages after a restore. Returns false if one does not fit the stream.
    pub(in crate::messages) fn revive_pages(&mut self, source: Source) -> bool {
        let messages = &mut *self.slots[source.slot()];
        let Some(stream) = messages.stream.as_deref_mut() else {
            return false;
        };
        let mut before = None;
        stream.pages.rows.iter().all(|(key, row)| {
            let follows = before.replace((key.kind, row.end)) <= Some((key.kind, key.first));
            let is_in_one_range = |it: &PagedBodies| {
                it.first_index <= it.last_index
                    && it.first_index / PAGED_BODIES_INDEXES == it.last_index / PAGED_BODIES_INDEXES
            };
            let fits = match key.kind {
                PageKind::Runs => {
                    row.end <= messages.next_offset.0
                        && !(key.first + 1..row.end).contains(&messages.first_offset.0)
                }
                PageKind::Keys => row.end <= messages.next_offset.0,
                PageKind::Pieces(partition) => {
                    stream.partitions.attach((partition, key.first), row)
                }
            };
            let is_valid =
                follows && key.first < row.end && fits && row.bodies.iter().all(is_in_one_range);
            if is_valid {
                self.live.add_page(row);
                messages.bytes += row
                    .bodies
                    .iter()
                    .map(|it| u128::from(it.bytes))
                    .sum::<u128>();
            }
            is_valid
        })
    }
}

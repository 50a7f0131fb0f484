//! The kept messages of a stream: their first offset, how many they are, and what retention cuts of them.
//!
//! A cut only moves `first_offset`, so it takes no longer for a million messages than for a thousand. `freeing` removes them afterwards.

use alloc::boxed::Box;

use super::Messages;
use super::batch_keys::BatchKeys;
use super::gaps::Gaps;
use super::pages::Pages;
use super::partitions::Partitions;
use super::places::DELETED;
use super::store::{MessageStore, Source};
use super::totals::Totals;
use super::uncommitted::Uncommitted;
use crate::collections::on_demand::Empty;
use crate::collections::on_demand::OnDemand;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::pages::PageKind;
use crate::data::partitions::Compacted;
use crate::data::places::TimedOffset;
use crate::data::row::{Run, StreamRow};
use crate::data::settings::QueueSettings;
use crate::data::view::{QueueView, StreamView};
use crate::messages::priority::Priority;

/// The extra state that the [`Messages`] of a stream have.
#[derive(Default)]
pub(crate) struct Stream {
    /// See [`StreamRow::freed_below`].
    pub(super) freed_below: Offset,
    /// See [`StreamRow::last_cut_time`].
    last_cut_time: Option<WallTime>,
    /// The expiry times of messages that have their own time to live. An expired message stays in the stream, but groups skip it.
    pub(crate) expiries: Spans<WallTime>,
    /// The kept messages that are deleted. Derived from `expiries`: see `places`.
    pub(super) deleted: Spans<()>,
    pub(crate) gaps: OnDemand<Gaps>,
    pub(super) uncommitted: OnDemand<Uncommitted>,
    /// See [`StreamRow::aborted`].
    pub(crate) aborted: u64,
    pub(crate) compacted: Compacted,
    pub(crate) partitions: OnDemand<Partitions>,
    pub(crate) batch_keys: OnDemand<BatchKeys>,
    pub(crate) pages: OnDemand<Pages>,
    /// The number of the stream's consumer groups.
    pub(crate) groups: u64,
    /// For each message that the stream has trimmed, how many groups still have it leased.
    pub(super) held: Spans<u32>,
    /// When the oldest message reaches the maximum age, as registered in [`MessageStore::aging`].
    ages_at: Option<WallTime>,
    pub(super) totals: Totals,
}

impl Messages {
    /// How many messages a stream keeps, with the deleted ones.
    pub(super) fn stored(&self) -> u64 {
        self.next_offset.0.saturating_sub(self.first_offset.0) - self.gaps().uncut
    }

    /// The same without the deleted ones.
    pub(crate) fn kept(&self) -> u64 {
        self.stored() - self.deleted().len()
    }

    /// How many of those its readers can get.
    pub(crate) fn readable(&self) -> u64 {
        self.kept() - self.held_back()
    }

    /// Whether a stream has a message that it could cut.
    fn can_cut(&self) -> bool {
        self.stored() > self.held_back()
    }

    /// See [`Stream::expiries`]; empty for a work queue.
    pub(crate) fn stream_expiries(&self) -> &Spans<WallTime> {
        let stream = self.stream.as_deref();
        stream.map_or(Spans::EMPTY, |stream| &stream.expiries)
    }

    /// When a message expires, if it does.
    pub(crate) fn expires_at(&self, at: Offset) -> Option<WallTime> {
        match &self.stream {
            Some(stream) => stream.expiries.get(at),
            None => self.expiries.get(at),
        }
    }

    /// Whether the stream has trimmed a message with a timestamp at or after `time`.
    pub(crate) fn has_cut(&self, time: WallTime) -> bool {
        let stream = self.stream.as_deref();
        stream.is_some_and(|stream| stream.last_cut_time >= Some(time))
    }

    /// See [`crate::State::timed_offset_before`].
    pub(crate) fn timed_offset_before(&self, end: Offset) -> Option<TimedOffset> {
        let offset = Offset(end.0.checked_sub(1)?);
        let before = self.before_gap(end);
        let time = match before > self.first_offset {
            true => self.get(Offset(before.0 - 1))?.published_at,
            false => self.stream.as_deref()?.last_cut_time.unwrap_or_default(),
        };
        Some(TimedOffset { time, offset })
    }

    /// The offset below which all messages are readable, and have arrived at least `age_ms` before `now`.
    pub(crate) fn older_than(&self, age_ms: u64, now: WallTime) -> Offset {
        let end = match now.0.checked_sub(age_ms) {
            _ if age_ms == 0 => self.next_offset,
            Some(time) => self.offset_at(WallTime(time + 1)),
            None => self.first_offset,
        };
        end.min(self.readable_end())
    }

    /// The first offset that a stream keeps with these settings.
    pub(crate) fn first_to_keep(&self, settings: &QueueSettings, now: WallTime) -> Offset {
        let Some(stream) = self.stream.as_deref().filter(|_| self.can_cut()) else {
            return self.first_offset;
        };
        let by_count = settings.max_messages.map(|max| {
            let surplus = self.stored().saturating_sub(max);
            self.behind(surplus, self.gaps().spans.ranges_from(self.first_offset))
        });
        let first_time = stream.totals.first_time;
        let by_age = settings
            .max_age_ms
            .filter(|age| now.0.checked_sub(*age) >= Some(first_time.0))
            .map(|age| self.older_than(age, now));
        let by_bytes = settings.max_bytes.map(|max| self.newest_bytes_from(max));
        let limits = [by_count, by_age, by_bytes].into_iter().flatten();
        self.cut_point(limits.fold(self.first_offset, Offset::max))
    }

    /// Where a cut of the messages below an offset ends.
    pub(crate) fn cut_point(&self, below: Offset) -> Offset {
        self.before_gap(below.min(self.readable_end()))
    }

    /// Trims the retained messages before `below`, which must not exceed the readable end.
    fn cut(&mut self, below: Offset) {
        let (gaps, last_time) = (
            self.gaps_in(self.first_offset, below),
            self.cut_totals(below),
        );
        self.first_offset = below;
        if let Some(stream) = self.stream.as_deref_mut() {
            stream.deleted.remove(Offset(0), below);
            stream.last_cut_time = last_time.or(stream.last_cut_time);
            if gaps > 0 {
                stream.gaps.uncut -= gaps;
            }
        }
    }

    /// Adds a stream's kept messages to its view, which so far covers only its delayed ones.
    pub(crate) fn stream_view<'a>(&self, view: QueueView<'a>) -> QueueView<'a> {
        let Some(stream) = self.stream.as_deref() else {
            return view;
        };
        let totals = (self.stored() > 0).then_some(&stream.totals);
        let bytes = u64::try_from(stream.totals.bytes()).unwrap_or(u64::MAX);
        let end = self.readable_end();
        let held = self.stored_range(end, self.next_offset);
        QueueView {
            bytes: view.bytes.saturating_add(bytes),
            next_offset: end,
            stream: Some(StreamView {
                first_offset: self.first_offset,
                end_offset: end,
                first_time: totals.map(|totals| totals.first_time),
                last_time: totals.map(|totals| totals.last_time),
                bytes,
                deleted: self.deleted().len() + self.readable_gaps(),
                held_back: self.held_back(),
                held_since: held.and_then(|held| Some(self.get(held.start)?.published_at)),
                aborted: stream.aborted,
                compacted: stream.compacted,
                groups: stream.groups,
            }),
            ..view
        }
    }

    pub(crate) fn stream_row(&self) -> Option<StreamRow> {
        self.stream.as_deref().map(|stream| StreamRow {
            first_offset: self.first_offset,
            end_offset: self.next_offset,
            freed_below: stream.freed_below,
            last_cut_time: stream.last_cut_time,
            aborted: stream.aborted,
            compacted: stream.compacted,
        })
    }

    /// Finds a stream's deleted messages and its totals after a restore. Returns false if the timestamps are out of order.
    pub(super) fn weigh(&mut self) -> bool {
        let Some(stream) = self.stream.as_deref_mut() else {
            return false;
        };
        let from = self.first_offset;
        for (first, span) in stream.expiries.iter() {
            let (first, end) = (first.max(from), first.plus(span.count));
            if span.value == DELETED && first < end {
                stream.deleted.insert(first, end.0 - first.0, ());
            }
        }
        self.derive_totals()
    }
}

impl MessageStore {
    /// Opens a source for the kept messages of a stream. [`MessageStore::close_stream`] closes it.
    pub(crate) fn open_stream(&mut self, owner: QueueId, row: &StreamRow) -> Source {
        let source = self.open(owner, row.end_offset);
        self[source].first_offset = row.first_offset;
        self[source].stream = Some(Box::new(Stream {
            freed_below: row.freed_below,
            last_cut_time: row.last_cut_time,
            aborted: row.aborted,
            compacted: row.compacted,
            ..Stream::default()
        }));
        source
    }

    /// Appends a run to a stream. Its timestamp must not be earlier than that of the stream's last message.
    pub(crate) fn keep(&mut self, source: Source, run: Run, expires_at: Option<WallTime>) {
        let is_oldest = self[source].stored() == 0;
        let first = self.append(source, run, Priority::DEFAULT, true);
        let messages = &mut self[source];
        let Some(stream) = messages.stream.as_deref_mut() else {
            return;
        };
        if is_oldest {
            stream.totals.first_time = run.published_at;
        }
        stream.totals.note_run(first, run.published_at, run.bytes);
        if let Some(at) = expires_at {
            stream.expiries.insert(first, run.count.into(), at);
        }
    }

    /// Cuts the kept messages below an offset. Returns the number of offsets.
    pub(crate) fn cut(&mut self, source: Source, below: Offset) -> u64 {
        let messages = &mut self.slots[source.slot()];
        let count = below.0.saturating_sub(messages.first_offset.0);
        if count > 0 {
            let before = messages.weight();
            messages.cut(below);
            self.meters
                .change(messages.meter, before, messages.weight());
            self.freeing.insert(messages.owner);
            // A page's row does not tell the size of a part of its messages.
            let around = messages
                .pages()
                .first_in(PageKind::Runs, below, below.plus(1));
            if around.is_some_and(|(first, _)| first < below) {
                self.page_in_kind(source, PageKind::Runs, below, below.plus(1));
            }
        }
        count
    }

    /// The stream's (deadline, id) item in `aging`, if the stream still retains a message that has reached the maximum age.
    #[inline]
    pub(crate) fn overdue(&self, source: Source, now: WallTime) -> Option<(WallTime, QueueId)> {
        let messages = &self[source];
        let place = (messages.stream.as_deref()?.ages_at?, messages.owner);
        (place.0 <= now && self.aging.contains(&place)).then_some(place)
    }

    /// Schedules the stream in `aging` for the time at which its oldest message reaches `max_age_ms`; `None` unschedules it.
    pub(crate) fn watch_age(&mut self, source: Source, max_age_ms: Option<u64>) {
        let messages = &mut *self.slots[source.slot()];
        let age = max_age_ms.filter(|_| messages.can_cut());
        let Some(stream) = messages.stream.as_deref_mut() else {
            return;
        };
        let due = age.map(|age| stream.totals.first_time.plus_ms(age));
        if due == stream.ages_at {
            return;
        }
        if let Some(before) = core::mem::replace(&mut stream.ages_at, due) {
            self.aging.remove(&(before, messages.owner));
        }
        self.aging.extend(due.map(|due| (due, messages.owner)));
    }
}

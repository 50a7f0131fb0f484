//! The kept messages of a stream: their first offset, their total size, and the search by time.
//!
//! A cut only moves `first_offset`, so it takes no longer for a million messages than for a thousand. `freeing` removes them afterwards.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use super::batch_keys::BatchKeys;
use super::partitions::Partitions;
use super::places::DELETED;
use super::store::{MessageStore, Source};
use super::{Messages, RunPart};
use crate::collections::on_demand::Empty;
use crate::collections::on_demand::OnDemand;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, QueueId, WallTime, saturating_u32};
use crate::data::places::TimedOffset;
use crate::data::row::{Run, StreamRow};
use crate::data::settings::QueueSettings;
use crate::data::view::{QueueView, StreamView};
use crate::messages::priority::Priority;

/// The number of runs between two [`Mark`]s in a stream's sparse index. It bounds how many runs a search unpacks.
const RUNS_PER_MARK: u32 = 256;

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
    pub(crate) partitions: OnDemand<Partitions>,
    pub(crate) batch_keys: OnDemand<BatchKeys>,
    /// The number of the stream's consumer groups.
    pub(crate) groups: u64,
    /// For each message that the stream has trimmed, how many groups still have it leased.
    pub(super) held: Spans<u32>,
    /// The time of the oldest kept message, if there is any.
    first_time: WallTime,
    /// The time of the newest message.
    last_time: WallTime,
    /// When the oldest message reaches the maximum age, as registered in [`MessageStore::aging`].
    ages_at: Option<WallTime>,
    /// The running byte total at the oldest retained message. Running totals restart at a restore, so only their differences are meaningful.
    bytes_before_first: u128,
    /// The running byte total at the end of the stream.
    bytes_before_end: u128,
    /// A sparse index of the kept messages, ascending. It differs between nodes, and no answer depends on it.
    marks: VecDeque<Mark>,
    runs_since_mark: u32,
}

/// An item of a stream's sparse index: a starting point for searches by offset, time or bytes.
#[derive(Clone, Copy)]
struct Mark {
    offset: Offset,
    time: WallTime,
    bytes_before: u128,
}

impl Stream {
    /// Updates the byte total, the newest time and the sparse index for an appended run.
    fn note_run(&mut self, offset: Offset, time: WallTime, bytes: u64) {
        if self.runs_since_mark == RUNS_PER_MARK {
            self.runs_since_mark = 0;
            self.marks.push_back(Mark {
                offset,
                time,
                bytes_before: self.bytes_before_end,
            });
        }
        self.runs_since_mark += 1;
        self.last_time = time;
        self.bytes_before_end = self.bytes_before_end.saturating_add(bytes.into());
    }

    pub(super) fn kept_bytes(&self) -> u128 {
        self.bytes_before_end - self.bytes_before_first
    }

    /// The last mark for which `is_before` holds. If there is none, a mark for the oldest retained message, which is at `first`.
    fn last_mark(&self, first: Offset, is_before: impl Fn(&Mark) -> bool) -> Mark {
        // Check the first mark before the binary search: most trims remove only a few messages, and end before it.
        let passed = match self.marks.front().is_some_and(&is_before) {
            true => self.marks.partition_point(is_before),
            false => 0,
        };
        let mark = passed.checked_sub(1).and_then(|k| self.marks.get(k));
        mark.copied().unwrap_or(Mark {
            offset: first,
            time: self.first_time,
            bytes_before: self.bytes_before_first,
        })
    }
}

impl Messages {
    /// How many messages a stream keeps, without the deleted ones.
    pub(crate) fn kept(&self) -> u64 {
        self.next_offset.0.saturating_sub(self.first_offset.0) - self.deleted().len()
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
        let time = match offset < self.first_offset {
            true => self.stream.as_deref()?.last_cut_time?,
            false => self.get(offset)?.published_at,
        };
        Some(TimedOffset { time, offset })
    }

    /// The offset of the first retained message with a timestamp at or after `time`, or the end offset if there is none.
    pub(crate) fn offset_at(&self, time: WallTime) -> Offset {
        let mut found = self.next_offset;
        if let Some(stream) = self.stream.as_deref()
            && time <= stream.last_time
        {
            let from = stream.last_mark(self.first_offset, |mark| mark.time < time);
            self.runs.each_run_in(from.offset, found, |start, run| {
                if run.published_at >= time {
                    found = start.max(from.offset);
                }
                run.published_at < time
            });
        }
        found
    }

    /// The first message that a stream keeps with these settings.
    pub(crate) fn first_to_keep(&self, settings: &QueueSettings, now: WallTime) -> Offset {
        let Some(stream) = self.stream.as_deref().filter(|_| self.kept() > 0) else {
            return self.first_offset;
        };
        let by_count = settings
            .max_messages
            .map(|max| Offset(self.next_offset.0.saturating_sub(max)));
        let by_age = settings
            .max_age_ms
            .and_then(|age| now.0.checked_sub(age).map(WallTime))
            .filter(|too_old| stream.first_time <= *too_old)
            .map(|too_old| self.offset_at(too_old.plus_ms(1)));
        let by_bytes = settings
            .max_bytes
            .filter(|max| stream.kept_bytes() > u128::from(*max))
            .map(|max| self.offset_after(stream, stream.bytes_before_end - u128::from(max)));
        let limits = [by_count, by_age, by_bytes].into_iter().flatten();
        limits.fold(self.first_offset, Offset::max)
    }

    /// The first message at which the running byte total is at least `bytes`, or else the newest one. `bytes` must exceed `bytes_before_first`.
    fn offset_after(&self, stream: &Stream, bytes: u128) -> Offset {
        let from = stream.last_mark(self.first_offset, |mark| mark.bytes_before < bytes);
        let mut missing = bytes - from.bytes_before;
        let mut found = Offset(self.next_offset.0.saturating_sub(1));
        self.runs.each_run_in(from.offset, found, |start, run| {
            let (count, whole) = (run.count, u128::from(run.bytes));
            // The first run may begin before the mark. Add its bytes before the mark to `missing`, which then counts from the run's start.
            let passed = saturating_u32(from.offset.0.saturating_sub(start.0));
            missing += u128::from(RunPart { start, run, count }.bytes(start, passed));
            if missing > whole {
                missing -= whole;
                return true;
            }
            let messages = (missing * u128::from(count)).div_ceil(whole.max(1));
            found = found.min(start.plus(u64::try_from(messages).unwrap_or(u64::MAX)));
            false
        });
        found
    }

    /// Trims the retained messages before `below`, which must not exceed the end offset.
    fn cut(&mut self, below: Offset) {
        let Some(stream) = self.stream.as_deref() else {
            return;
        };
        let from = stream.last_mark(self.first_offset, |mark| mark.offset < below);
        let mut bytes_before = from.bytes_before;
        let (mut last_cut_time, mut first_time) = (from.time, from.time);
        let end = below.plus(1).min(self.next_offset);
        self.runs.each_run_in(from.offset, end, |start, run| {
            let (first, count) = (start.max(from.offset), run.count);
            if first < below {
                let cut = saturating_u32(below.min(start.plus(count.into())).0 - first.0);
                bytes_before += u128::from(RunPart { start, run, count }.bytes(first, cut));
                last_cut_time = run.published_at;
            }
            first_time = run.published_at;
            true
        });
        self.first_offset = below;
        if let Some(stream) = self.stream.as_deref_mut() {
            stream.bytes_before_first = bytes_before;
            stream.deleted.remove(Offset(0), below);
            (stream.last_cut_time, stream.first_time) = (Some(last_cut_time), first_time);
            let passed = stream.marks.iter().take_while(|mark| mark.offset <= below);
            stream.marks.drain(..passed.count());
        }
    }

    /// Adds a stream's kept messages to its view, which so far covers only its delayed ones.
    pub(crate) fn stream_view<'a>(&self, view: QueueView<'a>) -> QueueView<'a> {
        let stream = self.stream.as_deref().filter(|_| self.kept() > 0);
        let bytes = u64::try_from(stream.map_or(0, Stream::kept_bytes)).unwrap_or(u64::MAX);
        QueueView {
            bytes: view.bytes.saturating_add(bytes),
            next_offset: self.next_offset,
            stream: Some(StreamView {
                first_offset: self.first_offset,
                end_offset: self.next_offset,
                first_time: stream.map(|stream| stream.first_time),
                last_time: stream.map(|stream| stream.last_time),
                bytes,
                deleted: self.deleted().len(),
                groups: self.stream.as_deref().map_or(0, |stream| stream.groups),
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
        })
    }

    /// Rebuilds a stream's times, byte totals and sparse index after a restore. Returns false if the timestamps are out of order.
    pub(super) fn weigh(&mut self) -> bool {
        let Some(stream) = self.stream.as_deref_mut() else {
            return false;
        };
        let (from, mut is_in_order) = (self.first_offset, true);
        for (first, span) in stream.expiries.iter() {
            let (first, end) = (first.max(from), first.plus(span.count));
            if span.value == DELETED && first < end {
                stream.deleted.insert(first, end.0 - first.0, ());
            }
        }
        self.runs.each_run_in(from, self.next_offset, |start, run| {
            let (first, count) = (start.max(from), run.count);
            if first == from {
                stream.first_time = run.published_at;
            }
            is_in_order = stream.last_time <= run.published_at;
            let kept = count - saturating_u32(first.0 - start.0);
            let bytes = RunPart { start, run, count }.bytes(first, kept);
            stream.note_run(first, run.published_at, bytes);
            is_in_order
        });
        is_in_order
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
            ..Stream::default()
        }));
        source
    }

    /// Appends a run to a stream. Its timestamp must not be earlier than that of the stream's last message.
    pub(crate) fn keep(&mut self, source: Source, run: Run, expires_at: Option<WallTime>) {
        let first = self.append(source, run, Priority::DEFAULT, true);
        let messages = &mut self[source];
        let Some(stream) = messages.stream.as_deref_mut() else {
            return;
        };
        if first == messages.first_offset {
            stream.first_time = run.published_at;
        }
        stream.note_run(first, run.published_at, run.bytes);
        if let Some(at) = expires_at {
            stream.expiries.insert(first, run.count.into(), at);
        }
    }

    /// Cuts the kept messages below an offset. Returns how many.
    pub(crate) fn cut(&mut self, source: Source, below: Offset) -> u64 {
        let messages = &mut self.slots[source.slot()];
        let count = below.0.saturating_sub(messages.first_offset.0);
        if count > 0 {
            let before = messages.weight();
            messages.cut(below);
            self.meters
                .change(messages.meter, before, messages.weight());
            self.freeing.insert(messages.owner);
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
        let age = max_age_ms.filter(|_| messages.kept() > 0);
        let Some(stream) = messages.stream.as_deref_mut() else {
            return;
        };
        let due = age.map(|age| stream.first_time.plus_ms(age));
        if due == stream.ages_at {
            return;
        }
        if let Some(before) = core::mem::replace(&mut stream.ages_at, due) {
            self.aging.remove(&(before, messages.owner));
        }
        self.aging.extend(due.map(|due| (due, messages.owner)));
    }
}

//! The messages of a queue as stored rows.

use alloc::vec::Vec;

use super::{Messages, runs};
use crate::collections::spans::Spans;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::SERIES_PER_HELD_ROW;
use crate::data::row::{Row, RowKey};

type Key = fn(QueueId, Offset) -> RowKey;

impl Messages {
    /// The `RowKey` constructors for (runs, dead-letter histories). A stream's retained messages use different variants from its delayed ones.
    fn keys(&self) -> (Key, Key) {
        match self.stream {
            Some(_) => (RowKey::KeptRuns, RowKey::KeptDeaths),
            None => (RowKey::Runs, RowKey::Deaths),
        }
    }

    /// The `RowKey` constructor for the rows that map messages to their [`crate::KeyHash`]. A stream's retained messages use a separate variant.
    fn key_spans_key(&self) -> Key {
        match self.stream {
            Some(_) => RowKey::KeptKeySpans,
            None => RowKey::KeySpans,
        }
    }

    fn marked_offsets(&self) -> [(Key, &Spans<()>); 3] {
        let keys = self.batch_keys();
        [
            (RowKey::UnloadedKeySpans, &keys.unloaded),
            (RowKey::LoadedKeySpans, &keys.loaded),
            (RowKey::GapSpans, &self.gaps().spans),
        ]
    }

    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        let (queue, (runs_key, deaths_key)) = (self.owner, self.keys());
        for (at, chunk) in self.runs.chunks.iter() {
            rows.push((runs_key(queue, *at), Row::Runs(runs::stored(*at, chunk))));
        }
        for (at, deaths) in self.deaths.iter() {
            rows.push((deaths_key(queue, *at), Row::Deaths(deaths.clone())));
        }
        for (at, row) in self.priorities.chunks.rows() {
            rows.push((RowKey::PrioritySpans(queue, at), Row::Spans(row)));
        }
        for (at, row) in self.keys.chunks.rows() {
            rows.push((self.key_spans_key()(queue, at), Row::Spans(row)));
        }
        for (at, row) in self.body_sizes.spans.chunks.rows() {
            rows.push((RowKey::BodySizeSpans(queue, at), Row::Spans(row)));
        }
        for (at, row) in self.expiries.rows() {
            rows.push((RowKey::ExpirySpans(queue, at), Row::Spans(row)));
        }
        for (at, row) in self.stream_expiries().chunks.rows() {
            rows.push((RowKey::KeptExpirySpans(queue, at), Row::Spans(row)));
        }
        for (key, spans) in self.marked_offsets() {
            rows.extend(
                spans
                    .chunks
                    .rows()
                    .map(|(at, row)| (key(queue, at), Row::Spans(row))),
            );
        }
        self.partitions().rows(queue, rows);
        for (key, row) in self.pages().rows.iter() {
            rows.push((RowKey::Page(queue, *key), Row::Page(row.clone())));
        }
    }

    /// Appends the keys of the rows that were stored as of the last `drain_changes`.
    pub(crate) fn stored_keys(&self, keys: &mut Vec<RowKey>) {
        let (runs_key, deaths_key) = self.keys();
        let mut add = |key: Key, offsets: Vec<Offset>| {
            keys.extend(offsets.into_iter().map(|at| key(self.owner, at)));
        };
        add(runs_key, self.runs.chunks.stored_keys());
        add(deaths_key, self.deaths.stored_keys());
        add(RowKey::PrioritySpans, self.priorities.chunks.stored_keys());
        add(self.key_spans_key(), self.keys.chunks.stored_keys());
        add(
            RowKey::BodySizeSpans,
            self.body_sizes.spans.chunks.stored_keys(),
        );
        add(RowKey::ExpirySpans, self.expiries.stored_keys());
        let kept_expiries = self.stream_expiries().chunks.stored_keys();
        add(RowKey::KeptExpirySpans, kept_expiries);
        for (key, spans) in self.marked_offsets() {
            add(key, spans.chunks.stored_keys());
        }
        self.partitions().stored_keys(self.owner, keys);
        let pages = self.pages().rows.stored_keys().into_iter();
        keys.extend(pages.map(|key| RowKey::Page(self.owner, key)));
    }

    /// Reports every row that changed since the last call, with its current value.
    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        let (queue, (_, deaths_key)) = (self.owner, self.keys());
        self.drain_runs(rows_left, tell);
        self.deaths.drain_dirty(rows_left, |at, deaths| {
            let row = deaths.map(|deaths| Row::Deaths(deaths.clone()));
            tell(deaths_key(queue, *at), row);
        });
        let priorities = &mut self.priorities.chunks;
        priorities.drain_dirty(rows_left, |at, row| {
            tell(RowKey::PrioritySpans(queue, at), row.map(Row::Spans))
        });
        let key_spans_key = self.key_spans_key();
        if let Some(keys) = self.keys.existing_mut() {
            keys.chunks.drain_dirty(rows_left, |at, row| {
                tell(key_spans_key(queue, at), row.map(Row::Spans))
            });
        }
        if let Some(sizes) = self.body_sizes.existing_mut() {
            sizes.spans.chunks.drain_dirty(rows_left, |at, row| {
                tell(RowKey::BodySizeSpans(queue, at), row.map(Row::Spans))
            });
        }
        self.expiries.drain_dirty(rows_left, |at, row| {
            tell(RowKey::ExpirySpans(queue, at), row.map(Row::Spans))
        });
        if let Some(stream) = &mut self.stream {
            stream.expiries.chunks.drain_dirty(rows_left, |at, row| {
                tell(RowKey::KeptExpirySpans(queue, at), row.map(Row::Spans))
            });
            if let Some(keys) = stream.batch_keys.existing_mut() {
                keys.unloaded.chunks.drain_dirty(rows_left, |at, row| {
                    tell(RowKey::UnloadedKeySpans(queue, at), row.map(Row::Spans))
                });
                keys.loaded.chunks.drain_dirty(rows_left, |at, row| {
                    tell(RowKey::LoadedKeySpans(queue, at), row.map(Row::Spans))
                });
            }
            if let Some(gaps) = stream.gaps.existing_mut() {
                gaps.spans.chunks.drain_dirty(rows_left, |at, row| {
                    tell(RowKey::GapSpans(queue, at), row.map(Row::Spans))
                });
            }
            if let Some(partitions) = stream.partitions.existing_mut() {
                partitions.drain_changes(queue, rows_left, tell);
            }
            if let Some(pages) = stream.pages.existing_mut() {
                pages.rows.drain_dirty(rows_left, |key, row| {
                    tell(RowKey::Page(queue, *key), row.cloned().map(Row::Page))
                });
            }
        }
    }

    /// Reports the changed chunks of runs. Unpacking can make a chunk thirty times larger, so a long row counts as several against `rows_left`.
    fn drain_runs(&mut self, rows_left: &mut usize, tell: &mut dyn FnMut(RowKey, Option<Row>)) {
        let (queue, (runs_key, _)) = (self.owner, self.keys());
        while *rows_left > 0 {
            let mut weight = 0;
            self.runs.chunks.drain_dirty(&mut 1, |at, chunk| {
                let series = chunk.map(|chunk| runs::stored(*at, chunk));
                weight = 1 + series.as_ref().map_or(0, Vec::len) / SERIES_PER_HELD_ROW;
                tell(runs_key(queue, *at), series.map(Row::Runs));
            });
            if weight == 0 {
                return;
            }
            *rows_left = rows_left.saturating_sub(weight);
        }
    }
}

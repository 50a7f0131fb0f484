//! A consumer group as stored rows.

use alloc::vec::Vec;

use crate::data::id::{Offset, QueueId};
use crate::data::row::{Row, RowKey, Run, RunSeries};
use crate::group::ConsumerGroup;

/// The row for a group's replacement of a message. It can reuse `Row::Runs`, because a stream's group has no runs of its own.
fn correction_row(run: &Run) -> Row {
    Row::Runs(alloc::vec![RunSeries::one(*run)])
}

impl ConsumerGroup {
    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        let queue = self.queue;
        self.ready.rows(queue, rows);
        for (at, lease) in self.leases.iter() {
            rows.push((RowKey::Lease(queue, *at), Row::Lease(*lease)));
        }
        for (at, parked) in self.parked.held.iter() {
            rows.push((RowKey::Held(queue, *at), Row::Parked(parked.row)));
        }
        for (at, parked) in self.parked.unheld.iter() {
            rows.push((RowKey::Parked(queue, *at), Row::Parked(parked.row)));
        }
        for (at, history) in self
            .cursor
            .iter()
            .flat_map(|cursor| cursor.histories.iter())
        {
            rows.push((RowKey::Deaths(queue, *at), Row::Deaths(history.clone())));
        }
        for (at, run) in self.corrections() {
            rows.push((RowKey::Runs(queue, *at), correction_row(run)));
        }
        let mut spans = |key: RowKey, row| rows.push((key, Row::Spans(row)));
        for (at, row) in self.returned.chunks.rows() {
            spans(RowKey::ReturnedSpans(queue, at), row);
        }
        for (at, row) in self.keys.places.chunks.rows() {
            spans(RowKey::FollowerSpans(queue, at), row);
        }
        for (at, row) in self.left.chunks.rows() {
            spans(RowKey::LeftSpans(queue, at), row);
        }
        for (at, row) in self.delayed.chunks.rows() {
            spans(RowKey::DelayedSpans(queue, at), row);
        }
        for (at, row) in self.failed.records.chunks.rows() {
            spans(RowKey::FailureSpans(queue, at), row);
        }
        for (at, row) in self.scheduled.rows() {
            spans(RowKey::ScheduledSpans(queue, at), row);
        }
        for (bucket, settled) in self.settled.iter() {
            for (at, row) in settled.chunks.rows() {
                spans(RowKey::SettledSpans(queue, *bucket, at), row);
            }
        }
        for (number, attempt) in self.attempts.iter() {
            let key = RowKey::Attempt(queue, *number);
            rows.push((key, Row::Attempt(attempt.clone())));
        }
    }

    /// Appends the keys of the rows that were stored as of the last `drain_changes`.
    pub(crate) fn stored_keys(&self, keys: &mut Vec<RowKey>) {
        let queue = self.queue;
        self.ready.stored_keys(queue, keys);
        let mut all = |stored: Vec<Offset>, key: fn(QueueId, Offset) -> RowKey| {
            keys.extend(stored.into_iter().map(|offset| key(queue, offset)));
        };
        all(self.leases.stored_keys(), RowKey::Lease);
        all(self.parked.unheld.stored_keys(), RowKey::Parked);
        all(self.parked.held.stored_keys(), RowKey::Held);
        all(self.keys.places.chunks.stored_keys(), RowKey::FollowerSpans);
        if let Some(cursor) = &self.cursor {
            all(cursor.histories.stored_keys(), RowKey::Deaths);
            all(cursor.corrections.stored_keys(), RowKey::Runs);
        }
        all(self.scheduled.stored_keys(), RowKey::ScheduledSpans);
        all(self.returned.chunks.stored_keys(), RowKey::ReturnedSpans);
        all(self.left.chunks.stored_keys(), RowKey::LeftSpans);
        all(self.delayed.chunks.stored_keys(), RowKey::DelayedSpans);
        all(
            self.failed.records.chunks.stored_keys(),
            RowKey::FailureSpans,
        );
        for (bucket, settled) in self.settled.iter() {
            let stored = settled.chunks.stored_keys().into_iter();
            keys.extend(stored.map(|offset| RowKey::SettledSpans(queue, *bucket, offset)));
        }
        let attempts = self.attempts.stored_keys().into_iter();
        keys.extend(attempts.map(|number| RowKey::Attempt(queue, number)));
    }

    /// Reports every row that changed since the last call, with its current value.
    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        let queue = self.queue;
        self.ready.drain_changes(rows_left, queue, tell);
        self.leases.drain_dirty(rows_left, |at, lease| {
            let row = lease.map(|lease| Row::Lease(*lease));
            tell(RowKey::Lease(queue, *at), row);
        });
        if let Some(parked) = self.parked.existing_mut() {
            parked.held.drain_dirty(rows_left, |at, parked| {
                let row = parked.map(|parked| Row::Parked(parked.row));
                tell(RowKey::Held(queue, *at), row);
            });
            parked.unheld.drain_dirty(rows_left, |at, parked| {
                let row = parked.map(|parked| Row::Parked(parked.row));
                tell(RowKey::Parked(queue, *at), row);
            });
        }
        if let Some(cursor) = &mut self.cursor {
            cursor.histories.drain_dirty(rows_left, |at, history| {
                tell(
                    RowKey::Deaths(queue, *at),
                    history.cloned().map(Row::Deaths),
                );
            });
            cursor.corrections.drain_dirty(rows_left, |at, run| {
                tell(RowKey::Runs(queue, *at), run.map(correction_row));
            });
        }
        let mut spans = |key: RowKey, row: Option<_>| tell(key, row.map(Row::Spans));
        if let Some(returned) = self.returned.existing_mut() {
            returned.chunks.drain_dirty(rows_left, |at, row| {
                spans(RowKey::ReturnedSpans(queue, at), row)
            });
        }
        if let Some(keys) = self.keys.existing_mut() {
            keys.places.chunks.drain_dirty(rows_left, |at, row| {
                spans(RowKey::FollowerSpans(queue, at), row)
            });
        }
        if let Some(left) = self.left.existing_mut() {
            left.chunks.drain_dirty(rows_left, |at, row| {
                spans(RowKey::LeftSpans(queue, at), row)
            });
        }
        if let Some(delayed) = self.delayed.existing_mut() {
            delayed.chunks.drain_dirty(rows_left, |at, row| {
                spans(RowKey::DelayedSpans(queue, at), row)
            });
        }
        if let Some(failed) = self.failed.existing_mut() {
            failed.records.chunks.drain_dirty(rows_left, |at, row| {
                spans(RowKey::FailureSpans(queue, at), row)
            });
        }
        let scheduled = &mut self.scheduled;
        scheduled.drain_dirty(rows_left, |at, row| {
            spans(RowKey::ScheduledSpans(queue, at), row)
        });
        if let Some(buckets) = self.settled.existing_mut() {
            buckets.retain(|bucket, settled| {
                let chunks = &mut settled.chunks;
                chunks.drain_dirty(rows_left, |at, row| {
                    spans(RowKey::SettledSpans(queue, *bucket, at), row)
                });
                settled.len() > 0 || *rows_left == 0
            });
        }
        self.attempts.drain_dirty(rows_left, |number, attempt| {
            let row = attempt.map(|attempt| Row::Attempt(attempt.clone()));
            tell(RowKey::Attempt(queue, *number), row);
        });
    }
}

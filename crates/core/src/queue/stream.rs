//! Streams: appending messages and applying retention. A stream delivers nothing itself; its consumer groups do.
//!
//! A stream's own `source` and `group` fields hold only its delayed messages, which wait there as in a work queue.

use crate::command::Produce;
use crate::context::ApplyContext;
use crate::data::history::History;
use crate::data::id::{KeyHash, Offset, QueueId, WallTime};
use crate::data::partitions::Piece;
use crate::data::row::{QueueRow, Run};
use crate::data::settings::QueueKind;
use crate::data::trace::MovedTo;
use crate::messages::Messages;
use crate::messages::store::{MessageStore, Source};
use crate::queue::Queue;

impl Queue {
    /// Creates a work queue or a stream from its row, and allocates its message storage in `store`.
    pub(crate) fn open(id: QueueId, row: QueueRow, store: &mut MessageStore) -> Self {
        let source = store.open(id, row.next_offset);
        let kept = row.stream.map(|stream| store.open_stream(id, &stream));
        Self {
            kept,
            ..Self::new(id, row, source)
        }
    }

    /// Lists or unlists a stream as one from which the leader removes messages. Must be called when its settings are set.
    pub(crate) fn note_cleaning(&self, store: &mut MessageStore) {
        match self.settings.compact || self.settings.max_partition_bytes.is_some() {
            true => store.cleaned.insert(self.id),
            false => store.cleaned.remove(&self.id),
        };
    }

    pub(crate) fn is_stream(&self) -> bool {
        self.kept.is_some()
    }

    /// Appends messages to the stream with the current wall time, and applies its retention.
    pub(super) fn keep(
        &mut self,
        kept: Source,
        run: Run,
        expires_at: Option<WallTime>,
        keys: &[Option<KeyHash>],
        context: &mut ApplyContext,
    ) {
        let run = Run {
            published_at: context.wall_now,
            ..run
        };
        context.messages[kept].place(self.settings.partition_count(), &run, keys);
        let first = context.messages[kept].next_offset;
        context.messages.keep(kept, run, expires_at);
        context.messages[kept].set_keys(first, keys);
        self.note_kept(context);
    }

    /// Appends the records of a batch to the stream. Returns their first offset in the partition. `transaction` is as in their [`Piece`].
    pub(crate) fn keep_batch(
        &mut self,
        kept: Source,
        run: Run,
        batch: &Produce,
        transaction: Option<u64>,
        context: &mut ApplyContext,
    ) -> u64 {
        let messages = &mut context.messages[kept];
        let (stream_offset, count) = (messages.next_offset, u64::from(run.count));
        let piece = Piece {
            offset: 0,
            stream_offset,
            count,
            max_time_ms: batch.max_time_ms,
            is_batch: true,
            transaction,
        };
        let offset = messages.append_piece(batch.partition, piece);
        if let Some(stream) = messages.stream.as_deref_mut().filter(|_| batch.has_keys) {
            stream.batch_keys.unloaded.insert(stream_offset, count, ());
            context
                .wanting_keys
                .extend((stream.groups > 0).then_some(self.id));
            context.messages.with_batch_keys.insert(self.id);
        }
        context.messages.keep(kept, run, None);
        self.counters.published = self.counters.published.saturating_add(count);
        self.counters.published_bytes = self.counters.published_bytes.saturating_add(run.bytes);
        self.note_kept(context);
        offset
    }

    /// Called when a transaction has ended or messages were removed, so that readers may get other messages than before.
    pub(crate) fn note_readable(&mut self, kept: Source, context: &mut ApplyContext) {
        let stream = context.messages[kept].stream.as_deref();
        let has_groups = stream.is_some_and(|stream| stream.groups > 0);
        if has_groups && context.messages.with_batch_keys.contains(&self.id) {
            context.wanting_keys.push(self.id);
        }
        self.note_kept(context);
    }

    fn note_kept(&mut self, context: &mut ApplyContext) {
        context.changed_streams.insert(self.id);
        self.group.became_ready = true;
        self.retain(context);
    }

    /// Appends to the stream a message that was moved from another queue.
    pub(crate) fn keep_moved(
        &mut self,
        kept: Source,
        run: Run,
        key: Option<KeyHash>,
        history: &History,
        context: &mut ApplyContext,
    ) -> MovedTo {
        let messages = &mut context.messages[kept];
        let offset = messages.next_offset;
        if !history.deaths.is_empty() {
            // Clear `redriven_by`, so that an undo skips this message: nothing can be removed from the middle of a stream.
            let history = History {
                redriven_by: None,
                ..history.clone()
            };
            messages.deaths.insert(offset, history);
        }
        self.keep(kept, run, None, &[key], context);
        MovedTo {
            queue: self.id,
            offset,
        }
    }

    /// Appends a message to the stream when its delay ends. The caller has already removed it from the scheduled set.
    pub(crate) fn keep_delayed(&mut self, kept: Source, at: Offset, context: &mut ApplyContext) {
        let delayed = &context.messages[self.source];
        let Some(message) = delayed.get(at) else {
            return context.halt("a delayed message has no run");
        };
        let (expires_at, key) = (delayed.expires_at(at), delayed.keys.get(at));
        let run = Run {
            count: 1,
            first_message_id: message.id,
            body: message.body,
            published_at: message.published_at,
            bytes: message.bytes,
            shared: message.shared,
        };
        self.forget(at, 1, context);
        self.keep(kept, run, expires_at, &[key], context);
    }

    /// Applies a stream's retention limits, trimming its oldest messages.
    pub(crate) fn retain(&mut self, context: &mut ApplyContext) {
        if let Some(kept) = self.kept {
            let below = context.messages[kept].first_to_keep(&self.settings, context.wall_now);
            let count = self.cut_stream(kept, below, context);
            self.counters.cut = self.counters.cut.saturating_add(count);
        }
    }

    /// Purges all retained messages of a stream. Returns how many.
    pub(crate) fn purge_kept(&mut self, context: &mut ApplyContext) -> u64 {
        self.purge_below(Offset(u64::MAX), context)
    }

    /// Purges the retained messages of a stream before an offset. Returns how many.
    pub(crate) fn purge_below(&mut self, below: Offset, context: &mut ApplyContext) -> u64 {
        let Some(kept) = self.kept else {
            return 0;
        };
        let count = self.cut_stream(kept, context.messages[kept].cut_point(below), context);
        self.counters.purged = self.counters.purged.saturating_add(count);
        count
    }

    /// Cuts the gap at the stream's first offset, if there is one.
    pub(crate) fn cut_gap(&self, kept: Source, context: &mut ApplyContext) {
        let messages = &context.messages[kept];
        let below = messages.past_gap(messages.first_offset);
        self.cut_stream(kept, below.min(messages.readable_end()), context);
    }

    /// Also cuts the deleted messages that would be at the front. Returns how many of the cut ones were not deleted.
    fn cut_stream(&self, kept: Source, below: Offset, context: &mut ApplyContext) -> u64 {
        let before = context.messages[kept].kept();
        let below = context.messages[kept].past_deleted(below);
        if context.messages.cut(kept, below) > 0 {
            context.changed_streams.insert(self.id);
        }
        context.messages.watch_age(kept, self.settings.max_age_ms);
        before - context.messages[kept].kept()
    }

    /// Checks that every message that entered the stream is still retained or delayed, or was counted as it left.
    pub(super) fn stream_is_conserved(&self, kept: &Messages) -> bool {
        let sum = |counts: &[u64]| counts.iter().copied().map(u128::from).sum::<u128>();
        let (c, delayed) = (&self.counters, self.group.messages());
        let aborted = kept.stream.as_deref().map_or(0, |stream| stream.aborted);
        sum(&[c.published, c.dead_lettered_in, c.redriven_in])
            == sum(&[
                kept.kept(),
                delayed,
                c.cut,
                c.purged,
                c.moved,
                c.compacted,
                aborted,
            ])
    }

    /// Rebuilds a stream's derived state after a restore. Returns false if the rows are inconsistent, or do not match the queue's kind.
    pub(super) fn derive_stream(&self, store: &mut MessageStore) -> bool {
        let Some(kept) = self.kept else {
            return self.settings.kind == QueueKind::Work;
        };
        let is_whole = store.revive_stream(kept);
        store.watch_age(kept, self.settings.max_age_ms);
        is_whole && self.settings.kind == QueueKind::Stream
    }
}

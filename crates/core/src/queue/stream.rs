//! A queue that is a stream: how a message gets its offset, and what retention cuts. It delivers nothing itself.
//!
//! Its own `source` and `group` have only its delayed messages, which wait there as in a work queue.

use crate::context::ApplyContext;
use crate::data::history::History;
use crate::data::id::{KeyHash, Offset, QueueId, WallTime};
use crate::data::row::{QueueRow, Run};
use crate::data::settings::QueueKind;
use crate::data::trace::MovedTo;
use crate::messages::Messages;
use crate::messages::store::{MessageStore, Source};
use crate::queue::Queue;

impl Queue {
    /// A work queue or a stream, with a place for its messages in the store.
    pub(crate) fn open(id: QueueId, row: QueueRow, store: &mut MessageStore) -> Self {
        let source = store.open(id, row.next_offset);
        let kept = row.stream.map(|stream| store.open_stream(id, &stream));
        Self {
            kept,
            ..Self::new(id, row, source)
        }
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
        let first = context.messages[kept].next_offset;
        context.messages.keep(kept, run, expires_at);
        context.messages[kept].set_keys(first, keys);
        context.changed_streams.insert(self.id);
        self.group.became_ready = true;
        self.retain(context);
    }

    /// Keeps a message that left another queue.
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
            // A message cannot be removed from the middle of a stream, so an undo must not find this one.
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

    /// Keeps a delayed message whose time has come, and that is in no state now.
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

    /// Cuts what is over the limits of a stream.
    pub(crate) fn retain(&mut self, context: &mut ApplyContext) {
        if let Some(kept) = self.kept {
            let below = context.messages[kept].first_to_keep(&self.settings, context.wall_now);
            let count = self.cut_stream(kept, below, context);
            self.counters.cut = self.counters.cut.saturating_add(count);
        }
    }

    /// Cuts all messages that a stream keeps. Returns how many.
    pub(crate) fn purge_kept(&mut self, context: &mut ApplyContext) -> u64 {
        let Some(kept) = self.kept else {
            return 0;
        };
        let count = self.cut_stream(kept, context.messages[kept].next_offset, context);
        self.counters.purged = self.counters.purged.saturating_add(count);
        count
    }

    fn cut_stream(&self, kept: Source, below: Offset, context: &mut ApplyContext) -> u64 {
        let count = context.messages.cut(kept, below);
        context.messages.watch_age(kept, self.settings.max_age_ms);
        if count > 0 {
            context.changed_streams.insert(self.id);
        }
        count
    }

    /// What came to a stream is kept or delayed, or was cut, purged or cancelled.
    pub(super) fn stream_is_conserved(&self, kept: &Messages) -> bool {
        let sum = |counts: &[u64]| counts.iter().copied().map(u128::from).sum::<u128>();
        let (c, delayed) = (&self.counters, self.group.messages());
        sum(&[c.published, c.dead_lettered_in, c.redriven_in])
            == sum(&[kept.kept(), delayed, c.cut, c.purged, c.moved])
    }

    /// Builds what is derived from the rows of its kept messages, if it is a stream. False if they contradict each other or its kind.
    pub(super) fn derive_stream(&self, store: &mut MessageStore) -> bool {
        let Some(kept) = self.kept else {
            return self.settings.kind == QueueKind::Work;
        };
        let is_whole = store.revive_stream(kept);
        store.watch_age(kept, self.settings.max_age_ms);
        is_whole && self.settings.kind == QueueKind::Stream
    }
}

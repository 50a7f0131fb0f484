//! Reading a stream without a group: by offset, and by time.

use alloc::vec::Vec;

use crate::data::digest::word;
use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::outcome::Rejection;
use crate::data::view::{MessageState, Peeked};
use crate::messages::{Messages, RunPart};
use crate::state::State;

impl State {
    /// An id such that (id, offset) always identifies the same message. It changes when the cluster is restored from a backup or the stream
    /// is recreated. Readers persist it, so the formula must never change.
    #[must_use]
    pub fn stream_id(&self, stream: QueueId) -> u64 {
        word(word(0, self.context.hash_seed), stream.0)
    }

    /// The first offset of a stream at or after `at` that is in no gap.
    #[must_use]
    pub fn past_gap(&self, stream: QueueId, at: Offset) -> Offset {
        self.kept_by(stream).map_or(at, |kept| kept.past_gap(at))
    }

    /// The offset of the first message that came to a stream at this time or later, or its readable end if there is none. It unpacks a few hundred
    /// runs at most, however many the stream keeps.
    ///
    /// # Errors
    /// `NamespaceNotFound`, `QueueNotFound`, `NotAStream`; `PositionOutOfRange` if that message was cut.
    pub fn offset_at_time(
        &self,
        namespace: &str,
        stream: &str,
        time: WallTime,
    ) -> Result<Offset, Rejection> {
        let queue = self.queues.get(&self.find_queue(namespace, stream)?);
        let Some(kept) = queue.and_then(|queue| queue.kept) else {
            return Err(Rejection::NotAStream {
                namespace: namespace.into(),
                queue: stream.into(),
            });
        };
        let kept = &self.context.messages[kept];
        if kept.has_cut(time) {
            return Err(Rejection::PositionOutOfRange {
                first_offset: kept.first_offset,
                end_offset: kept.readable_end(),
            });
        }
        Ok(kept.offset_at(time).min(kept.readable_end()))
    }
}

impl Messages {
    /// The first range of a stream's readable messages at or after `at`, as (first offset, count).
    pub(super) fn kept_range(&self, at: Offset) -> Option<(Offset, u64)> {
        let range = self.stored_range(at.max(self.first_offset), self.readable_end())?;
        Some((range.start, range.end.0 - range.start.0))
    }

    /// The first `limit` readable messages at or after an offset.
    pub(super) fn peek_kept(&self, from: Offset, limit: usize) -> Vec<Peeked> {
        let from = from.max(self.first_offset);
        let mut peeked = Vec::new();
        self.each_stored(
            from,
            self.readable_end(),
            |first, RunPart { start, run, count }| {
                let offsets = (first.0..first.plus(count.into()).0).take(limit - peeked.len());
                peeked.extend(offsets.map(Offset).map(|offset| Peeked {
                    offset,
                    message_id: run.id_at(offset.0 - start.0),
                    body: run.body_at(offset.0 - start.0),
                    state: MessageState::Kept,
                    delivery_count: 0,
                    deaths: self.history(offset).deaths,
                    published_at: run.published_at,
                    due: None,
                    expires_at: self.expires_at(offset),
                    redriven_by: None,
                    failures: None,
                }));
                peeked.len() < limit
            },
        );
        peeked
    }
}

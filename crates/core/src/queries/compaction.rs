//! When a stream is to be compacted, and how far. No outcome depends on these answers.
//!
//! The newest messages, the *head*, are left alone, so that a reader that keeps up gets every one.

use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits::{
    COMPACTION_HEAD_BYTES, COMPACTION_HEAD_MS, COMPACTION_HEAD_MS_MIN,
    TOMBSTONE_RETENTION_MS_DEFAULT,
};
use crate::state::State;

/// A compaction that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DueCompaction {
    /// The stream's offset from which messages may replace earlier ones. For a revisit, that is the stream's first offset.
    pub from: Offset,
    /// The offset at which the head begins.
    pub below: Offset,
    /// [The revisit](crate::Compacted::revisit), if it is due.
    pub revisit: Option<(Offset, WallTime)>,
    /// Since when the oldest of these messages has waited for it, but no earlier than the last compaction.
    pub since: WallTime,
}

impl State {
    /// The streams that have `compact` or `max_partition_bytes`.
    pub fn cleaned_streams(&self) -> impl Iterator<Item = QueueId> {
        self.context.messages.cleaned.iter().copied()
    }

    /// Whether a stream has `compact`.
    #[must_use]
    pub fn is_compacted(&self, stream: QueueId) -> bool {
        (self.queues.get(&stream)).is_some_and(|it| it.settings.compact)
    }

    /// The compaction that a stream needs at `now`. One is due when as many bytes wait for it as it must read again, when a message has waited for
    /// `max_compaction_lag_ms`, when the namespace's quota is nearly full, or when tombstones have had their time.
    #[must_use]
    pub fn due_compaction(&self, stream: QueueId, now: WallTime) -> Option<DueCompaction> {
        let queue = self.queues.get(&stream).filter(|it| it.settings.compact)?;
        let (settings, messages) = (&queue.settings, &self.context.messages[queue.kept?]);
        let done = messages.stream.as_deref()?.compacted;
        let quota = self.quota(&queue.namespace);
        let quota = quota.filter(|(quota, _)| quota.max_bytes > 0);
        let is_tight = quota.is_some_and(|(quota, used)| used.bytes >= quota.max_bytes / 10 * 9);
        let max_lag_ms = settings.max_compaction_lag_ms.unwrap_or(u64::MAX);
        let lag = |ms: u64| {
            ms.min(max_lag_ms)
                .max(settings.min_compaction_lag_ms.unwrap_or(0))
        };
        let least_ms = lag(COMPACTION_HEAD_MS_MIN);
        let head_ms = if is_tight {
            least_ms
        } else {
            lag(COMPACTION_HEAD_MS)
        };
        let head_bytes = quota.map_or(u64::MAX, |(quota, _)| quota.max_bytes / 4);
        let by_bytes = messages.newest_bytes_from(head_bytes.min(COMPACTION_HEAD_BYTES));
        let from = done.below.max(messages.first_offset);
        let below = (by_bytes.min(messages.older_than(least_ms, now)))
            .max(messages.older_than(head_ms, now))
            .max(from);
        let retention_ms =
            (settings.tombstone_retention_ms).unwrap_or(TOMBSTONE_RETENTION_MS_DEFAULT);
        if let Some((_, since)) = done.revisit
            && since.plus_ms(retention_ms) <= now
        {
            return Some(DueCompaction {
                from: messages.first_offset,
                below,
                revisit: done.revisit,
                since: since.plus_ms(retention_ms),
            });
        }
        let oldest = messages.stored_range(from, below)?.start;
        let oldest = messages.get(oldest)?.published_at;
        let clean_bytes = messages.bytes_below(from);
        let is_due = is_tight
            || oldest.plus_ms(max_lag_ms) <= now
            || messages.bytes_below(below) >= 2 * clean_bytes;
        is_due.then(|| DueCompaction {
            from,
            below,
            revisit: None,
            since: oldest
                .plus_ms(head_ms)
                .min(now)
                .max(done.at.unwrap_or_default()),
        })
    }
}

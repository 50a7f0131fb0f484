//! Stream retention: messages past the maximum age are cut (removed) at the start of an entry, and cut messages are freed at its end.
//!
//! Both steps have a limit per entry. A stream whose cut must wait for a later entry is *overdue*: its old messages are hidden,
//! and it is cut immediately if one of its groups is about to deliver.

use crate::data::id::{Offset, QueueId, WallTime};
use crate::data::limits::{AGE_TICK_MS, AGED_STREAMS_PER_ENTRY_MAX};
use crate::messages::freeing::FreeBudget;
use crate::state::State;

impl State {
    /// When the next entry is needed to remove stream messages that are past their maximum age.
    pub(super) fn next_cut(&self) -> Option<WallTime> {
        let (due, _) = self.context.messages.aging.first()?;
        let tick = due.0.checked_next_multiple_of(AGE_TICK_MS);
        let tick = tick.filter(|_| *due > self.context.wall_now);
        Some(tick.map_or(*due, WallTime))
    }

    /// Cuts the messages that are past their age, in as many streams as one entry may.
    pub(crate) fn cut_by_age(&mut self) {
        for _ in 0..AGED_STREAMS_PER_ENTRY_MAX {
            match self.context.messages.aging.first().copied() {
                Some((due, id)) if due <= self.context.wall_now => self.cut_aged(due, id),
                _ => return,
            }
        }
    }

    /// For a stream whose age retention is lagging, or one of its groups: the first offset that is not past `max_age_ms`. Otherwise 0.
    pub(crate) fn first_within_max_age(&self, id: QueueId) -> Offset {
        let (store, now) = (&self.context.messages, self.context.wall_now);
        let queue = self.queues.get(&id);
        let overdue = queue.and_then(|queue| {
            let source = queue.kept.unwrap_or(queue.source);
            let (_, stream) = store.overdue(source, now)?;
            Some(store[source].first_to_keep(&self.queues.get(&stream)?.settings, now))
        });
        overdue.unwrap_or(Offset(0))
    }

    /// Frees messages that retention has removed and that no group needs any more, up to the entry's limit.
    pub(crate) fn free_cut(&mut self) {
        let mut budget = FreeBudget::ENTRY;
        let mut from = QueueId(0);
        while !budget.is_spent()
            && let Some(id) = self.context.messages.freeing.range(from..).next().copied()
        {
            from = QueueId(id.0.saturating_add(1));
            let Some(kept) = self.queues.get(&id).and_then(|stream| stream.kept) else {
                return self.context.halt("cut messages without their stream");
            };
            let needed_from = self.needed_from(id);
            self.context.dirty.insert(id);
            match self.context.messages.free(kept, needed_from, &mut budget) {
                Ok(true) => drop(self.context.messages.freeing.remove(&id)),
                Ok(false) => {}
                Err(reason) => return self.context.halt(reason),
            }
        }
    }
}

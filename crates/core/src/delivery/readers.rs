//! Updates a stream's consumer groups before delivery: finishes seeks, drops messages removed by retention, and wakes waiting groups.
//!
//! Each entry does a bounded amount of this work, and the next entry continues. `state/readers.rs` tracks the groups that still need it.

use alloc::vec::Vec;

use crate::data::event::Event;
use crate::data::id::{QueueId, saturating_u32};
use crate::data::limits::WOKEN_TOGETHER_MAX;
use crate::state::State;

impl State {
    /// Makes one pass over the changed streams, updating and waking their groups. Returns true if any group should now try to deliver.
    pub(crate) fn serve_readers(&mut self) -> bool {
        if self.context.changed_streams.is_empty() {
            return false;
        }
        let mut has_touched = false;
        let mut from = QueueId(0);
        while self.context.sweep_left + self.context.wake_left > 0
            && let Some(stream) = self.context.changed_streams.range(from..).next().copied()
        {
            from = QueueId(stream.0.saturating_add(1));
            has_touched |= self.sweep_groups(stream) | self.wake_groups(stream);
            if !self.has_work_for_readers(stream) {
                self.context.changed_streams.remove(&stream);
            }
        }
        has_touched
    }

    /// Keeps in `changed_streams` only the streams whose groups still have work for the next entry.
    pub(crate) fn keep_work_for_readers(&mut self) {
        if !self.context.changed_streams.is_empty() {
            let mut streams = core::mem::take(&mut self.context.changed_streams);
            streams.retain(|stream| self.has_work_for_readers(*stream));
            self.context.changed_streams = streams;
        }
    }

    fn has_work_for_readers(&self, stream: QueueId) -> bool {
        let readers = self.readers_of(stream);
        readers.is_some_and(|(readers, kept)| readers.has_work(kept))
    }

    /// Wakes a small batch of waiting groups, so that their grants are charged to the budget before more are woken. True if any was woken.
    fn wake_groups(&mut self, stream: QueueId) -> bool {
        let most = self.context.wake_left.min(WOKEN_TOGETHER_MAX);
        let readers = self.readers_of(stream).into_iter();
        let waiting = readers.flat_map(|(readers, kept)| readers.to_wake(kept));
        let woken: Vec<QueueId> = waiting.take(most as usize).collect();
        self.context.wake_left -= woken.len() as u64;
        woken.iter().for_each(|id| self.context.touch(*id));
        !woken.is_empty()
    }

    /// Applies pending seeks and retention to the stream's groups, within the entry's budget. Returns whether any group was processed.
    pub(crate) fn sweep_groups(&mut self, stream: QueueId) -> bool {
        let mut has_swept = false;
        while self.context.sweep_left > 0
            && self.context.broken.is_none()
            && let Some((readers, kept)) = self.readers_of(stream)
            && let Some(id) = readers.to_sweep(kept)
        {
            self.sweep_group(id);
            self.list_group(id);
            has_swept = true;
        }
        has_swept
    }

    fn sweep_group(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get(&id) else {
            return self.context.halt("a stream lists a group that is gone");
        };
        let parked = (queue.group.parked.len(), queue.group.parked.held_len());
        if queue.group.seeking().is_some() {
            self.context.events.push(Event::PositionMoved { queue: id });
            while self.context.sweep_left > 0 && self.end_void_leases(id).is_some() {}
        }
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        queue.go_on_seeking(context);
        queue.sweep(context);
        if (queue.group.parked.len(), queue.group.parked.held_len()) != parked {
            self.recheck_parked(id);
        }
    }

    /// Ends the first lease range that a group's seek does not keep, as far as the entry's budget allows. `None` if there is none.
    fn end_void_leases(&mut self, id: QueueId) -> Option<()> {
        let (queue, context) = self.change(id)?;
        let kept_below = queue.group.kept_below();
        let (start, count) = queue.group.leased_at_or_after(kept_below)?;
        let first = start.max(kept_below);
        let count = saturating_u32((count - (first.0 - start.0)).min(context.sweep_left));
        context.sweep_left -= u64::from(count);
        let lease = queue.end_leases(start, first, count, context)?;
        queue.put_back_for_seek(first, count.into(), context);
        self.tell_holder_lost(id, first, &lease);
        Some(())
    }
}

//! After each command and timer, the queues that it changed serve their consumers.

use crate::data::id::{QueueId, WallTime};
use crate::state::State;

impl State {
    /// Lets the queues that the current command or timer changed serve their consumers, by id. Expired messages are removed first. It
    /// repeats while queues evict messages, or streams wake or sweep their groups.
    pub(crate) fn hand_out(&mut self) {
        self.expire_due();
        self.serve_readers();
        loop {
            let touched = self.context.to_hand_out.take();
            let mut has_cut = false;
            for id in &touched {
                has_cut |= self.hand_out_queue(*id);
            }
            self.context.to_hand_out.reuse(touched);
            let has_shed = !self.overfull.is_empty() && self.shed();
            if !self.serve_readers() && !has_shed && !has_cut {
                return;
            }
        }
    }

    /// Returns true if the queue is a group whose stream was cut out of turn for the hand-out, which may have touched other groups.
    #[inline]
    fn hand_out_queue(&mut self, id: QueueId) -> bool {
        let mut has_cut = false;
        while let Some(queue) = self.queues.get_mut(&id) {
            let is_done = queue.hand_out(&mut self.context);
            if queue.is_group() {
                self.list_group(id);
            } else if queue.settings.has_limit() {
                self.recheck_limit(id);
            }
            if is_done {
                break;
            }
            self.cut_for_group(id);
            has_cut = true;
        }
        has_cut
    }

    /// Cuts the stream of a group out of turn, if it is overdue. Nothing happens for another queue.
    pub(crate) fn cut_for_group(&mut self, id: QueueId) {
        let queue = self.queues.get(&id);
        if let Some((due, stream)) = queue.and_then(|queue| queue.overdue_stream(&self.context)) {
            self.cut_aged(due, stream);
            self.sweep_groups(stream);
        }
    }

    /// Cuts what is past its age in a stream that was due at this time.
    pub(crate) fn cut_aged(&mut self, due: WallTime, id: QueueId) {
        if let Some((stream, context)) = self.change(id) {
            stream.retain(context);
        }
        // The cut normally replaces this item. If the time has saturated, nothing is cut, and the item would stay due for ever.
        self.context.messages.aging.remove(&(due, id));
    }
}

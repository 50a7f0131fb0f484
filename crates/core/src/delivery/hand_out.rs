//! After each command and timer, the queues that it changed serve their consumers.

use crate::state::State;

impl State {
    /// Lets the queues that the present command or timer touched hand out what is ready, in the
    /// order of their ids: after what has expired is gone, and again where a queue gave up what was too much.
    pub(crate) fn hand_out(&mut self) {
        self.expire_due();
        loop {
            let touched = self.context.to_hand_out.take();
            for id in &touched {
                if let Some(queue) = self.queues.get_mut(id) {
                    queue.hand_out(&mut self.context);
                    if queue.settings.has_limit() {
                        self.see_to_limit(*id);
                    }
                }
            }
            self.context.to_hand_out.reuse(touched);
            if self.overfull.is_empty() || !self.shed() {
                return;
            }
        }
    }
}

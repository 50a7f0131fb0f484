//! What an entry did to each message, as operators are told.

use ticketrail_core::{DeathReason, Happened, MovedTo, Offset, QueueId, Traced};

use super::state::{Message, Model};

impl Model {
    /// What happened to messages since this was last asked, one message at a time.
    pub fn take_trace(&mut self) -> Vec<Traced> {
        std::mem::take(&mut self.traced)
    }

    /// Something happens to a message that is still in its queue.
    pub(super) fn trace(&mut self, id: QueueId, offset: Offset, what: Happened) {
        let message = self.queues[&id].message(offset);
        let traced = message.expect("the caller saw it here").traced(id, what);
        self.traced.push(traced);
    }

    /// A message that was taken out of a queue is about to come to the end of `target`, or to its old place in a group: as a dead letter, or because somebody moves it.
    pub(super) fn trace_move(
        &mut self,
        from: QueueId,
        message: &Message,
        target: QueueId,
        death: Option<DeathReason>,
    ) {
        let to = MovedTo {
            queue: target,
            offset: self.next_place(target, message),
        };
        let what = match death {
            Some(reason) => Happened::DeadLettered(reason, to),
            None => Happened::Moved(to),
        };
        self.traced.push(message.traced(from, what));
    }

    /// Somebody moves a message, and it keeps its place.
    pub(super) fn trace_stay(&mut self, queue: QueueId, offset: Offset) {
        self.trace(queue, offset, Happened::Moved(MovedTo { queue, offset }));
    }
}

impl Message {
    pub(super) fn traced(&self, queue: QueueId, what: Happened) -> Traced {
        let ends_a_lease = matches!(
            what,
            Happened::Acknowledged | Happened::Failed { .. } | Happened::Released
        );
        Traced {
            queue,
            first_offset: self.offset,
            count: 1,
            first_message_id: (!ends_a_lease).then_some(self.id),
            what,
        }
    }
}

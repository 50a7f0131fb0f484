//! A message that is corrected for one group: the group's copy gets another id and another body.

use ticketrail_core::command::{MessageAt, Publish, Taken, Timing};
use ticketrail_core::outcome::{AcceptedRange, Outcome, Rejection};
use ticketrail_core::{BodyRef, Happened, MessageId, Position};

use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    /// Whether a publish sends one message to the group whose letter it takes.
    pub(super) fn is_correction(&self, c: &Publish, taken: Taken) -> bool {
        let (queue, run) = (&self.queues[&taken.at().queue], &c.runs[0]);
        let is_one = c.runs.len() == 1 && run.count == 1;
        queue.group.is_some() && is_one && run.exchange.is_empty() && run.routing_key == queue.name
    }

    pub(super) fn correct_in_group(
        &mut self,
        position: Position,
        c: &Publish,
        at: MessageAt,
    ) -> Answer {
        let queue = &self.queues[&at.queue];
        let old = queue.message(at.offset).filter(|m| m.is_parked());
        let old = old.ok_or(Rejection::DeadLetterNotFound)?;
        if c.key(0) != old.key {
            return Err(invalid("group_key"));
        }
        if c.runs[0].timing != Timing::default() {
            return Err(invalid("keep_times"));
        }
        if self.is_stale(at.queue, old) {
            return Err(invalid("routing_key"));
        }
        let stream = self.stream(queue.group.expect("it is a group").stream);
        let kept = stream.message(at.offset).expect("it is not cut").clone();
        self.reached("corrected for one group");
        self.trace(at.queue, at.offset, Happened::Deleted);
        self.last_message += 1;
        let id = MessageId(self.last_message);
        let message = self.queue_mut(at.queue).message_mut(at.offset);
        (message.id, message.body) = (id, BodyRef { position, item: 0 });
        message.corrected = Some((kept.body, c.runs[0].bytes));
        message.history = kept.history;
        (message.deliveries, message.fence) = (0, None);
        (message.failures, message.set_aside) = (None, None);
        self.make_ready(at.queue, at.offset);
        let accepted = vec![AcceptedRange {
            first_item: 0,
            count: 1,
            first_message_id: id,
            queues: 1,
            duplicate: false,
        }];
        let refused = Vec::new();
        Ok(Outcome::Published { accepted, refused })
    }
}

//! A message that is corrected for one group: the group's copy gets another id and another body.

use ticketrail_core::command::{MessageAt, Publish, Taken, Timing};
use ticketrail_core::outcome::{AcceptedRange, Outcome, Rejection};
use ticketrail_core::{BodyRef, Happened, MessageId, Position, QueueId};

use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    /// The group to which a publish sends one message, if it takes a letter of that group.
    pub(super) fn corrected_group(&self, c: &Publish, taken: Taken) -> Option<QueueId> {
        let (Taken::Letter(at), [run]) = (taken, &c.runs[..]) else {
            return None;
        };
        let (queue, letter) = (
            self.queue(&c.namespace, &run.routing_key)?,
            self.letter(at)?,
        );
        let source = letter.history.deaths.last().map(|death| &death.queue);
        let has_moved = self.version >= 4 && !letter.is_parked() && source == Some(&queue.name);
        let is_its = queue.id == at.queue || has_moved;
        (queue.group.is_some() && is_its && run.count == 1 && run.exchange.is_empty())
            .then_some(queue.id)
    }

    pub(super) fn correct_in_group(
        &mut self,
        position: Position,
        c: &Publish,
        at: MessageAt,
        group: QueueId,
    ) -> Answer {
        let letter = self.letter(at).expect("it is taken");
        let old = match group == at.queue {
            true if letter.is_parked() => letter.clone(),
            true => return Err(Rejection::DeadLetterNotFound),
            false => self
                .old_place(group, letter)
                .ok_or(invalid("routing_key"))?,
        };
        if c.key(0) != old.key {
            return Err(invalid("group_key"));
        }
        if c.runs[0].timing != Timing::default() {
            return Err(invalid("keep_times"));
        }
        if self.is_stale(group, &old) {
            return Err(invalid("routing_key"));
        }
        self.load_key_of_letter(group, &old);
        let stream = self.stream_of(&self.queues[&group]);
        let kept = stream.message(old.offset).expect("it is not cut").clone();
        self.reached("corrected for one group");
        if group == at.queue {
            self.trace(at.queue, at.offset, Happened::Deleted);
        } else {
            self.delete_letter(at);
            self.queue_mut(group).put_back(kept.clone());
            self.queue_mut(group).tally.redriven_in += 1;
            self.came_at_last(group);
        }
        self.last_message += 1;
        let id = MessageId(self.last_message);
        let message = self.queue_mut(group).message_mut(old.offset);
        (message.id, message.body) = (id, BodyRef { position, item: 0 });
        message.corrected = Some((kept.body, c.runs[0].bytes));
        message.history = kept.history;
        message.forget_deliveries();
        (message.failures, message.set_aside) = (None, None);
        self.make_ready(group, old.offset);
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

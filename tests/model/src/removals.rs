//! Single messages that an operator deletes or moves.

use ticketrail_core::command::{MessageAt, RemoveMessages};
use ticketrail_core::{JobId, Offset, Outcome, QueueId, Removal, limits};

use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn remove_messages(&mut self, c: &RemoveMessages) -> Answer {
        if c.messages.is_empty() || c.messages.len() > limits::MOVED_PER_COMMAND_MAX {
            return Err(invalid("messages"));
        }
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        queue.need_positions(false)?;
        if queue.stream.is_some() || queue.group.is_some() && self.version < 4 {
            return Err(invalid("queue"));
        }
        let (queue, group) = (queue.id, queue.group);
        let target = match &c.to_queue {
            Some(name) => Some(self.need_target(&c.namespace, name)?.id),
            None => None,
        };
        if target == Some(queue) || group.is_some_and(|group| target == Some(group.stream)) {
            return Err(invalid("to_queue"));
        }
        if group.is_some_and(|group| c.messages.iter().any(|m| m.offset >= group.position)) {
            return Err(invalid("messages.offset"));
        }
        let mut outcomes = Vec::new();
        for named in &c.messages {
            let at = MessageAt {
                queue,
                offset: named.offset,
                message: named.message,
            };
            outcomes.push(self.remove_message(at, target));
        }
        Ok(Outcome::Removed { outcomes })
    }

    fn remove_message(&mut self, at: MessageAt, target: Option<QueueId>) -> Removal {
        let there = self.queues[&at.queue].message(at.offset);
        if there.is_none_or(|message| message.id != at.message) {
            return Removal::NotFound;
        }
        let Some(message) = self.letter(at) else {
            return Removal::InFlight;
        };
        let Some(target) = target else {
            self.reached("deleted by an operator");
            self.withdraw_ids(at.queue, &[at.offset]);
            self.delete_letter(at);
            return Removal::Done;
        };
        if !self.queues[&target].keeps_limits_with(message) {
            return Removal::TargetFull;
        }
        self.reached("moved by an operator");
        self.move_message(at.queue, at.offset, target);
        Removal::Done
    }

    pub(super) fn move_message(&mut self, id: QueueId, offset: Offset, target: QueueId) {
        let mut message = self.take_letter(id, offset);
        if self.queues[&id].group.is_some() {
            self.moved_from_groups.push(message.body);
        }
        message.failures = None;
        message.set_aside = None;
        if !message.history.deaths.is_empty() {
            message.history.redriven_by = Some(JobId::NONE);
            message.history.round.clear();
            message.restore_route();
        }
        self.queue_mut(id).tally.moved += 1;
        self.trace_move(id, &message, target, None);
        self.record_move(id, &message, &[target], None);
        self.arrive(target, message);
        self.queue_mut(target).tally.redriven_in += 1;
        self.came_at_last(target);
    }
}

//! `RemoveMessages`.

use super::{Answer, check};
use crate::command::{MessageAt, RemoveMessages};
use crate::data::id::{JobId, QueueId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Removal};
use crate::data::version::GROUP_REPAIRS;
use crate::dead_letters::give_up::Move;
use crate::state::State;

impl State {
    pub(super) fn remove_messages(&mut self, command: &RemoveMessages) -> Answer {
        check(
            (1..=limits::MOVED_PER_COMMAND_MAX).contains(&command.messages.len()),
            "messages",
            "be 1 to 1,000",
        )?;
        let queue =
            self.of_group_type(self.find_queue(&command.namespace, &command.queue)?, false)?;
        let there = self.queues.get(&queue);
        let is_work = there.is_some_and(|queue| queue.is_work_queue());
        let group = there.and_then(|queue| queue.group_view(&self.context));
        let group = group.filter(|_| self.has(GROUP_REPAIRS));
        check(is_work || group.is_some(), "queue", "be a work queue")?;
        let target = command.to_queue.as_ref();
        let target = target.map(|name| self.find_target(&command.namespace, name));
        let target = target.transpose()?;
        check(target != Some(queue), "to_queue", "be another queue")?;
        if let Some(group) = group {
            check(target != Some(group.stream), "to_queue", "be another queue")?;
            check(
                command
                    .messages
                    .iter()
                    .all(|named| named.offset < group.next_offset),
                "messages.offset",
                "be before the group's position; a seek skips messages that the group has not reached",
            )?;
            let is_seeking = there.is_some_and(|queue| queue.group.seeking().is_some());
            check(!is_seeking, "group", "have finished its seek; try again")?;
        }
        let outcomes = command.messages.iter().map(|named| {
            let (offset, message) = (named.offset, named.message);
            let at = MessageAt {
                queue,
                offset,
                message,
            };
            self.remove_message(at, target)
        });
        let outcomes = outcomes.collect();
        self.recheck_parked(queue);
        Ok(Outcome::Removed { outcomes })
    }

    fn remove_message(&mut self, at: MessageAt, target: Option<QueueId>) -> Removal {
        let store = &self.context.messages;
        let queue = self.queues.get(&at.queue);
        let Some(queue) = queue.filter(|queue| queue.contains(store, &at)) else {
            return Removal::NotFound;
        };
        if queue.group.lease_of(at.offset).is_some() {
            return Removal::InFlight;
        }
        let Some(target) = target else {
            self.withdraw_message(at);
            return Removal::Done;
        };
        let (from, to) = (&store[queue.source], self.queues.get(&target));
        if !to.is_some_and(|to| to.keeps_limits_with(store, to.load_from(from, at.offset))) {
            return Removal::TargetFull;
        }
        let death = queue.group.parked.get(at.offset);
        let death = death.map(|parked| (parked.reason, parked.at));
        self.send_letter(at, &[target], death, Move::Redrive(JobId::NONE));
        Removal::Done
    }
}

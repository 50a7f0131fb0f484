//! `CancelDelayed`.

use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::{CancelDelayed, MessageAt};
use crate::data::id::{MessageId, QueueId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn cancel_delayed(&mut self, command: &CancelDelayed) -> Answer {
        check(
            (1..=limits::CANCELLED_PER_COMMAND_MAX).contains(&command.messages.len()),
            "messages",
            "be 1 to 1,000",
        )?;
        let queues = match &command.queue {
            Some(queue) => Vec::from([self.find_queue(&command.namespace, queue)?]),
            None => {
                check(
                    command.messages.len() <= limits::CANCELLED_ANYWHERE_MAX,
                    "messages",
                    "be 1 to 20 where no queue is named",
                )?;
                self.queues_with_delays(&command.namespace)?
            }
        };
        let mut missing = Vec::new();
        for message in &command.messages {
            let mut is_there = false;
            for queue in &queues {
                is_there |= self.cancel(*queue, *message);
            }
            if !is_there {
                missing.push(*message);
            }
        }
        Ok(Outcome::Cancelled { missing })
    }

    /// The queues of a namespace that contain delayed messages.
    fn queues_with_delays(&self, namespace: &str) -> Result<Vec<QueueId>, Rejection> {
        let space = self.find_namespace(namespace)?;
        let has_delays = |id: &QueueId| {
            let queue = self.queues.get(id);
            let queue = queue.filter(|queue| &*queue.namespace == namespace);
            queue.is_some_and(|queue| queue.group.scheduled.len() > 0)
        };
        // Search the smaller set: this namespace's queues, or all queues that have delayed messages.
        let (all, waiting) = (&space.queues, &self.context.scheduled);
        let most = limits::CANCEL_QUEUES_MAX + 1;
        let mut here: Vec<QueueId> = if all.len() < waiting.len() {
            let all = all.values().copied();
            all.filter(has_delays).take(most).collect()
        } else {
            let waiting = waiting.iter().map(|(_, id)| *id);
            waiting.filter(has_delays).take(most).collect()
        };
        check(
            here.len() <= limits::CANCEL_QUEUES_MAX,
            "queue",
            "be given: delayed messages are in over 1,000 queues",
        )?;
        here.sort_unstable();
        Ok(here)
    }

    /// Removes the delayed message with this id. Returns false if the queue has none.
    fn cancel(&mut self, id: QueueId, message: MessageId) -> bool {
        let queue = self.queues.get(&id);
        let Some(offset) =
            queue.and_then(|queue| queue.find_scheduled(&self.context.messages, message))
        else {
            return false;
        };
        self.withdraw_message(MessageAt {
            queue: id,
            offset,
            message,
        });
        true
    }
}

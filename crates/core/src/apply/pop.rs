//! `Pop`. The tests are in `stories/lists.rs`.

use alloc::vec::Vec;

use super::{Answer, check, check_places};
use crate::command::{MessageAt, Pop, PopTarget};
use crate::context::ApplyContext;
use crate::data::id::{JobId, QueueId};
use crate::data::labels::Labels;
use crate::data::limits::POP_QUEUES_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::places::{End, Located};
use crate::data::status::Exit;
use crate::data::trace::Happened;
use crate::dead_letters::give_up::Move;
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// The message of a work queue that a [`Pop`] at this end would take first.
    #[must_use]
    pub fn next_to_pop(&self, queue: QueueId, end: End) -> Option<Located> {
        let queue = self.queues.get(&queue).filter(|it| it.is_work_queue())?;
        queue.next_to_pop(end, &self.context)
    }

    pub(super) fn pop(&mut self, command: &Pop) -> Answer {
        let queues = 1..=POP_QUEUES_MAX;
        check(
            queues.contains(&command.queues.len()),
            "queues",
            "be 1 to 1,000",
        )?;
        check_places("count", command.count as usize)?;
        let is_one = command.to.is_none() || command.count == 1;
        check(is_one, "count", "be 1 in a move")?;
        if let Some(to) = &command.to {
            self.finish_expiry(&command.namespace, &to.queue)?;
        }
        self.find_namespace(&command.namespace)?;
        for (name, index) in command.queues.iter().zip(0..) {
            let id = match self.find_work_queue(&command.namespace, name) {
                Err(Rejection::QueueNotFound { .. }) => continue,
                found => found?.id,
            };
            let messages = self.pop_from(id, command)?;
            if !messages.is_empty() {
                return Ok(Outcome::Popped {
                    queue: index,
                    messages,
                });
            }
        }
        Ok(Outcome::Popped {
            queue: 0,
            messages: Vec::new(),
        })
    }

    fn pop_from(&mut self, id: QueueId, command: &Pop) -> Result<Vec<Located>, Rejection> {
        let (mut messages, packed_end) = (Vec::new(), self.packed_end());
        let Some((queue, context)) = self.change(id) else {
            return Ok(messages);
        };
        queue.note_use(context);
        if !queue.is_receivable(context) || queue.is_behind(context) {
            return Ok(messages);
        }
        let count = queue.allowed(context.lease_now).min(command.count.into());
        while (messages.len() as u64) < count
            && let Some(message) = queue.next_to_pop(command.end, context)
        {
            if let (Some(fetched), Some(body)) = (&command.fetched, message.body)
                && queue.counters.has_moved_in()
                && body.position.index < packed_end
                && fetched.binary_search(&message.id).is_err()
            {
                return match messages.is_empty() {
                    true => Err(Pop::NOT_FETCHED),
                    false => Ok(messages),
                };
            }
            if let Some(to) = &command.to {
                self.move_to(&command.namespace, id, message, to)?;
                return Ok(alloc::vec![message]);
            }
            queue.take_for_good(message, context);
            messages.push(message);
        }
        Ok(messages)
    }

    fn move_to(
        &mut self,
        namespace: &str,
        from: QueueId,
        message: Located,
        to: &PopTarget,
    ) -> Result<(), Rejection> {
        let create = to.create.then(Labels::default);
        let (id, created) = self.open_for(namespace, &to.queue, Some(to.end), create.as_ref())?;
        let (Some(source), Some(target)) = (self.queues.get(&from), self.queues.get(&id)) else {
            return Err(Rejection::MessageNotFound);
        };
        let (store, offset) = (&self.context.messages, message.at.offset);
        let next_offset = store[target.source].next_offset;
        let needs_room = id != from && !self.context.is_admitted;
        if needs_room
            && !target.keeps_limits_with(store, target.load_from(&store[source.source], offset))
        {
            // A policy may have given a new list a limit that is too low for this element.
            if created {
                self.remove_with_all(id);
            }
            return Err(Rejection::QueueFull {
                queue: to.queue.clone(),
                never_fits: false,
            });
        }
        if target.group.ready.len() == 0
            && let Some((target, context)) = self.change(id)
        {
            target.begin_list(to.end, created, context);
        }
        if created {
            self.follow_policy(id);
        }
        if let Some((source, context)) = self.change(from) {
            source.spend(1, context.lease_now);
        }
        let at = MessageAt {
            queue: from,
            offset,
            message: message.id,
        };
        self.send_letter(at, &[id], None, Move::Redrive(JobId::NONE));
        if let Some((target, context)) = self.change(id) {
            target.place_at(to.end, next_offset, context);
        }
        Ok(())
    }
}

impl Queue {
    fn next_to_pop(&self, end: End, context: &ApplyContext) -> Option<Located> {
        let store = &context.messages;
        if self.entrance() == Some(end) || self.group.ready.put_back_len() > 0 {
            let (_, outermost) = self.elements_from(end, None, 1, store).pop()?;
            return Some(outermost);
        }
        let kinds = [false, true].map(|alone| self.group.ready.next(alone));
        let next = kinds.into_iter().flatten();
        let next = next.min_by_key(|next| (u8::MAX - next.priority, next.first))?;
        store[self.source].locate(next.first)
    }

    fn take_for_good(&mut self, message: Located, context: &mut ApplyContext) {
        let offset = message.at.offset;
        context.trace_message(self.id, offset, message.id, Happened::Acknowledged);
        self.take_out(offset, 1, context);
        self.depart(offset, 1, Exit::Acknowledged(None), context);
        self.spend(1, context.lease_now);
        let counters = &mut self.counters;
        counters.granted = counters.granted.saturating_add(1);
        counters.acknowledged = counters.acknowledged.saturating_add(1);
    }
}

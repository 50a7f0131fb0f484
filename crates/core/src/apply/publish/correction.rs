//! A publish that replaces a dead letter for one consumer group only, not for the whole stream. [`Publish::takes`] has the rules.

use alloc::vec;
use alloc::vec::Vec;

use crate::apply::{Answer, check};
use crate::command::{MessageAt, Publish, PublishRun, Taken, Timing};
use crate::data::id::{BodyRef, Position, QueueId};
use crate::data::outcome::{AcceptedRange, Outcome, Rejection};
use crate::data::row::Run;
use crate::data::trace::Happened;
use crate::data::version::GROUP_REPAIRS;
use crate::state::State;

const NO_WAY_BACK: Rejection = Rejection::InvalidField {
    field: "routing_key",
    must: "name another queue, since the group cannot take the message back: it is cut or has expired, or a seek has replayed it",
};

impl State {
    /// If the publish replaces a consumer group's dead letter with an edited copy, returns (the dead letter, the group, the copy).
    pub(super) fn correction_of<'a>(
        &self,
        command: &'a Publish,
    ) -> Option<(MessageAt, QueueId, &'a PublishRun)> {
        let (Some(Taken::Letter(letter)), [run]) = (command.takes, command.runs.as_slice()) else {
            return None;
        };
        let id = self.find_queue(&command.namespace, &run.routing_key).ok()?;
        let (from, group) = (self.queues.get(&letter.queue)?, self.queues.get(&id)?);
        let history = from.history(&self.context.messages, letter.offset);
        let last = history.and_then(|history| history.deaths.last());
        let came_from_it = self.has(GROUP_REPAIRS)
            && from.group.parked.get(letter.offset).is_none()
            && last.is_some_and(|death| death.queue == run.routing_key);
        let is_for_it = run.exchange.is_empty() && (id == letter.queue || came_from_it);
        (group.is_group() && is_for_it && run.count == 1).then_some((letter, id, run))
    }

    /// Replaces a dead letter with its correction in one consumer group. The dead letter must exist and must not be leased.
    pub(super) fn correct_in_group(
        &mut self,
        position: Position,
        command: &Publish,
        (letter, group, new): (MessageAt, QueueId, &PublishRun),
    ) -> Answer {
        let (queues, context) = (&self.queues, &self.context);
        let both = queues.get(&letter.queue).zip(queues.get(&group));
        let (from, queue) = both.ok_or(Rejection::DeadLetterNotFound)?;
        let at = if group == letter.queue {
            let parked = queue.group.parked.get(letter.offset);
            parked
                .map(|_| letter.offset)
                .ok_or(Rejection::DeadLetterNotFound)?
        } else {
            queue
                .old_place(from, letter.offset, context)
                .ok_or(NO_WAY_BACK)?
        };
        let old = queue.message(&context.messages, at);
        let old = old.ok_or(Rejection::DeadLetterNotFound)?;
        let key = queue.key_or(
            &context.messages,
            at,
            from.key_of(&context.messages, letter.offset),
        );
        check(
            command.key(0) == key,
            "group_key",
            "stay the same in a group, since the message keeps its place",
        )?;
        check(
            new.timing == Timing::default(),
            "keep_times",
            "be set in a group, since the message keeps its place and its times",
        )?;
        check(
            queue.expired_at(at, context) == 0,
            "routing_key",
            "name another queue, since the message has expired in its stream",
        )?;
        check(
            queue.group.seeking().is_none(),
            "group",
            "have finished its seek; try again",
        )?;
        let run = Run {
            count: 1,
            first_message_id: self.take_ids(1),
            body: BodyRef { position, item: 0 },
            published_at: old.published_at,
            bytes: new.bytes,
            shared: false,
        };
        if group != letter.queue {
            self.delete_message(letter);
            self.load_key_of_letter(group, at, key);
        }
        if let Some((queue, context)) = self.change(group) {
            if group == letter.queue {
                queue.trace(at, Happened::Deleted, context);
            } else {
                queue.counters.redriven_in = queue.counters.redriven_in.saturating_add(1);
                queue.note_arrival(context);
            }
            queue.correct(at, run, context);
        }
        self.recheck_parked(letter.queue);
        let accepted = vec![AcceptedRange {
            first_item: 0,
            count: 1,
            first_message_id: run.first_message_id,
            queues: 1,
            duplicate: false,
        }];
        let refused = Vec::new();
        Ok(Outcome::Published { accepted, refused })
    }
}

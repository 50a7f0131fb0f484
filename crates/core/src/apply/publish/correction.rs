//! A publish that corrects a parked message for its group of a stream alone. [`Publish::takes`] has the rules.

use alloc::vec;
use alloc::vec::Vec;

use crate::apply::{Answer, check};
use crate::command::{MessageAt, Publish, PublishRun, Taken, Timing};
use crate::data::id::{BodyRef, Position};
use crate::data::outcome::{AcceptedRange, Outcome, Rejection};
use crate::data::row::Run;
use crate::data::trace::Happened;
use crate::state::State;

impl State {
    /// The letter and its correction, if the publish is one.
    pub(super) fn correction_of<'a>(
        &self,
        command: &'a Publish,
    ) -> Option<(MessageAt, &'a PublishRun)> {
        let (Some(Taken::Letter(letter)), [run]) = (command.takes, command.runs.as_slice()) else {
            return None;
        };
        let queue = self.queues.get(&letter.queue)?;
        let is_for_it = run.exchange.is_empty() && run.routing_key == *queue.name;
        (queue.is_group() && is_for_it && run.count == 1).then_some((letter, run))
    }

    /// The letter is there, and nobody holds it.
    pub(super) fn correct_in_group(
        &mut self,
        position: Position,
        command: &Publish,
        letter: MessageAt,
        new: &PublishRun,
    ) -> Answer {
        let (at, context) = (letter.offset, &self.context);
        let queue = self.queues.get(&letter.queue);
        let queue = queue.filter(|queue| queue.group.parked.get(at).is_some());
        let (queue, old) = queue
            .and_then(|queue| Some((queue, queue.message(&context.messages, at)?)))
            .ok_or(Rejection::DeadLetterNotFound)?;
        check(
            command.key(0) == queue.key_of(&context.messages, at),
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
        if let Some((queue, context)) = self.change(letter.queue) {
            queue.trace(at, Happened::Deleted, context);
            queue.correct(at, run, context);
        }
        self.look_at_parking(letter.queue);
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

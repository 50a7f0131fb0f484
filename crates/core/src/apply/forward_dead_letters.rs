//! `ForwardDeadLetters`.

use super::Answer;
use super::advance_job::{RouteHops, Routing, check_letters};
use crate::command::{ForwardDeadLetters, Letter};
use crate::data::event::GivenUp;
use crate::data::history::Route;
use crate::data::outcome::Outcome;
use crate::data::settings::DeadLetter;
use crate::data::version::DEAD_LETTER_ROUTES;
use crate::dead_letters::give_up::Move;
use crate::dead_letters::letters::LetterState;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn forward_dead_letters(&mut self, command: &ForwardDeadLetters) -> Answer {
        check_letters(&command.letters)?;
        let (mut moved, mut left) = (0, 0);
        let mut hops = RouteHops::new();
        for letter in &command.letters {
            if self.forward(letter, &mut hops) {
                moved += 1;
            } else {
                left += 1;
            }
        }
        Ok(Outcome::Moved { moved, left })
    }

    /// Routes a parked dead letter through its queue's dead-letter exchange. Returns false if the letter stays parked.
    fn forward(&mut self, letter: &Letter, hops: &mut RouteHops) -> bool {
        let at = letter.at;
        let Some(queue) = self.queues.get(&at.queue) else {
            return false;
        };
        let target = queue.settings.dead_letter.as_ref();
        let is_held = queue.group.parked.is_held(at.offset);
        let target = target.filter(|target| target.to_queue().is_none() && !is_held);
        let (Some(target), Some(LetterState::Parked(row))) =
            (target, queue.letter(&self.context.messages, &at))
        else {
            return false;
        };
        let route = self.route_of_letter(queue, target, letter);
        let target = DeadLetter {
            exchange: route.exchange.clone(),
            routing_key: Some(route.routing_key.clone()),
        };
        let routing = self.letter_route(&queue.namespace, &target, letter, hops);
        let Routing::To(mut targets) = routing else {
            return false;
        };
        // A group's letter must not return to its own stream, where every group would get it again.
        let own_stream = queue.group.cursor_row().map(|cursor| cursor.stream);
        targets.retain(|target| Some(*target) != own_stream);
        if targets.is_empty() {
            return false;
        }
        if !row.reason.is_by_consumer() {
            targets.retain(|target| !queue.goes_round(&self.context.messages, at.offset, *target));
        }
        if self.first_full(&targets, queue.id).is_some() {
            return false;
        }
        let mut fate = GivenUp::DeadLettered;
        if targets.is_empty() {
            fate = GivenUp::Dropped;
            if let Some((queue, context)) = self.change(at.queue) {
                queue.take_out(at.offset, 1, context);
            }
            self.remove_given_up(at.queue, at.offset, row.reason);
        } else {
            let death = Some((row.reason, row.at));
            let route = self.has(DEAD_LETTER_ROUTES).then_some(&route);
            self.send_letter(at, &targets, death, Move::DeadLetter(route));
        }
        if let Some((queue, context)) = self.change(at.queue) {
            queue.note_letter_left(row.at, context);
        }
        self.context.tell_given_up(at.queue, 1, row.reason, fate);
        self.recheck_parked(at.queue);
        true
    }

    /// The exchange and the routing key with which a letter leaves `queue`.
    fn route_of_letter(&self, queue: &Queue, target: &DeadLetter, letter: &Letter) -> Route {
        let history = queue.history(&self.context.messages, letter.at.offset);
        let history = history.filter(|_| queue.settings.rules().letters_keep_their_key);
        let arrived_by = history.and_then(|history| Route::after(&history.deaths));
        let own_key = arrived_by.map_or(&letter.routing_key, |route| &route.routing_key);
        Route {
            exchange: target.exchange.clone(),
            routing_key: target.routing_key.as_ref().unwrap_or(own_key).clone(),
        }
    }
}

//! `ForwardDeadLetters`.

use alloc::vec::Vec;

use super::Answer;
use super::advance_job::{RouteHops, Routing, check_letters};
use crate::command::{ExtraRouting, ForwardDeadLetters, Letter, Timing};
use crate::data::event::GivenUp;
use crate::data::filter::{FieldReader, Fields};
use crate::data::history::{DeathReason, Route};
use crate::data::id::{JobId, QueueId};
use crate::data::job::JobTask;
use crate::data::limits::ROUTE_HOPS_MAX;
use crate::data::outcome::Outcome;
use crate::data::settings::DeadLetter;
use crate::data::version::{DEAD_LETTER_ROUTES, DELAY_QUEUES, RUN_OPTIONS};
use crate::dead_letters::give_up::Move;
use crate::dead_letters::letters::LetterState;
use crate::exchanges::LazyMessage;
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

    /// The fields that filters read of a letter on its route: to the target of a redrive `job`, or else to its queue's dead-letter exchange.
    /// Applying an entry reads no stored message, so the leader adds these to the letter.
    #[must_use]
    pub fn letter_fields(
        &self,
        letter: &Letter,
        job: Option<JobId>,
        read: FieldReader<'_>,
    ) -> Fields {
        let headers = || letter.headers.clone();
        let mut message = LazyMessage::new(&headers, read);
        let mut route = || {
            let queue = self.queues.get(&letter.at.queue)?;
            let (to, extra) = match job {
                Some(job) => match &self.job(job)?.task {
                    JobTask::Redrive { to } => (to.clone()?, None),
                    _ => return None,
                },
                None => self.letter_target(queue, queue.settings.dead_letter.as_ref()?, letter),
            };
            let exchange = self.find_exchange(&queue.namespace, &to.exchange).ok()?;
            let key = to.routing_key.as_deref().unwrap_or(&letter.routing_key);
            let from = (&*queue.namespace, exchange);
            (self.route_with(from, key, extra.as_ref(), &mut message, ROUTE_HOPS_MAX)).ok()
        };
        route();
        message.into_fields()
    }

    /// The exchange and the keys by which a letter leaves a queue with this dead-letter target.
    fn letter_target(
        &self,
        queue: &Queue,
        target: &DeadLetter,
        letter: &Letter,
    ) -> (DeadLetter, Option<ExtraRouting>) {
        let route = self.route_of_letter(queue, target, letter);
        let extra = letter.routing.clone().filter(|_| self.has(RUN_OPTIONS));
        let mut extra = extra.map(|extra| *extra);
        if let Some(extra) = &mut extra {
            if target.routing_key.is_some() || route.routing_key != letter.routing_key {
                extra.more_keys.clear();
            }
            if queue.is_delay_queue() && self.has(DELAY_QUEUES) {
                (extra.delayed_by, extra.delay_ms) = (Vec::new(), 0);
            }
        }
        let target = DeadLetter {
            exchange: route.exchange,
            routing_key: Some(route.routing_key),
        };
        (target, extra)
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
        let is_due = queue.is_delay_queue() && self.has(DELAY_QUEUES);
        let route = self.route_of_letter(queue, target, letter);
        let (target, extra) = self.letter_target(queue, target, letter);
        let routing = self.letter_route(&queue.namespace, &target, letter, extra.as_ref(), hops);
        let Routing::To(mut targets) = routing else {
            return false;
        };
        // A group's letter must not return to its own stream, where every group would get it again.
        let own_stream = queue.group.cursor_row().map(|cursor| cursor.stream);
        targets.retain(|target| Some(*target) != own_stream);
        if targets.is_empty() && !is_due {
            self.mark_letter(at.queue, at.offset, true);
            return false;
        }
        if !row.reason.is_by_consumer() && !is_due {
            targets.retain(|target| !queue.goes_round(&self.context.messages, at.offset, *target));
        }
        let is_open = |target: &QueueId| self.first_full(&[*target], queue.id).is_none();
        let (targets, full): (Vec<_>, Vec<_>) = targets.into_iter().partition(is_open);
        let skips = queue.settings.rules().letters_skip_full_queues && self.has(RUN_OPTIONS);
        if !full.is_empty() && (targets.is_empty() || !skips) {
            self.mark_letter(at.queue, at.offset, false);
            return false;
        }
        if let Some((queue, context)) = self.change(at.queue) {
            queue.take_out(at.offset, 1, context);
        }
        let timing = Timing {
            ttl_ms: letter.ttl_ms.filter(|_| is_due),
            delay_ms: extra.map_or(0, |extra| extra.delay_ms),
            deliver_at: None,
        };
        let mut fate = GivenUp::DeadLettered;
        if targets.is_empty() {
            fate = GivenUp::Dropped;
            self.remove_given_up(at.queue, at.offset, row.reason);
        } else if is_due {
            let by = Move::Due(at.queue);
            self.move_timed(at.queue, at.offset, &targets, None, by, timing);
        } else {
            let death = Some((row.reason, row.at));
            let by = Move::DeadLetter(self.has(DEAD_LETTER_ROUTES).then_some(&route));
            self.move_timed(at.queue, at.offset, &targets, death, by, timing);
        }
        for id in full {
            (self.context).tell_given_up(id, 1, DeathReason::MaxLength, GivenUp::Dropped);
        }
        if let Some((queue, context)) = self.change(at.queue) {
            queue.note_letter_left(row.at, context);
        }
        if !is_due {
            self.context.tell_given_up(at.queue, 1, row.reason, fate);
        }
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

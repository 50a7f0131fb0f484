//! Dead letters on their way: parked until their target takes them, and sent on.

use ticketrail_core::command::{ForwardDeadLetters, Letter, MessageAt};
use ticketrail_core::event::{Event, GivenUp};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::row::Expendable;
use ticketrail_core::{
    DeadLetter, Death, DeathReason, History, JobId, Offset, QueueId, Route, WallTime, limits,
    split_group,
};

use super::give_up::Exit;
use super::state::{Message, Model, Phase, Queue};
use super::{Answer, normal::invalid};

impl Model {
    /// The first parked message that can go now: because its target takes it, or because its
    /// queue has no target any more.
    pub(super) fn next_parked(&self) -> Option<(QueueId, Offset)> {
        let queues = self.queues.values();
        // Those behind the first one of a queue wait for it.
        let mut first = queues.filter_map(|queue| {
            let first = queue.messages.iter().find(|m| m.waits_for_target())?;
            Some((queue.id, first.offset))
        });
        first.find(|(id, offset)| !matches!(self.way_out(*id, *offset), Exit::Wait))
    }

    /// Lets a parked message go.
    pub(super) fn unpark(&mut self, id: QueueId, offset: Offset) {
        self.renew_wait(id, offset);
        match self.way_out(id, offset) {
            Exit::Wait => unreachable!("only messages that can go are let go"),
            Exit::Drop => {
                self.reached("parked and dropped later");
                self.drop_message(id, offset);
            }
            Exit::Move(target) => {
                self.reached("parked and moved later");
                self.dead_letter(id, offset, target);
            }
        }
    }

    /// Where a parked message can go by itself.
    pub(super) fn way_out(&self, id: QueueId, offset: Offset) -> Exit {
        let queue = &self.queues[&id];
        let Some(target) = &queue.settings.dead_letter else {
            return match self.is_careful() {
                true => Exit::Wait,
                false => Exit::Drop,
            };
        };
        // Where it leads to an exchange, somebody has to read keys and headers first.
        let target = target.to_queue();
        let Some(target) = target.and_then(|name| self.queue(&queue.namespace, name)) else {
            return Exit::Wait;
        };
        let message = queue.message(offset).expect("the caller saw it here");
        if self.goes_round(id, message, target.id) {
            return Exit::Drop;
        }
        match self.takes_letter(target.id, id) {
            true => Exit::Move(target.id),
            false => Exit::Wait,
        }
    }

    /// Whether a message was in a queue, and no consumer gave it up since: it might go round for ever. So might one that was in
    /// very many.
    fn goes_round(&self, id: QueueId, message: &Message, target: QueueId) -> bool {
        let round = self.history(id, message).round;
        round.contains(&target) || round.len() > limits::DEATHS_MAX
    }

    /// Whether a queue has capacity for a message of another one. One of its own only changes its place.
    pub(super) fn takes_letter(&self, target: QueueId, from: QueueId) -> bool {
        target == from || self.queues[&target].takes_letter()
    }

    /// Dead letters of a queue, and what is parked there.
    pub(super) fn dead_letters(&self, queue: &Queue) -> Vec<MessageAt> {
        let letters = queue.messages.iter();
        let letters = letters.filter(|m| m.is_dead_letter_in(&queue.name));
        letters.map(|m| m.at(queue.id)).collect()
    }

    /// Queues with parked letters for an exchange.
    pub(super) fn forwarding(&self) -> Vec<QueueId> {
        let queues = self.queues.values().filter(|queue| {
            let target = queue.settings.dead_letter.as_ref();
            let is_exchange = target.is_some_and(|target| target.to_queue().is_none());
            is_exchange && queue.messages.iter().any(Message::waits_for_target)
        });
        queues.map(|queue| queue.id).collect()
    }

    /// What a job sent to where it is.
    pub(super) fn redriven_by(&self, job: JobId) -> Vec<MessageAt> {
        let found = self.queues.values().flat_map(|queue| {
            let messages = queue.messages.iter();
            let sent = messages.filter(|m| m.history.redriven_by == Some(job));
            sent.map(|m| m.at(queue.id))
        });
        found.collect()
    }

    /// What a message went through, with what it was parked for.
    pub fn history(&self, id: QueueId, message: &Message) -> History {
        let mut history = message.history.clone();
        if let Phase::Parked { reason, at } = message.phase {
            let queue = &self.queues[&id];
            add_death(
                &mut history.deaths,
                &queue.name,
                reason,
                at,
                self.is_careful(),
            );
            if let (Some(death), Some(_)) = (history.deaths.last_mut(), queue.group) {
                death.offset = Some(message.offset);
            }
            match reason {
                DeathReason::Rejected | DeathReason::MaxDeliveries => history.round.clear(),
                DeathReason::Expired | DeathReason::MaxLength => history.round.push(id),
            }
            history.redriven_by = None;
        }
        history
    }

    /// Takes a message out of its queue to be put into another one.
    pub(super) fn take_letter(&mut self, id: QueueId, offset: Offset) -> Message {
        let message = self.queues[&id].message(offset).expect("the caller saw it");
        let history = self.history(id, message);
        Message {
            history,
            phase: Phase::Ready,
            ..self.queue_mut(id).take(offset)
        }
    }

    /// Puts a message of another queue at the end of one, where it lasts as long as others. Or back into its group.
    pub(super) fn arrive(&mut self, id: QueueId, message: Message) {
        self.arrive_timed(id, message, 0, None);
    }

    fn arrive_timed(&mut self, id: QueueId, message: Message, delay_ms: u64, ttl_ms: Option<u64>) {
        if let Some(place) = self.old_place(id, &message) {
            return self.return_to_group(id, place, message);
        }
        let ready_at = self
            .after_delay(delay_ms)
            .filter(|_| self.is_delay_queue(id));
        let expires_at = self.end_of(
            id,
            ready_at,
            ttl_ms.map(|ms| ms.min(limits::LONG_TTL_MS_MAX)),
        );
        self.append(
            id,
            Message {
                expires_at,
                phase: ready_at.map_or(message.phase, |at| Phase::Scheduled { at }),
                bytes: message.corrected.map_or(message.bytes, |(_, bytes)| bytes),
                corrected: None,
                ..message
            },
        );
    }

    pub(super) fn forward_dead_letters(&mut self, c: &ForwardDeadLetters) -> Answer {
        if c.letters.len() > limits::MOVED_PER_COMMAND_MAX {
            return Err(invalid("letters"));
        }
        let (mut moved, mut left) = (0, 0);
        for letter in &c.letters {
            match self.forward(letter) {
                true => moved += 1,
                false => left += 1,
            }
        }
        Ok(Outcome::Moved { moved, left })
    }

    /// Sends a parked letter through its exchange; false if it stays.
    fn forward(&mut self, letter: &Letter) -> bool {
        let (id, offset) = (letter.at.queue, letter.at.offset);
        let Some(message) = self.letter(letter.at).filter(|m| m.waits_for_target()) else {
            return false;
        };
        let queue = &self.queues[&id];
        let target = queue.settings.dead_letter.as_ref();
        let Some(target) = target.filter(|target| target.to_queue().is_none()) else {
            return false;
        };
        let came_by =
            route_after(&message.history.deaths).filter(|_| queue.settings.rabbitmq_rules);
        let own_key = came_by.map_or_else(|| letter.routing_key.clone(), |route| route.routing_key);
        let has_new_key = target.routing_key.is_none() && own_key != letter.routing_key;
        let key = target.routing_key.clone().unwrap_or(own_key);
        let to = DeadLetter {
            exchange: target.exchange.clone(),
            routing_key: Some(key.clone()),
        };
        let is_due = self.is_delay_queue(id);
        let extra = letter.routing.clone().filter(|_| self.version >= 5);
        let mut extra = *extra.unwrap_or_default();
        if target.routing_key.is_some() || has_new_key {
            extra.more_keys.clear();
        }
        if is_due {
            (extra.delayed_by, extra.delay_ms) = (Vec::new(), 0);
        }
        let mut reached = match self.exchange(&queue.namespace, &to.exchange) {
            _ if to.exchange.is_empty() => self.named_by(&queue.namespace, &key, Some(&extra)),
            None => Default::default(),
            Some(exchange) => {
                match self.route_with(exchange, &key, Some(&extra), &letter.headers) {
                    route if route.lacks.is_some() => return false,
                    route => route.queues,
                }
            }
        };
        reached.retain(|target| queue.group.is_none_or(|group| group.stream != *target));
        if reached.is_empty() && !is_due {
            self.mark_letter(id, offset, true);
            return false;
        }
        let mut open = reached.clone();
        open.retain(|target| is_due || !self.goes_round(id, message, *target));
        let (targets, full): (Vec<_>, Vec<_>) = open
            .iter()
            .copied()
            .partition(|target| self.takes_letter(*target, id));
        let skips = self.version >= 5 && queue.settings.rabbitmq_rules && !targets.is_empty();
        if !full.is_empty() && !skips {
            self.reached("dead letters that an exchange has no capacity for");
            self.mark_letter(id, offset, false);
            return false;
        }
        let Phase::Parked { reason, .. } = message.phase else {
            unreachable!("it is parked");
        };
        self.renew_wait(id, offset);
        if open.len() < reached.len() {
            self.reached("not sent round through an exchange");
        }
        for target in full {
            self.reached("dead letter skips a full queue");
            self.events.push(Event::GivenUp {
                queue: target,
                count: 1,
                reason: DeathReason::MaxLength,
                fate: GivenUp::Dropped,
            });
        }
        if is_due {
            self.leave_delay_queue(letter, &targets);
            return true;
        }
        let fate = match targets.is_empty() {
            true => GivenUp::Dropped,
            false => GivenUp::DeadLettered,
        };
        self.events.push(Event::GivenUp {
            queue: id,
            count: 1,
            reason,
            fate,
        });
        if targets.is_empty() {
            self.drop_message(id, offset);
            return true;
        }
        self.reached(match to.exchange.is_empty() {
            true => "dead letter through the default exchange",
            false => "dead letter through an exchange",
        });
        if has_new_key {
            self.reached("dead letter routed by the key that it came by");
        }
        let mut message = self.take_letter(id, offset);
        message.set_aside = None;
        if self.version >= 4 {
            message.leave_by(&to.exchange, &key);
        }
        self.queue_mut(id).tally.dead_lettered_out += 1;
        self.record_move(id, &message, &targets, Some(reason));
        for target in targets {
            self.trace_move(id, &message, target, Some(reason));
            self.arrive_timed(target, message.clone(), extra.delay_ms, None);
            self.queue_mut(target).tally.dead_lettered_in += 1;
            self.came_at_last(target);
        }
        true
    }

    /// The time of a message in a delay queue has come.
    fn leave_delay_queue(&mut self, letter: &Letter, targets: &[QueueId]) {
        let (id, offset) = (letter.at.queue, letter.at.offset);
        if targets.is_empty() {
            return self.drop_message(id, offset);
        }
        self.reached("routed after its delay");
        let mut message = self.queue_mut(id).take(offset);
        message.phase = Phase::Ready;
        if !message.history.deaths.is_empty() {
            message.history.round.push(id);
        }
        self.queue_mut(id).tally.moved += 1;
        self.record_move(id, &message, targets, None);
        for target in targets.iter().copied() {
            self.trace_move(id, &message, target, None);
            let ttl_ms = letter
                .ttl_ms
                .filter(|_| self.queues[&target].is_work_queue());
            self.arrive_timed(target, message.clone(), 0, ttl_ms);
            self.queue_mut(target).tally.redriven_in += 1;
            self.came_at_last(target);
        }
    }
}

impl Message {
    fn at(&self, queue: QueueId) -> MessageAt {
        MessageAt {
            queue,
            offset: self.offset,
            message: self.id,
        }
    }

    /// A dead letter gets a new route.
    pub(super) fn leave_by(&mut self, exchange: &str, routing_key: &str) {
        let death = self.history.deaths.last_mut().expect("it was given up");
        death.left_by = Some(Box::new(Route {
            exchange: exchange.to_owned(),
            routing_key: routing_key.to_owned(),
        }));
    }

    /// It gets back the route that it had before its last death.
    pub(super) fn restore_route(&mut self) {
        if let Some(death) = self.history.deaths.last_mut() {
            death.left_by.clone_from(&death.arrived_by);
        }
    }

    /// Whether it is parked, has no route, and may be dropped.
    pub(super) fn is_unrouted(&self) -> bool {
        self.is_parked() && self.expendable == Expendable::Yes
    }

    pub(super) fn is_parked(&self) -> bool {
        matches!(self.phase, Phase::Parked { .. })
    }
}

/// How a message with these deaths came to its queue; none if that was by its publish.
fn route_after(deaths: &[Death]) -> Option<Box<Route>> {
    deaths.last()?.left_by.clone()
}

/// One line for each queue and reason. Since version 2 the last death is in the last one.
fn add_death(
    deaths: &mut Vec<Death>,
    queue: &str,
    reason: DeathReason,
    now: WallTime,
    in_order: bool,
) {
    let route = route_after(deaths);
    let same = |death: &Death| death.queue == queue && death.reason == reason;
    if let Some(place) = deaths.iter().position(same) {
        deaths[place].count += 1;
        deaths[place].last_time = now;
        deaths[place].left_by = route;
        if in_order {
            let last = deaths.remove(place);
            deaths.push(last);
        }
        return;
    }
    deaths.push(Death {
        routing_key: split_group(queue).0.to_owned(),
        queue: queue.to_owned(),
        reason,
        count: 1,
        first_time: now,
        last_time: now,
        offset: None,
        arrived_by: route.clone(),
        left_by: route,
    });
    let too_many = deaths.len().saturating_sub(limits::DEATHS_MAX);
    deaths.drain(..too_many);
}

//! Failed deliveries: back with a delay, or given up into the dead-letter queue.

use ticketrail_core::event::{Event, GivenUp};
use ticketrail_core::row::Expendable;
use ticketrail_core::{
    DeathReason, FailureKind, Fence, Happened, Offset, OnReject, Overflow, QueueId, RetryBackoff,
    limits,
};

use super::failures::Said;
use super::settings::{backoff, deliveries_max, is_next_alone, priority_in};
use super::settle::remember;
use super::state::{Message, Model, Phase, Queue};

/// Where a given-up message can go.
pub(super) enum Exit {
    /// To this queue.
    Move(QueueId),
    /// Away.
    Drop,
    /// Nowhere yet: it stays, parked.
    Wait,
}

impl Model {
    /// A delivery failed: by a nack (`fence`, perhaps with its own delay), or because its lease or
    /// its session ended.
    pub(super) fn fail(
        &mut self,
        id: QueueId,
        offset: Offset,
        (kind, said): (FailureKind, &Said),
        delay_ms: Option<u64>,
        fence: Option<Fence>,
    ) {
        if self.remove_if_cancelled(id, offset, fence) {
            return;
        }
        self.count_failure(id, offset, kind, said);
        let is_spared = self.version >= 4 && self.note_answer(id, offset, fence.is_some());
        let is_careful = self.is_careful();
        let seed = self.bootstrapped.map_or(0, |(_, seed)| seed);
        let queue = self.queue_mut(id);
        let limit = deliveries_max(&queue.settings);
        let backoff = backoff(&queue.settings);
        let message = queue.message_mut(offset);
        if limit != 0 && message.deliveries >= limit && !is_spared {
            return self.give_up(id, offset, DeathReason::MaxDeliveries, fence);
        }
        if self.drop_if_cut(id, offset) {
            return;
        }
        self.forget_lease_of_follower(id, offset);
        let message = self.queue_mut(id).message_mut(offset);
        // So many neighbours have one jitter.
        let draw = match is_careful {
            true => offset.0 / 256,
            false => message.id.0,
        };
        let backoff_ms = || backoff_ms(&backoff, message.deliveries, draw, seed);
        let delay = delay_ms.unwrap_or_else(backoff_ms);
        self.come_back(id, offset, delay);
    }

    /// Counts a nack. True if a last delivery ended without one, and is given back because it was not alone.
    fn note_answer(&mut self, id: QueueId, offset: Offset, is_nack: bool) -> bool {
        let queue = self.queue_mut(id);
        let (settings, limit) = (queue.settings.clone(), deliveries_max(&queue.settings));
        let message = queue.message_mut(offset);
        let is_last = limit > 1 && message.deliveries >= limit;
        message.deliveries -= 1;
        let is_crash = is_last && !is_nack;
        if is_crash && !settings.no_isolation && !is_next_alone(&settings, message) {
            message.nacks = 0;
            self.reached("last delivery repeated alone");
            return true;
        }
        message.nacks = message.nacks.min(message.deliveries) + u32::from(is_nack);
        message.deliveries += 1;
        if is_crash && settings.no_isolation {
            self.reached("last delivery counted without isolation");
        }
        false
    }

    /// A message is ready. Unless it waits for its key, it can be granted, and whether alone is decided.
    pub(super) fn make_ready(&mut self, id: QueueId, offset: Offset) {
        let is_careful = self.is_careful();
        let queue = self.queue_mut(id);
        queue.became_ready = true;
        queue.join_line(offset);
        let message = queue.message(offset).expect("the caller saw it here");
        let alone = is_careful && is_next_alone(&queue.settings, message);
        let message = queue.message_mut(offset);
        message.phase = Phase::Ready;
        let is_aside = message.is_aside();
        message.alone = alone && !is_aside;
        if is_aside {
            self.reached("waits for its key");
        }
    }

    /// The queue gives a message up: to its dead-letter queue, into parking, or away.
    pub(super) fn give_up(
        &mut self,
        id: QueueId,
        offset: Offset,
        reason: DeathReason,
        fence: Option<Fence>,
    ) {
        let (now, at) = (self.lease_now, self.wall_now);
        if self.remove_if_cancelled(id, offset, fence) {
            return;
        }
        if self.drop_if_cut(id, offset) {
            if let Some(fence) = fence {
                remember(self.queue_mut(id), offset, fence, now);
            }
            return;
        }
        self.park(id, offset, reason, at);
        self.forget_lease_of_follower(id, offset);
        let message = self.queue_mut(id).message_mut(offset);
        message.is_failing = false;
        let exit = match (message.holds_key(), self.may_go(&self.queues[&id], reason)) {
            (true, _) => Exit::Wait,
            (false, true) => Exit::Drop,
            (false, false) => self.way_out(id, offset),
        };
        // What stays may be settled again; version 1 said that it was.
        let is_settled = !(self.is_careful() && matches!(exit, Exit::Wait));
        if let Some(fence) = fence.filter(|_| is_settled) {
            remember(self.queue_mut(id), offset, fence, now);
        }
        let fate = match exit {
            Exit::Wait => {
                self.reached("given up and parked");
                self.trace(id, offset, Happened::Parked(reason));
                GivenUp::Parked
            }
            Exit::Drop => {
                self.reached("given up and dropped");
                self.drop_message(id, offset);
                GivenUp::Dropped
            }
            Exit::Move(target) => {
                self.reached("given up and dead-lettered");
                self.dead_letter(id, offset, target);
                GivenUp::DeadLettered
            }
        };
        if self.is_careful() {
            self.events.push(Event::GivenUp {
                queue: id,
                count: 1,
                reason,
                fate,
            });
        }
        let queue = &self.queues[&id];
        let by_queue = matches!(reason, DeathReason::Expired | DeathReason::MaxLength);
        let is_bounded = queue.settings.rabbitmq_rules && queue.settings.has_limit();
        if fate == GivenUp::Parked && self.version >= 5 && by_queue && is_bounded {
            let name = queue
                .settings
                .dead_letter
                .as_ref()
                .and_then(|to| to.to_queue());
            let is_missing = name.is_some_and(|name| self.target(&queue.namespace, name).is_none());
            self.queue_mut(id).message_mut(offset).expendable = Expendable::IfUnrouted;
            self.mark_letter(id, offset, is_missing);
        }
    }

    /// A parked letter was found to have a route, or none. Of those without one, a queue with a limit keeps only the newest.
    pub(super) fn mark_letter(&mut self, id: QueueId, offset: Offset, is_unrouted: bool) {
        let message = self.queue_mut(id).message_mut(offset);
        let is_new = is_unrouted && message.expendable == Expendable::IfUnrouted;
        message.expendable = match (message.expendable, is_unrouted) {
            (Expendable::No, _) => Expendable::No,
            (_, true) => Expendable::Yes,
            (_, false) => Expendable::IfUnrouted,
        };
        let queue = &self.queues[&id];
        let unrouted = Vec::from_iter(queue.messages.iter().filter(|m| m.is_unrouted()));
        if is_new && queue.settings.has_limit() && unrouted.len() > limits::UNROUTED_LETTERS_MAX {
            let oldest = unrouted[0].offset;
            self.reached("oldest letter without a route dropped");
            self.events.push(Event::GivenUp {
                queue: id,
                count: 1,
                reason: self.why_parked(id, oldest),
                fate: GivenUp::Dropped,
            });
            self.drop_message(id, oldest);
        }
    }

    /// Whether a message that is given up is gone. Of those that consumers had only their own word removes one.
    fn may_go(&self, queue: &Queue, reason: DeathReason) -> bool {
        let settings = &queue.settings;
        let has_target = settings.dead_letter.is_some();
        match reason {
            DeathReason::Rejected => !has_target && settings.on_reject == OnReject::Drop,
            DeathReason::MaxDeliveries => false,
            DeathReason::Expired => !has_target || settings.drop_expired,
            DeathReason::MaxLength => settings.overflow == Overflow::DropHead,
        }
    }

    /// A message that was given up is gone.
    pub(super) fn drop_message(&mut self, id: QueueId, offset: Offset) {
        let reason = self.why_parked(id, offset);
        self.trace(id, offset, Happened::Dropped(reason));
        self.record_exits(id, &[offset], ticketrail_core::Exit::Dropped(reason));
        let queue = self.queue_mut(id);
        queue.take(offset);
        match reason {
            DeathReason::Expired => queue.tally.expired += 1,
            _ => queue.tally.dropped += 1,
        }
    }

    fn why_parked(&self, id: QueueId, offset: Offset) -> DeathReason {
        match self.queues[&id].message(offset).map(|m| m.phase) {
            Some(Phase::Parked { reason, .. }) => reason,
            _ => unreachable!("what is given up is parked until it goes"),
        }
    }

    /// The queue itself moves a message that it gave up.
    pub(super) fn dead_letter(&mut self, id: QueueId, offset: Offset, target: QueueId) {
        if target == id {
            self.reached("dead letter into its own queue");
        }
        let reason = self.why_parked(id, offset);
        let mut letter = self.take_letter(id, offset);
        letter.set_aside = None;
        if self.queues[&id].settings.rabbitmq_rules {
            letter.leave_by("", &self.queues[&target].name);
        }
        self.trace_move(id, &letter, target, Some(reason));
        self.record_move(id, &letter, &[target], Some(reason));
        self.arrive(target, letter);
        self.queue_mut(id).tally.dead_lettered_out += 1;
        self.queue_mut(target).tally.dead_lettered_in += 1;
        self.came_at_last(target);
    }

    /// Puts a message at the end of a queue that never had it.
    pub(super) fn append(&mut self, id: QueueId, message: Message) {
        let queue = self.queue_mut(id);
        if queue.stream.is_some() && message.is_ready() {
            let body_bytes = None;
            return self.add_to_stream(
                id,
                Message {
                    body_bytes,
                    ..message
                },
            );
        }
        let offset = Offset(queue.next_offset);
        queue.next_offset += 1;
        let phase = message.phase;
        let priority = priority_in(&queue.settings, message.published_priority);
        queue.messages.push(Message {
            offset,
            priority,
            body_bytes: message.body_bytes.filter(|_| queue.settings.rabbitmq_rules),
            deliveries: 0,
            has_uncounted_delivery: false,
            was_deferred: false,
            fence: None,
            is_failing: false,
            ..message
        });
        if priority != message.published_priority {
            self.reached("priority clamped");
        }
        if phase == Phase::Ready {
            self.make_ready(id, offset);
        }
    }
}

/// Delay after delivery number `deliveries` failed. The jitter's hash is the core's own; that what
/// comes out keeps the promised bounds is checked here, by other arithmetic.
fn backoff_ms(backoff: &RetryBackoff, deliveries: u32, draw: u64, seed: u64) -> u64 {
    let delay = backoff.delay_ms(deliveries, seed, draw);
    let failures = deliveries - u32::from(backoff.first_at_once);
    if failures == 0 {
        assert_eq!(delay, 0, "the first retry is made at once");
        return 0;
    }
    let growth = f64::from(backoff.factor_percent) / 100.0;
    let longest = backoff.base_ms as f64 * growth.powf(f64::from(failures - 1));
    let longest = longest.min(backoff.max_ms as f64);
    let shortest = longest * (1.0 - f64::from(backoff.jitter_percent) / 100.0);
    let slack = 2.0 + longest * 1e-6;
    let fits = (shortest - slack..=longest + slack).contains(&(delay as f64));
    assert!(
        fits,
        "{backoff:?} gave {delay} ms after delivery {deliveries}"
    );
    delay
}

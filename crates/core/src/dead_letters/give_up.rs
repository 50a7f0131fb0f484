//! What becomes of a message that a queue gave up: it moves to the dead-letter target, or is parked until the target exists and has
//! capacity. Without a target it is parked until somebody decides (`apply/advance_job`). A message that a consumer rejected may be
//! dropped and counted instead, like one that expired or was over the limit.
//!
//! If the target is an exchange, the message is parked too, because its key and headers are only known by reading it. The leader
//! reads it at once, and proposes `ForwardDeadLetters`.

use alloc::boxed::Box;
use alloc::string::String;

use crate::command::Timing;
use crate::context::ApplyContext;
use crate::data::event::GivenUp;
use crate::data::fate::FateKind;
use crate::data::history::{DeathReason, History, Route};
use crate::data::id::{JobId, Offset, QueueId, WallTime};
use crate::data::limits;
use crate::data::row::{Expendable, ParkedRow, Run};
use crate::data::settings::OnReject;
use crate::data::status::{Exit, StatusRecord};
use crate::data::trace::{Happened, MovedTo};
use crate::data::version::{CAREFUL_DELIVERY, DEAD_LETTERS};
use crate::group::failed::{FailureStatus, Record};
use crate::messages::store::MessageStore;
use crate::queue::capacity::Held;
use crate::queue::delay::delayed_until;
use crate::queue::retry::LastLease;
use crate::queue::{Arrival, Queue};
use crate::state::State;

/// Where a given-up message goes.
#[derive(Clone, Copy)]
pub(crate) enum Disposal {
    Move(QueueId),
    Park,
    Drop,
}

impl From<Disposal> for GivenUp {
    fn from(disposal: Disposal) -> Self {
        match disposal {
            Disposal::Move(_) => Self::DeadLettered,
            Disposal::Park => Self::Parked,
            Disposal::Drop => Self::Dropped,
        }
    }
}

/// Why a message moves between queues. This decides which counters change, and whether it is a dead letter afterwards.
#[derive(Clone, Copy)]
pub(crate) enum Move<'a> {
    /// The queue moves the message to its dead-letter target; by this route, if that is to be recorded.
    DeadLetter(Option<&'a Route>),
    /// The given job redrives the message. [`JobId::NONE`] means that an operator moves it directly.
    Redrive(JobId),
    /// A redrive is undone.
    Undo,
    /// The message leaves this delay queue, since its time has come.
    Due(QueueId),
}

impl Move<'_> {
    /// The failure record that a message keeps after this move.
    pub(crate) fn failures_after(self, before: Record) -> Option<Record> {
        match self {
            Self::DeadLetter(_) => Some(before.shown()?.with(FailureStatus::Shown)),
            Self::Redrive(JobId::NONE) => None,
            Self::Redrive(_) => Some(before.shown()?.with(FailureStatus::SetAside)),
            Self::Undo => Some(before.with(FailureStatus::Shown)),
            Self::Due(_) => Some(before),
        }
    }
}

impl State {
    /// Decides whether a given-up message is moved, parked or dropped. Only a reject, a time to live or a queue limit can drop it
    /// (in version 1, also running out of deliveries).
    fn disposal(&self, queue: &Queue, offset: Offset, reason: DeathReason) -> Disposal {
        self.disposal_with(queue, offset, reason, |_| None)
    }

    /// Like `disposal`, but checks the target's capacity against the usage that `held` returns for it, if any.
    pub(crate) fn disposal_with(
        &self,
        queue: &Queue,
        offset: Offset,
        reason: DeathReason,
        held: impl Fn(&Queue) -> Option<Held>,
    ) -> Disposal {
        if queue.holds(&self.context.messages, offset, reason) {
            return Disposal::Park;
        }
        let Some(target) = &queue.settings.dead_letter else {
            let is_kept = match reason {
                DeathReason::MaxDeliveries => true,
                DeathReason::Rejected => queue.settings.on_reject == OnReject::Park,
                DeathReason::Expired | DeathReason::MaxLength => false,
            };
            return match is_kept && self.has(CAREFUL_DELIVERY) {
                true => Disposal::Park,
                false => Disposal::Drop,
            };
        };
        let namespace = self.namespaces.get(&*queue.namespace);
        let name = target.to_queue();
        let there = name.and_then(|name| namespace?.route(name));
        let Some(target) = there.and_then(|id| self.queues.get(&id)) else {
            return Disposal::Park;
        };
        if !reason.is_by_consumer() && queue.goes_round(&self.context.messages, offset, target.id) {
            return Disposal::Drop;
        }
        let held = held(target).unwrap_or_else(|| target.held(&self.context.messages));
        match target.takes_letter_with(held, queue.id) {
            true => Disposal::Move(target.id),
            false => Disposal::Park,
        }
    }

    /// Gives up consecutive messages that the caller has removed from their state (ready, leased, etc.). `last` is their lease, if one just
    /// ended. Messages that the stream's retention has removed in the meantime are only counted.
    pub(crate) fn give_up(
        &mut self,
        id: QueueId,
        first: Offset,
        count: u64,
        last: Option<LastLease>,
        reason: DeathReason,
    ) {
        let at = self.context.wall_now;
        let mut is_parked = false;
        for offset in (0..count).map(|k| first.plus(k)) {
            let Some(queue) = self.queues.get(&id) else {
                let context = &mut self.context;
                return context.halt("a message was given up without its queue");
            };
            if queue.uncut(&self.context.messages, offset) > offset {
                if let Some((queue, context)) = self.change(id) {
                    queue.drop_cut(offset, 1, context);
                    context
                        .fates
                        .record(offset, 1, FateKind::Cut, &queue.settings);
                }
                continue;
            }
            if queue.is_cancelled(offset, &self.context) {
                if let Some((queue, context)) = self.change(id) {
                    (context.fates).record(offset, 1, FateKind::Cancelled, &queue.settings);
                    queue.remove_cancelled(offset, context);
                }
                continue;
            }
            let disposal = match reason == DeathReason::Expired && queue.settings.drop_expired {
                true => Disposal::Drop,
                false => self.disposal(queue, offset, reason),
            };
            let target = queue.settings.dead_letter.as_ref();
            let fate = match disposal {
                Disposal::Drop => FateKind::Dropped,
                Disposal::Move(_) => FateKind::DeadLettered,
                Disposal::Park if queue.holds(&self.context.messages, offset, reason) => {
                    FateKind::Held
                }
                Disposal::Park if target.is_some_and(|to| to.to_queue().is_none()) => {
                    FateKind::Forwarded
                }
                Disposal::Park => FateKind::Parked,
            };
            self.context.fates.record(offset, 1, fate, &queue.settings);
            let expendable = self.expendable(queue, reason);
            let is_unrouted = expendable != Expendable::No && self.lacks_target(queue);
            match disposal {
                Disposal::Drop => self.remove_given_up(id, offset, reason),
                Disposal::Move(target) => self.move_to_target(id, offset, target, (reason, at)),
                Disposal::Park => {
                    is_parked = true;
                    if let Some((queue, context)) = self.change(id) {
                        let row = ParkedRow {
                            reason,
                            at,
                            expendable,
                        };
                        queue.park_given_up(offset, row, context);
                        if let Some(last) = last {
                            queue.remember_lease(offset, 1, last, context);
                        }
                    }
                }
            }
            if self.has(CAREFUL_DELIVERY) {
                self.context.tell_given_up(id, 1, reason, disposal.into());
            }
            if is_unrouted {
                self.mark_letter(id, offset, true);
            }
        }
        if is_parked {
            self.wait_for_target(id);
        }
    }

    /// Drops and counts a message that the caller has already removed from its state (ready, leased, etc.).
    pub(crate) fn remove_given_up(&mut self, id: QueueId, offset: Offset, reason: DeathReason) {
        if let Some((queue, context)) = self.change(id) {
            queue.trace(offset, Happened::Dropped(reason), context);
            queue.depart(offset, 1, Exit::Dropped(reason), context);
            let gone = match reason {
                DeathReason::Expired => &mut queue.counters.expired,
                _ => &mut queue.counters.dropped,
            };
            *gone = gone.saturating_add(1);
        }
    }

    /// Moves a given-up message straight to its queue's dead-letter queue.
    fn move_to_target(
        &mut self,
        id: QueueId,
        offset: Offset,
        target: QueueId,
        death: (DeathReason, WallTime),
    ) {
        let queue = self
            .queues
            .get(&id)
            .filter(|queue| queue.settings.rules().letters_keep_their_key);
        let name = queue.and_then(|queue| queue.settings.dead_letter.as_ref()?.to_queue());
        let route = name.map(|name| Route {
            exchange: String::new(),
            routing_key: name.into(),
        });
        self.move_message(
            id,
            offset,
            &[target],
            Some(death),
            Move::DeadLetter(route.as_ref()),
        );
    }

    /// Moves a message, which the caller has taken out of its state, to the end of each target in one step. It keeps its priority, key and
    /// history; `by` decides about its failures. A message that leaves a group stays in the stream. One that enters a group returns to its
    /// old offset, which the caller has checked.
    pub(crate) fn move_message(
        &mut self,
        id: QueueId,
        offset: Offset,
        targets: &[QueueId],
        death: Option<(DeathReason, WallTime)>,
        by: Move<'_>,
    ) {
        self.move_timed(id, offset, targets, death, by, Timing::default());
    }

    /// Like [`Self::move_message`]. The message gets the time to live of `timing`, and in a delay queue its delay.
    pub(crate) fn move_timed(
        &mut self,
        id: QueueId,
        offset: Offset,
        targets: &[QueueId],
        death: Option<(DeathReason, WallTime)>,
        by: Move<'_>,
        timing: Timing,
    ) {
        let in_order = self.has(DEAD_LETTERS);
        let heir = self.heir_among(targets);
        let mut status = self.status_for_heir(id, offset, heir);
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        let messages = &context.messages[queue.source];
        let Some(message) = queue.message(&context.messages, offset) else {
            return context.halt("a dead letter has no run");
        };
        let key = messages.key_at(offset);
        let arrival = Arrival {
            keys: &[key],
            priority: messages.priority(offset).published,
            body_bytes: messages.body_sizes.spans.get(offset),
            ready_at: None,
            expires_at: None,
        };
        let mut history = queue.take_history(&mut context.messages, offset);
        if let Some(death) = death {
            queue.note_death(&mut history, offset, death, in_order);
        }
        history.note_move(by);
        let failures = queue.group.failed.records.get(offset);
        let failures = failures.and_then(|before| by.failures_after(before));
        // Keep a reference to the reason during the move: this may be the only message that has it.
        let its_reason = failures.and_then(|failures| failures.reason);
        context.reasons.hold(its_reason, 1);
        let exit = heir.map_or(Exit::Deleted, |to| {
            let death = match by {
                Move::DeadLetter(_) => death.map(|(reason, _)| reason),
                Move::Undo => history.deaths.last().map(|last| last.reason),
                Move::Redrive(_) | Move::Due(_) => None,
            };
            Exit::Moved { to, death }
        });
        queue.depart(offset, 1, exit, context);
        let out = match by {
            Move::DeadLetter(_) => &mut queue.counters.dead_lettered_out,
            Move::Redrive(_) | Move::Undo | Move::Due(_) => &mut queue.counters.moved,
        };
        *out = out.saturating_add(1);
        context.messages.live.note_move(message.body);
        // Without a history, only this time tells a later change of the retention when the message came.
        let is_new =
            matches!(by, Move::Redrive(job) if job != JobId::NONE) && history.deaths.is_empty();
        let run = Run {
            count: 1,
            first_message_id: message.id,
            body: message.body,
            published_at: if is_new {
                context.wall_now
            } else {
                message.published_at
            },
            bytes: message.bytes,
            shared: message.shared || targets.len() > 1,
        };
        for target in targets {
            if let Some(old_place) = history.deaths.last().and_then(|death| death.offset) {
                self.load_key_of_letter(*target, old_place, key);
            }
            let Some((queue, context)) = self.change(*target) else {
                return self.context.halt("a dead-letter target is gone");
            };
            let to = queue.take_in(run, &arrival, timing, &history, failures, context);
            if queue.is_work_queue() {
                queue.take_over_status(to.offset, status.take(), context);
            }
            let what = match (by, death) {
                (Move::DeadLetter(_), Some((reason, _))) => Happened::DeadLettered(reason, to),
                _ => Happened::Moved(to),
            };
            context.trace_message(id, offset, message.id, what);
            let came = match by {
                Move::DeadLetter(_) => &mut queue.counters.dead_lettered_in,
                Move::Redrive(_) | Move::Undo | Move::Due(_) => &mut queue.counters.redriven_in,
            };
            *came = came.saturating_add(1);
        }
        self.context.reasons.release(its_reason, 1);
    }

    /// Where the status of a message continues if it moves to `targets`: at the end of the first work queue, or else in the first target.
    pub(crate) fn heir_among(&self, targets: &[QueueId]) -> Option<MovedTo> {
        let mut ends = self.ends_of_work_queues(targets);
        ends.next().or_else(|| {
            let (queue, offset) = (*targets.first()?, Offset(0));
            Some(MovedTo { queue, offset })
        })
    }

    /// The record with which `heir` continues the status of a message. Only a work queue can, so otherwise the traceback stays behind.
    pub(crate) fn status_for_heir(
        &mut self,
        id: QueueId,
        offset: Offset,
        heir: Option<MovedTo>,
    ) -> Option<StatusRecord> {
        let queue = self.queues.get(&id)?;
        if !queue.has_statuses(&self.context) || !self.queues.get(&heir?.queue)?.is_work_queue() {
            return None;
        }
        queue.hand_over_status(offset, &mut self.context)
    }

    /// The places that the next message gets in those of the `queues` that are work queues.
    pub(crate) fn ends_of_work_queues(&self, queues: &[QueueId]) -> impl Iterator<Item = MovedTo> {
        let queues = queues.iter().filter_map(|id| self.queues.get(id));
        let work_queues = queues.filter(|queue| queue.is_work_queue());
        work_queues.map(|queue| MovedTo {
            queue: queue.id,
            offset: self.context.messages[queue.source].next_offset,
        })
    }

    /// The queue's first parked message that does not block a key, and where it can go now. `None` if the parked messages must stay.
    fn next_unparked(&self, id: QueueId) -> Option<(Offset, ParkedRow, Disposal)> {
        let queue = self.queues.get(&id)?;
        let (offset, parked) = queue.group.parked.unheld.first()?;
        let (offset, row) = (*offset, parked.row);
        // If the dead-letter target was unset, parked messages stay parked. Version 1 dropped them.
        let stays = queue.settings.dead_letter.is_none() && self.has(CAREFUL_DELIVERY);
        let disposal = match stays {
            true => Disposal::Park,
            false => self.disposal(queue, offset, row.reason),
        };
        (!matches!(disposal, Disposal::Park)).then_some((offset, row, disposal))
    }

    /// Moves or drops the first parked message of a queue. Returns false if it must stay.
    pub(crate) fn unpark_one(&mut self, id: QueueId) -> bool {
        let Some((offset, row, disposal)) = self.next_unparked(id) else {
            self.unparking.remove(&id);
            self.wait_for_target(id);
            return false;
        };
        if let Some((queue, context)) = self.change(id) {
            queue.group.parked.remove(offset);
            queue.note_letter_left(row.at, context);
        }
        match disposal {
            Disposal::Move(target) => self.move_to_target(id, offset, target, (row.reason, row.at)),
            Disposal::Drop | Disposal::Park => self.remove_given_up(id, offset, row.reason),
        }
        self.recheck_parked(id);
        true
    }

    /// Registers what a queue's parked messages need next: to move now, to be forwarded to an exchange, or to wait for their target.
    pub(crate) fn wait_for_target(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get(&id) else {
            return;
        };
        if queue.group.parked.unheld.is_empty() {
            return;
        }
        if self.next_unparked(id).is_some() {
            self.unparking.insert(id);
            return;
        }
        self.unparking.remove(&id);
        let Some(target) = &queue.settings.dead_letter else {
            return;
        };
        let Some(name) = target.to_queue() else {
            self.forwarding.insert(id);
            return;
        };
        if let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace) {
            match namespace.waiting.get_mut(name) {
                Some(waiting) => drop(waiting.insert(id)),
                None => drop(namespace.waiting.insert(name.into(), [id].into())),
            }
        }
    }

    /// Re-evaluates what a queue's parked messages wait for. Call it after removing some, since the first one may have changed.
    pub(crate) fn recheck_parked(&mut self, id: QueueId) {
        let queue = self.queues.get(&id);
        match queue.is_some_and(|queue| queue.group.parked.unheld.is_empty()) {
            true => self.stop_waiting(id),
            false => self.wait_for_target(id),
        }
    }

    /// Undoes `wait_for_target`.
    pub(crate) fn stop_waiting(&mut self, id: QueueId) {
        let was_called = self.unparking.remove(&id);
        self.forwarding.remove(&id);
        let Some(queue) = self.queues.get(&id) else {
            return;
        };
        let target = queue.settings.dead_letter.as_ref();
        let Some(name) = target.and_then(|target| target.to_queue()) else {
            return;
        };
        let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace) else {
            return;
        };
        if let Some(waiting) = namespace.waiting.get_mut(name) {
            waiting.remove(&id);
            if waiting.is_empty() {
                namespace.waiting.remove(name);
            }
        }
        if let Some(target) = namespace.route(name).filter(|_| was_called) {
            self.wake_next_source(target);
        }
    }

    /// If `target` accepts dead letters, wakes the first queue that waits for it. Only one, since many may wait for room for one letter.
    /// The next is woken when the target has got a letter and accepts more, or when the woken queue has no letters left.
    pub(crate) fn wake_next_source(&mut self, target: QueueId) {
        if let Some(queue) = self.queues.get(&target)
            && let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace)
            && let Some(waiting) = namespace.waiting.get_mut(&*queue.name)
            && let Some(first) = waiting.first().copied()
            && queue.takes_letter(&self.context.messages, first)
        {
            waiting.remove(&first);
            self.unparking.insert(first);
            if waiting.is_empty() {
                namespace.waiting.remove(&*queue.name);
            }
        }
    }
}

impl Queue {
    /// Parks a message that the caller has removed from its previous state. The message no longer counts as failing.
    fn park_given_up(&mut self, offset: Offset, row: ParkedRow, context: &mut ApplyContext) {
        context.deduplication.free(self.id, offset, offset.plus(1));
        self.trace(offset, Happened::Parked(row.reason), context);
        self.park(offset, row, context);
        self.change_failures(offset, offset.plus(1), context, |before| {
            match before.standing {
                FailureStatus::Failing => Some(before.with(FailureStatus::Shown)),
                FailureStatus::Shown | FailureStatus::SetAside => Some(before),
            }
        });
    }

    /// Adds a message moved from another queue as ready: at the end of this queue or, in a consumer group, at its original offset.
    fn take_in(
        &mut self,
        run: Run,
        arrival: &Arrival<'_>,
        timing: Timing,
        history: &History,
        failures: Option<Record>,
        context: &mut ApplyContext,
    ) -> MovedTo {
        if let Some(kept) = self.kept {
            let key = arrival.keys.first().copied().flatten();
            return self.keep_moved(kept, run, key, history, context);
        }
        let last = history.deaths.last().filter(|_| self.is_group());
        let old_place = last.and_then(|death| death.offset);
        let offset = old_place.unwrap_or(context.messages[self.source].next_offset);
        if !history.deaths.is_empty() {
            self.histories_mut(&mut context.messages)
                .insert(offset, history.clone());
        }
        if failures.is_some() {
            let (failed, reasons) = (&mut self.group.failed, &mut context.reasons);
            failed.change(offset, offset.plus(1), reasons, |_| failures);
        }
        let ready_at = delayed_until(timing.delay_ms, context.wall_now);
        let ready_at = ready_at.filter(|_| self.is_delay_queue());
        let arrival = Arrival {
            ready_at,
            expires_at: self.expires_at(timing.ttl_ms, ready_at.unwrap_or(context.wall_now)),
            ..*arrival
        };
        match old_place {
            Some(at) => self.make_ready_as(at, run, context),
            None => self.append(run, &arrival, context),
        }
        self.note_arrival(context);
        MovedTo {
            queue: self.id,
            offset,
        }
    }

    /// Whether moving a message to `target` could loop for ever: the message has already been in `target`, or in too many queues to track,
    /// since a consumer last caused it to be given up.
    pub(crate) fn goes_round(&self, store: &MessageStore, offset: Offset, target: QueueId) -> bool {
        let history = store[self.source].deaths.get(&offset);
        let has_been_there = |history: &History| {
            history.round.contains(&target) || history.round.len() >= limits::DEATHS_MAX
        };
        target == self.id || history.is_some_and(has_been_there)
    }
}

impl History {
    fn note_move(&mut self, by: Move<'_>) {
        self.redriven_by = match by {
            Move::Redrive(job) => {
                self.round.clear();
                Some(job)
            }
            Move::DeadLetter(_) | Move::Undo => None,
            Move::Due(queue) => {
                // A dead letter that only expires would otherwise circle through the delay for ever.
                self.round
                    .extend((!self.deaths.is_empty()).then_some(queue));
                self.redriven_by
            }
        };
        match (self.deaths.last_mut(), by) {
            (Some(last), Move::DeadLetter(Some(route))) => {
                last.left_by = Some(Box::new(route.clone()))
            }
            (Some(last), Move::Redrive(_)) => last.left_by = last.arrived_by.clone(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::command::{SetVersion, SettleKind, UpdateQueue};
    use crate::stories::script::*;
    use crate::{Command, QueueChanges, Stamps};
    use std::vec;

    #[test]
    fn what_version_1_was_about_to_drop_stays() {
        let mut script = Script::new();
        script.run(create("q", dead_to("missing", 9)));
        script.run(publish("q", 1));
        script.receive("q", 1, "a");
        script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
        let no_target = Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes: QueueChanges {
                dead_letter: Some(None),
                ..QueueChanges::default()
            },
            revision: None,
        });
        let raise = Command::SetVersion(SetVersion { version: 2 });
        script.entry(Stamps::default(), vec![no_target, raise]);
        assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    }
}

//! Outputs, progress and cancellation, and the status that a message has by its records.

use std::num::NonZeroU32;

use ticketrail_core::command::{CancelMessage, ReportProgress, SettleKind, SettleWithOutput};
use ticketrail_core::version::DROPPED_RESULTS;
use ticketrail_core::{
    Event, Exit, Fence, Happened, MovedTo, Offset, Outcome, Output, Position, Progress, QueueId,
    Removal, Stage, StatusView, limits,
};

use super::records::Record;
use super::settle::{current_lease, remember};
use super::state::{Message, Model, Phase, Queue};
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn settle_with_output(&mut self, at: Position, c: &SettleWithOutput) -> Answer {
        let [range] = &c.settle.ranges[..] else {
            return Err(invalid("settle.ranges"));
        };
        let is_ack = range.kind == SettleKind::Ack;
        let fails = matches!(range.kind, SettleKind::Nack { .. } | SettleKind::Reject);
        if range.count != 1 || !is_ack && !fails {
            return Err(invalid("settle.ranges"));
        }
        let bytes = NonZeroU32::new(c.bytes).filter(|_| c.bytes <= limits::OUTPUT_BYTES_MAX);
        let bytes = bytes.ok_or(invalid("bytes"))?;
        let (queue, offset) = (self.queues.get(&range.queue), range.first_offset);
        if queue.is_some_and(|queue| !queue.is_work_queue()) {
            return Err(invalid("queue"));
        }
        if let Some(queue) = queue.filter(|queue| queue.message(offset).is_some()) {
            if is_ack && queue.retention_ms(offset) == 0 {
                return Err(invalid("result"));
            }
            let room = self.room(&queue.namespace, is_ack.then_some((queue.id, offset)));
            let room = room.filter(|_| !c.result_dropped || self.version < DROPPED_RESULTS);
            if let Some(Err(full)) =
                room.map(|mut room| room.take((c.bytes.into(), 0), (true, true)))
            {
                self.reached("output over the quota");
                return Err(full);
            }
        }
        let Position { index, place } = at;
        self.output = Some(Output {
            index,
            place,
            bytes,
        });
        let answer = self.settle(place, &c.settle);
        self.output = None;
        answer
    }

    /// A delivery has failed. Its traceback, if any, replaces the one before.
    pub(super) fn record_traceback(&mut self, id: QueueId, offset: Offset) {
        let traceback = self.output;
        let queue = self.queue_mut(id);
        if traceback.is_some() || queue.records.contains_key(&offset) {
            let before = std::mem::replace(&mut queue.record_mut(offset).traceback, traceback);
            if before.is_some() {
                self.reached("traceback replaced");
            }
        }
    }

    pub(super) fn report_progress(&mut self, c: &ReportProgress) -> Answer {
        let Progress { millionths, note } = c.progress.clone();
        if millionths > Some(limits::PROGRESS_WHOLE) {
            return Err(invalid("progress.fraction"));
        }
        if note
            .as_ref()
            .is_some_and(|it| it.len() > limits::NOTE_BYTES_MAX)
        {
            return Err(invalid("progress.note"));
        }
        let queue = self.queues.get_mut(&c.queue);
        let Some(queue) = queue.filter(|it| current_lease(it, c.offset, c.fence).is_some()) else {
            return Ok(Outcome::ProgressReported {
                stored: false,
                cancel_requested: false,
            });
        };
        if !queue.is_work_queue() {
            return Err(invalid("queue"));
        }
        let cancel_requested = queue.is_cancelled(c.offset);
        if millionths.is_some() || note.is_some() {
            let progress = queue.record_mut(c.offset).progress.get_or_insert_default();
            progress.millionths = millionths.or(progress.millionths);
            progress.note = note.or(progress.note.take());
            self.reached("progress stored");
        }
        Ok(Outcome::ProgressReported {
            stored: true,
            cancel_requested,
        })
    }

    pub(super) fn cancel_message(&mut self, c: &CancelMessage) -> Outcome {
        let (id, offset) = (c.at.queue, c.at.offset);
        let queue = self.queues.get(&id).filter(|queue| queue.is_work_queue());
        let message = queue.and_then(|queue| queue.message(offset));
        let removal = match message.filter(|m| m.id == c.at.message).map(|m| m.phase) {
            None | Some(Phase::Parked { .. }) => Removal::NotFound,
            Some(Phase::Leased { holder, .. }) => {
                let record = self.queue_mut(id).record_mut(offset);
                let was_cancelled = std::mem::replace(&mut record.is_cancelled, true);
                if let Some(session) = holder.filter(|_| !was_cancelled) {
                    self.events.push(Event::CancelRequested {
                        session,
                        owner: self.sessions[&session].owner,
                        offset,
                    });
                }
                Removal::InFlight
            }
            Some(_) => {
                self.reached("cancelled while it waited");
                self.withdraw_ids(id, &[offset]);
                self.delete_letter(c.at);
                Removal::Done
            }
        };
        let outcomes = vec![removal];
        Outcome::Removed { outcomes }
    }

    /// A lease ends without an ack; by a nack or reject if there is a `fence`. True if its message was cancelled, and is gone now.
    pub(super) fn remove_if_cancelled(
        &mut self,
        id: QueueId,
        offset: Offset,
        fence: Option<Fence>,
    ) -> bool {
        if !self.queues[&id].is_cancelled(offset) {
            return false;
        }
        let key = self.queue_mut(id).message_mut(offset).key;
        self.reached(match key {
            Some(_) => "cancelled message with a key removed",
            None => "cancelled message removed",
        });
        self.withdraw_ids(id, &[offset]);
        self.trace(id, offset, Happened::Deleted);
        self.record_exits(id, &[offset], Exit::Deleted);
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        queue.take(offset);
        queue.tally.moved += 1;
        if let Some(fence) = fence {
            remember(queue, offset, fence, now);
        }
        true
    }

    /// The status of the message that is or was at a place, after all its moves.
    pub fn status(&self, mut place: MovedTo) -> Option<StatusView> {
        let (mut last, mut death) = (None, None);
        while let Some(record) = self.record_at(place) {
            last = Some(record);
            let Some(departure) = record.departure else {
                break;
            };
            let died = departure
                .exit
                .death()
                .map(|why| (why, departure.at, record));
            match departure.exit {
                // It was sent back to work.
                Exit::Moved { to, death: None } => (place, death) = (to, None),
                Exit::Moved { to, .. } => (place, death) = (to, death.or(died)),
                Exit::Acknowledged(_) | Exit::Dropped(_) | Exit::Deleted => {
                    death = death.or(died);
                    break;
                }
            }
        }
        let queue = self.queues.get(&place.queue);
        let work_queue = queue.filter(|queue| queue.is_work_queue());
        let message = work_queue.and_then(|queue| queue.message(place.offset));
        let stage = if let Some((reason, at, _)) = death {
            let is_kept = message.is_some() || queue.is_some_and(|queue| queue.stream.is_some());
            Stage::Dead {
                at,
                reason,
                is_kept,
            }
        } else if let Some((queue, message)) = queue.zip(message) {
            self.stage_of(queue, message)
        } else {
            match last?
                .departure
                .map(|departure| (departure.exit, departure.at))
            {
                Some((Exit::Acknowledged(result), at)) => Stage::Done { at, result },
                Some((Exit::Deleted, at)) => Stage::Cancelled(at),
                _ => Stage::Gone,
            }
        };
        let failures = death.and_then(|(.., record)| record.failures.clone());
        let failures = failures.or(message.and_then(|m| m.failures.clone()));
        Some(StatusView {
            message_id: message.map(|m| m.id).or(last.map(|record| record.id))?,
            place,
            stage,
            delivery_count: message.map_or(0, |m| m.deliveries),
            published_at: message.map(|m| m.published_at),
            traceback: last
                .and_then(|it| it.traceback)
                .filter(|_| failures.is_some()),
            failures,
            progress: last.and_then(|record| record.progress.clone()),
        })
    }

    fn record_at(&self, place: MovedTo) -> Option<&Record> {
        self.queues.get(&place.queue)?.records.get(&place.offset)
    }

    fn stage_of(&self, queue: &Queue, message: &Message) -> Stage {
        match message.phase {
            Phase::Ready => Stage::Ready,
            Phase::Delayed { due } if message.failures.is_some() => Stage::Retrying(due),
            Phase::Delayed { due } => Stage::Delayed(due),
            Phase::Scheduled { at } => {
                let left_ms = at.0.saturating_sub(self.wall_now.0);
                let due = self.lease_now.plus_ms(left_ms);
                match message.failures {
                    Some(_) => Stage::Retrying(due),
                    None => Stage::Delayed(due),
                }
            }
            Phase::Leased { deadline, holder } => {
                let lease = (message.offset, message.fence.unwrap_or_default());
                let attempt = || queue.attempts.iter().find(|a| a.leases.contains(&lease));
                Stage::InFlight {
                    until: deadline,
                    session: holder,
                    client: match holder {
                        Some(session) => self.sessions[&session].client,
                        None => attempt().and_then(|attempt| attempt.client),
                    },
                    cancel_requested: queue.is_cancelled(message.offset),
                }
            }
            Phase::Parked { reason, at } => Stage::Dead {
                at,
                reason,
                is_kept: true,
            },
        }
    }
}

impl Queue {
    pub(super) fn is_cancelled(&self, offset: Offset) -> bool {
        self.records.get(&offset).is_some_and(|it| it.is_cancelled)
    }
}

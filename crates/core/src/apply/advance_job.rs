//! `AdvanceJob`.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Answer, check};
use crate::command::{AdvanceJob, ExtraRouting, Letter, MessageAt};
use crate::data::id::{JobId, Offset, QueueId, WallTime};
use crate::data::job::{JobPlace, JobState, JobTask};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{Expendable, ParkedRow};
use crate::data::settings::DeadLetter;
use crate::data::trace::{Happened, MovedTo};
use crate::data::version::REDRIVEN_MESSAGES;
use crate::dead_letters::give_up::Move;
use crate::dead_letters::letters::LetterState;
use crate::exchanges::LazyMessage;
use crate::state::State;

/// The details of a dead-letter job that one `AdvanceJob` command needs.
struct Step {
    job: JobId,
    namespace: String,
    queue: QueueId,
    queue_name: String,
    end: Offset,
    task: JobTask,
    routes: RouteHops,
}

/// The remaining routing budget of one command: how many more exchanges and queues its dead letters may pass through.
pub(super) struct RouteHops(usize);

/// The result of trying to move one dead letter.
enum LetterOutcome {
    Moved,
    /// The dead letter is skipped: it is missing, is leased, or has no destination.
    Left,
    /// The dead letter must wait because the named queue is full. The name is empty if it waits for a group's seek instead.
    Waits(String),
}

/// The result of routing a dead letter.
pub(super) enum Routing {
    To(Vec<QueueId>),
    /// The command's routing budget is used up, or a delay queue is missing, so this dead letter waits for the next command.
    Later,
    /// Its filters need more work than any route may take. It stays, since a letter without a route may be dropped.
    Undecided,
}

impl State {
    pub(super) fn advance_job(&mut self, command: &AdvanceJob) -> Answer {
        check_letters(&command.letters)?;
        let id = command.job;
        let Some(job) = self.jobs.get(&id) else {
            return Err(Rejection::JobNotFound { job: id });
        };
        if job.state != JobState::Running || job.next != command.from {
            return Err(Rejection::JobElsewhere);
        }
        let mut step = Step {
            job: id,
            namespace: job.namespace.clone(),
            queue: job.queue,
            queue_name: job.queue_name.clone(),
            end: job.end,
            task: job.task.clone(),
            routes: RouteHops::new(),
        };
        let (mut moved, mut left, mut waits) = (0, 0, None);
        for letter in &command.letters {
            match self.do_letter(&mut step, letter) {
                LetterOutcome::Moved => moved += 1,
                LetterOutcome::Left => left += 1,
                LetterOutcome::Waits(name) => {
                    waits = Some((place_of(letter), name));
                    break;
                }
            }
        }
        self.recheck_parked(step.queue);
        let now = self.context.wall_now;
        if let Some(job) = self.jobs.get_mut(&id) {
            job.moved = job.moved.saturating_add(moved);
            job.left = job.left.saturating_add(left);
            job.waits_for = None;
            match (waits, command.to) {
                (Some((place, name)), _) => {
                    job.next = place;
                    job.waits_for = Some(name).filter(|name| !name.is_empty());
                }
                (None, Some(place)) => job.next = place,
                (None, None) => {
                    job.state = JobState::Done;
                    job.ended_at = Some(now);
                }
            }
        }
        Ok(Outcome::Moved { moved, left })
    }

    fn do_letter(&mut self, step: &mut Step, letter: &Letter) -> LetterOutcome {
        let at = letter.at;
        if let JobTask::Undo { job } = step.task {
            return self.take_back(step, job, at);
        }
        let queue = self.queues.get(&at.queue);
        let queue = queue.filter(|queue| queue.id == step.queue && at.offset < step.end);
        let store = &self.context.messages;
        let takes_any =
            matches!(step.task, JobTask::Redrive { to: Some(_) }) && self.has(REDRIVEN_MESSAGES);
        let Some((queue, state)) = queue.and_then(|queue| {
            let other = || (takes_any && queue.is_fresh(store, &at)).then_some(LetterState::Moved);
            Some((queue, queue.letter(store, &at).or_else(other)?))
        }) else {
            return LetterOutcome::Left;
        };
        let to = match &step.task {
            JobTask::Redrive { to } => to,
            JobTask::Delete | JobTask::Undo { .. } => {
                self.delete_message(at);
                return LetterOutcome::Moved;
            }
        };
        let targets = match (to, state) {
            (None, LetterState::Parked(row)) => {
                if !queue.takes_back(&self.context.messages, at.offset) {
                    return LetterOutcome::Waits((*queue.name).into());
                }
                let expiry = self.context.messages[queue.source]
                    .stream_expiries()
                    .get(at.offset);
                if expiry.is_some_and(|expiry| expiry <= self.context.wall_now) {
                    return LetterOutcome::Left;
                }
                self.retry_parked(at, row, step.job);
                return LetterOutcome::Moved;
            }
            (None, LetterState::Moved) => {
                let history = queue.history(&self.context.messages, at.offset);
                let last = history.and_then(|history| history.deaths.last());
                let source =
                    last.and_then(|death| self.find_queue(&step.namespace, &death.queue).ok());
                match source.map(|source| self.way_back(at, source)) {
                    Some(Ok(_)) | None => source.into_iter().collect(),
                    Some(Err(done)) => return done,
                }
            }
            (Some(to), _) => {
                match self.letter_route(&step.namespace, to, letter, None, &mut step.routes) {
                    Routing::To(queues) => queues,
                    Routing::Undecided => return LetterOutcome::Left,
                    Routing::Later => return LetterOutcome::Waits(String::new()),
                }
            }
        };
        if targets.is_empty() {
            return LetterOutcome::Left;
        }
        if let Some(full) = self.first_full(&targets, queue.id) {
            return LetterOutcome::Waits(full);
        }
        let death = match state {
            LetterState::Parked(row) => Some((row.reason, row.at)),
            LetterState::Moved => None,
        };
        self.send_letter(at, &targets, death, Move::Redrive(step.job));
        LetterOutcome::Moved
    }

    /// The offset that a dead letter gets when it is sent back to queue or group `to`. The error says whether it waits or is skipped.
    fn way_back(&self, at: MessageAt, to: QueueId) -> Result<Offset, LetterOutcome> {
        let store = &self.context.messages;
        let (Some(from), Some(to)) = (self.queues.get(&at.queue), self.queues.get(&to)) else {
            return Err(LetterOutcome::Left);
        };
        if !to.is_group() {
            return Ok(store[to.source].next_offset);
        }
        if to.group.seeking().is_some() {
            return Err(LetterOutcome::Waits(String::new()));
        }
        to.old_place(from, at.offset, &self.context)
            .ok_or(LetterOutcome::Left)
    }

    /// Moves a dead letter from its queue to the `targets`.
    pub(super) fn send_letter(
        &mut self,
        at: MessageAt,
        targets: &[QueueId],
        death: Option<(crate::data::history::DeathReason, WallTime)>,
        by: Move<'_>,
    ) {
        if let Some((queue, context)) = self.change(at.queue) {
            queue.take_out(at.offset, 1, context);
        }
        self.move_message(at.queue, at.offset, targets, death, by);
    }

    /// The name of the first target that has no capacity for a letter from the queue `from`.
    pub(super) fn first_full(&self, targets: &[QueueId], from: QueueId) -> Option<String> {
        let queues = targets.iter().filter_map(|id| self.queues.get(id));
        let mut full = queues.filter(|queue| !queue.takes_letter(&self.context.messages, from));
        full.next().map(|queue| (*queue.name).into())
    }

    /// Resolves the target `to` into the queues that a dead letter goes to, and charges the routing work to `hops`.
    pub(super) fn letter_route(
        &self,
        namespace: &str,
        to: &DeadLetter,
        letter: &Letter,
        extra: Option<&ExtraRouting>,
        hops: &mut RouteHops,
    ) -> Routing {
        if let Some(name) = to.to_queue() {
            let more = extra.into_iter().flat_map(|extra| &extra.more_keys);
            let names = more.map(String::as_str).chain([name]);
            let queues = names.filter_map(|name| self.find_target(namespace, name).ok());
            return Routing::To(Vec::from_iter(queues.collect::<BTreeSet<_>>()));
        }
        let Ok(exchange) = self.find_exchange(namespace, &to.exchange) else {
            return Routing::To(Vec::new());
        };
        let key = to.routing_key.as_deref().unwrap_or(&letter.routing_key);
        let read = || letter.headers.clone();
        let field = |field: &_| letter.fields.get(field).cloned().unwrap_or_default();
        let mut message = LazyMessage::new(&read, &field);
        let routed = self.route_with((namespace, exchange), key, extra, &mut message, hops.0);
        let is_known = |field| letter.fields.contains_key(field);
        let fields = message.into_fields();
        if !fields.keys().all(is_known) {
            hops.0 = 0;
            return Routing::Later;
        }
        match routed {
            Ok(routed) => {
                hops.0 = hops.0.saturating_sub(routed.hops);
                Routing::To(routed.queues)
            }
            // A letter that exceeds the hop limit on its own is routed nowhere.
            Err(Rejection::TooManyCopies { .. }) if hops.0 >= limits::ROUTE_HOPS_MAX => {
                match fields.is_empty() {
                    true => Routing::To(Vec::new()),
                    false => Routing::Undecided,
                }
            }
            Err(_) => Routing::Later,
        }
    }

    /// Makes a parked message ready at its old offset, as if it had never been delivered. Its history still records the dead-lettering.
    fn retry_parked(&mut self, at: MessageAt, row: ParkedRow, job: JobId) {
        let Some((queue, context)) = self.change(at.queue) else {
            return;
        };
        let (offset, end) = (at.offset, at.offset.plus(1));
        let group = &mut queue.group;
        group.parked.remove(offset);
        group.returned.remove(offset, end);
        group.left.remove(offset, end);
        // Clear the offset from `settled`, where state version 1 also recorded parked messages.
        for settled in group.settled.values_mut() {
            settled.remove(offset, end);
        }
        let mut history = queue.take_history(&mut context.messages, offset);
        queue.note_death(&mut history, offset, (row.reason, row.at), true);
        history.round.clear();
        history.redriven_by = Some(job);
        queue
            .histories_mut(&mut context.messages)
            .insert(offset, history);
        queue.renew_expiry(offset, context);
        queue.make_ready(offset, 1, 0, context);
        self.note_move_in_place(at, Move::Redrive(job));
    }

    /// Updates the failure record and the trace for a redrive or undo that leaves the message at its offset.
    fn note_move_in_place(&mut self, at: MessageAt, by: Move<'_>) {
        let MessageAt {
            queue: id,
            offset,
            message,
        } = at;
        if let Some((queue, context)) = self.change(id) {
            queue.change_failures(offset, offset.plus(1), context, |before| {
                by.failures_after(before)
            });
            let to = MovedTo { queue: id, offset };
            context.trace_message(id, offset, message, Happened::Moved(to));
        }
    }

    /// Undoes `job`'s redrive of one message, unless the message has been delivered since.
    fn take_back(&mut self, step: &Step, job: JobId, at: MessageAt) -> LetterOutcome {
        let queue = self.queues.get(&at.queue);
        let sent = queue.filter(|queue| {
            let message = queue.message(&self.context.messages, at.offset);
            let history = queue.histories(&self.context.messages).get(&at.offset);
            let group = &queue.group;
            *queue.namespace == *step.namespace
                && message.is_some_and(|message| message.id == at.message)
                && history.is_some_and(|history| history.redriven_by == Some(job))
                && group.is_untouched(at.offset)
                && group.seeking().is_none()
                && queue.uncut(&self.context.messages, at.offset) == at.offset
        });
        if sent.is_none() || !self.queues.contains_key(&step.queue) {
            return LetterOutcome::Left;
        }
        let mut offset = at.offset;
        if at.queue != step.queue {
            if let Some(full) = self.first_full(&[step.queue], at.queue) {
                return LetterOutcome::Waits(full);
            }
            offset = match self.way_back(at, step.queue) {
                Ok(offset) => offset,
                Err(done) => return done,
            };
            self.send_letter(at, &[step.queue], None, Move::Undo);
            // Recheck the parked messages of the queue that this message has just left, since it may have been one of them.
            self.recheck_parked(at.queue);
        } else {
            self.note_move_in_place(at, Move::Undo);
        }
        let Some((queue, context)) = self.change(step.queue) else {
            return LetterOutcome::Moved;
        };
        let mut history = queue.take_history(&mut context.messages, offset);
        history.redriven_by = None;
        // If the message was parked in the job's queue before the redrive, park it again.
        let was_parked = history.deaths.last();
        let was_parked = was_parked.is_some_and(|death| death.queue == step.queue_name);
        let parked = was_parked.then(|| history.undo_last()).flatten();
        if !history.deaths.is_empty() {
            queue
                .histories_mut(&mut context.messages)
                .insert(offset, history);
        }
        if let Some((reason, at)) = parked {
            queue.take_out(offset, 1, context);
            let expendable = Expendable::No;
            queue.park(
                offset,
                ParkedRow {
                    reason,
                    at,
                    expendable,
                },
                context,
            );
            self.wait_for_target(step.queue);
        }
        LetterOutcome::Moved
    }
}

impl RouteHops {
    pub(super) fn new() -> Self {
        Self(limits::ROUTE_HOPS_MAX)
    }
}

fn place_of(letter: &Letter) -> JobPlace {
    JobPlace {
        queue: letter.at.queue,
        offset: letter.at.offset,
    }
}

pub(super) fn check_letters(letters: &[Letter]) -> Result<(), Rejection> {
    check(
        letters.len() <= limits::MOVED_PER_COMMAND_MAX,
        "letters",
        "be up to 1,000",
    )
}

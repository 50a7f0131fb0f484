//! Work on dead letters: begun, done step by step, paused and ended.

use std::collections::BTreeSet;

use ticketrail_core::command::{
    AdvanceJob, ChangeJob, JobChange, Letter, MessageAt, StartJob, Taken,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    DeadLetter, Exit, Happened, History, JobId, JobPlace, JobRow, JobState, JobTask, Offset,
    QueueId, limits, split_group,
};

use super::settings::check_target;
use super::state::{Message, Model, Phase};
use super::{Answer, normal::invalid};

/// What becomes of one letter.
enum Moved {
    /// It is where it should be.
    Yes,
    /// It was left alone.
    No,
    /// This queue has no capacity for it.
    Full(QueueId),
}

impl Model {
    pub(super) fn start_job(&mut self, c: &StartJob) -> Answer {
        if c.filter.len() > limits::JOB_FILTER_BYTES_MAX {
            return Err(invalid("filter"));
        }
        if c.rate
            .is_some_and(|rate| !(1..=limits::RATE_MAX).contains(&rate.0))
        {
            return Err(invalid("rate"));
        }
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        queue.need_leases()?;
        let (id, next_offset) = (queue.id, queue.next_offset);
        let mut place = JobPlace {
            queue: id,
            offset: Offset(0),
        };
        match &c.task {
            JobTask::Redrive { to: Some(to) } => self.check_redrive(&c.namespace, id, to)?,
            JobTask::Undo { job } => {
                let undone = self.jobs.get(job);
                let is_redrive = |undone: &&JobRow| matches!(undone.task, JobTask::Redrive { .. });
                let undone = undone
                    .filter(is_redrive)
                    .filter(|undone| undone.queue == id);
                if undone.is_none() {
                    return Err(Rejection::JobNotFound { job: *job });
                }
                place = JobPlace::default();
            }
            JobTask::Redrive { to: None } | JobTask::Delete => {}
        }
        self.free_a_place_for_job(&c.namespace)?;
        if let JobTask::Undo { job } = c.task {
            self.cancel_undone(job);
        }
        let letters = self.queues[&id].messages.iter();
        // What a message went through before it came into a stream does not count in its groups.
        let has_history = |m: &Message| match self.queues[&id].group {
            Some(_) => m.history.redriven_by.is_some(),
            None => !m.history.deaths.is_empty(),
        };
        let mut letters = letters.filter(|m| m.is_parked() || has_history(m));
        let begin = letters.next().map_or(next_offset, |first| first.offset.0);
        self.last_job += 1;
        let job = JobRow {
            namespace: c.namespace.clone(),
            queue: id,
            queue_name: c.queue.clone(),
            task: c.task.clone(),
            filter: c.filter.clone(),
            rate: c.rate,
            state: JobState::Running,
            next: place,
            begin: Offset(begin),
            end: Offset(next_offset),
            moved: 0,
            left: 0,
            waits_for: None,
            created_at: self.wall_now,
            ended_at: None,
        };
        let id = JobId(self.last_job);
        self.jobs.insert(id, job);
        Ok(Outcome::Job { id })
    }

    /// What is taken back is not sent any more.
    fn cancel_undone(&mut self, job: JobId) {
        let now = self.wall_now;
        if let Some(undone) = self.jobs.get_mut(&job).filter(|job| !job.has_ended()) {
            undone.state = JobState::Cancelled;
            undone.ended_at = Some(now);
        }
    }

    fn check_redrive(
        &self,
        namespace: &str,
        from: QueueId,
        to: &DeadLetter,
    ) -> Result<(), Rejection> {
        check_target(to, "to.exchange", "to.routing_key")?;
        let Some(name) = to.to_queue() else {
            return self.need_exchange(namespace, &to.exchange).map(drop);
        };
        match self.need_queue(namespace, name)?.id == from {
            true => Err(invalid("to.routing_key")),
            false => Ok(()),
        }
    }

    /// The oldest job that has ended is forgotten where there are too many.
    fn free_a_place_for_job(&mut self, namespace: &str) -> Result<(), Rejection> {
        if self.jobs.len() < limits::JOBS_MAX {
            return Ok(());
        }
        let open = || self.jobs.values().filter(|job| !job.has_ended());
        let own = || open().filter(|job| job.namespace == namespace).count();
        self.check_one_more(("jobs", limits::JOBS_MAX), open().count(), own)?;
        let ended = self.jobs.iter().find(|(_, job)| job.has_ended());
        if let Some(oldest) = ended.map(|(id, _)| *id) {
            self.reached("a job was forgotten");
            self.jobs.remove(&oldest);
        }
        Ok(())
    }

    pub(super) fn change_job(&mut self, c: &ChangeJob) -> Answer {
        let now = self.wall_now;
        let job = self.jobs.get_mut(&c.job);
        let job = job.filter(|job| job.namespace == c.namespace);
        let job = job.ok_or(Rejection::JobNotFound { job: c.job })?;
        if job.has_ended() {
            return Err(Rejection::JobEnded { job: c.job });
        }
        job.state = match c.change {
            JobChange::Pause => JobState::Paused,
            JobChange::Resume => JobState::Running,
            JobChange::Cancel => JobState::Cancelled,
        };
        job.ended_at = job.has_ended().then_some(now);
        Ok(Outcome::Done)
    }

    pub(super) fn advance_job(&mut self, c: &AdvanceJob) -> Answer {
        if c.letters.len() > limits::MOVED_PER_COMMAND_MAX {
            return Err(invalid("letters"));
        }
        let job = self.jobs.get(&c.job);
        let mut job = job.cloned().ok_or(Rejection::JobNotFound { job: c.job })?;
        if job.state != JobState::Running || job.next != c.from {
            return Err(Rejection::JobElsewhere);
        }
        let (mut moved, mut left) = (0, 0);
        let mut full = None;
        for letter in &c.letters {
            match self.work_on(c.job, &job, letter) {
                Moved::Yes => moved += 1,
                Moved::No => left += 1,
                Moved::Full(queue) => {
                    full = Some((letter.at, queue));
                    break;
                }
            }
        }
        job.moved += moved;
        job.left += left;
        job.waits_for = full.map(|(_, queue)| self.queues[&queue].name.clone());
        match (full, c.to) {
            (Some((at, _)), _) => {
                self.reached("a job that waits for a full queue");
                job.next = JobPlace {
                    queue: at.queue,
                    offset: at.offset,
                };
            }
            (None, Some(to)) => job.next = to,
            (None, None) => {
                job.state = JobState::Done;
                job.ended_at = Some(self.wall_now);
            }
        }
        self.jobs.insert(c.job, job);
        Ok(Outcome::Moved { moved, left })
    }

    /// What whoever leads does next for a job, with all letters among so many.
    pub(super) fn step_of(&self, id: JobId, most: usize) -> AdvanceJob {
        let job = &self.jobs[&id];
        let place = |at: &MessageAt| JobPlace {
            queue: at.queue,
            offset: at.offset,
        };
        let mut letters = match job.task {
            JobTask::Undo { job } => self.redriven_by(job),
            JobTask::Redrive { .. } | JobTask::Delete => {
                let queue = self.queues.get(&job.queue);
                queue.map_or_else(Vec::new, |queue| self.dead_letters(queue))
            }
        };
        let is_undo = matches!(job.task, JobTask::Undo { .. });
        letters.retain(|at| place(at) >= job.next && (is_undo || at.offset < job.end));
        let to = letters.get(most).map(place);
        letters.truncate(most);
        AdvanceJob {
            job: id,
            from: job.next,
            to,
            letters: letters.into_iter().map(unread).collect(),
        }
    }

    /// The message of that place, if it is there and nobody holds it.
    pub(super) fn letter(&self, at: MessageAt) -> Option<&Message> {
        let queue = self.queues.get(&at.queue).filter(|q| q.stream.is_none())?;
        let message = queue.message(at.offset)?;
        let is_held = matches!(message.phase, Phase::Leased { .. });
        (message.id == at.message && !is_held).then_some(message)
    }

    /// The same for a dead letter.
    pub(super) fn dead_letter_at(&self, at: MessageAt) -> Option<&Message> {
        let queue = &self.queues.get(&at.queue)?.name;
        self.letter(at).filter(|m| m.is_dead_letter_in(queue))
    }

    /// Refuses unless what a publish takes is there, in a queue of this namespace, and nobody holds it.
    pub(super) fn need_taken(&self, namespace: &str, taken: Taken) -> Result<(), Rejection> {
        let (found, rejection) = match taken {
            Taken::Letter(at) => (self.dead_letter_at(at), Rejection::DeadLetterNotFound),
            Taken::Message(at) => {
                let is_own = |_: &&Message| self.queues[&at.queue].group.is_none();
                (self.letter(at).filter(is_own), Rejection::MessageNotFound)
            }
        };
        let is_here = found.is_some() && self.queues[&taken.at().queue].namespace == namespace;
        is_here.then_some(()).ok_or(rejection)
    }

    fn work_on(&mut self, id: JobId, job: &JobRow, letter: &Letter) -> Moved {
        match &job.task {
            JobTask::Redrive { to } => self.redrive(id, job, to.as_ref(), letter),
            JobTask::Undo { job: undone } => self.take_back(*undone, job, letter.at),
            JobTask::Delete => match self.dead_letter_at(letter.at) {
                Some(_) if letter.at.queue == job.queue && letter.at.offset < job.end => {
                    self.delete_letter(letter.at);
                    Moved::Yes
                }
                _ => Moved::No,
            },
        }
    }

    pub(super) fn delete_letter(&mut self, at: MessageAt) {
        self.trace(at.queue, at.offset, Happened::Deleted);
        self.record_exits(at.queue, &[at.offset], Exit::Deleted);
        let queue = self.queue_mut(at.queue);
        queue.take(at.offset);
        queue.tally.moved += 1;
    }

    /// Sends a dead letter back, or elsewhere.
    fn redrive(
        &mut self,
        id: JobId,
        job: &JobRow,
        to: Option<&DeadLetter>,
        letter: &Letter,
    ) -> Moved {
        let at = letter.at;
        let is_here = at.queue == job.queue && at.offset < job.end;
        let takes_any = self.version >= 5 && to.is_some();
        let is_fresh = |m: &&Message| {
            let is_own = self.queues[&at.queue].group.is_none();
            takes_any && is_own && m.is_ready() && m.history.deaths.is_empty()
        };
        let message = self.dead_letter_at(at);
        let message = message.or(self.letter(at).filter(is_fresh));
        let message = message.filter(|_| is_here);
        let Some(message) = message else {
            return Moved::No;
        };
        if message.is_parked() && to.is_none() {
            if self.is_stale(at.queue, message) {
                return Moved::No;
            }
            if !self.queues[&at.queue].takes_back(message) {
                return Moved::Full(at.queue);
            }
            self.reached(match message.holds_key() {
                true => "held and ready again",
                false => "parked and ready again",
            });
            self.revive(id, at);
            return Moved::Yes;
        }
        let targets: BTreeSet<QueueId> = match to {
            Some(to) => self.reached_by(&job.namespace, to, letter),
            None => {
                let last = message.history.deaths.last();
                let last = last.and_then(|death| self.queue(&job.namespace, &death.queue));
                let last = last.filter(|queue| self.has_place_for(queue.id, message));
                last.map(|queue| queue.id).into_iter().collect()
            }
        };
        let has_capacity = |target: &&QueueId| self.takes_letter(**target, at.queue);
        let full = targets.iter().find(|target| !has_capacity(target));
        if let Some(full) = full {
            return Moved::Full(*full);
        }
        if targets.is_empty() {
            self.reached("a letter with nowhere to go");
            return Moved::No;
        }
        self.reached("redriven");
        let mut message = self.take_letter(at.queue, at.offset);
        message.history.redriven_by = (!message.history.deaths.is_empty()).then_some(id);
        if message.history.deaths.is_empty() {
            message.published_at = self.wall_now;
        }
        message.history.round.clear();
        message.restore_route();
        message.set_failures_aside();
        self.queue_mut(at.queue).tally.moved += 1;
        let targets = Vec::from_iter(targets);
        self.record_move(at.queue, &message, &targets, None);
        for target in targets {
            self.trace_move(at.queue, &message, target, None);
            self.arrive(target, message.clone());
            self.queue_mut(target).tally.redriven_in += 1;
            self.came_at_last(target);
        }
        Moved::Yes
    }

    /// A parked message is ready again at its old place, as if it had never been granted.
    fn revive(&mut self, id: JobId, at: MessageAt) {
        let message = self.queues[&at.queue]
            .message(at.offset)
            .expect("just seen");
        let history = History {
            redriven_by: Some(id),
            round: Vec::new(),
            ..self.history(at.queue, message)
        };
        let expires_at = self.end_of(at.queue, None, None);
        let queue = self.queue_mut(at.queue);
        queue.settled.retain(|settled| settled.offset != at.offset);
        let is_own = queue.group.is_none();
        let message = queue.message_mut(at.offset);
        message.history = history;
        if is_own {
            message.expires_at = expires_at;
        }
        message.forget_deliveries();
        message.set_failures_aside();
        self.trace_stay(at.queue, at.offset);
        self.make_ready(at.queue, at.offset);
    }

    /// Takes back what another job sent, if nobody had it since. What the queue itself had given up is parked there again.
    fn take_back(&mut self, undone: JobId, job: &JobRow, at: MessageAt) -> Moved {
        // A recalled follower has neither a count nor a fence, but somebody had it.
        let is_untouched =
            |m: &&Message| m.deliveries == 0 && m.fence.is_none() && !m.has_uncounted_delivery;
        let message = self.letter(at).filter(is_untouched);
        let message = message.filter(|m| m.history.redriven_by == Some(undone));
        let (Some(message), true) = (message, self.queues.contains_key(&job.queue)) else {
            return Moved::No;
        };
        if at.queue != job.queue && !self.has_place_for(job.queue, message) {
            return Moved::No;
        }
        if !self.takes_letter(job.queue, at.queue) {
            return Moved::Full(job.queue);
        }
        self.reached("taken back");
        let mut offset = at.offset;
        if at.queue != job.queue {
            let message = self.queue_mut(at.queue).take(at.offset);
            self.queue_mut(at.queue).tally.moved += 1;
            offset = self.next_place(job.queue, &message);
            self.trace_move(at.queue, &message, job.queue, None);
            let death = message.history.deaths.last().map(|death| death.reason);
            self.record_move(at.queue, &message, &[job.queue], death);
            self.arrive(
                job.queue,
                Message {
                    phase: Phase::Ready,
                    ..message
                },
            );
            self.queue_mut(job.queue).tally.redriven_in += 1;
            self.came_at_last(job.queue);
        } else {
            self.trace_stay(job.queue, offset);
        }
        let message = self.queue_mut(job.queue).message_mut(offset);
        message.history.redriven_by = None;
        // If it failed in a delay queue on its way here, those failures have replaced the ones set aside.
        message.failures = message.set_aside.take().or(message.failures.take());
        let last = message.history.deaths.last_mut();
        if let Some(death) = last.filter(|death| death.queue == job.queue_name) {
            let (reason, at) = (death.reason, death.last_time);
            death.count -= 1;
            if death.count == 0 {
                message.history.deaths.pop();
            }
            self.park(job.queue, offset, reason, at);
        }
        Moved::Yes
    }

    /// A group takes a letter only at its old place.
    fn has_place_for(&self, id: QueueId, letter: &Message) -> bool {
        self.queues[&id].group.is_none() || self.old_place(id, letter).is_some()
    }

    /// The offset that a letter gets in a queue.
    pub(super) fn next_place(&self, id: QueueId, letter: &Message) -> Offset {
        let old = self.old_place(id, letter).map(|place| place.offset);
        old.unwrap_or(self.queues[&id].end())
    }

    /// The queues that a message gets to on its way to a target.
    pub(super) fn reached_by(
        &self,
        namespace: &str,
        to: &DeadLetter,
        letter: &Letter,
    ) -> BTreeSet<QueueId> {
        if let Some(name) = to.to_queue() {
            let queue = self.target(namespace, name);
            return queue.map(|queue| queue.id).into_iter().collect();
        }
        let Some(exchange) = self.exchange(namespace, &to.exchange) else {
            return BTreeSet::new();
        };
        let key = to.routing_key.as_ref().unwrap_or(&letter.routing_key);
        self.route(exchange, key, &letter.headers).queues
    }
}

/// A letter that no exchange looks at.
pub(super) fn unread(at: MessageAt) -> Letter {
    Letter {
        at,
        routing_key: String::new(),
        headers: Vec::new(),
        fields: super::headers::fields_of(&Vec::new()),
        routing: None,
        ttl_ms: None,
    }
}

impl Message {
    /// Another queue gave it up last, or this one and nobody sent it back since; or it is parked. In a group only that counts.
    pub(super) fn is_dead_letter_in(&self, queue: &str) -> bool {
        let last = self.history.deaths.last();
        let died =
            last.is_some_and(|last| last.queue != queue || self.history.redriven_by.is_none());
        died && split_group(queue).1.is_none() || self.is_parked()
    }
}

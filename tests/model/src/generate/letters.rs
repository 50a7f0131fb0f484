//! Work on dead letters and delayed messages, and leases that an operator ends.

use ticketrail_core::command::{
    AdvanceJob, CancelDelayed, ChangeJob, Command, EndLeases, ForwardDeadLetters, Holder,
    JobChange, Letter, MessageAt, StartJob,
};
use ticketrail_core::exchange::MessageHeaders;
use ticketrail_core::{
    DeadLetter, JobId, JobPlace, JobRow, JobState, JobTask, MessageId, Offset, QueueId, Rate,
    SessionId, limits,
};

use super::super::headers::{DrawnHeaders, fields_of};
use super::super::jobs::unread;
use super::super::state::{Model, Phase, Queue};
use super::Generator;

impl Generator {
    pub(super) fn letters(&mut self, model: &Model) -> Command {
        match self.dice.below(10) {
            0 | 1 => self.start_job(model),
            2 => self.change_job(model),
            3 | 4 => self.forward(model),
            _ => self.advance_job(model),
        }
    }

    /// Mostly a queue that has dead letters.
    fn queue_of_letters(&mut self, model: &Model) -> (String, String) {
        let queues = model.queues.values();
        let some = queues.filter(|queue| !model.dead_letters(queue).is_empty());
        let some: Vec<&Queue> = some.collect();
        if some.is_empty() || self.wrong() {
            return self.some_queue(model);
        }
        let queue = *self.dice.pick(&some);
        (queue.namespace.clone(), queue.name.clone())
    }

    fn start_job(&mut self, model: &Model) -> Command {
        let (mut namespace, mut queue) = self.queue_of_letters(model);
        let redrives = model.jobs.iter();
        let redrives = redrives.filter(|(id, job)| {
            let is_redrive = matches!(job.task, JobTask::Redrive { .. });
            is_redrive && !model.redriven_by(**id).is_empty()
        });
        let redrives: Vec<(&JobId, &JobRow)> = redrives.collect();
        let task = match self.dice.below(8) {
            0 => JobTask::Delete,
            1..=3 if !redrives.is_empty() => {
                let (id, job) = *self.dice.pick(&redrives);
                if !self.wrong() {
                    (namespace, queue) = (job.namespace.clone(), job.queue_name.clone());
                }
                JobTask::Undo { job: *id }
            }
            1 => JobTask::Undo { job: JobId(1) },
            2..=4 => JobTask::Redrive { to: None },
            _ => JobTask::Redrive {
                to: Some(self.target(model, &namespace)),
            },
        };
        let rate = self.dice.maybe(4, |dice| Rate(dice.between(1, 9)));
        Command::StartJob(StartJob {
            namespace,
            queue,
            task,
            filter: match self.wrong() {
                true => vec![7; limits::JOB_FILTER_BYTES_MAX + 1],
                false => vec![7; 2],
            },
            rate: match self.wrong() {
                true => Some(Rate(*self.dice.pick(&[0, limits::RATE_MAX + 1]))),
                false => rate,
            },
        })
    }

    /// Where letters are sent to: to an exchange, to a queue that is full, or to any.
    fn target(&mut self, model: &Model, namespace: &str) -> DeadLetter {
        if self.wrong() {
            return DeadLetter {
                exchange: String::new(),
                routing_key: None,
            };
        }
        if self.dice.one_in(3)
            && let Some((exchange, key)) = self.routing(model, namespace)
        {
            return DeadLetter {
                exchange,
                routing_key: self.dice.maybe(2, |_| key),
            };
        }
        let mut full = model.queues.values();
        let full = full.find(|queue| queue.namespace == namespace && queue.is_full());
        match full {
            Some(queue) if self.dice.one_in(2) => DeadLetter::queue(&queue.name),
            _ => DeadLetter::queue(&self.queue_in(model, namespace)),
        }
    }

    fn change_job(&mut self, model: &Model) -> Command {
        let job = self.some_job(model);
        let known = model.jobs.get(&job);
        let namespace = known.map(|job| job.namespace.clone());
        let changes = [
            JobChange::Pause,
            JobChange::Resume,
            JobChange::Resume,
            JobChange::Cancel,
        ];
        Command::ChangeJob(ChangeJob {
            namespace: match namespace {
                Some(namespace) if !self.wrong() => namespace,
                _ => self.namespace(),
            },
            job,
            change: *self.dice.pick(&changes),
        })
    }

    /// Mostly one that has not ended.
    fn some_job(&mut self, model: &Model) -> JobId {
        let going = model.jobs.iter().filter(|(_, job)| !job.has_ended());
        let going: Vec<JobId> = going.map(|(id, _)| *id).collect();
        match going.is_empty() || self.wrong() {
            true => JobId(self.dice.below(9)),
            false => *self.dice.pick(&going),
        }
    }

    /// As whoever leads does it, but for some letters that are not there.
    fn advance_job(&mut self, model: &Model) -> Command {
        let has_work = |(id, job): &(&JobId, &JobRow)| {
            let is_running = job.state == JobState::Running;
            is_running && !model.step_of(**id, 1).letters.is_empty()
        };
        let busy: Vec<(&JobId, &JobRow)> = model.jobs.iter().filter(has_work).collect();
        let id = match busy.is_empty() || self.dice.one_in(8) {
            true => self.some_job(model),
            false => *self.dice.pick(&busy).0,
        };
        let Some(job) = model.jobs.get(&id) else {
            return Command::AdvanceJob(AdvanceJob {
                job: id,
                from: JobPlace::default(),
                to: None,
                letters: Vec::new(),
            });
        };
        let exchange = match &job.task {
            JobTask::Redrive { to: Some(to) } => to.exchange.clone(),
            _ => String::new(),
        };
        let most = self.dice.between(1, 2 * self.habits.batch);
        let mut step = model.step_of(id, usize::try_from(most).expect("few"));
        let chooses = self.dice.one_in(3);
        step.letters.retain(|_| !chooses || self.dice.one_in(2));
        if self.wrong() {
            step.from.offset = step.from.offset.plus(1);
        }
        self.read(model, &exchange, &mut step.letters);
        Command::AdvanceJob(step)
    }

    /// Tells of letters what an exchange may want to know.
    fn read(&mut self, model: &Model, exchange: &str, letters: &mut [Letter]) {
        for letter in letters {
            if self.wrong() {
                letter.at = self.wrong_place(letter.at);
            }
            letter.routing_key = self.key_for(model, exchange);
            letter.headers = DrawnHeaders.headers(0, small(self.dice.below(50)));
            letter.fields = fields_of(&letter.headers);
        }
    }

    fn wrong_place(&mut self, at: MessageAt) -> MessageAt {
        match self.dice.below(4) {
            0 => MessageAt {
                offset: at.offset.plus(1),
                ..at
            },
            1 => MessageAt {
                message: MessageId(at.message.0 + 1),
                ..at
            },
            2 => MessageAt {
                queue: QueueId(at.queue.0 + 1),
                ..at
            },
            _ => MessageAt {
                queue: QueueId(1),
                offset: Offset(0),
                message: MessageId(1),
            },
        }
    }

    pub(super) fn forward(&mut self, model: &Model) -> Command {
        let waiting = model.forwarding();
        let (exchange, places) = match waiting.last() {
            Some(id) => {
                let queue = &model.queues[id];
                let target = queue.settings.dead_letter.clone();
                (
                    target.expect("just seen").exchange,
                    model.dead_letters(queue),
                )
            }
            None => {
                let all = model.queues.values().flat_map(|q| model.dead_letters(q));
                (self.exchange_name(), all.collect())
            }
        };
        let most = usize::try_from(2 * self.habits.batch).expect("few");
        let mut letters: Vec<Letter> = places.into_iter().take(most).map(unread).collect();
        self.read(model, &exchange, &mut letters);
        Command::ForwardDeadLetters(ForwardDeadLetters { letters })
    }

    /// A dead letter whose place a message takes.
    pub(super) fn edited(&mut self, model: &Model) -> Option<MessageAt> {
        let all = model.queues.values().flat_map(|q| model.dead_letters(q));
        let all: Vec<MessageAt> = all.collect();
        if all.is_empty() {
            return None;
        }
        let at = *self.dice.pick(&all);
        match self.wrong() {
            true => Some(self.wrong_place(at)),
            false => Some(at),
        }
    }

    pub(super) fn cancel_delayed(&mut self, model: &Model) -> Command {
        let scheduled = model.queues.values().flat_map(|queue| {
            let messages = queue.messages.iter();
            let waiting = messages.filter(|m| matches!(m.phase, Phase::Scheduled { .. }));
            waiting.map(move |m| (queue, m.id))
        });
        let scheduled: Vec<(&Queue, MessageId)> = scheduled.collect();
        let (mut namespace, mut queue) = self.some_queue(model);
        let mut messages = Vec::new();
        for _ in 0..self.dice.between(1, 3) {
            if scheduled.is_empty() || self.wrong() {
                messages.push(MessageId(self.dice.below(50)));
                continue;
            }
            let (there, id) = *self.dice.pick(&scheduled);
            (namespace, queue) = (there.namespace.clone(), there.name.clone());
            messages.push(id);
        }
        if self.wrong() {
            let most = limits::CANCELLED_PER_COMMAND_MAX;
            let count = *self.dice.pick(&[0, most, most + 1]);
            messages = vec![MessageId(1); count];
        }
        Command::CancelDelayed(CancelDelayed {
            namespace,
            queue: self.dice.one_in(2).then_some(queue),
            messages,
        })
    }

    pub(super) fn end_leases(&mut self, model: &Model) -> Command {
        let is_leased = |phase: &Phase| matches!(phase, Phase::Leased { .. });
        let busy = model.queues.values().filter(|q| q.count(is_leased) > 0);
        let busy: Vec<&Queue> = busy.collect();
        if busy.is_empty() || self.wrong() {
            let (namespace, queue) = self.some_queue(model);
            let holder = match self.dice.below(3) {
                0 => None,
                1 => Some(Holder::Session(SessionId(1))),
                _ => Some(Holder::Attempt(vec![1])),
            };
            return Command::EndLeases(EndLeases {
                namespace,
                queue,
                holder,
            });
        }
        let queue = *self.dice.pick(&busy);
        let holders = model.holders(queue);
        let holder = self.dice.pick(&holders).holder.clone();
        Command::EndLeases(EndLeases {
            namespace: queue.namespace.clone(),
            queue: queue.name.clone(),
            holder: holder.filter(|_| !self.dice.one_in(4)),
        })
    }
}

fn small(number: u64) -> u32 {
    u32::try_from(number).expect("small")
}

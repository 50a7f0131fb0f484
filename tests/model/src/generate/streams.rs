//! Streams and groups. In an episode that has them, other commands are drawn as ever, and most are then fitted to what they meet.

use ticketrail_core::command::{
    Command, CreateGroup, CreateQueue, Publish, SeekGroup, Stamps, StartJob, StreamPosition, Taken,
    Timing, UpdateQueue,
};
use ticketrail_core::version::{LISTS_AND_NAMES, STREAMS};
use ticketrail_core::{
    DeadLetter, JobState, JobTask, Offset, Overflow, QueueChanges, QueueKind, QueueSettings,
    WallTime, join_group, limits, split_group,
};

use super::super::state::{Message, Model, Queue};
use super::super::streams::Stream;
use super::Generator;

const GROUPS: [&str; 3] = ["billing", "audit", "x y#ü"];

impl Generator {
    /// The command, and now and then one for a group behind it.
    pub(super) fn with_streams(&mut self, model: &Model, mut command: Command) -> Vec<Command> {
        let is_early = model.version < STREAMS;
        if !self.habits.streams || is_early && !self.dice.one_in(20) {
            return vec![command];
        }
        if !self.wrong() {
            self.fit(model, &mut command);
        }
        let more = match self.dice.below(40) {
            0 | 1 => Some(self.create_group(model)),
            2 => Some(self.seek_group(model)),
            3..=8 if !is_early && has_letters_of_groups(model) => Some(self.letters(model)),
            9..=12 => Some(self.receive_in_group(model)),
            13..=24 => send_back(model),
            _ => None,
        };
        [command].into_iter().chain(more).collect()
    }

    /// Now and then wall time goes to the very moment of a cut, or to the one before it.
    pub(super) fn near_a_cut(&mut self, model: &Model, stamps: Stamps) -> Stamps {
        let next = model.queues.values().filter_map(Queue::next_cut).min();
        match next {
            Some(at) if self.dice.one_in(40) => Stamps {
                wall_now: WallTime(at.0 - self.dice.below(2)),
                ..stamps
            },
            _ => stamps,
        }
    }

    fn fit(&mut self, model: &Model, command: &mut Command) {
        match command {
            Command::CreateQueue(c) => self.fit_creation(model, c),
            Command::UpdateQueue(c) => self.fit_update(model, c),
            Command::Receive(c) => self.prefer_group(model, &c.namespace, &mut c.queue),
            Command::AttachConsumer(c) => self.prefer_group(model, &c.namespace, &mut c.queue),
            Command::PurgeQueue(c) => to_stream(&mut c.queue),
            Command::Publish(c) => {
                for run in c.runs.iter_mut().filter(|run| run.exchange.is_empty()) {
                    to_stream(&mut run.routing_key);
                }
                if self.dice.one_in(6) {
                    self.correct_in_group(model, c);
                }
            }
            _ => {}
        }
    }

    /// Turns a publish into the correction of a message that a group has given up, if there is one.
    fn correct_in_group(&mut self, model: &Model, c: &mut Publish) {
        let letters = model
            .queues
            .values()
            .flat_map(|queue| model.dead_letters(queue));
        let letters = letters.filter_map(|at| {
            let queue = &model.queues[&at.queue];
            let last = model
                .history(at.queue, queue.message(at.offset)?)
                .deaths
                .pop()?;
            let source = model.queue(&queue.namespace, &last.queue)?;
            source.group.map(|_| (at, source))
        });
        let letters: Vec<_> = letters.collect();
        if letters.is_empty() || c.runs.is_empty() {
            return;
        }
        let (letter, group) = *self.dice.pick(&letters);
        c.runs.truncate(1);
        let run = &mut c.runs[0];
        (run.exchange, run.routing_key, run.count) = (String::new(), group.name.clone(), 1);
        if !self.wrong() {
            run.timing = Timing::default();
        }
        (c.namespace, c.takes) = (group.namespace.clone(), Some(Taken::Letter(letter)));
        (c.atomic, c.producer, c.request) = (true, None, None);
    }

    fn prefer_group(&mut self, model: &Model, namespace: &str, name: &mut String) {
        let queue = model.queue(namespace, name);
        let groups = queue.map_or_else(Vec::new, |queue| model.groups_of(queue.id));
        if !groups.is_empty() {
            name.clone_from(&model.queues[self.dice.pick(&groups)].name);
        }
    }

    fn fit_creation(&mut self, model: &Model, c: &mut CreateQueue) {
        let has_none = model.queues.values().all(|queue| queue.stream.is_none());
        let is_new = model.queue(&c.namespace, &c.queue).is_none();
        if is_new && has_none || self.dice.one_in(5) {
            c.settings = self.retention();
        }
    }

    fn fit_update(&mut self, model: &Model, c: &mut UpdateQueue) {
        let Some(queue) = model.queue(&c.namespace, &c.queue) else {
            return;
        };
        let (retention, changes) = (self.retention(), &mut c.changes);
        if queue.stream.is_some() {
            *changes = QueueChanges {
                max_age_ms: self.dice.maybe(2, |_| retention.max_age_ms),
                max_messages: self.dice.maybe(2, |_| retention.max_messages),
                max_bytes: self.dice.maybe(2, |_| retention.max_bytes),
                ..QueueChanges::default()
            };
        } else if queue.group.is_some() {
            (changes.max_messages, changes.max_bytes) = (None, None);
            (changes.message_ttl_ms, changes.overflow) = (None, None);
        }
        if self.wrong() {
            changes.max_age_ms = Some(retention.max_age_ms);
        }
    }

    fn retention(&mut self) -> QueueSettings {
        let (least, most) = (limits::AGE_MS_MIN, limits::AGE_MS_MAX);
        let ages = match self.wrong() {
            true => [0, least - 1, most, most + 1],
            false => [least, 7_003, 60_000, 3_600_000],
        };
        let dice = &mut self.dice;
        QueueSettings {
            kind: QueueKind::Stream,
            max_age_ms: dice.maybe(3, |dice| *dice.pick(&ages)),
            max_messages: dice.maybe(2, |dice| *dice.pick(&[1, 5, 20, 60])),
            max_bytes: dice.maybe(3, |dice| *dice.pick(&[1, 5_000, 40_000])),
            ..QueueSettings::default()
        }
    }

    /// Mostly one of the wanted queues.
    pub(super) fn one_of(
        &mut self,
        model: &Model,
        wanted: fn(&&Queue) -> bool,
    ) -> (String, String) {
        let there: Vec<&Queue> = model.queues.values().filter(wanted).collect();
        if there.is_empty() || self.wrong() {
            return self.some_queue(model);
        }
        let queue = self.dice.pick(&there);
        (queue.namespace.clone(), queue.name.clone())
    }

    pub(super) fn create_group(&mut self, model: &Model) -> Command {
        let (namespace, stream) = self.one_of(model, |queue| queue.stream.is_some());
        let group = match self.wrong() {
            true => self.bad_name(),
            false => self.dice.pick(&GROUPS).to_string(),
        };
        let there = model.queue(&namespace, &join_group(&stream, &group));
        let settings = match there {
            Some(there) if !self.dice.one_in(3) => there.settings.clone(),
            _ if self.wrong() => self.settings(),
            _ if self.wrong() => self.retention(),
            _ => QueueSettings {
                message_ttl_ms: None,
                max_messages: None,
                max_bytes: None,
                overflow: Overflow::RejectPublish,
                dead_letter: self.place_for_letters(model, &namespace),
                ..self.settings()
            },
        };
        Command::CreateGroup(CreateGroup {
            start: self.position(model, &namespace, &stream),
            namespace,
            stream,
            group,
            settings,
        })
    }

    /// None, a work queue that is there, or any target.
    fn place_for_letters(&mut self, model: &Model, namespace: &str) -> Option<DeadLetter> {
        let mut queues = model.queues.values().filter(|q| q.namespace == namespace);
        let work = queues.find(|queue| queue.stream.is_none() && queue.group.is_none());
        match (self.dice.below(4), work) {
            (0, _) => None,
            (1 | 2, Some(queue)) => Some(DeadLetter::queue(&queue.name)),
            _ => Some(self.dead_letter()),
        }
    }

    fn receive_in_group(&mut self, model: &Model) -> Command {
        let mut command = self.receive(model);
        if let Command::Receive(c) = &mut command {
            (c.namespace, c.queue) = self.one_of(model, |queue| queue.group.is_some());
        }
        command
    }

    fn seek_group(&mut self, model: &Model) -> Command {
        let (namespace, name) = self.one_of(model, |queue| queue.group.is_some());
        Command::SeekGroup(SeekGroup {
            to: self.position(model, &namespace, split_group(&name).0),
            keeps_pending: self.dice.one_in(2),
            namespace,
            name,
        })
    }

    /// Mostly a place that the stream keeps, or one right beside these.
    pub(super) fn position(
        &mut self,
        model: &Model,
        namespace: &str,
        stream: &str,
    ) -> StreamPosition {
        let stream = model.queue(namespace, stream);
        let stream = stream.and_then(|queue| queue.stream.as_ref());
        let ends = |stream: &Stream| (stream.first.0.saturating_sub(1), stream.end.0 + 1);
        let (first, last) = stream.map_or((0, 1), ends);
        if self.habits.redis && model.version >= LISTS_AND_NAMES && self.dice.one_in(3) {
            return StreamPosition::From(self.place_among(stream.map_or(&[], |it| &it.kept)));
        }
        match self.dice.below(5) {
            0 => StreamPosition::Earliest,
            1 => StreamPosition::Latest,
            _ => StreamPosition::Offset(Offset(self.dice.between(first, last))),
        }
    }
}

/// The next step on the way of a dead letter that its group has a place for. By chance alone most are cut before.
fn send_back(model: &Model) -> Option<Command> {
    let (queue, letter) = model.queues.values().find_map(|queue| {
        let can_go_back = |m: &&Message| {
            let source = m.history.deaths.last();
            let source = source.and_then(|death| model.queue(&queue.namespace, &death.queue));
            let has_place = source.is_some_and(|group| model.old_place(group.id, m).is_some());
            has_place && m.is_ready() && m.is_dead_letter_in(&queue.name)
        };
        Some((queue, queue.messages.iter().find(can_go_back)?))
    })?;
    let task = JobTask::Redrive { to: None };
    let job = model.jobs.iter().find(|(_, job)| {
        let is_ahead = (job.next.offset..job.end).contains(&letter.offset);
        job.queue == queue.id && job.task == task && job.state == JobState::Running && is_ahead
    });
    Some(match job {
        Some((id, _)) => Command::AdvanceJob(model.step_of(*id, 5)),
        None => Command::StartJob(StartJob {
            namespace: queue.namespace.clone(),
            queue: queue.name.clone(),
            task,
            filter: Vec::new(),
            rate: None,
        }),
    })
}

fn has_letters_of_groups(model: &Model) -> bool {
    model.queues.values().any(|queue| {
        let mut histories = queue.messages.iter().map(|m| model.history(queue.id, m));
        histories.any(|history| history.deaths.iter().any(|death| death.offset.is_some()))
    })
}

/// The name of a group becomes that of its stream.
fn to_stream(name: &mut String) {
    name.truncate(split_group(name).0.len());
}

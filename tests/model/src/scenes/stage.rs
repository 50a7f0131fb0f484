//! What scenes are played on: a pair of model and core, its clock, and what many scenes do.

use ticketrail_core::command::{
    AttachConsumer, Bootstrap, Command, CreateQueue, Entry, ProducerSequence, Publish, PublishRun,
    PurgeQueue, Push, Receive, SetVersion, Settle, SettleKind, SettleRange, Stamps, StartJob,
    Timing,
};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{
    DeadLetter, End, JobId, JobTask, Labels, LeaseTime, Offset, Owner, QueueId, QueueSettings,
    STATE_VERSION, SessionId, SessionMode, UserId, WallTime, limits,
};

use super::super::compare::{Difference, Life, Pair, Script};
use super::Played;

/// The cluster that a scene is about.
pub(super) struct Stage {
    pub(super) pair: Pair,
    script: Script,
    /// Lease time; wall time goes with it.
    pub(super) now: u64,
    /// Wall time that passed while no node ran.
    pub(super) holidays: u64,
}

impl Stage {
    pub(super) fn new() -> Result<Self, Difference> {
        let pair = Pair::living(Life::Scene);
        let mut stage = Self {
            pair,
            script: Script::new(),
            now: 0,
            holidays: 0,
        };
        let bootstrap = Bootstrap {
            cluster_id: 1,
            hash_seed: 2,
        };
        let version = SetVersion {
            version: STATE_VERSION,
        };
        stage.play(vec![
            Command::Bootstrap(bootstrap),
            Command::SetVersion(version),
        ])?;
        Ok(stage)
    }

    pub(super) fn play(&mut self, commands: Vec<Command>) -> Result<Vec<Outcome>, Difference> {
        let index = self.script.len() as u64 + 1;
        let stamps = Stamps {
            lease_now: LeaseTime(self.now),
            wall_now: WallTime(self.now + self.holidays + 1_000_000),
        };
        let entry = Entry {
            stamps,
            commands,
            acts: Vec::new(),
        };
        let (outcomes, _) = self.pair.apply(index, &entry)?;
        self.script.push((index, entry));
        Ok(outcomes)
    }

    pub(super) fn end(self) -> Played {
        Ok((self.pair.coverage, self.script))
    }

    pub(super) fn one(&mut self, command: Command) -> Result<Outcome, Difference> {
        let mut outcomes = self.play(vec![command])?;
        Ok(outcomes.remove(0))
    }

    /// Time passes, in each entry as much as one may take.
    pub(super) fn sleep(&mut self, ms: u64) -> Result<(), Difference> {
        let end = self.now + ms;
        while self.now < end {
            self.now = end.min(self.now + limits::LEASE_STEP_MS_MAX);
            self.play(Vec::new())?;
        }
        Ok(())
    }

    pub(super) fn queue(
        &mut self,
        name: &str,
        settings: QueueSettings,
    ) -> Result<QueueId, Difference> {
        let namespace = limits::DEFAULT_NAMESPACE.to_owned();
        let queue = name.to_owned();
        let created = self.one(Command::CreateQueue(CreateQueue {
            namespace,
            queue,
            settings,
        }))?;
        match created {
            Outcome::Queue { id, .. } => Ok(id),
            other => Err(format!("queue `{name}` not made: {other:?}")),
        }
    }

    pub(super) fn publish(&mut self, queue: &str, count: u32) -> Result<Outcome, Difference> {
        self.one(publish(queue, count, None))
    }

    pub(super) fn receive(
        &mut self,
        queue: &str,
        count: u32,
        attempt: u64,
    ) -> Result<Outcome, Difference> {
        self.one(receive(queue, count, attempt))
    }

    /// Purges a queue to the end, while messages come.
    pub(super) fn purge(&mut self, queue: &str) -> Result<(), Difference> {
        let mut rest = None;
        loop {
            let command = Command::PurgeQueue(PurgeQueue {
                namespace: limits::DEFAULT_NAMESPACE.to_owned(),
                queue: queue.to_owned(),
                include_delayed: true,
                include_parked: true,
                include_leased: false,
                rest,
            });
            match self.one(command)? {
                Outcome::Purged { rest: None, .. } => return Ok(()),
                Outcome::Purged { rest: left, .. } => rest = left,
                other => return Err(format!("not purged: {other:?}")),
            }
            self.publish(queue, 2)?;
        }
    }

    /// Does something with all dead letters of a queue, by large steps.
    pub(super) fn job(&mut self, queue: &str, task: JobTask) -> Result<JobId, Difference> {
        let job = match self.one(start_job(queue, task))? {
            Outcome::Job { id } => id,
            other => return Err(format!("no job begun: {other:?}")),
        };
        while !self.pair.model.jobs[&job].has_ended() {
            let step = self.pair.model.step_of(job, limits::MOVED_PER_COMMAND_MAX);
            let moved = self.one(Command::AdvanceJob(step))?;
            assert!(matches!(moved, Outcome::Moved { .. }), "{moved:?}");
        }
        Ok(job)
    }

    /// Settles all that the queue has leased out.
    pub(super) fn settle_all(
        &mut self,
        queue: QueueId,
        kind: SettleKind,
    ) -> Result<Outcome, Difference> {
        self.settle_each(queue, |_, _| kind)
    }

    /// The same, the `k`-th, at an offset, as `kind` says.
    pub(super) fn settle_each(
        &mut self,
        queue: QueueId,
        kind: impl Fn(usize, Offset) -> SettleKind,
    ) -> Result<Outcome, Difference> {
        let messages = self.pair.model.queues[&queue].messages.iter();
        let grants = messages.filter_map(|message| message.grant(queue));
        let ranges = grants.enumerate().map(|(k, grant)| SettleRange {
            queue,
            first_offset: grant.first_offset,
            count: 1,
            first_fence: grant.first_fence,
            kind: kind(k, grant.first_offset),
            reason: None,
        });
        let ranges = ranges.collect();
        let session = None;
        self.one(Command::Settle(Settle {
            session,
            owner: None,
            ranges,
            reasons: Vec::new(),
        }))
    }
}

/// A publish to a queue of the default namespace.
pub fn publish(queue: &str, count: u32, producer: Option<ProducerSequence>) -> Command {
    Command::Publish(Publish {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        producer,
        atomic: true,
        runs: vec![PublishRun {
            exchange: "".into(),
            priority: ticketrail_core::limits::PRIORITY_DEFAULT,
            routing_key: queue.to_owned(),
            count,
            bytes: u64::from(count) * 10,
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    })
}

/// A push that creates its queue.
pub(crate) fn push(queue: &str, end: Option<End>, count: u32) -> Push {
    Push {
        queue: queue.to_owned(),
        end,
        create: Some(Labels::default()),
        only_if_filled: false,
        publish: publish(queue, count, None)
            .publish()
            .expect("it is one")
            .clone(),
    }
}

/// A consumer whose connection has this number.
pub(super) fn attach(queue: &str, session: u128, connection: u64, prefetch: u32) -> AttachConsumer {
    AttachConsumer {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: queue.to_owned(),
        session: SessionId(session),
        owner: owner(connection),
        prefetch,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: false,
        consumer_name: String::new(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: SessionMode::default(),
        declaration: None,
        queue_owner: None,
    }
}

pub(super) fn owner(connection: u64) -> Owner {
    Owner {
        connection,
        ..Owner::default()
    }
}

/// A receive from a queue of the default namespace.
pub fn receive(queue: &str, max_messages: u32, attempt: u64) -> Command {
    Command::Receive(Receive {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: queue.to_owned(),
        max_messages,
        lease_ms: None,
        attempt: attempt.to_be_bytes().to_vec(),
        client: None,
        consumer_name: String::new(),
        key_prefetch: 1,
        offsets: Vec::new(),
    })
}

pub(super) fn start_job(queue: &str, task: JobTask) -> Command {
    Command::StartJob(StartJob {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: queue.to_owned(),
        task,
        filter: Vec::new(),
        rate: None,
    })
}

pub(super) fn dead_letters_to(name: &str, max_deliveries: u32) -> QueueSettings {
    QueueSettings {
        lease_ms: 700,
        max_deliveries: Some(max_deliveries),
        dead_letter: Some(DeadLetter::queue(name)),
        ..QueueSettings::default()
    }
}

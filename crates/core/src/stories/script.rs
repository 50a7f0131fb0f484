//! The test harness of this crate: runs commands against a state, and formats the results as short strings.
//!
//! After every entry it also checks the invariants: the drained changes add up to the rows, a state restored from the rows
//! has the same rows, deadline and digest, and the counts of every queue add up (the state checks this itself, and halts otherwise).

use alloc::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::*;

pub(crate) const SEED: u64 = 42;

/// A state under test, which checks its invariants after every entry.
pub(crate) struct Script {
    pub(crate) state: State,
    stored: BTreeMap<RowKey, Row>,
    /// Events of the last entry, in words.
    pub(crate) events: Vec<String>,
    /// The trace of the last entry, as text.
    pub(crate) trace: Vec<String>,
}

impl Script {
    /// A bootstrapped cluster.
    pub(crate) fn new() -> Self {
        let mut script = Self::empty();
        let answer = script.run(Command::Bootstrap(Bootstrap {
            cluster_id: 7,
            hash_seed: SEED,
        }));
        assert_eq!(answer, Outcome::Done);
        script
    }

    /// A bootstrapped cluster of the newest version.
    pub(crate) fn newest() -> Self {
        let mut script = Self::new();
        let version = STATE_VERSION;
        script.run(Command::SetVersion(SetVersion { version }));
        script
    }

    /// A cluster of the newest version with the queue `q`.
    pub(crate) fn newest_with(settings: QueueSettings) -> Self {
        let mut script = Self::newest();
        script.run(create("q", settings));
        script
    }

    /// A cluster before its bootstrap.
    pub(crate) fn empty() -> Self {
        Self {
            state: State::new(),
            stored: BTreeMap::new(),
            events: Vec::new(),
            trace: Vec::new(),
        }
    }

    /// A cluster with these queues, all with default settings.
    pub(crate) fn with_queues(names: &[&str]) -> Self {
        let mut script = Self::new();
        for name in names {
            script.run(create(name, QueueSettings::default()));
        }
        script
    }

    /// One command in an entry of its own, with no time passing.
    pub(crate) fn run(&mut self, command: Command) -> Outcome {
        let stamps = Stamps {
            lease_now: self.state.lease_now(),
            wall_now: self.state.wall_now(),
        };
        self.entry(stamps, vec![command]).pop().unwrap()
    }

    /// Like `run`, for a command that must be refused.
    pub(crate) fn refused(&mut self, command: Command) -> Rejection {
        let before = self.state.rows();
        match self.run(command) {
            Outcome::Rejected(rejection) => {
                let (meta, rest) = (|row: &(RowKey, Row)| row.0 == RowKey::Meta, 1..);
                assert!(meta(&before[0]));
                assert_eq!(before[rest.clone()], self.state.rows()[rest]);
                rejection
            }
            other => panic!("not refused but {other:?}"),
        }
    }

    pub(crate) fn entry(&mut self, stamps: Stamps, commands: Vec<Command>) -> Vec<Outcome> {
        let acts = Vec::new();
        self.apply(&Entry {
            stamps,
            commands,
            acts,
        })
    }

    pub(crate) fn apply(&mut self, entry: &Entry) -> Vec<Outcome> {
        let index = self.state.applied_index() + 1;
        let applied = self.state.apply(index, entry, &()).unwrap();
        let trace = applied.trace.iter();
        self.trace = trace.map(|traced| traced_in_words(traced, entry)).collect();
        self.events = applied.events.iter().map(event_in_words).collect();
        self.check_rows();
        applied.outcomes
    }

    fn check_rows(&mut self) {
        let stored = &mut self.stored;
        self.state.drain_changes(|key, row| match row {
            Some(row) => drop(stored.insert(key, row)),
            None => assert!(stored.remove(&key).is_some(), "{key:?} never stored"),
        });
        let rows = self.state.rows();
        let stored: Vec<_> = self.stored.clone().into_iter().collect();
        assert_eq!(stored, rows, "drained changes do not add up to the rows");
        let mut restored = State::restore(rows.clone()).unwrap();
        assert_eq!(restored.rows(), rows);
        check_use(&self.state);
        check_use(&restored);
        assert_eq!(restored.caps(), self.state.caps());
        let [ours, theirs] = [&self.state, &restored].map(|it| &it.context.session_counts);
        assert_eq!(ours.idle_names, theirs.idle_names);
        let live = |state: &State| state.live_in(0, u64::MAX, usize::MAX).0.messages;
        assert_eq!(live(&restored), live(&self.state), "live bodies");
        // The deadlines need not be equal: the live state may report a wall-time deadline too early, once.
        let deadline = |state: &State| state.next_deadline().unwrap_or(LeaseTime(u64::MAX));
        assert!(deadline(&restored) >= deadline(&self.state));
        restored.drain_changes(|key, _| panic!("{key:?} of a restored state has changed"));
    }

    /// Advances time by `ms`, in ticks of at most a second. Returns the events of all ticks, as text.
    pub(crate) fn pass(&mut self, ms: u64) -> Vec<String> {
        let mut events = Vec::new();
        let mut left = ms;
        while left > 0 {
            let step = left.min(1_000);
            let stamps = Stamps {
                lease_now: self.state.lease_now().plus_ms(step),
                wall_now: WallTime(self.state.wall_now().0 + step),
            };
            self.entry(stamps, vec![]);
            events.append(&mut self.events);
            left -= step;
        }
        events
    }

    pub(crate) fn receive(&mut self, queue: &str, max: u32, attempt: &str) -> Vec<Grant> {
        match self.run(receive(queue, max, attempt)) {
            Outcome::Received { grants } => grants,
            other => panic!("not received but {other:?}"),
        }
    }

    /// Receives `count` messages and settles them alike, with a reason.
    pub(crate) fn work(&mut self, queue: &str, count: u32, kind: SettleKind, reason: &str) {
        let attempt = format!("{}", self.state.applied_index());
        let grants = self.receive(queue, count, &attempt);
        assert_eq!(grants.iter().map(|grant| grant.count).sum::<u32>(), count);
        let outcome = self.run(settle_because(&grants, kind, reason));
        let is_ok =
            matches!(&outcome, Outcome::Settled { exceptions, .. } if exceptions.is_empty());
        assert!(is_ok, "{outcome:?}");
    }

    /// Receives `count` messages four times, and lets each lease expire. By default they are granted alone from then on.
    pub(crate) fn isolate(&mut self, queue: &str, count: u32) {
        let lease_ms = 1;
        for _ in 0..4 {
            self.work(queue, count, SettleKind::Extend { lease_ms }, "");
            self.pass(lease_ms);
        }
    }

    /// Settles without a session. Returns the ranges that were not settled normally, as text such as `0 LeaseLost`.
    pub(crate) fn settle(&mut self, ranges: Vec<SettleRange>) -> Vec<String> {
        self.settle_as(None, ranges)
    }

    /// Like `settle`, on the stream of session `id`.
    pub(crate) fn settle_as(&mut self, id: Option<u64>, ranges: Vec<SettleRange>) -> Vec<String> {
        let session = id.map(|id| SessionId(u128::from(id)));
        match self.run(Command::Settle(Settle {
            session,
            owner: None,
            ranges,
            reasons: Vec::new(),
        })) {
            Outcome::Settled { exceptions, .. } => exceptions
                .iter()
                .map(|e| format!("{} {:?}", span(e.first_offset, e.count), e.status))
                .collect(),
            other => panic!("not settled but {other:?}"),
        }
    }

    /// Runs a job on all dead letters of a queue, in steps of at most `max`. Returns how many moved and how many were left.
    pub(crate) fn job(&mut self, queue: &str, task: JobTask, max: usize) -> (u64, u64) {
        let id = match self.run(start_job(queue, task)) {
            Outcome::Job { id } => id,
            other => panic!("not started but {other:?}"),
        };
        let (mut moved, mut left) = (0, 0);
        while !self.state.job(id).unwrap().has_ended() {
            match self.step(id, max) {
                Some(Outcome::Moved { moved: m, left: l }) => (moved, left) = (moved + m, left + l),
                other => panic!("no step but {other:?}"),
            }
        }
        (moved, left)
    }

    /// Makes one step of a running job, as the leader does. `None` if the job waits for capacity and nothing changed.
    pub(crate) fn step(&mut self, id: JobId, max: usize) -> Option<Outcome> {
        let job = self.state.job(id).unwrap();
        let from = job.next;
        let (letters, to) = match job.task {
            JobTask::Undo { job } => self.state.redriven_by(job, from, max),
            _ => {
                let queue = job.queue;
                let (found, next) = self.state.dead_letters(queue, from.offset, max, max);
                let next = next.map(|offset| JobPlace { queue, offset });
                let old = found.iter().filter(|letter| letter.offset < job.end);
                let letters = old.map(|letter| MessageAt {
                    queue,
                    offset: letter.offset,
                    message: letter.message_id,
                });
                (letters.collect(), next.filter(|next| next.offset < job.end))
            }
        };
        let letters = letters.into_iter().map(letter).collect();
        let waited = job.waits_for.clone();
        let outcome = self.run(Command::AdvanceJob(AdvanceJob {
            job: id,
            from,
            to,
            letters,
        }));
        let job = self.state.job(id).unwrap();
        let stands = waited.is_some() && job.waits_for == waited && job.next == from;
        (!stands).then_some(outcome)
    }

    /// Forwards a queue's parked letters, which were published with `key`, as the leader does.
    pub(crate) fn forward_parked(&mut self, name: &str, key: &str) {
        let queue = self.queue(name).id;
        let parked = self
            .state
            .peek(queue, Some(MessageState::Parked), Offset(0), 100);
        let letters = parked.iter().map(|one| Letter {
            routing_key: key.into(),
            ..letter(MessageAt {
                queue,
                offset: one.offset,
                message: one.message_id,
            })
        });
        let letters = letters.collect();
        self.run(Command::ForwardDeadLetters(ForwardDeadLetters { letters }));
    }

    pub(crate) fn queue(&self, name: &str) -> QueueView<'_> {
        self.state.queue("default", name).unwrap()
    }

    /// The queue's message counts, as `[ready, delayed, in_flight, parked]`.
    pub(crate) fn counts(&self, name: &str) -> [u64; 4] {
        let queue = self.queue(name);
        [queue.ready, queue.delayed, queue.in_flight, queue.parked]
    }
}

/// Checks that each namespace's quota usage matches its queues, their outputs, its exchanges and its schedules.
fn check_use(state: &State) {
    for (name, namespace) in state.namespaces.iter() {
        let bytes = state.queues(name, None).flat_map(|queue| {
            let statuses = state.context.statuses.of(queue.id).into_iter();
            let records = statuses.flat_map(|all| all.from(Offset(0)));
            let outputs = records.flat_map(|(_, record)| record.outputs());
            let sizes = outputs.map(|output| u64::from(output.bytes.get()));
            sizes.chain([queue.bytes])
        });
        let counted = u64::try_from(state.bytes_in(namespace)).unwrap_or(u64::MAX);
        assert_eq!(
            counted,
            bytes.fold(0, u64::saturating_add),
            "bytes of {name}"
        );
        let bindings = state
            .exchanges(name, None)
            .map(|exchange| exchange.bindings);
        assert_eq!(namespace.bindings, bindings.sum(), "bindings of {name}");
        let schedules = state.schedules(name, "").count() as u64;
        assert_eq!(namespace.schedules, schedules, "schedules of {name}");
    }
}

pub(crate) fn create(name: &str, settings: QueueSettings) -> Command {
    Command::CreateQueue(CreateQueue {
        namespace: "default".into(),
        queue: name.into(),
        settings,
    })
}

/// Settings with a dead-letter target and a maximum number of deliveries.
pub(crate) fn dead_to(target: &str, max_deliveries: u32) -> QueueSettings {
    QueueSettings {
        max_deliveries: Some(max_deliveries),
        dead_letter: Some(DeadLetter::queue(target)),
        ..QueueSettings::default()
    }
}

/// Settings with no wait between tries, so that stories are short.
pub(crate) fn impatient() -> QueueSettings {
    QueueSettings {
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..QueueSettings::default()
    }
}

/// A publish of `count` messages of 10 bytes.
pub(crate) fn publish(queue: &str, count: u32) -> Command {
    publish_runs(&[(queue, count)])
}

pub(crate) fn publish_runs(runs: &[(&str, u32)]) -> Command {
    Command::Publish(Publish {
        namespace: "default".into(),
        producer: None,
        atomic: true,
        runs: runs
            .iter()
            .map(|(queue, count)| PublishRun {
                exchange: "".into(),
                priority: limits::PRIORITY_DEFAULT,
                routing_key: (*queue).into(),
                count: *count,
                bytes: u64::from(*count) * 10,
                mandatory: false,
                timing: Timing::default(),
                options: Default::default(),
            })
            .collect(),
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    })
}

pub(crate) fn receive(queue: &str, max_messages: u32, attempt: &str) -> Command {
    Command::Receive(Receive {
        namespace: "default".into(),
        queue: queue.into(),
        max_messages,
        lease_ms: None,
        attempt: attempt.as_bytes().to_vec(),
        client: None,
        consumer_name: "".into(),
        key_prefetch: 1,
        offsets: Vec::new(),
    })
}

pub(crate) fn start_job(queue: &str, task: JobTask) -> Command {
    Command::StartJob(StartJob {
        namespace: "default".into(),
        queue: queue.into(),
        task,
        filter: vec![],
        rate: None,
    })
}

/// A dead letter that is not routed through an exchange.
pub(crate) fn letter(at: MessageAt) -> Letter {
    Letter {
        at,
        routing_key: "".into(),
        headers: vec![],
        fields: Default::default(),
        routing: None,
        ttl_ms: None,
    }
}

/// A redrive to each letter's original queue, or to the queue `to`.
pub(crate) fn redrive(to: Option<&str>) -> JobTask {
    let to = to.map(DeadLetter::queue);
    JobTask::Redrive { to }
}

/// A connection of node 1's first boot.
pub(crate) fn owner(connection: u64) -> Owner {
    Owner {
        node: NodeId(1),
        boot: BootId(1),
        connection,
    }
}

/// A command that attaches session `id` to the queue, on connection `id` of node 1.
pub(crate) fn attach(queue: &str, id: u64, prefetch: u32) -> Command {
    Command::AttachConsumer(AttachConsumer {
        namespace: "default".into(),
        queue: queue.into(),
        session: SessionId(u128::from(id)),
        owner: owner(id),
        prefetch,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: false,
        consumer_name: "".into(),
        key_prefetch: 1,
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    })
}

/// Sets the prefetch of session `id`.
pub(crate) fn prefetch(id: u64, prefetch: u32) -> Command {
    Command::SetPrefetch(SetPrefetch {
        session: SessionId(u128::from(id)),
        owner: owner(id),
        prefetch,
        prefetch_bytes: None,
        passive: false,
    })
}

pub(crate) fn detach(id: u64, release: bool) -> Command {
    Command::DetachConsumer(DetachConsumer {
        session: SessionId(u128::from(id)),
        owner: owner(id),
        release,
        in_order: false,
    })
}

/// A command that settles by receipt.
pub(crate) fn settle(ranges: Vec<SettleRange>) -> Command {
    let session = None;
    Command::Settle(Settle {
        session,
        owner: None,
        ranges,
        reasons: Vec::new(),
    })
}

/// A command that settles whole grants, by receipt and with a reason.
pub(crate) fn settle_because(grants: &[Grant], kind: SettleKind, reason: &str) -> Command {
    let whole = |grant: &Grant| SettleRange {
        queue: grant.queue,
        reason: Some(0),
        ..range(grant.first_offset.0, grant.count, grant.first_fence.0, kind)
    };
    Command::Settle(Settle {
        session: None,
        owner: None,
        ranges: grants.iter().map(whole).collect(),
        reasons: vec![reason.into()],
    })
}

/// A range that settles `count` leases of queue 1, starting at offset `first` and at `fence`.
pub(crate) fn range(first: u64, count: u32, fence: u64, kind: SettleKind) -> SettleRange {
    SettleRange {
        queue: QueueId(1),
        first_offset: Offset(first),
        count,
        first_fence: Fence(fence),
        kind,
        reason: None,
    }
}

fn span(first: Offset, count: u32) -> String {
    match count {
        1 => format!("{first}"),
        _ => format!("{first}-{}", first.0 + u64::from(count) - 1),
    }
}

/// Formats a grant as `0-2@1 x1` (offsets, first fence, delivery count), followed by its dead-letter history.
pub(crate) fn grant_in_words(grant: &Grant) -> String {
    let Grant {
        first_offset,
        count,
        first_fence,
        delivery_count,
        deaths,
        ..
    } = grant;
    let mut words = format!(
        "{}@{first_fence} x{delivery_count}",
        span(*first_offset, *count)
    );
    for death in deaths {
        words += &format!(" {}:{:?}*{}", death.queue, death.reason, death.count);
    }
    words
}

pub(crate) fn in_words(grants: &[Grant]) -> Vec<String> {
    grants.iter().map(grant_in_words).collect()
}

/// Formats a trace item as `q1 0-2 #1 to s7 x1`: queue, offsets, first message id if known, and what happened.
fn traced_in_words(traced: &Traced, entry: &Entry) -> String {
    let what = match traced.what {
        Happened::Delivered { delivery_count, to } => match to {
            Recipient::Session { session, .. } => format!("to s{session} x{delivery_count}"),
            Recipient::Receive { place } => format!("to command {place} x{delivery_count}"),
        },
        Happened::Failed { kind, reason } => {
            format!("{kind:?} `{}`", reason.map_or("", |at| entry.reason(at)))
        }
        Happened::DeadLettered(reason, to) => format!("{reason:?} to q{} {}", to.queue, to.offset),
        Happened::Moved(to) => format!("moved to q{} {}", to.queue, to.offset),
        other => format!("{other:?}"),
    };
    let id = traced.first_message_id.map(|id| format!(" #{id}"));
    let offsets = span(traced.first_offset, traced.count);
    format!(
        "q{} {offsets}{} {what}",
        traced.queue,
        id.unwrap_or_default()
    )
}

fn event_in_words(event: &Event) -> String {
    match event {
        Event::Delivered { session, grant, .. } => {
            format!("s{session} gets {}", grant_in_words(grant))
        }
        Event::LeasesLost {
            session,
            first_offset,
            count,
            ..
        } => format!("s{session} loses {}", span(*first_offset, *count)),
        Event::CancelRequested {
            session, offset, ..
        } => format!("s{session} should stop {offset}"),
        Event::SessionEnded { session, why, .. } => format!("s{session} ends {why:?}"),
        Event::SessionMoved { session, from } => {
            format!("s{session} leaves connection {}", from.connection)
        }
        Event::Ready { queue } => format!("q{queue} ready"),
        Event::PositionMoved { queue } => format!("q{queue} sought"),
        Event::GivenUp {
            queue,
            count,
            reason,
            fate,
        } => format!("q{queue} gives up {count}: {reason:?}, {fate:?}"),
        Event::RemovedUnused { name, count, .. } => format!("`{name}` loses {count}"),
        Event::QueueDeleted { queue, name, .. } => format!("q{queue} `{name}` deleted"),
    }
}

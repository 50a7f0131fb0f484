//! Random histories: a restored state goes on exactly like the one it was taken from, the state's
//! views agree with each other, and no command whatsoever panics or breaks an invariant.
//!
//! Every failure prints its seed; `SEED=n` runs that one alone, and `SEEDS=n` runs n seeds.

mod generator;
mod groups;
mod keys_and_ids;
mod pages;
mod statuses;

use std::collections::{BTreeMap, BTreeSet};

use generator::Generator;
use generator::routing::{DrawnHeaders, EXCHANGES, KEYS};
use ticketrail_core::command::{Bootstrap, SetVersion};
use ticketrail_core::*;

fn seeds(usual: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).ok().and_then(|n| n.parse::<u64>().ok());
    match (number("SEED"), number("SEEDS")) {
        (Some(seed), _) => seed..seed + 1,
        (None, seeds) => 0..seeds.unwrap_or(usual),
    }
}

/// Half of the states start at the newest version. The others use the first one until a command raises it.
fn bootstrapped(seed: u64) -> State {
    let mut state = State::new();
    let bootstrap = Command::Bootstrap(Bootstrap {
        cluster_id: 1,
        hash_seed: 5,
    });
    let version = if seed.is_multiple_of(2) {
        STATE_VERSION
    } else {
        1
    };
    let entry = Entry {
        stamps: Stamps::default(),
        commands: vec![bootstrap, Command::SetVersion(SetVersion { version })],
        acts: Vec::new(),
    };
    state
        .apply(1, &entry, &DrawnHeaders)
        .expect("bootstrap is always applied");
    state
}

fn generator(seed: u64, wild: bool, has_streams: bool) -> Generator {
    match has_streams {
        true => Generator::with_streams(seed, wild),
        false => Generator::new(seed, wild),
    }
}

/// What a run must have reached for it to count: the first word of every answer, rejection and
/// event.
#[derive(Default)]
struct Reached(BTreeSet<String>);

impl Reached {
    fn note(&mut self, applied: &EntryEffects) {
        for outcome in &applied.outcomes {
            match outcome {
                Outcome::Rejected(rejection) => self.word("rejected", rejection),
                Outcome::Published { refused, .. } => {
                    self.word("outcome", outcome);
                    for item in refused {
                        self.word("refused", &item.rejection);
                    }
                }
                Outcome::Settled { exceptions, .. } => {
                    self.word("outcome", outcome);
                    for exception in exceptions {
                        self.word("settle", &exception.status);
                    }
                }
                Outcome::Transacted {
                    duplicate: true, ..
                } => drop(self.0.insert("transaction repeated".into())),
                _ => self.word("outcome", outcome),
            }
        }
        for event in &applied.events {
            match event {
                Event::SessionEnded { why, .. } => self.word("ended", why),
                _ => self.word("event", event),
            }
        }
    }

    /// What messages went through, by the queues' own counts.
    fn note_counts(&mut self, state: &State) {
        for queue in state.queues("default", None) {
            let c = queue.counters;
            let counts = [
                ("delayed", queue.delayed),
                ("parked", queue.parked),
                ("redelivered", c.redelivered),
                ("expired", c.leases_expired),
                ("dead", c.dead_lettered_in),
                ("dropped", c.dropped),
                ("purged", c.purged),
                ("moved", c.moved),
                ("redriven", c.redriven_in),
                ("acknowledged", c.acknowledged),
                ("deduplicated", c.deduplicated),
            ];
            for (name, _) in counts.iter().filter(|(_, count)| *count > 0) {
                self.0.insert(format!("count {name}"));
            }
        }
    }

    /// Notes what the stored rows contain.
    fn note_rows(&mut self, rows: &[(RowKey, Row)]) {
        for (key, row) in rows {
            self.word("row", key);
            let told = match row {
                Row::Queue(row) if row.cursor.is_some_and(|it| it.key_wait == KeyWait::Waiting) => {
                    "waits for keys"
                }
                Row::Membership(row) if row.is_assigned => "assigned",
                Row::Queue(row) if row.active.is_some() => "active consumer",
                Row::Queue(row) if row.exclusive.is_some() => "ends with its consumer",
                Row::Queue(row) if row.unused_at.is_some() => "ends unless it is used",
                Row::Producer(row) if row.rests => "producer that rests",
                Row::Session(row) if row.left_in_order => "left in order",
                Row::Session(row) if row.prefetch_bytes.is_some() => "bound in bytes",
                Row::Session(row) if row.priority != 0 => "consumer priority",
                Row::Queue(row) if row.allowance.is_some_and(|a| a.until.is_some()) => {
                    "waits for its rate"
                }
                Row::Deaths(history) if history.redriven_by.is_some() => "sent by a job",
                Row::Deaths(history) => match history.deaths.last().map(|death| death.reason) {
                    Some(DeathReason::Expired) => "dead by expiry",
                    Some(DeathReason::MaxLength) => "dead by length",
                    _ => continue,
                },
                _ => continue,
            };
            self.0.insert(told.into());
        }
    }

    fn word(&mut self, kind: &str, value: &impl std::fmt::Debug) {
        let told = format!("{value:?}");
        let word = told.split(|c: char| !c.is_alphanumeric()).next();
        self.0
            .insert(format!("{kind} {}", word.unwrap_or_default()));
    }

    /// Fails a run that exercised too little.
    fn demand(&self, wanted: &str) {
        let missing: Vec<&str> = wanted
            .lines()
            .flat_map(|line| line.split(','))
            .map(str::trim)
            .filter(|word| !word.is_empty() && !self.0.contains(*word))
            .collect();
        assert!(missing.is_empty(), "never reached: {missing:?}");
    }
}

const WANTED: &str = "
    outcome Done, outcome Queue, outcome Deleted, outcome Purged, outcome Producer,
    outcome Published, outcome Received, outcome Attached, outcome Settled, outcome Job, outcome Moved,
    outcome Cancelled, outcome LeasesEnded, rejected DeadLetterNotFound, rejected LimitTooLow,
    rejected JobNotFound, rejected JobEnded, rejected JobElsewhere, refused QueueFull,
    rejected AlreadyBootstrapped, rejected VersionTooLow, rejected InvalidField,
    rejected InvalidName, rejected NamespaceNotFound, rejected NamespaceNotEmpty,
    rejected QueueNotFound, rejected QueueExists, rejected QueueNotEmpty,
    rejected RevisionMismatch, rejected SessionNotFound,
    outcome Declared, outcome Unbound, rejected ExchangeNotFound, rejected ExchangeExists,
    rejected ExchangeInUse, rejected BindingNotFound, rejected RoutingCycle,
    refused Unroutable, refused ProducerFenced, refused UnknownProducer,
    rejected ProducerExists, rejected ProducerNotFound, rejected RequestReused, rejected QueueIsExclusive,
    refused SequenceReused, refused OutOfSequence, refused BatchRefused, refused InvalidField,
    settle AlreadySettled, settle LeaseLost, settle NotFound, settle Invalid,
    event Delivered, event GivenUp, event LeasesLost, event SessionMoved, event Ready, event QueueDeleted,
    count delayed, count parked, count redelivered, count expired, count dead, count dropped,
    count purged, count moved, count redriven, count acknowledged,
    row PrioritySpans, row LevelSpans, row AloneSpans, row ScheduledSpans, row ExpirySpans, row Job, row Requests,
    row FailureSpans, row Reason, outcome Removed, rejected MessageNotFound,
    outcome Transacted, outcome TransactionRefused, transaction repeated, row Transactions, count deduplicated, row WindowIds,
    row UntilDoneIds, row KeySpans, row AsideSpans, row FollowerSpans, row Held, outcome TlsPolicySet, row TlsRule,
    outcome UserChanged, rejected LastAdmin, row User, row Audit, outcome Fetched, rejected QueueInUse,
    outcome Pushed, outcome Popped, outcome ExpirySet, row Policies,
    outcome ProgressReported, outcome Schedule, outcome Advanced, event CancelRequested, row Statuses, row Schedule, kept output,
    dead by expiry, dead by length, sent by a job, waits for its rate,
    active consumer, bound in bytes, consumer priority, ends with its consumer, ends unless it is used, left in order, producer that rests,
    ended Closed, ended GraceOver, ended QueueDeleted";

/// All bodies that messages and status records refer to.
fn live_bodies(state: &State) -> Vec<BodyRef> {
    let queues = (1..200).map(QueueId);
    let owners = queues.filter(|id| {
        state
            .queue_by_id(*id)
            .is_some_and(|view| view.group.is_none())
    });
    let mut live: Vec<BodyRef> = owners
        .flat_map(|id| all_messages(state, id))
        .map(|message| message.body)
        .chain(groups::held_bodies(state))
        .chain(groups::held_back_bodies(state))
        .chain(statuses::output_bodies(state))
        .collect();
    live.sort_unstable();
    live
}

/// All messages of a queue. A stream's delayed ones follow those that it keeps.
fn all_messages(state: &State, id: QueueId) -> Vec<Peeked> {
    let peek = |only| state.peek(id, only, Offset(0), usize::MAX);
    let mut messages = peek(None);
    if state
        .queue_by_id(id)
        .is_some_and(|view| view.stream.is_some())
    {
        messages.extend(peek(Some(MessageState::Delayed)));
    }
    messages
}

fn bodies_of(run: LiveRun) -> impl Iterator<Item = BodyRef> {
    (0..run.count).map(move |k| BodyRef {
        item: run.body.item + k,
        ..run.body
    })
}

fn begin_survey(state: &mut State) -> SurveyCursor {
    state.begin_survey(Surveyor::Compaction);
    SurveyCursor::default()
}

/// A survey of some entries reports what a survey of all has there.
fn check_survey_within(state: &State, seed: u64) {
    let runs = |mut at: Option<SurveyCursor>| {
        let mut told = Vec::new();
        while let Some(from) = at {
            at = state.survey(from, 1 + (seed % 3) as usize, &mut |run| told.push(run));
        }
        told
    };
    let third = state.applied_index() / 3;
    let (indexes, streams_from) = (third..2 * third + 1, third + seed % (third + 1));
    let mut expected = runs(Some(SurveyCursor::default()));
    expected.retain(|run| {
        let index = run.body.position.index;
        indexes.contains(&index) && (!run.is_in_stream || index >= streams_from)
    });
    let within = SurveyCursor::within(indexes).with_streams_from(streams_from);
    assert_eq!(runs(Some(within)), expected, "seed {seed}");
    // Only what streams keep may leave the disk.
    for run in runs(Some(SurveyCursor::default()))
        .iter()
        .filter(|run| !run.is_in_stream)
    {
        let index = run.body.position.index;
        assert!(
            state.body_is_local(index, index, u64::MAX),
            "seed {seed}: {run:?}"
        );
    }
}

/// A survey of an unchanging state reports exactly what is live.
fn check_survey(state: &mut State, seed: u64, has_streams: bool) {
    check_survey_within(state, seed);
    let mut told = Vec::new();
    let mut messages = 0;
    let mut by_copies: BTreeMap<u32, u64> = BTreeMap::new();
    let mut at = Some(begin_survey(state));
    while let Some(from) = at {
        at = state.survey(from, 1 + (seed % 5) as usize, &mut |run| {
            messages += u64::from(run.count);
            *by_copies.entry(run.copies).or_default() += u64::from(run.count);
            told.extend(bodies_of(run));
        });
    }
    told.sort_unstable();
    assert_eq!(told, live_bodies(state), "seed {seed}");
    assert_eq!(
        state.end_survey(Surveyor::Compaction),
        Some(Vec::new()),
        "seed {seed}"
    );
    assert_eq!(messages, told.len() as u64, "seed {seed}");
    // A message in several queues has one body.
    told.dedup();
    let (live, left) = state.live_in(0, u64::MAX, usize::MAX);
    let counted = by_copies.iter().map(|(copies, n)| n / u64::from(*copies));
    assert_eq!((live.messages, left), (counted.sum(), None), "seed {seed}");
    // But the dead letter of a group may count beside its original.
    if !has_streams {
        assert_eq!(live.messages, told.len() as u64, "seed {seed}");
    }
}

/// A restored state explains each route as the other one does, hop by hop.
fn check_routes(state: &State, twin: &State, seed: u64) {
    for (exchange, key) in EXCHANGES.iter().flat_map(|x| KEYS.map(|key| (x, key))) {
        let headers = DrawnHeaders.headers(0, key.len() as u32);
        let explain = |state: &State| {
            state.explain_route("default", exchange, key, &headers, &|_| Default::default())
        };
        assert_eq!(
            explain(state),
            explain(twin),
            "seed {seed}, {exchange} {key}"
        );
    }
}

/// A survey of a changing state reports, together with the moves meanwhile, whatever is live at its
/// end and was published before it began.
#[test]
fn a_survey_misses_nothing_while_messages_come_move_and_go() {
    let (mut surveys, mut only_moved) = (0, 0);
    for seed in seeds(90) {
        let mut generator = generator(seed + 5_000, false, seed % 4 == 2);
        let mut state = bootstrapped(seed);
        let mut told = BTreeSet::new();
        let mut began = 1;
        let mut at = begin_survey(&mut state);
        for index in 2..400 {
            let entry = generator.entry(&state);
            let applied = state.apply(index, &entry, &DrawnHeaders).expect("goes on");
            generator.learn(&applied);
            let next = state.survey(at, 2, &mut |run| told.extend(bodies_of(run)));
            if let Some(next) = next {
                at = next;
                continue;
            }
            let moved: BTreeSet<BodyRef> = state
                .end_survey(Surveyor::Compaction)
                .expect("few move")
                .into_iter()
                .collect();
            for body in live_bodies(&state) {
                let is_told = told.contains(&body);
                assert!(
                    is_told || moved.contains(&body) || body.position.index > began,
                    "seed {seed}, index {index}: {body:?} was missed"
                );
                only_moved += u64::from(!is_told && body.position.index <= began);
            }
            surveys += 1;
            told.clear();
            began = index;
            at = begin_survey(&mut state);
        }
    }
    assert!(surveys > 100, "only {surveys} surveys");
    assert!(only_moved > 0, "no message moved behind a survey's back");
}

/// Two ways to look at a queue agree.
fn check_views(state: &State, seed: u64) {
    let with_gaps = state.rows().into_iter().filter_map(|(key, _)| match key {
        RowKey::GapSpans(id, _) => Some(id),
        _ => None,
    });
    let with_gaps: BTreeSet<QueueId> = with_gaps.collect();
    for id in (1..200).map(QueueId) {
        let Some(queue) = state.queue_by_id(id) else {
            continue;
        };
        let mut seen: BTreeMap<MessageState, u64> = BTreeMap::new();
        let messages = state.peek(id, None, Offset(0), usize::MAX);
        if queue.group.is_some_and(|group| group.has_positions) {
            assert!(messages.is_empty(), "seed {seed}, queue {id}");
            continue;
        }
        groups::check_lag(&queue, &messages, seed);
        let all = all_messages(state, id);
        for message in &all {
            *seen.entry(message.state).or_insert(0) += 1;
            let index = message.body.position.index;
            assert!(state.body_is_live(index, index), "seed {seed}");
        }
        let is_live = |message: &Peeked| state.is_live(id, message.offset);
        assert!(messages.iter().all(is_live), "seed {seed}");
        let runs = state.runs(id, Offset(0), Offset(u64::MAX), usize::MAX);
        let in_runs: usize = runs.iter().map(|run| run.count as usize).sum();
        assert_eq!(in_runs, messages.len(), "seed {seed}, queue {id}");
        let of = |state| seen.get(&state).copied().unwrap_or(0);
        let peeked = [
            of(MessageState::Ready),
            of(MessageState::Delayed),
            of(MessageState::InFlight),
            of(MessageState::Parked),
            of(MessageState::Kept),
        ];
        // A peek shows deleted messages, but no gaps.
        let (kept, deleted) = queue.stream.map_or((0, 0), |it| (it.kept(), it.deleted));
        let kept = match with_gaps.contains(&id) {
            true => of(MessageState::Kept).clamp(kept, kept + deleted),
            false => kept + deleted,
        };
        let counted = [
            queue.ready,
            queue.delayed,
            queue.in_flight,
            queue.parked,
            kept,
        ];
        assert_eq!(peeked, counted, "seed {seed}, queue {id}");
        let offsets = messages
            .windows(2)
            .all(|pair| pair[0].offset < pair[1].offset);
        assert!(offsets, "seed {seed}, queue {id}");
        if all.is_empty() && queue.stream.is_none_or(|it| it.held_back == 0) {
            assert_eq!(queue.bytes, 0, "seed {seed}, queue {id}");
        }
    }
    for session in state.sessions() {
        let grants = state.held(session.session);
        let held: u64 = grants.iter().map(|grant| u64::from(grant.count)).sum();
        assert_eq!(held, session.held, "seed {seed}");
    }
}

/// Where nobody holds anything, whoever can take messages has some as soon as any are ready.
fn check_nobody_waits(state: &State, seed: u64) {
    for queue in state.queues_in_order(None) {
        let is_slow = queue.settings.rate.is_some();
        let has_none = queue.ready == queue.waiting_for_key;
        if queue.settings.paused || is_slow || queue.in_flight > 0 || has_none {
            continue;
        }
        // A group may wait for keys, if the leader is told to load some.
        if !queue.receivable
            && queue
                .group
                .is_some_and(|it| !state.keys_to_load(it.stream).is_empty())
        {
            continue;
        }
        let mut sessions = state.sessions().filter(|session| session.queue == queue.id);
        // The active one may take a rest, and the others stand by.
        let rests = |session: SessionView| session.prefetch == 0;
        if queue.settings.single_active_consumer && sessions.any(rests) {
            continue;
        }
        let mut sessions = state.sessions().filter(|session| session.queue == queue.id);
        let waits = sessions.find(|session| session.connected && session.prefetch > 0);
        assert_eq!(waits, None, "seed {seed}, queue {}", queue.id);
    }
}

/// The rows as a store that follows the drained changes has them.
#[derive(Default)]
struct Stored(BTreeMap<RowKey, Row>);

impl Stored {
    fn follow(&mut self, state: &mut State) {
        let mut told = BTreeSet::new();
        state.drain_changes(|key, row| {
            assert!(told.insert(key.clone()), "{key:?} is told twice");
            match row {
                Some(row) => {
                    self.0.insert(key, row);
                }
                None => {
                    let gone = self.0.remove(&key);
                    assert!(gone.is_some(), "{key:?} was never stored");
                }
            }
        });
    }
}

#[test]
fn a_restored_state_goes_on_like_the_one_it_was_taken_from() {
    restore_at_random_points(false, WANTED);
}

#[test]
fn the_counts_of_each_group_add_up_at_every_index_and_after_a_restore() {
    restore_at_random_points(true, groups::WANTED);
}

fn restore_at_random_points(has_streams: bool, wanted: &str) {
    let mut reached = Reached::default();
    for seed in seeds(66) {
        let mut generator = generator(seed, seed % 3 == 0, has_streams);
        let mut state = bootstrapped(if has_streams { 0 } else { seed });
        let mut ledger = groups::Ledger::default();
        let mut stored = Stored::default();
        let mut twin: Option<State> = None;
        let mut index = 1;
        for round in 0..400 {
            let entry = generator.entry(&state);
            index += 1 + generator.random.below(40);
            let applied = state
                .apply(index, &entry, &DrawnHeaders)
                .unwrap_or_else(|halt| panic!("seed {seed}, round {round}: {halt}"));
            if let Some(twin) = &mut twin {
                let same = twin
                    .apply(index, &entry, &DrawnHeaders)
                    .expect("the other one went on");
                assert_eq!(same, applied, "seed {seed}, round {round}");
                assert_eq!(twin.digest(), state.digest(), "seed {seed}, round {round}");
            }
            check_nobody_waits(&state, seed);
            let went_through =
                ledger.check(&state, &applied, &format!("seed {seed}, round {round}"));
            reached
                .0
                .extend(went_through.iter().map(|name| format!("group {name}")));
            generator.learn(&applied);
            reached.note(&applied);
            reached.note_counts(&state);
            // A session that has left in order is soon gone, so chance alone seldom restores one.
            let leaves = |command: &Command| matches!(command, Command::DetachConsumer(it) if it.in_order && !it.release);
            if generator.random.one_in(15) || entry.commands.iter().any(leaves) {
                stored.follow(&mut state);
                let rows: Vec<_> = stored.0.clone().into_iter().collect();
                assert_eq!(rows, state.rows(), "seed {seed}, round {round}");
                reached.note_rows(&rows);
                keys_and_ids::check(&state, &rows, &format!("seed {seed}, round {round}"));
                statuses::check(&state, &rows, &format!("seed {seed}, round {round}"));
                if !statuses::output_bodies(&state).is_empty() {
                    reached.0.insert("kept output".into());
                }
                if let Some(twin) = &mut twin {
                    assert_eq!(twin.rows(), rows, "seed {seed}, round {round}");
                    check_survey(twin, seed, has_streams);
                }
                let restored = State::restore(rows).expect("rows of a state");
                check_routes(&state, &restored, seed);
                assert_eq!(restored.caps(), state.caps(), "seed {seed}, round {round}");
                twin = Some(restored);
                check_views(&state, seed);
                check_survey(&mut state, seed, has_streams);
            }
        }
        // This is how a restored backup starts.
        state.take_over(2, 1).expect("a cluster's state");
        check_survey(&mut state, seed, has_streams);
        let mut restored = State::restore(state.rows()).expect("rows of a state");
        check_survey(&mut restored, seed, has_streams);
        // A deadline in wall time may be reported too early, once.
        let deadline = |state: &State| state.next_deadline().unwrap_or(LeaseTime(u64::MAX));
        assert!(deadline(&restored) >= deadline(&state), "seed {seed}");
    }
    if std::env::var("SEED").is_err() {
        reached.demand(wanted);
    }
}

#[test]
fn wild_commands_never_panic_nor_break_an_invariant() {
    for seed in seeds(30) {
        let mut generator = generator(seed + 1_000_000, true, seed % 3 == 2);
        let mut state = if seed % 10 == 0 {
            State::new()
        } else {
            bootstrapped(seed)
        };
        let mut index = 1;
        for round in 0..300 {
            let entry = generator.entry(&state);
            index += 1;
            let applied = state
                .apply(index, &entry, &DrawnHeaders)
                .unwrap_or_else(|halt| panic!("seed {seed}, round {round}: {halt}"));
            assert_eq!(applied.outcomes.len(), entry.commands.len());
            generator.learn(&applied);
        }
        check_views(&state, seed);
        let mut rows = state.rows();
        // Rows that are not of one state are refused, and never a panic either.
        let place = generator.random.below(rows.len() as u64) as usize;
        let (key, row) = rows.remove(place);
        let _ = State::restore(rows.clone());
        if key == RowKey::Meta {
            assert!(State::restore(rows.clone()).is_err());
        }
        rows.push((key.clone(), row.clone()));
        rows.push((key, row));
        let _ = State::restore(rows);
    }
}

#[test]
fn the_same_seed_gives_the_same_digest() {
    let run = |seed| {
        let mut generator = Generator::new(seed, false);
        let mut state = bootstrapped(seed);
        for index in 2..200 {
            let entry = generator.entry(&state);
            let applied = state.apply(index, &entry, &DrawnHeaders).expect("goes on");
            generator.learn(&applied);
        }
        state.digest()
    };
    assert_eq!(run(9), run(9));
    assert_ne!(run(9), run(10));
}

#[test]
fn an_index_is_applied_once() {
    let mut state = bootstrapped(0);
    let tick = Entry {
        stamps: Stamps::default(),
        commands: vec![],
        acts: Vec::new(),
    };
    assert!(state.apply(1, &tick, &()).is_err());
    state.skip(5);
    assert!(state.apply(5, &tick, &()).is_err());
    assert!(state.apply(6, &tick, &()).is_ok());
    assert_eq!(state.applied_index(), 6);
}

//! A state that is used as a node uses it, with a stopwatch.

use std::time::{Duration, Instant};

use ticketrail_core::command::*;
use ticketrail_core::exchange::Headers;
use ticketrail_core::*;

use crate::commands::{NAMESPACE, delete_queue, purge};

const HELD_MAX: Duration = Duration::from_millis(100);
/// The same limit as the leader's.
const ENTRY_COMMANDS_MAX: usize = 512;

/// How many messages, bindings or leases.
pub(crate) fn size() -> u64 {
    long_size().unwrap_or(12_000)
}

fn long_size() -> Option<u64> {
    let size = std::env::var("TICKETRAIL_HOLDS_SIZE").ok()?;
    Some(size.parse().unwrap())
}

/// Each number below [`size`] once, far from its neighbours.
pub(crate) fn scattered(n: u64) -> u64 {
    n * 611_953 % size()
}

/// The headers of every message.
#[derive(Default)]
pub(crate) struct SameHeaders(pub(crate) Headers);

impl MessageHeaders for SameHeaders {
    fn headers(&self, _: u32, _: u32) -> Headers {
        self.0.clone()
    }
}

pub(crate) struct Bench {
    pub(crate) state: State,
    pub(crate) headers: SameHeaders,
    shape: &'static str,
    stamps: Stamps,
    times: Vec<(&'static str, Vec<Duration>)>,
}

impl Bench {
    pub(crate) fn new(shape: &'static str) -> Self {
        let mut bench = Self {
            state: State::new(),
            headers: SameHeaders::default(),
            shape,
            stamps: Stamps::default(),
            times: Vec::new(),
        };
        let (cluster_id, hash_seed, version) = (1, 1, STATE_VERSION);
        let first = [
            Command::Bootstrap(Bootstrap {
                cluster_id,
                hash_seed,
            }),
            Command::SetVersion(SetVersion { version }),
        ];
        bench.apply("declare", first);
        bench
    }

    /// Holds the state once.
    pub(crate) fn hold<T>(&mut self, what: &'static str, work: impl FnOnce(&mut State) -> T) -> T {
        let began = Instant::now();
        let done = std::hint::black_box(work(&mut self.state));
        let took = began.elapsed();
        match self.times.iter_mut().find(|(known, _)| *known == what) {
            Some((_, times)) => times.push(took),
            None => self.times.push((what, vec![took])),
        }
        done
    }

    /// Applies commands that all come at once, in as few entries as a leader makes of them. None may be refused.
    pub(crate) fn apply(
        &mut self,
        what: &'static str,
        commands: impl IntoIterator<Item = Command>,
    ) -> Vec<Outcome> {
        let (mut outcomes, mut entry, mut effort) = (Vec::new(), Vec::new(), 0);
        for command in commands {
            let more = self
                .state
                .effort(&command, &self.headers, self.stamps.lease_now);
            let is_full =
                entry.len() == ENTRY_COMMANDS_MAX || effort + more > limits::ENTRY_EFFORT_MAX;
            if is_full && !entry.is_empty() {
                outcomes.extend(self.entry(what, std::mem::take(&mut entry)));
                effort = 0;
            }
            effort += more;
            entry.push(command);
        }
        outcomes.extend(self.entry(what, entry));
        outcomes
    }

    fn entry(&mut self, what: &'static str, commands: Vec<Command>) -> Vec<Outcome> {
        let (stamps, headers) = (self.stamps, std::mem::take(&mut self.headers));
        let (index, entry) = (
            self.state.applied_index() + 1,
            Entry {
                stamps,
                commands,
                acts: Vec::new(),
            },
        );
        let effects = self.hold(what, |state| state.apply(index, &entry, &headers).unwrap());
        self.headers = headers;
        for outcome in &effects.outcomes {
            assert!(
                !matches!(outcome, Outcome::Rejected(_)),
                "{what}: {outcome:?}"
            );
        }
        effects.outcomes
    }

    /// Repeats a command until it has done all.
    pub(crate) fn repeat(&mut self, what: &'static str, command: &Command) {
        while matches!(
            self.entry(what, vec![command.clone()])[0],
            Outcome::PartlyDeleted { .. }
                | Outcome::Purged { rest: Some(_), .. }
                | Outcome::LeasesEnded { more: true, .. }
        ) {}
    }

    /// Deletes a work queue as the broker does (`empty_queue`): its waiting messages are purged first.
    pub(crate) fn purge_and_delete(&mut self, name: &str) {
        self.repeat("delete", &purge(name));
        self.repeat("delete", &delete_queue(name));
    }

    /// Lets time pass before the next entry.
    pub(crate) fn step(&mut self, ms: u64) {
        self.stamps.wall_now.0 += ms;
        self.stamps.lease_now.0 += ms;
    }

    /// Lets time pass, and ticks until nothing is due.
    pub(crate) fn pass(&mut self, what: &'static str, ms: u64) {
        self.step(ms);
        let now = self.stamps.lease_now;
        while self.state.lease_now() < now || self.state.next_deadline() == Some(now) {
            self.entry(what, Vec::new());
        }
    }

    pub(crate) fn queue(&self, name: &str) -> QueueView<'_> {
        self.state.queue(NAMESPACE, name).unwrap()
    }

    /// How many bodies are live.
    pub(crate) fn live(&self) -> u64 {
        self.state.live_in(0, u64::MAX, usize::MAX).0.messages
    }

    /// Takes all changes, as a checkpoint does.
    pub(crate) fn checkpoint(&mut self) {
        let part = |state: &mut State| {
            let mut rows = Vec::new();
            let is_all =
                state.drain_some_changes(limits::ROWS_PER_HOLD, |key, row| rows.push((key, row)));
            (is_all, rows)
        };
        while !self.hold("checkpoint", part).0 {}
    }

    /// All that clients, scrapes, compaction and checkpoints read of a queue.
    pub(crate) fn look(&mut self, name: &str) {
        let (id, start) = (self.queue(name).id, Offset(0));
        self.hold("peek", |state| state.peek(id, None, start, 1_000));
        self.hold("peek", |state| state.dead_letters(id, start, 1_000, 1_000));
        self.hold("peek", |state| {
            state.redriven_by(JobId(1), JobPlace::default(), 1_000)
        });
        self.hold("scrape", |state| {
            (state.oldest_lease(id), state.sessions().count())
        });
        self.hold("survey", |state| state.live_bodies());
        self.hold("survey", |state| {
            state.survey(SurveyCursor::default(), 10_000, &mut |_| {})
        });
        let mut count = HolderCount::new(id);
        while !self.hold("list leases", |state| count.go_on(state)) {}
        let held: u64 = count.holders().iter().map(|holder| holder.messages).sum();
        assert_eq!(held, self.queue(name).in_flight);
        self.checkpoint();
    }

    /// Prints the times, and checks them against their bound.
    pub(crate) fn report(self) {
        println!("\n{}, {}:", self.shape, size());
        let mut too_long = Vec::new();
        for (what, times) in self.times {
            let (longest, all) = (*times.iter().max().unwrap(), times.iter().sum::<Duration>());
            let (longest_ms, all_ms, count) = (longest.as_millis(), all.as_millis(), times.len());
            println!("  {what:<28} {longest_ms:>5} ms at most, {all_ms:>5} ms in {count}");
            too_long.extend((longest > HELD_MAX).then_some(what));
        }
        assert!(long_size().is_none() || too_long.is_empty(), "{too_long:?}");
    }
}

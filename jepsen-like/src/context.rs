//! What all clients of a run share: the clock, the history, the nodes' addresses and the phase.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard};

use rustix::time::{ClockId, clock_gettime};
use ticketrail_checker::history::{Action, Micros, Operation, Outcome, SECOND};
use ticketrail_tests::cluster::NodeId;
use ticketrail_tls::Connector;

use crate::programs::Python;
use crate::shard::Shard;
use crate::testbed::Ports;
use crate::workloads::exactly_once::INPUTS;

pub(crate) struct Context {
    pub(crate) seed: u64,
    /// How many shards the cluster has.
    pub(crate) shards: usize,
    /// All runs use TLS, without which a node accepts no credentials from another host.
    pub(crate) connector: Connector,
    /// Only for workloads of other protocols.
    pub(crate) python: Option<Python>,
    /// By the machine's monotonic clock, which the programs read, too.
    pub(crate) began: Micros,
    last_number: AtomicU64,
    history: Mutex<BufWriter<File>>,
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) phase: Phase,
    /// The client address of each member. Never empty while clients run.
    pub(crate) addresses: BTreeMap<NodeId, String>,
    /// Where each member serves the other protocols.
    pub(crate) ports: BTreeMap<NodeId, Ports>,
    /// The shard of each member, and of each former one.
    pub(crate) shards: BTreeMap<NodeId, Shard>,
    /// For each shard: the highest term in which a node has named a leader, and that leader.
    pub(crate) leadership: BTreeMap<Shard, (u64, NodeId)>,
    /// When each node last confirmed a publish to each shard, by the start of that call.
    pub(crate) served: BTreeMap<(NodeId, Shard), Micros>,
    pub(crate) confirmed: usize,
    /// How many of those the workload `jobs` has published.
    pub(crate) jobs: usize,
    /// How many of them are inputs of the workload `exactly-once`.
    pub(crate) inputs: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    #[default]
    Load,
    /// Producers finish, and consumers acknowledge everything.
    Drain,
    /// Clients record their last call and stop.
    Done,
}

impl State {
    pub(crate) fn members(&self, shard: Shard) -> Vec<NodeId> {
        let all = self.addresses.keys().copied();
        all.filter(|id| self.shards[id] == shard).collect()
    }
}

impl Context {
    pub(crate) fn new(
        seed: u64,
        shards: usize,
        connector: Connector,
        python: Option<Python>,
        history: File,
    ) -> Self {
        Self {
            seed,
            shards,
            connector,
            python,
            began: monotonic_now(),
            last_number: AtomicU64::new(0),
            history: Mutex::new(BufWriter::new(history)),
            state: Mutex::default(),
        }
    }

    pub(crate) fn now(&self) -> Micros {
        monotonic_now() - self.began
    }

    /// A number that is unique in the run, and not 0.
    pub(crate) fn unique(&self) -> u64 {
        self.last_number.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("not poisoned")
    }

    pub(crate) fn record(&self, operation: &Operation) {
        let shard = Shard(operation.shard);
        match (&operation.action, operation.outcome) {
            (Action::Publish { items, .. }, Outcome::Ok) => {
                let mut state = self.state();
                state.confirmed += items.iter().filter(|item| !item.refused).count();
                let inputs = items.iter().filter(|item| item.queue.starts_with(INPUTS));
                state.inputs += inputs.count();
                let served = state.served.entry((operation.node, shard)).or_default();
                *served = operation.start.max(*served);
            }
            (
                &Action::Status {
                    term,
                    leader: leader @ 1..,
                    ..
                },
                _,
            ) => {
                let mut state = self.state();
                let known = state.leadership.entry(shard).or_default();
                *known = (term, leader).max(*known);
            }
            _ => {}
        }
        let line = operation.to_json();
        let mut history = self.history.lock().expect("not poisoned");
        writeln!(history, "{line}").expect("the disk has space for the history");
    }

    /// Records a step of the tester that ends now.
    pub(crate) fn record_step(
        &self,
        node: NodeId,
        start: Micros,
        action: Action,
        error: Option<String>,
    ) {
        self.record(&Operation {
            line: 0,
            client: 0,
            node,
            shard: 0,
            start,
            end: self.now(),
            outcome: error.as_ref().map_or(Outcome::Ok, |_| Outcome::Fail),
            error: error.unwrap_or_default(),
            action,
        });
    }

    pub(crate) fn flush(&self) -> io::Result<()> {
        self.history.lock().expect("not poisoned").flush()
    }
}

fn monotonic_now() -> Micros {
    let time = clock_gettime(ClockId::Monotonic);
    time.tv_sec as Micros * SECOND + time.tv_nsec as Micros / 1_000
}

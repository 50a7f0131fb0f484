//! One simulation: form a cluster, let clients work while things go wrong, heal, and see that all is
//! there and everything works again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ticketrail_broker::Valid;
use ticketrail_core::command::JobChange;
use ticketrail_core::version::{RELEASE_0_1_0, RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0};
use ticketrail_core::{
    DeadLetter, JobId, JobState, MessageId, NodeId, Offset, Peeked, QueueId, QueueSettings,
    QueueView, RetryBackoff, STATE_VERSION, State,
};
use ticketrail_raft::PeerAddress;
use tokio::task::JoinHandle;

use super::clients::{
    COPIES, Client, DEAD, Told, WORK, archive, connections, neighbour, orders, plain_settings,
    redis, reports, streams, topic, transfers,
};
use super::counts::Counts;
use super::dice::Dice;
use super::faults::Fault;
use super::history::History;
use super::members::address;
use super::network::{Network, Reachable};
use super::node::{End, SimNode, count_compactions};
use super::planted::Planted;
use super::world::World;
use crate::names;

/// The cluster's id.
pub(crate) const CLUSTER: u128 = 0x51;

/// Longest virtual time for what must work once nothing is wrong any more.
const RECOVERY: Duration = Duration::from_secs(5);
/// Longest virtual time for all to be equally far: who lost the answer that a snapshot is open waits
/// long for it.
const AGREEMENT: Duration = Duration::from_secs(40);
/// Longest virtual time to empty the queues, leases of clients that are gone included.
const DRAIN: Duration = Duration::from_secs(60);

/// Namespaces that have invariants of their own, and keep their messages.
const APART: [&str; 7] = [
    streams::NAMESPACE,
    orders::NAMESPACE,
    connections::NAMESPACE,
    reports::NAMESPACE,
    topic::NAMESPACE,
    transfers::NAMESPACE,
    redis::NAMESPACE,
];

/// What is simulated.
#[derive(Clone, Debug)]
pub struct Options {
    /// Decides everything else.
    pub seed: u64,
    /// How many replicas at first.
    pub nodes: u64,
    /// How many clients in the default namespace. One more works in a second one, some on a stream in a third one, some
    /// with keys and transactions in a fourth one, some with bound sessions in a fifth one, and some with results and schedules in a sixth one.
    /// With an odd seed, some work on a stream with partitions in a seventh one. With one seed in four, some run Kafka's transactions
    /// and overwrite a compacted stream in an eighth one.
    pub clients: u64,
    /// Whether some more use lists and a stream as Redis's clients do. They make another run of a seed.
    pub has_redis: bool,
    /// Whether an operator enables an archive. Such a cluster begins with the newest version.
    pub has_archive: bool,
    /// How long things go wrong, in virtual time.
    pub trouble: Duration,
    /// Whether the trace is kept: it grows by megabytes a minute.
    pub traced: bool,
    /// The only kinds of faults; empty: the seed draws some of all.
    pub only: &'static [Fault],
    /// A bug that must be caught.
    pub planted: Option<Planted>,
    /// The round trip between two nodes, without the delays of the weather.
    pub round_trip: Duration,
}

impl Options {
    /// Three nodes and seven clients, trouble for four virtual seconds.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            nodes: 3,
            clients: 7,
            has_redis: false,
            has_archive: false,
            trouble: Duration::from_secs(4),
            traced: true,
            only: &[],
            planted: None,
            round_trip: Duration::ZERO,
        }
    }

    /// Whether nodes wait to be verified after a power cut. Elsewhere they run with `trust_disk`: there disks are lost for good, and
    /// elections among a bare majority are what is to be tried.
    pub(crate) fn doubts_disks(&self) -> bool {
        self.only.contains(&Fault::DisksGoBack)
    }

    /// The version of the state machine that the cluster begins with. From that of a release its nodes are upgraded one by one.
    pub(crate) fn first_version(&self) -> u32 {
        match self.seed % 8 {
            _ if self.has_archive => STATE_VERSION,
            0 | 4 => RELEASE_0_1_0,
            2 | 6 => RELEASE_0_2_0,
            3 | 7 => RELEASE_0_3_0,
            5 => RELEASE_0_4_0,
            _ => STATE_VERSION,
        }
    }
}

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Every event, in order.
    pub trace: String,
    /// What must never be, and was.
    pub violations: Vec<String>,
    /// How often things happened.
    pub counts: Counts,
}

/// Runs a simulation.
#[must_use]
pub fn run(options: Options) -> Report {
    let (trace, violations, counts) = on_virtual_time(simulate(options)).finish();
    Report {
        trace,
        violations,
        counts,
    }
}

/// Runs on this thread, with a clock that stands still until everybody waits.
pub(crate) fn on_virtual_time<T>(simulation: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime on this thread needs nothing of the system");
    runtime.block_on(simulation)
}

async fn simulate(options: Options) -> Arc<History> {
    let mut world = World::new(options.clone());
    let (network, history) = (world.network.clone(), world.history.clone());
    world.restart_the_dead().await;
    let stop = Arc::new(AtomicBool::new(false));
    let mut operator = world.client(u64::MAX, &stop);
    if world.form(&mut operator).await.is_none() {
        history.violation("no cluster was formed".to_owned());
        return history;
    }

    let client = |id| tokio::spawn(world.client(id, &stop).run());
    let clients: Vec<_> = (0..options.clients).map(client).collect();
    let neighbour = tokio::spawn(neighbour::run(world.client(options.clients, &stop)));
    let mut ids = options.clients + 1..;
    let mut next_client = || world.client(ids.next().expect("there is no last one"), &stop);
    let mut apart = Vec::new();
    // The search for a planted bug takes many seeds, and only those of the archive need any of these clients.
    if options.planted.is_none() || options.has_archive {
        let violation = "the groups of the stream do not catch up";
        apart.push((tokio::spawn(streams::run(&mut next_client)), violation));
    }
    // A run that looks at the archive spends its time on streams.
    let has_work_queues =
        options.planted.is_none() && (!options.has_archive || options.only.is_empty());
    if has_work_queues {
        let violation = "not all orders get their invoice";
        apart.push((tokio::spawn(orders::run(&mut next_client)), violation));
        let violation = "the connections do not end";
        apart.push((tokio::spawn(connections::run(&mut next_client)), violation));
    }
    // Runs that look at a few kinds of faults do without these, unless they have snapshots or an archive.
    let has_snapshots = options.only.is_empty() || options.only.contains(&Fault::SnapshotKills);
    if has_snapshots && has_work_queues {
        let violation = "not all reports end, or a schedule does not catch up";
        apart.push((tokio::spawn(reports::run(&mut next_client)), violation));
    }
    if (has_snapshots || options.has_archive) && options.planted.is_none() {
        // Half of the seeds save the time. The odd ones begin with a version that has streams.
        if !options.seed.is_multiple_of(2) {
            let violation = "the groups of the topic do not become stable, or do not catch up";
            apart.push((tokio::spawn(topic::run(&mut next_client)), violation));
        }
        // These seeds begin with the newest version, or with the one before it.
        if options.seed % 4 == 1 {
            let violation = "Kafka's transactions do not end, or their readers do not catch up";
            apart.push((tokio::spawn(transfers::run(&mut next_client)), violation));
        }
    }
    if options.has_redis {
        let violation = "Redis's lists do not empty, or its group does not catch up";
        apart.push((tokio::spawn(redis::run(&mut next_client)), violation));
    }
    if options.has_archive {
        let violation = "no restore point comes, or the archive is not turned off";
        let operator = archive::run(next_client(), options.seed % 5 < 2);
        apart.push((tokio::spawn(operator), violation));
    }
    world.suffer(options.trouble).await;
    stop.store(true, Ordering::Relaxed);
    if !history.is_violated() {
        world.heal().await;
        for client in clients {
            if let Err(error) = client.await {
                history.violation(format!("a client panicked: {error}"));
            }
        }
        world.check_recovery(&mut operator, neighbour, apart).await;
    }
    let (carried, virtual_ms) = (network.carried(), history.now_ms());
    history.count(|counts| {
        counts.carried = carried;
        counts.virtual_ms = virtual_ms;
    });
    history
}

impl World {
    /// Its nodes do not run yet.
    pub(crate) fn new(options: Options) -> Self {
        let history = History::new(options.traced);
        let network = Network::new(Dice::new(options.seed, 1), &options, history.clone());
        let node = |id| {
            let dice = Dice::new(options.seed, 100 + id);
            (id, SimNode::new(id, dice, &options))
        };
        Self {
            nodes: (1..=options.nodes).map(node).collect(),
            network,
            history,
            dice: Dice::new(options.seed, 2),
            options,
            ongoing: Vec::new(),
            operation: None,
        }
    }

    pub(crate) fn client(&self, id: u64, stop: &Arc<AtomicBool>) -> Client {
        let dice = Dice::new(self.options.seed, 200_u64.wrapping_add(id));
        let (network, history) = (self.network.clone(), self.history.clone());
        let stale = self.options.planted == Some(Planted::StaleReads);
        Client::new(id, network, history, dice, stop.clone(), stale)
    }

    pub(crate) async fn form(&mut self, operator: &mut Client) -> Option<()> {
        let members: BTreeMap<NodeId, PeerAddress> = self
            .ids()
            .into_iter()
            .map(|id| (NodeId(id), address(id)))
            .collect();
        let first = self.network.running().into_iter().next()?;
        first.broker.replica().bootstrap(members).await.ok()?;
        let dead = QueueSettings {
            lease_ms: 3_000,
            ..plain_settings()
        };
        insist(operator, DEAD, &dead).await?;
        let backoff = RetryBackoff {
            base_ms: 100,
            factor_percent: 300,
            max_ms: 2_000,
            jitter_percent: 25,
            first_at_once: false,
        };
        let work = QueueSettings {
            max_deliveries: Some(3),
            retry_backoff: Some(backoff),
            dead_letter: Some(DeadLetter::queue(DEAD)),
            ..dead.clone()
        };
        insist(operator, WORK, &work).await?;
        for queue in COPIES {
            insist(operator, queue, &dead).await?;
        }
        Some(())
    }

    /// Liveness and agreement, once nothing is wrong any more. Each task in `apart` comes with the violation if it does not end.
    async fn check_recovery(
        &mut self,
        operator: &mut Client,
        neighbour: JoinHandle<()>,
        apart: Vec<(JoinHandle<()>, &str)>,
    ) {
        for write in 0..10 {
            let name = format!("after-{write}");
            let written = insist(operator, &name, &plain_settings()).await;
            if written.is_none() {
                self.history
                    .violation(format!("write {write} after the heal did not come through"));
                return;
            }
        }
        if self.upgrade_the_rest().await.is_none() {
            return;
        }
        if !self.is_upgraded().await {
            let told = "all nodes know a newer version of the state machine, and it is not raised";
            self.history.violation(told.to_owned());
        }
        let ended = tokio::time::timeout(DRAIN, neighbour).await;
        if !matches!(ended, Ok(Ok(()))) {
            let told = format!("work in the second namespace does not come to its end: {ended:?}");
            self.history.violation(told);
        }
        let has_stream = !apart.is_empty();
        for (clients, violation) in apart {
            let ended = tokio::time::timeout(DRAIN, clients).await;
            if !matches!(ended, Ok(Ok(()))) {
                self.history.violation(format!("{violation}: {ended:?}"));
            }
        }
        if self.history.is_violated() {
            return;
        }
        let Some(nodes) = self.agreed().await else {
            return;
        };
        self.history.check_present(&present(&nodes[0]));
        for node in &nodes {
            check_bodies(&self.history, node);
            if has_stream {
                let check = |state: &State| self.history.stream(|stream| stream.check_kept(state));
                self.history.must(node.broker.replica().with_state(check));
            }
        }
        self.drain(operator).await;
        self.jobs_end(operator).await;
        self.all_get_well().await;
        for node in self.network.running() {
            let status = node.broker.replica().status();
            if node.life.panicked() {
                self.history.violation(format!("n{} panicked", node.id));
            }
            count_compactions(&node, &self.history);
            let purged = status.purged_index.is_some();
            self.history
                .count(|counts| counts.purged += u64::from(purged));
            self.history.note(format_args!(
                "n{} ends at entry {:?} with digest {:016x}",
                node.id, status.applied_index, status.digest
            ));
        }
    }

    /// Restarts the nodes that still have an older program with the new one. None where all do not get equally far before and after
    /// each: a restart must not hide that a node is stuck.
    async fn upgrade_the_rest(&mut self) -> Option<()> {
        for id in self.ids() {
            if self.node(id).knows < STATE_VERSION {
                self.agreed().await?;
                self.end_process(id, End::Killed);
                self.node(id).knows = STATE_VERSION;
                self.restart_the_dead().await;
                self.agreed().await?;
            }
        }
        Some(())
    }

    /// Whether the state machine gets the newest version, which all nodes know.
    async fn is_upgraded(&self) -> bool {
        let running = self.network.running();
        let version = |node: &Reachable| node.broker.replica().with_state(State::version);
        let raised = async {
            while running.iter().any(|node| version(node) < STATE_VERSION) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        // There may be an election first, and an attempt that was lost with the last leader.
        tokio::time::timeout(3 * RECOVERY, raised).await.is_ok()
    }

    async fn drain(&mut self, operator: &mut Client) {
        let drained = async {
            while !operator.set_paused(false).await {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            for queue in [WORK, COPIES[0], COPIES[1]] {
                while self.history.has_routing() && !operator.lift_limits(queue).await {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            }
            loop {
                for queue in self.filled() {
                    operator.empty(&queue).await;
                }
                if self.network.running().iter().any(has_parked) {
                    operator.redrive().await;
                }
                if self.network.running().iter().any(is_ahead) {
                    for queue in self.filled() {
                        operator.purge_queue(&queue, true).await;
                    }
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
                let running = self.network.running();
                if running.iter().all(|node| present(node).is_empty()) {
                    return;
                }
            }
        };
        if tokio::time::timeout(DRAIN, drained).await.is_err() {
            self.history.violation("the queues do not empty".to_owned());
        }
    }

    /// Work on dead letters comes to its end, whoever led when it began.
    async fn jobs_end(&mut self, operator: &mut Client) {
        let ended = async {
            loop {
                let running = self.network.running();
                let jobs = running.first().map(unfinished).unwrap_or_default();
                for (job, state) in &jobs {
                    if *state == JobState::Paused {
                        operator.change_job(*job, JobChange::Resume).await;
                    }
                }
                if !running.is_empty() && jobs.is_empty() {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        if tokio::time::timeout(DRAIN, ended).await.is_err() {
            self.history
                .violation("work on dead letters does not end".to_owned());
        }
    }

    /// Names of the queues that are to be emptied and hold messages, as far as a node knows.
    fn filled(&self) -> Vec<String> {
        let names = |state: &State| -> Vec<String> {
            let has_any = |queue: &QueueView<'_>| {
                queue.ready + queue.delayed + queue.in_flight + queue.parked > 0
            };
            let queues = state.queues_in_order(None).filter(has_any);
            let queues = queues.filter(|queue| !APART.contains(&queue.namespace));
            queues.map(|queue| queue.name.to_owned()).collect()
        };
        let running = self.network.running();
        let first = running.first();
        first.map_or_else(Vec::new, |node| node.broker.replica().with_state(names))
    }

    /// The nodes, once all have applied the same. It is a violation where they do not.
    async fn agreed(&self) -> Option<Vec<Reachable>> {
        let agreed = async {
            loop {
                let running = self.network.running();
                let applied = |node: &Reachable| {
                    node.broker
                        .replica()
                        .with_state(|state| state.applied_index())
                };
                let last = running.iter().map(applied).max();
                let same = running.iter().all(|node| Some(applied(node)) == last);
                if same && running.len() == self.ids().len() {
                    return running;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let agreed = tokio::time::timeout(AGREEMENT, agreed).await.ok();
        if agreed.is_none() {
            self.history
                .violation("the replicas did not reach the same entry".to_owned());
        }
        agreed
    }
}

/// Declares a queue until it came through.
async fn insist(client: &mut Client, queue: &str, settings: &QueueSettings) -> Option<()> {
    let declared = async {
        loop {
            let (name, settings) = (queue.to_owned(), settings.clone());
            let told = client
                .call(|broker, deadline| async move {
                    broker
                        .create_queue(
                            names::name("", &name),
                            broker.valid(settings),
                            Valid::no_labels(),
                            deadline,
                        )
                        .await
                })
                .await;
            if let Told::Done(_) = told {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(RECOVERY, declared).await.ok()
}

/// A node has the bytes of all that its queues hold, and of their results.
pub(crate) fn check_bodies(history: &History, node: &Reachable) {
    for (_, message) in peeked(node, |_| true) {
        history.check_body(node, message.message_id, message.body);
    }
    history.check_results(node);
}

/// Whether a node's disk lacks an entry with live messages.
pub(crate) fn lacks_entries(node: &Reachable) -> bool {
    let replica = node.broker.replica();
    let is_gone = |(_, it): &(_, Peeked)| replica.body(it.body.position.index).is_err();
    replica.archiver().is_offloaded() && peeked(node, |_| true).iter().any(is_gone)
}

fn has_parked(node: &Reachable) -> bool {
    let dead = |state: &State| Some(state.queue("default", DEAD)?.parked);
    node.broker.replica().with_state(dead) > Some(0)
}

/// Whether replicated time is ahead of the clocks: it went with a majority that was wrong, stands still until they are there, and so
/// does what waits for its time.
fn is_ahead(node: &Reachable) -> bool {
    let replicated = node.broker.replica().with_state(State::wall_now);
    replicated.0 > node.wall.now_ms() + 1_000
}

/// Jobs that have not ended.
fn unfinished(node: &Reachable) -> Vec<(JobId, JobState)> {
    node.broker.replica().with_state(|state| {
        let jobs = state.jobs().filter(|(_, job)| !job.has_ended());
        jobs.map(|(id, job)| (id, job.state)).collect()
    })
}

/// The messages in some queues, in any state.
fn peeked(node: &Reachable, wanted: fn(&QueueView<'_>) -> bool) -> Vec<(QueueId, Peeked)> {
    node.broker.replica().with_state(|state| {
        let of = |id| {
            let messages = state.peek(id, None, Offset(0), usize::MAX).into_iter();
            messages.map(move |message| (id, message))
        };
        let queues = state.queues_in_order(None).filter(wanted);
        queues.flat_map(|queue| of(queue.id)).collect()
    })
}

/// What is still to be worked on. Not in the namespaces that are apart.
fn present(node: &Reachable) -> BTreeSet<(MessageId, QueueId)> {
    let messages = peeked(node, |queue| !APART.contains(&queue.namespace)).into_iter();
    messages
        .map(|(queue, message)| (message.message_id, queue))
        .collect()
}

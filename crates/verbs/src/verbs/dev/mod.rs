//! `ticketrail dev`: a whole cluster of real node processes on this machine, to try things out and to
//! break them.

mod archive;
mod banner;
mod console;
mod demo;
mod gateway_ports;
mod keys;
mod node;
mod plan;
mod shards;
mod start_topology;
mod status_probe;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use ticketrail_client::Error;
use ticketrail_client::proto::GetClusterResponse;
use ticketrail_console::NodeOrder;
use tokio::sync::mpsc;

use crate::args::Dev;
use crate::failure::{Failure, Result};
use crate::process::signals;
use crate::server::Server;
use keys::Key;
use node::{Exit, Process};
use plan::Plan;
use start_topology::StartTopology;
use status_probe::StatusProbe;

/// How long the nodes may take to elect a leader after the start.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long to wait for the newest state version, which is not activated while a disk is low on space.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the cluster is asked who leads.
const WATCH_EVERY: Duration = Duration::from_millis(500);
/// How long nodes may take to stop before they are killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) async fn run(args: Dev, server: Server) -> Result {
    let topology = args
        .topology
        .as_deref()
        .map(StartTopology::read)
        .transpose()?;
    (server.create_data_folder)(&args.data_dir)
        .map_err(|error| Failure::local(args.data_dir.display(), error))?;
    let plan = Plan::make(&args, server.new_token, server.new_signing_key)?;
    let probe = StatusProbe::new(&plan)?;
    let (exits, exited) = mpsc::channel(16);
    let mut cluster = Cluster {
        plan,
        probe,
        has_archive: args.archive,
        exits,
        exited,
        running: BTreeMap::new(),
        orders: mpsc::channel(4),
        failed_at_start: 0,
        removed: BTreeSet::new(),
        leader: 0,
        term: 0,
    };
    let result = cluster.live(args.demo, topology).await;
    cluster.stop().await;
    result
}

struct Cluster {
    plan: Plan,
    probe: StatusProbe,
    has_archive: bool,
    exits: mpsc::Sender<Exit>,
    exited: mpsc::Receiver<Exit>,
    running: BTreeMap<u64, Process>,
    /// Requests from the console to kill or start nodes.
    orders: (mpsc::Sender<NodeOrder>, mpsc::Receiver<NodeOrder>),
    failed_at_start: u64,
    /// The nodes of shards that were removed.
    removed: BTreeSet<u64>,
    /// The id of the leader that was last reported, or 0 if that node is down. `term` is its term.
    leader: u64,
    term: u64,
}

impl Cluster {
    async fn live(&mut self, demo: bool, topology: Option<StartTopology>) -> Result {
        let mut stop = std::pin::pin!(signals::to_stop());
        self.start_shard_of(1)?;
        tokio::select! {
            ready = self.until_ready(topology) => ready?,
            () = &mut stop => return Ok(()),
        }
        let demo = demo.then(|| demo::start(self.plan.admin_options(), self.plan.endpoints()));
        let mut keys = keys::read();
        let mut watch = tokio::time::interval(WATCH_EVERY);
        loop {
            tokio::select! {
                Some(exit) = self.exited.recv() => self.exited(&exit).await?,
                Some(key) = keys.recv() => match key {
                    Key::Quit => break,
                    key => self.press(key).await?,
                },
                Some(order) = self.orders.1.recv() => self.carry_out(order).await?,
                _ = watch.tick() => self.watch().await?,
                () = &mut stop => break,
            }
        }
        if let Some(demo) = demo {
            demo.abort();
        }
        say("stopping")?;
        Ok(())
    }

    fn start_shard_of(&mut self, node: u64) -> Result {
        for id in self.plan.ids_beside(node) {
            if let Err(why) = self.start(id) {
                self.go_on_without(id, why)?;
            }
        }
        Ok(())
    }

    /// Starts a node: its pid, or why it does not run.
    fn start(&mut self, id: u64) -> Result<u32, String> {
        let process = node::start(&self.plan, id, self.exits.clone()).map_err(|failure| {
            let why = failure.lines().join("\n");
            format!(
                "node {id} did not start: {}",
                why.trim_start_matches("error: ")
            )
        })?;
        let pid = process.pid;
        self.running.insert(id, process);
        Ok(pid)
    }

    /// Handles a node's failure during the initial start. Startup continues as long as `main` has a majority.
    fn go_on_without(&mut self, id: u64, why: String) -> Result {
        self.running.remove(&id);
        self.failed_at_start += u64::from(self.plan.shard_of(id).is_none());
        if 2 * self.failed_at_start >= *self.plan.ids_beside(1).end() {
            return Err(Failure::Local(why));
        }
        Ok(say(&format!("{why}\nthe others go on; {}", again(id)))?)
    }

    /// Restarts a node and prints the result. A failed start is returned as the inner error, and does not stop the other nodes.
    fn restart(&mut self, id: u64) -> Result<Result<(), String>> {
        if let Some(why) = self.why_gone(id) {
            say(&format!("node {id} cannot start: {why}"))?;
            return Ok(Err(why));
        }
        let started = self.start(id);
        say(&match &started {
            Ok(pid) => format!("node {id} started, with pid {pid}"),
            Err(why) => format!("{why}; {}", again(id)),
        })?;
        for warning in self
            .running
            .get(&id)
            .into_iter()
            .flat_map(|node| node.warnings(id))
        {
            say(&warning)?;
        }
        Ok(started.map(drop))
    }

    /// Waits until every node knows the leader and the newest state version is active: a queue that is created
    /// earlier gets the defaults of an older release.
    async fn until_ready(&mut self, topology: Option<StartTopology>) -> Result {
        let started = Instant::now();
        loop {
            if let Ok(exit) = self.exited.try_recv() {
                let why = format!(
                    "node {} {} at its start; the end of {}:\n{}",
                    exit.id,
                    exit.how,
                    self.plan.log_file(exit.id).display(),
                    self.plan.log_tail(exit.id)
                );
                self.go_on_without(exit.id, why)?;
            }
            let seen = self.ask_all().await;
            let is_late = started.elapsed() >= VERSION_TIMEOUT;
            if let Some(seen) = seen.filter(|seen| is_late || has_newest_version(seen)) {
                (self.leader, self.term) = (seen.leader_node_id, seen.term);
                self.start_shards().await?;
                // Scripts wait for the banner, so their queues exist by then.
                if let Some(topology) = topology {
                    say(&topology.apply(&self.plan).await?)?;
                }
                if self.has_archive {
                    say(&archive::enable(&self.plan).await?)?;
                }
                let console = console::start(&self.plan, self.orders.0.clone()).await;
                let table = self.table(&seen).await;
                let banner = banner::text(&self.plan, table, &self.running, &console);
                return Ok(say(&banner)?);
            }
            if started.elapsed() >= START_TIMEOUT {
                return Err(Failure::Local(format!(
                    "no leader was elected within {} s: see the logs in {}",
                    START_TIMEOUT.as_secs(),
                    self.plan.data_dir().display()
                )));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// The last node's answer, once all running nodes agree on the leader.
    async fn ask_all(&self) -> Option<GetClusterResponse> {
        let mut seen: Option<GetClusterResponse> = None;
        for (id, _) in self.running.range(self.plan.ids_beside(1)) {
            let answer = self
                .probe
                .of_node(&self.plan, *id, status_probe::TIMEOUT)
                .await
                .ok()?;
            let agrees = seen
                .as_ref()
                .is_none_or(|one| one.leader_node_id == answer.leader_node_id);
            if answer.leader_node_id == 0 || !agrees {
                return None;
            }
            seen = Some(answer);
        }
        seen
    }

    async fn ask_any(&self) -> Result<GetClusterResponse, Error> {
        let running = self.running.keys().next().copied();
        self.probe.of_any(&self.plan, running.unwrap_or(1)).await
    }

    async fn exited(&mut self, exit: &Exit) -> Result {
        self.running.remove(&exit.id);
        let id = exit.id;
        if exit.failed {
            self.note_removal(id).await;
        }
        if let Some(why) = self.why_gone(id) {
            return Ok(say(&format!("node {id} ended: {why}"))?);
        }
        say(&format!("node {id} {}; {}", exit.how, again(id)))?;
        if exit.failed {
            say(self.plan.log_tail(id).lines().last().unwrap_or_default())?;
        }
        if self.leader == id {
            self.leader = 0;
        }
        Ok(())
    }

    async fn press(&mut self, key: Key) -> Result {
        match key {
            Key::Restart(id) if !self.plan.has(id) => say(&format!("there is no node {id}"))?,
            Key::Kill(id) if !self.plan.has(id) => say(&format!("there is no node {id}"))?,
            Key::Restart(id) => match self.running.get(&id) {
                Some(process) => say(&format!("node {id} runs, with pid {}", process.pid))?,
                None => drop(self.restart(id)?),
            },
            Key::Kill(id) => match self.running.get(&id) {
                Some(process) => process.kill().await,
                None => say(&format!("node {id} does not run"))?,
            },
            Key::Status => self.status().await?,
            Key::Quit => {}
            Key::Unknown(text) => say(&format!("`{text}`? {}", banner::KEYS))?,
        }
        Ok(())
    }

    /// Kills or starts a node at the console's request.
    async fn carry_out(&mut self, order: NodeOrder) -> Result {
        let id = order.node_id;
        let done = match (self.running.contains_key(&id), order.start) {
            _ if !self.plan.has(id) => Err(format!("there is no node {id} here")),
            (true, true) => Err(format!("node {id} runs")),
            (false, false) => Err(format!("node {id} does not run")),
            (false, true) => self.restart(id)?,
            (true, false) => self.press(Key::Kill(id)).await.map(Ok)?,
        };
        // Ignore a failed send: the console page that made the request may have been closed.
        let _ = order.done.send(done);
        Ok(())
    }

    async fn status(&self) -> Result {
        match self.ask_any().await {
            Ok(seen) => say(&self.table(&seen).await)?,
            Err(error) => say(&format!("nobody answers: {error}"))?,
        }
        Ok(())
    }

    /// Reports a change of leader.
    async fn watch(&mut self) -> Result {
        if self.running.is_empty() {
            return Ok(());
        }
        let Ok(seen) = self.ask_any().await else {
            return Ok(());
        };
        let leader = seen.leader_node_id;
        // A node that was away may still name the leader of an older term.
        let is_news = leader != 0 && leader != self.leader && seen.term >= self.term;
        if is_news && self.running.contains_key(&leader) {
            (self.leader, self.term) = (leader, seen.term);
            say(&format!("node {leader} leads, in term {}", seen.term))?;
        }
        Ok(())
    }

    async fn stop(&mut self) {
        for process in self.running.values() {
            process.terminate().await;
        }
        let in_time = tokio::time::timeout(STOP_TIMEOUT, self.all_exited()).await;
        if in_time.is_err() {
            for process in self.running.values() {
                process.kill().await;
            }
            self.all_exited().await;
        }
    }

    async fn all_exited(&mut self) {
        while !self.running.is_empty()
            && let Some(exit) = self.exited.recv().await
        {
            self.running.remove(&exit.id);
        }
    }
}

fn again(id: u64) -> String {
    format!("start it again: r {id} and Enter")
}

/// Whether the active state machine version is the newest that any node supports.
fn has_newest_version(seen: &GetClusterResponse) -> bool {
    let known = seen.nodes.iter().map(|node| node.state_machine_version_max);
    known.max() <= Some(seen.state_machine_version)
}

/// Prints a status line. The cluster keeps running if nobody reads it.
fn say(text: &str) -> std::io::Result<()> {
    use std::io::Write;
    let mut stdout = std::io::stdout().lock();
    match writeln!(stdout, "{text}").and_then(|()| stdout.flush()) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

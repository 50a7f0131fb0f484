//! One run: start the cluster and the clients, alternate between faults and recovery, and drain the queues.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ticketrail_checker::history::{Action, Micros, SECOND};
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::cluster::{millis, secs};
use ticketrail_tests::pages::root;
use ticketrail_tls::{Connector, Pem, Trust};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::nemesis::{Nemesis, on_each_shard, rounds};
use crate::plan::{Plan, name};
use crate::programs::Python;
use crate::shard::Shard;
use crate::summary::HISTORY;
use crate::testbed::{Exit, Isolation, Testbed, namespaces};
use crate::workloads::Load;

/// How long a recovery may take. It includes joining nodes, and the 30 s for which rebooted nodes wait for a lost one.
const RECOVERY_TIMEOUT: Micros = 90 * SECOND;
/// The last workloads are set up under the load of all others, and before an upgrade on unoptimised nodes.
const SET_UP_TIMEOUT: Duration = Duration::from_secs(600);
/// How much longer than planned a run may take to publish its jobs and its inputs.
const EXTRA_TIME: Micros = 20 * 60 * SECOND;

struct Run<'a> {
    plan: &'a Plan,
    context: Arc<Context>,
    testbed: Testbed,
}

/// Writes the history and the nodes' logs into a folder. Call it before any thread is started.
///
/// # Errors
/// When the tester itself fails. A broken promise is in the history instead.
pub fn run(plan: &Plan, folder: &Path) -> Result<()> {
    // Cargo may need the network, which the namespaces lack.
    let program = plan.program().path();
    ensure!(
        program.is_file(),
        "there is no binary at {}: correct TICKETRAIL_BIN",
        program.display()
    );
    if plan.nemeses.contains(&Nemesis::Upgrade) {
        let built = Command::new(root().join("tests/released.sh"))
            .stdout(Stdio::null())
            .status()?;
        ensure!(
            built.success(),
            "cannot build the last release: run without the nemesis `upgrade`"
        );
    }
    let has_programs = !plan.workloads.iter().all(|workload| workload.is_grpc());
    let python = has_programs
        .then(|| Python::install(plan.kafka_client, folder))
        .transpose()?;
    if plan.isolation == Isolation::Namespaces {
        namespaces::enter().context("cannot isolate the nodes: install iproute2, nftables and e2fsprogs, or use --unprivileged")?;
    }
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let ca = TestCa::create();
        let connector = Connector::new(Trust::read(&Pem::text("the CA", &ca.pem))?, None)?;
        fs::write(folder.join("ca.pem"), &ca.pem)?;
        let testbed = plan.start_testbed(ca).await?;
        let context = Arc::new(Context::new(
            plan.seed,
            plan.shards,
            connector,
            python,
            File::create(folder.join(HISTORY))?,
        ));
        let mut run = Run {
            plan,
            context,
            testbed,
        };
        let stopped = || {
            anyhow!(
                "interrupted: the nodes are removed, and `check {}` judges the history so far",
                folder.display()
            )
        };
        let result = tokio::select! {
            result = run.all_phases() => result,
            _ = interrupt.recv() => Err(stopped()),
            _ = terminate.recv() => Err(stopped()),
        };
        run.context.flush()?;
        result.and(run.testbed.save_logs(folder).await)
    })
}

impl Run<'_> {
    async fn all_phases(&mut self) -> Result<()> {
        let nemeses = self.plan.nemeses.iter().map(name).collect();
        let plan = Action::Plan {
            command: self.plan.command(),
            cluster: self.plan.cluster(),
            nemeses,
        };
        self.context.record_step(0, 0, plan, None);
        self.observe().await?;
        let load = timeout(SET_UP_TIMEOUT, Load::start(&self.context, self.plan)).await;
        let mut load = load.context("the workloads cannot create their queues")?;
        if self.recover().await? && self.all_rounds().await? {
            // The load on a healthy cluster is the baseline of the report, and gives a short run enough to check.
            sleep(secs(5)).await;
            eprintln!("draining the queues");
            load.drain().await?;
        }
        load.stop().await?;
        self.observe().await.map(drop)
    }

    /// Returns whether the cluster recovered from all of them.
    async fn all_rounds(&mut self) -> Result<bool> {
        let end = self.context.now() + (self.plan.minutes * 60e6) as Micros;
        let mut rng = StdRng::seed_from_u64(self.plan.seed);
        let mut unused = on_each_shard(&self.plan.nemeses, self.plan.shards);
        let upgrade = (Nemesis::Upgrade, Shard::MAIN);
        let mut upcoming = Vec::from_iter(unused.contains(&upgrade).then(|| vec![upgrade]));
        eprintln!(
            "RECOVERY is the time from the end of the faults until every node serves again. A majority may have served throughout."
        );
        eprintln!(
            "{:>6}  {:>9}  {:>8}  FAULTS",
            "ENDED", "CONFIRMED", "RECOVERY"
        );
        while self.context.now() < end || !unused.is_empty() || self.shortfall().is_some() {
            if let Some((what, count)) = self.shortfall() {
                ensure!(
                    self.context.now() < end + EXTRA_TIME,
                    "only {count} {what} were confirmed in the extra time: raise --minutes, or lower --{what}"
                );
            }
            if upcoming.is_empty() {
                upcoming = rounds(&self.plan.nemeses, self.plan.shards, &mut rng);
            }
            let round = upcoming.pop().unwrap_or_default();
            unused.retain(|nemesis| !round.contains(nemesis));
            // What a round draws depends on the cluster, and must not change the later rounds.
            if !self.round(&round, &mut StdRng::from_rng(&mut rng)).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The flag whose number has not been reached, and how many are confirmed.
    fn shortfall(&self) -> Option<(&'static str, usize)> {
        let state = self.context.state();
        let jobs = (state.jobs < self.plan.jobs).then_some(("jobs", state.jobs));
        jobs.or((state.inputs < self.plan.inputs).then_some(("inputs", state.inputs)))
    }

    async fn round(&mut self, nemeses: &[(Nemesis, Shard)], rng: &mut StdRng) -> Result<bool> {
        // One round in ten outlasts the grace period of sessions, and the log that is kept for a lagging node.
        let duration_ms = if rng.random_bool(0.1) {
            10_000
        } else {
            rng.random_range(1_500..5_000)
        };
        sleep(secs(1)).await;
        let (mut faults, mut texts) = (Vec::new(), Vec::new());
        for &(ref nemesis, shard) in nemeses {
            sleep(millis(rng.random_range(0..1_000))).await;
            let mut victims = nemesis.victims(shard, &self.context.state(), rng);
            let (start, name) = (self.context.now(), name(nemesis));
            let injected =
                nemesis.inject(&mut self.testbed, &mut victims, self.plan.program(), rng);
            injected
                .await
                .with_context(|| format!("cannot inject `{name}`"))?;
            self.observe().await?;
            let target = match self.plan.shards {
                1 => victims.role.to_owned(),
                _ => format!("{} of {}", victims.role, shard.name()),
            };
            texts.push(format!("{name}: {target} {:?}", victims.nodes));
            faults.push((
                start,
                Action::Fault {
                    nemesis: name,
                    target,
                    nodes: victims.nodes,
                },
            ));
        }
        sleep(millis(duration_ms)).await;
        for (start, fault) in faults {
            self.context.record_step(0, start, fault, None);
        }
        let healed = self.context.now();
        let recovered = self.recover().await?;
        let (now, confirmed) = (self.context.now(), self.context.state().confirmed);
        let (seconds, recovery) = (now / SECOND, (now - healed) as f64 / 1e6);
        eprintln!(
            "{:3}:{:02}  {confirmed:9}  {recovery:6.1} s  {}",
            seconds / 60,
            seconds % 60,
            texts.join(" + ")
        );
        Ok(recovered)
    }

    /// Ends all faults, and returns whether each member has then confirmed a publish to each shard in time.
    async fn recover(&mut self) -> Result<bool> {
        let start = self.context.now();
        self.testbed.heal().await?;
        let obstacle = loop {
            let repaired = match &mut self.testbed {
                Testbed::Machines(machines) => machines.repair().await,
                Testbed::Containers(_) => Ok(()),
            };
            let crashed = self.observe().await?;
            let obstacle = repaired.and_then(|()| self.all_served_since(start)).err();
            if obstacle.is_none() || crashed || self.context.now() > start + RECOVERY_TIMEOUT {
                break obstacle.map(|why| format!("{why:#}"));
            }
            sleep(millis(100)).await;
        };
        self.context
            .record_step(0, start, Action::Recover, obstacle.clone());
        Ok(obstacle.is_none())
    }

    fn all_served_since(&self, time: Micros) -> Result<()> {
        let state = self.context.state();
        for &id in state.addresses.keys() {
            for shard in Shard::all(self.plan.shards) {
                ensure!(
                    state.served.get(&(id, shard)) > Some(&time),
                    "node {id} confirms nothing in `{}`",
                    shard.namespace()
                );
            }
        }
        Ok(())
    }

    /// Tells the clients about the members, and records exits. Returns whether a node has crashed.
    async fn observe(&mut self) -> Result<bool> {
        self.context.state().shards = self.testbed.shards();
        self.context.state().addresses = self.testbed.addresses();
        self.context.state().ports = self.testbed.ports();
        let mut crashed = false;
        for Exit {
            node,
            expected,
            last_line,
        } in self.testbed.exits().await?
        {
            self.context.record_step(
                node,
                self.context.now(),
                Action::Exit {
                    expected,
                    last_line,
                },
                None,
            );
            crashed |= !expected;
        }
        Ok(crashed)
    }
}

//! One run: start the cluster and the clients, alternate between faults and recovery, and drain the queues.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::ValueEnum;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use ticketrail_checker::history::{Action, Micros, SECOND};
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::cluster::{NodeId, Program, millis, secs};
use ticketrail_tests::pages::root;
use ticketrail_tests::release::Release;
use ticketrail_tls::{Connector, Pem, Trust};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{sleep, timeout};

use crate::context::Context;
use crate::nemesis::{Nemesis, rounds};
use crate::programs::{KafkaClient, Python};
use crate::summary::HISTORY;
use crate::testbed::{
    Containers, Exit, Isolation, Machines, Testbed, faketime_library, namespaces,
};
use crate::workloads::{Load, Workload};

/// How long a recovery may take. It includes joining nodes, and the 30 s for which rebooted nodes wait for a lost one.
const RECOVERY_TIMEOUT: Micros = 90 * SECOND;
/// How much longer than planned a run may take to publish its jobs and its inputs.
const EXTRA_TIME: Micros = 20 * 60 * SECOND;

/// What to run.
#[derive(Debug)]
pub struct Plan {
    /// No round of faults starts after this time, once each nemesis has had its turn.
    pub minutes: f64,
    /// The faults also continue until the workload `jobs` has published so many.
    pub jobs: usize,
    /// And until so many inputs of the workload `exactly-once` are confirmed.
    pub inputs: usize,
    /// The size of the cluster.
    pub nodes: NodeId,
    /// Where the nodes run.
    pub isolation: Isolation,
    /// Whether the cluster has an archive, and a stream that is replayed from it.
    pub has_archive: bool,
    /// The traffic.
    pub workloads: Vec<Workload>,
    /// The library of the workloads for Kafka.
    pub kafka_client: KafkaClient,
    /// The faults.
    pub nemeses: Vec<Nemesis>,
    /// It decides the faults and their durations, but not the timing of threads and elections.
    pub seed: u64,
}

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

/// The name of a workload or nemesis on the command line.
pub fn name(value: &impl ValueEnum) -> String {
    value
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

impl Plan {
    /// The arguments that repeat this run.
    #[must_use]
    pub fn command(&self) -> String {
        fn list<T: ValueEnum + PartialEq>(chosen: &[T], all: &[T]) -> String {
            match chosen == all {
                true => "all".to_owned(),
                false => chosen.iter().map(name).collect::<Vec<_>>().join(","),
            }
        }
        let Self {
            minutes,
            nodes,
            seed,
            ..
        } = self;
        let mut possible = Nemesis::value_variants().to_vec();
        possible.retain(|it| it.obstacle(self.isolation, self.has_archive).is_none());
        let workloads = list(&self.workloads, Workload::value_variants());
        let nemeses = list(&self.nemeses, &possible);
        let archive = if self.has_archive { " --archive" } else { "" };
        let flag = match self.isolation {
            Isolation::Namespaces => "",
            Isolation::Proxies => " --unprivileged",
            Isolation::Compose => " --compose",
        };
        let jobs = match self.jobs {
            0 => String::new(),
            jobs => format!(" --jobs {jobs}"),
        };
        let inputs = match self.inputs {
            0 => String::new(),
            inputs => format!(" --inputs {inputs}"),
        };
        let library = match self.kafka_client == KafkaClient::default() {
            true => String::new(),
            false => format!(" --kafka-client {}", name(&self.kafka_client)),
        };
        format!(
            "run --minutes {minutes}{jobs}{inputs} --nodes {nodes}{archive} --workload {workloads}{library} --nemesis {nemeses} --seed {seed}{flag}"
        )
    }

    fn cluster(&self) -> String {
        let place = match self.isolation {
            Isolation::Namespaces => "in network namespaces",
            Isolation::Proxies => "behind proxies",
            Isolation::Compose => "in containers",
        };
        format!("{} nodes {place}", self.nodes)
    }

    fn program(&self) -> Program {
        match self.isolation {
            Isolation::Proxies => Program::Faulty,
            Isolation::Namespaces | Isolation::Compose => Program::Product,
        }
    }

    async fn start_testbed(&self, ca: TestCa) -> Result<Testbed> {
        eprintln!("starting {}", self.cluster());
        if self.isolation == Isolation::Compose {
            return Ok(Testbed::Containers(Box::new(Containers::start(&ca).await?)));
        }
        let program = match self.nemeses.contains(&Nemesis::Upgrade) {
            true => Program::Released(Release::NEWEST),
            false => self.program(),
        };
        let faketime = faketime_library().filter(|_| self.nemeses.contains(&Nemesis::Clock));
        let machines = Machines::start(
            self.nodes,
            ca,
            program,
            self.isolation == Isolation::Namespaces,
            faketime,
            self.has_archive,
        );
        Ok(Testbed::Machines(Box::new(machines.await?)))
    }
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
        let load = timeout(
            Duration::from_micros(RECOVERY_TIMEOUT),
            Load::start(&self.context, self.plan),
        )
        .await;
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
        let mut unused = self.plan.nemeses.clone();
        let mut upcoming = Vec::from_iter(
            unused
                .contains(&Nemesis::Upgrade)
                .then(|| vec![Nemesis::Upgrade]),
        );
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
                upcoming = rounds(&self.plan.nemeses, &mut rng);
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

    async fn round(&mut self, nemeses: &[Nemesis], rng: &mut StdRng) -> Result<bool> {
        // One round in ten outlasts the grace period of sessions, and the log that is kept for a lagging node.
        let duration_ms = if rng.random_bool(0.1) {
            10_000
        } else {
            rng.random_range(1_500..5_000)
        };
        sleep(secs(1)).await;
        let (mut faults, mut texts) = (Vec::new(), Vec::new());
        for nemesis in nemeses {
            sleep(millis(rng.random_range(0..1_000))).await;
            let (_, leader) = self.context.state().leadership;
            let mut victims =
                nemesis.victims(self.testbed.addresses().into_keys().collect(), leader, rng);
            let (start, name) = (self.context.now(), name(nemesis));
            let injected =
                nemesis.inject(&mut self.testbed, &mut victims, self.plan.program(), rng);
            injected
                .await
                .with_context(|| format!("cannot inject `{name}`"))?;
            self.observe().await?;
            texts.push(format!("{name}: {} {:?}", victims.role, victims.nodes));
            faults.push((
                start,
                Action::Fault {
                    nemesis: name,
                    target: victims.role.to_owned(),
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

    /// Ends all faults, and returns whether each member has then confirmed a publish in time.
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
        for id in state.addresses.keys() {
            ensure!(
                state.served.get(id) > Some(&time),
                "node {id} confirms nothing"
            );
        }
        Ok(())
    }

    /// Tells the clients about the members, and records exits. Returns whether a node has crashed.
    async fn observe(&mut self) -> Result<bool> {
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

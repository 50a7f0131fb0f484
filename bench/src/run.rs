//! One run: rounds of all systems, one after the other, so that whatever changes on the machine
//! meanwhile touches all of them.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};

use crate::drivers::{
    Broker, Floor, Kafka, Nats, Publisher, Rabbitmq, Redis, RedisLists, RedisWait, Ticketrail,
};
use crate::loads::{self, Load, Span};
use crate::machine::Machine;
use crate::results::{Figures, Measurement, Outcome, Results, Run};
use crate::servers::{Programs, Servers, grpc_endpoints};
use crate::system::{System, kafka_home};
use crate::versions::versions;
use crate::{Setup, archive, user};

/// How long servers may take until they serve.
const READY_WITHIN: Duration = Duration::from_secs(120);
const ATTEMPT: Duration = Duration::from_secs(20);
/// Between the start of servers and their load.
const PAUSE: Duration = Duration::from_secs(1);
/// How long new JVMs run under load before they are measured, so that they have compiled their code.
const JVM_WARM_UP: Duration = Duration::from_secs(30);
/// What a load may take on top of its measured time.
const LOAD_MAX: Duration = Duration::from_secs(240);

pub(crate) const RELEASE_BUILD: &str = "../target/release/ticketrail";

/// What a run measures.
pub(crate) struct Plan {
    /// The systems in their order, each with its loads.
    pub(crate) loads: Vec<(System, Vec<Load>)>,
    pub(crate) rounds: u32,
    pub(crate) seconds: u64,
    pub(crate) warm_up_seconds: u64,
    pub(crate) ticketrail: PathBuf,
}

/// Adds each figure to `file` as soon as it is there.
pub(crate) async fn run(plan: Plan, setup: &Setup, file: &Path) -> Result<()> {
    tokio::select! {
        done = all(plan, setup, file) => done,
        _ = tokio::signal::ctrl_c() => bail!("interrupted; what was measured before is in {}", file.display()),
    }
}

async fn all(mut plan: Plan, setup: &Setup, file: &Path) -> Result<()> {
    std::fs::create_dir_all(&setup.data)?;
    let programs = Programs {
        ticketrail: plan.ticketrail.clone(),
        before: setup.before.clone().unwrap_or_default(),
        nats: setup.nats.clone(),
        rabbitmq: setup.rabbitmq.clone(),
        kafka: kafka_home(),
    };
    plan.loads.retain(|(system, loads)| {
        !loads.is_empty() && (*system != System::TicketrailBefore || setup.before.is_some())
    });
    let systems: Vec<_> = plan.loads.iter().map(|(system, _)| *system).collect();
    let mut results = Results::load(file)?;
    results.runs.push(Run {
        begun_at: now(),
        machine: Machine::look(&setup.data)?,
        versions: versions(&systems, &programs),
        seconds: plan.seconds,
        warm_up_seconds: plan.warm_up_seconds,
    });
    let span = Span {
        warm_up: Duration::from_secs(plan.warm_up_seconds),
        first_messages: 0,
        measured: Duration::from_secs(plan.seconds),
    };
    for round in 1..=plan.rounds {
        for (system, loads) in &plan.loads {
            eprintln!("round {round} of {}: {}", plan.rounds, system.title());
            let mut loads = loads.clone();
            loads.retain(|load| system.does(*load) && (round == 1 || !load.is_done_once()));
            let mut session = Session {
                system: *system,
                programs: &programs,
                data: &setup.data,
                span,
                results: &mut results,
                file,
            };
            match system {
                System::Ticketrail
                | System::TicketrailThreads
                | System::TicketrailBefore
                | System::TicketrailTls
                | System::TicketrailTlsClients
                | System::TicketrailUser
                | System::TicketrailArchive
                | System::TicketrailSqs
                | System::TicketrailJms
                | System::TicketrailJmsFailover
                | System::TicketrailAmqp1
                | System::TicketrailServiceBus
                | System::TicketrailStomp
                | System::TicketrailMqtt
                | System::Activemq => session.measure::<Ticketrail>(&loads).await?,
                System::Rabbitmq | System::TicketrailAmqp => {
                    session.measure::<Rabbitmq>(&loads).await?;
                }
                System::NatsSync | System::Nats => session.measure::<Nats>(&loads).await?,
                System::TicketrailKafka | System::KafkaSync | System::Kafka => {
                    session.measure::<Kafka>(&loads).await?
                }
                System::Floor => session.measure::<Floor>(&loads).await?,
                System::Redis | System::TicketrailRedis => session.measure::<Redis>(&loads).await?,
                System::RedisLists | System::TicketrailRedisLists => {
                    session.measure::<RedisLists>(&loads).await?;
                }
                System::RedisWait => session.measure::<RedisWait>(&loads).await?,
            }
        }
        // Whoever comes first finds another machine than who comes last.
        plan.loads.reverse();
    }
    Ok(())
}

/// One system in one round.
struct Session<'a> {
    system: System,
    programs: &'a Programs,
    data: &'a Path,
    span: Span,
    results: &'a mut Results,
    file: &'a Path,
}

impl Session<'_> {
    async fn measure<B: Broker>(&mut self, loads: &[Load]) -> Result<()> {
        for load in loads {
            // Each load gets new servers, so that no figure depends on the loads before it.
            let mut servers = self.start::<B>().await?;
            let span = self.span;
            let watching = archive::watch(servers.endpoints());
            let measuring = async {
                tokio::select! {
                    measured = loads::measure::<B>(*load, &mut servers, span) => measured,
                    trouble = watching, if self.system == System::TicketrailArchive => Err(trouble),
                }
            };
            let measured = timeout(LOAD_MAX + load.duration(span), measuring).await;
            let measured = measured
                .context("took too long")
                .and_then(|measured| measured);
            let measured = servers.check().and(measured);
            match measured {
                Ok(figures) => {
                    for one in figures {
                        eprintln!("  {}: {}", load.title(), one.line());
                        self.keep(*load, Outcome::Figures(Box::new(one)))?;
                    }
                }
                Err(error) => {
                    eprintln!("  {}: failed: {error:#}", load.title());
                    self.keep(*load, Outcome::Failed(format!("{error:#}")))?;
                }
            }
        }
        Ok(())
    }

    async fn start<B: Broker>(&self) -> Result<Servers> {
        // SAFETY: takes and gives nothing. What others left unwritten shall not be written meanwhile.
        unsafe { libc::sync() };
        let mut servers = Servers::start(self.system, self.programs, self.data)?;
        user::forget();
        match self.system {
            // Its client waits for it.
            System::Activemq => {}
            system if system.has_external_client() => {
                ready_at::<B>(&mut servers, &grpc_endpoints()).await?
            }
            _ => ready::<B>(&mut servers).await?,
        }
        if self.system == System::TicketrailUser {
            user::close(&servers.endpoints()).await?;
        }
        if self.system == System::TicketrailArchive {
            archive::enable(&servers).await?;
        }
        if self.system.is_gateway() {
            // The driver uses the first node. That must be the leader, as it is for RabbitMQ and for the gRPC client.
            let cluster = Ticketrail::connect(&grpc_endpoints()).await?;
            servers.put_first(cluster.leader("").await?);
        }
        if matches!(self.system, System::KafkaSync | System::Kafka) {
            loads::warm_up::<B>(&servers, JVM_WARM_UP).await?;
        }
        sleep(PAUSE).await;
        Ok(servers)
    }

    fn keep(&mut self, load: Load, outcome: Outcome) -> Result<()> {
        self.results.measurements.push(Measurement {
            system: self.system,
            load,
            at: now(),
            outcome,
        });
        self.results.save(self.file)
    }
}

/// Returns when each node answers and a queue of all of them confirms what comes by each.
pub(crate) async fn ready<B: Broker>(servers: &mut Servers) -> Result<()> {
    let endpoints = servers.endpoints();
    ready_at::<B>(servers, &endpoints).await
}

async fn ready_at<B: Broker>(servers: &mut Servers, endpoints: &[String]) -> Result<()> {
    let begun = Instant::now();
    let mut attempt = 0;
    loop {
        attempt += 1;
        let tried = timeout(ATTEMPT, probe::<B>(endpoints, &format!("ready-{attempt}"))).await;
        let tried = tried.context("no answer").and_then(|tried| tried);
        servers.check()?;
        match tried {
            Ok(()) => return Ok(()),
            Err(error) if begun.elapsed() > READY_WITHIN => return Err(error).context("not ready"),
            Err(_) => sleep(Duration::from_millis(250)).await,
        }
    }
}

async fn probe<B: Broker>(endpoints: &[String], queue: &str) -> Result<()> {
    let broker = B::connect(endpoints).await?;
    broker.create_queue(queue).await?;
    for endpoint in endpoints {
        // A node that is not of this cluster does not know the queue.
        let only = B::connect(std::slice::from_ref(endpoint)).await?;
        let mut publisher = only.publisher(queue, 0).await?;
        let confirm = publisher
            .publish(vec![Bytes::from_static(b"ready")])
            .await?;
        confirm.await?;
    }
    broker.delete_queue(queue).await
}

impl Figures {
    /// For whoever watches.
    fn line(&self) -> String {
        let mut parts = Vec::new();
        if let Some(rate) = self.messages_per_second {
            parts.push(format!("{rate:.0} messages/s"));
        }
        if let Some(cpu) = self.server_cpu_us_per_message {
            parts.push(format!("{cpu:.1} µs of server CPU each"));
        }
        if let Some(latency) = self.latency_ms {
            parts.push(format!(
                "p50 {:.2} ms, p99 {:.2} ms",
                latency.p50, latency.p99
            ));
        }
        if let Some(seconds) = self.failover_seconds {
            parts.push(format!("{seconds:.2} s"));
        }
        if !self.resident_mib.is_empty() {
            parts.push(format!(
                "{:.0} MiB resident",
                self.resident_mib.iter().sum::<f64>()
            ));
        }
        if let Some(fsyncs) = &self.fsyncs {
            let (one, many) = (&fsyncs.one_by_one, &fsyncs.many);
            parts.push(format!(
                "{} confirms, syncs {:?}; {} confirms, syncs {:?}",
                one.confirmed, one.calls, many.confirmed, many.calls
            ));
        }
        parts.join(", ")
    }
}

fn now() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs())
}

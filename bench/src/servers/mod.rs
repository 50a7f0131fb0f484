//! The servers of one system, started on this machine with ports and folders of their own. Only what was
//! started here is ended, by its process group, and all of it when [`Servers`] is dropped.

mod activemq;
mod floor;
mod kafka;
mod launch;
mod nats;
mod rabbitmq;
mod redis;
mod ticketrail;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::system::System;
pub(crate) use activemq::activemq_class_path;
use launch::{Launch, Process};
use ticketrail::Tls;
pub(crate) use ticketrail::{grpc_endpoints, sqs_address};

/// Where the servers' programs are; those of Debian are where Debian puts them.
#[derive(Debug, Clone)]
pub(crate) struct Programs {
    pub(crate) ticketrail: PathBuf,
    pub(crate) before: PathBuf,
    pub(crate) nats: PathBuf,
    pub(crate) rabbitmq: PathBuf,
    pub(crate) kafka: Option<PathBuf>,
}

/// How the servers of a system are started.
struct Plan {
    /// What must run beside the nodes; not measured.
    helpers: Vec<Launch>,
    nodes: Vec<NodePlan>,
}

struct NodePlan {
    launch: Launch,
    /// Where its clients connect to; none for a node that serves no client.
    endpoint: Option<String>,
}

pub(crate) struct Servers {
    pub(crate) system: System,
    folder: PathBuf,
    plan: Plan,
    helpers: Vec<Process>,
    nodes: Vec<Process>,
}

impl Servers {
    /// Starts all of them in an empty folder; they are not yet ready then.
    pub(crate) fn start(system: System, programs: &Programs, data: &Path) -> Result<Self> {
        let folder = data.join("servers");
        remove(&folder)?;
        fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
        let folder = folder.canonicalize()?;
        let with_port = |flag| ticketrail::plan_with_gateway(&folder, &programs.ticketrail, flag);
        let plan = match system {
            System::Ticketrail | System::TicketrailUser | System::TicketrailArchive => {
                ticketrail::plan(&folder, &programs.ticketrail, Tls::Off)?
            }
            System::TicketrailThreads => {
                ticketrail::plan_with_two_threads(&folder, &programs.ticketrail)?
            }
            System::TicketrailBefore => ticketrail::plan(&folder, &programs.before, Tls::Off)?,
            System::TicketrailTls => {
                ticketrail::plan(&folder, &programs.ticketrail, Tls::Everywhere)?
            }
            System::TicketrailTlsClients => {
                ticketrail::plan(&folder, &programs.ticketrail, Tls::ForClients)?
            }
            System::TicketrailAmqp | System::TicketrailAmqp1 | System::TicketrailServiceBus => {
                with_port("--amqp-listen")?
            }
            System::TicketrailRedis | System::TicketrailRedisLists => with_port("--redis-listen")?,
            System::TicketrailSqs => ticketrail::plan_with_sqs(&folder, &programs.ticketrail)?,
            System::TicketrailKafka => with_port("--kafka-listen")?,
            System::TicketrailJms | System::TicketrailJmsFailover => {
                with_port("--activemq-listen")?
            }
            System::TicketrailStomp => with_port("--activemq-stomp-listen")?,
            System::TicketrailMqtt => with_port("--activemq-mqtt-listen")?,
            System::Activemq => activemq::plan(&folder),
            System::Rabbitmq => rabbitmq::plan(&folder, &programs.rabbitmq)?,
            System::KafkaSync => {
                kafka::plan(&folder, programs.kafka.as_deref(), kafka::Flush::Always)?
            }
            System::Kafka => {
                kafka::plan(&folder, programs.kafka.as_deref(), kafka::Flush::Default)?
            }
            System::NatsSync => nats::plan(&folder, &programs.nats, nats::Sync::Always)?,
            System::Nats => nats::plan(&folder, &programs.nats, nats::Sync::Default)?,
            System::Floor => floor::plan(&folder)?,
            System::Redis | System::RedisLists => redis::plan(&folder, 0)?,
            System::RedisWait => redis::plan(&folder, 2)?,
        };
        let mut servers = Self {
            system,
            folder,
            plan,
            helpers: Vec::new(),
            nodes: Vec::new(),
        };
        for launch in &servers.plan.helpers {
            servers.helpers.push(launch.start()?);
        }
        for node in &servers.plan.nodes {
            servers.nodes.push(node.launch.start()?);
        }
        Ok(servers)
    }

    pub(crate) fn endpoints(&self) -> Vec<String> {
        let nodes = self.plan.nodes.iter();
        nodes.filter_map(|node| node.endpoint.clone()).collect()
    }

    /// Swaps this node with the first one.
    pub(crate) fn put_first(&mut self, node: usize) {
        self.plan.nodes.swap(0, node);
        self.nodes.swap(0, node);
    }

    /// The first process of each node.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.nodes.iter().map(Process::id).collect()
    }

    /// Where their data is.
    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// SIGKILL, for the node and all that it started.
    pub(crate) fn kill(&mut self, node: usize) -> Result<()> {
        self.nodes[node].kill()
    }

    /// Starts a killed node with the data that it has.
    pub(crate) fn start_again(&mut self, node: usize) -> Result<()> {
        self.nodes[node] = self.plan.nodes[node].launch.start()?;
        Ok(())
    }

    /// Says so if a node ended by itself.
    pub(crate) fn check(&mut self) -> Result<()> {
        for (process, node) in self.nodes.iter_mut().zip(&self.plan.nodes) {
            process.check().with_context(|| {
                format!("{}; see {}", self.system.title(), node.launch.log.display())
            })?;
        }
        Ok(())
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        for process in self.nodes.iter_mut().chain(&mut self.helpers) {
            if let Err(error) = process.kill() {
                eprintln!("process {} was not ended: {error:#}", process.id());
            }
        }
        if let Err(error) = remove(&self.folder) {
            eprintln!("{error:#}");
        }
    }
}

fn remove(folder: &Path) -> Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| folder.display().to_string())
        }
        _ => Ok(()),
    }
}

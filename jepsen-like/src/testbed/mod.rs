//! The cluster under test, and the means to hurt it: processes on this machine, or the containers of `deploy/compose.yaml`.

mod bucket;
mod containers;
mod damage;
mod machines;
mod membership;
pub mod namespaces;
mod network;
mod quota;
mod shards;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, bail};
pub(crate) use bucket::{BucketFault, URL as BUCKET_URL};
pub(crate) use containers::Containers;
pub(crate) use machines::{Machines, faketime_library};
pub(crate) use network::Impairment;
use ticketrail_tests::cluster::NodeId;

use crate::shard::Shard;

/// Where the nodes run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// The shipped binary, with a network namespace and an ext4 file system for each node. Needs root.
    Namespaces,
    /// `faulty-node`, which loses unsynced writes when it is killed, with proxies between the nodes.
    Proxies,
    /// Containers.
    Compose,
}

pub(crate) enum Testbed {
    Machines(Box<Machines>),
    Containers(Box<Containers>),
}

/// Where a node serves the protocols of other brokers.
#[derive(Clone)]
pub(crate) struct Ports {
    pub(crate) host: String,
    /// In the order of [`Ports::PROTOCOLS`].
    pub(crate) numbers: [u16; 5],
}

impl Ports {
    const PROTOCOLS: [&str; 5] = ["amqp", "redis", "sqs", "kafka", "activemq"];
}

/// A node that exited by itself.
pub(crate) struct Exit {
    pub(crate) node: NodeId,
    pub(crate) expected: bool,
    pub(crate) last_line: String,
}

macro_rules! either {
    ($testbed:expr, $nodes:ident => $call:expr) => {
        match $testbed {
            Testbed::Machines($nodes) => $call,
            Testbed::Containers($nodes) => $call,
        }
    };
}

impl Testbed {
    /// The client address of each member.
    pub(crate) fn addresses(&self) -> BTreeMap<NodeId, String> {
        either!(self, nodes => nodes.addresses())
    }

    /// The shard of each member, and of each former one.
    pub(crate) fn shards(&self) -> BTreeMap<NodeId, Shard> {
        match self {
            Self::Machines(machines) => machines.shards.clone(),
            Self::Containers(nodes) => {
                let ids = nodes.addresses().into_keys();
                ids.map(|id| (id, Shard::MAIN)).collect()
            }
        }
    }

    /// The containers serve only gRPC.
    pub(crate) fn ports(&self) -> BTreeMap<NodeId, Ports> {
        match self {
            Self::Machines(machines) => machines.ports.clone(),
            Self::Containers(_) => BTreeMap::new(),
        }
    }

    pub(crate) async fn kill(&mut self, ids: &[NodeId]) -> Result<()> {
        either!(self, nodes => nodes.kill(ids).await)
    }

    pub(crate) async fn pause(&mut self, ids: &[NodeId]) -> Result<()> {
        either!(self, nodes => nodes.pause(ids).await)
    }

    /// Cuts nodes off from their peers and their clients, without closing any connection.
    pub(crate) async fn unplug(&mut self, ids: &[NodeId]) -> Result<()> {
        either!(self, nodes => nodes.unplug(ids).await)
    }

    /// Ends all faults, and starts the nodes that are down.
    pub(crate) async fn heal(&mut self) -> Result<()> {
        either!(self, nodes => nodes.heal().await)
    }

    /// The exits since the last call.
    pub(crate) async fn exits(&mut self) -> Result<Vec<Exit>> {
        either!(self, nodes => nodes.exits().await)
    }

    pub(crate) async fn save_logs(&self, folder: &Path) -> Result<()> {
        either!(self, nodes => nodes.save_logs(folder).await)
    }

    /// For the faults that containers do not support.
    pub(crate) fn machines(&mut self) -> Result<&mut Machines> {
        match self {
            Self::Machines(machines) => Ok(machines),
            Self::Containers(_) => bail!("containers do not support this fault"),
        }
    }
}

//! Who works on queues: consumers with a stream, and programs that call `Receive`. Both are *workers*.
//!
//! The state knows sessions and leases, but no names, and nothing of a call that waits on an empty queue. So each node lists the workers that
//! it serves in its `roster`, in memory only. `report` compares the roster with the state and describes it. `merge` joins the reports of all
//! nodes.
//!
//! Start at `roster`.

pub(crate) mod guards;
mod merge;
pub(crate) mod report;
pub(crate) mod roster;
mod tally;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use ticketrail_core::{NodeId, QueueId, SessionId, WallTime};

use crate::input::names::QueueName;

/// A consumer with a stream, or a program that calls `Receive`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Worker {
    /// The name that it gave itself; may be empty.
    pub name: Arc<str>,
    /// Its program, as its protocol reports it; may be empty.
    pub program: Arc<str>,
    /// The address of its last connection.
    pub client: Option<SocketAddr>,
    /// The node that it called last.
    pub node: NodeId,
    /// Its session; `None` for a program that calls `Receive`.
    pub session: Option<SessionId>,
    /// When it opened its stream or made its first call; `None` if its node did not report it.
    pub since: Option<WallTime>,
    /// When its stream or its last call began or ended, whichever is later.
    pub seen_at: WallTime,
    /// Messages that it got.
    pub delivered: u64,
    /// Messages that it got per second, over the last 10 s.
    pub delivered_per_second: f64,
    /// Messages that it has leased.
    pub in_flight: u64,
    /// The credit of a stream; 0 for a program that calls `Receive`.
    pub prefetch: u32,
}

/// What makes calls of `Receive` those of one program: the name, the program and the host. The port changes with each connection.
type Identity = (Arc<str>, Arc<str>, Option<IpAddr>);

impl Worker {
    fn identity(&self) -> Identity {
        let host = self.client.map(|client| client.ip());
        (Arc::clone(&self.name), Arc::clone(&self.program), host)
    }
}

/// Whose workers are asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkerScope {
    /// Those of all queues.
    All,
    /// Those of the queues of one namespace.
    Namespace(String),
    /// Those of one queue.
    Queue(QueueId),
}

/// Asks for workers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkerQuery {
    /// The queues whose workers are listed.
    pub scope: WorkerScope,
    /// The most workers to list for each queue.
    pub per_queue: u32,
}

/// The workers that one node serves.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WorkerReport {
    /// The node remembers the workers that left after this time.
    pub known_since: WallTime,
    /// The queues that have a worker there, or had one.
    pub queues: BTreeMap<QueueId, ServedQueue>,
    /// The report is full, and ends before this queue.
    pub ends_before: Option<QueueId>,
}

/// The workers of one queue on one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServedQueue {
    /// The oldest streams, and all programs that call `Receive`: a program may call other nodes, too, and must be counted once.
    pub workers: Vec<Worker>,
    /// The worker that left last.
    pub last: Option<Worker>,
}

/// The workers of one queue on all nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueWorkers {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: QueueName,
    /// Consumers with a stream, also those whose session is in its grace.
    pub streams: u64,
    /// Programs that call `Receive`.
    pub receivers: u64,
    /// Workers of both kinds, the oldest first.
    pub workers: Vec<Worker>,
    /// The worker that left last.
    pub last: Option<Worker>,
}

/// The workers of one queue on this node, in numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerCounts {
    /// Open streams.
    pub streams: u64,
    /// Programs that call `Receive`.
    pub receivers: u64,
    /// When the last worker left; `None` if this node remembers none.
    pub left_at: Option<WallTime>,
}

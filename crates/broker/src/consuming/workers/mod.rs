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

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use ticketrail_core::{NodeId, QueueId, SessionId, SessionView, WallTime};

use crate::input::names::QueueName;

/// A consumer with a stream, or a program that calls `Receive`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Worker {
    /// The name that the worker gave itself; may be empty.
    pub name: Arc<str>,
    /// Whether it is a named consumer. Its session and its leases belong to its name, whichever client uses that.
    pub is_named: bool,
    /// The name of the worker's user; empty if its node did not report it.
    pub user: Arc<str>,
    /// The client program's name, as reported by the protocol; may be empty.
    pub program: Arc<str>,
    /// The protocol that the worker speaks; empty if its node did not report it.
    pub protocol: Cow<'static, str>,
    /// The address of the worker's latest connection.
    pub client: Option<SocketAddr>,
    /// The node that the worker called most recently.
    pub node: NodeId,
    /// The worker's session; `None` for a program that calls `Receive`.
    pub session: Option<SessionId>,
    /// When the worker opened its stream or made its first call; `None` if its node did not report it.
    pub since: Option<WallTime>,
    /// When the worker last began or ended a stream or a call.
    pub seen_at: WallTime,
    /// The number of messages delivered to the worker.
    pub delivered: u64,
    /// Messages delivered to the worker per second, over the last 10 s.
    pub delivered_per_second: f64,
    /// The number of messages currently leased to the worker.
    pub in_flight: u64,
    /// The credit of a stream; 0 for a program that calls `Receive`.
    pub prefetch: u32,
}

/// Identifies a worker across its calls.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    /// The port is left out, since it changes per connection.
    Program {
        name: Arc<str>,
        user: Arc<str>,
        program: Arc<str>,
        host: Option<IpAddr>,
    },
    Named(Arc<str>),
}

impl Worker {
    fn identity(&self) -> Identity {
        if self.is_named {
            return Identity::Named(Arc::clone(&self.name));
        }
        Identity::Program {
            name: Arc::clone(&self.name),
            user: Arc::clone(&self.user),
            program: Arc::clone(&self.program),
            host: self.client.map(|client| client.ip()),
        }
    }

    /// Takes over who has made a later call of this worker, and where.
    fn follow(&mut self, later: &Self) {
        (self.client, self.node, self.seen_at) = (later.client, later.node, later.seen_at);
        if self.is_named {
            (self.user, self.program) = (Arc::clone(&later.user), Arc::clone(&later.program));
        }
    }
}

/// Whether a session is that of a consumer with a stream.
fn consumes(session: &SessionView) -> bool {
    !session.mode.passive
}

/// The queues whose workers a query lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkerScope {
    /// All queues.
    All,
    /// The queues of one namespace.
    Namespace(String),
    /// One queue.
    Queue(QueueId),
}

/// A request to list workers.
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
    /// The queues that have or had a worker on the reporting node.
    pub queues: BTreeMap<QueueId, ServedQueue>,
    /// The first queue that was left out, if the report was truncated.
    pub ends_before: Option<QueueId>,
}

/// The workers of one queue on one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServedQueue {
    /// The oldest streams, and all programs that call `Receive`. Merging needs all programs, so that it counts each once across nodes.
    pub workers: Vec<Worker>,
    /// The worker that left last.
    pub last: Option<Worker>,
}

/// The workers of one queue on all nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueWorkers {
    /// The queue's id.
    pub queue: QueueId,
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub name: QueueName,
    /// The number of streaming consumers, including disconnected ones in their grace period.
    pub streams: u64,
    /// Programs that call `Receive`, and named consumers.
    pub receivers: u64,
    /// Streaming consumers and programs that call `Receive`, oldest first.
    pub workers: Vec<Worker>,
    /// The worker that left last.
    pub last: Option<Worker>,
    /// The age of the oldest lease at the queue's front.
    pub oldest_lease_age_ms: Option<u64>,
}

/// Counts of one queue's workers on this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerCounts {
    /// Open streams.
    pub streams: u64,
    /// Programs that call `Receive`.
    pub receivers: u64,
    /// When the last worker left; `None` if this node remembers none.
    pub left_at: Option<WallTime>,
}

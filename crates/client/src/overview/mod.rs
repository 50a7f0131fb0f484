//! The current state of a cluster, for programs that display it: its nodes, its queues, and their message rates.
//!
//! A [`Watcher`] polls the cluster at each call of `look`. It returns an [`Overview`], with a row for each node, queue and group;
//! rates are measured between two polls. A poll never fails: a node that is down has a row that says why, and queues that no node
//! can report on keep their last values, with their age. An overview has only what the client's user may watch.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use ticketrail_client::Client;
//! use ticketrail_client::overview::Watcher;
//!
//! # async fn example(client: Client) -> ticketrail_client::Result<()> {
//! let mut watcher = Watcher::new(&client, 500)?;
//! watcher.look().await;
//! tokio::time::sleep(Duration::from_secs(1)).await;
//! let seen = watcher.look().await;
//! println!("{} of {} nodes answer", seen.nodes_up(), seen.nodes.len());
//! for queue in &seen.queues {
//!     let rate = queue.published_per_second.unwrap_or_default();
//!     println!("{}: {} ready, {rate:.1} published per second", queue.name, queue.ready);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`ask_all`] asks each endpoint once, and returns the nodes' full answers. With several shards, [`find_shards`] has a client for each.

mod answers;
mod ask;
mod group;
mod node;
mod queue;
mod shard;
mod watcher;
mod workers;

use std::time::Duration;

use bytes::Bytes;
use ticketrail_api::v1::{Openness, PublishesRefused};

use crate::client::clock::Clock;
use crate::error::Error;

pub use answers::{Answer, Answers};
pub(crate) use ask::polling_options;
pub use ask::{ask_all, ask_members};
pub use group::GroupRow;
pub use node::{KnownNode, NodeRow, NodeState};
pub use queue::{QueueRow, is_full};
pub use shard::{KnownShard, ShardRow, find_shards};
pub use watcher::Watcher;

/// The result of one poll.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Overview {
    /// Whether the cluster has been polled: `false` only before the first poll.
    pub looked: bool,
    /// The cluster's id, 16 bytes; empty until a node has answered.
    pub cluster_id: Bytes,
    /// The leader, of `main` if there are several shards; none where no node knows of one.
    pub leader_node_id: Option<u64>,
    /// The cluster's clock; none until a node has answered.
    pub clock: Option<Clock>,
    /// The Raft term.
    pub term: u64,
    /// Why publishes are refused, and which node is the cause; `None` while they are accepted.
    pub publishes_refused: Option<PublishesRefused>,
    /// The permissions of unauthenticated clients, and whether any node listens beyond loopback; `None` for nodes older than release 0.3.0.
    pub openness: Option<Openness>,
    /// The shards, `main` first. Empty if the cluster has only one.
    pub shards: Vec<ShardRow>,
    /// All known nodes, sorted by shard and id.
    pub nodes: Vec<NodeRow>,
    /// The error, if no node answered. `nodes` is then from an earlier poll.
    pub nodes_error: Option<Error>,
    /// The queues that match the filter, sorted by name, up to the watcher's limit.
    pub queues: Vec<QueueRow>,
    /// Whether there are more queues that may match the filter.
    pub more_queues: bool,
    /// The consumer groups of the streams in `queues`, sorted by stream and name. Their number has the same limit as that of `queues`.
    pub groups: Vec<GroupRow>,
    /// Whether the streams in `queues` have more groups than `groups` lists.
    pub more_groups: bool,
    /// The error, if the queues could not be fetched. `queues` is then from an earlier poll.
    pub queues_error: Option<Error>,
    /// The namespaces whose shard did not answer while others did, sorted. Their queues and groups are from an earlier poll.
    pub unavailable_namespaces: Vec<String>,
    /// The age of the data in `queues`.
    pub queues_age: Duration,
    /// How far back the nodes' records of departed consumers go. `None` if the cluster could not list its consumers.
    pub workers_known_since: Option<prost_types::Timestamp>,
    /// The ids of the nodes that did not report their consumers. Programs that call `Receive` on those nodes are missing from the overview.
    pub workers_unanswered: Vec<u64>,
}

impl Overview {
    /// The error that left part of this overview out of date, if any.
    pub fn error(&self) -> Option<&Error> {
        self.nodes_error.as_ref().or(self.queues_error.as_ref())
    }

    /// The groups of one stream.
    pub fn groups_of<'a>(&'a self, stream: &'a QueueRow) -> impl Iterator<Item = &'a GroupRow> {
        let groups = self.groups.iter();
        groups.filter(|group| {
            group.row.name == stream.name && group.row.namespace == stream.namespace
        })
    }

    /// Whether the last poll has counted the queues of this namespace.
    pub fn is_current(&self, namespace: &str) -> bool {
        let unavailable = &self.unavailable_namespaces;
        let found = unavailable.binary_search_by(|it| it.as_str().cmp(namespace));
        self.queues_error.is_none() && found.is_err()
    }

    /// The nodes of one shard.
    pub fn nodes_of<'a>(&'a self, shard: &'a str) -> impl Iterator<Item = &'a NodeRow> {
        self.nodes.iter().filter(move |node| node.shard == shard)
    }

    /// How many of the nodes answer.
    pub fn nodes_up(&self) -> usize {
        self.nodes.iter().filter(|node| node.state.is_up()).count()
    }
}

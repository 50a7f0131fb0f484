//! Reading: linearizable views of the state.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::view::{MessageState, Peeked};
use ticketrail_core::{NodeId, Offset, QueueId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::{Source, Status};
use tokio::time::{Instant, timeout_at};

use super::filter::MessageFilter;
use super::reader::{CALL_LOOKS, Found, Reader};
use crate::broker::Broker;
use crate::consuming::receive::half_way;
use crate::topology::namespace_or_default;

/// Who asks for a copy and gets none asks again after so long.
const EXPORT_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Which messages of a queue are looked at.
#[derive(Clone, Copy, Debug)]
pub struct PeekFilter<'a> {
    /// Only those in one of these states; empty: in any.
    pub states: &'a [MessageState],
    /// Only those that fit this.
    pub messages: &'a MessageFilter,
    /// Only dead letters.
    pub dead_letters_only: bool,
}

/// Messages of a queue that were looked at together.
#[derive(Clone, Debug)]
pub struct PeekedPart {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// Those that fit, by their offsets.
    pub messages: Vec<Peeked>,
    /// What was not looked at yet begins here; none: that was all. There may be more behind few messages, or none.
    pub next: Option<Offset>,
}

/// A message as a browser sees it.
#[derive(Clone, Debug)]
pub struct PeekedMessage {
    /// Where it is and what state it is in.
    pub peeked: Peeked,
    /// The exchange that it was published to; empty for the default one.
    pub exchange: String,
    /// The routing key that it was published with.
    pub routing_key: String,
    /// The encoded `store.v1.StoredMessage`.
    pub message: Bytes,
}

/// One node, as the node that answers sees it.
#[derive(Clone, Debug)]
pub struct NodeView {
    /// The node.
    pub node: NodeId,
    /// Milliseconds since it was heard of; `None`: never, or it is the node that answers.
    pub silent_ms: Option<u64>,
    /// The newest version of the state machine that its program knows; `None` while it is not heard of.
    pub state_version_max: Option<u32>,
}

/// The cluster, as the node that answers sees it.
#[derive(Clone, Debug)]
pub struct ClusterView {
    /// Its identity.
    pub cluster_id: u128,
    /// Raft's side.
    pub status: Status,
    /// The nodes.
    pub nodes: Vec<NodeView>,
    /// Replicated lease time, ms.
    pub lease_now_ms: u64,
    /// Replicated wall time, ms since 1970.
    pub wall_now_ms: u64,
    /// Digest of all outcomes up to the applied index.
    pub digest: u64,
    /// State machine version.
    pub version: u32,
    /// Above all that a node ever had.
    pub next_node: NodeId,
}

impl Broker {
    /// A linearizable read: `read` sees everything that was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn read<T>(
        &self,
        deadline: Instant,
        read: impl FnOnce(&ticketrail_core::State) -> T,
    ) -> Result<T, Problem> {
        self.inner.read_barrier(deadline).await?;
        Ok(self.inner.replica.with_state(read))
    }

    /// A linearizable read of one queue.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time.
    pub async fn read_queue<T>(
        &self,
        namespace: &str,
        queue: &str,
        deadline: Instant,
        read: impl FnOnce(&ticketrail_core::State, ticketrail_core::view::QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let named = namespace_or_default(namespace);
        let found = self
            .read(deadline, |state| {
                state.queue(named, queue).map(|view| read(state, view))
            })
            .await?;
        found.ok_or_else(|| self.inner.not_found(namespace, queue))
    }

    /// Looks at messages of a queue from an offset on, without changing anything: for up to `limit` that fit, and at a bounded number
    /// of others. What is in them is read one by one, by [`Broker::peeked_message`].
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; bytes that cannot be read here, where the filter asks for them.
    pub async fn peek(
        &self,
        namespace: &str,
        queue: &str,
        filter: PeekFilter<'_>,
        from: Offset,
        limit: usize,
        deadline: Instant,
    ) -> Result<PeekedPart, Problem> {
        let queue = self.read_queue(namespace, queue, deadline, |_, view| view.id);
        let queue = queue.await?;
        let reader = Reader::new(
            &self.inner,
            queue,
            filter,
            from,
            CALL_LOOKS,
            half_way(deadline),
        );
        let mut reader = reader.for_few(limit);
        let mut messages = Vec::new();
        while messages.len() < limit {
            match reader.next().await {
                Some(Found::Fits(message)) => messages.push(message),
                Some(Found::Unreadable(_, unreadable)) => return Err(unreadable.told()),
                None => break,
            }
        }
        let next = reader.rest_behind(from)?;
        Ok(PeekedPart {
            queue,
            messages,
            next,
        })
    }

    /// A message that was looked at, with its bytes; `None`: it is gone since.
    ///
    /// # Errors
    /// Bytes that cannot be read here, or not in time.
    pub async fn peeked_message(
        &self,
        queue: QueueId,
        peeked: Peeked,
        deadline: Instant,
    ) -> Result<Option<PeekedMessage>, Problem> {
        let (offset, body) = (peeked.offset, peeked.body);
        let found = self
            .inner
            .browsed
            .message(queue, offset, body, half_way(deadline));
        let found = found.await?;
        Ok(found.map(|copied| PeekedMessage {
            peeked,
            exchange: copied.exchange,
            routing_key: copied.routing_key,
            message: copied.message,
        }))
    }

    /// A consistent copy of this node's state and bodies, to be read in pieces, with everything in it that
    /// was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time; too many copies are made already, or this one was not made in time.
    pub async fn export(&self, deadline: Instant) -> Result<Source, Problem> {
        self.inner.read_barrier(deadline).await?;
        let export = timeout_at(deadline, self.inner.replica.export()).await;
        let export = export.unwrap_or_else(|_| Err("it was not ready in time".to_owned()));
        export.map_err(|why| {
            let message =
                format!("no copy can be made here now: {why}; try again, or ask another node");
            Problem::new(Reason::Overloaded, message).retry_after(EXPORT_AGAIN_AFTER)
        })
    }

    /// The cluster as this node sees it; never waits.
    #[must_use]
    pub fn cluster(&self) -> ClusterView {
        let status = self.inner.replica.status();
        let me = self.inner.hub.owner().node;
        let silent = |node: NodeId| {
            let (_, silence) = self.inner.peers.silence(node)?;
            (node != me).then_some(u64::try_from(silence.as_millis()).unwrap_or(u64::MAX))
        };
        let node = |&node: &NodeId| NodeView {
            node,
            silent_ms: silent(node),
            state_version_max: match node == me {
                true => Some(self.inner.config.state_version),
                false => self.inner.peers.state_version_of(node),
            },
        };
        let nodes = status.members.keys().map(node).collect();
        // A first member that was never up is a member, and not yet in the state.
        let last_member = status.members.keys().map(|id| id.0).max().unwrap_or(0);
        self.inner.replica.with_state(|state| ClusterView {
            cluster_id: self.inner.config.cluster_id,
            nodes,
            lease_now_ms: state.lease_now().0,
            wall_now_ms: state.wall_now().0,
            digest: state.digest(),
            version: state.version(),
            next_node: NodeId(
                state
                    .nodes()
                    .map(|(id, _)| id.0)
                    .fold(last_member, u64::max)
                    + 1,
            ),
            status,
        })
    }
}

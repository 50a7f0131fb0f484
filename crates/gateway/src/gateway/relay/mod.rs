//! Relays a client to the shard that owns its namespace, through a *tunnel* to that shard's peer port.
//!
//! The owner serves the client as one of its own: it gets the client's bytes, with its address and what its TLS has shown, and checks the
//! login itself. So a relayed call has the permissions and limits of a direct one. A relay repeats nothing that it has sent.
//!
//! A protocol with one namespace for each connection calls [`Gateway::hand_over`]. One on HTTP calls [`Gateway::locate`] and
//! [`Gateway::relay_request`] for each request.

mod pipe;
mod requests;
mod tunnel;

use std::sync::Arc;

use ticketrail_broker::Subject;
use ticketrail_core::shard::ShardId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

pub(crate) use self::tunnel::TunnelPorts;
use super::Gateway;
use crate::connection::{Reader, Writer};
use crate::limits;
use crate::listen::Connection;
use crate::listen::tunnel::Replay;
use crate::runtime::patiently_for;

/// The node that serves a connection after its namespace is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Served {
    /// This node.
    Here,
    /// Another shard. To the protocol, the client has left.
    Elsewhere,
}

impl Gateway {
    /// Whether the cluster has more than one shard. If not, a protocol needs nothing else of this module.
    #[inline]
    pub fn has_shards(&self) -> bool {
        self.broker.has_shards()
    }

    /// The other shard that has this namespace, as far as this node knows.
    pub fn other_owner(&self, namespace: &str) -> Option<ShardId> {
        self.broker.other_owner(namespace)
    }

    /// The other shard that must serve a call; `None` for this one. The admin socket reaches only this one.
    ///
    /// # Errors
    /// `NO_LEADER` if this node cannot know, or if the call was relayed here by mistake.
    pub async fn locate(
        &self,
        connection: &Connection,
        subject: Subject<'_>,
        deadline: Instant,
    ) -> Result<Option<ShardId>, Problem> {
        if connection.from.is_none() {
            return Ok(None);
        }
        let is_relayed = connection.is_relayed();
        match self.broker.locate(subject, is_relayed, deadline).await? {
            Some(_) if is_relayed => {
                let message = "this namespace has just left its shard; try again";
                Err(Problem::new(Reason::NoLeader, message).retry_after(limits::RETRY_AFTER))
            }
            found => Ok(found),
        }
    }

    /// Passes a connection on to the owner of its namespace, if that is another shard. Only the first call for a connection can.
    ///
    /// Call it after the login and before the first use of a namespace, with all answers so far in `writer`, or written. The owner replays
    /// what the client has sent up to this same call. So nothing before it may have an effect, and its answers must depend only on those bytes.
    ///
    /// # Errors
    /// `NO_LEADER` if the owner cannot be reached: end the connection then. `INVALID_FIELD` if it is too late for this connection.
    pub async fn hand_over(
        self: &Arc<Self>,
        reader: &mut Reader,
        mut writer: Option<&mut Writer>,
        namespace: &str,
    ) -> Result<Served, Problem> {
        if let Some(writer) = &mut writer {
            // What a client has sent before it left is still served.
            drop(writer.flush().await);
        }
        let (connection, recorded) = (reader.connection(), reader.take_recording());
        if connection.has_strayed(namespace) {
            let message = "the namespace's shard has refused this login; connect again";
            return Err(Problem::new(Reason::NoLeader, message));
        }
        let (subject, is_relayed) = (Subject::Namespace(namespace), connection.is_relayed());
        let deadline = Instant::now() + limits::HANDSHAKE_WAIT_MAX;
        let Some(shard) = self.broker.locate(subject, is_relayed, deadline).await? else {
            return Ok(Served::Here);
        };
        let sent = recorded.ok_or_else(|| {
            let message = format!(
                "namespace `{namespace}` is in another shard than this connection; use a new connection for it"
            );
            Problem::new(Reason::InvalidField, message)
        })?;
        let replay = Replay { sent, namespace };
        let open = |_| self.open_tunnel(&connection, shard, replay.clone());
        let tunnel = patiently_for(limits::TUNNEL_WAIT_MAX, open).await?;
        writer.into_iter().for_each(Writer::abandon);
        let (client, stopping) = (reader.give_up(), self.stopping.clone());
        self.streams
            .spawn(pipe::run(client, tunnel, connection, stopping));
        Ok(Served::Elsewhere)
    }
}

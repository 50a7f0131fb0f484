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
use std::sync::atomic::Ordering;

use ticketrail_broker::Subject;
use ticketrail_core::shard::{Shard, ShardId};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

pub(crate) use self::tunnel::{TunnelPorts, TunnelTurns};
use super::Gateway;
use crate::cluster::Tunnel;
use crate::connection::{Reader, Writer};
use crate::limits;
use crate::listen::Connection;
use crate::listen::tunnel::{BEGAN_EARLY, Replay};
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

    /// Notes what this node knows of shards when a connection begins.
    pub(crate) fn prepare_relaying(&self, connection: &Connection) {
        // In this order, since the node may catch up in between.
        let (has_caught_up, has_shards) = (self.broker.knows_users(), self.has_shards());
        let relaying = &connection.relaying;
        relaying.is_recorded.store(has_shards, Ordering::Relaxed);
        let is_early = !has_caught_up && !has_shards;
        relaying.is_early.store(is_early, Ordering::Relaxed);
    }

    /// Closes a connection that began before this node knew of the shards: its protocol has not looked for the owner of its
    /// namespace, and would find it empty here. Call it once this node has caught up.
    pub(super) fn close_if_early(&self, connection: &Connection) -> Result<(), Problem> {
        let is_early = &connection.relaying.is_early;
        if !self.has_shards() {
            is_early.store(false, Ordering::Relaxed);
        }
        if !is_early.load(Ordering::Relaxed) {
            return Ok(());
        }
        connection.client.iter().for_each(|it| it.close.cancel());
        Err(Problem::new(Reason::NoLeader, BEGAN_EARLY).retry_after(limits::RETRY_AFTER))
    }

    /// The shard of this node.
    pub fn own_shard(&self) -> ShardId {
        self.broker.own_shard()
    }

    /// All shards that this node knows, `main` first.
    pub fn shards(&self) -> Vec<Shard> {
        let known = |id| self.broker.shard(ShardId(id));
        (0..=ShardId::LAST.0).filter_map(known).collect()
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
        if connection.from.is_none() && !matches!(subject, Subject::Named(_)) {
            return Ok(None);
        }
        let is_relayed = connection.is_relayed();
        match self.broker.locate(subject, is_relayed, deadline).await? {
            Some(_) if is_relayed => Err(Problem::left_its_shard(limits::RETRY_AFTER)),
            Some(_) if connection.from.is_none() => {
                let message = "the admin socket reaches only its node's shard; use --endpoints";
                Err(Problem::new(Reason::ShardNotReady, message))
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
    /// `NO_LEADER` if the owner cannot be reached, or its refusal of the login: end the connection then. `INVALID_FIELD` if it is too late for this connection.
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
        reader.end_replay(namespace).await?;
        let (connection, recorded) = (reader.connection(), reader.take_recording());
        let Some(shard) = self.owner_of(&connection, namespace).await? else {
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
        let mut tunnel = patiently_for(limits::TUNNEL_WAIT_MAX, open).await?;
        let is_served = self.is_served(&mut tunnel).await?;
        writer.into_iter().for_each(Writer::abandon);
        let (client, stopping) = (reader.give_up(), self.stopping.clone());
        if is_served {
            self.streams
                .spawn(pipe::run(client, tunnel, connection, stopping));
        }
        Ok(Served::Elsewhere)
    }

    /// The other shard that has this namespace; `None` for this one. Unlike [`Self::locate`], it also names one to a relayed client.
    ///
    /// # Errors
    /// `NO_LEADER` if this node cannot know.
    pub async fn owner_of(
        &self,
        connection: &Connection,
        namespace: &str,
    ) -> Result<Option<ShardId>, Problem> {
        let (subject, is_relayed) = (Subject::Namespace(namespace), connection.is_relayed());
        let deadline = Instant::now() + limits::HANDSHAKE_WAIT_MAX;
        self.broker.locate(subject, is_relayed, deadline).await
    }

    /// Opens a connection to the same port of another shard, on which the protocol speaks for its client, from the login on.
    ///
    /// # Errors
    /// `NO_LEADER` if that shard cannot be reached.
    pub async fn connect_for(
        &self,
        connection: &Connection,
        shard: ShardId,
    ) -> Result<Box<dyn Tunnel>, Problem> {
        let open = |_| self.open_tunnel(connection, shard, Replay::default());
        patiently_for(limits::TUNNEL_WAIT_MAX, open).await
    }
}

//! Opens and accepts tunnels. Each begins with a `TunnelRequest` and a `TunnelResponse`, behind their lengths. After a replay, the owner
//! sends its verdict in the same way: a `Refusal`, which is empty if it serves the client.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use prost::Message;
use ticketrail_core::shard::ShardId;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::{TunnelRequest, TunnelResponse};
use ticketrail_proto::v1::Refusal;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

use crate::cluster::Tunnel;
use crate::gateway::Gateway;
use crate::limits;
use crate::listen::tunnel::{Replay, framed, lock};
use crate::listen::{Accepted, Acceptor, Connection, Opening};
use crate::tls::{Party, Protection, required_of_client};

/// Room for a client's certificate beside the replay.
const MESSAGE_BYTES_MAX: usize = 2 * limits::REPLAY_BYTES_MAX;

/// Where relayed clients join those of a port.
pub(crate) struct TunnelPorts {
    pub(crate) acceptor: Arc<Acceptor>,
    pub(crate) ports: BTreeMap<&'static str, (Opening, mpsc::Sender<Accepted>)>,
}

/// Bounds the tunnels that are opening, by the address of their node.
#[derive(Default)]
pub(crate) struct TunnelTurns(Mutex<BTreeMap<String, Arc<Semaphore>>>);

impl TunnelTurns {
    fn of(&self, address: &str) -> Arc<Semaphore> {
        let mut all = lock(&self.0);
        all.retain(|_, turns| Arc::strong_count(turns) > 1);
        let new = || Arc::new(Semaphore::new(limits::TUNNELS_OPENING_MAX));
        Arc::clone(all.entry(address.to_owned()).or_insert_with(new))
    }
}

impl Gateway {
    /// Tries each member of the shard once. Successive tunnels begin with different ones.
    pub(super) async fn open_tunnel(
        &self,
        connection: &Connection,
        shard: ShardId,
        replay: Replay<'_>,
    ) -> Result<Box<dyn Tunnel>, Problem> {
        if connection.protection == Protection::Exposed
            && self.encryption.refuses_plain(Party::Client)
        {
            return Err(required_of_client(connection.login.source().tls_scheme()));
        }
        let mut shard = self.broker.shard(shard).unwrap_or_default();
        if shard.nodes.is_empty() && !shard.name.is_empty() {
            return Err(ticketrail_broker::not_attached(&shard));
        }
        let request = connection.tunnel_request(shard.cluster_id, replay);
        let has_secrets = connection.login.source().is_private() && self.broker.has_users();
        let first = self.tunnels_opened.fetch_add(1, Ordering::Relaxed);
        let first = first % shard.nodes.len().max(1);
        shard.nodes.rotate_left(first);
        let mut why = String::new();
        for node in &shard.nodes {
            let open = async {
                let mut tunnel = self.control.dial_tunnel(&node.peer).await?;
                if has_secrets && !tunnel.is_private() {
                    let why = "a login cannot be relayed without TLS between the nodes";
                    return Err(io::Error::other(why));
                }
                send(&mut tunnel, &request).await?;
                match receive::<TunnelResponse>(&mut tunnel).await?.refusal {
                    why if why.is_empty() => Ok(tunnel),
                    why => Err(io::Error::other(why)),
                }
            };
            // Each wait has its own time, so that no handshake is begun only to be given up.
            let turns = self.tunnel_turns.of(&node.peer);
            let opened = match timeout(limits::TUNNEL_WAIT_MAX, turns.acquire()).await {
                Ok(_turn) => timeout(limits::TUNNEL_WAIT_MAX, open).await,
                Err(late) => Err(late),
            };
            match opened.unwrap_or_else(|_| Err(io::Error::other("no answer in time"))) {
                Ok(mut tunnel) => match confirm(&mut tunnel).await {
                    Ok(()) => return Ok(tunnel),
                    Err(error) => why = format!(" (node {}: {error})", node.id),
                },
                Err(error) => why = format!(" (node {}: {error})", node.id),
            }
        }
        let message = format!("no node of shard `{}` can be used now{why}", shard.name);
        Err(Problem::new(Reason::NoLeader, message).retry_after(limits::RETRY_AFTER))
    }

    /// Waits for the end of a replay. Returns `false` without a verdict, when the owner may have run a part of it.
    pub(super) async fn is_served(&self, tunnel: &mut Box<dyn Tunnel>) -> Result<bool, Problem> {
        let verdict = tokio::select! {
            verdict = timeout(2 * limits::HANDSHAKE_WAIT_MAX, receive(tunnel)) => verdict,
            () = self.stopping.ends() => return Ok(false),
        };
        let Ok(Ok(Refusal {
            reason, message, ..
        })) = verdict
        else {
            return Ok(false);
        };
        if reason.is_empty() {
            return Ok(true);
        }
        let reason = Reason::parse(&reason).unwrap_or(Reason::NoLeader);
        Err(Problem::new(reason, message))
    }

    /// Serves the client that a node of another shard relays through this connection.
    ///
    /// # Errors
    /// The connection breaks before it is accepted or refused.
    pub async fn accept_tunnel(&self, mut tunnel: Accepted) -> io::Result<()> {
        let request = timeout(limits::HANDSHAKE_WAIT_MAX, receive(&mut tunnel)).await?;
        let request: TunnelRequest = request?;
        let port = self.adopt(&mut tunnel, &request);
        let refusal = port.as_ref().err().cloned().unwrap_or_default();
        send(&mut tunnel, &TunnelResponse { refusal }).await?;
        if let Ok(port) = port {
            timeout(limits::HANDSHAKE_WAIT_MAX, tunnel.read_u8()).await??;
            tunnel.replay(request.replay);
            // A port closes when the node stops.
            drop(port.send(tunnel).await);
        }
        Ok(())
    }

    fn adopt(
        &self,
        tunnel: &mut Accepted,
        request: &TunnelRequest,
    ) -> Result<&mpsc::Sender<Accepted>, String> {
        // Nodes that have all lost their disks have the same id again, but no shards.
        let is_meant = request.cluster_id[..] == self.cluster_id.to_be_bytes() && self.has_shards();
        let all = self.tunnel_ports.get().filter(|_| is_meant);
        let all = all.ok_or("it is not a member of that shard; after a restore, attach it with `ticketrail shard create`")?;
        let serves = self.check_serving().and_then(|()| self.check_quorum());
        serves.map_err(|problem| problem.message().to_owned())?;
        let protocol = request.protocol.as_str();
        let (opening, port) = (all.ports.get(protocol)).ok_or_else(|| {
            format!("it has no port for {protocol}; give all nodes the same ports")
        })?;
        let listener = self.listeners.iter().find(|(name, _)| *name == protocol);
        let number = listener.map_or(0, |(_, address)| address.port());
        all.acceptor.adopt(tunnel, request, (*opening, number))?;
        Ok(port)
    }
}

/// The owner runs a replay only after this. Otherwise one that has answered too late would run it, and so would the next.
async fn confirm(tunnel: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    tunnel.write_u8(1).await?;
    tunnel.flush().await
}

async fn send(to: &mut (impl AsyncWrite + Unpin), message: &impl Message) -> io::Result<()> {
    to.write_all(&framed(message)).await?;
    to.flush().await
}

/// Reads not a byte more than the message.
async fn receive<M: Message + Default>(from: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let length = from.read_u32_le().await? as usize;
    if length > MESSAGE_BYTES_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = vec![0; length];
    from.read_exact(&mut bytes).await?;
    M::decode(Bytes::from(bytes)).map_err(io::Error::other)
}

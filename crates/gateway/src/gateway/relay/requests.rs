//! Relays single requests of HTTP/1 and HTTP/2. A connection has one tunnel to each shard that it uses.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{Request, Response, Version};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use ticketrail_core::shard::ShardId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, timeout_at};

use crate::gateway::Gateway;
use crate::limits;
use crate::listen::tunnel::{Replay, Sender, lock};
use crate::listen::{Connection, RelayedBody};
use crate::runtime::Cancellable;

impl Gateway {
    /// Sends a request to another shard, and returns the head of its answer.
    ///
    /// # Errors
    /// `NO_LEADER` if it was not sent, as when no tunnel is open at `send_by`, and `OUTCOME_UNKNOWN` if the tunnel has broken since.
    #[inline(never)]
    pub fn relay_request<'a>(
        &'a self,
        connection: &'a Connection,
        shard: ShardId,
        request: Request<RelayedBody>,
        send_by: Option<Instant>,
    ) -> BoxFuture<'a, Result<Response<Incoming>, Problem>> {
        Box::pin(async move {
            let send = self.send(connection, shard, request);
            let sent = match send_by {
                Some(send_by) => timeout_at(send_by, send).await,
                None => Ok(send.await),
            };
            let answer = sent.unwrap_or_else(|_| {
                let name = self.broker.shard(shard).unwrap_or_default().name;
                let message = format!("no node of shard `{name}` has answered in time");
                Err(Problem::new(Reason::NoLeader, message).retry_after(limits::RETRY_AFTER))
            })?;
            let answer = answer.await;
            answer.map_err(|_| Problem::outcome_unknown(limits::RETRY_AFTER))
        })
    }

    /// Lets the next request choose a node of that shard again, as a client would after this answer. Open calls keep their tunnel.
    pub fn leave_tunnel(&self, connection: &Connection, shard: ShardId) {
        lock(&connection.relaying.tunnels).remove(&shard);
    }

    /// Cuts the tunnels of a connection when this node stops, since only their owner could end a relayed stream in order. Never resolves.
    pub async fn cut_tunnels_at_stop(self: Arc<Self>, connection: Arc<Connection>) {
        self.stopping.drains().await;
        connection.relaying.ended.cancel();
        std::future::pending().await
    }

    /// Nothing is sent before its last step.
    async fn send(
        &self,
        connection: &Connection,
        shard: ShardId,
        request: Request<RelayedBody>,
    ) -> Result<BoxFuture<'static, hyper::Result<Response<Incoming>>>, Problem> {
        let slot = Arc::clone(lock(&connection.relaying.tunnels).entry(shard).or_default());
        let mut slot = slot.lock().await;
        let mut open = slot.take();
        let is_ready = match &mut open {
            Some(Sender::Http1(sender)) => sender.ready().await.is_ok(),
            Some(Sender::Http2(sender)) => sender.ready().await.is_ok(),
            None => false,
        };
        let sender = match open.filter(|_| is_ready) {
            Some(sender) => sender,
            None => self.connect(connection, shard, request.version()).await?,
        };
        Ok(match slot.insert(sender) {
            Sender::Http1(sender) => sender.send_request(request).boxed(),
            Sender::Http2(sender) => sender.send_request(request).boxed(),
        })
    }

    /// The tunnel's task ends with the client's connection at the latest. It is then cut before any of its calls is cancelled, since the
    /// owner takes a cancelled call for a goodbye, and a broken connection for a client that may come back.
    async fn connect(
        &self,
        connection: &Connection,
        shard: ShardId,
        version: Version,
    ) -> Result<Sender, Problem> {
        let tunnel = self
            .open_tunnel(connection, shard, Replay::default())
            .await?;
        let ended = connection.relaying.ended.clone();
        let tunnel = TokioIo::new(Cancellable::new(tunnel, Some(ended), "the client has left"));
        let broken = |error: hyper::Error| {
            let message = format!("the connection to the namespace's shard broke: {error}");
            Problem::new(Reason::NoLeader, message).retry_after(limits::RETRY_AFTER)
        };
        if version != Version::HTTP_2 {
            let (sender, task) = http1::handshake(tunnel).await.map_err(broken)?;
            tokio::spawn(task);
            return Ok(Sender::Http1(sender));
        }
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .initial_stream_window_size(limits::TUNNEL_WINDOWS_BYTES.0)
            .initial_connection_window_size(limits::TUNNEL_WINDOWS_BYTES.1)
            .keep_alive_interval(limits::TUNNEL_PING_EVERY)
            .keep_alive_timeout(limits::TUNNEL_PING_EVERY);
        let (sender, task) = builder.handshake(tunnel).await.map_err(broken)?;
        tokio::spawn(task);
        Ok(Sender::Http2(sender))
    }
}

//! The listener for other nodes. Each connection speaks either gRPC or our own pipeline protocol (see `wire`).

use std::io;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;

use futures::stream::{self, StreamExt};
use ticketrail_gateway::listen::{Accepted, Incoming, Opening};
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_gateway::tls::{Encryption, Party, Protection, required_of_node};
use ticketrail_proto::peer::peer_service_server::PeerServiceServer;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::Request;
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::Server;
use tonic::transport::server::Connected;

use super::PeerEndpoint;
use super::wire::{self, Kind};
use crate::limits;

/// What the listener expects at the start of a connection from another node.
pub(crate) const OPENING: Opening = Opening {
    greeting_bytes: limits::GREETING_BYTES,
    ..Opening::new("peer")
};

/// Serves the other nodes until `stop`.
pub(crate) async fn serve(connections: Incoming, endpoint: PeerEndpoint, stop: CancellationToken) {
    let only_nodes = only_nodes(endpoint.peers.encryption().clone());
    let service = PeerServiceServer::new(endpoint.clone())
        .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
    let all = Demultiplexer {
        connections,
        pipelines: JoinSet::new(),
        told: LogThrottle::default(),
        endpoint,
    };
    let calls = stream::unfold(all, |mut all| async move {
        let next = Pin::new(Io(all.next().await?));
        Some((io::Result::Ok(next), all))
    });
    let serving = peer_server()
        .add_service(InterceptedService::new(service, only_nodes))
        .serve_with_incoming_shutdown(calls, stop.cancelled_owned());
    if let Err(error) = serving.await {
        tracing::error!(what = "peers", %error, "a listener ended");
    }
}

fn peer_server() -> Server {
    Server::builder()
        .initial_stream_window_size(limits::PEER_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(limits::PEER_CONNECTION_WINDOW_BYTES)
        .max_concurrent_streams(limits::PEER_STREAMS_MAX)
        .http2_max_header_list_size(limits::METADATA_BYTES_MAX)
        .http2_keepalive_interval(Some(limits::KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(limits::KEEPALIVE_TIMEOUT))
}

/// Refuses the plain calls of other nodes where TLS is required, before their messages are read.
fn only_nodes(encryption: Encryption) -> impl Interceptor + Clone {
    move |request: Request<()>| {
        let is_plain = request.extensions().get::<Protection>() != Some(&Protection::Tls);
        match is_plain && encryption.refuses_plain(Party::Node) {
            true => Err(required_of_node().into_status()),
            false => Ok(request),
        }
    }
}

/// Sorts incoming peer connections: serves pipeline connections itself until it is dropped, and yields the rest for gRPC.
struct Demultiplexer {
    connections: Incoming,
    pipelines: JoinSet<io::Result<()>>,
    told: LogThrottle,
    endpoint: PeerEndpoint,
}

impl Demultiplexer {
    /// Returns the next connection that is not a pipeline.
    async fn next(&mut self) -> Option<Accepted> {
        loop {
            tokio::select! {
                connection = self.connections.next() => match connection? {
                    connection if connection.pipeline().is_some() => {
                        self.pipelines.spawn(serve_pipeline(self.endpoint.clone(), connection));
                    }
                    other => return Some(other),
                },
                Some(ended) = self.pipelines.join_next(), if !self.pipelines.is_empty() => match ended {
                    Ok(Ok(())) => {}
                    Ok(Err(why)) => {
                        self.told.again(|| tracing::info!(%why, "a peer's pipeline was closed"));
                    }
                    Err(error) => tracing::error!(%error, "a peer's pipeline ended"),
                },
            }
        }
    }
}

async fn serve_pipeline(endpoint: PeerEndpoint, mut connection: Accepted) -> io::Result<()> {
    let kind = Kind::accept(&mut connection).await?;
    if let Some(socket) = connection.pipeline().filter(|_| kind != Kind::Tunnel) {
        wire::set_keepalive(socket)?;
    }
    match kind {
        Kind::Tunnel => endpoint.gateway.accept_tunnel(connection).await,
        Kind::Entries => endpoint.append(connection).await,
        Kind::Forwards => endpoint.take_forwards(connection).await,
    }
}

/// Lets us implement tonic's `Connected` for a connection. `Pin<Io>` gets `AsyncRead` and `AsyncWrite` through `DerefMut`.
struct Io(Accepted);

impl Deref for Io {
    type Target = Accepted;

    fn deref(&self) -> &Accepted {
        &self.0
    }
}

impl DerefMut for Io {
    fn deref_mut(&mut self) -> &mut Accepted {
        &mut self.0
    }
}

impl Connected for Pin<Io> {
    type ConnectInfo = Protection;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.connection().protection
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    /// Whether `server` disconnects a client that sends the HTTP/2 preface and then answers no ping for ten minutes.
    async fn cuts_off_who_is_silent(mut server: Server) -> bool {
        let (mut client, connection) = tokio::io::duplex(1 << 16);
        let incoming = futures::stream::iter([std::io::Result::Ok(connection)])
            .chain(futures::stream::pending());
        let serving = server
            .add_routes(tonic::service::Routes::default())
            .serve_with_incoming(incoming);
        let empty_settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
        let greeting = [&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &empty_settings].concat();
        client.write_all(&greeting).await.unwrap();
        let mut heard = Vec::new();
        tokio::select! {
            _ = serving => panic!("the server has ended"),
            _ = client.read_to_end(&mut heard) => true,
            () = tokio::time::sleep(Duration::from_secs(600)) => false,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_answers_no_ping_is_cut_off() {
        assert!(cuts_off_who_is_silent(peer_server()).await);
    }
}

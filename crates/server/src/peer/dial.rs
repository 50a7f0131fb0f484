//! Opens this node's connections to other nodes.
//!
//! A node with certificates always tries TLS first. While the policy allows it, it then falls back to a plain connection, so that a
//! cluster can get its certificates node by node. A node without TLS just closes a connection that begins with a handshake.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hyper_util::rt::TokioIo;
use ticketrail_gateway::runtime::Cancellable;
use ticketrail_gateway::tls::{Encryption, Party};
use ticketrail_tls::{HandshakeError, HandshakeFailure, NodeProtocol, Stream, connect_tcp};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;

use super::channel::PeerChannel;
use crate::limits;

/// Opens connections to the peer port of one other node.
pub(super) struct Dialer {
    pub(super) address: String,
    encryption: Encryption,
    fallback: Mutex<Option<Fallback>>,
}

/// The plain connections that were opened because TLS failed.
struct Fallback {
    why: String,
    end: CancellationToken,
}

/// A connection to another node. Once TLS works, this node closes its plaintext connections itself rather than rely on the peer.
pub(super) type Dialled = Cancellable<Stream<TcpStream>>;

impl Dialer {
    pub(super) fn new(address: &str, encryption: Encryption) -> Arc<Self> {
        Arc::new(Self {
            address: address.to_owned(),
            encryption,
            fallback: Mutex::default(),
        })
    }

    /// The settings of a channel, for [`Self::channel`].
    pub(super) fn endpoint(&self) -> Result<Endpoint, String> {
        endpoint(&self.address)
    }

    /// A channel for gRPC, which connects when it is used.
    pub(super) fn channel(self: &Arc<Self>, endpoint: &Endpoint) -> PeerChannel {
        let dialer = Arc::clone(self);
        PeerChannel(endpoint.connect_with_connector_lazy(service_fn(move |_| {
            let dialer = Arc::clone(&dialer);
            async move {
                in_time(dialer.dial(NodeProtocol::Calls))
                    .await
                    .map(TokioIo::new)
            }
        })))
    }

    /// Opens a connection. The caller bounds the time.
    pub(super) async fn dial(&self, protocol: NodeProtocol) -> io::Result<Dialled> {
        let (stream, end) = match self.with_tls(protocol).await? {
            Attempt::Done(stream) => (stream, None),
            Attempt::Failed(error) => {
                let end = self.encryption.end_of_exposed(Party::Node);
                if self.encryption.refuses_plain(Party::Node) {
                    return Err(refused(&error));
                }
                let stream = Stream::plain(connect(&self.address).await?);
                (stream, Some(self.fall_back(&error, end)))
            }
        };
        Ok(Cancellable::new(
            stream,
            end,
            "this plaintext connection is being replaced by TLS",
        ))
    }

    /// Tries a handshake, and nothing else.
    pub(super) async fn try_tls(&self) -> Result<(), String> {
        match in_time(self.with_tls(NodeProtocol::Calls)).await {
            Ok(Attempt::Done(_)) => Ok(()),
            Ok(Attempt::Failed(error)) => Err(error.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Why this node has fallen back to plain connections, if it has.
    pub(super) fn why_plain(&self) -> Option<String> {
        let fallback = self.fallback();
        let fallback = fallback
            .as_ref()
            .filter(|fallback| !fallback.end.is_cancelled());
        fallback.map(|fallback| fallback.why.clone())
    }

    /// Connects, and tries a TLS handshake if this node uses TLS between nodes.
    async fn with_tls(&self, protocol: NodeProtocol) -> io::Result<Attempt> {
        let stream = connect(&self.address).await.inspect_err(|error| {
            if error.kind() == io::ErrorKind::ConnectionRefused {
                self.end_fallback();
            }
        })?;
        let Some(certificates) = self.encryption.certificates(Party::Node) else {
            return Ok(Attempt::Done(Stream::plain(stream)));
        };
        Ok(match certificates.connect_node(stream, protocol).await {
            Ok(stream) => {
                self.end_fallback();
                Attempt::Done(stream)
            }
            Err(error) => {
                note_failure(&self.encryption, Party::Node, &self.address, &error);
                Attempt::Failed(error)
            }
        })
    }

    /// Records a fallback to plaintext. Returns the token that cancels all plaintext connections to this peer: the existing one, or `end`.
    fn fall_back(&self, error: &HandshakeError, end: CancellationToken) -> CancellationToken {
        let why = error.to_string();
        let mut fallback = self.fallback();
        let before = fallback.take().filter(|before| !before.end.is_cancelled());
        let end = before.map_or(end, |before| before.end);
        fallback.insert(Fallback { why, end }).end.clone()
    }

    fn end_fallback(&self) {
        if let Some(fallback) = self.fallback().take() {
            fallback.end.cancel();
        }
    }

    fn fallback(&self) -> MutexGuard<'_, Option<Fallback>> {
        self.fallback.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

enum Attempt {
    Done(Stream<TcpStream>),
    Failed(HandshakeError),
}

/// A channel to a member's port for clients. It tries TLS first, and falls back to plain if the policy allows.
pub(crate) fn channel_to_client_port(
    address: &str,
    encryption: &Encryption,
) -> Result<Channel, String> {
    let (endpoint, address, encryption) =
        (endpoint(address)?, address.to_owned(), encryption.clone());
    Ok(endpoint.connect_with_connector_lazy(service_fn(move |_| {
        let dialled = dial_client_port(address.clone(), encryption.clone());
        async move { dialled.await.map(TokioIo::new) }
    })))
}

async fn dial_client_port(
    address: String,
    encryption: Encryption,
) -> io::Result<Stream<TcpStream>> {
    if let Some(certificates) = encryption.certificates(Party::Client) {
        let error = match certificates.connector_as_node().connect(&address).await {
            Ok(stream) => return Ok(stream),
            Err(error) => error,
        };
        note_failure(&encryption, Party::Client, &address, &error);
        if error.failure() == HandshakeFailure::Connection {
            return Err(io::Error::other(error));
        }
        if encryption.refuses_plain(Party::Client) {
            return Err(refused(&error));
        }
    }
    Ok(Stream::plain(connect(&address).await?))
}

/// Records a failed handshake, unless the peer simply has no TLS and the policy for `port` allows plaintext.
fn note_failure(encryption: &Encryption, port: Party, address: &str, error: &HandshakeError) {
    if error.failure() != HandshakeFailure::NotTls || encryption.refuses_plain(port) {
        encryption.handshake_failed(Party::Node, address, error);
    }
}

fn refused(error: &HandshakeError) -> io::Error {
    let advice = match error.failure() {
        HandshakeFailure::NotTls => {
            ": give it a certificate. If the cluster has gone back to plaintext while this node was down, stop this node, delete \
             `tls-policy` in its data directory, and remove `tls.require`"
        }
        HandshakeFailure::Connection => return io::Error::other(error.to_string()),
        HandshakeFailure::Untrusted | HandshakeFailure::Refused => "",
    };
    io::Error::other(format!("TLS is required, but {error}{advice}"))
}

/// Always uses the scheme `http`: with `https`, tonic would try to do the TLS handshake itself.
fn endpoint(address: &str) -> Result<Endpoint, String> {
    Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| format!("`{address}` is not an address: {error}"))
}

async fn connect(address: &str) -> io::Result<TcpStream> {
    connect_tcp(address, limits::PEER_CONNECT_WAIT_MAX).await
}

pub(super) async fn in_time<T>(connecting: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let connected = timeout(limits::PEER_CONNECT_WAIT_MAX, connecting).await;
    connected.unwrap_or_else(|_| Err(io::Error::other("no connection in time")))
}

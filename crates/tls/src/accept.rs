//! A node's handshakes: with clients, and with other nodes in both directions.

pub(crate) mod certificates;
pub(crate) mod client_certificate;
pub(crate) mod settings;

use std::num::NonZero;
use std::sync::Arc;

use rustls::server::{Acceptor, ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, TlsConnector};

use self::certificates::Certificates;
use self::settings::{BetweenNodes, Checked};
use crate::error::{HandshakeError, HandshakeFailure};
use crate::identity::Identity;
use crate::limits;
use crate::provider::{HAS_THE_VERSIONS, provider};
use crate::stream::{ReadAhead, Stream};
use crate::trust::client_config::{builder, without_sessions};
use crate::trust::verify::{AnyClient, name_of};
use crate::x509::certificate::quoted;

/// The byte that a node sends after accepting a peer's certificate. In TLS 1.3, the peer's handshake ends before it knows the result.
const WELCOME: u8 = 1;

/// Whether a connection that begins with this byte begins a TLS handshake. HTTP begins with a letter.
#[must_use]
pub fn begins_with_tls(first_byte: u8) -> bool {
    first_byte == 22
}

/// What a client speaks inside of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientProtocol {
    /// gRPC, over HTTP/2.
    Grpc,
    /// HTTP/1.1.
    Http,
    /// A protocol without a name in ALPN. Its clients are asked for a certificate, as those of gRPC are.
    Other,
}

impl ClientProtocol {
    pub(crate) fn alpn(self) -> Option<&'static [u8]> {
        match self {
            Self::Grpc => Some(b"h2"),
            Self::Http => Some(b"http/1.1"),
            Self::Other => None,
        }
    }
}

/// What another node speaks inside of TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeProtocol {
    /// gRPC calls.
    Calls,
    /// An ordered pipeline.
    Pipeline,
    /// A client that a node of another shard relays.
    Tunnel,
}

impl NodeProtocol {
    const ALL: [Self; 3] = [Self::Calls, Self::Pipeline, Self::Tunnel];

    fn alpn(self) -> &'static [u8] {
        match self {
            Self::Calls => b"ticketrail-calls",
            Self::Pipeline => b"ticketrail-pipeline",
            Self::Tunnel => b"ticketrail-tunnel",
        }
    }
}

/// The rustls configurations for one set of certificates.
#[derive(Debug)]
pub(crate) struct Configs {
    pub(crate) checked: Checked,
    grpc: Arc<ServerConfig>,
    http: Arc<ServerConfig>,
    other: Arc<ServerConfig>,
    nodes: Option<(Arc<ServerConfig>, ClientConfig)>,
}

impl Configs {
    pub(crate) fn new(checked: Checked) -> Self {
        let by_name = Arc::new(ByName {
            for_clients: checked.for_clients.clone(),
            for_nodes: checked.nodes.as_ref().map(|nodes| nodes.identity.clone()),
        });
        let for_clients = |protocol: ClientProtocol| {
            let config = ServerConfig::builder_with_provider(provider())
                .with_safe_default_protocol_versions()
                .expect(HAS_THE_VERSIONS);
            // Do not request a client certificate over HTTP, because a browser would prompt its user for one.
            let asks = protocol != ClientProtocol::Http && checked.trust_of_clients().is_some();
            let config = match asks {
                true => config.with_client_cert_verifier(Arc::new(AnyClient)),
                false => config.with_no_client_auth(),
            };
            let config = config.with_cert_resolver(by_name.clone());
            serving(config, protocol.alpn().as_slice())
        };
        Self {
            grpc: for_clients(ClientProtocol::Grpc),
            http: for_clients(ClientProtocol::Http),
            other: for_clients(ClientProtocol::Other),
            nodes: checked.nodes.as_ref().map(for_nodes),
            checked,
        }
    }
}

fn for_nodes(nodes: &BetweenNodes) -> (Arc<ServerConfig>, ClientConfig) {
    let own = Arc::new(SingleCertAndKey::from(Arc::clone(
        &nodes.identity.certified,
    )));
    let accepting = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .expect(HAS_THE_VERSIONS)
        .with_client_cert_verifier(Arc::new(nodes.verifier.clone()))
        .with_cert_resolver(own.clone());
    let protocols = NodeProtocol::ALL.map(NodeProtocol::alpn);
    let connecting = builder(nodes.verifier.clone()).with_client_cert_resolver(own);
    (serving(accepting, &protocols), without_sessions(connecting))
}

/// Sets the ALPN protocols and disables session resumption, which is not worth its memory: connections are long-lived, and clients
/// that reconnect in a burst had their sessions on another node.
fn serving(mut config: ServerConfig, protocols: &[&[u8]]) -> Arc<ServerConfig> {
    config.alpn_protocols = protocols.iter().map(|name| name.to_vec()).collect();
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}

/// Picks the certificate by SNI: `for_nodes` if only that one has the requested name (as for a joining node), otherwise `for_clients`.
#[derive(Debug)]
struct ByName {
    for_clients: Identity,
    for_nodes: Option<Identity>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let has_name = |identity: &Identity| {
            let name = hello.server_name();
            name.is_some_and(|name| identity.leaf().has_name(name))
        };
        let is_meant = |identity: &&Identity| has_name(identity) && !has_name(&self.for_clients);
        let shown = self.for_nodes.as_ref().filter(is_meant);
        Some(Arc::clone(&shown.unwrap_or(&self.for_clients).certified))
    }
}

/// Limits how many handshakes are computed at a time. When a node stops, thousands of clients reconnect to the others at once.
/// Their handshakes must delay neither Raft's heartbeats nor the handshakes between nodes.
#[derive(Debug)]
pub(crate) struct HandshakeTurns {
    of_clients: Arc<Semaphore>,
    of_nodes: Arc<Semaphore>,
}

impl HandshakeTurns {
    pub(crate) fn new() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self {
            of_clients: Arc::new(Semaphore::new(cores.div_ceil(2))),
            of_nodes: Arc::new(Semaphore::new(1)),
        }
    }
}

impl Certificates {
    /// Shakes hands with a client. The caller bounds the time.
    ///
    /// # Errors
    /// See [`HandshakeFailure`].
    pub async fn accept_client<S>(
        &self,
        stream: S,
        protocol: ClientProtocol,
    ) -> Result<Stream<S>, HandshakeError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let config = match protocol {
            ClientProtocol::Grpc => Arc::clone(&self.configs().grpc),
            ClientProtocol::Http => Arc::clone(&self.configs().http),
            ClientProtocol::Other => Arc::clone(&self.configs().other),
        };
        let stream = accept(stream, config, |_| &self.turns().of_clients).await?;
        Ok(Stream::tls(stream))
    }

    /// Shakes hands with another node, which must show the certificate of a node. The caller bounds the time.
    ///
    /// # Errors
    /// See [`HandshakeFailure`].
    pub async fn accept_node<S>(
        &self,
        stream: S,
    ) -> Result<(Stream<S>, NodeProtocol), HandshakeError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let configs = self.configs();
        let (config, _) = configs.nodes.as_ref().ok_or_else(not_between_nodes)?;
        let turns = |hello: ClientHello<'_>| {
            // Relayed clients are many, and come again at once while a shard has no leader. Among the nodes they would keep it so.
            let mut asked = hello.alpn().into_iter().flatten();
            match asked.any(|it| it == NodeProtocol::Tunnel.alpn()) {
                true => &self.turns().of_clients,
                false => &self.turns().of_nodes,
            }
        };
        let mut stream = accept(stream, Arc::clone(config), turns).await?;
        let (_, connection) = stream.get_mut();
        connection.set_buffer_limit(Some(limits::NODE_WRITE_BYTES));
        let is_chosen = |it: &NodeProtocol| connection.alpn_protocol() == Some(it.alpn());
        let protocol = NodeProtocol::ALL.into_iter().find(is_chosen);
        let protocol = protocol.unwrap_or(NodeProtocol::Calls);
        stream.write_u8(WELCOME).await?;
        stream.flush().await?;
        Ok((Stream::tls(stream), protocol))
    }

    /// Shakes hands on a connection to another node. It returns when each has accepted the other. The caller bounds the time.
    ///
    /// # Errors
    /// See [`HandshakeFailure`].
    pub async fn connect_node<S>(
        &self,
        stream: S,
        protocol: NodeProtocol,
    ) -> Result<Stream<S>, HandshakeError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let configs = self.configs();
        let both = configs.nodes.as_ref().zip(configs.checked.nodes.as_ref());
        let ((_, config), nodes) = both.ok_or_else(not_between_nodes)?;
        let mut config = config.clone();
        config.alpn_protocols = vec![protocol.alpn().to_vec()];
        let name = name_of(&nodes.name).expect("the settings' name is checked");
        let connector = TlsConnector::from(Arc::new(config));
        let mut stream = connector.connect(name, ReadAhead::new(stream)).await?;
        let (_, connection) = stream.get_mut();
        connection.set_buffer_limit(Some(limits::NODE_WRITE_BYTES));
        match stream.read_u8().await {
            Ok(_) => Ok(Stream::tls(stream)),
            Err(error) if HandshakeError::is_about_own_certificate(&error) => {
                let own = nodes.identity.leaf();
                let sentence = format!(
                    "it does not accept this node's certificate, which `{}` issued for {}: compare its `tls.ca`, `tls.node_name` and clock",
                    own.issuer,
                    quoted(&own.names)
                );
                Err(HandshakeError::new(HandshakeFailure::Refused, sentence))
            }
            Err(error) => Err(error.into()),
        }
    }
}

async fn accept<'a, S>(
    stream: S,
    config: Arc<ServerConfig>,
    turns: impl FnOnce(ClientHello<'_>) -> &'a Arc<Semaphore>,
) -> Result<TlsStream<ReadAhead<S>>, HandshakeError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let gone = || HandshakeError::new(HandshakeFailure::Connection, "the connection ended");
    // Acquire the handshake permit only after the whole ClientHello has arrived, so that a slow client does not hold one.
    let mut hello = LazyConfigAcceptor::new(Acceptor::default(), ReadAhead::new(stream)).await?;
    let turns = Arc::clone(turns(hello.client_hello()));
    let turn = timeout(limits::TURN_WAIT_MAX, turns.acquire_owned()).await;
    let turn = turn.map_err(|_| gone())?;
    // Skip the handshake if the client has already disconnected. The wasted work would make the next clients time out too.
    if hello.io.has_ended() {
        return Err(gone());
    }
    let computed = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        hello.into_stream(config)
    });
    Ok(computed.await.map_err(|_| gone())?.await?)
}

fn not_between_nodes() -> HandshakeError {
    let sentence = "this node uses no TLS with other nodes";
    HandshakeError::new(HandshakeFailure::NotTls, sentence)
}

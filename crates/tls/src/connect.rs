//! A client's half of the handshake.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::accept::ClientProtocol;
use crate::accept::certificates::Certificates;
use crate::error::{Error, HandshakeError, HandshakeFailure};
use crate::identity::ClientIdentity;
use crate::limits;
use crate::stream::{ReadAhead, Stream};
use crate::trust::Trust;
use crate::trust::client_config::{builder, without_sessions};
use crate::trust::verify::{ExpectedName, Verifier, name_of};

/// Opens encrypted connections to the port for clients. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Connector {
    source: Source,
    shown: Shown,
}

/// The certificate that a connector presents when a node asks for one.
#[derive(Clone, Debug)]
enum Shown {
    Nothing,
    Client(Arc<Mutex<ClientIdentity>>),
    /// The node's certificate for other nodes, if it has one.
    Node(Certificates),
}

#[derive(Clone, Debug)]
enum Source {
    Client(Arc<Mutex<Verifier>>),
    /// The connector trusts the node's current CAs.
    Node(Certificates),
}

impl Connector {
    /// Creates a connector that trusts the given CAs. If they come from a file, it is reloaded whenever a node's certificate is not trusted.
    ///
    /// A node's certificate must be valid for `server_name`. If that is `None`, it must be valid for the host being connected to, or for
    /// [`CLUSTER_NAME`](crate::CLUSTER_NAME).
    ///
    /// # Errors
    /// `server_name` is neither a DNS name nor an IP address.
    pub fn new(trust: Trust, server_name: Option<&str>) -> Result<Self, Error> {
        let expected = match server_name {
            Some(name) => ExpectedName::Name(name_of(name)?),
            None => ExpectedName::HostOrCluster,
        };
        let verifier = Mutex::new(Verifier { trust, expected });
        Ok(Self {
            source: Source::Client(Arc::new(verifier)),
            shown: Shown::Nothing,
        })
    }

    /// A connector with the same trust that shows this certificate to nodes, or none.
    #[must_use]
    pub fn with_identity(&self, identity: Option<ClientIdentity>) -> Self {
        let shown = |identity| Shown::Client(Arc::new(Mutex::new(identity)));
        Self {
            source: self.source.clone(),
            shown: identity.map_or(Shown::Nothing, shown),
        }
    }

    /// Connects to `host:port` within 2 s, and shakes hands for gRPC within 10 s.
    ///
    /// # Errors
    /// See [`HandshakeFailure`].
    pub async fn connect(&self, address: &str) -> Result<Stream<TcpStream>, HandshakeError> {
        self.connect_for(ClientProtocol::Grpc.alpn(), address).await
    }

    async fn connect_for(
        &self,
        alpn: Option<&[u8]>,
        address: &str,
    ) -> Result<Stream<TcpStream>, HandshakeError> {
        let late = |what| HandshakeError::new(HandshakeFailure::Connection, what);
        let stream = connect_tcp(address, limits::CONNECT_WAIT_MAX).await?;
        let verifier = self.verifier();
        let (host, _) = address.rsplit_once(':').unwrap_or((address, ""));
        let name = match &verifier.expected {
            ExpectedName::Name(name) => Ok(name.clone()),
            ExpectedName::Node(name) => name_of(name),
            // Fall back to the cluster name if the host is not a valid DNS name, as with some host names that Docker generates.
            ExpectedName::HostOrCluster => name_of(host).or_else(|_| name_of(limits::CLUSTER_NAME)),
        };
        let name = name.expect("names are checked when they are given");
        let mut config = without_sessions(match self.certified() {
            Some(own) => {
                builder(verifier).with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)))
            }
            None => builder(verifier).with_no_client_auth(),
        });
        config.alpn_protocols = Vec::from_iter(alpn.map(Vec::from));
        let handshake = TlsConnector::from(Arc::new(config)).connect(name, ReadAhead::new(stream));
        let shaken = timeout(limits::HANDSHAKE_WAIT_MAX, handshake).await;
        let shaken = shaken.map_err(|_| late("it did not answer the TLS handshake in time"))?;
        shaken
            .map(Stream::tls)
            .map_err(|error| self.failed(error.into()))
    }

    fn certified(&self) -> Option<Arc<CertifiedKey>> {
        match &self.shown {
            Shown::Nothing => None,
            Shown::Client(shared) => {
                let mut identity = shared.lock().unwrap_or_else(PoisonError::into_inner);
                if let Some(renewed) = identity.read_again() {
                    *identity = renewed;
                }
                Some(Arc::clone(&identity.certified))
            }
            Shown::Node(certificates) => {
                let configs = certificates.configs();
                let nodes = configs.checked.nodes.as_ref()?;
                Some(Arc::clone(&nodes.identity.certified))
            }
        }
    }

    fn verifier(&self) -> Verifier {
        match &self.source {
            Source::Client(shared) => shared
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .clone(),
            Source::Node(certificates) => certificates.verifier(),
        }
    }

    /// Reads the CA file again after an untrusted certificate, since the cluster may have a new CA.
    fn failed(&self, error: HandshakeError) -> HandshakeError {
        if error.failure() == HandshakeFailure::Untrusted
            && let Source::Client(shared) = &self.source
            && let Some(trust) = self.verifier().trust.read_again()
        {
            shared.lock().unwrap_or_else(PoisonError::into_inner).trust = trust;
            let sentence = format!("{error}; that file has changed, and the next attempt uses it");
            return HandshakeError::new(HandshakeFailure::Connection, sentence);
        }
        error
    }
}

impl Certificates {
    /// Returns a connector to any node's client port that presents no certificate. The node's console uses it.
    #[must_use]
    pub fn connector(&self) -> Connector {
        Connector {
            source: Source::Node(self.clone()),
            shown: Shown::Nothing,
        }
    }

    /// A connector for the node's own calls to client ports, such as those of a join. It presents the certificate for nodes.
    #[must_use]
    pub fn connector_as_node(&self) -> Connector {
        Connector {
            source: Source::Node(self.clone()),
            shown: Shown::Node(self.clone()),
        }
    }
}

/// Connects to a server that speaks HTTP/1.1, with TLS if `trust` is given. `host` is written as in a URL.
///
/// # Errors
/// The server cannot be reached, or the handshake fails.
#[doc(hidden)]
pub async fn connect_http1(
    host: &str,
    port: u16,
    trust: Option<Trust>,
) -> io::Result<Stream<TcpStream>> {
    let address = format!("{host}:{port}");
    let Some(trust) = trust else {
        let stream = connect_tcp(&address, limits::CONNECT_WAIT_MAX);
        return stream.await.map(Stream::plain);
    };
    let connector = Connector::new(trust, Some(host.trim_matches(['[', ']'])));
    let connector = connector.map_err(io::Error::other)?;
    let stream = connector.connect_for(None, &address).await;
    stream.map_err(io::Error::other)
}

/// Connects to `host:port` with `TCP_NODELAY`. `wait` is split among the host's addresses, so an unresponsive one cannot use it all up.
///
/// # Errors
/// The host cannot be resolved, or all its addresses failed; the error is then that of the last address.
pub async fn connect_tcp(address: &str, wait: Duration) -> io::Result<TcpStream> {
    let found = timeout(limits::LOOKUP_WAIT_MAX, lookup_host(address)).await;
    let found = found.map_err(|_| io::Error::other("its name was not resolved in time"))??;
    let found: Vec<SocketAddr> = found.collect();
    let share = wait / u32::try_from(found.len().max(1)).unwrap_or(u32::MAX);
    let mut failure = io::Error::other("its name has no address");
    for one in found {
        match timeout(share, TcpStream::connect(one)).await {
            Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Ok(Err(error)) => failure = error,
            Err(_) => failure = io::Error::other("no connection in time"),
        }
    }
    Err(failure)
}

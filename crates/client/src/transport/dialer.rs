//! How a client reaches each of its nodes: plain, with TLS or through a socket, and as which user.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use ticketrail_tls::{ClientIdentity, Coalescing, Connector, KeyPair, Pem};
use tonic::transport::{Channel, Endpoint, Uri};
use tower::ServiceExt;

use super::endpoints::{self, HTTP, INVALID_ENDPOINT, UNIX, address_of};
use super::login::{self, Authorization, Login};
use super::user_agent::USER_AGENT;
use super::{socket, tls};
use crate::error::{Error, Result};

/// The timeout for opening a connection without TLS. The TLS connector has its own timeouts.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(20);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// The largest frame of HTTP/2 that a node may send. The default of 16 KiB is slower, since the node writes each frame separately.
const HTTP2_FRAME_BYTES_MAX: u32 = 256 * 1024;

/// Opens channels with a client's TLS settings and login, both to configured nodes and to nodes discovered later.
#[derive(Debug, Default)]
pub(crate) struct Dialer {
    /// The TLS connector, or `None` for plain connections. It presents no client certificate, so a client with another login can share it.
    connector: Option<Connector>,
    /// The connector that presents the login's certificate.
    with_certificate: Option<Connector>,
    login: Option<Login>,
    authorization: Option<Authorization>,
}

impl Dialer {
    pub(crate) fn new(connector: Option<Connector>, login: Option<Login>) -> Result<Self> {
        let with_certificate = match (&connector, &login) {
            (Some(connector), Some(Login::Certificate { certificate, key })) => {
                Some(with_identity(connector, certificate, key)?)
            }
            _ => None,
        };
        Ok(Self {
            authorization: login.as_ref().map(Authorization::of).transpose()?.flatten(),
            connector,
            with_certificate,
            login,
        })
    }

    pub(crate) fn connector(&self) -> Option<&Connector> {
        self.connector.as_ref()
    }

    pub(crate) fn login(&self) -> Option<&Login> {
        self.login.as_ref()
    }

    pub(crate) fn authorization(&self) -> Option<&Authorization> {
        self.authorization.as_ref()
    }

    /// A channel that connects when first used, and again whenever its connection was lost.
    pub(crate) fn channel(&self, endpoint: &str) -> Result<Channel> {
        if endpoints::is_socket(endpoint) {
            let path = endpoint.strip_prefix(UNIX).unwrap_or(endpoint);
            let transport = tuned(Endpoint::from_static("http://localhost"));
            return Ok(socket::channel(&transport, path.into()));
        }
        let uri = |text: &str| {
            text.parse::<Uri>().map_err(|error| {
                let message = format!("`{endpoint}` is not an endpoint: {error}");
                Error::invalid(INVALID_ENDPOINT, message)
            })
        };
        let plain = uri(&format!("{HTTP}{}", address_of(endpoint)))?;
        let is_local = is_loopback(plain.host().unwrap_or_default());
        let transport = tuned(Endpoint::from(plain));
        match self.with_certificate.as_ref().or(self.connector()) {
            Some(connector) => Ok(tls::channel(
                transport,
                uri(endpoint)?,
                connector.clone(),
                self.with_certificate.is_some(),
            )),
            None if self.authorization.is_some() && !is_local => Err(login::invalid(format!(
                "a token or password is not sent to {endpoint}, because that connection is not encrypted: give the cluster's CA, or write https://"
            ))),
            None => Ok(plain_channel(&transport)),
        }
    }
}

fn plain_channel(transport: &Endpoint) -> Channel {
    let mut tcp = HttpConnector::new();
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let coalescing = tcp.map_response(|io| TokioIo::new(Coalescing::new(io.into_inner())));
    transport.connect_with_connector_lazy(coalescing)
}

fn tuned(transport: Endpoint) -> Endpoint {
    transport
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(HTTP2_FRAME_BYTES_MAX)
        .user_agent(USER_AGENT.as_str())
        .expect("the user agent is made of visible ASCII")
}

fn with_identity(connector: &Connector, certificate: &Path, key: &Path) -> Result<Connector> {
    if login::is_a_secret(certificate) || login::is_a_secret(key) {
        return Err(login::invalid(
            "a certificate and its key are given as the paths of PEM files, not as their text",
        ));
    }
    let read = || {
        let (certificate, key) = (Pem::file(certificate)?, Pem::file(key)?);
        ClientIdentity::read(&KeyPair { certificate, key })
    };
    let identity = read().map_err(|error| login::invalid(error.to_string()))?;
    Ok(connector.with_identity(Some(identity)))
}

/// Whether the host is `localhost` or a loopback address. Other names are not resolved, because their addresses can change.
fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|ip| ip.to_canonical().is_loopback())
}

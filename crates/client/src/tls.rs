//! Whether a client encrypts, whom it trusts, and what it says when a handshake fails.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use ticketrail_tls::{Connector, HandshakeError, HandshakeFailure, Pem, Trust};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;
use tonic::Code;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::client::{Client, ClientOptions};
use crate::endpoints::{self, HTTPS, INVALID_ENDPOINT};
use crate::error::{Error, INVALID_CA, Result, TLS_FAILED};
use crate::login::Login;

/// How long a client with a certificate waits for the server's first byte. A node sends it at once; a proxy may wait for ours.
const FIRST_BYTE_WAIT: Duration = Duration::from_secs(1);

/// What the options say about TLS.
#[derive(Debug, Clone, Default)]
pub(crate) struct TlsOptions {
    pub(crate) ca: Option<Ca>,
    pub(crate) server_name: Option<String>,
    /// A ready connector, which overrides the other two fields.
    pub(crate) connector: Option<Connector>,
}

/// The certificate authorities to trust.
#[derive(Debug, Clone)]
pub(crate) enum Ca {
    File(PathBuf),
    Read(Pem),
}

impl ClientOptions {
    /// Connects with TLS, and trusts only the certificate authorities (CAs) in this PEM file, such as `ticketrail-ca.pem`.
    ///
    /// The file is read when the client is made, and again when a node shows a certificate that is not trusted. So a running program
    /// follows a change of the CA.
    #[must_use]
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.tls.ca = Some(Ca::File(path.into()));
        self
    }

    /// Connects with TLS, and trusts only the CAs in this PEM text.
    #[must_use]
    pub fn ca_pem(mut self, text: impl AsRef<str>) -> Self {
        self.tls.ca = Some(Ca::Read(Pem::text("the given CA", text.as_ref())));
        self
    }

    /// Connects with TLS, and accepts only certificates for this name. By default a node's certificate must be for the host of its
    /// endpoint, or for `ticketrail`.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.tls.server_name = Some(name.into());
        self
    }

    /// Connects as that client does: without TLS, or with its CAs and its server name. Use it for a second client of the same cluster.
    /// The login is no part of this: see [`login_of`](Self::login_of).
    #[must_use]
    pub fn tls_of(mut self, client: &Client) -> Self {
        self.tls = TlsOptions {
            connector: client.shared.pool.way().connector().cloned(),
            ..TlsOptions::default()
        };
        self
    }

    /// For the other crates of Ticketrail. It may change in any release.
    #[doc(hidden)]
    #[must_use]
    pub fn tls_connector(mut self, connector: Connector) -> Self {
        self.tls.connector = Some(connector);
        self
    }

    /// Whether an endpoint without a scheme is one with TLS.
    pub(crate) fn wants_tls(&self) -> bool {
        let tls = &self.tls;
        let has_certificate = matches!(self.login, Some(Login::Certificate { .. }));
        tls.ca.is_some() || tls.server_name.is_some() || tls.connector.is_some() || has_certificate
    }
}

impl Client {
    /// Whether its connections use TLS. All of them do, or none.
    pub fn is_encrypted(&self) -> bool {
        self.shared.pool.way().connector().is_some()
    }

    /// The endpoint for an address that a node has reported, `host:port`. It has the scheme of this client.
    pub fn endpoint_of(&self, address: &str) -> String {
        format!("{}{address}", endpoints::scheme(self.is_encrypted()))
    }
}

impl TlsOptions {
    /// The connector for these endpoints, which have one scheme. None if they are plain.
    pub(crate) fn connector(self, endpoints: &[String]) -> Result<Option<Connector>> {
        if !endpoints.iter().any(|one| one.starts_with(HTTPS)) {
            return Ok(None);
        }
        if self.connector.is_some() {
            return Ok(self.connector);
        }
        let trust = match self.ca {
            Some(Ca::File(path)) => Pem::file(path).and_then(|pem| Trust::read(&pem)),
            Some(Ca::Read(pem)) => Trust::read(&pem),
            None => Ok(Trust::system()),
        };
        let connector = Connector::new(trust.map_err(invalid_ca)?, self.server_name.as_deref());
        let wrong_name =
            |error| Error::invalid(INVALID_ENDPOINT, format!("the server name {error}"));
        connector.map(Some).map_err(wrong_name)
    }
}

pub(crate) fn invalid_ca(error: ticketrail_tls::Error) -> Error {
    Error::invalid(INVALID_CA, error.to_string())
}

/// A channel to `host:port` whose connections the connector opens.
///
/// The URI of `transport` must be `http://`: as soon as any crate of a program turns on a TLS feature of tonic, tonic shakes hands
/// itself for `https://`. And `transport` must have no connect timeout, which would cover the handshake, too.
pub(crate) fn channel(
    transport: Endpoint,
    origin: Uri,
    connector: Connector,
    has_certificate: bool,
) -> Channel {
    let address = origin.authority().map(ToString::to_string);
    let address = address.unwrap_or_default();
    let connect = tower::service_fn(move |_: Uri| {
        let (connector, address) = (connector.clone(), address.clone());
        async move {
            let mut stream = BufReader::with_capacity(1, connector.connect(&address).await?);
            // In TLS 1.3 the refusal of a client's certificate comes after the handshake. HTTP/2 would report only a closed connection.
            if has_certificate
                && let Ok(Err(error)) = timeout(FIRST_BYTE_WAIT, stream.fill_buf()).await
            {
                return Err(HandshakeError::from(error));
            }
            Ok(TokioIo::new(stream))
        }
    });
    transport
        .origin(origin)
        .connect_with_connector_lazy(connect)
}

/// Converts a handshake error to `TLS_FAILED`. Returns `None` if only the connection failed.
pub(crate) fn failure(error: &HandshakeError, endpoint: &str) -> Option<Error> {
    let found = error.to_string();
    let (cause, way_out) = match error.failure() {
        HandshakeFailure::Connection => return None,
        HandshakeFailure::NotTls => (
            "not_tls",
            "; give the node a certificate, or connect with http:// and without a CA",
        ),
        HandshakeFailure::Untrusted if found.starts_with("its certificate was issued by") => {
            ("ca", "; give this client the CA of the cluster")
        }
        HandshakeFailure::Untrusted if found.starts_with("its certificate is for") => (
            "name",
            "; connect by one of its names, or give one as the server name",
        ),
        HandshakeFailure::Untrusted if found.contains("this machine's clock") => {
            ("date", "; renew the certificate, or correct the clock")
        }
        HandshakeFailure::Refused if found.contains("this side's certificate") => (
            "client_certificate",
            "; check its dates, its issuer, and that it has X.509 version 3",
        ),
        HandshakeFailure::Untrusted | HandshakeFailure::Refused => ("other", ""),
    };
    let message = format!("TLS with {endpoint} failed: {found}{way_out}");
    Some(Error::new(Code::Unavailable, TLS_FAILED, message).with_metadata("cause", cause))
}

/// The nodes at which the last attempt ended with `TLS_FAILED`. One of them may have an expired certificate. If it is all of them,
/// waiting does not help.
#[derive(Debug, Default)]
pub(crate) struct TlsFailures {
    nodes: BTreeSet<usize>,
    last: Option<Error>,
}

impl TlsFailures {
    /// Records a failed attempt at this node, whatever the error.
    pub(crate) fn note(&mut self, index: usize, error: &Error) {
        if error.reason() == TLS_FAILED {
            self.nodes.insert(index);
            self.last = Some(error.clone());
        } else {
            self.nodes.remove(&index);
        }
    }

    /// The last TLS error, if any node still fails with one.
    pub(crate) fn anywhere(&self) -> Option<&Error> {
        self.last.as_ref().filter(|_| !self.nodes.is_empty())
    }

    /// The last TLS error, if all `nodes` nodes fail with one.
    pub(crate) fn everywhere(&self, nodes: usize) -> Option<&Error> {
        self.anywhere().filter(|_| self.nodes.len() >= nodes)
    }
}

#[cfg(test)]
mod tests;

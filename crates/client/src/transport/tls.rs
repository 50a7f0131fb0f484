//! TLS channels: which certificate authorities they trust, and a record of the nodes whose handshake fails.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use ticketrail_tls::{Coalescing, Connector, HandshakeError, Pem, Trust};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint, Uri};

use super::endpoints::{HTTPS, INVALID_ENDPOINT};
use crate::error::{Error, INVALID_CA, Result, TLS_FAILED};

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

impl TlsOptions {
    /// Builds the TLS connector for `endpoints`, which all share a scheme. Returns `None` if they do not use TLS.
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

/// A channel to `host:port` that opens its connections through the TLS connector.
///
/// The URI of `transport` must be `http://`: if any crate in the program enables a TLS feature of tonic, tonic does its own handshake
/// for `https://`. `transport` must also have no connect timeout, because that timeout would include the handshake.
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
            // Wait for the first byte: TLS 1.3 rejects a client certificate only after the handshake, and HTTP/2 would just report a closed connection.
            if has_certificate
                && let Ok(Err(error)) = timeout(FIRST_BYTE_WAIT, stream.fill_buf()).await
            {
                return Err(HandshakeError::from(error));
            }
            Ok(TokioIo::new(Coalescing::new(stream)))
        }
    });
    transport
        .origin(origin)
        .connect_with_connector_lazy(connect)
}

/// The nodes whose last attempt ended with `TLS_FAILED`. A single failing node may just have an expired certificate, but if all nodes
/// fail, retrying does not help.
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

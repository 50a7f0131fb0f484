//! The options for TLS.

use std::path::PathBuf;

use ticketrail_tls::{Connector, Pem};

use super::{Client, ClientOptions};
use crate::transport::endpoints;
use crate::transport::login::Login;
use crate::transport::tls::{Ca, TlsOptions};

impl ClientOptions {
    /// Connects with TLS, and trusts only the certificate authorities (CAs) in this PEM file, such as `ticketrail-ca.pem`.
    ///
    /// The file is read when the client is created, and again when a node presents a certificate that is not trusted. So a running
    /// program follows a change of the CA.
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

    /// Copies the TLS settings of `client`: its CAs and server name, or no TLS at all. Use it for a second client of the same cluster.
    /// The credentials are not copied: see [`login_of`](Self::login_of).
    #[must_use]
    pub fn tls_of(mut self, client: &Client) -> Self {
        self.tls = TlsOptions {
            connector: client.shared.pool.dialer().connector().cloned(),
            ..TlsOptions::default()
        };
        self
    }

    /// Sets a ready-made TLS connector. Intended only for Ticketrail's own crates; it may change in any release.
    #[doc(hidden)]
    #[must_use]
    pub fn tls_connector(mut self, connector: Connector) -> Self {
        self.tls.connector = Some(connector);
        self
    }

    /// Whether endpoints without a scheme should use TLS.
    pub(crate) fn wants_tls(&self) -> bool {
        let tls = &self.tls;
        let has_certificate = matches!(self.login, Some(Login::Certificate { .. }));
        tls.ca.is_some() || tls.server_name.is_some() || tls.connector.is_some() || has_certificate
    }
}

impl Client {
    /// Whether this client uses TLS. Either all its connections do, or none.
    pub fn is_encrypted(&self) -> bool {
        self.shared.pool.dialer().connector().is_some()
    }

    /// The endpoint for an address that a node has reported, `host:port`. It has the scheme of this client.
    pub fn endpoint_of(&self, address: &str) -> String {
        format!("{}{address}", endpoints::scheme(self.is_encrypted()))
    }
}

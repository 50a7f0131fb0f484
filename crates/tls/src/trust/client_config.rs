//! The rustls configuration of the side that opens a connection: a client, or a node that calls another.

use std::sync::Arc;

use rustls::client::{Resumption, WantsClientCert};
use rustls::{ClientConfig, ConfigBuilder};

use super::verify::Verifier;
use crate::provider::{HAS_THE_VERSIONS, provider};

pub(crate) fn builder(verifier: Verifier) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect(HAS_THE_VERSIONS)
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
}

/// Disables session resumption, because a resumed session would skip the certificate check.
pub(crate) fn without_sessions(mut config: ClientConfig) -> ClientConfig {
    config.resumption = Resumption::disabled();
    config
}

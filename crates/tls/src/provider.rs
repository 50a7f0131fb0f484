//! The cryptography. Every configuration names it: a program that links a second provider has no default one.

use std::sync::{Arc, LazyLock};

use rustls::CipherSuite;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring};

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    #[allow(
        deprecated,
        reason = "it lacks post-quantum key exchange: see docs/decisions.md"
    )]
    let mut provider = ring::default_provider();
    // Every message is encrypted or decrypted six times on the nodes, and this is the cheapest suite.
    provider
        .cipher_suites
        .sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    // rustls prefers P-384 whenever both sides have it, which makes a handshake ten times as expensive. Every client has one of these.
    provider.kx_groups = vec![ring::kx_group::X25519, ring::kx_group::SECP256R1];
    Arc::new(provider)
});

pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::clone(&PROVIDER)
}

pub(crate) const HAS_THE_VERSIONS: &str = "ring supports TLS 1.2 and 1.3";

pub(crate) fn algorithms() -> WebPkiSupportedAlgorithms {
    provider().signature_verification_algorithms
}

#[cfg(test)]
mod tests {
    use rustls::NamedGroup;

    use super::*;

    #[test]
    fn only_cheap_key_exchanges_are_offered() {
        let provider = provider();
        let groups = provider.kx_groups.iter().map(|group| group.name());
        assert!(groups.eq([NamedGroup::X25519, NamedGroup::secp256r1]));
    }
}

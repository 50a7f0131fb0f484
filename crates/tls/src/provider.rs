//! The rustls crypto provider. Every configuration sets it explicitly, since rustls has no default if a program links two providers.

use std::sync::{Arc, LazyLock};

use rustls::CipherSuite;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring};

static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    #[allow(
        deprecated,
        reason = "it lacks post-quantum key exchange: see docs/decisions.md"
    )]
    let mut provider = ring::default_provider();
    // Prefer AES-128-GCM, the cheapest suite: the nodes encrypt or decrypt every message six times in total.
    provider
        .cipher_suites
        .sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    // Offer only these two groups; every client supports one. rustls would prefer P-384, which makes a handshake ten times as expensive.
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

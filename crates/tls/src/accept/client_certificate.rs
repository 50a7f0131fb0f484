//! How a node checks the certificate that a client presents.
//!
//! A node requests a certificate from each client, but the handshake succeeds with any certificate or none. So a client with an unrelated
//! certificate can still connect, and an untrusted one gets a readable error. The handshake proves at most that the client has the key.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, Error as Rustls};
use tokio::time::sleep;

use super::Configs;
use super::certificates::Certificates;
use super::settings::Checked;
use crate::limits;
use crate::provider::provider;
use crate::stream::Stream;
use crate::trust::Trust;
use crate::trust::explain::{explain, flaw};
use crate::trust::verify::{intermediates, unix_time};
use crate::x509::certificate::Certificate;

/// The certificate that a client has shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShownCertificate {
    /// The certificate's common name, DNS names and URIs if a trusted client CA issued it; otherwise, why it is not trusted.
    pub names: Result<Vec<String>, String>,
    /// Whether the certificate belongs to a node of this cluster.
    pub is_node: bool,
}

impl Certificates {
    /// Checks the certificate that the client of this connection has shown, if any.
    ///
    /// The future resolves when the verdict is outdated: a certificate has expired or become valid, or the CAs have changed. End the
    /// connection then.
    pub fn shown_by<S>(
        &self,
        stream: &Stream<S>,
    ) -> Option<(
        ShownCertificate,
        impl Future<Output = ()> + Send + Sync + use<S>,
    )> {
        let sent = stream.peer_certificates()?;
        let chain: Vec<Certificate> = sent.iter().map(Certificate::parse).collect::<Option<_>>()?;
        let (configs, now) = (self.configs(), SystemTime::now());
        let shown = judge(&configs.checked, &chain, now)?;
        let outdated = self
            .clone()
            .until_verdict_changes(shown.verdict(), chain, configs, now);
        Some((shown, outdated))
    }

    async fn until_verdict_changes(
        self,
        verdict: (bool, bool),
        chain: Vec<Certificate>,
        mut configs: Arc<Configs>,
        mut judged_at: SystemTime,
    ) {
        loop {
            let dates = chain.iter().flat_map(|one| {
                // A certificate is valid throughout its last second.
                let end = one.not_after + Duration::from_secs(1);
                [one.not_before, end, end + limits::NODE_GRACE]
            });
            let next = dates.filter(|date| *date > judged_at).min();
            while Arc::ptr_eq(&configs, &self.configs()) {
                match next.map_or(Ok(Duration::MAX), |next| {
                    next.duration_since(SystemTime::now())
                }) {
                    Ok(left) => sleep(left.min(limits::RECHECK_INTERVAL)).await,
                    Err(_) => break,
                }
            }
            (configs, judged_at) = (self.configs(), SystemTime::now());
            if judge(&configs.checked, &chain, judged_at).is_none_or(|now| now.verdict() != verdict)
            {
                return;
            }
        }
    }
}

impl ShownCertificate {
    /// Returns (trusted as a client, belongs to a node). The error text is left out, since it may contain the current time.
    fn verdict(&self) -> (bool, bool) {
        (self.names.is_ok(), self.is_node)
    }
}

fn judge(checked: &Checked, chain: &[Certificate], now: SystemTime) -> Option<ShownCertificate> {
    let (leaf, trust) = (chain.first()?, checked.trust_of_clients()?);
    let sentence = |why| format!("the certificate `{}` {why}", leaf.subject);
    // Reject unsupported certificates first: for those, the handshake did not prove that the client has the key (see `AnyClient`).
    if let Some(why) = flaw(leaf) {
        return Some(ShownCertificate {
            names: Err(sentence(why)),
            is_node: false,
        });
    }
    let is_node = checked.nodes.as_ref().is_some_and(|nodes| {
        leaf.has_name(&nodes.name) && nodes.verifier.check(chain, None, now).is_ok()
    });
    let names = match check_issuer(trust, chain, now) {
        Ok(()) => Ok(leaf.login_names.clone()),
        Err(error) => Err(sentence(explain(&error, trust, chain, "client", now))),
    };
    Some(ShownCertificate { names, is_node })
}

fn check_issuer(trust: &Trust, chain: &[Certificate], now: SystemTime) -> Result<(), Rustls> {
    let roots = Arc::new(trust.roots().clone());
    let verifier: Arc<dyn ClientCertVerifier> =
        WebPkiClientVerifier::builder_with_provider(roots, provider())
            .build()
            .map_err(|_| CertificateError::UnknownIssuer)?;
    verifier.verify_client_cert(&chain[0].der, &intermediates(trust, chain), unix_time(now))?;
    Ok(())
}

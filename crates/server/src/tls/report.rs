//! What a node reports about its TLS, in `GetCluster` and in the metrics.

use ticketrail_core::TlsPolicy;
use ticketrail_proto::v1;
use ticketrail_tls::{Certificate, Certificates, Use};

use super::Party;
use crate::limits;
use crate::node::Node;

impl Node {
    /// `None` if this node has no certificate.
    pub(crate) fn tls_report(&self) -> Option<v1::NodeTls> {
        let certificates = self.encryption.certificates(Party::Client)?;
        let policy = match self.encryption.policy() {
            TlsPolicy::AllowPlain => v1::TlsPolicy::AllowPlain,
            TlsPolicy::RequireForClients => v1::TlsPolicy::RequireForClients,
            TlsPolicy::Require => v1::TlsPolicy::Require,
        };
        let failure = certificates.reload_failure();
        let plain_peers = self.peers.plain_peers().into_iter();
        Some(v1::NodeTls {
            policy: policy.into(),
            reload_failure: failure.map(|why| why.to_string()).unwrap_or_default(),
            plain_peers: plain_peers
                .map(|(node, why)| v1::PlainPeer {
                    node_id: node.0,
                    why,
                })
                .collect(),
            plain_client_count: self.clients.plain.connection_count(),
            ..describe(certificates)
        })
    }
}

/// The part that follows from the certificates alone.
pub(crate) fn describe(certificates: &Certificates) -> v1::NodeTls {
    v1::NodeTls {
        between_nodes: certificates.is_between_nodes(),
        certificates: certificates.in_use().into_iter().map(in_use).collect(),
        trusted_cas: certificates
            .trusted_cas()
            .into_iter()
            .take(limits::CAS_TOLD_MAX)
            .collect(),
        ..v1::NodeTls::default()
    }
}

fn in_use((used_for, certificate): (Use, Certificate)) -> v1::CertificateInUse {
    let used_for = match used_for {
        Use::Clients => v1::CertificateUse::Clients,
        Use::Nodes => v1::CertificateUse::Nodes,
        Use::Ca => v1::CertificateUse::Ca,
    };
    v1::CertificateInUse {
        used_for: used_for.into(),
        subject: certificate.subject,
        issuer: certificate.issuer,
        names: certificate.names,
        serial_number: certificate.serial_number,
        expires_at: Some(certificate.not_after.into()),
        valid_from: Some(certificate.not_before.into()),
    }
}

//! What a node reports about its TLS, in `GetCluster` and in the metrics.

use ticketrail_proto::v1;
use ticketrail_tls::{Certificate, Certificates, Use};

use crate::limits;

/// Builds the part of a node's TLS report that depends only on its certificates.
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

//! TLS metrics, which only a node with certificates has.

use ticketrail_proto::v1::{CertificateInUse, CertificateUse, NodeTls, TlsPolicy};

use super::names as n;
use super::text::Text;

/// Writes all TLS metrics. `handshake_failures` has the count for clients, then that for nodes.
pub(super) fn write(tls: &NodeTls, handshake_failures: (u64, u64), text: &mut Text) {
    let dated = || tls.certificates.iter().filter_map(dates);
    text.begin(&n::CERTIFICATE_EXPIRES);
    for (used_for, _, end) in dated() {
        text.sample(&n::CERTIFICATE_EXPIRES, &[used_for], end);
    }
    text.begin(&n::CERTIFICATE_LIFETIME);
    for (used_for, begin, end) in dated() {
        text.sample(&n::CERTIFICATE_LIFETIME, &[used_for], end - begin);
    }
    let is_failing = !tls.reload_failure.is_empty();
    text.one(&n::CERTIFICATE_RELOAD_FAILING, u8::from(is_failing));
    let required = match tls.policy() {
        TlsPolicy::Unspecified | TlsPolicy::AllowPlain => (0, 0),
        TlsPolicy::RequireForClients => (1, 0),
        TlsPolicy::Require => (1, 1),
    };
    let plain = (tls.plain_client_count.into(), tls.plain_peers.len() as u64);
    for (metric, (clients, nodes)) in [
        (&n::TLS_REQUIRED, required),
        (&n::PLAIN_CONNECTIONS, plain),
        (&n::TLS_HANDSHAKE_FAILURES, handshake_failures),
    ] {
        text.each(metric, [("clients", clients), ("nodes", nodes)]);
    }
}

/// A certificate's label, and the start and end of its validity in seconds since 1970.
fn dates(certificate: &CertificateInUse) -> Option<(&'static str, i64, i64)> {
    let used_for = match certificate.used_for() {
        CertificateUse::Clients => "clients",
        CertificateUse::Nodes => "nodes",
        CertificateUse::Ca => "ca",
        CertificateUse::Unspecified => return None,
    };
    let begin = certificate.valid_from.unwrap_or_default().seconds;
    Some((used_for, begin, certificate.expires_at?.seconds))
}

#[cfg(test)]
mod tests {
    use prost_types::Timestamp;
    use ticketrail_proto::v1::PlainPeer;

    use super::*;

    #[test]
    fn clients_and_nodes_have_their_own_numbers() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let tls = NodeTls {
            policy: TlsPolicy::RequireForClients.into(),
            certificates: vec![CertificateInUse {
                used_for: CertificateUse::Ca.into(),
                valid_from: at(100),
                expires_at: at(900),
                ..CertificateInUse::default()
            }],
            plain_peers: vec![PlainPeer::default(); 2],
            plain_client_count: 3,
            ..NodeTls::default()
        };
        let mut text = Text::default();
        write(&tls, (4, 5), &mut text);
        let text = text.take();
        let samples = text
            .lines()
            .filter_map(|line| line.strip_prefix("ticketrail_"));
        assert_eq!(
            Vec::from_iter(samples),
            [
                r#"certificate_expires_timestamp_seconds{use="ca"} 900"#,
                r#"certificate_lifetime_seconds{use="ca"} 800"#,
                "certificate_reload_failing 0",
                r#"tls_required{of="clients"} 1"#,
                r#"tls_required{of="nodes"} 0"#,
                r#"plain_connections{of="clients"} 3"#,
                r#"plain_connections{of="nodes"} 2"#,
                r#"tls_handshake_failures_total{of="clients"} 4"#,
                r#"tls_handshake_failures_total{of="nodes"} 5"#,
            ]
        );
    }
}

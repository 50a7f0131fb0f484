//! Suggests command-line flags after a TLS failure, which the client library's error message cannot do.

use ticketrail_client::Error;

/// Advice for a TLS failure; `None` for other failures.
pub(crate) fn advice(error: &Error) -> Option<&'static str> {
    Some(match (error.reason(), error.metadata("cause")) {
        ("TLS_REQUIRED", _) | ("TLS_FAILED", Some("ca")) => {
            "give the cluster's CA with --ca FILE, or store it once: `ticketrail context add NAME --endpoints LIST --ca FILE`"
        }
        ("TLS_FAILED", Some("name")) => {
            "use one of the certificate's names in --endpoints, or give it with --server-name NAME"
        }
        ("TLS_FAILED", Some("date")) => {
            "`ticketrail certificate renew FILE` renews a certificate that Ticketrail created"
        }
        ("TLS_FAILED", Some("not_tls")) => {
            "for a cluster without TLS use --endpoints http://HOST:PORT, without --ca, --server-name and their variables"
        }
        ("TLS_FAILED", Some("client_certificate")) => return None,
        ("TLS_FAILED", _) if error.message().contains("its certificate") => {
            "the node is running, and its operator must give it another certificate"
        }
        ("TLS_FAILED", _) => {
            "check that --endpoints names the port for clients, and --ca the cluster's CA"
        }
        ("TLS_NOT_READY", _) => {
            "`ticketrail cluster tls` shows the next step; a command uses TLS with --ca FILE, or with a context that has the CA"
        }
        ("INVALID_CA", _) => {
            "--ca and TICKETRAIL_CA take a PEM file such as ticketrail-ca.pem; to correct a context: `ticketrail context add NAME --endpoints LIST --ca FILE --replace`"
        }
        _ => return None,
    })
}

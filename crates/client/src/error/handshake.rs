//! The error of a failed TLS handshake, with its remedy.

use ticketrail_tls::{HandshakeError, HandshakeFailure};
use tonic::Code;

use super::{Error, TLS_FAILED};

/// Converts a handshake error to `TLS_FAILED`. Returns `None` if only the connection failed.
pub(super) fn failure(error: &HandshakeError, endpoint: &str) -> Option<Error> {
    let found = error.to_string();
    let (cause, way_out) = match error.failure() {
        HandshakeFailure::Connection => return None,
        HandshakeFailure::NotTls => (
            "not_tls",
            "; give the node a certificate, or connect with http:// and without a CA",
        ),
        HandshakeFailure::Untrusted if found.starts_with("its certificate was issued by") => {
            ("ca", "; give this client the CA of the cluster")
        }
        HandshakeFailure::Untrusted if found.starts_with("its certificate is for") => (
            "name",
            "; connect by one of its names, or give one as the server name",
        ),
        HandshakeFailure::Untrusted if found.contains("this machine's clock") => {
            ("date", "; renew the certificate, or correct the clock")
        }
        HandshakeFailure::Refused if found.contains("this side's certificate") => (
            "client_certificate",
            "; check its dates, its issuer, and that it has X.509 version 3",
        ),
        HandshakeFailure::Untrusted | HandshakeFailure::Refused => ("other", ""),
    };
    let message = format!("TLS with {endpoint} failed: {found}{way_out}");
    Some(Error::new(Code::Unavailable, TLS_FAILED, message).with_metadata("cause", cause))
}

//! TLS errors, with human-readable messages.

use std::{fmt, io};

use rustls::{AlertDescription, CertificateError, InvalidMessage, OtherError, PeerIncompatible};

/// A certificate, key or CA that cannot be used. The text says what was found, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(pub(crate) String);

impl Error {
    /// An error with this sentence.
    pub fn new(sentence: impl Into<String>) -> Self {
        Self(sentence.into())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Error {}

impl From<Error> for rustls::Error {
    fn from(error: Error) -> Self {
        CertificateError::Other(OtherError(std::sync::Arc::new(error))).into()
    }
}

/// Why there is no encrypted connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandshakeFailure {
    /// There was no connection, or it ended. Another attempt may succeed.
    Connection,
    /// The other side does not speak TLS.
    NotTls,
    /// This side does not accept the other side's certificate.
    Untrusted,
    /// The other side refused the handshake, or the two sides support no common TLS parameters.
    Refused,
}

/// A failed handshake. The message refers to the other side as "it"; the caller is expected to add that side's address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HandshakeError {
    failure: HandshakeFailure,
    sentence: String,
}

impl HandshakeError {
    pub(crate) fn new(failure: HandshakeFailure, sentence: impl Into<String>) -> Self {
        Self {
            failure,
            sentence: sentence.into(),
        }
    }

    /// The kind of failure.
    #[must_use]
    pub fn failure(&self) -> HandshakeFailure {
        self.failure
    }

    /// Whether the other side said that it does not accept this side's certificate.
    pub(crate) fn is_about_own_certificate(error: &io::Error) -> bool {
        matches!(
            of_rustls(error),
            Some(rustls::Error::AlertReceived(alert)) if is_about_a_certificate(*alert)
        )
    }
}

fn of_rustls(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

fn is_about_a_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::BadCertificate
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateUnknown
            | AlertDescription::DecryptError
            | AlertDescription::UnknownCA
            | AlertDescription::UnsupportedCertificate
    )
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        use HandshakeFailure::{Connection, NotTls, Refused, Untrusted};
        let Some(error) = of_rustls(&error) else {
            return match error.kind() {
                io::ErrorKind::UnexpectedEof => Self::new(
                    Connection,
                    "it closed the connection during the TLS handshake",
                ),
                _ => Self::new(Connection, error.to_string()),
            };
        };
        match error {
            rustls::Error::InvalidCertificate(CertificateError::Other(sentence)) => {
                Self::new(Untrusted, sentence.0.to_string())
            }
            rustls::Error::InvalidCertificate(other) => {
                Self::new(Untrusted, format!("its certificate is not valid: {other}"))
            }
            rustls::Error::NoCertificatesPresented => Self::new(
                Untrusted,
                "it shows no certificate, and this port is only for nodes",
            ),
            rustls::Error::InvalidMessage(
                InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
            ) => Self::new(NotTls, "it does not speak TLS"),
            rustls::Error::NoApplicationProtocol => Self::new(
                Refused,
                "it asks for a protocol that this port does not serve: clients connect to `listen`, and nodes to `peer_listen`",
            ),
            rustls::Error::AlertReceived(AlertDescription::NoApplicationProtocol) => Self::new(
                Refused,
                "this port serves another protocol: clients connect to a node's `listen` (7400), and nodes to its `peer_listen` (7500)",
            ),
            rustls::Error::AlertReceived(alert) if is_about_a_certificate(*alert) => Self::new(
                Refused,
                format!(
                    "it does not accept this side's certificate: {}",
                    match alert {
                        AlertDescription::UnknownCA =>
                            "it does not trust the CA, or lacks an intermediate one",
                        AlertDescription::CertificateExpired =>
                            "by its clock, the certificate is expired or not yet valid",
                        _ => "its own error says why, such as another CA, name or date",
                    }
                ),
            ),
            rustls::Error::PeerIncompatible(PeerIncompatible::NoSignatureSchemesInCommon) => {
                Self::new(
                    Refused,
                    "it does not support the key of this side's certificate: use ECDSA P-256, which all clients do",
                )
            }
            other => Self::new(Refused, format!("the TLS handshake failed: {other}")),
        }
    }
}

impl fmt::Display for HandshakeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.sentence)
    }
}

impl std::error::Error for HandshakeError {}

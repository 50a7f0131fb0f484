//! The rules of trust.
//!
//! * A client trusts a node whose certificate a trusted CA issued for the host that the client connects to, or for `ticketrail`.
//! * A node trusts another node whose certificate its own CA issued for exactly the name of nodes. The rule is the same in both
//!   directions, so a node's certificate needs only the usage "server authentication", which is all that many CAs grant.
//!   Dates are lenient here: see [`limits::NODE_GRACE`].
//! * A node checks the certificate of a client after the handshake: see `client_certificate`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, SignatureScheme};

use super::Trust;
use super::explain::{explain, flaw};
use crate::error::Error;
use crate::limits;
use crate::provider::algorithms;
use crate::x509::certificate::{Certificate, quoted};

/// Whom a certificate must name.
#[derive(Clone, Debug)]
pub(crate) enum ExpectedName {
    /// The name of the host being connected to, or the cluster name that all nodes share.
    HostOrCluster,
    /// This name, whatever the host.
    Name(ServerName<'static>),
    /// Exactly this name, which marks a certificate as belonging to a node.
    Node(String),
}

/// Checks the certificate of the other side.
#[derive(Clone, Debug)]
pub(crate) struct Verifier {
    pub(crate) trust: Trust,
    pub(crate) expected: ExpectedName,
}

impl Verifier {
    /// Verifies a certificate chain. The error text continues a sentence about the certificate: "was issued by …".
    pub(crate) fn check(
        &self,
        chain: &[Certificate],
        host: Option<&ServerName<'_>>,
        now: SystemTime,
    ) -> Result<(), String> {
        match &self.expected {
            ExpectedName::Node(_) => check_issuer_leniently(&self.trust, chain, now),
            _ => check_issuer(&self.trust, chain, now),
        }
        .map_err(|error| explain(&error, &self.trust, chain, "server", now))?;
        self.check_name(&chain[0], host)
    }

    fn check_name(&self, leaf: &Certificate, host: Option<&ServerName<'_>>) -> Result<(), String> {
        let found = quoted(&leaf.names);
        let cluster = ServerName::try_from(limits::CLUSTER_NAME).expect("it is a DNS name");
        let expected: Vec<&ServerName<'_>> = match &self.expected {
            ExpectedName::Node(name) if leaf.has_name(name) => return Ok(()),
            ExpectedName::Node(name) => {
                return Err(format!(
                    "is not that of a node: it is for {found}, and a node's has the name `{name}`"
                ));
            }
            ExpectedName::Name(name) => vec![name],
            ExpectedName::HostOrCluster => host.into_iter().chain([&cluster]).collect(),
        };
        let is_for = |name: &&ServerName<'_>| {
            ParsedCertificate::try_from(&leaf.der)
                .and_then(|parsed| verify_server_name(&parsed, name))
                .is_ok()
        };
        if expected.iter().any(is_for) {
            return Ok(());
        }
        let expected = expected.iter().map(|name| format!("`{}`", name.to_str()));
        let expected = expected.collect::<Vec<_>>().join(" or ");
        Err(format!("is for {found}, not for {expected}"))
    }

    fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: Option<&ServerName<'_>>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let chain = [leaf].into_iter().chain(others).map(Certificate::parse);
        let chain: Vec<Certificate> = chain
            .collect::<Option<_>>()
            .ok_or(CertificateError::BadEncoding)?;
        flaw(&chain[0])
            .map_or_else(|| self.check(&chain, host, system_time(now)), Err)
            .map_err(|why| Error(format!("its certificate {why}")).into())
    }
}

/// Checks that the first certificate is a server certificate that chains to a trusted CA, and that the whole path is valid at `now`.
pub(crate) fn check_issuer(
    trust: &Trust,
    chain: &[Certificate],
    now: SystemTime,
) -> Result<(), rustls::Error> {
    let leaf = &chain[0];
    if trust.certificates().contains(leaf) {
        // The certificate itself is trusted, such as a self-signed one from `openssl req -x509`. rustls would refuse it for being a CA.
        return match (leaf.not_before..=leaf.not_after).contains(&now) {
            true => Ok(()),
            // Return `Expired` even if the certificate is not valid yet; `explain` distinguishes the two cases.
            false => Err(CertificateError::Expired.into()),
        };
    }
    let others = intermediates(trust, chain);
    let leaf = ParsedCertificate::try_from(&leaf.der)?;
    let (roots, now) = (trust.roots(), unix_time(now));
    verify_server_cert_signed_by_trust_anchor(&leaf, roots, &others, now, algorithms().all)
}

/// The intermediates without trusted roots. After a failure rustls would loop on a root until it gives up, and report only that.
pub(crate) fn intermediates(trust: &Trust, chain: &[Certificate]) -> Vec<CertificateDer<'static>> {
    let is_root = |one: &Certificate| one.is_self_signed() && trust.certificates().contains(one);
    let others = chain[1..].iter().filter(|one| !is_root(one));
    others.map(|one| one.der.clone()).collect()
}

/// Like [`check_issuer`], but tolerates a chain that expired within `NODE_GRACE`, or becomes valid within `NODE_CLOCK_SKEW`.
fn check_issuer_leniently(
    trust: &Trust,
    chain: &[Certificate],
    now: SystemTime,
) -> Result<(), rustls::Error> {
    let Err(error) = check_issuer(trust, chain, now) else {
        return Ok(());
    };
    let allowed = now - limits::NODE_GRACE..=now + limits::NODE_CLOCK_SKEW;
    let times = chain.iter().flat_map(|one| {
        let expired = Some(one.not_after).filter(|end| *end < now);
        expired.or(Some(one.not_before).filter(|begin| *begin > now))
    });
    // Limit the attempts: each one verifies signatures, and the untrusted peer controls the length of the chain.
    let mut times = times.filter(|time| allowed.contains(time)).take(3);
    match times.any(|time| check_issuer(trust, chain, time).is_ok()) {
        true => Ok(()),
        false => Err(error),
    }
}

pub(crate) fn unix_time(time: SystemTime) -> UnixTime {
    UnixTime::since_unix_epoch(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

fn system_time(time: UnixTime) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(time.as_secs())
}

/// The methods that check handshake signatures. Both traits that [`Verifier`] implements have them.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            verify_tls12_signature(message, certificate, signed, &algorithms())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signed: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            verify_tls13_signature(message, certificate, signed, &algorithms())
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            algorithms().supported_schemes()
        }
    };
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.verify(leaf, others, Some(host), now)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.verify(leaf, others, None, now)?;
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures!();
}

/// Requests an optional client certificate, and only verifies that the client has its key. `Certificates::shown_by` decides on trust.
///
/// A certificate with a [`flaw`] is let through even though its signature cannot be verified. `shown_by` never trusts it, and the client
/// gets the reason in the response to its call. A failed handshake would give the client no explanation.
#[derive(Debug)]
pub(crate) struct AnyClient;

impl ClientCertVerifier for AnyClient {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _leaf: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &algorithms())
            .or_else(|error| never_trusted(certificate).ok_or(error))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &algorithms())
            .or_else(|error| never_trusted(certificate).ok_or(error))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = algorithms().supported_schemes();
        // Also advertise these unsupported schemes. Otherwise a client with such a key would silently send no certificate, and get no explanation.
        schemes.extend([
            SignatureScheme::ECDSA_NISTP521_SHA512,
            SignatureScheme::ED448,
        ]);
        schemes
    }
}

fn never_trusted(certificate: &CertificateDer<'_>) -> Option<HandshakeSignatureValid> {
    flaw(&Certificate::parse(certificate)?).map(|_| HandshakeSignatureValid::assertion())
}

pub(crate) fn name_of(text: &str) -> Result<ServerName<'static>, Error> {
    let bare = text.trim_start_matches('[').trim_end_matches(']');
    ServerName::try_from(bare.to_owned()).map_err(|_| {
        Error(format!(
            "`{text}` is not a DNS name or IP address: write it without a scheme and a port"
        ))
    })
}

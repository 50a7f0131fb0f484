//! Explains why a certificate chain was rejected, and how to fix it. Each text continues a sentence about the leaf: "was issued by …".
//!
//! rustls makes the decision, but it reports only one error for all the paths that it tried, and does not name the certificate at fault.
//! So this module examines the chain again.

use std::time::SystemTime;

use rustls::CertificateError;
use rustls::pki_types::alg_id;
use rustls::server::ParsedCertificate;

use super::Trust;
use crate::limits;
use crate::provider::algorithms;
use crate::x509::certificate::{Certificate, DIRECTORY_NAME, quoted, time_text};
use crate::x509::der;
use crate::x509::key::{self, KeyUse};

/// Comes before the current time, which ends the explanation of a wrong date.
const CLOCK_SAYS: &str = ", and this machine's clock says";

/// The extensions that rustls allows to be critical.
const UNDERSTOOD: [&str; 6] = [
    "2.5.29.15",
    "2.5.29.17",
    "2.5.29.19",
    "2.5.29.30",
    "2.5.29.31",
    "2.5.29.37",
];

/// Object identifiers that may appear in error messages, with the names that `openssl x509 -text` gives them.
const NAMES: [(&str, &str); 8] = [
    ("2.5.29.32", "Certificate Policies"),
    ("2.5.29.33", "Policy Mappings"),
    ("2.5.29.36", "Policy Constraints"),
    ("2.5.29.54", "Inhibit Any Policy"),
    ("1.2.840.113549.1.1.4", "md5WithRSAEncryption"),
    ("1.2.840.113549.1.1.5", "sha1WithRSAEncryption"),
    ("1.2.840.10045.4.1", "ecdsa-with-SHA1"),
    ("1.2.840.10045.4.3.4", "ecdsa-with-SHA512"),
];

/// Explains why rustls rejected `chain`. `usage` is the role for which the certificate was presented: "server" or "client".
pub(crate) fn explain(
    error: &rustls::Error,
    trust: &Trust,
    chain: &[Certificate],
    usage: &str,
    now: SystemTime,
) -> String {
    let leaf = &chain[0];
    let (path, root) = path(trust, chain);
    if let Some(why) = flaw(leaf).or_else(|| out_of_date(leaf.not_before, leaf.not_after, now)) {
        return why;
    }
    let top = path[path.len() - 1];
    let unknown = || format!("was issued by `{}`, {}", top.issuer, trust.instead_of(top));
    let Some(root) = root else {
        return unknown();
    };
    if leaf.is_ca && (leaf == root || !leaf.is_self_signed()) {
        return format!(
            "is that of a CA (`{}`): issue one with `basicConstraints=CA:FALSE`",
            leaf.subject
        );
    }
    let issuers = path[1..].iter().copied().chain([root]);
    for (issued, ca) in path.iter().zip(issuers) {
        if let Some(why) = flaw_of_ca(ca, ca == root, now) {
            return format!("depends on the CA `{}`, which {why}", ca.subject);
        }
        if let Some(algorithm) = unsupported_signature(issued) {
            return format!(
                "depends on a signature that is not supported ({algorithm}): let `{}` sign `{}` again, with SHA-256 or SHA-384",
                ca.subject, issued.subject
            );
        }
    }
    let rustls::Error::InvalidCertificate(error) = error else {
        return format!("is not valid: {error}");
    };
    match error {
        CertificateError::InvalidPurposeContext { .. } | CertificateError::InvalidPurpose => {
            let also = if path.len() > 1 { ", which its intermediate CAs must allow, too" } else { "" };
            format!("does not allow {usage} authentication: issue it with that usage{also}")
        }
        CertificateError::UnknownIssuer
        | CertificateError::BadSignature
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => unknown(),
        // rustls does not export the type of these errors.
        CertificateError::Other(other) => match format!("{:?}", other.0).as_str() {
            "NameConstraintViolation" => against_constraints(&[&path[1..], &[root]].concat()),
            "PathLenConstraintViolated" => {
                "has more intermediate CAs than the path length of one of them allows: let a higher CA issue it".to_owned()
            }
            // Path building looped on a self-signed certificate.
            "CaUsedAsEndEntity" | "MaximumSignatureChecksExceeded" => unknown(),
            other => format!("breaks a rule of X.509 ({other}): issue it again"),
        },
        other => format!("is not valid: {other}"),
    }
}

/// Why rustls cannot verify signatures made with this certificate's key, regardless of its issuer; `None` if it can.
pub(crate) fn flaw(certificate: &Certificate) -> Option<String> {
    if ParsedCertificate::try_from(&certificate.der).is_ok() {
        return unsupported_key(certificate);
    }
    if !certificate.is_version_3 {
        return Some(
            "has X.509 version 1, and version 3 is needed: issue it again with an extension, such as `subjectAltName` in the \
             `-extfile` of `openssl x509 -req`"
                .to_owned(),
        );
    }
    let mut critical = certificate.critical_extensions.iter();
    Some(
        match critical.find(|id| !UNDERSTOOD.contains(&id.as_str())) {
            Some(id) => format!(
                "has a critical extension that is not supported ({}): issue it again without `critical` there",
                name_of(id)
            ),
            None => "is malformed, or has an extension twice: issue it again".to_owned(),
        },
    )
}

/// Removes the current time from the reason why a certificate is not trusted.
#[must_use]
pub fn without_clock(why: &str) -> &str {
    why.split_once(CLOCK_SAYS).map_or(why, |(cause, _)| cause)
}

pub(crate) fn expired(not_after: SystemTime, now: SystemTime) -> String {
    let (end, now) = (time_text(not_after), time_text(now));
    format!("expired on {end}{CLOCK_SAYS} {now}")
}

fn not_valid_yet(not_before: SystemTime, now: SystemTime) -> String {
    let (begin, now) = (time_text(not_before), time_text(now));
    format!("is valid only from {begin}{CLOCK_SAYS} {now}")
}

/// Follows issuer names up from the leaf. Returns the leaf with its intermediate CAs, and the trusted CA that they lead to, if any.
fn path<'a>(
    trust: &'a Trust,
    chain: &'a [Certificate],
) -> (Vec<&'a Certificate>, Option<&'a Certificate>) {
    let mut path = vec![&chain[0]];
    loop {
        let issuer_among = |all: &'a [Certificate]| {
            let named = all
                .iter()
                .filter(|one| one.subject == path[path.len() - 1].issuer);
            named.max_by_key(|one| one.not_after)
        };
        match (
            issuer_among(trust.certificates()),
            issuer_among(&chain[1..]),
        ) {
            (None, Some(ca)) if !path.contains(&ca) && path.len() < limits::PATH_LENGTH_MAX => {
                path.push(ca)
            }
            (root, _) => return (path, root),
        }
    }
}

/// Why `ca` is not usable as an issuer, if it is not. For a trusted CA, only its key and its permission to issue are checked.
fn flaw_of_ca(ca: &Certificate, is_trusted: bool, now: SystemTime) -> Option<String> {
    if !(ca.is_ca || is_trusted && ca.is_self_signed()) {
        return Some(
            "may not issue certificates: issue it again with `basicConstraints=CA:TRUE`".to_owned(),
        );
    }
    match is_trusted {
        true => unsupported_key(ca),
        false => flaw(ca).or_else(|| out_of_date(ca.not_before, ca.not_after, now)),
    }
}

pub(crate) fn out_of_date(begin: SystemTime, end: SystemTime, now: SystemTime) -> Option<String> {
    let too_late = (now > end).then(|| expired(end, now));
    too_late.or_else(|| (now < begin).then(|| not_valid_yet(begin, now)))
}

fn unsupported_key(certificate: &Certificate) -> Option<String> {
    key::refusal(certificate, KeyUse::Verify)
}

fn unsupported_signature(certificate: &Certificate) -> Option<String> {
    let algorithm = der::values(&certificate.der).next()?.inner().nth(1)?;
    let mut supported = algorithms().all.iter();
    if supported.any(|one| one.signature_alg_id().as_ref() == algorithm.content) {
        return None;
    }
    let id = algorithm.inner().next()?;
    Some(match alg_id::RSA_PSS_SHA256.starts_with(id.whole) {
        true => "RSA-PSS with SHA-1, or with a salt of another length than its hash".to_owned(),
        false => name_of(&id.dotted()).to_owned(),
    })
}

fn against_constraints(cas: &[&Certificate]) -> String {
    let with = |form| cas.iter().find(|ca| ca.constrained_forms.contains(&form));
    let limiting = cas.iter().filter(|ca| !ca.constrained_forms.is_empty());
    let limiting = quoted(limiting.map(|ca| &ca.subject));
    match with(DIRECTORY_NAME) {
        Some(ca) => format!(
            "depends on the CA `{}`, which has name constraints on directory names, and those are not supported: use a CA without them",
            ca.subject
        ),
        None => format!(
            "has a name that the name constraints of {limiting} do not allow: issue it only with DNS names and IP addresses within them"
        ),
    }
}

fn name_of(id: &str) -> &str {
    let known = NAMES.iter().find(|(known, _)| *known == id);
    known.map_or(id, |(_, name)| name)
}

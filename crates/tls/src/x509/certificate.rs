//! Parses the fields of an X.509 certificate (RFC 5280, 4.1).

use std::net::IpAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prost_types::Timestamp;
use rustls::pki_types::CertificateDer;

use super::der::{self, Value};
use crate::limits;

const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const DNS_NAME: u8 = 0x82;
pub(crate) const DIRECTORY_NAME: u8 = 0xa4;
const URI: u8 = 0x86;
const IP_ADDRESS: u8 = 0x87;
const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 0x11];
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x13];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x1e];

/// A certificate. Nothing here says that it can be trusted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The subject's common name or, if it has none, all parts of the subject's name.
    pub subject: String,
    /// The common name of its issuer, or else all parts of the issuer's name.
    pub issuer: String,
    /// The DNS names and IP addresses for which it is valid.
    pub names: Vec<String>,
    /// Its serial number, in hexadecimal.
    pub serial_number: String,
    /// When it becomes valid.
    pub not_before: SystemTime,
    /// When it expires.
    pub not_after: SystemTime,
    /// Whether this is a CA certificate, which may issue other certificates.
    pub is_ca: bool,
    /// The names by which a client can log in: the common name, DNS names and URIs, neither truncated nor escaped.
    pub(crate) login_names: Vec<String>,
    pub(crate) is_version_3: bool,
    /// The ids of its critical extensions, in dotted form.
    pub(crate) critical_extensions: Vec<String>,
    /// The DER tags of the name types (DNS name, IP address, ...) that the certificate's name constraints permit or exclude.
    pub(crate) constrained_forms: Vec<u8>,
    pub(crate) public_key: Vec<u8>,
    pub(crate) der: CertificateDer<'static>,
}

impl Certificate {
    /// Returns `None` if the bytes are not a certificate.
    pub(crate) fn parse(der: &CertificateDer<'_>) -> Option<Self> {
        let signed = der::values(der).next()?.inner().next()?;
        let mut fields = signed.inner().skip_while(|field| field.tag == VERSION);
        let serial = fields.next()?.content;
        let issuer = fields.nth(1)?;
        let mut validity = fields.next()?.inner();
        let (subject, public_key) = (fields.next()?, fields.next()?);
        let extensions = fields.find(|field| field.tag == EXTENSIONS);
        let extensions = || {
            extensions
                .into_iter()
                .flat_map(Value::inner)
                .flat_map(Value::inner)
        };
        let extension = |id: &[u8]| {
            let found =
                extensions().find(|one| one.inner().next().is_some_and(|own| own.content == id))?;
            found.inner().last()?.inner().next()
        };
        let names = || {
            let all = extension(ALTERNATIVE_NAMES).into_iter();
            all.flat_map(Value::inner)
        };
        let common_names = attributes(subject).filter(|(id, _)| *id == COMMON_NAME);
        let texts = names().filter(|name| [DNS_NAME, URI].contains(&name.tag));
        let login_names = (common_names.map(|(_, name)| name))
            .chain(texts.map(|name| name.content))
            .filter_map(|name| String::from_utf8(name.to_vec()).ok());
        let is_ca = extension(BASIC_CONSTRAINTS).and_then(|constraints| constraints.inner().next());
        let is_true = |flag: Value<'_>| flag.tag == der::BOOLEAN && flag.content != [0];
        let critical = extensions().filter(|one| one.inner().any(is_true));
        let constraints = extension(NAME_CONSTRAINTS)
            .into_iter()
            .flat_map(Value::inner);
        let constraints = constraints.flat_map(Value::inner);
        let serial = serial.strip_prefix(&[0]).unwrap_or(serial);
        Some(Self {
            subject: name_text(subject),
            issuer: name_text(issuer),
            login_names: login_names.collect(),
            names: names().filter_map(alternative_name).collect(),
            serial_number: serial.iter().map(|byte| format!("{byte:02x}")).collect(),
            not_before: time(validity.next()?)?,
            not_after: time(validity.next()?)?,
            is_ca: is_ca.is_some_and(is_true),
            is_version_3: signed.inner().next()?.tag == VERSION,
            critical_extensions: critical
                .filter_map(|one| Some(one.inner().next()?.dotted()))
                .collect(),
            constrained_forms: constraints
                .filter_map(|one| Some(one.inner().next()?.tag))
                .collect(),
            public_key: public_key.whole.to_vec(),
            der: der.clone().into_owned(),
        })
    }

    pub(crate) fn is_self_signed(&self) -> bool {
        self.subject == self.issuer
    }

    /// Whether it has exactly this name. A wildcard does not count.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        self.names.iter().any(|own| own.eq_ignore_ascii_case(name))
    }
}

/// Formats a time for messages: `2028-12-26 19:30 UTC`.
#[must_use]
pub fn time_text(time: SystemTime) -> String {
    let text = Timestamp::from(time).to_string();
    let minute = text.get(..16).unwrap_or(&text);
    format!("{} UTC", minute.replace('T', " "))
}

/// Formats a list of names for an error message: `` `a`, `b` and 3 more ``.
pub(crate) fn quoted(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter();
    let told = names.by_ref().take(limits::NAMES_QUOTED_MAX);
    let told: Vec<String> = told.map(|name| format!("`{}`", name.as_ref())).collect();
    match (told.join(", "), names.count()) {
        (told, _) if told.is_empty() => "no name".to_owned(),
        (told, 0) => told,
        (told, more) => format!("{told} and {more} more"),
    }
}

/// The id and the value of each part of a subject.
fn attributes(name: Value<'_>) -> impl Iterator<Item = (&[u8], &[u8])> {
    name.inner().flat_map(Value::inner).filter_map(|attribute| {
        let mut parts = attribute.inner();
        Some((parts.next()?.content, parts.next()?.content))
    })
}

fn name_text(name: Value<'_>) -> String {
    let attributes: Vec<(&[u8], &[u8])> = attributes(name).collect();
    match attributes.iter().find(|(id, _)| *id == COMMON_NAME) {
        Some((_, common_name)) => printable(common_name),
        None => {
            let parts: Vec<&[u8]> = attributes.iter().map(|(_, part)| *part).collect();
            printable(&parts.join(&b", "[..]))
        }
    }
}

fn alternative_name(name: Value<'_>) -> Option<String> {
    let address = match (name.tag, name.content.len()) {
        // Escape unusual characters: dropping them could turn another name into the one that identifies a node.
        (DNS_NAME, _) => return Some(name.content.escape_ascii().to_string()),
        (IP_ADDRESS, 4) => IpAddr::from(<[u8; 4]>::try_from(name.content).ok()?),
        (IP_ADDRESS, _) => IpAddr::from(<[u8; 16]>::try_from(name.content).ok()?),
        _ => return None,
    };
    Some(address.to_string())
}

fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let kept = text.chars().filter(|character| !character.is_control());
    kept.take(limits::NAME_CHARS_MAX).collect()
}

/// `YYMMDDHHMMSSZ` up to 2049, and `YYYYMMDDHHMMSSZ` after it.
fn time(value: Value<'_>) -> Option<SystemTime> {
    let text = std::str::from_utf8(value.content).ok()?.strip_suffix('Z')?;
    let (year, rest) = text.split_at_checked(text.len().checked_sub(10)?)?;
    let year = match (value.tag, year.parse::<i64>().ok()?) {
        (der::UTC_TIME, year @ ..50) => 2000 + year,
        (der::UTC_TIME, year) => 1900 + year,
        (_, year) => year,
    };
    let part = |place: usize| rest.get(2 * place..2 * place + 2)?.parse::<u8>().ok();
    let time = Timestamp::date_time(year, part(0)?, part(1)?, part(2)?, part(3)?, part(4)?).ok()?;
    Some(UNIX_EPOCH + Duration::from_secs(u64::try_from(time.seconds).unwrap_or(0)))
}

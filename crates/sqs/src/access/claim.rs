//! What a request says about its sender: the parts of a signature, in the header `Authorization` or in the query string, and a token.

use std::borrow::Cow;

use http::header::AUTHORIZATION;
use http::request::Parts;
use percent_encoding::percent_decode;
use ticketrail_gateway::Gateway;

use crate::limits::REGION_BYTES_MAX;

/// The parts of a signature of version 4, unchecked. A missing one is empty.
pub(super) struct Claim<'a> {
    pub(super) algorithm: Cow<'a, str>,
    /// `KEY/DAY/REGION/SERVICE/aws4_request`.
    pub(super) credential: Cow<'a, str>,
    pub(super) signed_headers: Cow<'a, str>,
    pub(super) signature: Cow<'a, str>,
    pub(super) date: Cow<'a, str>,
    /// For how many seconds a presigned URL works; `None` for a signature in the header.
    pub(super) expires: Option<Cow<'a, str>>,
}

impl<'a> Claim<'a> {
    pub(super) fn read(head: &'a Parts) -> Option<Self> {
        let authorization = header(head, AUTHORIZATION.as_str());
        if let Some(credential) = field(authorization, "Credential") {
            let part = |name| field(authorization, name).unwrap_or_default().into();
            return Some(Self {
                algorithm: authorization.split(' ').next().unwrap_or_default().into(),
                credential: credential.into(),
                signed_headers: part("SignedHeaders"),
                signature: part("Signature"),
                date: header(head, "x-amz-date").into(),
                expires: None,
            });
        }
        let part = |name| parameter(query(head), name).unwrap_or_default();
        Some(Self {
            credential: parameter(query(head), "X-Amz-Credential")?,
            algorithm: part("X-Amz-Algorithm"),
            signed_headers: part("X-Amz-SignedHeaders"),
            signature: part("X-Amz-Signature"),
            date: part("X-Amz-Date"),
            expires: Some(part("X-Amz-Expires")),
        })
    }

    /// The access key id, and the scope that follows it.
    pub(super) fn key_and_scope(&self) -> (&str, &str) {
        let whole = &*self.credential;
        whole.split_once('/').unwrap_or((whole, ""))
    }
}

/// The region for which a request was signed, with any key, if it may stand in an ARN.
pub(super) fn region(head: &Parts) -> Option<&str> {
    let in_query = || str::from_utf8(raw_parameter(query(head), "X-Amz-Credential")?).ok();
    let credential = field(header(head, AUTHORIZATION.as_str()), "Credential").or_else(in_query)?;
    let slash = ["/", "%2F", "%2f"]
        .into_iter()
        .find(|slash| credential.contains(slash))?;
    let region = credential.rsplit(slash).nth(2)?;
    let is_plain = |letter: u8| letter.is_ascii_alphanumeric() || letter == b'-';
    let fits = (1..=REGION_BYTES_MAX).contains(&region.len()) && region.bytes().all(is_plain);
    fits.then_some(region)
}

/// A token of ours. Any other session token is left over from Amazon or from an emulator, and means nothing here.
pub(super) fn token<'a>(
    gateway: &Gateway,
    head: &'a Parts,
    form: &'a [u8],
) -> Option<Cow<'a, str>> {
    let bearer = header(head, AUTHORIZATION.as_str()).strip_prefix("Bearer ");
    let in_headers = [Some(header(head, "x-amz-security-token")), bearer];
    let in_headers = in_headers.into_iter().flatten().map(Cow::from);
    let in_parameters = parameters(
        [query(head), form],
        ["X-Amz-Security-Token", "SecurityToken"],
    );
    in_headers
        .chain(in_parameters)
        .find(|token| gateway.is_token(token))
}

/// The access key id of a signature that is not supported: one of version 2, or one inside a form.
pub(super) fn key_of_other_signature(head: &Parts, form: &[u8]) -> Option<String> {
    let named = parameters([query(head), form], ["AWSAccessKeyId", "X-Amz-Credential"]).next()?;
    named.split('/').next().map(str::to_owned)
}

/// The first value of a header; empty if it is missing or not ASCII.
pub(super) fn header<'a>(head: &'a Parts, name: &str) -> &'a str {
    let value = head.headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}

pub(super) fn query(head: &Parts) -> &[u8] {
    head.uri.query().unwrap_or_default().as_bytes()
}

/// The names and values of a query string or a form, still encoded.
pub(super) fn pairs(text: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let pairs = text
        .split(|byte| *byte == b'&')
        .filter(|pair| !pair.is_empty());
    pairs.map(|pair| {
        let mut halves = pair.splitn(2, |byte| *byte == b'=');
        let name = halves.next().unwrap_or_default();
        (name, halves.next().unwrap_or_default())
    })
}

/// The value of `name=value` in the header `Authorization`.
fn field<'a>(authorization: &'a str, name: &str) -> Option<&'a str> {
    let mut fields = authorization.split([' ', ',']);
    fields.find_map(|field| field.strip_prefix(name)?.strip_prefix('='))
}

fn parameters<'a>(
    texts: [&'a [u8]; 2],
    names: [&'static str; 2],
) -> impl Iterator<Item = Cow<'a, str>> {
    let found_in = move |text: &'a [u8]| {
        names
            .into_iter()
            .filter_map(move |name| parameter(text, name))
    };
    texts.into_iter().flat_map(found_in)
}

fn parameter<'a>(text: &'a [u8], name: &str) -> Option<Cow<'a, str>> {
    Some(percent_decode(raw_parameter(text, name)?).decode_utf8_lossy())
}

fn raw_parameter<'a>(text: &'a [u8], name: &str) -> Option<&'a [u8]> {
    pairs(text).find_map(|(own, value)| (own == name.as_bytes()).then_some(value))
}

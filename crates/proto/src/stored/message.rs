use bytes::{Buf, Bytes};
use prost::Message as _;
use prost::encoding::bytes::encoded_len;
use xxhash_rust::xxh3::Xxh3;

use super::DecodeError;
use crate::encoded::{Fields, Value};
use crate::{store, v1};

/// The first byte of `StoredMessage.correction`: field 15, with a length. No client's message begins with it.
const CORRECTION_KEY: u8 = (15 << 3) | 2;
// The numbers of fields in `message.proto`.
const BODY: u32 = 1;
const PROPERTIES: u32 = 3;
const GROUP_KEY: u32 = 5;
const EXTRA: u32 = 10;
const EXTRA_KEY: u32 = 10;

/// A client's message as it goes into the log: a `store.v1.StoredMessage`, whose bytes are those of
/// `v1.Message` (checked by a test). Encode it once; its digest and its size are taken from these bytes.
#[must_use]
pub fn encode_message(message: &v1::Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Decodes a message that a client has encoded, and returns it with the bytes of [`encode_message`]. Those are `given` itself, unless
/// its encoder differs from ours or it has unknown fields.
///
/// # Errors
/// When the bytes are not a message.
#[inline]
pub fn adopt_message(given: Bytes) -> Result<(v1::Message, Bytes), prost::DecodeError> {
    let first = Fields(&given).next().transpose()?;
    let (body, rest) = match first.map(|field| (field.number, field.value, field.encoded.len())) {
        Some((BODY, Value::Bytes(body), length)) => (given.slice_ref(body), &given[length..]),
        _ => (Bytes::new(), &given[..]),
    };
    let body_bytes = if body.is_empty() {
        0
    } else {
        encoded_len(BODY, &body)
    };
    let mut is_ours = body_bytes + rest.len() == given.len();
    let mut message = v1::Message::default();
    if !rest.is_empty() {
        message.merge(rest)?;
        is_ours &= message.body.is_empty() && message.encode_to_vec() == rest;
    }
    if is_ours {
        message.body = body;
        return Ok((message, given));
    }
    let message = v1::Message::decode(given)?;
    let encoded = encode_message(&message);
    Ok((message, encoded))
}

/// Whether a stored message has an [ordering key](v1::Properties::ordering_key). It decodes nothing.
#[must_use]
pub fn has_ordering_key(stored: &[u8]) -> bool {
    fn field(message: &[u8], number: u32) -> &[u8] {
        let found = Fields(message)
            .flatten()
            .find(|field| field.number == number);
        match found.map(|field| field.value) {
            Some(Value::Bytes(bytes)) => bytes,
            _ => &[],
        }
    }
    let properties = field(stored, PROPERTIES);
    !field(properties, GROUP_KEY).is_empty()
        || !field(field(properties, EXTRA), EXTRA_KEY).is_empty()
}

/// A message from the log as it goes to a client; the body is a slice of `stored`.
///
/// # Errors
/// When the bytes are not a message.
pub fn decode_message(stored: Bytes) -> Result<v1::Message, DecodeError> {
    v1::Message::decode(stored).map_err(DecodeError::malformed("StoredMessage"))
}

/// A digest of what a message asks for: its body, its ordering key, and its headers in any order. The trace and the other properties
/// differ between honest requests for the same job. Digests are stored, so this function never changes.
pub(super) fn content_digest(message: &v1::Message) -> u64 {
    let mut hash = Xxh3::new();
    let mut add = |part: &[u8]| {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part);
    };
    add(&message.body);
    let key = message
        .properties
        .as_ref()
        .map(v1::Properties::ordering_key);
    add(key.unwrap_or_default());
    let mut headers = Vec::from_iter(&message.headers);
    headers.retain(|header| !matches!(header.key.as_str(), "traceparent" | "tracestate"));
    headers.sort_by(|one, other| one.key.cmp(&other.key));
    for header in headers {
        add(header.key.as_bytes());
        let value = header.value.as_ref().map(|value| value.encode_to_vec());
        add(&value.unwrap_or_default());
    }
    hash.digest()
}

/// As [`encode_message`], for a message that replaces a dead letter. The correction comes first, so that the first byte
/// distinguishes corrected messages from all others.
#[must_use]
pub fn encode_corrected(message: &v1::Message, correction: store::StoredCorrection) -> Bytes {
    let first = store::StoredMessage {
        correction: Some(correction),
        ..store::StoredMessage::default()
    };
    [first.encode_to_vec(), message.encode_to_vec()]
        .concat()
        .into()
}

/// The bytes of a stored message that clients get: an encoded `v1.Message`.
#[must_use]
#[inline]
pub fn without_correction(mut stored: Bytes) -> Bytes {
    if stored.first() == Some(&CORRECTION_KEY)
        && let Some(Ok(correction)) = Fields(&stored).next()
    {
        stored.advance(correction.encoded.len());
    }
    stored
}

/// Where a stored message comes from, if it replaced a dead letter.
#[must_use]
#[inline]
pub fn correction_of(stored: &[u8]) -> Option<store::StoredCorrection> {
    let rest = stored.strip_prefix(&[CORRECTION_KEY])?;
    store::StoredCorrection::decode_length_delimited(rest).ok()
}

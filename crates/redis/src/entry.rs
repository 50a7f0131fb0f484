//! Converts between the fields of a stream's entry and a message.
//!
//! An entry's only field, or its field `body`, is the body. The other fields are headers, in their order. An entry that begins with `body`
//! needs nothing more, and that is how the messages of other protocols appear. For any other entry, the label of one header says where
//! the body belongs.

use std::collections::BTreeSet;

use bytes::Bytes;
use ticketrail_broker::limits::HEADER_KEY_BYTES_MAX;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use crate::error::{Error, quoted};
use crate::wire::Encoder;

const BODY: &[u8] = b"body";
/// The key and label of a header whose value is the name of the entry's only field.
const ONLY_FIELD: &str = "redis-field";
/// The label of the header that the field `body` follows.
const BEFORE_BODY: &str = "redis-before-body";
/// The label of the first header, if there is no field `body`.
const NO_BODY: &str = "redis-no-body";

/// The message for names and values, which alternate in `fields`.
pub(crate) fn to_message(fields: &[Bytes]) -> Result<v1::Message, Error> {
    let mut message = v1::Message::default();
    if let [name, value] = fields {
        message.body = value.clone();
        if name != BODY {
            header_key(name)?;
            message.headers = vec![header(ONLY_FIELD, name, ONLY_FIELD)];
        }
        return Ok(message);
    }
    let mut names = BTreeSet::new();
    for [name, value] in fields.as_chunks().0 {
        if !names.insert(&name[..]) {
            return Err(Error::unsupported(format_args!(
                "the field '{}' appears twice; fields are headers here, so each needs a name of its own",
                quoted(name)
            )));
        }
        if name != BODY {
            message.headers.push(header(header_key(name)?, value, ""));
            continue;
        }
        message.body = value.clone();
        if let Some(before) = message.headers.last_mut() {
            before.type_label = BEFORE_BODY.to_owned();
        }
    }
    if let (false, Some(first)) = (names.contains(BODY), message.headers.first_mut()) {
        first.type_label = NO_BODY.to_owned();
    }
    Ok(message)
}

/// Writes the array of a message's names and values. Other protocols may have changed it and kept its labels, and no body is lost then.
pub(crate) fn write_fields(message: &v1::Message, encoder: &mut Encoder<'_>) {
    let headers = &message.headers[..];
    if let [only] = headers
        && only.type_label == ONLY_FIELD
    {
        encoder.array(2);
        write_value(only, encoder);
        return encoder.bulk(&message.body);
    }
    let labelled = |label| headers.iter().position(|it| it.type_label == label);
    let has_body = !message.body.is_empty() || labelled(NO_BODY).is_none();
    let (before, after) = headers.split_at(labelled(BEFORE_BODY).map_or(0, |place| place + 1));
    encoder.array(2 * (headers.len() + usize::from(has_body)));
    write_headers(before, encoder);
    if has_body {
        encoder.bulk(BODY);
        encoder.bulk(&message.body);
    }
    write_headers(after, encoder);
}

fn header_key(name: &[u8]) -> Result<&str, Error> {
    let fits = |key: &&str| (1..=HEADER_KEY_BYTES_MAX).contains(&key.len());
    str::from_utf8(name).ok().filter(fits).ok_or_else(|| {
        Error::unsupported(format_args!(
            "fields are headers here, so their names must be 1 to {HEADER_KEY_BYTES_MAX} bytes of UTF-8"
        ))
    })
}

fn header(key: &str, value: &Bytes, label: &str) -> v1::Header {
    let value = match str::from_utf8(value) {
        Ok(text) => Value::Text(text.to_owned()),
        Err(_) => Value::Bytes(value.clone()),
    };
    v1::Header {
        key: key.to_owned(),
        value: Some(value.into()),
        type_label: label.to_owned(),
    }
}

fn write_headers(headers: &[v1::Header], encoder: &mut Encoder<'_>) {
    for header in headers {
        encoder.bulk(header.key.as_bytes());
        write_value(header, encoder);
    }
}

fn write_value(header: &v1::Header, encoder: &mut Encoder<'_>) {
    let text = match header.value.as_ref().and_then(|it| it.value.as_ref()) {
        Some(Value::Text(text)) => return encoder.bulk(text.as_bytes()),
        Some(Value::Bytes(bytes)) => return encoder.bulk(bytes),
        Some(Value::Integer(number)) => number.to_string(),
        Some(Value::Real(number)) => number.to_string(),
        Some(Value::Boolean(flag)) => flag.to_string(),
        // In milliseconds, like the time in an id.
        Some(Value::Time(time)) => {
            (i128::from(time.seconds) * 1_000 + i128::from(time.nanos / 1_000_000)).to_string()
        }
        None => String::new(),
    };
    encoder.bulk(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::wire::{Decoder, Version};

    fn fields(text: &'static str) -> Vec<Bytes> {
        text.split(' ').map(Bytes::from).collect()
    }

    fn shown(message: &v1::Message) -> Vec<Bytes> {
        let (bytes, version) = (&mut BytesMut::new(), Version::Resp2);
        write_fields(message, &mut Encoder { bytes, version });
        Decoder::new(1_000).decode(bytes).unwrap().unwrap().words
    }

    #[test]
    fn every_entry_comes_back_as_it_was_sent() {
        for (entry, body, headers) in [
            ("body x", "x", 0),
            ("item x", "x", 1),
            ("redis-field x body y", "y", 1),
            ("body x a 1", "x", 1),
            ("a 1 body x b 2", "x", 2),
            ("a 1 body ", "", 1),
            ("b 1 a 2", "", 2),
        ] {
            let message = to_message(&fields(entry)).unwrap();
            assert_eq!(message.body, body, "{entry}");
            assert_eq!(message.headers.len(), headers, "{entry}");
            assert_eq!(shown(&message), fields(entry));
        }
    }

    #[test]
    fn a_body_that_another_protocol_has_added_is_shown() {
        let mut message = to_message(&fields("a 1 b 2")).unwrap();
        message.body = "x".into();
        message.headers[1].value = Some(Value::Integer(-7).into());
        assert_eq!(shown(&message), fields("body x a 1 b -7"));
    }

    #[test]
    fn fields_that_cannot_be_headers_are_refused() {
        for entry in ["a 1 a 2", "body 1 body 2", " 1 a 2", " 1"] {
            assert!(to_message(&fields(entry)).is_err(), "{entry}");
        }
    }
}

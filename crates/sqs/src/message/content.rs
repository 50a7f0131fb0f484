//! A message as an SQS client receives it, whichever protocol published it.
//!
//! An SDK fails a whole receive if one checksum is wrong. So whatever SQS forbids, and XML may not carry, arrives in another form.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value as Kind;

use super::attributes::{Attribute, Attributes, Value, wrong_with_name, wrong_with_value};
use super::{GROUP_HEADER, Stored, headers};
use crate::wire::is_allowed_text;

/// The attribute with a JSON object of the headers that cannot be attributes.
const OTHER_HEADERS: &str = "ticketrail.headers";

pub(crate) struct Content {
    pub(crate) body: String,
    pub(crate) attributes: Attributes,
    pub(crate) stored: Stored,
}

impl Content {
    /// The attribute that marks a body in base64. A receiver gets it without asking.
    pub(crate) const BODY_ENCODING: &'static str = "ticketrail.body_encoding";

    pub(crate) fn of(message: &v1::Message) -> Self {
        let mut attributes = Attributes::default();
        let body = match std::str::from_utf8(&message.body) {
            Ok(text) if is_allowed_text(text) => text.to_owned(),
            _ => {
                attributes.add(Attribute::text(Self::BODY_ENCODING, "base64"));
                STANDARD.encode(&message.body)
            }
        };
        let properties = message.properties.as_ref();
        let of_properties = properties.map(as_headers).unwrap_or_default();
        let all = message.headers.iter().chain(&of_properties);
        let mut others = serde_json::Map::new();
        for one in all
            .filter(|header| !header.key.starts_with("AWS."))
            .filter_map(headers::restore)
        {
            if wrong_with_name(&one.name)
                .or(wrong_with_value(&one.data_type, &one.value))
                .is_none()
            {
                attributes.add(one);
                continue;
            }
            let text = match one.value {
                Value::Text(text) => text,
                Value::Binary(bytes) => STANDARD.encode(bytes),
            };
            others.insert(
                one.name,
                serde_json::json!({ "Type": one.data_type, "Value": text }),
            );
        }
        if !others.is_empty() {
            // JSON escapes the other characters that SQS forbids.
            let json = serde_json::Value::from(others).to_string();
            let json = json
                .replace('\u{fffe}', "\\ufffe")
                .replace('\u{ffff}', "\\uffff");
            attributes.add(Attribute::text(OTHER_HEADERS, json));
        }
        let extra = properties.and_then(|properties| properties.extra.as_ref());
        let stored = extra.and_then(|extra| Stored::decode(extra.aws.clone()).ok());
        Self {
            body,
            attributes,
            stored: stored.unwrap_or_default(),
        }
    }
}

/// A message's `MessageGroupId`; empty if it has none.
pub(crate) fn group_id_of(message: &v1::Message) -> &str {
    let header = message
        .headers
        .iter()
        .find(|header| header.key == GROUP_HEADER);
    match (
        &message.properties,
        header.and_then(|header| header.value.as_ref()?.value.as_ref()),
    ) {
        (Some(properties), _) if !properties.group_key.is_empty() => &properties.group_key,
        (_, Some(Kind::Text(group))) => group,
        _ => "",
    }
}

/// The properties that are only passed through, and for which SQS has no field.
fn as_headers(properties: &v1::Properties) -> Vec<v1::Header> {
    let none = v1::ExtraProperties::default();
    let extra = properties.extra.as_deref().unwrap_or(&none);
    let texts = [
        ("content_type", &properties.content_type),
        ("correlation_id", &properties.correlation_id),
        ("reply_to", &properties.reply_to),
        ("content_encoding", &extra.content_encoding),
        ("message_id", &extra.message_id),
        ("type", &extra.r#type),
        ("app_id", &extra.app_id),
        ("user_id", &extra.user_id),
    ];
    let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
    let texts = texts.map(|(name, text)| Attribute::text(name, text));
    let timestamp = extra.timestamp.map(|time| Attribute {
        data_type: "Number".to_owned(),
        ..Attribute::text("timestamp", time.to_string())
    });
    let key = (!extra.key.is_empty()).then(|| Attribute {
        name: "ticketrail.key".to_owned(),
        data_type: "Binary".to_owned(),
        value: Value::Binary(extra.key.clone()),
    });
    let tombstone = extra.tombstone.then(|| Attribute {
        data_type: "String.boolean".to_owned(),
        ..Attribute::text("ticketrail.tombstone", "true")
    });
    let all = texts.chain(timestamp).chain(key).chain(tombstone);
    all.map(headers::store).collect()
}

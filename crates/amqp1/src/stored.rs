//! A message, to and from the form that all protocols share.
//!
//! Each property goes into the field that other protocols read. `extra.amqp1` has the rest, as a list: the form of the body, the properties
//! that no field holds exactly, the annotations, the delivery annotations and the footer. It is stored, so it may only grow at its end.

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::limits::{KEY_BYTES_MAX, PRIORITY_DEFAULT, PRIORITY_MAX, TTL_MS_MAX};
use ticketrail_destinations::{BodyKind, now_ms};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;

use crate::error::Error;
use crate::message::{Body, Message, Properties};
use crate::properties;
use crate::wire::{Map, Reader, Value};

/// The forms of a body.
const DATA: u8 = 0;
const TEXT: u8 = 1;
const SECTIONS: u8 = 2;
/// What other protocols see as the content type of a body that is no data, unless its sender has named one.
const IMPLIED_TYPES: [&str; 3] = [
    "",
    "text/plain; charset=UTF-8",
    "application/x-amqp-sections",
];
/// The headers that begin so are the node's own.
const HIDDEN: [&str; 2] = ["x-jms-", "x-sb-"];

impl Message {
    /// The stored form. The broker checks its limits.
    ///
    /// # Errors
    /// The name of a property is no text.
    pub fn store(self) -> Result<v1::Message, Error> {
        let (form, body) = match self.body {
            Body::Data(bytes) => (DATA, bytes),
            Body::Text(bytes) => (TEXT, bytes),
            Body::Sections(bytes) => (SECTIONS, bytes),
        };
        let mut rest = self.properties.0;
        let created = rest[Properties::CREATION_TIME].integer();
        let expiry = rest[Properties::ABSOLUTE_EXPIRY_TIME]
            .integer()
            .filter(|at| *at != 0);
        // The largest time to live stands for a longer one.
        let ttl = self
            .ttl_ms
            .filter(|ms| (1..u32::MAX).contains(ms))
            .map(i64::from);
        let ttl = ttl.or_else(|| {
            Some(
                expiry?
                    .saturating_sub(created.unwrap_or_else(now_ms))
                    .max(1),
            )
        });
        let mut take = |place: usize| {
            if matches!(rest[place], Value::Null) {
                return String::new();
            }
            let text = text_of(place, &rest[place]);
            if !text.is_empty() && value_of(place, &text) == rest[place] {
                rest[place] = Value::Null;
            }
            text
        };
        let (group, mut content_type) =
            (take(Properties::GROUP_ID), take(Properties::CONTENT_TYPE));
        let (group_key, key) = match group.len() <= KEY_BYTES_MAX {
            true => (group, Bytes::new()),
            false => (String::new(), group.into()),
        };
        let (correlation_id, reply_to) =
            (take(Properties::CORRELATION_ID), take(Properties::REPLY_TO));
        let mut extra = v1::ExtraProperties {
            content_encoding: take(Properties::CONTENT_ENCODING),
            message_id: take(Properties::MESSAGE_ID),
            r#type: take(Properties::SUBJECT),
            transient: !self.is_durable,
            record_time_ms: created,
            key,
            ..Default::default()
        };
        rest[Properties::CREATION_TIME] = Value::Null;
        if content_type.is_empty() && form != DATA {
            IMPLIED_TYPES[usize::from(form)].clone_into(&mut content_type);
            rest[Properties::CONTENT_TYPE] = Value::Bool(false);
        }
        let maps = [self.annotations, self.delivery_annotations, self.footer];
        // Data without a content type is what any other protocol's bytes become.
        let is_plain = content_type.is_empty()
            && rest.iter().all(|it| matches!(it, Value::Null))
            && maps.iter().all(|it| it.0.is_empty());
        if !is_plain {
            let rest = Some(without_last_nulls(rest)).filter(|it| !it.elements().is_empty());
            let [first, second, third] = maps.map(Value::from);
            let kept = [Value::Ubyte(form), rest.into(), first, second, third];
            extra.amqp1 = without_last_nulls(kept).encode();
        }
        let header = |(key, value)| match key {
            Value::String(key) | Value::Symbol(key) => Ok(properties::store(key, value)),
            _ => Err(Error::malformed(
                "the name of an application property must be a string",
            )),
        };
        let priority = self.priority.filter(|it| *it != PRIORITY_DEFAULT);
        let ttl = ttl.map(|ms| ms as u64).filter(|ms| *ms <= TTL_MS_MAX);
        let properties = v1::Properties {
            priority: priority.map(|it| it.min(PRIORITY_MAX).into()),
            ttl: ttl.map(duration),
            group_key,
            content_type,
            correlation_id,
            reply_to,
            extra: (extra.encoded_len() > 0).then(|| Box::new(extra)),
            ..Default::default()
        };
        Ok(v1::Message {
            body,
            headers: self
                .application
                .0
                .into_iter()
                .map(header)
                .collect::<Result<_, _>>()?,
            properties: Some(properties).filter(|it| it.encoded_len() > 0),
        })
    }

    /// Converts a stored message of any protocol. With `has_texts`, another protocol's text becomes a string, and not data.
    #[must_use]
    pub fn restore(stored: v1::Message, has_texts: bool) -> Self {
        let extra = stored.properties.as_ref().and_then(|it| it.extra.as_ref());
        let kept = extra.filter(|it| !it.amqp1.is_empty());
        let kept = kept.and_then(|it| Reader::new(it.amqp1.clone()).value().ok());
        let mut kept = kept.unwrap_or_default().into_list().into_iter();
        let mut next = || kept.next().unwrap_or_default();
        // Another client may have changed the body.
        let body = match next() {
            Value::Ubyte(TEXT) if str::from_utf8(&stored.body).is_ok() => Body::Text,
            Value::Ubyte(SECTIONS) if Body::are_sections(&stored.body) => Body::Sections,
            Value::Null if has_texts && BodyKind::is_text(&stored) => Body::Text,
            _ => Body::Data,
        };
        let given = stored.properties.unwrap_or_default();
        let extra = given.extra.map(|extra| *extra).unwrap_or_default();
        let Properties(mut all) = Properties::of(next());
        let group = match extra.key.is_empty() {
            true => given.group_key,
            false => String::from_utf8_lossy(&extra.key).into_owned(),
        };
        for (place, text) in [
            (Properties::MESSAGE_ID, extra.message_id),
            (Properties::SUBJECT, extra.r#type),
            (Properties::REPLY_TO, given.reply_to),
            (Properties::CORRELATION_ID, given.correlation_id),
            (Properties::CONTENT_TYPE, given.content_type),
            (Properties::CONTENT_ENCODING, extra.content_encoding),
            (Properties::GROUP_ID, group),
        ] {
            match &mut all[place] {
                Value::Null if text.is_empty() => {}
                kept @ Value::Bool(false) if IMPLIED_TYPES.contains(&&*text) => *kept = Value::Null,
                kept if text_of(place, kept) == text => {}
                other => *other = (!text.is_empty()).then(|| value_of(place, &text)).into(),
            }
        }
        all[Properties::CREATION_TIME] = extra.record_time_ms.map(Value::Timestamp).into();
        if !extra.user_id.is_empty() {
            all[Properties::USER_ID] = Value::Binary(extra.user_id.into());
        }
        // The broker delivers nothing that has expired. A client must not drop a dead letter, or what has waited for its time.
        let expiry = &mut all[Properties::ABSOLUTE_EXPIRY_TIME];
        if expiry.integer().is_some_and(|at| at != 0 && at <= now_ms()) {
            *expiry = Value::Null;
        }
        let is_shown = |it: &v1::Header| !HIDDEN.iter().any(|prefix| it.key.starts_with(prefix));
        let property = |it: v1::Header| {
            let value = properties::restore(it.value?.value?, &it.type_label);
            Some((Value::String(it.key), value))
        };
        let ms = |span| {
            std::time::Duration::try_from(span)
                .unwrap_or_default()
                .as_millis()
        };
        Self {
            is_durable: !extra.transient,
            priority: given.priority.map(|it| it as u8),
            ttl_ms: given.ttl.map(|ttl| ms(ttl).try_into().unwrap_or(u32::MAX)),
            delivery_count: 0,
            annotations: next().into_map(),
            delivery_annotations: next().into_map(),
            footer: next().into_map(),
            properties: Properties(all),
            application: Map(stored
                .headers
                .into_iter()
                .filter(is_shown)
                .filter_map(property)
                .collect()),
            body: body(stored.body),
        }
    }
}

/// A property as other protocols see it.
fn text_of(place: usize, value: &Value) -> String {
    match value {
        Value::String(text) if place == Properties::REPLY_TO => {
            text.strip_prefix("queue://").unwrap_or(text).to_owned()
        }
        Value::String(text) | Value::Symbol(text) => text.clone(),
        Value::Uuid(uuid) => properties::uuid_text(*uuid),
        Value::Binary(bytes) => bytes
            .iter()
            .take(100)
            .map(|byte| format!("{byte:02x}"))
            .collect(),
        Value::Ulong(number) => number.to_string(),
        other => other.integer().map(|it| it.to_string()).unwrap_or_default(),
    }
}

fn value_of(place: usize, text: &str) -> Value {
    match place {
        Properties::CONTENT_TYPE | Properties::CONTENT_ENCODING => Value::symbol(text),
        _ => text.into(),
    }
}

fn without_last_nulls<const N: usize>(all: [Value; N]) -> Value {
    let count = all
        .iter()
        .rposition(|it| *it != Value::Null)
        .map_or(0, |last| last + 1);
    Value::List(all.into_iter().take(count).collect())
}

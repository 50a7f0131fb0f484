//! A record as our consumers get it, and the fields of a message as Kafka's consumers get them. `docs/migrating/kafka.md` has the table.

use std::borrow::Cow;
use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::limits::KEY_BYTES_MAX;

use super::{BatchError, Record, Records};
use crate::v1::{self, header_value::Value};

impl Records {
    /// Each record as an encoded `StoredMessage`. They share one allocation.
    ///
    /// # Errors
    /// As [`Self::each`].
    pub fn messages(&self) -> Result<Vec<Bytes>, BatchError> {
        let (mut all, mut ranges) = (Vec::with_capacity(self.bytes.len() / 8 * 9), Vec::new());
        self.each(|record| {
            let start = all.len();
            self.message(&record).encode(&mut all).expect("a Vec grows");
            ranges.push(start..all.len());
        })?;
        let all = Bytes::from(all);
        Ok(ranges.into_iter().map(|range| all.slice(range)).collect())
    }

    fn message(&self, record: &Record<'_>) -> v1::Message {
        let slice = |part: Option<&[u8]>| self.bytes.slice_ref(part.unwrap_or_default());
        let key = record
            .key
            .filter(|key| key.len() <= KEY_BYTES_MAX)
            .and_then(|key| str::from_utf8(key).ok());
        let (all, mut seen) = (record.headers().collect::<Vec<_>>(), BTreeSet::new());
        let last_of_each_name = all.into_iter().rev().filter(|(name, _)| seen.insert(*name));
        let headers = last_of_each_name.map(|(name, value)| {
            let text = value.and_then(|value| str::from_utf8(value).ok());
            let value = text.map_or_else(
                || Value::Bytes(slice(value)),
                |text| Value::Text(text.into()),
            );
            v1::Header {
                key: name.into(),
                value: Some(v1::HeaderValue { value: Some(value) }),
                ..v1::Header::default()
            }
        });
        let mut headers: Vec<_> = headers.collect();
        headers.reverse();
        let extra = v1::ExtraProperties {
            key: slice(record.key.filter(|_| key.is_none())),
            tombstone: record.value.is_none(),
            record_time_ms: Some(record.time_ms).filter(|time| *time != -1),
            ..v1::ExtraProperties::default()
        };
        let properties = v1::Properties {
            group_key: key.unwrap_or_default().into(),
            extra: Some(extra.into()),
            ..v1::Properties::default()
        };
        v1::Message {
            body: slice(record.value),
            headers,
            properties: Some(properties),
        }
    }
}

/// A message's ordering key, if it has one.
#[must_use]
pub fn key_of(message: &v1::Message) -> Option<&[u8]> {
    Some(message.properties.as_ref()?.ordering_key()).filter(|key| !key.is_empty())
}

/// A message's body, unless it is a tombstone.
#[must_use]
pub fn value_of(message: &v1::Message) -> Option<&[u8]> {
    let extra = message
        .properties
        .as_ref()
        .and_then(|properties| properties.extra.as_ref());
    extra
        .is_none_or(|extra| !extra.tombstone)
        .then_some(&message.body)
}

/// The message's properties, and then its headers. Kafka's clients prefer the last header of a name.
pub(super) fn headers_of(message: &v1::Message) -> Vec<(&str, Cow<'_, [u8]>)> {
    let properties = message.properties.iter().flat_map(|it| {
        let extras = it.extra.iter().flat_map(|it| {
            [
                ("content-encoding", &it.content_encoding),
                ("message-id", &it.message_id),
                ("type", &it.r#type),
                ("app-id", &it.app_id),
                ("user-id", &it.user_id),
            ]
        });
        [
            ("content-type", &it.content_type),
            ("correlation-id", &it.correlation_id),
            ("reply-to", &it.reply_to),
        ]
        .into_iter()
        .chain(extras)
    });
    let properties = properties
        .filter(|(_, text)| !text.is_empty())
        .map(|(name, text)| (name, text.as_bytes().into()));
    let headers = message.headers.iter().filter_map(|header| {
        let printed = |value: &dyn ToString| value.to_string().into_bytes().into();
        let value = match header.value.as_ref()?.value.as_ref()? {
            Value::Text(text) => text.as_bytes().into(),
            Value::Bytes(bytes) => bytes[..].into(),
            Value::Integer(number) => printed(number),
            Value::Real(number) => printed(number),
            Value::Boolean(flag) => printed(flag),
            Value::Time(time) => printed(time),
        };
        Some((header.key.as_str(), value))
    });
    properties.chain(headers).collect()
}

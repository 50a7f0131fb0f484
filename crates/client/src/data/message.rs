//! A message as its producer makes it and its consumer reads it.

use std::str::Utf8Error;
use std::time::Duration;

use bytes::Bytes;
use prost_types::Timestamp;
use ticketrail_api::v1;
use ticketrail_api::v1::header_value::Value;

use super::convert;

/// A body with headers and properties. The cluster enforces the limits: a value beyond them is refused with `INVALID_FIELD`, which names the
/// [field](crate::Error::field). `Debug` shows neither the body nor the values of headers.
///
/// ```
/// use ticketrail_client::Message;
///
/// let message = Message::new(r#"{"item":"coffee"}"#)
///     .content_type("application/json")
///     .header("table", 7)
///     .header("guest", "Ada");
/// assert_eq!(message.header_integer("table"), Some(7));
/// assert_eq!(message.header_text("guest"), Some("Ada"));
/// assert_eq!(message.header_text("table"), None);
/// assert_eq!(message.text(), Ok(r#"{"item":"coffee"}"#));
/// ```
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Message(v1::Message);

/// The typed value of a header.
#[derive(Debug, Clone, PartialEq)]
pub enum HeaderValue {
    /// UTF-8 text.
    Text(String),
    /// A signed whole number.
    Integer(i64),
    /// A floating-point number.
    Real(f64),
    /// True or false.
    Boolean(bool),
    /// Raw bytes.
    Bytes(Bytes),
    /// A point in time.
    Time(Timestamp),
}

impl Message {
    /// A message with this body and nothing else: up to 1 MiB, unless the server is configured otherwise; may be empty.
    pub fn new(body: impl Into<Bytes>) -> Self {
        Self(v1::Message {
            body: body.into(),
            ..Default::default()
        })
    }

    /// A message without a body that deletes its [key](Self::group_key) in a [compacted](crate::QueueOptions::compact) stream.
    pub fn tombstone(key: impl Into<String>) -> Self {
        let mut message = Self::default().group_key(key);
        message
            .properties_mut()
            .extra
            .get_or_insert_default()
            .tombstone = true;
        message
    }

    /// Whether it is a [tombstone](Self::tombstone), as a Kafka record with a null value is.
    pub fn is_tombstone(&self) -> bool {
        let extra = self.properties().and_then(|given| given.extra.as_ref());
        extra.is_some_and(|extra| extra.tombstone)
    }

    /// Adds a header: up to 1,024 of them, each with its own key of 1..255 bytes. Their bytes beyond 32 KiB count towards the body's
    /// limit.
    #[must_use]
    pub fn header(mut self, key: impl Into<String>, value: impl Into<HeaderValue>) -> Self {
        let value = Some(v1::HeaderValue {
            value: Some(value.into().into()),
        });
        self.0.headers.push(v1::Header {
            key: key.into(),
            value,
            ..Default::default()
        });
        self
    }

    /// Sets the media type of the body, such as `application/json`; up to 255 bytes, passed through.
    #[must_use]
    pub fn content_type(mut self, content_type: impl Into<String>) -> Self {
        self.properties_mut().content_type = content_type.into();
        self
    }

    /// Ties a reply to its request; up to 255 bytes, passed through.
    #[must_use]
    pub fn correlation_id(mut self, id: impl Into<String>) -> Self {
        self.properties_mut().correlation_id = id.into();
        self
    }

    /// Names the queue where answers are expected; up to 255 bytes, passed through.
    #[must_use]
    pub fn reply_to(mut self, queue: impl Into<String>) -> Self {
        self.properties_mut().reply_to = queue.into();
        self
    }

    /// Sets the ordering key, such as a customer number: up to 128 bytes. Messages with the same key are delivered in order, one at a time, to
    /// any consumer. A blocked key does not delay other messages. Within a key, order takes precedence over [`priority`](Self::priority).
    ///
    /// [`on_key_failure`](crate::QueueOptions::on_key_failure) determines what happens to the key when one of its messages fails permanently.
    /// Publishing with a key fails with `NOT_YET` until the cluster is upgraded to release 0.3.0.
    #[must_use]
    pub fn group_key(mut self, key: impl Into<String>) -> Self {
        self.properties_mut().group_key = key.into();
        self
    }

    /// Sets the deduplication id: up to 128 bytes. A queue that remembers the id does not store the message, even if the body differs.
    /// The publish then succeeds as a [`duplicate`](crate::Published::duplicate), with the message id of the first message.
    ///
    /// A queue remembers ids for 5 minutes, unless [`deduplication`](crate::QueueOptions::deduplication) or
    /// [`deduplication_window`](crate::QueueOptions::deduplication_window) is set. Publishing with an id fails with `NOT_YET` until the cluster
    /// is upgraded to release 0.3.0.
    #[must_use]
    pub fn deduplication_id(mut self, id: impl Into<String>) -> Self {
        self.properties_mut().deduplication_id = id.into();
        self
    }

    /// Sets the priority: 0..31, and 4 by default. Higher priorities are delivered first; equal ones first in, first out.
    #[must_use]
    pub fn priority(mut self, priority: u32) -> Self {
        self.properties_mut().priority = Some(priority);
        self
    }

    /// Sets how long the message may wait for a consumer (1 ms..1 year, whole milliseconds), from when it is first ready. Then it
    /// expires, and is never delivered. A shorter `message_ttl` of its queue wins.
    #[must_use]
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.properties_mut().ttl = Some(convert::to_proto(ttl));
        self
    }

    /// Delays delivery until `delay` after the commit (0..1 year, whole milliseconds); the message keeps its place in the queue. Until then,
    /// [`Client::cancel_delayed`](crate::Client::cancel_delayed) can remove it. Cannot be combined with [`deliver_at`](Self::deliver_at).
    #[must_use]
    pub fn delay(mut self, delay: Duration) -> Self {
        self.properties_mut().delay = Some(convert::to_proto(delay));
        self
    }

    /// As [`delay`](Self::delay), until this time on the cluster's clock, up to 1 year ahead. A time in the past means immediately.
    ///
    /// ```
    /// use std::time::{Duration, SystemTime};
    /// use ticketrail_client::Message;
    ///
    /// let tomorrow = SystemTime::now() + Duration::from_secs(24 * 60 * 60);
    /// let reminder = Message::new("call Ada").deliver_at(tomorrow);
    /// assert!(reminder.properties().is_some_and(|properties| properties.deliver_at.is_some()));
    /// ```
    #[must_use]
    pub fn deliver_at(mut self, time: impl Into<Timestamp>) -> Self {
        self.properties_mut().deliver_at = Some(time.into());
        self
    }

    /// The payload.
    pub fn body(&self) -> &Bytes {
        &self.0.body
    }

    /// The body as text.
    ///
    /// # Errors
    ///
    /// If it is not UTF-8.
    pub fn text(&self) -> Result<&str, Utf8Error> {
        std::str::from_utf8(&self.0.body)
    }

    /// The value of a header that is text. `None` if the header is missing or has another type.
    pub fn header_text(&self, key: &str) -> Option<&str> {
        match self.value_of(key)? {
            Value::Text(value) => Some(value),
            _ => None,
        }
    }

    /// The value of a header that is a whole number. `None` if the header is missing or has another type.
    pub fn header_integer(&self, key: &str) -> Option<i64> {
        match self.value_of(key)? {
            Value::Integer(value) => Some(*value),
            _ => None,
        }
    }

    /// The value of a header that is a floating-point number. `None` if the header is missing or has another type.
    pub fn header_real(&self, key: &str) -> Option<f64> {
        match self.value_of(key)? {
            Value::Real(value) => Some(*value),
            _ => None,
        }
    }

    /// The value of a header that is true or false. `None` if the header is missing or has another type.
    pub fn header_boolean(&self, key: &str) -> Option<bool> {
        match self.value_of(key)? {
            Value::Boolean(value) => Some(*value),
            _ => None,
        }
    }

    /// The value of a header that is raw bytes. `None` if the header is missing or has another type.
    pub fn header_bytes(&self, key: &str) -> Option<&Bytes> {
        match self.value_of(key)? {
            Value::Bytes(value) => Some(value),
            _ => None,
        }
    }

    /// The headers, in order.
    pub fn headers(&self) -> impl Iterator<Item = (&str, HeaderValue)> {
        self.0.headers.iter().filter_map(|header| {
            let value = header.value.as_ref()?.value.clone()?;
            Some((header.key.as_str(), value.into()))
        })
    }

    /// The value of a header of any type.
    pub fn get(&self, key: &str) -> Option<HeaderValue> {
        self.value_of(key).cloned().map(Into::into)
    }

    /// The message's properties: those that the broker acts on, such as the priority, and those that it only passes through.
    /// `extra` has the further properties of an AMQP publisher. A clone of the message keeps them, and the exact types of its headers.
    pub fn properties(&self) -> Option<&v1::Properties> {
        self.0.properties.as_ref()
    }

    fn value_of(&self, key: &str) -> Option<&Value> {
        let mut named = self.0.headers.iter().filter(|header| header.key == key);
        named.find_map(|header| header.value.as_ref()?.value.as_ref())
    }

    fn properties_mut(&mut self) -> &mut v1::Properties {
        self.0.properties.get_or_insert_default()
    }
}

impl From<Message> for v1::Message {
    fn from(message: Message) -> Self {
        message.0
    }
}

impl From<v1::Message> for Message {
    fn from(message: v1::Message) -> Self {
        Self(message)
    }
}

impl From<Bytes> for Message {
    fn from(body: Bytes) -> Self {
        Self::new(body)
    }
}

impl From<Vec<u8>> for Message {
    fn from(body: Vec<u8>) -> Self {
        Self::new(body)
    }
}

impl From<String> for Message {
    fn from(body: String) -> Self {
        Self::new(body)
    }
}

impl From<&str> for Message {
    fn from(body: &str) -> Self {
        Self::new(body.to_owned())
    }
}

impl HeaderValue {
    /// The text, if it is text.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The number, if it is a whole one.
    pub fn as_integer(&self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(*number),
            _ => None,
        }
    }
}

impl From<HeaderValue> for v1::header_value::Value {
    fn from(value: HeaderValue) -> Self {
        match value {
            HeaderValue::Text(text) => Self::Text(text),
            HeaderValue::Integer(number) => Self::Integer(number),
            HeaderValue::Real(number) => Self::Real(number),
            HeaderValue::Boolean(boolean) => Self::Boolean(boolean),
            HeaderValue::Bytes(bytes) => Self::Bytes(bytes),
            HeaderValue::Time(time) => Self::Time(time),
        }
    }
}

impl From<v1::header_value::Value> for HeaderValue {
    fn from(value: v1::header_value::Value) -> Self {
        match value {
            Value::Text(text) => Self::Text(text),
            Value::Integer(number) => Self::Integer(number),
            Value::Real(number) => Self::Real(number),
            Value::Boolean(boolean) => Self::Boolean(boolean),
            Value::Bytes(bytes) => Self::Bytes(bytes),
            Value::Time(time) => Self::Time(time),
        }
    }
}

impl From<&str> for HeaderValue {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for HeaderValue {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<i32> for HeaderValue {
    fn from(number: i32) -> Self {
        Self::Integer(number.into())
    }
}

impl From<i64> for HeaderValue {
    fn from(number: i64) -> Self {
        Self::Integer(number)
    }
}

impl From<f64> for HeaderValue {
    fn from(number: f64) -> Self {
        Self::Real(number)
    }
}

impl From<bool> for HeaderValue {
    fn from(boolean: bool) -> Self {
        Self::Boolean(boolean)
    }
}

impl From<Bytes> for HeaderValue {
    fn from(bytes: Bytes) -> Self {
        Self::Bytes(bytes)
    }
}

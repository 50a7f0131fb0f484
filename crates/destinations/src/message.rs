//! A message of JMS, to and from the form that all protocols share.
//!
//! Each header of JMS goes into the field that other protocols read. What no field holds exactly is kept in a header `x-jms-…`, which
//! only these protocols hide. So it also survives a worker of another protocol that copies the message.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use ticketrail_core::limits::{KEY_BYTES_MAX, PRIORITY_DEFAULT, TTL_MS_MAX};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use crate::destination::{Destination, DestinationKind};
use crate::limits::PROPERTY_OVERHEAD_BYTES;
use crate::refusal::{Refusal, RefusalKind};

const BODY: &str = "x-jms-body";
const EXPIRATION: &str = "x-jms-expiration";
const REPLY_TO: &str = "x-jms-reply-to";
const CONTENT_TYPE: &str = "content-type";
const DELAY: &str = "AMQ_SCHEDULED_DELAY";
const DEFLATE: &str = "deflate";

/// A message that a client sends.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// As JMS has it.
    Jms(Message),
    /// As all protocols share it.
    Stored(v1::Message),
}

impl Content {
    /// The memory that it takes beyond a frame of this size. Its body may have been inflated.
    pub(crate) fn bytes_beyond(&self, frame_bytes: usize) -> usize {
        let (body, properties) = match self {
            Self::Jms(it) => (&it.body, &it.properties),
            Self::Stored(it) => (&it.body, &it.headers),
        };
        body.len().saturating_sub(frame_bytes) + PROPERTY_OVERHEAD_BYTES * properties.len()
    }

    /// The stored form, marked with the id of its sender if that is given.
    pub(crate) fn store(self, client_id: Option<&str>) -> Result<v1::Message, Refusal> {
        match self {
            Self::Jms(message) => message.store(client_id),
            Self::Stored(mut message) => {
                if let Some(id) = client_id {
                    let properties = message.properties.get_or_insert_default();
                    id.clone_into(&mut properties.extra.get_or_insert_default().app_id);
                }
                Ok(message)
            }
        }
    }
}

/// A message as JMS and STOMP have it. An empty text is an absent one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Message {
    /// `JMSMessageID`.
    pub id: String,
    /// The class of the message.
    pub kind: BodyKind,
    /// A text is in UTF-8. Maps, streams and objects stay as Java wrote them.
    pub body: Bytes,
    /// Whether a map, a stream or an object is compressed.
    pub is_compressed: bool,
    /// Its properties. A label is AMQP's letter for the type, where there is one.
    pub properties: Vec<v1::Header>,
    /// `JMSCorrelationID`.
    pub correlation_id: String,
    /// `JMSReplyTo`.
    pub reply_to: Option<Destination>,
    /// `JMSType`.
    pub type_name: String,
    /// `JMSXGroupID`.
    pub group: String,
    /// `JMSXUserID`, which only a delivery has.
    pub user: String,
    /// `JMSDeliveryMode`. All messages are stored alike.
    pub is_persistent: bool,
    /// `JMSPriority`, 0 to 9.
    pub priority: u8,
    /// `JMSTimestamp`, in milliseconds since 1970.
    pub timestamp: i64,
    /// `JMSExpiration`, likewise; 0 for never.
    pub expiration: i64,
    /// The time on the producer's clock at which it sent the message, from which the time to live counts.
    pub sent_at: i64,
}

/// The classes of messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BodyKind {
    /// A plain `Message`.
    None,
    /// A `BytesMessage`.
    #[default]
    Bytes,
    /// A `TextMessage`.
    Text,
    /// A `TextMessage` whose text is null.
    NullText,
    /// A `MapMessage`.
    Map,
    /// A `StreamMessage`.
    Stream,
    /// An `ObjectMessage`.
    Object,
}

/// Each kind, with its word in the header `x-jms-body`, and the content type of a message that names none.
#[rustfmt::skip]
const KINDS: [(BodyKind, &str, &str); 7] = [
    (BodyKind::Bytes, "bytes", ""),
    (BodyKind::None, "none", ""),
    (BodyKind::Text, "text", "text/plain; charset=UTF-8"),
    (BodyKind::NullText, "null", "text/plain; charset=UTF-8"),
    (BodyKind::Map, "map", "application/x-activemq-map"),
    (BodyKind::Stream, "stream", "application/x-activemq-stream"),
    (BodyKind::Object, "object", "application/x-java-serialized-object"),
];

impl BodyKind {
    fn word_and_type(self) -> (&'static str, &'static str) {
        let found = KINDS.iter().find(|(kind, ..)| *kind == self);
        found.map_or(("", ""), |&(_, word, content_type)| (word, content_type))
    }

    /// Whether JMS takes a stored message for a `TextMessage`.
    #[must_use]
    pub fn is_text(stored: &v1::Message) -> bool {
        let content_type = stored.properties.as_ref().map_or("", |it| &it.content_type);
        let is_other = stored.headers.iter().any(|it| it.key == BODY);
        !is_other && Self::of(content_type, &stored.body) == Self::Text
    }

    /// The kind of a message without the header `x-jms-body`.
    fn of(content_type: &str, body: &[u8]) -> Self {
        let media = content_type.split(';').next().unwrap_or_default().trim();
        let is_textual =
            media.starts_with("text/") || media.ends_with("json") || media.ends_with("xml");
        match KINDS.iter().find(|(.., implied)| *implied == media) {
            Some((kind, ..)) => *kind,
            None if is_textual && str::from_utf8(body).is_ok() => Self::Text,
            None => Self::Bytes,
        }
    }
}

/// A property without a label.
pub fn property(name: impl Into<String>, value: Value) -> v1::Header {
    v1::Header {
        key: name.into(),
        value: Some(value.into()),
        type_label: String::new(),
    }
}

/// This node's time, in milliseconds since 1970.
#[must_use]
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.unwrap_or_default().as_millis() as i64
}

impl Message {
    /// Removes a property, and returns its value.
    pub fn take(&mut self, name: &str) -> Option<Value> {
        let place = self.properties.iter().position(|it| it.key == name)?;
        self.properties.remove(place).value?.value
    }

    /// Like [`Self::take`], for a number that may be written as a text.
    ///
    /// # Errors
    /// It is no whole number.
    pub fn take_number(&mut self, name: &str) -> Result<Option<i64>, Refusal> {
        let number = match self.take(name) {
            None => return Ok(None),
            Some(Value::Integer(number)) => Some(number),
            Some(Value::Text(text)) => text.trim().parse().ok(),
            Some(_) => None,
        };
        let text = || format!("`{name}` must be a whole number");
        let wrong = || Refusal::new(RefusalKind::MessageFormat, text());
        number.map(Some).ok_or_else(wrong)
    }

    /// Like [`Self::take`]. Anything but a text counts as absent.
    pub fn take_text(&mut self, name: &str) -> String {
        match self.take(name) {
            Some(Value::Text(text)) => text,
            _ => String::new(),
        }
    }

    pub(crate) fn set(&mut self, name: &str, value: Value) {
        self.take(name);
        self.properties.push(property(name, value));
    }

    /// The stored form. It must be the same when a client sends the message again. The broker checks its limits.
    fn store(mut self, client_id: Option<&str>) -> Result<v1::Message, Refusal> {
        let delay = self.take_delay()?;
        self.properties
            .retain(|it| ![BODY, EXPIRATION, REPLY_TO].contains(&&*it.key));
        let (word, implied) = self.kind.word_and_type();
        let given = self.properties.iter().find(|it| it.key == CONTENT_TYPE);
        let content_type = match given.and_then(|it| it.value.as_ref()?.value.as_ref()) {
            Some(Value::Text(given)) => given.clone(),
            _ => implied.to_owned(),
        };
        if BodyKind::of(&content_type, &self.body) != self.kind {
            self.set(BODY, Value::Text(word.to_owned()));
        }
        let ttl =
            (self.expiration != 0).then(|| self.expiration.saturating_sub(self.sent_at).max(1));
        let ttl = ttl.filter(|ttl| *ttl <= TTL_MS_MAX as i64);
        if ttl.map_or(0, |ttl| self.timestamp.saturating_add(ttl)) != self.expiration {
            self.set(EXPIRATION, Value::Integer(self.expiration));
        }
        let reply_to = self.reply_to.take().map(|to| {
            if to.kind == DestinationKind::TemporaryQueue {
                self.set(REPLY_TO, Value::Text(to.name.clone()));
            }
            if to.is_topic() {
                to.to_string()
            } else {
                to.queue()
            }
        });
        let (group_key, key) = match self.group.len() <= KEY_BYTES_MAX {
            true => (self.group, Bytes::new()),
            false => (String::new(), self.group.into()),
        };
        let extra = v1::ExtraProperties {
            content_encoding: if self.is_compressed { DEFLATE } else { "" }.to_owned(),
            message_id: self.id,
            r#type: self.type_name,
            app_id: client_id.unwrap_or_default().to_owned(),
            transient: !self.is_persistent,
            record_time_ms: Some(self.timestamp),
            key,
            ..Default::default()
        };
        let properties = v1::Properties {
            priority: (self.priority != PRIORITY_DEFAULT).then_some(self.priority.into()),
            ttl: ttl.map(|ttl| duration(ttl as u64)),
            delay: delay.map(duration),
            group_key,
            content_type,
            correlation_id: self.correlation_id,
            reply_to: reply_to.unwrap_or_default(),
            extra: Some(Box::new(extra)),
            ..Default::default()
        };
        Ok(v1::Message {
            body: self.body,
            headers: self.properties,
            properties: Some(properties),
        })
    }

    /// Removes the delay, so that a consumer which sends the message on does not delay it again.
    ///
    /// # Errors
    /// It asks for more than a delay, or that is no number.
    pub fn take_delay(&mut self) -> Result<Option<u64>, Refusal> {
        let repeats = self.take_number("AMQ_SCHEDULED_REPEAT")?.unwrap_or(0) != 0;
        if repeats || !self.take_text("AMQ_SCHEDULED_CRON").is_empty() {
            let what = "`AMQ_SCHEDULED_CRON` and `AMQ_SCHEDULED_REPEAT`";
            return Err(Refusal::unsupported(
                what,
                "use `ticketrail schedule create`",
            ));
        }
        let delay = self.take_number(DELAY)?.filter(|delay| *delay > 0);
        Ok(delay.map(|delay| delay as u64))
    }

    /// Converts a stored message of any protocol. `id` is the cluster's, and `published_at` is in milliseconds.
    pub(crate) fn restore(stored: v1::Message, id: u64, published_at: i64) -> Self {
        let properties = stored.properties.unwrap_or_default();
        let extra = properties.extra.map(|extra| *extra).unwrap_or_default();
        let timestamp = extra.record_time_ms.unwrap_or(published_at);
        let mut message = Self {
            id: match extra.message_id {
                given if given.is_empty() => format!("ID:ticketrail-{id}"),
                given => given,
            },
            kind: BodyKind::of(&properties.content_type, &stored.body),
            body: stored.body,
            properties: stored.headers,
            correlation_id: properties.correlation_id,
            type_name: extra.r#type,
            group: match extra.key.is_empty() {
                true => properties.group_key,
                false => String::from_utf8_lossy(&extra.key).into_owned(),
            },
            user: extra.user_id,
            is_persistent: !extra.transient,
            priority: properties
                .priority
                .map_or(PRIORITY_DEFAULT, |it| it.min(9) as u8),
            timestamp,
            ..Self::default()
        };
        message.restore_body(properties.content_type, extra.content_encoding);
        message.restore_reply_to(&properties.reply_to);
        let ms = |span| Duration::try_from(span).unwrap_or_default().as_millis() as i64;
        let expiration = message.take_number(EXPIRATION).ok().flatten();
        let expiration = expiration.or(properties.ttl.map(|ttl| timestamp.saturating_add(ms(ttl))));
        // As in ActiveMQ, a delay postpones it.
        let expiration = expiration.map(|at| at.saturating_add(properties.delay.map_or(0, ms)));
        // The broker delivers nothing that has expired. A client must not drop what has since been redriven, or has waited for its time.
        message.expiration = expiration.filter(|at| *at > now_ms()).unwrap_or(0);
        message
    }

    fn restore_body(&mut self, content_type: String, encoding: String) {
        let word = self.take_text(BODY);
        if let Some(&(kind, ..)) = KINDS.iter().find(|(_, it, _)| *it == word)
            && (self.body.is_empty() || !matches!(kind, BodyKind::None | BodyKind::NullText))
        {
            self.kind = kind;
        }
        let is_opaque = matches!(
            self.kind,
            BodyKind::Map | BodyKind::Stream | BodyKind::Object
        );
        self.is_compressed = is_opaque && encoding == DEFLATE;
        if !content_type.is_empty() && content_type != self.kind.word_and_type().1 {
            self.set(CONTENT_TYPE, Value::Text(content_type));
        }
        if !encoding.is_empty() && !self.is_compressed {
            self.set("content-encoding", Value::Text(encoding));
        }
    }

    /// The name of a temporary queue counts only while it agrees with its field, which another client may have changed.
    fn restore_reply_to(&mut self, stored: &str) {
        let temporary = DestinationKind::TemporaryQueue.named(self.take_text(REPLY_TO));
        self.reply_to = match stored {
            "" => None,
            _ if !temporary.name.is_empty() && temporary.queue() == stored => Some(temporary),
            _ => Some(DestinationKind::Queue.or_qualified(stored)),
        };
    }
}

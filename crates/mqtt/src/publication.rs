//! A message, to and from the form that all protocols share. QoS 0 is JMS's non-persistent.

use bytes::Bytes;
use ticketrail_core::limits::ROUTING_KEY_BYTES_MAX;
use ticketrail_destinations::{Destination, DestinationKind, Refusal, RefusalKind, property};
use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use crate::packet::Publish;
use crate::topics::{key_of, topic_of};

/// The headers of a message that is stored away from its topic.
const KEY: &str = "mqtt-topic";
const RETAINS: &str = "mqtt-retain";

#[derive(Clone)]
pub(crate) struct Publication {
    /// Its topic, as a routing key.
    pub(crate) key: String,
    pub(crate) payload: Bytes,
    pub(crate) is_transient: bool,
    pub(crate) retains: bool,
}

impl Publication {
    pub(crate) fn check(publish: Publish, body_bytes_max: usize) -> Result<Self, Refusal> {
        if publish.payload.len() > body_bytes_max {
            let text =
                format!("a payload may have {body_bytes_max} bytes; see `limits.body_bytes_max`");
            return Err(Refusal::new(RefusalKind::MessageFormat, text));
        }
        Ok(Self {
            key: key_of(&publish.topic)?,
            payload: publish.payload,
            is_transient: publish.qos == 0,
            retains: publish.retains,
        })
    }

    pub(crate) fn topic(&self) -> Destination {
        DestinationKind::Topic.named(&self.key)
    }

    /// As its topic gets it.
    pub(crate) fn message(&self) -> v1::Message {
        let mut message = v1::Message {
            body: self.payload.clone(),
            ..Default::default()
        };
        if self.is_transient {
            message
                .properties
                .get_or_insert_default()
                .extra
                .get_or_insert_default()
                .transient = true;
        }
        message
    }

    /// As it is stored elsewhere.
    pub(crate) fn labelled(&self) -> v1::Message {
        let mut message = self.message();
        message
            .headers
            .push(property(KEY, Value::Text(self.key.clone())));
        message.headers.extend(
            self.retains
                .then(|| property(RETAINS, Value::Boolean(true))),
        );
        message
    }

    /// As it is stored until it is published, which must happen once.
    pub(crate) fn for_request(&self, id: u128) -> v1::Message {
        let mut message = self.labelled();
        message.properties.get_or_insert_default().correlation_id = id.to_string();
        message
    }

    /// As the retained message of its topic. An empty one deletes that.
    pub(crate) fn retained(&self) -> Option<v1::Message> {
        (!self.payload.is_empty()).then(|| self.labelled())
    }

    /// Reads either form. Without a `key`, it must be [labelled](Self::labelled).
    pub(crate) fn of(message: v1::Message, key: Option<String>) -> Self {
        let header = |name| {
            message
                .headers
                .iter()
                .find(|it| it.key == name)?
                .value
                .as_ref()?
                .value
                .as_ref()
        };
        let retains = key.is_none() && header(RETAINS).is_some();
        let key = match (key, header(KEY)) {
            (Some(key), _) => key,
            (None, Some(Value::Text(key))) => key.chars().take(ROUTING_KEY_BYTES_MAX).collect(),
            (None, _) => String::new(),
        };
        let is_transient = message
            .properties
            .and_then(|it| it.extra)
            .is_some_and(|it| it.transient);
        Self {
            key,
            payload: message.body,
            is_transient,
            retains,
        }
    }

    pub(crate) fn into_packet(self, qos: u8) -> Publish {
        Publish {
            topic: topic_of(&self.key),
            payload: self.payload,
            qos,
            retains: self.retains,
        }
    }
}

/// The id that [`Publication::for_request`] has stored.
pub(crate) fn request_of(message: &v1::Message) -> Option<u128> {
    message.properties.as_ref()?.correlation_id.parse().ok()
}

//! SNS's envelope of JSON, which is made when an SQS client receives the message.
//!
//! A message notes the form that each subscription had at the publish, so that a later change or `Unsubscribe` does not alter what waits in
//! a queue. For a queue that it does not list, the current subscription decides. Without one, the message is raw.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use prost::Message;
use serde_json::{Map, Value as Json, json};
use ticketrail_proto::v1;
use xxhash_rust::xxh3::xxh3_64;

use super::subscription::{self, Subscription};
use super::{bindings, topic};
use crate::context::{Context, sequence_number};
use crate::limits::BINDINGS_READ_TOGETHER;
use crate::message::{Attributes, Content, Value};
use crate::queues::is_fifo;
use crate::wire::is_allowed_text;

/// Parsers of notifications require these fields. A check of the signature fails, and the host name is reserved never to resolve.
const NO_SIGNATURE: [(&str, &str); 3] = [
    ("SignatureVersion", "1"),
    ("Signature", "bm90IHNpZ25lZA=="),
    ("SigningCertURL", "https://sns.invalid/not-signed.pem"),
];

/// SNS's part of a stored message. Its tags and hashes are stored, so never change them.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Notification {
    #[prost(string, tag = "1")]
    topic: String,
    #[prost(string, tag = "2")]
    subject: String,
    /// The hashes of the names of the queues that get the envelope.
    #[prost(fixed64, repeated, tag = "3")]
    wrapped_for: Vec<u64>,
    /// The same for raw delivery.
    #[prost(fixed64, repeated, tag = "4")]
    raw_for: Vec<u64>,
}

impl Notification {
    pub(super) fn new(topic: &str, subscriptions: &[Subscription]) -> Self {
        let hashes = |is_raw: bool| {
            let chosen = subscriptions.iter().filter(|one| one.is_raw() == is_raw);
            chosen.map(|one| xxh3_64(one.queue.as_bytes())).collect()
        };
        Self {
            topic: topic.to_owned(),
            subject: String::new(),
            wrapped_for: hashes(false),
            raw_for: hashes(true),
        }
    }

    pub(super) fn encoded_with(&self, subject: &str) -> Bytes {
        let whole = Self {
            subject: subject.to_owned(),
            ..self.clone()
        };
        whole.encode_to_vec().into()
    }
}

/// Puts a message into the envelope, if the queue `subscriber` has asked for that.
pub(crate) fn wrap(
    context: &Context<'_>,
    subscriber: &str,
    delivery: &v1::Delivery,
    content: &mut Content,
) {
    if content.stored.sns.is_empty() && !topic::is_name(&delivery.exchange) {
        return;
    }
    // Any publisher can write these bytes. What no node has written lists no queue.
    let is_valid =
        |found: &Notification| topic::is_name(&found.topic) && is_allowed_text(&found.subject);
    let notification = Notification::decode(content.stored.sns.clone()).ok();
    let notification = notification.filter(is_valid).unwrap_or_default();
    let hash = xxh3_64(subscriber.as_bytes());
    let topic = if notification.wrapped_for.contains(&hash) {
        &notification.topic
    } else if !notification.raw_for.contains(&hash)
        && is_wrapped_now(context, &delivery.exchange, subscriber)
    {
        &delivery.exchange
    } else {
        return;
    };

    let mut envelope = json!({
        "Type": "Notification",
        "MessageId": context.message_id(delivery.message_id),
        "TopicArn": context.arn("sns", topic),
        "Message": std::mem::take(&mut content.body),
        "Timestamp": timestamp(delivery.published_at.unwrap_or_default()),
        "UnsubscribeURL": format!(
            "{}/?Action=Unsubscribe&SubscriptionArn={}",
            context.origin(),
            subscription::arn(context, topic, subscriber),
        ),
    });
    if is_fifo(topic) {
        envelope["SequenceNumber"] = sequence_number(delivery.message_id).into();
    } else {
        for (name, value) in NO_SIGNATURE {
            envelope[name] = value.into();
        }
    }
    if !notification.subject.is_empty() {
        envelope["Subject"] = notification.subject.as_str().into();
    }
    if !content.attributes.is_empty() {
        envelope["MessageAttributes"] = attributes(&std::mem::take(&mut content.attributes));
    }
    content.body = envelope.to_string();
}

fn is_wrapped_now(context: &Context<'_>, exchange: &str, queue: &str) -> bool {
    let found =
        bindings::known_subscriptions(context, exchange, Some(queue), BINDINGS_READ_TOGETHER);
    topic::is_name(exchange)
        && found
            .first()
            .is_some_and(|subscription| !subscription.is_raw())
}

fn attributes(attributes: &Attributes) -> Json {
    let mut all = Map::new();
    for attribute in attributes.iter() {
        let value = match &attribute.value {
            Value::Text(text) => text.clone(),
            Value::Binary(bytes) => BASE64_STANDARD.encode(bytes),
        };
        all.insert(
            attribute.name.clone(),
            json!({"Type": attribute.data_type, "Value": value}),
        );
    }
    all.into()
}

/// Always with milliseconds, as in `2026-01-31T12:00:00.000Z`: some parsers accept no other form.
fn timestamp(time: prost_types::Timestamp) -> String {
    let seconds = prost_types::Timestamp { nanos: 0, ..time }.to_string();
    format!(
        "{}.{:03}Z",
        seconds.trim_end_matches('Z'),
        time.nanos / 1_000_000
    )
}

//! Validates a client's message, and encodes it for storage.
//!
//! Every protocol passes it as a [`v1::Message`], whatever its own wire format. That type has the same encoding as the stored
//! message (see `ticketrail/store/v1/message.proto`), so nothing is converted on the way in or out.

use std::collections::BTreeSet;

use bytes::Bytes;
use ticketrail_core::command::{RunOptions, Timing};
use ticketrail_core::limits::{
    DEDUPLICATION_ID_BYTES_MAX, KEY_BYTES_MAX, PRIORITY_DEFAULT, PRIORITY_MAX,
};
use ticketrail_core::version::{RELEASE_0_4_0, RELEASE_0_5_0};
use ticketrail_core::{DeduplicationHash, KeyHash};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::{decode_message, encode_message};
use ticketrail_proto::v1;

use super::check::{at_most, count, name};
use super::hashes::{deduplication_hash, key_hash};
use super::limits;
use super::timing::timing;
use super::trace::{Trace, is_trace_key};

/// A checked message that is ready to be stored.
#[derive(Clone, Debug, PartialEq)]
pub struct NewMessage {
    /// The exchange; empty is the default one.
    pub(crate) exchange: String,
    /// The routing key. On the default exchange it is the name of the queue.
    pub(crate) routing_key: String,
    /// Whether to refuse the message if it reaches no queue.
    pub(crate) mandatory: bool,
    /// The priority, copied from `message`. A higher priority is granted first.
    pub(crate) priority: u8,
    /// When the message becomes ready and when it expires, copied from `message`.
    pub(crate) timing: Timing,
    /// The hash of the ordering key in `message`.
    pub(crate) key: Option<KeyHash>,
    /// The hash of its `deduplication_id`.
    pub(crate) deduplication_id: Option<DeduplicationHash>,
    /// The encoded `store.v1.Message`.
    pub(crate) message: Bytes,
    /// The client's original encoded message, if trace headers were added to `message`.
    pub(crate) given: Option<Bytes>,
    /// The part of the message that must be identical in a retry: all but trace headers and empty properties. `None` if it has neither.
    /// It is encoded only for idempotent publishes.
    pub(crate) essence: Option<Box<v1::Message>>,
    /// `None` if the message has neither extra properties nor type labels.
    pub(crate) extras: Option<Box<Extras>>,
    /// Other rules for routing and capacity.
    pub(crate) options: RunOptions,
}

/// What must still be checked of a message's extra properties and type labels, against the cluster's version and the caller.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Extras {
    /// One such field, as a refusal names it.
    pub(crate) field: &'static str,
    /// The state version from which all nodes deliver that field.
    pub(crate) since: u32,
    /// The user whom the message names as its publisher; empty for none.
    pub(crate) user_id: String,
    /// Whether the message deletes its key in a compacted stream.
    pub(crate) is_tombstone: bool,
}

impl NewMessage {
    /// Validates and encodes a client's message. Adds the request's trace headers if the message has none of its own.
    ///
    /// # Errors
    /// A field is out of its bounds. Field paths are relative to the item, such as `routing_key` or `message.headers[3].key`.
    pub fn new(
        exchange: String,
        routing_key: String,
        mandatory: bool,
        message: &v1::Message,
        trace: &Trace,
        body_bytes_max: usize,
    ) -> Result<Self, Problem> {
        let message = (message, encode_message(message));
        Self::of_encoded(
            exchange,
            routing_key,
            mandatory,
            message,
            trace,
            body_bytes_max,
        )
    }

    /// Like [`Self::new`], for a message that comes with the bytes of [`encode_message`].
    pub(super) fn of_encoded(
        exchange: String,
        routing_key: String,
        mandatory: bool,
        (message, given): (&v1::Message, Bytes),
        trace: &Trace,
        body_bytes_max: usize,
    ) -> Result<Self, Problem> {
        if !exchange.is_empty() {
            name(&exchange, "exchange")?;
        }
        at_most(
            routing_key.len(),
            limits::ROUTING_KEY_BYTES_MAX,
            "routing_key",
        )?;
        check(message, body_bytes_max).map_err(|problem| problem.inside("message"))?;
        let properties = message.properties.as_ref();
        let priority = priority(properties);
        let timing = timing(properties);
        let timing = timing.map_err(|problem| problem.inside("message"))?;
        let essence = essence(message);
        let extras = extras(message).map(Box::new);
        let traced = trace
            .added_to(message)
            .map(|traced| encode_message(&traced));
        let (message, given) = match traced {
            Some(traced) => (traced, Some(given)),
            None => (given, None),
        };
        Ok(Self {
            exchange,
            routing_key,
            mandatory,
            priority,
            timing,
            key: properties.and_then(|given| key_hash(given.ordering_key())),
            deduplication_id: properties
                .and_then(|given| deduplication_hash(&given.deduplication_id)),
            message,
            given,
            essence,
            extras,
            options: RunOptions::NONE,
        })
    }

    /// Sets other rules for routing and capacity. Their `routing` must come from [`crate::AuthorizedBroker::route_by_headers`].
    #[must_use]
    pub fn with_options(self, options: RunOptions) -> Self {
        Self { options, ..self }
    }

    /// The exchange that the message is published to.
    #[must_use]
    pub fn exchange(&self) -> &str {
        &self.exchange
    }

    /// `false` if it certainly has no `traceparent`.
    pub(crate) fn may_have_trace(&self) -> bool {
        self.given.is_some() || self.essence.is_some()
    }

    /// The bytes that are stored.
    #[must_use]
    pub fn encoded(&self) -> &Bytes {
        &self.message
    }
}

fn extras(message: &v1::Message) -> Option<Extras> {
    let properties = message.properties.as_ref();
    if let Some(extra) = properties.and_then(|given| given.extra.as_ref()) {
        let (field, since) = match extra.amqp1.is_empty() {
            true => ("`message.properties.extra`", RELEASE_0_4_0),
            false => ("`message.properties.extra.amqp1`", RELEASE_0_5_0),
        };
        return Some(Extras {
            field,
            since,
            user_id: extra.user_id.clone(),
            is_tombstone: extra.tombstone,
        });
    }
    let has_label = |header: &v1::Header| !header.type_label.is_empty();
    message.headers.iter().any(has_label).then(|| Extras {
        field: "`message.headers.type_label`",
        since: RELEASE_0_4_0,
        user_id: String::new(),
        is_tombstone: false,
    })
}

/// The message without what may differ in a retry: its trace, and empty properties. `None` if there is nothing to leave out.
fn essence(message: &v1::Message) -> Option<Box<v1::Message>> {
    let is_trace = |header: &v1::Header| is_trace_key(&header.key);
    let is_empty = message.properties.as_ref() == Some(&v1::Properties::default());
    if !is_empty && !message.headers.iter().any(is_trace) {
        return None;
    }
    let others = message.headers.iter().filter(|header| !is_trace(header));
    Some(Box::new(v1::Message {
        body: message.body.clone(),
        headers: others.cloned().collect(),
        properties: message.properties.clone().filter(|_| !is_empty),
    }))
}

/// Decodes a stored message. The body is a slice of `stored`, not a copy.
///
/// # Errors
/// The bytes do not decode, which means that this node's disk is damaged.
pub fn read_message(stored: Bytes) -> Result<v1::Message, Problem> {
    decode_message(stored).map_err(|error| {
        tracing::error!(%error, "a stored message does not decode");
        Problem::new(
            Reason::Corrupt,
            "a stored message does not decode; replace this node's disk",
        )
    })
}

/// Validates a message. Field paths in errors are relative to the message.
fn check(message: &v1::Message, body_bytes_max: usize) -> Result<(), Problem> {
    check_body(message.body.len(), body_bytes_max)?;
    let bytes = check_headers(&message.headers)?;
    let max = limits::HEADERS_BYTES_MAX.saturating_add(body_bytes_max - message.body.len());
    if bytes > max {
        let must = format!("up to {max} bytes beside this body, it has {bytes}; {RAISE_LIMIT}");
        return Err(Problem::invalid_field("headers", must));
    }
    let Some(given) = &message.properties else {
        return Ok(());
    };
    properties(given)?;
    check_record(given, message.body.len(), max - bytes)
}

/// Checks the properties of a Kafka record. Its key may take the room that the body and the headers leave.
fn check_record(
    given: &v1::Properties,
    body_bytes: usize,
    key_bytes_max: usize,
) -> Result<(), Problem> {
    let Some(extra) = &given.extra else {
        return Ok(());
    };
    if extra.tombstone && body_bytes > 0 {
        let must = "false for a message with a body";
        return Err(Problem::invalid_field("properties.extra.tombstone", must));
    }
    if !extra.key.is_empty() && !given.group_key.is_empty() {
        let must = "empty beside a `group_key`: a message has one ordering key";
        return Err(Problem::invalid_field("properties.extra.key", must));
    }
    at_most(extra.key.len(), key_bytes_max, "properties.extra.key")
}

const RAISE_LIMIT: &str = "send less, or raise `limits.body_bytes_max` on the nodes";

pub(super) fn check_body(bytes: usize, max: usize) -> Result<(), Problem> {
    if bytes > max {
        let must = format!("up to {max} bytes, it has {bytes}; {RAISE_LIMIT}");
        return Err(Problem::invalid_field("body", must));
    }
    Ok(())
}

/// Checks the number of headers and each one. Returns their size, which the caller must bound if it stores them.
pub(crate) fn check_headers(headers: &[v1::Header]) -> Result<usize, Problem> {
    count(headers.len(), limits::HEADERS_MAX, "headers")?;
    let (mut bytes, mut keys) = (0, BTreeSet::new());
    for (place, header) in headers.iter().enumerate() {
        let checked = check_header(header, keys.insert(header.key.as_str()));
        bytes += checked.map_err(|problem| problem.inside(&format!("headers[{place}]")))?;
    }
    Ok(bytes)
}

/// Returns the header's size.
fn check_header(header: &v1::Header, is_new_key: bool) -> Result<usize, Problem> {
    let (key, label) = (&header.key, &header.type_label);
    if key.is_empty() {
        let must = format!("1..{} bytes, it is empty", limits::HEADER_KEY_BYTES_MAX);
        return Err(Problem::invalid_field("key", must));
    }
    at_most(key.len(), limits::HEADER_KEY_BYTES_MAX, "key")?;
    if !is_new_key {
        let must = format!("unique in the message, `{key}` appears twice");
        return Err(Problem::invalid_field("key", must));
    }
    at_most(label.len(), limits::PROPERTY_BYTES_MAX, "type_label")?;
    let value = header.value.as_ref().and_then(|value| value.value.as_ref());
    let missing = || Problem::invalid_field("value", "given, with one of its kinds");
    Ok(key.len() + label.len() + value_bytes(value.ok_or_else(missing)?))
}

fn value_bytes(value: &v1::header_value::Value) -> usize {
    use v1::header_value::Value;
    match value {
        Value::Text(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Boolean(_) => 1,
        Value::Integer(_) | Value::Real(_) => 8,
        Value::Time(_) => 12,
    }
}

/// The priority of a message that was checked.
fn priority(properties: Option<&v1::Properties>) -> u8 {
    let asked = properties.and_then(|properties| properties.priority);
    let asked = asked.and_then(|priority| u8::try_from(priority).ok());
    asked.unwrap_or(PRIORITY_DEFAULT)
}

fn properties(properties: &v1::Properties) -> Result<(), Problem> {
    if let Some(priority) = properties.priority
        && priority > u32::from(PRIORITY_MAX)
    {
        let must = format!("0..{PRIORITY_MAX}, it is {priority}");
        return Err(Problem::invalid_field("properties.priority", must));
    }
    let (key, id) = (
        properties.group_key.len(),
        properties.deduplication_id.len(),
    );
    at_most(key, KEY_BYTES_MAX, "properties.group_key")?;
    at_most(
        id,
        DEDUPLICATION_ID_BYTES_MAX,
        "properties.deduplication_id",
    )?;
    let text = |text: &str, field| at_most(text.len(), limits::PROPERTY_BYTES_MAX, field);
    text(&properties.content_type, "properties.content_type")?;
    text(&properties.correlation_id, "properties.correlation_id")?;
    text(&properties.reply_to, "properties.reply_to")?;
    let Some(extra) = &properties.extra else {
        return Ok(());
    };
    text(&extra.content_encoding, "properties.extra.content_encoding")?;
    text(&extra.message_id, "properties.extra.message_id")?;
    text(&extra.r#type, "properties.extra.type")?;
    text(&extra.app_id, "properties.extra.app_id")?;
    text(&extra.user_id, "properties.extra.user_id")?;
    let max = limits::AMQP_PROPERTIES_BYTES_MAX;
    at_most(extra.amqp.len(), max, "properties.extra.amqp")?;
    let max = limits::AWS_PROPERTIES_BYTES_MAX;
    at_most(extra.aws.len(), max, "properties.extra.aws")?;
    let max = limits::AMQP1_PROPERTIES_BYTES_MAX;
    at_most(extra.amqp1.len(), max, "properties.extra.amqp1")
}

#[cfg(test)]
mod tests {
    use super::*;
    use v1::header_value::Value;

    fn header(key: &str, value: Value) -> v1::Header {
        v1::Header {
            key: key.to_owned(),
            value: Some(v1::HeaderValue { value: Some(value) }),
            ..Default::default()
        }
    }

    fn text(key: &str, value: &str) -> v1::Header {
        header(key, Value::Text(value.to_owned()))
    }

    fn good() -> v1::Message {
        v1::Message {
            body: Bytes::from_static(b"body"),
            headers: (0..1_024).map(|n| text(&format!("k{n}"), "v")).collect(),
            properties: Some(v1::Properties {
                priority: Some(31),
                group_key: "g".repeat(128),
                deduplication_id: "d".repeat(128),
                content_type: "x".repeat(255),
                ..v1::Properties::default()
            }),
        }
    }

    #[test]
    fn a_message_at_its_bounds_passes_and_is_stored_as_it_is() {
        let message = good();
        assert_eq!(check(&message, 4), Ok(()));
        assert_eq!(read_message(encode_message(&message)), Ok(message));
    }

    #[test]
    fn headers_may_use_the_room_that_the_body_leaves() {
        let message = |body: usize, headers: usize| v1::Message {
            body: vec![0; body].into(),
            headers: vec![text("k", &"v".repeat(headers - 1))],
            properties: None,
        };
        let free = limits::HEADERS_BYTES_MAX;
        assert_eq!(check(&message(100, free), 100), Ok(()));
        assert_eq!(check(&message(40, free + 60), 100), Ok(()));
        for large in [message(101, 1), message(40, free + 61)] {
            let problem = check(&large, 100).unwrap_err();
            assert!(problem.message().contains("body_bytes_max"), "{problem}");
        }
    }

    #[test]
    fn fields_that_older_nodes_do_not_know_are_noted() {
        let field = |message: &v1::Message| extras(message).map(|extras| extras.field);
        let mut message = good();
        assert_eq!(field(&message), None);
        message.headers[7].type_label = "I".to_owned();
        assert_eq!(field(&message), Some("`message.headers.type_label`"));
        message.properties.as_mut().unwrap().extra = Some(Box::default());
        assert_eq!(field(&message), Some("`message.properties.extra`"));
    }

    #[test]
    fn each_bad_field_is_named() {
        type Change = fn(&mut v1::Message);
        fn p(m: &mut v1::Message) -> &mut v1::Properties {
            m.properties.as_mut().unwrap()
        }
        let invalid = Reason::InvalidField;
        let table: &[(Change, Reason, &str)] = &[
            (|m| m.body = Bytes::from_static(b"12345"), invalid, "body"),
            (|m| m.headers.push(text("more", "v")), invalid, "headers"),
            (|m| m.headers[7].key.clear(), invalid, "headers[7].key"),
            (
                |m| m.headers[7].key = "k".repeat(256),
                invalid,
                "headers[7].key",
            ),
            (
                |m| m.headers[7].key = "k6".into(),
                invalid,
                "headers[7].key",
            ),
            (|m| m.headers[7].value = None, invalid, "headers[7].value"),
            (
                |m| m.headers[7].value = Some(v1::HeaderValue::default()),
                invalid,
                "headers[7].value",
            ),
            (
                |m| m.headers[7].type_label = "t".repeat(256),
                invalid,
                "headers[7].type_label",
            ),
            (
                |m| p(m).extra.get_or_insert_default().app_id = "x".repeat(256),
                invalid,
                "properties.extra.app_id",
            ),
            (
                |m| p(m).extra.get_or_insert_default().aws = vec![0; 8_193].into(),
                invalid,
                "properties.extra.aws",
            ),
            (
                |m| {
                    m.headers = (0..8)
                        .map(|n| text(&n.to_string(), &"v".repeat(4_096)))
                        .collect()
                },
                invalid,
                "headers",
            ),
            (|m| p(m).priority = Some(32), invalid, "properties.priority"),
            (
                |m| p(m).group_key = "g".repeat(129),
                invalid,
                "properties.group_key",
            ),
            (
                |m| p(m).deduplication_id = "d".repeat(129),
                invalid,
                "properties.deduplication_id",
            ),
            (
                |m| p(m).content_type = "x".repeat(256),
                invalid,
                "properties.content_type",
            ),
            (
                |m| p(m).correlation_id = "x".repeat(256),
                invalid,
                "properties.correlation_id",
            ),
            (
                |m| p(m).reply_to = "x".repeat(256),
                invalid,
                "properties.reply_to",
            ),
        ];
        for (change, reason, field) in table {
            let mut message = good();
            change(&mut message);
            let problem = check(&message, 4).unwrap_err();
            assert_eq!(problem.reason(), *reason, "{problem}");
            assert!(
                problem.message().starts_with(&format!("`{field}`")),
                "{field}: {problem}"
            );
        }
    }

    #[test]
    fn a_message_that_names_no_priority_has_the_middle_one() {
        let new = |priority, exchange: &str| {
            let properties = Some(v1::Properties {
                priority,
                ..v1::Properties::default()
            });
            let message = v1::Message {
                properties,
                ..v1::Message::default()
            };
            let (exchange, key) = (exchange.to_owned(), "k".to_owned());
            NewMessage::new(exchange, key, false, &message, &Trace::default(), 0)
        };
        let priority = |asked| new(asked, "logs").map(|message| message.priority);
        assert_eq!(priority(None), Ok(4));
        assert_eq!((priority(Some(0)), priority(Some(31))), (Ok(0), Ok(31)));
        let problem = new(None, "a\nb").unwrap_err();
        assert!(problem.message().starts_with("`exchange`"), "{problem}");
    }

    #[test]
    fn a_message_is_stored_with_its_times() {
        let new = |seconds| {
            let mut properties = v1::Properties::default();
            properties.ttl.get_or_insert_default().seconds = seconds;
            let message = v1::Message {
                properties: Some(properties),
                ..v1::Message::default()
            };
            let (exchange, key) = (String::new(), "q".to_owned());
            NewMessage::new(exchange, key, false, &message, &Trace::default(), 0)
        };
        assert_eq!(new(60).map(|new| new.timing.ttl_ms), Ok(Some(60_000)));
        let problem = new(0).unwrap_err();
        let named = "`message.properties.ttl` must be";
        assert!(problem.message().starts_with(named), "{problem}");
    }

    #[test]
    fn values_of_every_kind_pass() {
        let kinds = [
            Value::Text(String::new()),
            Value::Integer(-1),
            Value::Real(f64::NAN),
            Value::Boolean(true),
            Value::Bytes(Bytes::from_static(b"\xff")),
            Value::Time(Default::default()),
        ];
        for value in kinds {
            let message = v1::Message {
                headers: vec![header("k", value)],
                ..v1::Message::default()
            };
            assert_eq!(check(&message, 0), Ok(()));
        }
    }
}

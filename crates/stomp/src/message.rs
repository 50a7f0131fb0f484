//! `SEND` and `MESSAGE`. As in ActiveMQ, a frame with `content-length` is a `BytesMessage`, and one without is a `TextMessage`.

use std::borrow::Cow;

use ticketrail_destinations::{
    BodyKind, Delivery, DeliveryId, Destination, Message, Refusal, now_ms, property,
};
use ticketrail_proto::v1::header_value::Value;

use crate::frame::{CONTENT_LENGTH, Frame, Result, Writer};
use crate::names::Names;

/// A delivery has these of its own, or a client would take them for that. So they are never passed on.
const OF_DELIVERY: [&str; 8] = [
    "ack",
    "browser",
    CONTENT_LENGTH,
    "destination",
    "message-id",
    "redelivered",
    "subscription",
    "JMSXUserID",
];

pub(crate) fn no_transformation(frame: &mut Frame) -> Result<()> {
    match frame.take("transformation") {
        Some(_) => Err(Refusal::unsupported(
            "the header `transformation`",
            "send JSON or XML as a text",
        )),
        None => Ok(()),
    }
}

/// Reads a `SEND` whose receipt and transaction are taken.
pub(crate) fn read(
    mut frame: Frame,
    id: String,
    names: &mut Names,
) -> Result<(Destination, Message)> {
    no_transformation(&mut frame)?;
    let to = names.read(&frame.require("destination")?)?;
    let kind = match frame
        .take("amq-msg-type")
        .map(|it| it.to_lowercase())
        .as_deref()
    {
        Some("text") => BodyKind::Text,
        Some("bytes") => BodyKind::Bytes,
        Some(_) => return Err(Refusal::other("`amq-msg-type` must be `text` or `bytes`")),
        None if frame.take(CONTENT_LENGTH).is_some() => BodyKind::Bytes,
        None => BodyKind::Text,
    };
    // Any other stays a header, which a consumer of STOMP gets back unchanged.
    let is_destination =
        |(name, value): &(String, String)| name == "reply-to" && Names::has_prefix(value);
    let reply_to = frame
        .headers
        .iter()
        .any(is_destination)
        .then(|| frame.take("reply-to"));
    let sent_at = now_ms();
    let mut message = Message {
        id,
        kind,
        correlation_id: frame.take("correlation-id").unwrap_or_default(),
        reply_to: reply_to.flatten().map(|it| names.read(&it)).transpose()?,
        type_name: frame.take("type").unwrap_or_default(),
        group: frame.take("JMSXGroupID").unwrap_or_default(),
        is_persistent: frame.flag("persistent"),
        priority: frame
            .number::<i64>("priority")?
            .map_or(4, |it| it.clamp(0, 9) as u8),
        timestamp: frame.number("timestamp")?.unwrap_or(sent_at),
        expiration: frame.number("expires")?.unwrap_or(0),
        sent_at,
        body: frame.body,
        ..Message::default()
    };
    let others = frame
        .headers
        .into_iter()
        .filter(|(name, _)| !OF_DELIVERY.contains(&&**name));
    message.properties = others
        .map(|(name, value)| property(name, Value::Text(value)))
        .collect();
    Ok((to, message))
}

/// Writes the headers of a `MESSAGE` behind its subscription, and its body.
pub(crate) fn write(delivery: &Delivery, names: &Names, frame: &mut Writer<'_>) {
    let message = &delivery.message;
    let name = |it: &Option<Destination>| it.as_ref().map(|it| names.write(it)).unwrap_or_default();
    let flag = |is_set| if is_set { "true" } else { "" };
    // A text with a NUL would end its frame early.
    let is_text = matches!(
        message.kind,
        BodyKind::Text | BodyKind::NullText | BodyKind::None
    );
    let length = (!is_text || message.body.contains(&0)).then(|| message.body.len().to_string());
    let own: [(&str, &str); 15] = [
        ("destination", &names.write(&delivery.destination)),
        ("message-id", &message.id),
        (CONTENT_LENGTH, &length.unwrap_or_default()),
        ("correlation-id", &message.correlation_id),
        ("expires", &message.expiration.to_string()),
        ("priority", &message.priority.to_string()),
        ("timestamp", &message.timestamp.to_string()),
        ("redelivered", flag(delivery.redeliveries > 0)),
        ("persistent", flag(message.is_persistent)),
        ("reply-to", &name(&message.reply_to)),
        (
            "original-destination",
            &name(&delivery.original_destination),
        ),
        ("type", &message.type_name),
        ("JMSXGroupID", &message.group),
        (
            "JMSXGroupFirstForConsumer",
            flag(delivery.is_first_of_group),
        ),
        ("JMSXUserID", &message.user),
    ];
    for (name, value) in own {
        frame.header_if_any(name, value);
    }
    let is_taken = |key: &str| {
        OF_DELIVERY.contains(&key) || own.iter().any(|it| it.0 == key && !it.1.is_empty())
    };
    for header in message.properties.iter().filter(|it| !is_taken(&it.key)) {
        if let Some(value) = header.value.as_ref().and_then(|it| it.value.as_ref()) {
            frame.header(&header.key, &text(value, &header.type_label));
        }
    }
    frame.end(&message.body);
}

/// A value as Java would print it.
fn text<'a>(value: &'a Value, label: &str) -> Cow<'a, str> {
    match value {
        Value::Text(text) => text.into(),
        Value::Integer(number) => number.to_string().into(),
        &Value::Real(number) if label == "f" => format!("{:?}", number as f32).into(),
        Value::Real(number) => format!("{number:?}").into(),
        Value::Boolean(flag) => flag.to_string().into(),
        Value::Bytes(_) if label == "V" => "null".into(),
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes),
        Value::Time(time) => time.to_string().into(),
    }
}

/// The header `ack` of version 1.2, which names the subscription, too.
pub(crate) fn ack_id(
    DeliveryId {
        queue,
        second,
        offset,
    }: DeliveryId,
    subscription: &str,
) -> String {
    format!("{queue}-{second}-{offset}-{subscription}")
}

pub(crate) fn read_ack_id(text: &str) -> Option<(DeliveryId, &str)> {
    let mut parts = text.splitn(4, '-');
    let mut number = || parts.next()?.parse().ok();
    let (queue, second, offset) = (number()?, number()?, number()?);
    Some((
        DeliveryId {
            queue,
            second,
            offset,
        },
        parts.next()?,
    ))
}

//! The classes of messages. A text or bytes become a plain body. Maps, streams and objects stay as Java wrote them.

use std::borrow::Cow;
use std::io::Read as _;

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{
    BodyKind, Content, Delivery, Destination, Message, Refusal, RefusalKind, SendMessage, property,
};
use ticketrail_proto::v1::Header;
use ticketrail_proto::v1::header_value::Value;

use crate::fields::{Fields, PutFields as _, Result, malformed, utf8};
use crate::ids::{put_destination, put_message_id, put_producer_id, session_of};
use crate::properties;
use crate::text::{from_java, to_java};

pub(crate) const PLAIN: u8 = 23;
pub(crate) const BLOB: u8 = 29;
const CLASSES: [(u8, BodyKind); 7] = [
    (PLAIN, BodyKind::None),
    (24, BodyKind::Bytes),
    (25, BodyKind::Map),
    (26, BodyKind::Object),
    (27, BodyKind::Stream),
    (28, BodyKind::Text),
    (28, BodyKind::NullText),
];
const GROUP_SEQUENCE: &str = "JMSXGroupSeq";
/// What Java's client adds to the bytes of a message for its producer's window.
const WINDOW_OVERHEAD: usize = 1_024;

pub(crate) struct Sent {
    pub(crate) send: SendMessage,
    /// The fields of its producer's id.
    pub(crate) producer: Bytes,
    /// How much of that producer's window it takes.
    pub(crate) window_bytes: usize,
}

/// Reads a message of a class from [`PLAIN`] to [`BLOB`].
pub(crate) fn read(class: u8, fields: &mut Fields, body_bytes_max: usize) -> Result<Sent> {
    let producer = fields.id()?.map(|(_, id)| Bytes::copy_from_slice(&id));
    let (to, transaction) = (fields.required_destination()?, fields.transaction()?);
    let _original_destination = fields.destination()?;
    let id = fields
        .message_id()?
        .ok_or_else(|| malformed("a message has no id"))?;
    let _original_transaction = fields.transaction()?;
    let (group, group_sequence, correlation_id) =
        (fields.raw_text()?, fields.int()?, fields.raw_text()?);
    let (is_persistent, expiration, priority) = (fields.flag()?, fields.long()?, fields.byte()?);
    let (reply_to, timestamp, type_name) =
        (fields.destination()?, fields.long()?, fields.raw_text()?);
    let content = fields.nullable(Fields::long_bytes)?.unwrap_or_default();
    let properties = fields.nullable(Fields::long_bytes)?.unwrap_or_default();
    let window_bytes = WINDOW_OVERHEAD + content.len() + properties.len();
    let is_advisory = fields.flag()?;
    let is_compressed = !is_advisory && fields.id().and_then(|_| fields.flag())?;
    let message = || -> Result<(Destination, Message)> {
        transaction.clone()?;
        let kind = match CLASSES.iter().find(|(it, _)| *it == class) {
            _ if is_advisory => {
                return Err(Refusal::unsupported(
                    "advisory messages",
                    "send a plain one",
                ));
            }
            Some((_, kind)) => *kind,
            None => {
                return Err(Refusal::unsupported(
                    "blob messages",
                    "send the blob's URL as a text",
                ));
            }
        };
        let mut message = Message {
            id: id.text()?,
            kind,
            body: content,
            is_compressed,
            properties: properties::read(properties)?,
            correlation_id: utf8(&correlation_id)?,
            reply_to,
            type_name: utf8(&type_name)?,
            group: utf8(&group)?,
            user: String::new(),
            is_persistent,
            priority: priority.cast_signed().clamp(0, 9).cast_unsigned(),
            timestamp,
            expiration,
            sent_at: timestamp,
        };
        if group_sequence != 0 {
            message.take(GROUP_SEQUENCE);
            let sequence = property(GROUP_SEQUENCE, Value::Integer(group_sequence.into()));
            message.properties.push(Header {
                type_label: "I".to_owned(),
                ..sequence
            });
        }
        unwrap_body(&mut message, body_bytes_max)?;
        Ok((to, message))
    };
    let content = message().map(|(to, message)| (to, Content::Jms(message)));
    let (producer, transaction) = (producer.unwrap_or_default(), transaction.unwrap_or(None));
    Ok(Sent {
        send: SendMessage {
            content,
            session: transaction
                .as_ref()
                .map_or_else(Bytes::new, |_| session_of(&producer)),
            transaction,
            may_repeat: false,
        },
        producer,
        window_bytes,
    })
}

/// Removes the compression and the length from a text or bytes.
fn unwrap_body(message: &mut Message, bytes_max: usize) -> Result<()> {
    let is_text = message.kind == BodyKind::Text;
    if !is_text && message.kind != BodyKind::Bytes {
        return Ok(());
    }
    let mut content = Fields(std::mem::take(&mut message.body));
    if std::mem::take(&mut message.is_compressed) && !content.0.is_empty() {
        // Only compressed bytes begin with their length, and Java may pack their whole buffer. That, or its form of a text, has up to
        // twice the bytes.
        let length = if is_text {
            u32::MAX
        } else {
            content.int()?.cast_unsigned()
        };
        content = Fields(inflate(&content.0, 2 * bytes_max + 4)?);
        content.0.truncate(length as usize);
    }
    if is_text && (content.0.is_empty() || content.clone().int()? < 0) {
        message.kind = BodyKind::NullText;
    } else if is_text {
        let java = content.long_bytes()?;
        message.body = match from_java(&java) {
            Cow::Owned(text) => text.into(),
            Cow::Borrowed(_) => java.clone(),
        };
    } else {
        message.body = content.0;
    }
    Ok(())
}

fn inflate(packed: &[u8], bytes_max: usize) -> Result<Bytes> {
    let (mut body, decoder) = (Vec::new(), flate2::read::ZlibDecoder::new(packed));
    let text = match decoder.take(bytes_max as u64 + 1).read_to_end(&mut body) {
        Ok(bytes) if bytes <= bytes_max => return Ok(body.into()),
        Ok(_) => "the body is too large without its compression; see `limits.body_bytes_max`",
        Err(_) => "the body is marked as compressed, and cannot be inflated",
    };
    Err(Refusal::new(RefusalKind::MessageFormat, text))
}

/// Writes a delivery's message as a nested object. `attached` writes the object that an advisory carries.
pub(crate) fn write(delivery: Delivery, attached: impl FnOnce(&mut BytesMut), out: &mut BytesMut) {
    let Delivery {
        id, mut message, ..
    } = delivery;
    let class = CLASSES.iter().find(|(_, kind)| *kind == message.kind);
    out.put_object(class.expect("each kind has a class").0);
    out.put_nulls(5);
    put_producer_id(id, out);
    put_destination(Some(&delivery.destination), out);
    out.put_nulls(1);
    put_destination(delivery.original_destination.as_ref(), out);
    put_message_id(&message.id, id, out);
    out.put_nulls(1);
    out.put_text(&message.group);
    let sequence = message.take_number(GROUP_SEQUENCE).ok().flatten();
    out.put_i32(sequence.and_then(|it| it.try_into().ok()).unwrap_or(0));
    out.put_text(&message.correlation_id);
    out.put_u8(message.is_persistent.into());
    out.put_i64(message.expiration);
    out.put_u8(message.priority);
    put_destination(message.reply_to.as_ref(), out);
    out.put_i64(message.timestamp);
    out.put_text(&message.type_name);
    let has_content = message.kind == BodyKind::Text || !message.body.is_empty();
    out.put_u8(has_content.into());
    match message.kind {
        BodyKind::Text => {
            out.put_sized(|out| out.put_sized(|out| out.put_slice(&to_java(&message.body))))
        }
        _ if has_content => out.put_sized(|out| out.put_slice(&message.body)),
        _ => {}
    }
    out.put_u8((!message.properties.is_empty()).into());
    if !message.properties.is_empty() {
        out.put_sized(|out| properties::write(&message.properties, out));
    }
    attached(out);
    // The target consumer.
    out.put_nulls(1);
    out.put_u8(message.is_compressed.into());
    out.put_u32(delivery.redeliveries);
    // The brokers' path, and the time of arrival.
    out.put_nulls(1 + 8);
    out.put_text(&message.user);
    // Two flags, the cluster, and the times at which it entered and left the broker.
    out.put_nulls(3 + 16);
    out.put_u8(delivery.is_first_of_group.into());
}

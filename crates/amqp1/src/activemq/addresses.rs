//! What the ends of links and the annotations of messages mean on ActiveMQ.

use bytes::Bytes;
use ticketrail_destinations::{
    Acks, Content, Destination, DestinationKind, Dialect, Refusal, RefusalKind, Subscribe,
};
use ticketrail_proto::settings::duration;

use crate::endpoint::{Attach, Terminus};
use crate::error::Error;
use crate::message::{Message, Properties};
use crate::properties::timestamp;
use crate::wire::{Value, code};

/// Qpid JMS says with a number in these annotations which kind of destination an address is: 1 is a topic.
const KIND_OF_TO: &str = "x-opt-jms-dest";
const KIND_OF_REPLY_TO: &str = "x-opt-jms-reply-to";

/// An address is a queue, unless its scheme or a capability says otherwise.
pub(super) fn destination(node: &Terminus) -> Option<Destination> {
    Some(named(node.address.as_deref()?, node.has("topic")))
}

fn named(address: &str, is_topic: bool) -> Destination {
    let kind = if is_topic {
        DestinationKind::Topic
    } else {
        DestinationKind::Queue
    };
    kind.or_qualified(address)
}

/// Makes up a temporary destination for a dynamic end, and gives the end its address. That of a queue is valid on every protocol.
pub(super) fn make_temporary(node: &mut Terminus) -> Destination {
    let name = format!("ID:{:032x}", rand::random::<u128>());
    let made = match node.has("temporary-topic") {
        true => DestinationKind::TemporaryTopic.named(name),
        false => DestinationKind::TemporaryQueue.named(name),
    };
    node.address = Some(if made.is_topic() {
        made.to_string()
    } else {
        made.queue()
    });
    made
}

/// Removes the filters that are not applied from the source, which tells the client so.
pub(super) fn subscribe(
    id: Bytes,
    attach: &Attach,
    source: &mut Terminus,
) -> Result<Subscribe, Refusal> {
    if source.has("shared") {
        return Err(Refusal::unsupported(
            "shared subscriptions",
            "let the consumers share the queue of a virtual topic",
        ));
    }
    let destination = destination(source)
        .ok_or_else(|| Refusal::new(RefusalKind::Destination, "a source needs an address"))?;
    let filters = &mut source.filters.0;
    filters.retain(|(_, it)| matches!(it.code(), Some(code::SELECTOR | code::NO_LOCAL)));
    let filter = |code| {
        filters
            .iter()
            .map(|(_, it)| it)
            .find(|it| it.code() == Some(code))
    };
    let selector = filter(code::SELECTOR).map_or(Some(""), |it| it.plain().text());
    let selector = selector
        .ok_or_else(|| Refusal::new(RefusalKind::Selector, "a selector must be a string"))?;
    source.is_durable &= destination.kind == DestinationKind::Topic;
    Ok(Subscribe {
        id,
        selector: selector.to_owned(),
        dialect: Dialect::Jms,
        prefetch: 0,
        counts_credit: true,
        acks: if attach.is_presettled {
            Acks::Automatic
        } else {
            Acks::Individual
        },
        durable_name: if source.is_durable {
            attach.name.clone()
        } else {
            String::new()
        },
        priority: attach
            .properties
            .get("priority")
            .integer()
            .map_or(0, |it| it.clamp(-128, 127) as i8),
        is_browser: source.copies && !destination.is_topic(),
        is_exclusive: false,
        no_local: filter(code::NO_LOCAL).is_some(),
        is_retroactive: false,
        destination,
    })
}

/// Reads a message for the link's destination. Without one, the message names its own.
pub(super) fn content(
    payload: Bytes,
    to: Option<&Destination>,
) -> Result<(Destination, Content), Refusal> {
    let malformed = |error: Error| Refusal::new(RefusalKind::MessageFormat, error.description);
    let mut message = Message::decode(payload).map_err(malformed)?;
    let is_topic = |annotation| message.annotations.get(annotation).integer() == Some(1);
    let own = || {
        Some(named(
            message.properties.0[Properties::TO].text()?,
            is_topic(KIND_OF_TO),
        ))
    };
    let to = to.cloned().or_else(own);
    let to = to.ok_or_else(|| {
        Refusal::new(
            RefusalKind::Destination,
            "a message needs `to`, since its link has no address",
        )
    })?;
    if let (true, Value::String(address)) = (
        is_topic(KIND_OF_REPLY_TO),
        &mut message.properties.0[Properties::REPLY_TO],
    ) {
        *address = named(address, true).to_string();
    }
    let mut number = |name| {
        message
            .annotations
            .take(name)
            .and_then(|it| it.integer())
            .filter(|it| *it > 0)
    };
    let (at, delay) = (
        number("x-opt-delivery-time"),
        number("x-opt-delivery-delay"),
    );
    let mut stored = message.store().map_err(malformed)?;
    let mut delay = delay.map(|ms| ms as u64);
    if !stored.headers.is_empty() {
        let mut as_jms = ticketrail_destinations::Message {
            properties: std::mem::take(&mut stored.headers),
            ..Default::default()
        };
        delay = as_jms.take_delay()?.or(delay);
        stored.headers = as_jms.properties;
    }
    if at.is_some() || delay.is_some() {
        let properties = stored.properties.get_or_insert_default();
        properties.deliver_at = at.map(timestamp);
        properties.delay = delay.filter(|_| at.is_none()).map(duration);
    }
    Ok((to, Content::Stored(stored)))
}

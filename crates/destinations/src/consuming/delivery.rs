//! A delivery as ActiveMQ would make it.

use ticketrail_proto::v1;
use ticketrail_proto::v1::header_value::Value;

use crate::codec::{Delivery, DeliveryId};
use crate::destination::{Destination, DestinationKind, TOPICS};
use crate::message::Message;

const CAUSE: &str = "dlqDeliveryFailureCause";

/// Converts a delivery from the queue with this number, for a subscription `to` a destination.
pub(super) fn convert(given: v1::Delivery, queue: u64, to: &Destination) -> Delivery {
    let (id, at) = (id_of(&given, queue), given.published_at.unwrap_or_default());
    let published_at = at.seconds * 1_000 + i64::from(at.nanos) / 1_000_000;
    let stored = given.message.unwrap_or_default();
    let mut message = Message::restore(stored, given.message_id, published_at);
    let topic = (given.exchange == TOPICS).then(|| DestinationKind::Topic.named(given.routing_key));
    let (destination, mut original_destination) = match topic {
        Some(topic) if to.is_topic() => (topic, None),
        topic => (to.clone(), topic),
    };
    if let Some(death) = given.deaths.iter().find(|death| death.is_last) {
        original_destination.get_or_insert_with(|| DestinationKind::Queue.named(&death.queue));
        let cause = match (death.reason(), given.failures) {
            (v1::DeathReason::Expired, _) => "java.lang.Throwable: Message Expired".to_owned(),
            (_, Some(failures)) if !failures.reason.is_empty() => failures.reason,
            (reason, _) => reason.as_str_name().to_owned(),
        };
        message.set(CAUSE, Value::Text(cause));
        message.expiration = 0;
    }
    Delivery {
        id,
        destination,
        original_destination,
        redeliveries: given.delivery_count.saturating_sub(1),
        is_first_of_group: false,
        needs_ack: true,
        message,
    }
}

pub(super) fn id_of(given: &v1::Delivery, queue: u64) -> DeliveryId {
    DeliveryId {
        queue,
        second: given.published_at.unwrap_or_default().seconds as u64,
        offset: given.offset,
    }
}

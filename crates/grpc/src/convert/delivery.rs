use bytes::Bytes;
use ticketrail_broker::{Delivery, Receipts, read_message};
use ticketrail_core::limits::{DEATHS_MAX, KEY_PREFETCH_MAX};
use ticketrail_core::{Death, DeathReason, Position, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::correction_of;
use ticketrail_proto::{public, v1};

use super::{Checked, duration_to_proto, queue_and_group};

/// Deliveries as a client gets them; `delivery_id` is that of the first, 0 for none.
pub(crate) fn deliveries(
    receipts: &Receipts,
    deliveries: Vec<Delivery>,
    delivery_id: u64,
) -> Checked<Vec<v1::Delivery>> {
    let ids = (0..).map(|place| {
        if delivery_id == 0 {
            0
        } else {
            delivery_id + place
        }
    });
    // Not collected: a list of results would grow step by step, and each delivery is large.
    let mut converted = Vec::with_capacity(deliveries.len());
    for ((delivery, receipt), id) in receipts.of(deliveries).zip(ids) {
        converted.push(one(delivery, receipt, id)?);
    }
    Ok(converted)
}

fn one(delivery: Delivery, receipt: Bytes, id: u64) -> Checked<v1::Delivery> {
    let deaths = deaths(&delivery.deaths, &delivery.exchange, &delivery.routing_key);
    Ok(v1::Delivery {
        delivery_id: id,
        receipt,
        message_id: delivery.message_id.0,
        offset: delivery.offset.0,
        delivery_count: delivery.delivery_count,
        lease_remaining: Some(duration_to_proto(delivery.lease_left)),
        published_at: Some(timestamp(delivery.published_at)),
        position: Some(commit_position(delivery.position)),
        exchange: delivery.exchange,
        routing_key: delivery.routing_key,
        corrected_from: corrected_from(&delivery.message),
        message: Some(read_message(delivery.message)?),
        deaths,
        failures: delivery
            .failures
            .map(|failures| public::failures(*failures)),
        redelivered_to_session: delivery.resent,
    })
}

/// The dead letter that a stored message replaced, if any.
pub(crate) fn corrected_from(stored: &[u8]) -> Option<v1::CorrectedFrom> {
    correction_of(stored).map(|correction| v1::CorrectedFrom {
        queue: queue_and_group(&correction.queue).0,
        offset: correction.offset,
        message_id: correction.message_id,
    })
}

/// A place in the log.
pub(crate) fn commit_position(position: Position) -> v1::CommitPosition {
    v1::CommitPosition {
        index: position.index,
        place: position.place,
    }
}

/// A replicated time.
pub(crate) fn timestamp(time: WallTime) -> prost_types::Timestamp {
    prost_types::Timestamp {
        seconds: i64::try_from(time.0 / 1_000).unwrap_or(i64::MAX),
        nanos: i32::try_from(time.0 % 1_000 * 1_000_000).unwrap_or(0),
    }
}

/// The death history of a message that was published with this exchange and key, and had these until it left its first queue.
pub(crate) fn deaths(deaths: &[Death], exchange: &str, routing_key: &str) -> Vec<v1::DeathRecord> {
    // The last death is in the last record, so the first death may be in any. A full history has lost it.
    let first = deaths.iter().min_by_key(|death| death.first_time);
    let first = first.filter(|_| deaths.len() < DEATHS_MAX);
    // So it is from version 2 of the state machine on; in older histories it may be in any.
    let last = deaths.iter().max_by_key(|death| death.last_time);
    let record = |death: &Death| {
        let (exchange, routing_key) = match first {
            Some(first) if first.queue == death.queue => (exchange, routing_key),
            _ => ("", death.routing_key.as_str()),
        };
        let (queue, group) = queue_and_group(&death.queue);
        v1::DeathRecord {
            queue,
            group,
            reason: death_reason(death.reason) as i32,
            count: death.count,
            first_time: Some(timestamp(death.first_time)),
            last_time: Some(timestamp(death.last_time)),
            original_exchange: exchange.to_owned(),
            original_routing_key: routing_key.to_owned(),
            is_last: last.is_some_and(|last| std::ptr::eq(last, death)),
        }
    };
    deaths.iter().map(record).collect()
}

/// Why a queue gave a message up.
pub(crate) fn death_reason(reason: DeathReason) -> v1::DeathReason {
    match reason {
        DeathReason::Rejected => v1::DeathReason::Rejected,
        DeathReason::MaxDeliveries => v1::DeathReason::MaxDeliveries,
        DeathReason::Expired => v1::DeathReason::Expired,
        DeathReason::MaxLength => v1::DeathReason::MaxLength,
    }
}

/// How many messages of one key a consumer asks for.
pub(crate) fn key_prefetch(asked: Option<u32>) -> Checked<u32> {
    let asked = asked.unwrap_or(1);
    if !(1..=KEY_PREFETCH_MAX).contains(&asked) {
        let must = format!("1..{KEY_PREFETCH_MAX}, it is {asked}");
        return Err(Problem::invalid_field("key_prefetch", must));
    }
    Ok(asked)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prost::Message as _;
    use ticketrail_broker::limits::ANSWER_SPARE_BYTES;
    use ticketrail_core::{FailureKind, Failures, Fence, MessageId, Offset, QueueId};
    use ticketrail_proto::stored::encode_message;

    use super::*;

    /// With the largest value in each field.
    fn large() -> Delivery {
        let latest = WallTime(u64::MAX);
        let name = "x".repeat(255);
        let death = Death {
            offset: None,
            queue: name.clone(),
            reason: DeathReason::MaxDeliveries,
            count: u64::MAX,
            first_time: latest,
            last_time: latest,
            routing_key: name.clone(),
        };
        let message = v1::Message {
            body: Bytes::from(vec![7; 300]),
            ..v1::Message::default()
        };
        Delivery {
            queue: QueueId(u64::MAX),
            offset: Offset(u64::MAX),
            fence: Fence(u64::MAX),
            message_id: MessageId(u64::MAX),
            delivery_count: u32::MAX,
            lease_left: Duration::MAX,
            published_at: latest,
            position: Position {
                index: u64::MAX,
                place: u32::MAX,
            },
            deaths: vec![death; 2],
            failures: Some(Box::new(Failures {
                count: u32::MAX,
                kind: FailureKind::ConsumerLost,
                reason: "x".repeat(256),
            })),
            resent: true,
            exchange: name.clone(),
            routing_key: name,
            message: encode_message(&message),
        }
    }

    #[test]
    fn a_delivery_takes_no_more_of_an_answer_than_the_broker_counts() {
        let all = vec![large(); 3];
        let counted: usize = all.iter().map(Delivery::answer_bytes).sum();
        let position = commit_position(all[0].position);
        let receipts = Receipts::new(u128::MAX, Some(1), "default", "orders");
        let answer = v1::ReceiveResponse {
            deliveries: deliveries(&receipts, all, u64::MAX - 3).unwrap(),
            receive_attempt_id: "x".repeat(128),
            position: Some(position),
        };
        let bytes = answer.encoded_len();
        assert!(bytes <= counted + ANSWER_SPARE_BYTES, "{bytes}, {counted}");
        assert!(bytes > counted / 2, "{bytes}, {counted}");
    }

    #[test]
    fn the_first_death_tells_what_a_message_was_published_with() {
        let death = |queue: &str, first_time| Death {
            queue: queue.to_owned(),
            routing_key: queue.to_owned(),
            first_time: WallTime(first_time),
            ..large().deaths.remove(0)
        };
        // It died in `errors` again after it was in `dead`.
        let history = [death("dead", 2), death("errors", 1)];
        let told = deaths(&history, "logs", "kern.error");
        let told: Vec<_> = told
            .iter()
            .map(|death| (&*death.original_exchange, &*death.original_routing_key))
            .collect();
        assert_eq!(told, [("", "dead"), ("logs", "kern.error")]);
    }
}

//! A delivery as its client gets it, with its receipt and its history.

use bytes::Bytes;
use ticketrail_core::limits::DEATHS_MAX;
use ticketrail_core::{Death, Route, split_group};
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::{self, commit_position, death_reason, duration_to_proto, timestamp};
use ticketrail_proto::stored::correction_of;
use ticketrail_proto::v1;

use super::deliver::Delivery;
use super::receipts::Receipts;
use crate::input::message::read_message;

impl Receipts {
    /// Decodes deliveries, and gives each its receipt and the next of `ids`.
    pub(crate) fn deliveries(
        &self,
        deliveries: Vec<Delivery>,
        ids: impl Iterator<Item = u64>,
    ) -> Result<Vec<v1::Delivery>, Problem> {
        // Preallocate: collecting an iterator of `Result`s would grow the vector repeatedly, and each delivery is large.
        let mut converted = Vec::with_capacity(deliveries.len());
        for ((delivery, receipt), id) in self.of(deliveries).zip(ids) {
            converted.push(one(delivery, receipt, id)?);
        }
        Ok(converted)
    }
}

fn one(delivery: Delivery, receipt: Bytes, id: u64) -> Result<v1::Delivery, Problem> {
    let mut public = lease_and_history(&delivery);
    public.delivery_id = id;
    public.receipt = receipt;
    public.message_id = delivery.message_id.0;
    public.offset = delivery.offset.0;
    public.exchange = delivery.exchange;
    public.routing_key = delivery.routing_key;
    public.message = Some(read_message(delivery.message)?);
    Ok(public)
}

/// A delivery without its ids, receipt, route and message.
#[inline]
pub(super) fn lease_and_history(delivery: &Delivery) -> v1::Delivery {
    let status = delivery.status.as_deref();
    v1::Delivery {
        keeps_result: status.is_some_and(|status| status.keeps_result),
        cancel_requested: status.is_some_and(|status| status.cancel_requested),
        progress: status
            .and_then(|status| status.progress.as_ref())
            .map(public::progress)
            .map(Box::new),
        delivery_count: delivery.delivery_count,
        lease_remaining: Some(duration_to_proto(delivery.lease_left)),
        published_at: Some(timestamp(delivery.published_at)),
        position: Some(commit_position(delivery.position)),
        corrected_from: corrected_from(&delivery.message),
        deaths: death_records(&delivery.deaths, &delivery.exchange, &delivery.routing_key),
        failures: delivery.failures.as_deref().cloned().map(public::failures),
        redelivered_to_session: delivery.resent,
        delivered_before: delivery.delivered_before,
        arrived_by: arrived_by(&delivery.deaths).map(Box::new),
        delivery_id: 0,
        receipt: Bytes::new(),
        message_id: 0,
        offset: 0,
        exchange: String::new(),
        routing_key: String::new(),
        message: None,
    }
}

/// The route by which a message with this history came to its queue; `None` if it came as it was published.
pub(crate) fn arrived_by(deaths: &[Death]) -> Option<v1::Route> {
    Route::after(deaths).map(route)
}

fn route(route: &Route) -> v1::Route {
    v1::Route {
        exchange: route.exchange.clone(),
        routing_key: route.routing_key.clone(),
    }
}

/// The dead letter that a stored message replaced, if any.
pub(crate) fn corrected_from(stored: &[u8]) -> Option<v1::CorrectedFrom> {
    correction_of(stored).map(|correction| v1::CorrectedFrom {
        queue: split_group(&correction.queue).0.to_owned(),
        offset: correction.offset,
        message_id: correction.message_id,
    })
}

/// Converts a dead-letter history to its public form. `exchange` and `routing_key` are those of the original publish, and apply to the
/// message's first queue.
pub(crate) fn death_records(
    deaths: &[Death],
    exchange: &str,
    routing_key: &str,
) -> Vec<v1::DeathRecord> {
    // Search for the earliest record, since they are not sorted by `first_time`. A full history may have dropped the earliest one.
    let first = deaths.iter().min_by_key(|death| death.first_time);
    let first = first.filter(|_| deaths.len() < DEATHS_MAX);
    // From version 2 of the state machine on, the last record has the latest death. In older histories any record may have it.
    let last = deaths.iter().max_by_key(|death| death.last_time);
    let record = |death: &Death| {
        let (exchange, routing_key) = match first {
            Some(first) if first.queue == death.queue => (exchange, routing_key),
            _ => ("", death.routing_key.as_str()),
        };
        let (queue, group) = split_group(&death.queue);
        v1::DeathRecord {
            queue: queue.to_owned(),
            group: group.unwrap_or_default().to_owned(),
            reason: death_reason(death.reason) as i32,
            count: death.count,
            first_time: Some(timestamp(death.first_time)),
            last_time: Some(timestamp(death.last_time)),
            original_exchange: exchange.to_owned(),
            original_routing_key: routing_key.to_owned(),
            is_last: last.is_some_and(|last| std::ptr::eq(last, death)),
            arrived_by: death.arrived_by.as_deref().map(route),
        }
    };
    deaths.iter().map(record).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use prost::Message as _;
    use ticketrail_core::{
        DeathReason, FailureKind, Failures, Fence, MessageId, Offset, Position, QueueId, WallTime,
    };
    use ticketrail_proto::stored::encode_message;

    use super::*;
    use crate::input::limits::ANSWER_SPARE_BYTES;

    /// A delivery with the largest possible value in each field.
    pub(in crate::consuming) fn large() -> Delivery {
        let latest = WallTime(u64::MAX);
        let name = "x".repeat(255);
        let route = Box::new(Route {
            exchange: name.clone(),
            routing_key: name.clone(),
        });
        let death = Death {
            arrived_by: Some(route.clone()),
            left_by: Some(route),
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
            status: Some(Box::new(ticketrail_core::DeliveryStatus {
                keeps_result: true,
                cancel_requested: true,
                progress: Some(ticketrail_core::Progress {
                    millionths: Some(1),
                    note: Some("n".repeat(ticketrail_core::limits::NOTE_BYTES_MAX).into()),
                }),
            })),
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
            delivered_before: true,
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
            deliveries: receipts.deliveries(all, u64::MAX - 3..u64::MAX).unwrap(),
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
        // The message was dead-lettered in `errors`, `dead`, and `errors` again, so its first queue comes last in the history.
        let history = [death("dead", 2), death("errors", 1)];
        let told = death_records(&history, "logs", "kern.error");
        let told: Vec<_> = told
            .iter()
            .map(|death| (&*death.original_exchange, &*death.original_routing_key))
            .collect();
        assert_eq!(told, [("", "dead"), ("logs", "kern.error")]);
    }
}

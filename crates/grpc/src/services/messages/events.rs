//! What happened to a message.

use ticketrail_broker::{MessageEvent, MessageEventKind, check};
use ticketrail_core::MessageId;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::{self, Checked};

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListMessageEventsRequest>,
) -> Checked<v1::ListMessageEventsResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::ListMessageEventsRequest {
        namespace,
        message_id,
    } = request;
    check::namespace(&namespace)?;
    if message_id == 0 {
        let must = "the id of a message; ids begin at 1";
        return Err(Problem::invalid_field("message_id", must));
    }
    let past = broker
        .message_events(&namespace, MessageId(message_id), deadline)
        .await?;
    Ok(v1::ListMessageEventsResponse {
        events: past.events.into_iter().map(event_to_proto).collect(),
        omitted: past.omitted,
        known_since: Some(convert::timestamp(past.known_since)),
        node_id: gateway.node_id.0,
    })
}

fn event_to_proto(event: MessageEvent) -> v1::MessageEvent {
    let (queue, group) = convert::queue_and_group(&event.queue);
    let mut wire = v1::MessageEvent {
        time: Some(convert::timestamp(event.time)),
        queue,
        group,
        offset: event.offset.0,
        ..v1::MessageEvent::default()
    };
    let kind = match event.kind {
        MessageEventKind::Delivered {
            delivery_count,
            consumer_name,
            client,
        } => {
            wire.delivery_count = delivery_count;
            wire.consumer_name = consumer_name;
            wire.client = client.map(|client| client.to_string()).unwrap_or_default();
            v1::MessageEventKind::Delivered
        }
        MessageEventKind::Acknowledged => v1::MessageEventKind::Acknowledged,
        MessageEventKind::Failed(kind, reason) => {
            wire.set_failure_kind(public::failure_kind(kind));
            wire.failure_reason = reason;
            v1::MessageEventKind::Failed
        }
        MessageEventKind::Released => v1::MessageEventKind::Released,
        MessageEventKind::Parked(reason) => {
            wire.set_death_reason(convert::death_reason(reason));
            v1::MessageEventKind::Parked
        }
        MessageEventKind::DeadLettered(reason, to_queue) => {
            wire.set_death_reason(convert::death_reason(reason));
            wire.to_queue = to_queue;
            v1::MessageEventKind::DeadLettered
        }
        MessageEventKind::Dropped(reason) => {
            wire.set_death_reason(convert::death_reason(reason));
            v1::MessageEventKind::Dropped
        }
        MessageEventKind::Moved(to_queue) => {
            // A dead letter may go back to a group.
            (wire.to_queue, _) = convert::queue_and_group(&to_queue);
            v1::MessageEventKind::Moved
        }
        MessageEventKind::Deleted => v1::MessageEventKind::Deleted,
        MessageEventKind::Replaced(by, hash) => {
            (wire.replaced_by, wire.old_body_sha256) = (by.0, hash);
            v1::MessageEventKind::Deleted
        }
    };
    wire.set_kind(kind);
    wire
}

//! What happened to a message.

use ticketrail_broker::{MessageEvent, MessageEventKind, Namespace};
use ticketrail_core::MessageId;
use ticketrail_gateway::Gateway;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::Checked;

pub(super) async fn list(
    gateway: &Gateway,
    request: Request<v1::ListMessageEventsRequest>,
) -> Checked<v1::ListMessageEventsResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let namespace = Namespace::new(&request.namespace)?;
    let past = broker
        .message_events(namespace, MessageId(request.message_id), deadline)
        .await?;
    Ok(v1::ListMessageEventsResponse {
        events: past.events.into_iter().map(event_to_proto).collect(),
        omitted: past.omitted,
        known_since: Some(public::timestamp(past.known_since)),
        node_id: gateway.node_id.0,
    })
}

fn event_to_proto(event: MessageEvent) -> v1::MessageEvent {
    let (queue, group) = event.queue.into_fields();
    let mut wire = v1::MessageEvent {
        time: Some(public::timestamp(event.time)),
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
            wire.set_death_reason(public::death_reason(reason));
            v1::MessageEventKind::Parked
        }
        MessageEventKind::DeadLettered(reason, to_queue) => {
            wire.set_death_reason(public::death_reason(reason));
            wire.to_queue = to_queue;
            v1::MessageEventKind::DeadLettered
        }
        MessageEventKind::Dropped(reason) => {
            wire.set_death_reason(public::death_reason(reason));
            v1::MessageEventKind::Dropped
        }
        MessageEventKind::Moved(to_queue) => {
            // A dead letter may go back to a group.
            (wire.to_queue, _) = to_queue.into_fields();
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

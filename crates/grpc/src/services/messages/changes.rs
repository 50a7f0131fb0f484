//! Deletes, moves and replaces single messages.

use ticketrail_broker::{Name, NewMessage, QueueRef, Valid};
use ticketrail_core::Removal;
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tonic::Request;

use crate::call::admitted;
use crate::convert::{self, Checked};

pub(super) async fn delete(
    gateway: &Gateway,
    request: Request<v1::DeleteMessagesRequest>,
) -> Checked<v1::DeleteMessagesResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let committed = broker
        .remove_messages(queue, &request.messages, None, deadline)
        .await?;
    Ok(v1::DeleteMessagesResponse {
        outcomes: committed.value.into_iter().map(outcome).collect(),
        position: committed.position.map(public::commit_position),
    })
}

pub(super) async fn move_to(
    gateway: &Gateway,
    request: Request<v1::MoveMessagesRequest>,
) -> Checked<v1::MoveMessagesResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
    let committed = broker
        .remove_messages(queue, &request.messages, Some(request.to_queue), deadline)
        .await?;
    Ok(v1::MoveMessagesResponse {
        outcomes: committed.value.into_iter().map(outcome).collect(),
        position: committed.position.map(public::commit_position),
    })
}

pub(super) async fn replace(
    gateway: &Gateway,
    request: Request<v1::ReplaceMessageRequest>,
) -> Checked<v1::ReplaceMessageResponse> {
    let trace = convert::trace(&request);
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::ReplaceMessageRequest {
        namespace,
        queue,
        old,
        message,
        keep_times,
    } = request;
    let name = Name::new(&namespace, &queue, "queue")?;
    let old = old.ok_or_else(|| Problem::invalid_field("old", "given"))?;
    let old = Valid::message_ref(&old).map_err(|problem| problem.inside("old"))?;
    let message = message.ok_or_else(|| Problem::invalid_field("message", "given"))?;
    let (is_mandatory, body_bytes_max) = (true, gateway.limits.body_bytes_max);
    let message = NewMessage::new(
        String::new(),
        queue.clone(),
        is_mandatory,
        &message,
        &trace,
        body_bytes_max,
    )?;
    let committed = broker
        .replace_message(name, old, message, keep_times, deadline)
        .await?;
    Ok(v1::ReplaceMessageResponse {
        message_id: committed.value.0,
        position: committed.position.map(public::commit_position),
    })
}

fn outcome(removed: Removal) -> i32 {
    let outcome = match removed {
        Removal::Done => v1::RemovalOutcome::Ok,
        Removal::NotFound => v1::RemovalOutcome::NotFound,
        Removal::InFlight => v1::RemovalOutcome::InFlight,
        Removal::TargetFull => v1::RemovalOutcome::TargetFull,
    };
    outcome as i32
}

//! Deletes, moves and replaces single messages.

use ticketrail_broker::{NewMessage, check};
use ticketrail_core::command::MessageRef;
use ticketrail_core::limits::MOVED_PER_COMMAND_MAX;
use ticketrail_core::{MessageId, Offset, Removal as Removed};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tonic::Request;

use crate::call::{admitted, client_of};
use crate::convert::{self, Checked};

pub(super) async fn delete(
    gateway: &Gateway,
    request: Request<v1::DeleteMessagesRequest>,
) -> Checked<v1::DeleteMessagesResponse> {
    let removal = Removal::by(client_of(&request), "deleted messages");
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::DeleteMessagesRequest {
        namespace,
        queue,
        messages,
        group,
    } = request;
    let name = check::queue_or_group(&namespace, &queue, &group)?;
    let messages = references(&messages)?;
    let mut removal = removal.of(&namespace, Some(&queue)).in_group(&group);
    let deleting = broker.remove_messages(&namespace, &name, messages, None, deadline);
    let written = removal.outcome(deleting).await?;
    let deleted = written.value.iter().filter(|one| **one == Removed::Done);
    removal.tell_messages(deleted.count() as u64);
    Ok(v1::DeleteMessagesResponse {
        outcomes: written.value.into_iter().map(outcome).collect(),
        position: written.position.map(convert::commit_position),
    })
}

pub(super) async fn move_to(
    gateway: &Gateway,
    request: Request<v1::MoveMessagesRequest>,
) -> Checked<v1::MoveMessagesResponse> {
    let (request, deadline, broker) = admitted(gateway, request)?;
    let v1::MoveMessagesRequest {
        namespace,
        queue,
        messages,
        to_queue,
        group,
    } = request;
    let name = check::queue_or_group(&namespace, &queue, &group)?;
    let messages = references(&messages)?;
    check::name(&to_queue, "to_queue")?;
    if to_queue == queue {
        let must = "another queue than the one that has the messages";
        return Err(Problem::invalid_field("to_queue", must));
    }
    let written = broker
        .remove_messages(&namespace, &name, messages, Some(to_queue), deadline)
        .await?;
    Ok(v1::MoveMessagesResponse {
        outcomes: written.value.into_iter().map(outcome).collect(),
        position: written.position.map(convert::commit_position),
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
    check::queue(&namespace, &queue, "queue")?;
    let old = old.ok_or_else(|| Problem::invalid_field("old", "given"))?;
    let old = reference(&old).map_err(|problem| problem.inside("old"))?;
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
    let written = broker
        .replace_message(&namespace, &queue, old, message, keep_times, deadline)
        .await?;
    Ok(v1::ReplaceMessageResponse {
        message_id: written.value.0,
        position: written.position.map(convert::commit_position),
    })
}

fn references(given: &[v1::MessageReference]) -> Checked<Vec<MessageRef>> {
    if !(1..=MOVED_PER_COMMAND_MAX).contains(&given.len()) {
        let must = format!(
            "1..{MOVED_PER_COMMAND_MAX} messages, it has {}",
            given.len()
        );
        return Err(Problem::invalid_field("messages", must));
    }
    let checked = |(place, given)| {
        reference(given).map_err(|problem| problem.inside(&format!("messages[{place}]")))
    };
    given.iter().enumerate().map(checked).collect()
}

fn reference(given: &v1::MessageReference) -> Checked<MessageRef> {
    if given.message_id == 0 {
        let must = "the id of the message at this offset, as Peek shows it";
        return Err(Problem::invalid_field("message_id", must));
    }
    Ok(MessageRef {
        offset: Offset(given.offset),
        message: MessageId(given.message_id),
    })
}

fn outcome(removed: Removed) -> i32 {
    let outcome = match removed {
        Removed::Done => v1::RemovalOutcome::Ok,
        Removed::NotFound => v1::RemovalOutcome::NotFound,
        Removed::InFlight => v1::RemovalOutcome::InFlight,
        Removed::TargetFull => v1::RemovalOutcome::TargetFull,
    };
    outcome as i32
}

//! `ticketrail.v1.MessageService`: finds, explains, deletes, moves and replaces single messages.

mod search;

use std::sync::Arc;

use ticketrail_broker::{Name, Namespace, NewMessage, QueueRef, Valid};
use ticketrail_core::{MessageId, Removal};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::message_service_server::MessageService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use super::all_shards::AllShards;
use crate::call::{AnswerShare, admitted};
use crate::convert;

/// `ticketrail.v1.MessageService`.
pub(crate) struct Messages(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl MessageService for Messages {
    async fn search_messages(
        &self,
        request: Request<v1::SearchMessagesRequest>,
    ) -> Answer<v1::SearchMessagesResponse> {
        let here = |request| search::search(&self.0, request);
        match AllShards::of(&self.0, &request, request.get_ref().all_namespaces) {
            Some(shards) => shards.search(request, here).await,
            None => Ok(here(request).await?),
        }
    }

    async fn list_message_events(
        &self,
        request: Request<v1::ListMessageEventsRequest>,
    ) -> Answer<v1::ListMessageEventsResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let namespace = Namespace::new(&request.namespace)?;
        let events = broker.message_events(namespace, MessageId(request.message_id), deadline);
        Ok(Response::new(events.await?))
    }

    async fn list_keys(
        &self,
        request: Request<v1::ListKeysRequest>,
    ) -> Answer<v1::ListKeysResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let (keys, share) = broker.list_keys(&request, deadline).await?;
        Ok(AnswerShare::with(keys, Some(share)))
    }

    async fn delete_messages(
        &self,
        request: Request<v1::DeleteMessagesRequest>,
    ) -> Answer<v1::DeleteMessagesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker
            .remove_messages(queue, &request.messages, None, deadline)
            .await?;
        Ok(Response::new(v1::DeleteMessagesResponse {
            outcomes: committed.value.into_iter().map(outcome).collect(),
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn move_messages(
        &self,
        request: Request<v1::MoveMessagesRequest>,
    ) -> Answer<v1::MoveMessagesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker
            .remove_messages(queue, &request.messages, Some(request.to_queue), deadline)
            .await?;
        Ok(Response::new(v1::MoveMessagesResponse {
            outcomes: committed.value.into_iter().map(outcome).collect(),
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn replace_message(
        &self,
        request: Request<v1::ReplaceMessageRequest>,
    ) -> Answer<v1::ReplaceMessageResponse> {
        let trace = convert::trace(&request);
        let (request, deadline, broker) = admitted(&self.0, request)?;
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
        let (is_mandatory, body_bytes_max) = (true, self.0.limits.body_bytes_max);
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
        Ok(Response::new(v1::ReplaceMessageResponse {
            message_id: committed.value.0,
            position: committed.position.map(public::commit_position),
        }))
    }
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

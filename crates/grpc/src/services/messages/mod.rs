//! `ticketrail.v1.MessageService`: `search` finds messages, `events` tells their past, `keys` lists the keys that wait, and `changes` deletes, moves and replaces them.

mod changes;
mod events;
mod keys;
mod search;

use std::sync::Arc;

use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use ticketrail_proto::v1::message_service_server::MessageService;
use tonic::{Request, Response, Status};

/// `ticketrail.v1.MessageService`.
pub(crate) struct Messages(pub(crate) Arc<Gateway>);

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl MessageService for Messages {
    async fn search_messages(
        &self,
        request: Request<v1::SearchMessagesRequest>,
    ) -> Answer<v1::SearchMessagesResponse> {
        Ok(search::search(&self.0, request).await?)
    }

    async fn list_message_events(
        &self,
        request: Request<v1::ListMessageEventsRequest>,
    ) -> Answer<v1::ListMessageEventsResponse> {
        Ok(Response::new(events::list(&self.0, request).await?))
    }

    async fn list_keys(
        &self,
        request: Request<v1::ListKeysRequest>,
    ) -> Answer<v1::ListKeysResponse> {
        Ok(keys::list(&self.0, request).await?)
    }

    async fn delete_messages(
        &self,
        request: Request<v1::DeleteMessagesRequest>,
    ) -> Answer<v1::DeleteMessagesResponse> {
        Ok(Response::new(changes::delete(&self.0, request).await?))
    }

    async fn move_messages(
        &self,
        request: Request<v1::MoveMessagesRequest>,
    ) -> Answer<v1::MoveMessagesResponse> {
        Ok(Response::new(changes::move_to(&self.0, request).await?))
    }

    async fn replace_message(
        &self,
        request: Request<v1::ReplaceMessageRequest>,
    ) -> Answer<v1::ReplaceMessageResponse> {
        Ok(Response::new(changes::replace(&self.0, request).await?))
    }
}

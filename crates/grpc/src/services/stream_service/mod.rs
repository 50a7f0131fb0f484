//! `ticketrail.v1.StreamService`: consumer groups in `groups`, reading without a group in `read`.

mod groups;
mod read;

use std::sync::Arc;

use ticketrail_gateway::Gateway;
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_service_server::StreamService;
use tonic::{Request, Response, Status};

/// `ticketrail.v1.StreamService`.
pub(crate) struct Streams(pub(crate) Arc<Gateway>);

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl StreamService for Streams {
    async fn create_group(
        &self,
        request: Request<v1::CreateGroupRequest>,
    ) -> Answer<v1::CreateGroupResponse> {
        Ok(Response::new(groups::create(&self.0, request).await?))
    }

    async fn get_group(
        &self,
        request: Request<v1::GetGroupRequest>,
    ) -> Answer<v1::GetGroupResponse> {
        Ok(Response::new(groups::get(&self.0, request).await?))
    }

    async fn list_groups(
        &self,
        request: Request<v1::ListGroupsRequest>,
    ) -> Answer<v1::ListGroupsResponse> {
        Ok(Response::new(groups::list(&self.0, request).await?))
    }

    async fn update_group(
        &self,
        request: Request<v1::UpdateGroupRequest>,
    ) -> Answer<v1::UpdateGroupResponse> {
        Ok(Response::new(groups::update(&self.0, request).await?))
    }

    async fn seek_group(
        &self,
        request: Request<v1::SeekGroupRequest>,
    ) -> Answer<v1::SeekGroupResponse> {
        Ok(Response::new(groups::seek(&self.0, request).await?))
    }

    async fn delete_group(
        &self,
        request: Request<v1::DeleteGroupRequest>,
    ) -> Answer<v1::DeleteGroupResponse> {
        Ok(Response::new(groups::delete(&self.0, request).await?))
    }

    async fn read_stream(
        &self,
        request: Request<v1::ReadStreamRequest>,
    ) -> Answer<v1::ReadStreamResponse> {
        Ok(read::read(&self.0, request).await?)
    }
}

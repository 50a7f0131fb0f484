use std::sync::Arc;

use ticketrail_broker::{Name, QueueRef, Valid};
use ticketrail_gateway::Gateway;
use ticketrail_proto::v1::queue_admin_service_server::QueueAdminService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response, Status};

use super::leases;
use crate::call::admitted;

/// `ticketrail.v1.QueueAdminService`.
pub(crate) struct QueueAdmin(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl QueueAdminService for QueueAdmin {
    async fn purge_queue(
        &self,
        request: Request<v1::PurgeQueueRequest>,
    ) -> Result<Response<v1::PurgeQueueResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = Name::new(&request.namespace, &request.queue, "queue")?;
        let groups = broker.group_count(queue, deadline).await?;
        let committed = broker
            .purge_queue(queue, request.include_delayed, deadline)
            .await?;
        Ok(Response::new(v1::PurgeQueueResponse {
            purged: committed.value,
            groups,
            position: committed.position.map(public::commit_position),
        }))
    }

    async fn get_queue_stats(
        &self,
        request: Request<v1::GetQueueStatsRequest>,
    ) -> Result<Response<v1::GetQueueStatsResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let stats = broker.queue_stats(queue, deadline).await?;
        Ok(Response::new(v1::GetQueueStatsResponse {
            stats: Some(stats),
        }))
    }

    async fn pause_queue(
        &self,
        request: Request<v1::PauseQueueRequest>,
    ) -> Result<Response<v1::PauseQueueResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker.update_queue(queue, Valid::paused(true), None, deadline);
        let position = committed.await?.position.map(public::commit_position);
        Ok(Response::new(v1::PauseQueueResponse { position }))
    }

    async fn resume_queue(
        &self,
        request: Request<v1::ResumeQueueRequest>,
    ) -> Result<Response<v1::ResumeQueueResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker.update_queue(queue, Valid::paused(false), None, deadline);
        let position = committed.await?.position.map(public::commit_position);
        Ok(Response::new(v1::ResumeQueueResponse { position }))
    }

    async fn list_leases(
        &self,
        request: Request<v1::ListLeasesRequest>,
    ) -> Result<Response<v1::ListLeasesResponse>, Status> {
        Ok(Response::new(leases::list(&self.0, request).await?))
    }

    async fn end_leases(
        &self,
        request: Request<v1::EndLeasesRequest>,
    ) -> Result<Response<v1::EndLeasesResponse>, Status> {
        Ok(Response::new(leases::end(&self.0, request).await?))
    }
}

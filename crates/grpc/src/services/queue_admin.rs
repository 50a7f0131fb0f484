use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::{LeaseHolders, Name, QueueRef, Valid, check};
use ticketrail_core::command::Holder;
use ticketrail_core::{HolderView, LeaseTime};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::v1::end_leases_request;
use ticketrail_proto::v1::queue_admin_service_server::QueueAdminService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::admitted;
use crate::convert::Checked;
use crate::limits;

/// `ticketrail.v1.QueueAdminService`.
pub(crate) struct QueueAdmin(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl QueueAdminService for QueueAdmin {
    async fn purge_queue(
        &self,
        request: Request<v1::PurgeQueueRequest>,
    ) -> Answer<v1::PurgeQueueResponse> {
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
    ) -> Answer<v1::GetQueueStatsResponse> {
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
    ) -> Answer<v1::PauseQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker.update_queue(queue, Valid::paused(true), None, deadline);
        let position = committed.await?.position.map(public::commit_position);
        Ok(Response::new(v1::PauseQueueResponse { position }))
    }

    async fn resume_queue(
        &self,
        request: Request<v1::ResumeQueueRequest>,
    ) -> Answer<v1::ResumeQueueResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let committed = broker.update_queue(queue, Valid::paused(false), None, deadline);
        let position = committed.await?.position.map(public::commit_position);
        Ok(Response::new(v1::ResumeQueueResponse { position }))
    }

    async fn list_leases(
        &self,
        request: Request<v1::ListLeasesRequest>,
    ) -> Answer<v1::ListLeasesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let found = broker.lease_holders(queue, deadline);
        let LeaseHolders { now, holders } = found.await?;
        let holder_count = u32::try_from(holders.len()).unwrap_or(u32::MAX);
        let holders = holders.into_iter().take(limits::HOLDERS_MAX);
        Ok(Response::new(v1::ListLeasesResponse {
            holders: holders.map(|view| holder_to_proto(view, now)).collect(),
            holder_count,
        }))
    }

    async fn end_leases(
        &self,
        request: Request<v1::EndLeasesRequest>,
    ) -> Answer<v1::EndLeasesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let queue = QueueRef::new(&request.namespace, &request.queue, &request.group)?;
        let holder = chosen(request.holder)?;
        let committed = broker.end_leases(queue, holder, deadline).await?;
        Ok(Response::new(v1::EndLeasesResponse {
            ended: committed.value,
            position: committed.position.map(public::commit_position),
        }))
    }
}

fn holder_to_proto(view: HolderView, now: LeaseTime) -> v1::LeaseHolder {
    let span = |from: LeaseTime, to: LeaseTime| {
        duration_to_proto(Duration::from_millis(to.0.saturating_sub(from.0)))
    };
    let mut wire = v1::LeaseHolder {
        client: view
            .client
            .as_ref()
            .map(SocketAddr::to_string)
            .unwrap_or_default(),
        name: view.name.as_deref().unwrap_or_default().to_owned(),
        messages: view.messages,
        held_for: view.since.map(|since| span(since, now)),
        lease_remaining: Some(span(now, view.until)),
        ..v1::LeaseHolder::default()
    };
    match view.holder {
        Some(Holder::Session(session)) => wire.session_id = public::id(session.0),
        Some(Holder::Attempt(id)) => wire.receive_attempt_id = id.into(),
        None => {}
    }
    wire
}

/// The holder whose leases are ended. `None` means all holders, which the client must request explicitly.
fn chosen(wire: Option<end_leases_request::Holder>) -> Checked<Option<Holder>> {
    match wire {
        Some(end_leases_request::Holder::SessionId(id)) => {
            let session = check::session_id(&id, "session_id")?;
            Ok(Some(Holder::Session(session)))
        }
        Some(end_leases_request::Holder::ReceiveAttemptId(id)) => {
            Ok(Some(Holder::Attempt(id.to_vec())))
        }
        Some(end_leases_request::Holder::Everybody(true)) => Ok(None),
        Some(end_leases_request::Holder::Everybody(false)) => {
            let must = "true, or name one holder instead";
            Err(Problem::invalid_field("everybody", must))
        }
        None => {
            let must = "given, or `receive_attempt_id`, or `everybody`";
            Err(Problem::invalid_field("session_id", must))
        }
    }
}

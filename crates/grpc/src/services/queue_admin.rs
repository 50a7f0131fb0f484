use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::{Broker, OnBehalf, check};
use ticketrail_core::view::QueueView;
use ticketrail_core::{Position, QueueChanges, Right, State};
use ticketrail_gateway::Gateway;
use ticketrail_gateway::clients::Removal;
use ticketrail_proto::v1;
use ticketrail_proto::v1::queue_admin_service_server::QueueAdminService;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::leases;
use crate::call::{admitted, client_of};
use crate::convert::{self, Checked, duration_to_proto};

/// `ticketrail.v1.QueueAdminService`.
pub(crate) struct QueueAdmin(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl QueueAdminService for QueueAdmin {
    async fn purge_queue(
        &self,
        request: Request<v1::PurgeQueueRequest>,
    ) -> Result<Response<v1::PurgeQueueResponse>, Status> {
        let removal = Removal::by(client_of(&request), "purged a queue");
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::PurgeQueueRequest {
            namespace,
            queue,
            include_delayed,
        } = request;
        check::queue(&namespace, &queue, "queue")?;
        let mut removal = removal.of(&namespace, Some(&queue));
        let groups = broker.group_count(&namespace, &queue, deadline).await?;
        let purging = broker.purge_queue(&namespace, &queue, include_delayed, deadline);
        let written = removal.outcome(purging).await?;
        removal.tell_messages(written.value);
        Ok(Response::new(v1::PurgeQueueResponse {
            purged: written.value,
            groups,
            position: written.position.map(convert::commit_position),
        }))
    }

    async fn get_queue_stats(
        &self,
        request: Request<v1::GetQueueStatsRequest>,
    ) -> Result<Response<v1::GetQueueStatsResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::GetQueueStatsRequest {
            namespace,
            queue,
            group,
        } = request;
        let queue = check::queue_or_group(&namespace, &queue, &group)?;
        let stats = broker
            .read_queue_as(Right::Watch, &namespace, &queue, deadline, |state, view| {
                stats(state, view, &broker)
            })
            .await?;
        Ok(Response::new(v1::GetQueueStatsResponse {
            stats: Some(stats),
        }))
    }

    async fn pause_queue(
        &self,
        request: Request<v1::PauseQueueRequest>,
    ) -> Result<Response<v1::PauseQueueResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::PauseQueueRequest {
            namespace,
            queue,
            group,
        } = request;
        let queue = check::queue_or_group(&namespace, &queue, &group)?;
        let position = set_paused(&broker, &namespace, &queue, true, deadline).await?;
        Ok(Response::new(v1::PauseQueueResponse { position }))
    }

    async fn resume_queue(
        &self,
        request: Request<v1::ResumeQueueRequest>,
    ) -> Result<Response<v1::ResumeQueueResponse>, Status> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let v1::ResumeQueueRequest {
            namespace,
            queue,
            group,
        } = request;
        let queue = check::queue_or_group(&namespace, &queue, &group)?;
        let position = set_paused(&broker, &namespace, &queue, false, deadline).await?;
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

async fn set_paused(
    broker: &OnBehalf,
    namespace: &str,
    queue: &str,
    paused: bool,
    deadline: Instant,
) -> Checked<Option<v1::CommitPosition>> {
    let changes = QueueChanges {
        paused: Some(paused),
        ..QueueChanges::default()
    };
    let written = broker
        .update_queue(namespace, queue, changes, None, deadline)
        .await?;
    Ok(written.position.map(convert::commit_position))
}

/// The counts of a queue.
pub(super) fn stats(state: &State, view: QueueView<'_>, broker: &Broker) -> v1::QueueStats {
    let counters = view.counters;
    let position = Position {
        index: state.applied_index(),
        place: 0,
    };
    // Replicated time stands still while nothing is written, and messages age all the same.
    let now_ms = broker.wall_now_ms();
    let age = |published: ticketrail_core::WallTime| {
        Duration::from_millis(now_ms.saturating_sub(published.0))
    };
    v1::QueueStats {
        position: Some(convert::commit_position(position)),
        ready: view.ready,
        delayed: view.delayed,
        in_flight: view.in_flight,
        parked: view.parked,
        published: counters.published,
        dead_lettered_in: counters.dead_lettered_in,
        redriven_in: counters.redriven_in,
        acknowledged: counters.acknowledged,
        dead_lettered_out: counters.dead_lettered_out,
        expired: counters.expired,
        dropped: counters.dropped,
        purged: counters.purged,
        moved: counters.moved,
        granted: counters.granted,
        redelivered: counters.redelivered,
        bytes: view.bytes,
        consumers: u32::try_from(view.consumers).unwrap_or(u32::MAX),
        oldest_ready_age: view
            .oldest_ready
            .map(|published| duration_to_proto(age(published))),
        paused: view.settings.paused,
        failing: view.failing,
        kept: view.stream.map_or(0, |stream| stream.kept()),
        cut: counters.cut,
        replayed: counters.replayed,
        skipped: counters.skipped,
        waiting_for_key: view.waiting_for_key,
        keys: view.keys,
        held_keys: view.held_keys,
        deduplication_ids: view.deduplication_ids,
        deduplicated: counters.deduplicated,
    }
}

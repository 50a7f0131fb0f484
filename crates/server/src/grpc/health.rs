use std::pin::Pin;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use tokio::time::Instant;
use tonic::{Request, Response, Status};
use tonic_health::ServingStatus;
use tonic_health::pb::health_check_response::ServingStatus as Answered;
use tonic_health::pb::health_server::{Health as HealthService, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_health::server::{HealthReporter, HealthService as TonicHealth};

use crate::limits;
use crate::node::SharedNode;

/// Says that the process lives, whatever the cluster does.
const LIVENESS: &str = "liveness";
/// Reports whether clients should be sent here, that is, whether the node is healthy.
const READINESS: &str = "readiness";
/// The names that say whether requests are served: the whole server, and each service.
const SERVING: &[&str] = &[
    "",
    "ticketrail.v1.PublisherService",
    "ticketrail.v1.ConsumerService",
    "ticketrail.v1.TransactionService",
    "ticketrail.v1.TopologyService",
    "ticketrail.v1.QueueAdminService",
    "ticketrail.v1.DeadLetterService",
    "ticketrail.v1.MessageService",
    "ticketrail.v1.StreamService",
    "ticketrail.v1.ClusterService",
    "ticketrail.v1.UserService",
];

/// Tonic's health service, except that its streams end when the node stops: a connection is not closed
/// until they have ended.
struct EndingHealth {
    inner: TonicHealth,
    node: SharedNode,
}

#[tonic::async_trait]
impl HealthService for EndingHealth {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if request.get_ref().service != READINESS {
            return self.inner.check(request).await;
        }
        // Use the current health, as `/readyz` and `GetCluster` do: the reporter's value is slightly stale.
        let status = match self.node.health().unwell {
            None => Answered::Serving,
            Some(_) => Answered::NotServing,
        };
        Ok(Response::new(HealthCheckResponse {
            status: status.into(),
        }))
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let changes = self.inner.watch(request).await?.into_inner();
        let (stops, end) = (Arc::clone(&self.node), Arc::clone(&self.node));
        let changes = changes.take_until(async move { stops.stopping.drains().await });
        let end = futures::stream::once(async move { Err(end.shutting_down().into()) });
        Ok(Response::new(Box::pin(changes.chain(end))))
    }
}

/// The service and its reporter; nothing is served yet.
pub(crate) async fn health(
    node: &SharedNode,
) -> (HealthReporter, HealthServer<impl HealthService>) {
    let reporter = HealthReporter::new();
    let service = HealthServer::new(EndingHealth {
        inner: TonicHealth::from_health_reporter(reporter.clone()),
        node: Arc::clone(node),
    });
    reporter
        .set_service_status(LIVENESS, ServingStatus::Serving)
        .await;
    report(&reporter, SERVING, false).await;
    report(&reporter, &[READINESS], false).await;
    (reporter, service)
}

/// Reports NOT_SERVING while this node can answer no calls, until the node stops; and tells its streams
/// and calls when that lasts.
pub(crate) async fn watch(reporter: HealthReporter, node: SharedNode) {
    let mut leadership = node.broker.leadership();
    let mut look = tokio::time::interval(limits::HEALTH_LOOK);
    let (mut was_serving, mut was_ready) = (false, false);
    let mut last_quorum = Instant::now();
    loop {
        tokio::select! {
            changed = leadership.changed() => if changed.is_err() { break },
            _ = look.tick() => {}
            () = node.stopping.refuses() => break,
        }
        let health = node.broker.health();
        let ready = health.unwell.is_none();
        if health.serving {
            last_quorum = Instant::now();
        }
        node.quorum_loss
            .set(last_quorum.elapsed() >= limits::QUORUM_LOST_AFTER);
        if health.serving != was_serving {
            report(&reporter, SERVING, health.serving).await;
        }
        if ready != was_ready {
            report(&reporter, &[READINESS], ready).await;
        }
        (was_serving, was_ready) = (health.serving, ready);
    }
    report(&reporter, SERVING, false).await;
    report(&reporter, &[READINESS], false).await;
}

async fn report(reporter: &HealthReporter, names: &[&str], serving: bool) {
    let status = if serving {
        ServingStatus::Serving
    } else {
        ServingStatus::NotServing
    };
    for name in names {
        reporter.set_service_status(*name, status).await;
    }
}

use std::pin::Pin;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use ticketrail_gateway::{Gateway, Readiness};
use tonic::{Request, Response, Status};
use tonic_health::ServingStatus;
use tonic_health::pb::health_check_response::ServingStatus as Answered;
use tonic_health::pb::health_server::{Health as HealthService, HealthServer};
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};
use tonic_health::server::{HealthReporter, HealthService as TonicHealth};

/// The health service name that reports whether the process is alive, regardless of the cluster's state.
const LIVENESS: &str = "liveness";
/// Reports whether clients should be sent here, that is, whether the node is healthy.
const READINESS: &str = "readiness";
/// The health service names that report whether requests are served: `""` for the whole server, and one name per service.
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
    gateway: Arc<Gateway>,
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
        let status = match self.gateway.health().unhealthy {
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
        let (stops, end) = (Arc::clone(&self.gateway), Arc::clone(&self.gateway));
        let changes = changes.take_until(async move { stops.stopping.drains().await });
        let end = futures::stream::once(async move { Err(end.shutting_down().into()) });
        Ok(Response::new(Box::pin(changes.chain(end))))
    }
}

/// Creates the health service and its reporter. Everything except liveness starts as `NOT_SERVING`.
pub(crate) async fn health(
    gateway: &Arc<Gateway>,
) -> (HealthReporter, HealthServer<impl HealthService>) {
    let reporter = HealthReporter::new();
    let service = HealthServer::new(EndingHealth {
        inner: TonicHealth::from_health_reporter(reporter.clone()),
        gateway: Arc::clone(gateway),
    });
    reporter
        .set_service_status(LIVENESS, ServingStatus::Serving)
        .await;
    report(&reporter, SERVING, false).await;
    report(&reporter, &[READINESS], false).await;
    (reporter, service)
}

/// Reports NOT_SERVING while this node can answer no calls, until the node stops.
pub(crate) async fn watch(reporter: HealthReporter, gateway: Arc<Gateway>) {
    let mut readiness = gateway.readiness();
    let (mut was_serving, mut was_ready) = (false, false);
    while !gateway.stopping.is_refusing() {
        let Readiness { serving, ready } = *readiness.borrow_and_update();
        if serving != was_serving {
            report(&reporter, SERVING, serving).await;
        }
        if ready != was_ready {
            report(&reporter, &[READINESS], ready).await;
        }
        (was_serving, was_ready) = (serving, ready);
        tokio::select! {
            _ = readiness.changed() => {}
            () = gateway.stopping.refuses() => {}
        }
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

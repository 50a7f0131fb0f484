//! Asks whether a node is healthy, through the standard gRPC health service.

use std::time::Duration;

use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;
use crate::transport::pool::Route;

const CHECK: &str = "/grpc.health.v1.Health/Check";

/// The kind of health check to run on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthOf {
    /// The node is ready for clients: it serves, and has caught up.
    Readiness,
    /// The node's process is running, whether or not the cluster has a quorum.
    Liveness,
}

impl Client {
    /// Whether the node that answers the call is healthy. To check a particular node, use a client with only that endpoint.
    ///
    /// # Errors
    ///
    /// `CONNECT_FAILED` or another connection error, if no node answers in time.
    pub async fn health(&self, of: HealthOf) -> Result<bool> {
        let service = match of {
            HealthOf::Readiness => "readiness".to_owned(),
            HealthOf::Liveness => "liveness".to_owned(),
        };
        let request = HealthCheckRequest { service };
        let answer = self.call_path(
            CHECK,
            Route::AnyNode,
            Repeat::Always,
            Duration::ZERO,
            request,
        );
        let answer: HealthCheckResponse = answer.await?.into_inner();
        Ok(answer.status == i32::from(ServingStatus::Serving))
    }
}

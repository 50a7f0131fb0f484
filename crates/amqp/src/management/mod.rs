//! The part of RabbitMQ's HTTP API that monitors, autoscalers, health probes and frameworks use. Start at `routes.rs`.
//!
//! A field that has no counterpart here, such as the memory of an Erlang process, is left out.

mod answer;
mod counts;
mod health;
mod limits;
mod listing;
mod overview;
mod policies;
mod query;
mod queues;
mod request;
mod routes;

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_gateway::http::{self as server, Handler, RequestBody, Response};
use ticketrail_gateway::listen::{Connection, Incoming, Opening};
use ticketrail_gateway::{Gateway, Protocol};

use self::counts::History;
use self::request::Api;

const PROTOCOL: &str = "amqp-management";

/// A part of RabbitMQ's HTTP API.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Management;

impl Protocol for Management {
    fn opening(&self) -> Opening {
        Opening {
            always_logs_in: true,
            ..server::opening(PROTOCOL)
        }
    }

    fn methods(&self) -> Vec<String> {
        routes::RESOURCES.map(routes::method).into()
    }

    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()> {
        let (stopping, history) = (gateway.stopping.clone(), History::default());
        let api = Arc::new(Api { gateway, history });
        Box::pin(server::serve(
            incoming,
            stopping,
            limits::HEAD_BYTES_MAX,
            move |connection| Box::new(Peer(Arc::clone(&api), connection)),
        ))
    }
}

struct Peer(Arc<Api>, Arc<Connection>);

impl Handler for Peer {
    fn answer(&self, request: http::Request<RequestBody>) -> BoxFuture<'_, Response> {
        let (head, body) = request.into_parts();
        async move { routes::answer(&self.0, &self.1, &head, body).await }.boxed()
    }
}

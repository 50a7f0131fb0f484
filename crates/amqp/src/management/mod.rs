//! The part of RabbitMQ's HTTP API that its tools, monitors, autoscalers and frameworks use. Start at `routes.rs`.
//!
//! A field that has no counterpart here, such as the memory of an Erlang process, is left out. A change is made by the code of the AMQP
//! method that makes it.

mod answer;
mod bindings;
mod connections;
mod consumers;
mod counts;
mod exchanges;
mod fields;
mod get;
mod health;
mod limits;
mod listing;
mod memory;
mod nodes;
mod overview;
mod policies;
mod properties;
mod publish;
mod query;
mod queues;
mod request;
mod routes;
mod shards;
mod virtual_hosts;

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
#[derive(Clone, Debug)]
pub struct Management {
    allows_writes: bool,
}

impl Management {
    /// With `allows_writes`, it also creates, deletes, purges, publishes and gets.
    #[must_use]
    pub fn new(allows_writes: bool) -> Self {
        Self { allows_writes }
    }
}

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
        let stopping = gateway.stopping.clone();
        let api = Arc::new(Api {
            gateway,
            history: History::default(),
            allows_writes: self.allows_writes,
        });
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

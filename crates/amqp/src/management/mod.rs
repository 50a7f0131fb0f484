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

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use ticketrail_gateway::listen::{Accepted, Incoming, Opening};
use ticketrail_gateway::{Gateway, Protocol};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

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
            greeting_bytes: 1,
            goodbye: |why| {
                format!("HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n{why}\n")
                    .into_bytes()
            },
            ..Opening::new(PROTOCOL)
        }
    }

    fn methods(&self) -> Vec<String> {
        routes::RESOURCES.map(routes::method).into()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let api = Arc::new(Api {
            gateway,
            history: History::default(),
            list_memory: Arc::new(Semaphore::new(limits::ALL_LISTS_BYTES_MAX)),
        });
        Box::pin(async move {
            let mut connections = JoinSet::new();
            while let Some(accepted) = incoming.next().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(serve_connection(Arc::clone(&api), accepted));
            }
            drop(incoming);
            while connections.join_next().await.is_some() {}
        })
    }
}

async fn serve_connection(api: Arc<Api>, accepted: Accepted) {
    let (stopping, connection) = (
        api.gateway.stopping.clone(),
        Arc::clone(accepted.connection()),
    );
    let service = service_fn(move |request: http::Request<hyper::body::Incoming>| {
        let (api, connection) = (Arc::clone(&api), Arc::clone(&connection));
        let (head, body) = request.into_parts();
        async move { Ok::<_, Infallible>(routes::answer(&api, &connection, &head, body).await) }
            .boxed()
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits::HEAD_WAIT_MAX)
        .max_buf_size(limits::HEAD_BYTES_MAX)
        // Otherwise hyper may copy a list into a buffer of its own, which no limit counts.
        .writev(true)
        .serve_connection(TokioIo::new(accepted), service);
    let mut served = pin!(served);
    tokio::select! {
        _ = &mut served => return,
        _ = timeout(limits::CONNECTION_TIME_MAX, stopping.drains()) => {}
    }
    served.as_mut().graceful_shutdown();
    tokio::select! {
        _ = served => {}
        _ = timeout(limits::CONNECTION_GRACE, stopping.ends()) => {}
    }
}

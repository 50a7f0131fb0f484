//! The port and its connections. `request.rs` has the steps of a request.

mod operations;
mod request;
mod response;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_gateway::http::{self as server, Handler, RequestBody, Response};
use ticketrail_gateway::listen::{Connection, Incoming, Opening};
use ticketrail_gateway::{Gateway, Protocol};

use self::operations::Service;
use crate::access::Signatures;
use crate::context::Settings;
use crate::limits::HEAD_BYTES_MAX;
use crate::wire::uuid;

/// Amazon's SQS and SNS, on one port.
#[derive(Clone, Debug)]
pub struct Sqs {
    settings: Settings,
}

impl Sqs {
    /// The protocol with these settings.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings }
    }
}

impl Protocol for Sqs {
    fn opening(&self) -> Opening {
        server::opening("sqs")
    }

    fn methods(&self) -> Vec<String> {
        let operations = Service::ALL.into_iter().flat_map(Service::operations);
        operations
            .map(|operation| operation.method.to_owned())
            .collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, incoming: Incoming) -> BoxFuture<'static, ()> {
        let started = SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_nanos();
        let stopping = gateway.stopping.clone();
        let port = Arc::new(Port {
            gateway,
            settings: self.settings.clone(),
            started,
            requests: AtomicU64::new(0),
        });
        Box::pin(server::serve(
            incoming,
            stopping,
            HEAD_BYTES_MAX,
            move |connection| {
                Box::new(Peer {
                    connection,
                    signatures: Signatures::new(port.settings.url.as_deref()),
                    port: Arc::clone(&port),
                })
            },
        ))
    }
}

/// What all connections share.
struct Port {
    gateway: Arc<Gateway>,
    settings: Settings,
    /// Makes the ids of requests differ between processes.
    started: u128,
    requests: AtomicU64,
}

impl Port {
    fn next_request_id(&self) -> String {
        uuid(self.started, self.requests.fetch_add(1, Ordering::Relaxed))
    }
}

/// What the requests of one connection share.
struct Peer {
    port: Arc<Port>,
    connection: Arc<Connection>,
    signatures: Signatures,
}

impl Handler for Peer {
    fn answer(&self, request: http::Request<RequestBody>) -> BoxFuture<'_, Response> {
        request::answer(self, request).boxed()
    }
}

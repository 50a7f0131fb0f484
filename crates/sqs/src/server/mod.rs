//! The port: its connections, and when they end. `request.rs` has the steps of a request.

mod body;
mod operations;
mod request;
mod response;

use std::convert::Infallible;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use ticketrail_broker::WhenWoken;
use ticketrail_gateway::listen::{Accepted, Connection, Incoming, Opening};
use ticketrail_gateway::{Gateway, Protocol};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use self::operations::Service;
use crate::access::Signatures;
use crate::context::Settings;
use crate::limits::{HEAD_BYTES_MAX, QUIET_MAX};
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
        Opening {
            tls_scheme: "https",
            greeting_bytes: 1,
            goodbye: |why| {
                format!("HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n{why}\n")
                    .into_bytes()
            },
            ..Opening::new("sqs")
        }
    }

    fn methods(&self) -> Vec<String> {
        let operations = Service::ALL.into_iter().flat_map(Service::operations);
        operations
            .map(|operation| operation.method.to_owned())
            .collect()
    }

    fn serve(&self, gateway: Arc<Gateway>, mut incoming: Incoming) -> BoxFuture<'static, ()> {
        let started = SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_nanos();
        let port = Arc::new(Port {
            gateway,
            settings: self.settings.clone(),
            started,
            requests: AtomicU64::new(0),
        });
        Box::pin(async move {
            let mut connections = JoinSet::new();
            while let Some(accepted) = incoming.next().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(serve_connection(Arc::clone(&port), accepted));
            }
            drop(incoming);
            while connections.join_next().await.is_some() {}
        })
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
    /// When a request last began or was answered.
    active_at: Mutex<Instant>,
}

impl Peer {
    fn note_activity(&self) {
        *self
            .active_at
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    /// Resolves when the client is idle, sends a head too slowly, or leaves its answer unread. No request takes that long.
    async fn falls_quiet(&self) {
        loop {
            let end = *self
                .active_at
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                + QUIET_MAX;
            if end <= Instant::now() {
                return;
            }
            sleep_until(end).await;
        }
    }
}

async fn serve_connection(port: Arc<Port>, accepted: Accepted) {
    let peer = Peer {
        connection: Arc::clone(accepted.connection()),
        signatures: Signatures::new(port.settings.url.as_deref()),
        active_at: Mutex::new(Instant::now()),
        port,
    };
    let (peer, stopping) = (&peer, &peer.port.gateway.stopping);
    let service = service_fn(move |request| {
        peer.note_activity();
        async move {
            let response = request::answer(peer, request).await;
            peer.note_activity();
            Ok::<_, Infallible>(response)
        }
        .boxed()
    });
    let served = http1::Builder::new()
        .header_read_timeout(None)
        .max_buf_size(HEAD_BYTES_MAX)
        // Otherwise hyper may copy an answer into a buffer of its own, which no budget counts.
        .writev(true)
        .serve_connection(TokioIo::new(accepted), service);
    let mut served = pin!(served);
    tokio::select! {
        biased;
        _ = &mut served => return,
        () = WhenWoken::new(peer.falls_quiet()) => return,
        () = WhenWoken::new(stopping.drains()) => {}
    }
    // A request that has begun is answered. The stop cuts it off if that takes too long.
    served.as_mut().graceful_shutdown();
    let _ = served.await;
}

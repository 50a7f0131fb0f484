//! The listener: HTTP/1.1 with or without TLS, few connections, short requests.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::{Method, Request, StatusCode};
use ticketrail_gateway::Stopping;
use ticketrail_gateway::http::{self, Handler, RequestBody, Response};
use ticketrail_gateway::listen::files::ListenerKind;
use ticketrail_gateway::listen::{Acceptor, ClientProtocol, Connection, ListenerConfig, Opening};
use ticketrail_gateway::metrics::Connections;
use ticketrail_gateway::tls::Encryption;
use ticketrail_proto::error::{Problem, Reason};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::{MetricSources, access, text};
use crate::limits;

/// The source of the metrics; set once the node has started.
pub(crate) type Started = Arc<OnceLock<Arc<MetricSources>>>;

const INDEX: &str = "Ticketrail.\n\
    /metrics  metrics, for Prometheus\n\
    /targets  the metrics addresses of all nodes, for its http_sd_configs\n\
    /healthz  200 while the process works\n\
    /readyz   200 while this node serves clients\n";

/// Serves until `stop`, then cuts off open connections. A node reports that it is alive even while it starts, which may take
/// hours if it fetches its state from another node.
pub(crate) async fn serve(
    listener: TcpListener,
    counts: Arc<Connections>,
    started: Started,
    encryption: Encryption,
    stop: CancellationToken,
) {
    let config = ListenerConfig {
        kind: ListenerKind::Scraper,
        connections_max: limits::SCRAPERS_MAX,
        counts,
        encryption,
        clients: None,
    };
    let opening = Opening {
        alpn: ClientProtocol::Http,
        greeting_bytes: limits::GREETING_BYTES,
        greeting_wait: limits::SCRAPER_WAIT_MAX,
        ..http::opening("metrics")
    };
    let incoming =
        Acceptor::new(config, stop.clone()).accept(listener, opening, Default::default());
    let serving = http::serve(
        incoming,
        Stopping::default(),
        limits::SCRAPER_BUFFER_BYTES,
        |connection| {
            let started = Arc::clone(&started);
            Box::new(Scraper {
                started,
                connection,
            })
        },
    );
    stop.run_until_cancelled(serving).await;
}

struct Scraper {
    started: Started,
    connection: Arc<Connection>,
}

impl Handler for Scraper {
    fn answer(&self, request: Request<RequestBody>) -> BoxFuture<'_, Response> {
        answer(self, request).boxed()
    }
}

async fn answer(scraper: &Scraper, request: Request<RequestBody>) -> Response {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return plain(StatusCode::METHOD_NOT_ALLOWED, "GET it");
    }
    let Some(sources) = scraper.started.get().cloned() else {
        return starting(request.uri().path());
    };
    let (request, _) = request.into_parts();
    if matches!(request.uri.path(), "/metrics" | "/targets")
        && let Err(problem) = access::check(
            &sources.node.broker,
            &scraper.connection.login,
            &request.headers,
        )
        .await
    {
        return refused(&problem);
    }
    match request.uri.path() {
        "/metrics" => metrics(sources).await,
        "/targets" => targets(&sources).await,
        "/healthz" => healthz(&sources),
        "/readyz" => readyz(&sources),
        "/" => plain(StatusCode::OK, INDEX),
        _ => plain(
            StatusCode::NOT_FOUND,
            "the paths are /metrics, /targets, /healthz and /readyz\n",
        ),
    }
}

fn refused(problem: &Problem) -> Response {
    let status = match problem.reason() {
        Reason::NotLoggedIn => StatusCode::UNAUTHORIZED,
        Reason::NotAllowed => StatusCode::FORBIDDEN,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    let mut response = plain(status, format!("{}\n", problem.message()));
    if status == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    response
}

async fn metrics(sources: Arc<MetricSources>) -> Response {
    let (pieces, mut written) = mpsc::channel(limits::SCRAPE_PIECES_MAX);
    tokio::spawn(async move { sources.scrape(pieces).await });
    // The first chunk of the response arrives only after all metrics are gathered. If that takes too long, answer with an error.
    let Ok(Some(first)) = timeout(limits::SCRAPE_WAIT_MAX, written.recv()).await else {
        return unavailable("another scrape takes too long\n");
    };
    let rest = ReceiverStream::new(written);
    let pieces = futures::stream::once(async move { first }).chain(rest);
    let frames = pieces.map(|piece| Ok(Frame::data(piece)));
    let mut response = Response::new(StreamBody::new(frames).boxed_unsync());
    let kind = HeaderValue::from_static(text::CONTENT_TYPE);
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

/// The response of a node that is still reading its disk or fetching its state.
fn starting(path: &str) -> Response {
    match path {
        "/healthz" => plain(StatusCode::OK, "ok: it starts\n"),
        _ => unavailable(
            "not ready: this node is reading its disk, or fetching its state from another one\n",
        ),
    }
}

/// Lists the cluster's current nodes in the format of Prometheus' HTTP service discovery.
async fn targets(sources: &MetricSources) -> Response {
    let mut response = plain(StatusCode::OK, sources.targets.json(&sources.node).await);
    let kind = HeaderValue::from_static("application/json");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

/// Liveness: reports whether the process works, whatever the cluster does, since a restart would not help with that.
fn healthz(sources: &MetricSources) -> Response {
    let failure = sources.node.broker.replica().failure().borrow().clone();
    match failure {
        None => plain(StatusCode::OK, "ok\n"),
        Some(why) => unavailable(format!("failed: {why}\n")),
    }
}

/// Readiness: reports whether this node serves clients.
fn readyz(sources: &MetricSources) -> Response {
    match sources.gateway.health().unhealthy {
        None => plain(StatusCode::OK, "ready\n"),
        Some(why) => unavailable(format!("not ready: {why}\n")),
    }
}

fn unavailable(text: impl Into<Bytes>) -> Response {
    plain(StatusCode::SERVICE_UNAVAILABLE, text)
}

fn plain(status: StatusCode, text: impl Into<Bytes>) -> Response {
    let mut response = http::response(status, text);
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

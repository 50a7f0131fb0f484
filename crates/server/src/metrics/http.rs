//! The listener: HTTP/1.1 with or without TLS, few connections, short requests.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::StreamExt;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use ticketrail_gateway::listen::files::ListenerKind;
use ticketrail_gateway::listen::{Acceptor, ClientProtocol, Connection, ListenerConfig, Opening};
use ticketrail_gateway::metrics::Connections;
use ticketrail_gateway::tls::Encryption;
use ticketrail_proto::error::{Problem, Reason};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::{MetricSources, access, text};
use crate::limits;

type Body = UnsyncBoxBody<Bytes, Infallible>;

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
    let mut connections = JoinSet::new();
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
        ..Opening::new("metrics")
    };
    let mut accepted = Acceptor::new(config, stop.clone()).accept(listener, opening);
    loop {
        tokio::select! {
            Some(connection) = accepted.next() => {
                let (started, scraper) = (Arc::clone(&started), Arc::clone(connection.connection()));
                let service = service_fn(move |request| {
                    answer(Arc::clone(&started), Arc::clone(&scraper), request)
                });
                let served = hyper::server::conn::http1::Builder::new()
                    .timer(TokioTimer::new())
                    .header_read_timeout(limits::SCRAPER_WAIT_MAX)
                    .max_buf_size(limits::SCRAPER_BUFFER_BYTES)
                    .serve_connection(TokioIo::new(connection), service);
                connections.spawn(async move {
                    if let Err(error) = served.await {
                        tracing::debug!(%error, "a connection of the metrics listener broke");
                    }
                });
            }
            Some(_) = connections.join_next() => {}
            () = stop.cancelled() => return,
        }
    }
}

async fn answer(
    started: Started,
    scraper: Arc<Connection>,
    request: Request<Incoming>,
) -> Result<Response<Body>, Infallible> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        return Ok(plain(StatusCode::METHOD_NOT_ALLOWED, "GET it"));
    }
    let Some(sources) = started.get().cloned() else {
        return Ok(starting(request.uri().path()));
    };
    let (request, _) = request.into_parts();
    if matches!(request.uri.path(), "/metrics" | "/targets")
        && let Err(problem) =
            access::check(&sources.node.broker, &scraper.login, &request.headers).await
    {
        return Ok(refused(&problem));
    }
    Ok(match request.uri.path() {
        "/metrics" => metrics(sources).await,
        "/targets" => targets(&sources).await,
        "/healthz" => healthz(&sources),
        "/readyz" => readyz(&sources),
        "/" => plain(StatusCode::OK, INDEX),
        _ => plain(
            StatusCode::NOT_FOUND,
            "the paths are /metrics, /targets, /healthz and /readyz\n",
        ),
    })
}

fn refused(problem: &Problem) -> Response<Body> {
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

async fn metrics(sources: Arc<MetricSources>) -> Response<Body> {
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
fn starting(path: &str) -> Response<Body> {
    match path {
        "/healthz" => plain(StatusCode::OK, "ok: it starts\n"),
        _ => unavailable(
            "not ready: this node is reading its disk, or fetching its state from another one\n",
        ),
    }
}

/// Lists the cluster's current nodes in the format of Prometheus' HTTP service discovery.
async fn targets(sources: &MetricSources) -> Response<Body> {
    let mut response = plain(StatusCode::OK, sources.targets.json(&sources.node).await);
    let kind = HeaderValue::from_static("application/json");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

/// Liveness: reports whether the process works, whatever the cluster does, since a restart would not help with that.
fn healthz(sources: &MetricSources) -> Response<Body> {
    let failure = sources.node.broker.replica().failure().borrow().clone();
    match failure {
        None => plain(StatusCode::OK, "ok\n"),
        Some(why) => unavailable(format!("failed: {why}\n")),
    }
}

/// Readiness: reports whether this node serves clients.
fn readyz(sources: &MetricSources) -> Response<Body> {
    match sources.gateway.health().unhealthy {
        None => plain(StatusCode::OK, "ready\n"),
        Some(why) => unavailable(format!("not ready: {why}\n")),
    }
}

fn unavailable(text: impl Into<Bytes>) -> Response<Body> {
    plain(StatusCode::SERVICE_UNAVAILABLE, text)
}

fn plain(status: StatusCode, text: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(Full::new(text.into()).boxed_unsync());
    *response.status_mut() = status;
    let kind = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

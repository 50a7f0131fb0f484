//! The node's one server of HTTP/1.1, for every port that speaks it.

use std::convert::Infallible;
use std::error::Error as _;
use std::future::{poll_fn, ready};
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, BodyStream, Full, StreamBody};
use hyper::body::Body as _;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use ticketrail_broker::{Admission, Budget, Share, WhenWoken};
use ticketrail_core::shard::ShardId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::io::InspectWriter;

pub use http_body_util::Full as WholeBody;
pub use hyper::body::Incoming as RequestBody;

use crate::connection::stalled;
use crate::gateway::{Gateway, Stopping};
use crate::limits::{
    CALL_TIME_MAX, HTTP_BODY_BYTES_FREE, HTTP_BODY_BYTES_SKIPPED_MAX, HTTP_BODY_WAIT_MAX,
    HTTP_QUIET_MAX, RETRY_AFTER,
};
use crate::listen::{Accepted, Connection, Incoming, Opening, SlowReaders};
use crate::runtime::Stall;

/// An answer. Its body is sent as it is, so it may carry its share of a budget.
pub type Response = http::Response<UnsyncBoxBody<Bytes, Infallible>>;

/// Answers the requests of one connection.
pub trait Handler: Send + Sync {
    /// Must take less than [`crate::limits::CALL_TIME_MAX`].
    fn answer(&self, request: http::Request<RequestBody>) -> BoxFuture<'_, Response>;
}

/// Why a request's body was not read.
#[derive(Debug)]
pub enum NoBody {
    /// It exceeds its bound.
    TooLarge,
    /// It is malformed, or shorter than announced.
    Unreadable(String),
    /// Its connection ended, for example with the node. The client may still get the answer, and must know to retry.
    Interrupted(Problem),
    /// It did not arrive in time.
    Late(Problem),
}

/// How the connections of a protocol on top of HTTP begin.
pub const fn opening(protocol: &'static str) -> Opening {
    Opening {
        greeting_bytes: 1,
        goodbye: |why| {
            format!("HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n{why}\n").into()
        },
        slow_readers: SlowReaders::OfAnswers,
        ..Opening::new(protocol)
    }
}

/// An answer whose body is at hand.
pub fn response(status: http::StatusCode, body: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Full::new(body.into()).boxed_unsync());
    *response.status_mut() = status;
    response
}

/// Lets another shard answer a request: see [`Gateway::locate`].
///
/// # Errors
/// Those of [`Gateway::relay_request`].
pub async fn relay<B>(
    gateway: &Gateway,
    connection: &Connection,
    shard: ShardId,
    head: &http::request::Parts,
    body: B,
) -> Result<Response, Problem>
where
    B: hyper::body::Body<Data = Bytes> + Send + 'static,
    B::Error: std::error::Error + Send + Sync,
{
    let request = http::Request::from_parts(head.clone(), body.map_err(Into::into).boxed_unsync());
    let answer = timeout(
        CALL_TIME_MAX,
        gateway.relay_request(connection, shard, request, None),
    )
    .await;
    let answer = answer.unwrap_or_else(|_| Err(Problem::outcome_unknown(RETRY_AFTER)));
    if !answer
        .as_ref()
        .is_ok_and(|it| !it.status().is_server_error())
    {
        gateway.leave_tunnel(connection, shard);
    }
    // An answer that breaks off is shorter than its `content-length`, which ends the client's connection.
    let frames = |body| BodyStream::new(body).filter_map(|frame| ready(frame.ok().map(Ok)));
    Ok(answer?.map(|body| StreamBody::new(frames(body)).boxed_unsync()))
}

/// The next part of the body of an answer from [`relay`].
pub async fn next_bytes(answer: &mut Response) -> Option<Bytes> {
    answer.body_mut().frame().await?.ok()?.into_data().ok()
}

/// Whether a web page has made a browser send this request. Any site can do that, also to a cluster on its visitor's own machine.
///
/// A browser sends `Origin` with every method but `GET` and `HEAD`, even to the page's own origin. So this also finds a change by a site
/// that has pointed its own name at this machine.
pub fn is_from_web_page(headers: &http::HeaderMap) -> bool {
    let site = headers.get("sec-fetch-site");
    headers.contains_key(http::header::ORIGIN) || site.is_some_and(|site| site != "none")
}

/// Serves connections until `incoming` ends and all have ended. `head_bytes_max` bounds a request's line and headers.
pub async fn serve(
    mut incoming: Incoming,
    stopping: Stopping,
    head_bytes_max: usize,
    handler_for: impl Fn(Arc<Connection>) -> Box<dyn Handler>,
) {
    let mut connections = JoinSet::new();
    while let Some(accepted) = incoming.next().await {
        while connections.try_join_next().is_some() {}
        let handler = handler_for(Arc::clone(accepted.connection()));
        connections.spawn(serve_connection(
            accepted,
            handler,
            stopping.clone(),
            head_bytes_max,
        ));
    }
    drop(incoming);
    while connections.join_next().await.is_some() {}
}

/// Boxed and not generic, so that only this crate compiles hyper's server.
#[inline(never)]
fn serve_connection(
    accepted: Accepted,
    handler: Box<dyn Handler>,
    stopping: Stopping,
    head_bytes_max: usize,
) -> BoxFuture<'static, ()> {
    serve_requests(accepted, handler, stopping, head_bytes_max)
}

fn serve_requests(
    socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    handler: Box<dyn Handler>,
    stopping: Stopping,
    head_bytes_max: usize,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (handler, active_at) = (&*handler, &Mutex::new(Instant::now()));
        let active_at = || active_at.lock().unwrap_or_else(PoisonError::into_inner);
        let service = service_fn(move |request| {
            *active_at() = Instant::now();
            handler.answer(request).map(Ok::<Response, Infallible>)
        });
        let socket = InspectWriter::new(socket, move |_: &[u8]| *active_at() = Instant::now());
        // The client is idle, sends a head too slowly, or has stopped reading its answer. No request takes that long.
        let falls_quiet = async {
            loop {
                let end = *active_at() + HTTP_QUIET_MAX;
                if end <= Instant::now() {
                    return;
                }
                sleep_until(end).await;
            }
        };
        let served = http1::Builder::new()
            .header_read_timeout(None)
            .max_buf_size(head_bytes_max)
            // Otherwise hyper may copy an answer into a buffer of its own, which no budget counts.
            .writev(true)
            .serve_connection(TokioIo::new(socket), service);
        let mut served = pin!(served);
        tokio::select! {
            biased;
            _ = &mut served => return,
            () = WhenWoken::new(falls_quiet) => return,
            () = WhenWoken::new(stopping.drains()) => {}
        }
        // A request that has begun is answered. The stop cuts it off if that takes too long.
        served.as_mut().graceful_shutdown();
        let _ = served.await;
    })
}

/// Reads a body of up to `bytes_max`. A large one waits for its memory like the requests of a [`crate::connection::Reader`], and comes with it.
pub async fn read_body(
    mut body: RequestBody,
    bytes_max: usize,
    publishes: bool,
    admission: &Admission,
) -> Result<(Bytes, Option<Share>), NoBody> {
    let budget = admission.memory.arriving(publishes);
    let reading = async {
        let read = buffer(&mut body, bytes_max, budget).await;
        if matches!(read, Err(NoBody::TooLarge))
            && body.size_hint().lower() <= HTTP_BODY_BYTES_SKIPPED_MAX
        {
            // Most clients send all of a request before they read, and would see a broken connection in place of the error.
            while let Some(Ok(_)) = body.frame().await {}
        }
        read
    };
    let read = timeout(HTTP_BODY_WAIT_MAX, reading).await;
    read.unwrap_or_else(|_| Err(NoBody::Late(stalled(&Stall::default()))))
}

async fn buffer(
    body: &mut RequestBody,
    bytes_max: usize,
    budget: &Budget,
) -> Result<(Bytes, Option<Share>), NoBody> {
    // A body in chunks does not tell its length, and counts as the largest.
    let length = body.size_hint().exact().unwrap_or(bytes_max as u64);
    let length = usize::try_from(length).ok().filter(|it| *it <= bytes_max);
    let length = length.ok_or(NoBody::TooLarge)?;
    let (mut bytes, mut share, mut stall) = (BytesMut::new(), None, Stall::default());
    loop {
        let next = poll_fn(|cx| match Pin::new(&mut *body).poll_frame(cx) {
            Poll::Pending if share.is_some() => {
                stall.poll_overdue(cx, None, &|| budget.is_short()).map(Err)
            }
            next => next.map(Ok),
        });
        let Some(frame) = next.await.map_err(|()| NoBody::Late(stalled(&stall)))? else {
            return Ok((bytes.freeze(), share));
        };
        let frame = frame.map_err(|error| unread(&error))?;
        let data = frame.into_data().unwrap_or_default();
        let total = bytes.len() + data.len();
        if total > length {
            return Err(NoBody::TooLarge);
        }
        if total > HTTP_BODY_BYTES_FREE && share.is_none() {
            share = Some(budget.take(length).await);
            bytes.reserve(length - bytes.len());
        }
        stall.note_progress(data.len());
        bytes.extend_from_slice(&data);
    }
}

fn unread(error: &hyper::Error) -> NoBody {
    let cause = error.source().and_then(|it| it.downcast_ref::<io::Error>());
    match cause.map(io::Error::kind) {
        Some(ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof) => {
            NoBody::Unreadable(error.to_string())
        }
        _ => {
            let message = "the connection ended before the request had arrived; send it again";
            NoBody::Interrupted(Problem::new(Reason::NotProposed, message))
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const BODY_BYTES: usize = 8 << 10;
    const PIECE_BYTES: usize = 1 << 10;

    struct Large;

    impl Handler for Large {
        fn answer(&self, _: http::Request<RequestBody>) -> BoxFuture<'_, Response> {
            Box::pin(async { response(http::StatusCode::OK, vec![0_u8; BODY_BYTES]) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_gets_its_whole_answer_and_is_closed_once_it_is_idle() {
        let (mut client, socket) = tokio::io::duplex(PIECE_BYTES);
        let served = serve_requests(socket, Box::new(Large), Stopping::default(), 16 << 10);
        let served = tokio::spawn(served);
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        let (mut total, mut piece) = (0, [0_u8; PIECE_BYTES]);
        while let read @ 1.. = client.read(&mut piece).await.unwrap() {
            total += read;
            tokio::time::sleep(HTTP_QUIET_MAX / 2).await;
        }
        assert!(total > BODY_BYTES, "{total}");
        served.await.unwrap();
    }
}

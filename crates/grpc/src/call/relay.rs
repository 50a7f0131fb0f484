//! In a cluster with shards, each call goes to the shard that it is for. That is decided before the gate, so that this shard's troubles
//! do not refuse the calls for others.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{Either, ready, select};
use futures::{FutureExt as _, StreamExt as _, stream};
use http_body::Frame;
use http_body_util::{BodyExt as _, BodyStream, Full, StreamBody};
use prost::Message;
use ticketrail_broker::{CallKind, Subject, half_way};
use ticketrail_core::shard::ShardId;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Connection;
use ticketrail_proto::error::{Problem, without_nodes};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::body::Body;
use tonic::codegen::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderValue, Method, Request, Response, Version};
use tonic::{Code, Status};

use super::kind::kind_of;
use super::subject::{PREFIX_BYTES, Rule};
use super::{Arrival, LEADER, NO_FORWARD, STATUS, deadline_passed, refused};
use crate::limits;

/// A message's flag and length.
const HEADER_BYTES: usize = 5;
/// Some clients send the first message of a stream only when they have the answer's headers.
const FIRST_MESSAGE_WAIT: Duration = Duration::from_millis(200);

/// Relays a call, or gives it to `here`.
pub(super) async fn route<F>(
    gateway: Arc<Gateway>,
    connection: Arc<Connection>,
    rule: Rule,
    request: Request<Body>,
    here: impl FnOnce(Request<Body>) -> F + Send + 'static,
) -> Response<Body>
where
    F: Future<Output = Response<Body>> + Send,
{
    let (parts, body) = request.into_parts();
    let (begun, has_begun) = oneshot::channel::<()>();
    let answer = Box::pin(async move {
        let arrival = Arrival::of(&parts);
        let Ok((message, body)) = timeout_at(arrival.cut_off, first_bytes(body)).await else {
            return refused(deadline_passed());
        };
        drop(begun);
        let message = message.get(HEADER_BYTES..).unwrap_or_default();
        if rule.is_for_all(message) {
            return here(Request::from_parts(parts, body)).await;
        }
        let subject = rule.subject(&parts.headers, message);
        match gateway.locate(&connection, subject, arrival.deadline).await {
            Ok(None) => {
                let answer = here(Request::from_parts(parts, body)).await;
                let status = answer.headers().get(STATUS);
                if status.is_none_or(|it| Code::from_bytes(it.as_bytes()) != Code::NotFound) {
                    return answer;
                }
                // This node may have lagged, while the namespace was deleted here and created in another shard.
                let headers = HeaderMap::new();
                let subject @ Subject::Namespace(_) = rule.subject(&headers, message) else {
                    return answer;
                };
                match gateway.locate(&connection, subject, arrival.deadline).await {
                    Ok(None) => answer,
                    Ok(Some(_)) => refused(Problem::left_its_shard(limits::RETRY_AFTER)),
                    Err(problem) => refused(problem),
                }
            }
            Ok(Some(shard)) => {
                relay(gateway, connection, shard, parts, body, arrival.cut_off).await
            }
            Err(problem) => refused(problem),
        }
    });
    let is_late = async move {
        match select(has_begun, Box::pin(sleep(FIRST_MESSAGE_WAIT))).await {
            Either::Left(_) => std::future::pending().await,
            Either::Right(_) => {}
        }
    };
    match select(answer, Box::pin(is_late)).await {
        Either::Left((answer, _)) => answer,
        Either::Right(((), answer)) => headers_first(answer),
    }
}

/// The start of the first message, and the whole body again.
async fn first_bytes(body: Body) -> (Vec<u8>, Body) {
    // Many clients end a request with an empty frame. Relayed, it would not be the last, and `h2` closes a connection after 100 of those.
    let is_empty = |frame: &Frame<Bytes>| frame.data_ref().is_some_and(Bytes::is_empty);
    let mut rest = BodyStream::new(body).filter(move |it| ready(!it.as_ref().is_ok_and(is_empty)));
    let (mut start, mut read) = (Vec::new(), Vec::new());
    let wanted = |start: &[u8]| {
        let length = start.get(1..HEADER_BYTES).and_then(|it| it.try_into().ok());
        HEADER_BYTES + length.map_or(0, |it| (u32::from_be_bytes(it) as usize).min(PREFIX_BYTES))
    };
    while start.len() < wanted(&start)
        && let Some(frame) = rest.next().await
    {
        let data = frame.as_ref().ok().and_then(Frame::data_ref).cloned();
        read.push(frame);
        let Some(data) = data else { break };
        start.extend_from_slice(&data[..data.len().min(HEADER_BYTES + PREFIX_BYTES)]);
    }
    start.truncate(wanted(&start));
    let whole = StreamBody::new(stream::iter(read).chain(rest));
    (start, Body::new(whole))
}

async fn relay(
    gateway: Arc<Gateway>,
    connection: Arc<Connection>,
    shard: ShardId,
    mut parts: Parts,
    body: Body,
    cut_off: Instant,
) -> Response<Body> {
    let kind = kind_of(parts.uri.path());
    let is_stream = matches!(kind, Some(CallKind::Consume | CallKind::PublishStream));
    parts.extensions.clear();
    let request = Request::from_parts(parts, body.map_err(Into::into).boxed_unsync());
    // The client must learn before its deadline that nothing was sent, or the outcome is unknown to it.
    let answer = gateway.relay_request(&connection, shard, request, Some(half_way(cut_off)));
    let mut answer = match timeout_at(cut_off, answer).await {
        Ok(Ok(answer)) => answer,
        Ok(Err(problem)) => return refused(problem),
        Err(_) => return refused(deadline_passed()),
    };
    if is_unavailable(answer.headers()) {
        gateway.leave_tunnel(&connection, shard);
        hide_nodes(answer.headers_mut());
    }
    // It would make the client stay with this node.
    answer.headers_mut().remove(LEADER);
    if answer.headers().contains_key(STATUS) {
        return answer.map(|_| Body::empty());
    }
    let or_broken = |frame: Result<Frame<Bytes>, _>| {
        let mut frame = frame.unwrap_or_else(|_| broken());
        if let Some(trailers) = frame.trailers_mut().filter(|it| is_unavailable(it)) {
            hide_nodes(trailers);
        }
        Ok::<_, Status>(frame)
    };
    let stop = async move {
        match is_stream {
            true => gateway.cut_tunnels_at_stop(connection).await,
            false => std::future::pending().await,
        }
    };
    let frames = |body| BodyStream::new(body).map(or_broken).take_until(stop);
    answer.map(|body| Body::new(StreamBody::new(frames(body))))
}

fn is_unavailable(status: &HeaderMap) -> bool {
    let code = status.get(STATUS);
    code.is_some_and(|it| Code::from_bytes(it.as_bytes()) == Code::Unavailable)
}

/// A client would add the owner's nodes to its endpoints, and later take them for those of this shard.
fn hide_nodes(status: &mut HeaderMap) {
    if let Some(problem) = Status::from_header_map(status)
        .as_ref()
        .and_then(without_nodes)
    {
        *status = std::mem::take(refused(problem).headers_mut());
    }
}

fn broken() -> Frame<Bytes> {
    let problem = Problem::outcome_unknown(limits::RETRY_AFTER);
    Frame::trailers(std::mem::take(refused(problem).headers_mut()))
}

/// Sends the usual headers now, and all that `answer` has as the body.
fn headers_first(answer: impl Future<Output = Response<Body>> + Send + 'static) -> Response<Body> {
    let frames = answer.into_stream().flat_map(|answer| {
        let (head, body) = answer.into_parts();
        match head.headers.contains_key(STATUS) {
            true => stream::once(ready(Ok(Frame::trailers(head.headers)))).left_stream(),
            false => BodyStream::new(body).right_stream(),
        }
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames)));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(CONTENT_TYPE, grpc);
    response
}

/// Makes a unary call at another shard, for the client of this connection.
pub(crate) async fn ask<A: Message + Default>(
    gateway: &Gateway,
    connection: &Connection,
    shard: ShardId,
    (method, mut headers): (&str, HeaderMap),
    message: &impl Message,
) -> Result<A, Status> {
    let length = (message.encoded_len() as u32).to_be_bytes();
    let body = Bytes::from([&[0][..], &length, &message.encode_to_vec()].concat());
    let mut request = Request::new(Full::new(body).map_err(Into::into).boxed_unsync());
    let uri = format!("http://shard{}{method}", super::OURS).parse();
    *request.uri_mut() = uri.expect("the name of a method is a path");
    (*request.method_mut(), *request.version_mut()) = (Method::POST, Version::HTTP_2);
    headers.remove(CONTENT_LENGTH);
    headers.remove(NO_FORWARD);
    *request.headers_mut() = headers;
    let unknown = || Problem::outcome_unknown(limits::RETRY_AFTER);
    let answer = gateway
        .relay_request(connection, shard, request, None)
        .await?;
    let (head, body) = answer.into_parts();
    let body = body.collect().await.map_err(|_| unknown())?;
    let mut status = body.trailers().cloned().unwrap_or(head.headers);
    status.remove(LEADER);
    if is_unavailable(&status) {
        gateway.leave_tunnel(connection, shard);
        hide_nodes(&mut status);
    }
    if let Some(error) = Status::from_header_map(&status).filter(|it| it.code() != Code::Ok) {
        return Err(error);
    }
    let bytes = body.to_bytes();
    let answer = bytes.get(HEADER_BYTES..).and_then(|it| A::decode(it).ok());
    Ok(answer.ok_or_else(unknown)?)
}

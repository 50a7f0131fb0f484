//! The middleware that every client call passes through.

mod counted;
mod kind;
mod metrics;
mod need;
pub(crate) mod relay;
mod server;
pub(crate) mod stream;
mod subject;
mod unread;

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use ticketrail_broker::{AuthorizedBroker, CallKind, Share};
use ticketrail_core::NodeId;
use ticketrail_gateway::access::{AS_NODE, Need, Presented};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::metrics::OpenCall;
use ticketrail_gateway::{Call, Gateway, Route};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{LEADER_METADATA, LEADER_QUIET, SHARD_METADATA};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::http::header::{AUTHORIZATION, USER_AGENT};
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use tonic::{Code, Status};
use tower::{Layer, Service};

use self::kind::{is_standard, kind_of};
use self::need::need_of;
use self::unread::in_pieces;
use crate::limits;

pub(crate) use counted::MessageShares;
pub(crate) use metrics::methods;
pub(crate) use server::{Opened, Server, method, opened};

const OURS: &str = "/ticketrail.v1.";
const PUBLISHER: &str = "/ticketrail.v1.PublisherService/";
const STATUS: &str = "grpc-status";
const DETAILS: &str = "grpc-status-details-bin";
const MESSAGE: &str = "grpc-message";
const TIMEOUT: &str = "grpc-timeout";
const ENCODING: &str = "grpc-encoding";
const ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");
const NO_ENCODING: HeaderValue = HeaderValue::from_static("identity");
const LEADER: HeaderName = HeaderName::from_static(LEADER_METADATA);
const SHARD: HeaderName = HeaderName::from_static(SHARD_METADATA);
const QUIET: HeaderValue = HeaderValue::from_static(LEADER_QUIET);
const BUSY: HeaderValue = HeaderValue::from_static("busy");
/// A request metadata key. If it is set to `1`, a node that is not the leader refuses the request instead of forwarding it.
const NO_FORWARD: &str = "ticketrail-no-forward";

/// The results of admitting a call. They share one request extension, since each extension costs an allocation.
#[derive(Clone)]
struct Admitted {
    deadline: Instant,
    broker: AuthorizedBroker,
}

/// Checks that this node has a quorum. Returns the request's message, its deadline, and the broker for its user.
pub(crate) fn admitted<T>(
    gateway: &Gateway,
    request: tonic::Request<T>,
) -> Result<(T, Instant, AuthorizedBroker), Problem> {
    let route = match request.metadata().get(NO_FORWARD) {
        Some(value) if value.as_bytes() == b"1" => Route::Leader,
        _ => Route::Quorum,
    };
    gateway.admit_work(route)?;
    admitted_locally(request)
}

/// Like [`admitted`], for a request that this node answers without a quorum.
pub(crate) fn admitted_locally<T>(
    mut request: tonic::Request<T>,
) -> Result<(T, Instant, AuthorizedBroker), Problem> {
    let Admitted { deadline, broker } = request.extensions_mut().remove().ok_or_else(no_caller)?;
    Ok((request.into_inner(), deadline, broker))
}

/// The connection of a call.
pub(crate) fn connection_of<T>(request: &tonic::Request<T>) -> Result<&Arc<Connection>, Problem> {
    request.extensions().get().ok_or_else(no_caller)
}

/// The error for a request without a connection or a user. That is a bug: the server and the layer always add both.
fn no_caller() -> Problem {
    Problem::new(Reason::Internal, "the call has no user; please report this")
}

/// The memory budget reserved for an answer's messages. A response extension, held until the client has read the answer.
#[derive(Clone, Debug)]
pub(crate) struct AnswerShare(Arc<Share>);

impl AnswerShare {
    /// Makes a response that holds `share`. An answer without messages has no share.
    pub(crate) fn with<T>(answer: T, share: Option<Share>) -> tonic::Response<T> {
        let mut response = tonic::Response::new(answer);
        if let Some(share) = share {
            response.extensions_mut().insert(Self(Arc::new(share)));
        }
        response
    }
}

/// The middleware of every call. It logs the user in, counts the call and its bytes, and enforces its deadline. It also adds our error
/// details to the statuses that tonic makes itself, such as for an unknown method.
#[derive(Clone)]
pub(crate) struct CallLayer {
    pub(crate) gateway: Arc<Gateway>,
    /// The largest request that is decoded.
    pub(crate) request_bytes_max: usize,
}

impl<S> Layer<S> for CallLayer {
    type Service = CallService<S>;

    fn layer(&self, inner: S) -> Self::Service {
        CallService {
            inner,
            layer: self.clone(),
        }
    }
}

/// See [`CallLayer`].
#[derive(Clone)]
pub(crate) struct CallService<S> {
    inner: S,
    layer: CallLayer,
}

type Answering<E> = BoxFuture<'static, Result<Response<Body>, E>>;

/// The kind of a call, and its time limits, which count from its arrival.
#[derive(Clone, Copy)]
struct Arrival {
    kind: Option<CallKind>,
    deadline: Instant,
    cut_off: Instant,
}

impl Arrival {
    fn of(parts: &Parts) -> Self {
        let (now, asked) = (Instant::now(), timeout(&parts.headers));
        let longest = limits::CALL_TIME_MAX;
        Self {
            kind: kind_of(parts.uri.path()),
            deadline: now + asked.unwrap_or(limits::DEADLINE_DEFAULT),
            cut_off: now + asked.map_or(longest, |asked| asked.min(longest)),
        }
    }

    /// Builds the `Call` that `Gateway::admit` checks.
    fn describe<'a>(self, parts: &'a Parts, connection: &Connection, need: Need) -> Call<'a> {
        let method = parts.uri.path();
        Call {
            method,
            kind: self.kind.unwrap_or(CallKind::Read),
            publishes: method.starts_with(PUBLISHER),
            presented: presented(connection, &parts.headers),
            need,
            // The handler checks route and slot later: the error for an unreadable request takes precedence.
            route: Route::Local,
            slot: None,
            namespace: "",
            deadline: self.deadline.min(self.cut_off),
        }
    }
}

impl<S> Service<Request<Body>> for CallService<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Answering<S::Error>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if let Some(rule) = subject::Rule::of(&request, self.layer.gateway.has_shards())
            && let Some(connection) = request.extensions().get::<Arc<Connection>>()
        {
            let (gateway, connection) = (Arc::clone(&self.layer.gateway), Arc::clone(connection));
            let spare = self.clone();
            let mut ready = std::mem::replace(self, spare);
            let here = move |request| {
                let answer = ready.admit(request);
                answer.map(|it| it.unwrap_or_else(|_| refused(no_caller())))
            };
            return Box::pin(relay::route(gateway, connection, rule, request, here).map(Ok));
        }
        self.admit(request)
    }
}

impl<S> CallService<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    /// Passes a call through the gate of this node.
    fn admit(&mut self, request: Request<Body>) -> Answering<S::Error> {
        let call = metrics::begin(&self.layer.gateway.calls, request.uri().path());
        let (parts, body) = request.into_parts();
        let (path, headers, arrival) = (parts.uri.path(), &parts.headers, Arrival::of(&parts));
        if !is_standard(path)
            && let Some(encoding) = encoding(headers)
        {
            let mut answer = not_encoded(&encoding).into_http::<Body>();
            answer.headers_mut().insert(ACCEPT_ENCODING, NO_ENCODING);
            return at_once(call, answer);
        }
        let Some(connection) = parts.extensions.get::<Arc<Connection>>() else {
            return at_once(call, refused(no_caller()));
        };
        if let Some(client) = &connection.client {
            client.introduce(|| headers.get(USER_AGENT).map_or(&[], HeaderValue::as_bytes));
        }
        let Some(need) = need_of(path) else {
            // A health check gets no broker and skips the gate, since Kubernetes makes it without TLS.
            if let Some(client) = &connection.client {
                client.calls(false);
            }
            return self.serve(call, parts, body, arrival, Ok(None));
        };
        let described = arrival.describe(&parts, connection, need);
        if let Some(admitted) = self.layer.gateway.try_admit(connection, &described) {
            return self.serve(call, parts, body, arrival, admitted.map(Some));
        }
        let (connection, spare) = (Arc::clone(connection), self.clone());
        // This instance was polled ready, so it must serve the call after the login.
        let mut ready = std::mem::replace(self, spare);
        Box::pin(async move {
            let described = arrival.describe(&parts, &connection, need);
            let admitted = ready.layer.gateway.admit(&connection, &described).await;
            let answer = ready.serve(call, parts, body, arrival, admitted.map(Some));
            answer.await
        })
    }

    /// Hands a call to its service, unless the gate has refused it.
    fn serve(
        &mut self,
        call: OpenCall,
        mut parts: Parts,
        body: Body,
        arrival: Arrival,
        verdict: Result<Option<ticketrail_gateway::Admitted>, Problem>,
    ) -> Answering<S::Error> {
        match verdict {
            Ok(Some(admitted)) => {
                let (deadline, broker) = (arrival.deadline, admitted.broker);
                parts.extensions.insert(Admitted { deadline, broker });
            }
            Ok(None) => {}
            Err(problem) => return at_once(call, refused(problem)),
        }
        let is_standard = is_standard(parts.uri.path());
        let connection = parts.extensions.get::<Arc<Connection>>();
        let budget = connection.map(|connection| &connection.publish);
        let (admission, bytes_max) = (self.layer.gateway.admission(), self.layer.request_bytes_max);
        let (body, shares) = counted::count(arrival.kind, body, admission, budget, bytes_max);
        parts.extensions.insert(shares.clone());
        let answer = self.inner.call(Request::from_parts(parts, body));
        let gateway = Arc::clone(&self.layer.gateway);
        let quorum_loss = gateway.quorum_loss.clone();
        Box::pin(async move {
            let mut answer = tokio::select! {
                biased;
                answer = tokio::time::timeout_at(arrival.cut_off, answer) => match answer {
                    Ok(answer) if is_standard => answer?,
                    Ok(answer) => with_details(answer?),
                    Err(_) => refused(deadline_passed()),
                },
                // Waiting calls fail when the quorum is lost, so that their clients try another node.
                () = quorum_loss.begins_anew(), if !is_standard => {
                    refused(Problem::outcome_unknown(limits::RETRY_AFTER))
                }
            };
            // Release the request's memory budget now that it is answered. A stream keeps its own handle to the shares.
            drop(shares);
            if let Some(is_quiet) = gateway.leads_quiet_cluster() {
                let load = if is_quiet { QUIET } else { BUSY };
                answer.headers_mut().insert(LEADER, load);
            }
            if let Some(AnswerShare(share)) = answer.extensions_mut().remove()
                && share.amount() > limits::ANSWER_PIECE_BYTES
            {
                let budget = gateway.admission().memory.answers.clone();
                answer = answer.map(|body| in_pieces(body, share, budget));
            }
            Ok(finish(call, answer))
        })
    }
}

fn at_once<E>(call: OpenCall, answer: Response<Body>) -> Answering<E> {
    Box::pin(async move { Ok(finish(call, answer)) })
}

/// Keeps the call counted until the answer is written.
fn finish(call: OpenCall, answer: Response<Body>) -> Response<Body> {
    let (parts, body) = answer.into_parts();
    let body = metrics::watch(call, &parts.headers, body);
    Response::from_parts(parts, body)
}

fn presented<'a>(connection: &Connection, headers: &'a HeaderMap) -> Presented<'a> {
    let node = || headers.get(AS_NODE)?.to_str().ok()?.parse().ok();
    match connection.login.is_node().then(node).flatten() {
        Some(node) => Presented::Node(NodeId(node)),
        None => Presented::Header(headers.get(AUTHORIZATION).map(HeaderValue::as_bytes)),
    }
}

fn refused(problem: Problem) -> Response<Body> {
    problem.into_status().into_http()
}

/// The error for a call that was not answered in time.
pub(crate) fn deadline_passed() -> Problem {
    Problem::new(
        Reason::DeadlinePassed,
        "the deadline passed; it may or may not have been done: repeat it with the same request id, \
         producer sequence or attempt id, and more time",
    )
}

/// How a client compressed its request, if it did.
fn encoding(headers: &HeaderMap) -> Option<String> {
    let encoding = headers.get(ENCODING)?.to_str().unwrap_or("unknown");
    (encoding != "identity").then(|| encoding.to_owned())
}

/// Compressed requests are refused: budgets count bytes as they arrive, before decoding.
fn not_encoded(encoding: &str) -> Status {
    let message = format!(
        "requests that are compressed with `{encoding}` are not supported; turn the compression of the channel or call off, and compress \
         bodies yourself where they are large"
    );
    let problem = Problem::new(Reason::NotYet, message);
    problem.with("field", ENCODING).into_status()
}

/// The client's timeout, shortened a little, so that our answer arrives before the client gives up.
fn timeout(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(TIMEOUT)?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let count: u64 = digits.parse().ok()?;
    let timeout = match unit {
        "H" => Duration::from_secs(count * 3_600),
        "M" => Duration::from_secs(count * 60),
        "S" => Duration::from_secs(count),
        "m" => Duration::from_millis(count),
        "u" => Duration::from_micros(count),
        "n" => Duration::from_nanos(count),
        _ => return None,
    };
    Some(timeout - limits::DEADLINE_MARGIN.min(timeout / 10))
}

fn with_details(response: Response<Body>) -> Response<Body> {
    let headers = response.headers();
    if headers.contains_key(DETAILS) {
        return response;
    }
    let status = headers.get(STATUS);
    let code = status.map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
    if code == Code::Ok {
        return response;
    }
    let text = headers
        .get(MESSAGE)
        .and_then(|text| text.to_str().ok())
        .unwrap_or_default();
    problem_of(code, text).into_status().into_http()
}

/// The error for a request that does not decode.
pub(crate) fn malformed() -> Problem {
    let must = "a gRPC message of the method's type; generate the client from the published protos";
    Problem::invalid_field("request", must)
}

/// Converts a status created by tonic into a problem.
fn problem_of(code: Code, text: &str) -> Problem {
    match code {
        Code::OutOfRange => {
            Problem::invalid_field("request", "smaller; see the limits of messages and batches")
        }
        Code::Internal | Code::InvalidArgument => malformed(),
        Code::Unimplemented => Problem::new(
            Reason::NotYet,
            "this release has no such method; check the name, or upgrade",
        ),
        Code::DeadlineExceeded | Code::Cancelled => deadline_passed(),
        Code::Unavailable | Code::ResourceExhausted => {
            Problem::overloaded("calls", limits::RETRY_AFTER)
        }
        // The connection ended while the request was read, so nobody gets this answer.
        Code::Unknown if text.starts_with("h2") => Problem::outcome_unknown(limits::RETRY_AFTER),
        _ => {
            tracing::warn!(?code, text, "a status without a reason");
            Problem::new(Reason::Internal, "the server failed; please report this")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_proto::error::reason_of;

    fn headers(text: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert(TIMEOUT, text.parse().unwrap());
        headers
    }

    #[test]
    fn a_clients_deadline_is_read_and_shortened_a_little() {
        for (text, millis) in [("1S", 995), ("2M", 119_995), ("1H", 3_599_995), ("10m", 9)] {
            assert_eq!(
                timeout(&headers(text)),
                Some(Duration::from_millis(millis)),
                "{text}"
            );
        }
        for text in ["", "S", "1", "123456789S", "-1S", "1X", "1.5S"] {
            assert_eq!(timeout(&headers(text)), None, "{text}");
        }
        assert_eq!(timeout(&HeaderMap::new()), None);
    }

    #[test]
    fn a_status_of_another_origin_gets_our_details() {
        for (code, reason, new_code) in [
            (
                Code::OutOfRange,
                Reason::InvalidField,
                Code::InvalidArgument,
            ),
            (Code::Internal, Reason::InvalidField, Code::InvalidArgument),
            (Code::Unimplemented, Reason::NotYet, Code::Unimplemented),
            (
                Code::Cancelled,
                Reason::DeadlinePassed,
                Code::DeadlineExceeded,
            ),
        ] {
            let response = with_details(Status::new(code, "x").into_http());
            let status = Status::from_header_map(response.headers()).unwrap();
            assert_eq!(
                (status.code(), reason_of(&status)),
                (new_code, Some(reason))
            );
        }
        let ours = Problem::not_yet("x").into_status();
        let kept = with_details(ours.into_http::<Body>());
        let status = Status::from_header_map(kept.headers()).unwrap();
        assert_eq!(status.message(), Problem::not_yet("x").message());
    }
}

//! What every call of a client passes through, whatever it does.

mod counted;
mod entry;
mod kind;
mod need;
mod unread;

use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use ticketrail_broker::{Caller, OnBehalf, Share};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};
use tower::{Layer, Service};

use self::entry::no_caller;
use self::kind::{is_standard, kind_of};
use self::need::Need;
use self::unread::in_pieces;
use crate::clients::{Client, PlainCall};
use crate::limits;
use crate::listen::Connection;
use crate::metrics::Call;
use crate::node::{Node, SharedNode};
use crate::tls::{Party, Protection};

pub(crate) use counted::MessageShares;

const HEALTH: &str = "/grpc.health.v1.Health/";
const STATUS: &str = "grpc-status";
const DETAILS: &str = "grpc-status-details-bin";
const MESSAGE: &str = "grpc-message";
const TIMEOUT: &str = "grpc-timeout";
const ENCODING: &str = "grpc-encoding";
const ACCEPT_ENCODING: HeaderName = HeaderName::from_static("grpc-accept-encoding");
const NO_ENCODING: HeaderValue = HeaderValue::from_static("identity");
/// Set to `1` in a request's metadata to be refused by a node that does not lead, not forwarded.
const NO_FORWARD: &str = "ticketrail-no-forward";

/// What the layer has found out about a call. One request extension, since each costs an allocation.
#[derive(Clone, Debug)]
struct Admitted {
    deadline: Instant,
    /// None for a health check.
    caller: Option<Caller>,
}

/// Until when a call must be answered: the client's deadline, or the default one.
pub(crate) struct Deadline;

impl Deadline {
    /// The deadline of a call.
    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Instant {
        let admitted = request.extensions().get::<Admitted>();
        admitted.map_or_else(
            || Instant::now() + limits::DEADLINE_DEFAULT,
            |admitted| admitted.deadline,
        )
    }
}

/// The client's address; `None` on the admin socket.
pub(crate) fn client_of<T>(request: &tonic::Request<T>) -> Option<SocketAddr> {
    let connection = request.extensions().get::<Connection>();
    let from = connection.map(|connection| connection.from);
    from.filter(|from| !from.ip().is_unspecified())
}

/// What protects the connection of a call.
pub(crate) fn protection_of<T>(request: &tonic::Request<T>) -> Protection {
    let connection = request.extensions().get::<Connection>();
    connection.map_or_else(Protection::default, |connection| connection.protection)
}

/// What is known of the client of a call.
pub(crate) fn caller<T>(request: &tonic::Request<T>) -> Option<Arc<Client>> {
    request.extensions().get::<Connection>()?.client.clone()
}

/// The memory share of an answer's messages. A response extension, held until the client has read the answer.
#[derive(Clone, Debug)]
pub(crate) struct AnswerShare(Arc<Share>);

impl AnswerShare {
    /// An answer that holds its share; none where it has no messages.
    pub(crate) fn with<T>(answer: T, share: Option<Share>) -> tonic::Response<T> {
        let mut response = tonic::Response::new(answer);
        if let Some(share) = share {
            response.extensions_mut().insert(Self(Arc::new(share)));
        }
        response
    }
}

/// What every call passes: its user is logged in, its bytes are counted, its deadline is read, a call that hangs is cut off, and a status that is
/// not one of ours (tonic's about a request that is too large, not protobuf, or of an unknown method)
/// gets the details that every status of ours has. And every call is counted.
#[derive(Clone)]
pub(crate) struct CallLayer {
    pub(crate) node: SharedNode,
    /// The largest request that is decoded.
    pub(crate) request_bytes_max: usize,
}

impl CallLayer {
    /// Notes who calls, and refuses a plain call where TLS is required. Kubernetes checks the health only in plain.
    fn check_caller(
        &self,
        request: &Request<Body>,
        connection: &Connection,
    ) -> Result<(), Problem> {
        let path = request.uri().path();
        let is_exposed = connection.protection == Protection::Exposed && !path.starts_with(HEALTH);
        let is_refused = is_exposed && self.node.encryption.refuses_plain(Party::Client);
        if let Some(client) = &connection.client {
            client.calls(path, request.headers());
            if is_exposed {
                self.node
                    .clients
                    .calls_plain(client, PlainCall { path, is_refused });
            }
        }
        match is_refused {
            true => Err(Party::Client.tls_required()),
            false => Ok(()),
        }
    }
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

type Answering<E> = Pin<Box<dyn Future<Output = Result<Response<Body>, E>> + Send>>;

/// The times of a call, which count from its arrival.
#[derive(Clone, Copy)]
struct Times {
    deadline: Instant,
    cut_off: Instant,
}

impl Times {
    fn of(headers: &HeaderMap) -> Self {
        let (now, asked) = (Instant::now(), timeout(headers));
        let longest = limits::CALL_TIME_MAX;
        Self {
            deadline: now + asked.unwrap_or(limits::DEADLINE_DEFAULT),
            cut_off: now + asked.map_or(longest, |asked| asked.min(longest)),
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
        let (node, path) = (&self.layer.node, request.uri().path());
        let call = node.calls.begin(path);
        if !is_standard(path)
            && let Some(encoding) = encoding(request.headers())
        {
            let mut answer = not_encoded(&encoding).into_http::<Body>();
            answer.headers_mut().insert(ACCEPT_ENCODING, NO_ENCODING);
            return at_once(call, answer);
        }
        let Some(connection) = request.extensions().get::<Connection>() else {
            return refused(call, no_caller());
        };
        if let Err(problem) = self.layer.check_caller(&request, connection) {
            return refused(call, problem);
        }
        let (need, times) = (Need::of(path), Times::of(request.headers()));
        if need == Need::Nothing {
            return self.serve(call, request, None, times);
        }
        if let Some(caller) = node.known_caller(need, connection, request.headers()) {
            return self.serve(call, request, Some(caller), times);
        }
        let connection = connection.clone();
        // This instance was polled ready, so it must serve the call.
        let spare = self.clone();
        let mut ready = std::mem::replace(self, spare);
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let (node, until) = (
                Arc::clone(&ready.layer.node),
                times.deadline.min(times.cut_off),
            );
            let answer = match node.let_in(need, &connection, &parts.headers, until).await {
                Ok(caller) => {
                    ready.serve(call, Request::from_parts(parts, body), Some(caller), times)
                }
                Err(problem) => refused(call, problem),
            };
            answer.await
        })
    }
}

fn refused<E>(call: Call, problem: Problem) -> Answering<E> {
    at_once(call, problem.into_status().into_http())
}

fn at_once<E>(call: Call, answer: Response<Body>) -> Answering<E> {
    let (parts, body) = answer.into_parts();
    let body = call.watch(&parts.headers, body);
    Box::pin(async move { Ok(Response::from_parts(parts, body)) })
}

impl<S> CallService<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Future: Send + 'static,
{
    /// Hands a call whose caller is let in to its service.
    fn serve(
        &mut self,
        call: Call,
        request: Request<Body>,
        caller: Option<Caller>,
        Times { deadline, cut_off }: Times,
    ) -> Answering<S::Error> {
        let CallLayer {
            node,
            request_bytes_max,
        } = &self.layer;
        let admission = node.broker.admission();
        let kind = kind_of(request.uri().path());
        let is_standard = is_standard(request.uri().path());
        if let Err(problem) = kind.map_or(Ok(()), |kind| admission.check_call(kind)) {
            return refused(call, problem);
        }
        let (parts, body) = request.into_parts();
        let connection = parts.extensions.get::<Connection>();
        let connection = connection.map(|connection| &connection.publish);
        let (body, shares) = counted::count(kind, body, admission, connection, *request_bytes_max);
        let mut request = Request::from_parts(parts, body);
        request.extensions_mut().insert(shares.clone());
        request
            .extensions_mut()
            .insert(Admitted { deadline, caller });
        let answer = self.inner.call(request);
        // Waiting calls fail when the quorum is lost, so that their clients try another node.
        let quorum_loss = node.quorum_loss.clone();
        Box::pin(async move {
            // A call's shares are released when it is answered; streams keep their own.
            let _shares = shares;
            let answer = tokio::select! {
                biased;
                answer = tokio::time::timeout_at(cut_off, answer) => match answer {
                    Ok(answer) if is_standard => answer?,
                    Ok(answer) => with_details(answer?),
                    Err(_) => deadline_passed().into_status().into_http(),
                },
                () = quorum_loss.begins_anew(), if !is_standard => {
                    Problem::outcome_unknown(limits::RETRY_AFTER).into_status().into_http()
                }
            };
            let (mut parts, body) = answer.into_parts();
            let body = match parts.extensions.remove::<AnswerShare>() {
                Some(AnswerShare(share)) if share.amount() > limits::ANSWER_PIECE_BYTES => {
                    in_pieces(body, share)
                }
                // A small answer is passed to HTTP/2 in one piece.
                _ => body,
            };
            let body = call.watch(&parts.headers, body);
            Ok(Response::from_parts(parts, body))
        })
    }
}

impl Node {
    /// The broker for the user of a call.
    pub(crate) fn on_behalf<T>(&self, request: &tonic::Request<T>) -> Result<OnBehalf, Problem> {
        let admitted = request.extensions().get::<Admitted>();
        let caller = admitted.and_then(|admitted| admitted.caller.as_ref());
        Ok(self.broker.on_behalf_of(caller.ok_or_else(no_caller)?))
    }

    /// A request that this node may serve, its deadline, and the broker for its user.
    pub(crate) fn taken_by<T>(
        &self,
        request: tonic::Request<T>,
    ) -> Result<(T, Instant, OnBehalf), Problem> {
        self.check_forward(request.metadata())?;
        let (deadline, broker) = (Deadline::of(&request), self.on_behalf(&request)?);
        Ok((request.into_inner(), deadline, broker))
    }

    /// Refuses a request that must not be forwarded if this node is not the leader, and any request if
    /// there is no leader as far as this node knows.
    pub(crate) fn check_forward(&self, metadata: &MetadataMap) -> Result<(), Problem> {
        self.check_quorum()?;
        let no_forward = metadata.get(NO_FORWARD);
        if no_forward.is_none_or(|value| value.as_bytes() != b"1") {
            return Ok(());
        }
        let leadership = *self.broker.leadership().borrow();
        if leadership.is_leader {
            return Ok(());
        }
        Err(Problem::not_leader(self.leader_elsewhere().as_deref()))
    }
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

/// The client's deadline, a little earlier, so that our answer is there before it gives up.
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
    let code = match headers.get(STATUS) {
        None => return response,
        Some(code) => Code::from_bytes(code.as_bytes()),
    };
    if code == Code::Ok {
        return response;
    }
    let text = headers
        .get(MESSAGE)
        .and_then(|text| text.to_str().ok())
        .unwrap_or_default();
    problem_of(code, text).into_status().into_http()
}

/// Converts a status created by tonic into a problem.
fn problem_of(code: Code, text: &str) -> Problem {
    match code {
        Code::OutOfRange => too_large(),
        Code::Internal | Code::InvalidArgument => Problem::invalid_field(
            "request",
            "a gRPC message of the method's type; make the client from the published protos",
        ),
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

fn too_large() -> Problem {
    Problem::invalid_field("request", "smaller; see the limits of messages and batches")
}

/// Converts the status that ended a client's stream into a problem.
pub(crate) fn frame_problem(status: &Status) -> Problem {
    match status.code() {
        Code::OutOfRange => too_large(),
        code => problem_of(code, status.message()),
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

//! One unary call with its retries: which endpoint, how long, and whether to try again.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use prost::Message;
use ticketrail_api::unary::{AnyCodec, Outgoing, Unary, decode};
use ticketrail_api::{Reason, v1};
use tokio::time::{Instant, timeout_at};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use tracing::Instrument;

use super::{Client, DECODE_BYTES_MAX, FOR_EVER};
use crate::data::convert::millis;
use crate::error::{Error, NOT_PROPOSED, Result};
use crate::transport::pool::{Pick, Route};
use crate::transport::retry::{Backoff, Failover};
use crate::transport::tls::TlsFailures;

/// The timeout of a retryable call's first attempt. It doubles after each timeout, since the request may be large and the network slow.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);
/// How long the client keeps waiting for a response beyond the deadline that it sent to the server.
const ANSWER_GRACE: Duration = Duration::from_millis(250);
/// The time that must be left to retry after `RESOURCE_EXHAUSTED`, capped at a quarter of the call's timeout.
/// A retry that times out would turn a certain refusal into an unknown outcome.
const LAST_ATTEMPT_TIME: Duration = Duration::from_millis(500);
/// How long a call with a request id may be retried after an attempt with an unknown outcome. The cluster forgets the id after 5 minutes,
/// and a later retry would store the messages twice.
const REQUEST_ID_KNOWN_FOR: Duration = Duration::from_secs(240);
/// The frequent calls that a follower would only forward to the leader.
const FORWARDED: [&str; 5] = [
    v1::PublishRequest::PATH,
    v1::ReportProgressRequest::PATH,
    v1::SettleRequest::PATH,
    v1::SettleWithOutputRequest::PATH,
    v1::TransactRequest::PATH,
];
/// Larger requests go to any node, so that they use the memory budgets of all.
const AT_LEADER_BYTES_MAX: usize = 16 * 1024;

/// When a call may be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// The call is idempotent.
    Always,
    /// As `Always`, but the call does not wait for room in a queue or a quota.
    UnlessFull,
    /// This library generated the request id. Like `WithOwnRequestId`, but not retried if the cluster refuses it for having too many ids.
    WithRequestId,
    /// The caller has chosen a request id. The call is repeated only while the cluster is sure to remember that id.
    WithOwnRequestId,
    /// The call is retried only after failures that are known to have had no effect.
    IfNothingDone,
}

/// A type-erased gRPC method, so that all calls share one copy of the retry code.
#[derive(Clone, Copy)]
struct Method {
    request_name: &'static str,
    path: &'static str,
    decode: fn(Bytes) -> std::result::Result<Answer, Status>,
}

/// A type-erased message, which the caller downcasts to the call's response type.
type Answer = Box<dyn Any + Send>;

impl Method {
    async fn send(
        self,
        channel: Channel,
        request: Request<Outgoing>,
    ) -> std::result::Result<Response<Answer>, Status> {
        let mut grpc = Grpc::new(channel).max_decoding_message_size(DECODE_BYTES_MAX);
        let ready = grpc.ready().await;
        ready.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
        let path = PathAndQuery::from_static(self.path);
        let (metadata, bytes, extensions) = grpc.unary(request, path, AnyCodec).await?.into_parts();
        Ok(Response::from_parts(
            metadata,
            (self.decode)(bytes)?,
            extensions,
        ))
    }
}

impl Client {
    /// Retries a call until it is answered, may not be repeated, or times out. Dropping the future undoes nothing.
    pub(crate) fn call<Q: Unary>(
        &self,
        repeat: Repeat,
        request: Q,
    ) -> impl Future<Output = Result<Q::Response>> {
        let route =
            match FORWARDED.contains(&Q::PATH) && request.encoded_len() <= AT_LEADER_BYTES_MAX {
                true => Route::Leader,
                false => Route::AnyNode,
            };
        self.call_waiting(route, repeat, Duration::ZERO, request)
    }

    /// Like `call`, for a long poll: the server may take up to `wait` longer to respond.
    pub(crate) async fn call_waiting<Q: Unary>(
        &self,
        route: Route,
        repeat: Repeat,
        wait: Duration,
        request: Q,
    ) -> Result<Q::Response> {
        let answer = self.call_path(Q::PATH, route, repeat, wait, request).await;
        answer.map(Response::into_inner)
    }

    /// As `call_waiting`, for any service, and with the metadata of the answer.
    pub(crate) async fn call_path<Q: Message + 'static, R: Message + Default + 'static>(
        &self,
        path: &'static str,
        route: Route,
        repeat: Repeat,
        wait: Duration,
        request: Q,
    ) -> Result<Response<R>> {
        let method = Method {
            request_name: name_of::<Q>(),
            path,
            decode: |bytes| Ok(Box::new(decode::<R>(bytes)?)),
        };
        let answer = self
            .start(method, route, repeat, wait, Arc::new(request))
            .await?;
        Ok(answer.map(|message| *message.downcast().expect("`decode` above has made it")))
    }

    /// Runs a call with retries. Boxed and not inlined, so that the retry loop is compiled once rather than in every calling crate.
    #[inline(never)]
    fn start(
        &self,
        method: Method,
        route: Route,
        repeat: Repeat,
        wait: Duration,
        request: Outgoing,
    ) -> BoxFuture<'_, Result<Response<Answer>>> {
        let span = tracing::debug_span!("call", request = method.request_name);
        let send = move |channel, request| method.send(channel, request);
        Box::pin(
            self.retry(route, repeat, wait, request, send)
                .instrument(span),
        )
    }

    /// Runs the retry loop with a fake `send`.
    #[cfg(test)]
    pub(crate) async fn attempt<R, F, Fut>(
        &self,
        repeat: Repeat,
        wait: Duration,
        (): (),
        send: F,
    ) -> Result<R>
    where
        F: Fn(Channel, Request<()>) -> Fut,
        Fut: Future<Output = std::result::Result<Response<R>, Status>>,
    {
        let answer = self.retry(Route::AnyNode, repeat, wait, (), send).await;
        answer.map(Response::into_inner)
    }

    /// Runs a call's retry loop, making each attempt with `send`.
    async fn retry<Q, R, F, Fut>(
        &self,
        route: Route,
        repeat: Repeat,
        wait: Duration,
        request: Q,
        send: F,
    ) -> Result<Response<R>>
    where
        Q: Clone,
        F: Fn(Channel, Request<Q>) -> Fut,
        Fut: Future<Output = std::result::Result<Response<R>, Status>>,
    {
        let mut attempts = Attempts::new(self, repeat, wait);
        let slot = self.shared.pool.leader_slot(route);
        let mut prefers_leader = slot.is_some();
        let mut is_login_renewed = false;
        loop {
            // A retry does not prefer the leader, which may be the problem.
            let (pick, timeout) = attempts.begin(std::mem::take(&mut prefers_leader))?;
            let mut framed = pick.request(request.clone());
            self.name_shard(&mut framed);
            framed.set_timeout(timeout);
            let answer =
                tokio::time::timeout(timeout + ANSWER_GRACE, send(pick.channel.clone(), framed));
            let error = match answer.await {
                Ok(Ok(response)) => {
                    self.shared.pool.succeeded(pick.index);
                    self.shared
                        .pool
                        .note_role(pick.index, response.metadata(), Instant::now());
                    self.shared.budget.succeeded();
                    return Ok(response);
                }
                Ok(Err(status)) => Error::from_status(&status, &pick.endpoint),
                Err(_) => Error::timed_out(&pick.endpoint, timeout),
            };
            let renewal = || self.shared.pool.has_new_login(&pick, &error);
            if !is_login_renewed && timeout_at(attempts.deadline, renewal()).await == Ok(true) {
                is_login_renewed = true;
                continue;
            }
            let pause = attempts.failed(&pick, error)?;
            tokio::time::sleep(pause).await;
        }
    }
}

/// Collects a whole listing. `fetch` takes a page's token, and returns the page's items and the next token.
pub(crate) async fn all_pages<T, F>(fetch: impl Fn(String) -> F) -> Result<Vec<T>>
where
    F: Future<Output = Result<(Vec<T>, String)>>,
{
    let (mut all, mut page_token) = fetch(String::new()).await?;
    while !page_token.is_empty() {
        let (items, next_token) = fetch(page_token).await?;
        all.extend(items);
        page_token = next_token;
    }
    Ok(all)
}

/// The name of a request, such as `PublishRequest`.
fn name_of<Q>() -> &'static str {
    let path = std::any::type_name::<Q>();
    path.rsplit("::").next().unwrap_or(path)
}

/// The retry state of one call.
struct Attempts<'a> {
    client: &'a Client,
    repeat: Repeat,
    wait: Duration,
    started: Instant,
    /// When the last attempt began.
    sent: Instant,
    deadline: Instant,
    backoff: Backoff,
    /// Endpoints that could not be connected to when they were last tried.
    unreachable: BTreeSet<usize>,
    tls_failures: TlsFailures,
    /// The last error that a node returned. It is more informative than a failure to reach another node.
    answered: Option<Error>,
    /// The last error from any source.
    last: Option<Error>,
    failover: Failover,
    /// Attempts that were not answered in time.
    timed_out: u32,
    outcome_unknown: bool,
}

impl<'a> Attempts<'a> {
    fn new(client: &'a Client, repeat: Repeat, wait: Duration) -> Self {
        let started = Instant::now();
        let deadline = started + client.timeout + wait.min(FOR_EVER);
        Self {
            client,
            repeat,
            wait,
            started,
            sent: started,
            deadline,
            backoff: Backoff::default(),
            unreachable: BTreeSet::new(),
            tls_failures: TlsFailures::default(),
            answered: None,
            last: None,
            failover: Failover::default(),
            timed_out: 0,
            outcome_unknown: false,
        }
    }

    /// Starts an attempt, and returns the node to send it to and its timeout.
    fn begin(&mut self, prefers_leader: bool) -> Result<(Pick, Duration)> {
        let now = Instant::now();
        let left = self.deadline.saturating_duration_since(now);
        if left.is_zero() {
            return Err(self.final_error());
        }
        self.sent = now;
        let timeout = match self.repeat {
            Repeat::Always
            | Repeat::UnlessFull
            | Repeat::WithRequestId
            | Repeat::WithOwnRequestId => {
                let doubled = ATTEMPT_TIMEOUT.saturating_mul(2_u32.saturating_pow(self.timed_out));
                left.min(doubled.saturating_add(self.wait))
            }
            Repeat::IfNothingDone => left,
        };
        let pool = &self.client.shared.pool;
        let leader = prefers_leader.then(|| pool.known_leader(now)).flatten();
        Ok((leader.unwrap_or_else(|| pool.pick(now)), timeout))
    }

    /// Records a failed attempt. Returns the pause before the next attempt, or the final error if the call is not to be retried.
    fn failed(&mut self, pick: &Pick, error: Error) -> Result<Duration> {
        let now = Instant::now();
        let shared = &self.client.shared;
        shared.pool.note(pick.index, &error, now);
        self.outcome_unknown |= error.is_outcome_unknown();
        let has_id = matches!(
            self.repeat,
            Repeat::WithRequestId | Repeat::WithOwnRequestId
        );
        if has_id && error.is_outcome_unknown() {
            self.deadline = self.deadline.min(self.sent + REQUEST_ID_KNOWN_FOR);
        }
        self.timed_out += u32::from(error.code() == Code::DeadlineExceeded);
        self.tls_failures.note(pick.index, &error);
        let is_unreachable = error.is_unreachable();
        if is_unreachable {
            self.unreachable.insert(pick.index);
        } else {
            self.unreachable.remove(&pick.index);
            // Do not overwrite `NO_LEADER` with a connection error: the last attempt often times out before the node can repeat it.
            let has_no_leader = self
                .answered
                .as_ref()
                .is_some_and(|last| last.is(Reason::NoLeader));
            if !(has_no_leader && error.is_connection()) {
                self.answered = Some(error.clone());
            }
        }

        // An attempt at an unreachable or stopping node costs nothing: ask the next node at once.
        let next_at_once = self.failover.ask_next(&error, shared.pool.len());
        let pause = if next_at_once {
            Duration::ZERO
        } else {
            self.backoff.next(error.retry_after())
        };
        let needed = match error.code() {
            Code::ResourceExhausted => LAST_ATTEMPT_TIME.min(self.client.timeout / 4),
            _ => Duration::ZERO,
        };
        let in_time = now + pause + needed < self.deadline;
        let is_down =
            self.is_all_unreachable() && now - self.started >= self.client.unreachable_max;
        let is_hopeless = self.tls_failures.everywhere(shared.pool.len()).is_some();
        let wants_to = self.may_repeat(&error) && in_time && !is_down && !is_hopeless;
        let (endpoint, reason) = (&*pick.endpoint, error.reason());
        // A refused connection puts no load on a node, so retrying after one is not charged to the retry budget.
        let again = wants_to && (next_at_once || is_unreachable || shared.budget.take(now));
        if again {
            tracing::debug!(endpoint, reason, pause_ms = millis(pause), "trying again");
        } else if wants_to && shared.budget.should_warn(now) {
            tracing::warn!(endpoint, reason, "too many calls fail: not trying again");
        }
        self.last = Some(error);
        if again {
            Ok(pause)
        } else {
            Err(self.final_error())
        }
    }

    fn is_all_unreachable(&self) -> bool {
        self.unreachable.len() >= self.client.shared.pool.len()
    }

    /// The error to return when no attempt is left.
    fn final_error(&mut self) -> Error {
        // A failed handshake is more informative than a failure to reach another node.
        let last = self.tls_failures.anywhere().cloned().or(self.last.take());
        let error = match (self.answered.take(), last) {
            (_, Some(last)) if self.is_all_unreachable() => self.client.none_answered(last),
            (Some(error), _) | (None, Some(error)) => error,
            (None, None) => Error::new(
                Code::DeadlineExceeded,
                NOT_PROPOSED,
                "the call timed out before it could be sent",
            ),
        };
        error.with_outcome_unknown(self.outcome_unknown)
    }

    fn may_repeat(&self, error: &Error) -> bool {
        let is_allowed = match self.repeat {
            Repeat::Always | Repeat::WithOwnRequestId => true,
            Repeat::UnlessFull => !error.waits_for_room(),
            Repeat::WithRequestId => self.outcome_unknown || !is_full_of_request_ids(error),
            Repeat::IfNothingDone => !error.is_outcome_unknown(),
        };
        is_allowed && error.is_transient()
    }
}

/// Whether the error says that the cluster is at its limit of request ids.
pub(crate) fn is_full_of_request_ids(error: &Error) -> bool {
    error.is(Reason::Overloaded) && error.field() == Some("request_id")
}

#[cfg(test)]
mod tests;

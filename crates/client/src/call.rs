//! One unary call with its retries: which endpoint, how long, and whether to try again.

use std::collections::BTreeSet;
use std::future::Future;
use std::time::Duration;

use ticketrail_proto::error::Reason;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use tracing::Instrument;

use crate::client::Client;
use crate::convert::millis;
use crate::error::{CONNECT_FAILED, Error, NOT_PROPOSED, Result};
use crate::pool::Pick;
use crate::retry::{Backoff, TurnedAway};

/// How long the first node may take before another is asked, for calls that can be repeated. Each further attempt that is not answered in time
/// doubles it: the node may be fine, and the request large on a slow line.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);
/// How long the answer may come after the deadline that the server was told.
const ANSWER_GRACE: Duration = Duration::from_millis(250);

/// When a call may be repeated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// Doing it twice is doing it once.
    Always,
    /// It has a request id and could go without one: as `Always`, until the cluster remembers too many of them.
    WithRequestId,
    /// Only after failures that surely did nothing.
    IfNothingDone,
}

impl Client {
    /// Makes a call until it is answered, may not be repeated, or its time is over. Dropping it takes nothing back.
    pub(crate) async fn call<Q, R, F, Fut>(&self, repeat: Repeat, request: Q, send: F) -> Result<R>
    where
        Q: Clone,
        F: Fn(Channel, Request<Q>) -> Fut,
        Fut: Future<Output = std::result::Result<Response<R>, Status>>,
    {
        self.call_waiting(repeat, Duration::ZERO, request, send)
            .await
    }

    /// As `call`, for a request that the server may hold back for `wait` on purpose.
    pub(crate) async fn call_waiting<Q, R, F, Fut>(
        &self,
        repeat: Repeat,
        wait: Duration,
        request: Q,
        send: F,
    ) -> Result<R>
    where
        Q: Clone,
        F: Fn(Channel, Request<Q>) -> Fut,
        Fut: Future<Output = std::result::Result<Response<R>, Status>>,
    {
        let span = tracing::debug_span!("call", request = name_of::<Q>());
        self.attempt(repeat, wait, request, send)
            .instrument(span)
            .await
    }

    async fn attempt<Q, R, F, Fut>(
        &self,
        repeat: Repeat,
        wait: Duration,
        request: Q,
        send: F,
    ) -> Result<R>
    where
        Q: Clone,
        F: Fn(Channel, Request<Q>) -> Fut,
        Fut: Future<Output = std::result::Result<Response<R>, Status>>,
    {
        let mut attempts = Attempts::new(self, repeat, wait);
        loop {
            let (pick, timeout) = attempts.begin()?;
            let mut framed = Request::new(request.clone());
            framed.set_timeout(timeout);
            let answer =
                tokio::time::timeout(timeout + ANSWER_GRACE, send(pick.channel.clone(), framed));
            let error = match answer.await {
                Ok(Ok(response)) => {
                    attempts.succeeded(&pick);
                    return Ok(response.into_inner());
                }
                Ok(Err(status)) => Error::from_status(&status, &pick.endpoint),
                Err(_) => Error::timed_out(&pick.endpoint, timeout),
            };
            let pause = attempts.failed(&pick, error)?;
            tokio::time::sleep(pause).await;
        }
    }
}

/// The name of a request, such as `PublishRequest`.
fn name_of<Q>() -> &'static str {
    let path = std::any::type_name::<Q>();
    path.rsplit("::").next().unwrap_or(path)
}

/// The attempts of one call.
struct Attempts<'a> {
    client: &'a Client,
    repeat: Repeat,
    wait: Duration,
    started: Instant,
    deadline: Instant,
    backoff: Backoff,
    /// Endpoints that could not be connected to when they were last tried.
    unreachable: BTreeSet<usize>,
    /// The last error that a node gave: it says more than that another one is not there.
    answered: Option<Error>,
    /// The last error, whoever gave it.
    last: Option<Error>,
    turned_away: TurnedAway,
    /// Attempts that were not answered in time.
    timed_out: u32,
    outcome_unknown: bool,
}

impl<'a> Attempts<'a> {
    fn new(client: &'a Client, repeat: Repeat, wait: Duration) -> Self {
        let started = Instant::now();
        let deadline = started + client.timeout + wait;
        Self {
            client,
            repeat,
            wait,
            started,
            deadline,
            backoff: Backoff::default(),
            unreachable: BTreeSet::new(),
            answered: None,
            last: None,
            turned_away: TurnedAway::default(),
            timed_out: 0,
            outcome_unknown: false,
        }
    }

    /// Which node to ask, and how long it may take.
    fn begin(&mut self) -> Result<(Pick, Duration)> {
        let now = Instant::now();
        let left = self.deadline.saturating_duration_since(now);
        if left.is_zero() {
            return Err(self.over());
        }
        let timeout = match self.repeat {
            Repeat::Always | Repeat::WithRequestId => {
                let doubled = ATTEMPT_TIMEOUT.saturating_mul(2_u32.saturating_pow(self.timed_out));
                left.min(doubled.saturating_add(self.wait))
            }
            Repeat::IfNothingDone => left,
        };
        Ok((self.client.shared.pool.pick(now), timeout))
    }

    fn succeeded(&self, pick: &Pick) {
        self.client.shared.pool.succeeded(pick.index);
        self.client.shared.budget.succeeded();
    }

    /// How long to pause before the next attempt, or the error if there should be none.
    fn failed(&mut self, pick: &Pick, error: Error) -> Result<Duration> {
        let now = Instant::now();
        let shared = &self.client.shared;
        shared.pool.note(pick.index, &error, now);
        self.outcome_unknown |= error.is_outcome_unknown();
        self.timed_out += u32::from(error.code() == Code::DeadlineExceeded);
        if error.reason() == CONNECT_FAILED {
            self.unreachable.insert(pick.index);
        } else {
            self.unreachable.remove(&pick.index);
            self.answered = Some(error.clone());
        }

        // A node that is not there, or stops, costs nothing: ask the next one at once.
        let next_at_once = self.turned_away.ask_next(&error, shared.pool.len());
        let pause = if next_at_once {
            Duration::ZERO
        } else {
            self.backoff.next(error.retry_after())
        };
        let in_time = now + pause < self.deadline;
        let is_down =
            self.is_all_unreachable() && now - self.started >= self.client.unreachable_max;
        let wants_to = self.may_repeat(&error) && in_time && !is_down;
        let (endpoint, reason) = (&*pick.endpoint, error.reason());
        let again = wants_to && (next_at_once || shared.budget.take(now));
        if again {
            tracing::debug!(endpoint, reason, pause_ms = millis(pause), "trying again");
        } else if wants_to {
            tracing::warn!(endpoint, reason, "too many calls fail: not trying again");
        }
        self.last = Some(error);
        if again { Ok(pause) } else { Err(self.over()) }
    }

    fn is_all_unreachable(&self) -> bool {
        self.unreachable.len() >= self.client.shared.pool.len()
    }

    /// What the caller is told when there is no other attempt.
    fn over(&mut self) -> Error {
        let error = match (self.answered.take(), self.last.take()) {
            (_, Some(last)) if self.is_all_unreachable() => self.client.none_answered(last),
            (Some(error), _) | (None, Some(error)) => error,
            (None, None) => Error::new(
                Code::DeadlineExceeded,
                NOT_PROPOSED,
                "the time for the call was over before it could be sent",
            ),
        };
        error.with_outcome_unknown(self.outcome_unknown)
    }

    fn may_repeat(&self, error: &Error) -> bool {
        let invited = error.is_retryable() || error.code() == Code::DeadlineExceeded;
        match self.repeat {
            Repeat::Always => invited,
            Repeat::WithRequestId => {
                invited && (self.outcome_unknown || !is_full_of_request_ids(error))
            }
            Repeat::IfNothingDone => invited && !error.is_outcome_unknown(),
        }
    }
}

/// The cluster remembers as many request ids as it can.
pub(crate) fn is_full_of_request_ids(error: &Error) -> bool {
    error.is(Reason::Overloaded) && error.field() == Some("request_id")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ClientOptions;
    use crate::error::{CONNECTION_BROKEN, OUTCOME_UNKNOWN};
    use std::cell::Cell;

    fn client(timeout: Duration) -> Client {
        ClientOptions::new()
            .timeout(timeout)
            .connect_lazy(["http://127.0.0.1:1,2"])
            .unwrap()
    }

    fn no_leader() -> Status {
        use tonic_types::{ErrorDetails, StatusExt};
        let details = ErrorDetails::with_error_info("NO_LEADER", "ticketrail", []);
        Status::with_error_details(Code::Unavailable, "no leader", details)
    }

    fn broken() -> Status {
        Status::from_error(Box::new(std::io::Error::other("reset")))
    }

    async fn fails_first(repeat: Repeat, statuses: Vec<Status>) -> (Result<u32>, u32) {
        let client = client(Duration::from_secs(5));
        let calls = Cell::new(0);
        let result = client
            .call(repeat, (), |_, _| {
                let call = calls.get();
                calls.set(call + 1);
                let answer = match statuses.get(call as usize) {
                    Some(status) => Err(status.clone()),
                    None => Ok(Response::new(call)),
                };
                async move { answer }
            })
            .await;
        (result, calls.get())
    }

    fn overloaded(retry_after: Duration) -> Status {
        refused(Code::ResourceExhausted, "OVERLOADED", Some(retry_after))
    }

    fn refused(code: Code, reason: &str, retry_after: Option<Duration>) -> Status {
        use tonic_types::{ErrorDetails, StatusExt};
        let mut details = ErrorDetails::with_error_info(reason, "ticketrail", []);
        if retry_after.is_some() {
            details.set_retry_info(retry_after);
        }
        Status::with_error_details(code, "too much", details)
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_queue_is_waited_for_unless_it_is_too_small() {
        let second = Some(Duration::from_secs(1));
        let full = refused(Code::ResourceExhausted, "QUEUE_FULL", second);
        let (result, calls) = fails_first(Repeat::IfNothingDone, vec![full; 3]).await;
        assert_eq!((result.unwrap(), calls), (3, 4));
        let too_small = refused(Code::FailedPrecondition, "QUEUE_TOO_SMALL", None);
        let (result, calls) = fails_first(Repeat::IfNothingDone, vec![too_small]).await;
        let error = result.unwrap_err();
        assert_eq!((error.reason(), calls), ("QUEUE_TOO_SMALL", 1));
        assert!(!error.is_retryable() && !error.is_outcome_unknown());
    }

    #[tokio::test(start_paused = true)]
    async fn the_time_that_a_node_asks_for_is_kept() {
        let told = Duration::from_millis(700);
        let begun = Instant::now();
        let (result, calls) = fails_first(
            Repeat::IfNothingDone,
            vec![overloaded(told), overloaded(told)],
        )
        .await;
        assert_eq!((result.unwrap(), calls), (2, 3));
        // And at most 50 and 100 ms more, to come apart from others.
        let took = begun.elapsed();
        assert!(
            took >= 2 * told && took <= 2 * told + Duration::from_millis(160),
            "{took:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_time_beyond_the_deadline_is_not_waited_for() {
        let begun = Instant::now();
        let (result, calls) =
            fails_first(Repeat::Always, vec![overloaded(Duration::from_secs(30))]).await;
        let error = result.unwrap_err();
        assert_eq!((error.reason(), calls), ("OVERLOADED", 1));
        assert_eq!(begun.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_always_fails_ends_within_its_time() {
        let begun = Instant::now();
        let (result, calls) = fails_first(Repeat::Always, vec![no_leader(); 1_000]).await;
        assert_eq!(result.unwrap_err().reason(), "NO_LEADER");
        assert!(begun.elapsed() <= Duration::from_secs(5));
        assert!((4..100).contains(&calls), "{calls}");
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_all_fail_do_not_become_the_load() {
        let client = client(Duration::from_secs(15));
        let attempts = Cell::new(0);
        let begun = Instant::now();
        let call = async || {
            client
                .call(Repeat::Always, (), |_, _| {
                    attempts.set(attempts.get() + 1);
                    async { Err::<Response<()>, _>(no_leader()) }
                })
                .await
        };
        let results = futures::future::join_all((0..1_000).map(|_| call())).await;
        assert!(results.iter().all(Result::is_err));
        // A burst of 100, and 10 a second; without this budget they would be some 15 each.
        let earned = 100 + begun.elapsed().as_secs() * 10;
        let retries = attempts.get() - 1_000;
        assert!(
            (100..=earned + 10).contains(&retries),
            "{retries} of {earned}"
        );
        // Successes earn more: then retries are few beside them.
        let works = || client.call(Repeat::Always, (), |_, _| async { Ok(Response::new(())) });
        for _ in 0..1_000 {
            works().await.unwrap();
        }
        let retry = client.shared.budget.take(Instant::now());
        assert!(retry);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_that_takes_longer_than_the_time_left_hides_no_error() {
        let client = client(Duration::from_secs(1));
        let mut attempts = Attempts::new(&client, Repeat::Always, Duration::ZERO);
        let (pick, _) = attempts.begin().unwrap();
        let error = Error::from_status(&no_leader(), &pick.endpoint);
        attempts.failed(&pick, error).unwrap();
        tokio::time::advance(Duration::from_secs(2)).await;
        assert_eq!(attempts.begin().err().unwrap().reason(), "NO_LEADER");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_is_long_on_its_way_gets_more_time_when_it_is_sent_again() {
        let client = client(Duration::from_secs(15));
        let calls = Cell::new(0);
        let answer = client.call(Repeat::Always, (), |_, _| {
            calls.set(calls.get() + 1);
            async {
                // So long a slow line takes for a large batch.
                tokio::time::sleep(Duration::from_secs(7)).await;
                Ok(Response::new(()))
            }
        });
        answer.await.unwrap();
        assert_eq!(calls.get(), 2);
    }

    #[tokio::test]
    async fn repeats_what_did_nothing() {
        let (result, calls) =
            fails_first(Repeat::IfNothingDone, vec![no_leader(), no_leader()]).await;
        assert_eq!((result.unwrap(), calls), (2, 3));
    }

    #[tokio::test]
    async fn repeats_an_unknown_outcome_only_where_that_is_harmless() {
        let (result, calls) = fails_first(Repeat::Always, vec![broken()]).await;
        assert_eq!((result.unwrap(), calls), (1, 2));
        let (result, calls) = fails_first(Repeat::IfNothingDone, vec![broken()]).await;
        assert_eq!(
            (result.unwrap_err().reason(), calls),
            (CONNECTION_BROKEN, 1)
        );
    }

    #[tokio::test]
    async fn a_request_id_that_is_one_too_many_is_tried_again_only_where_it_may_be_known() {
        use tonic_types::{ErrorDetails, StatusExt};
        let full = || {
            let mut details = ErrorDetails::with_error_info("OVERLOADED", "ticketrail", []);
            details.set_retry_info(Some(Duration::from_millis(1)));
            details.add_bad_request_violation("request_id", "too many");
            Status::with_error_details(Code::ResourceExhausted, "full", details)
        };
        let (result, calls) = fails_first(Repeat::WithRequestId, vec![full()]).await;
        let error = result.unwrap_err();
        assert!(is_full_of_request_ids(&error) && !error.is_outcome_unknown());
        assert_eq!(calls, 1);
        let (result, calls) = fails_first(Repeat::WithRequestId, vec![broken(), full()]).await;
        assert_eq!((result.unwrap(), calls), (2, 3));
        let (result, calls) = fails_first(Repeat::Always, vec![full()]).await;
        assert_eq!((result.unwrap(), calls), (1, 2));
    }

    #[tokio::test]
    async fn remembers_that_an_earlier_attempt_may_have_been_done() {
        use tonic_types::{ErrorDetails, StatusExt};
        let unknown = Status::with_error_details(
            Code::Unavailable,
            "?",
            ErrorDetails::with_error_info(OUTCOME_UNKNOWN, "ticketrail", []),
        );
        let refused = Status::with_error_details(
            Code::NotFound,
            "gone",
            ErrorDetails::with_error_info("QUEUE_NOT_FOUND", "ticketrail", []),
        );
        let (result, calls) = fails_first(Repeat::Always, vec![unknown, refused]).await;
        let error = result.unwrap_err();
        assert_eq!((error.reason(), calls), ("QUEUE_NOT_FOUND", 2));
        assert!(error.is_outcome_unknown());
    }

    #[tokio::test]
    async fn names_all_endpoints_when_none_answers() {
        let client = client(Duration::from_millis(300));
        let error = client.cluster().await.unwrap_err();
        assert_eq!(error.reason(), CONNECT_FAILED);
        assert!(!error.is_outcome_unknown());
        let text = error.to_string();
        assert!(
            text.contains("127.0.0.1:1,") && text.contains("127.0.0.1:2 answered"),
            "{text}"
        );
    }
}

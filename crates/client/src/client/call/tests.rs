use super::*;
use crate::client::ClientOptions;
use crate::error::{CONNECT_FAILED, CONNECTION_BROKEN, OUTCOME_UNKNOWN};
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
        .attempt(repeat, Duration::ZERO, (), |_, _| {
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
async fn no_attempt_on_a_full_queue_begins_too_late_for_its_answer() {
    for timeout_ms in (1_000..2_000).step_by(50) {
        let client = client(Duration::from_millis(timeout_ms));
        let call = client.attempt(Repeat::IfNothingDone, Duration::ZERO, (), |_, _| async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            let soon = Some(Duration::from_millis(10));
            Err::<Response<()>, _>(refused(Code::ResourceExhausted, "QUEUE_FULL", soon))
        });
        let begun = Instant::now();
        assert_eq!(call.await.unwrap_err().reason(), "QUEUE_FULL");
        assert!(begun.elapsed() < Duration::from_millis(timeout_ms));
    }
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
    // Jitter adds at most 50 and 100 ms.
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
            .attempt(Repeat::Always, Duration::ZERO, (), |_, _| {
                attempts.set(attempts.get() + 1);
                async { Err::<Response<()>, _>(no_leader()) }
            })
            .await
    };
    let results = futures::future::join_all((0..1_000).map(|_| call())).await;
    assert!(results.iter().all(Result::is_err));
    // The budget is a burst of 100 retries, plus 10 a second; without it each call would make about 15.
    let earned = 100 + begun.elapsed().as_secs() * 10;
    let retries = attempts.get() - 1_000;
    assert!(
        (100..=earned + 10).contains(&retries),
        "{retries} of {earned}"
    );
    // Successful calls refill the budget, so retries stay a small share of all calls.
    let works = || {
        client.attempt(Repeat::Always, Duration::ZERO, (), |_, _| async {
            Ok(Response::new(()))
        })
    };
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
    let (pick, _) = attempts.begin(false).unwrap();
    let error = Error::from_status(&no_leader(), &pick.endpoint);
    attempts.failed(&pick, error).unwrap();
    tokio::time::advance(Duration::from_secs(2)).await;
    assert_eq!(attempts.begin(false).err().unwrap().reason(), "NO_LEADER");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_long_on_its_way_gets_more_time_when_it_is_sent_again() {
    let client = client(Duration::from_secs(15));
    let calls = Cell::new(0);
    let answer = client.attempt(Repeat::Always, Duration::ZERO, (), |_, _| {
        calls.set(calls.get() + 1);
        async {
            // A large batch takes this long on a slow link.
            tokio::time::sleep(Duration::from_secs(7)).await;
            Ok(Response::new(()))
        }
    });
    answer.await.unwrap();
    assert_eq!(calls.get(), 2);
}

fn nobody_listens() -> Status {
    let refused = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
    Status::from_error(Box::new(tonic::ConnectError(Box::new(refused))))
}

/// Makes 200 concurrent calls to unreachable nodes, and returns how many seconds each took to give up.
async fn seconds_where_nobody_listens(options: ClientOptions) -> Vec<u64> {
    let client = options.connect_lazy("127.0.0.1:1,2").unwrap();
    let begun = Instant::now();
    let call = async || {
        let send = |_, _| async { Err::<Response<()>, _>(nobody_listens()) };
        let error = client
            .attempt(Repeat::Always, Duration::ZERO, (), send)
            .await
            .unwrap_err();
        assert_eq!(error.reason(), CONNECT_FAILED);
        begun.elapsed().as_secs()
    };
    futures::future::join_all((0..200).map(|_| call())).await
}

#[tokio::test(start_paused = true)]
async fn a_timeout_that_is_given_holds_where_nobody_listens() {
    let (new, seconds) = (ClientOptions::new, Duration::from_secs);
    // The ranges allow for backoff: a pause lasts up to 2 s, and the client gives up rather than pause past its deadline.
    for (options, expected) in [
        (new(), 4..=6),
        (new().timeout(seconds(60)), 58..=60),
        (
            new().timeout(seconds(60)).unreachable_max(seconds(9)),
            9..=11,
        ),
        (
            new().unreachable_max(seconds(9)).timeout(seconds(60)),
            9..=11,
        ),
    ] {
        let took = seconds_where_nobody_listens(options).await;
        assert!(took.iter().all(|one| expected.contains(one)), "{took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_longest_duration_means_for_ever() {
    let client = client(Duration::MAX);
    for repeat in [Repeat::Always, Repeat::IfNothingDone] {
        let begun = Instant::now();
        let answer = client.attempt(repeat, Duration::MAX, (), |_, _| async move {
            match begun.elapsed() < Duration::from_secs(3_600) {
                true => Err(nobody_listens()),
                false => Ok(Response::new(())),
            }
        });
        answer.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_id_is_not_sent_again_when_the_cluster_may_have_forgotten_it() {
    let client = client(Duration::MAX);
    for repeat in [Repeat::WithRequestId, Repeat::WithOwnRequestId] {
        let (begun, lost) = (Instant::now(), Cell::new(None));
        // Simulate ten minutes of refused connections, then one attempt whose response is lost, then refused connections again.
        let answer = client.attempt(repeat, Duration::ZERO, (), |_, _| {
            let is_lost = lost.get().is_none() && begun.elapsed().as_secs() >= 600;
            if is_lost {
                lost.set(Some(Instant::now()));
            }
            let status = if is_lost { broken() } else { nobody_listens() };
            async { Err::<Response<()>, _>(status) }
        });
        assert!(answer.await.unwrap_err().is_outcome_unknown());
        let tried_for = lost.get().unwrap().elapsed().as_secs();
        assert!((238..=240).contains(&tried_for), "{tried_for}");
    }
}

#[tokio::test(start_paused = true)]
async fn repeats_what_did_nothing() {
    let (result, calls) = fails_first(Repeat::IfNothingDone, vec![no_leader(), no_leader()]).await;
    assert_eq!((result.unwrap(), calls), (2, 3));
}

#[tokio::test(start_paused = true)]
async fn repeats_an_unknown_outcome_only_where_that_is_harmless() {
    let (result, calls) = fails_first(Repeat::Always, vec![broken()]).await;
    assert_eq!((result.unwrap(), calls), (1, 2));
    let (result, calls) = fails_first(Repeat::IfNothingDone, vec![broken()]).await;
    assert_eq!(
        (result.unwrap_err().reason(), calls),
        (CONNECTION_BROKEN, 1)
    );
}

#[tokio::test(start_paused = true)]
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

#[tokio::test(start_paused = true)]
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
    // The call ends when every node has refused, however long that takes.
    let client = ClientOptions::new()
        .timeout(Duration::from_secs(60))
        .unreachable_max(Duration::ZERO)
        .connect_lazy(["http://127.0.0.1:1,2"])
        .unwrap();
    let error = client.cluster().await.unwrap_err();
    assert_eq!(error.reason(), CONNECT_FAILED);
    assert!(!error.is_outcome_unknown());
    let text = error.to_string();
    assert!(
        text.contains("127.0.0.1:1,") && text.contains("127.0.0.1:2 answered"),
        "{text}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_missing_leader_is_reported_although_the_last_node_gave_no_answer() {
    let (result, _) = fails_first(Repeat::IfNothingDone, vec![no_leader(), broken()]).await;
    let error = result.unwrap_err();
    assert!(error.is(Reason::NoLeader) && error.is_outcome_unknown());
}

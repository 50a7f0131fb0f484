//! When to retry: backoff with jitter, and a retry budget that keeps retries from overloading the cluster.

use std::sync::Mutex;
use std::time::Duration;

use rand::RngExt;
use tokio::time::Instant;

use crate::error::Error;

/// The longest that the first wait of a [`Backoff`] can be.
const BACKOFF_FIRST: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// How many retries a client may make in a burst.
const BUDGET_MAX: f64 = 100.0;
/// How many retries each success earns.
const BUDGET_PER_SUCCESS: f64 = 0.1;
/// How many retries are added to the budget per second, so that it refills even if the client makes few calls.
const BUDGET_PER_SECOND: f64 = 10.0;
/// The minimum time between two warnings that the budget is spent.
const WARN_EVERY: Duration = Duration::from_secs(10);

/// Each wait is random up to a bound that doubles from 50 ms to 2 s ("full jitter"), so that many
/// clients that lost the same node do not all reconnect at the same moment.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    failures: u32,
}

impl Backoff {
    /// How long to wait before the next attempt. The jitter is added to the server's `retry_after`, since all clients get the same value.
    pub(crate) fn next(&mut self, retry_after: Option<Duration>) -> Duration {
        self.failures = self.failures.saturating_add(1);
        Self::pause(Self::bound(self.failures), retry_after)
    }

    /// As `next`, for reopening a stream. A stream never gives up, so an exhausted retry budget selects the maximum backoff instead.
    pub(crate) fn next_within(
        &mut self,
        budget: &RetryBudget,
        retry_after: Option<Duration>,
    ) -> Duration {
        let pause = self.next(retry_after);
        match budget.take(Instant::now()) {
            true => pause,
            false => Self::pause(BACKOFF_MAX, retry_after),
        }
    }

    pub(crate) fn reset(&mut self) {
        self.failures = 0;
    }

    fn pause(bound: Duration, retry_after: Option<Duration>) -> Duration {
        let jitter = bound.mul_f64(rand::rng().random_range(0.0..=1.0));
        retry_after.unwrap_or_default() + jitter
    }

    fn bound(failures: u32) -> Duration {
        let doublings = failures.saturating_sub(1).min(16);
        (BACKOFF_FIRST * (1 << doublings)).min(BACKOFF_MAX)
    }
}

/// Counts consecutive attempts that a node turned away without effect, and that another node might accept. Each node is
/// tried once, immediately and without using the retry budget, before the client backs off.
#[derive(Debug, Default)]
pub(crate) struct Failover {
    in_a_row: usize,
}

impl Failover {
    /// Whether to ask the next node at once. `nodes` is the number of nodes.
    pub(crate) fn ask_next(&mut self, error: &Error, nodes: usize) -> bool {
        if error.is_turned_away() {
            self.in_a_row += 1;
        } else {
            self.in_a_row = 0;
        }
        (1..nodes).contains(&self.in_a_row)
    }

    pub(crate) fn reset(&mut self) {
        self.in_a_row = 0;
    }
}

/// A token bucket that limits retries. Each retry takes a token; successful calls and elapsed time refill the bucket.
#[derive(Debug)]
pub(crate) struct RetryBudget(Mutex<Bucket>);

#[derive(Debug)]
struct Bucket {
    tokens: f64,
    filled: Instant,
    warned: Option<Instant>,
}

impl RetryBudget {
    pub(crate) fn new(now: Instant) -> Self {
        Self(Mutex::new(Bucket {
            tokens: BUDGET_MAX,
            filled: now,
            warned: None,
        }))
    }

    /// Takes one retry from the budget. `false` means that the budget is exhausted, and the caller should report the failure.
    pub(crate) fn take(&self, now: Instant) -> bool {
        let mut bucket = self.lock();
        let seconds = now.saturating_duration_since(bucket.filled).as_secs_f64();
        bucket.filled = now;
        bucket.tokens = (bucket.tokens + seconds * BUDGET_PER_SECOND).min(BUDGET_MAX);
        let enough = bucket.tokens >= 1.0;
        if enough {
            bucket.tokens -= 1.0;
        }
        enough
    }

    /// Whether to warn now that the retry budget is exhausted. The warning is rate-limited, because many calls fail at once in that state.
    pub(crate) fn should_warn(&self, now: Instant) -> bool {
        let mut bucket = self.lock();
        let is_due = bucket.warned.is_none_or(|last| now >= last + WARN_EVERY);
        if is_due {
            bucket.warned = Some(now);
        }
        is_due
    }

    pub(crate) fn succeeded(&self) {
        let mut bucket = self.lock();
        bucket.tokens = (bucket.tokens + BUDGET_PER_SUCCESS).min(BUDGET_MAX);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Bucket> {
        let locked = self.0.lock();
        locked.expect("nothing panics while it holds this lock")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn the_bound_of_waits_doubles_and_all_below_it_is_drawn() {
        assert_eq!(Backoff::bound(1), Duration::from_millis(50));
        assert_eq!(Backoff::bound(3), Duration::from_millis(200));
        assert_eq!(Backoff::bound(1000), BACKOFF_MAX);
        for failures in [0, 2, 20] {
            let bound = Backoff::bound(failures + 1);
            let waits: Vec<_> = (0..200).map(|_| Backoff { failures }.next(None)).collect();
            assert!(waits.iter().all(|wait| *wait <= bound));
            // The waits are random, but the chance that either assertion fails is below 10^-24.
            assert!(waits.iter().any(|wait| *wait < bound / 4));
            assert!(waits.iter().any(|wait| *wait > bound / 4 * 3));
        }
        let mut backoff = Backoff { failures: 20 };
        backoff.reset();
        assert!(backoff.next(None) <= BACKOFF_FIRST);
    }

    #[test]
    fn who_was_told_the_same_time_does_not_come_back_at_the_same_time() {
        let told = Duration::from_secs(3);
        let waits: Vec<_> = (0..20)
            .map(|_| Backoff { failures: 20 }.next(Some(told)))
            .collect();
        assert!(
            waits
                .iter()
                .all(|wait| *wait >= told && *wait <= told + BACKOFF_MAX)
        );
        assert!(waits.iter().any(|wait| *wait != waits[0]));
    }

    #[tokio::test(start_paused = true)]
    async fn streams_that_break_at_once_are_opened_at_the_slowest_pace() {
        let budget = RetryBudget::new(Instant::now());
        let opened = Cell::new(0_u32);
        let stream = async || {
            loop {
                // Use a fresh backoff each time, to simulate a stream that opens briefly and so resets its backoff.
                let pause = Backoff::default().next_within(&budget, None);
                tokio::time::sleep(pause).await;
                opened.set(opened.get() + 1);
            }
        };
        let streams = futures::future::join_all((0..100).map(|_| stream()));
        let _ = tokio::time::timeout(Duration::from_secs(60), streams).await;
        // Expect about 6,000 openings: 100 streams, once a second, for 60 s. Without the budget, waits of 25 ms would give 240,000.
        assert!((5_000..8_000).contains(&opened.get()), "{}", opened.get());
    }

    #[test]
    fn each_node_is_asked_once_before_there_is_a_pause() {
        let away = Error::new(tonic::Code::Unavailable, "SHUTTING_DOWN", "");
        let other = Error::new(tonic::Code::Unavailable, "NO_LEADER", "");
        let mut turned = Failover::default();
        let asked = [&away, &away, &away, &other, &away].map(|error| turned.ask_next(error, 3));
        assert_eq!(asked, [true, true, false, false, true]);
        assert!(!Failover::default().ask_next(&away, 1));
    }

    #[test]
    fn a_spent_budget_is_logged_once_in_a_while() {
        let start = Instant::now();
        let budget = RetryBudget::new(start);
        let warns = |second: &u64| budget.should_warn(start + Duration::from_secs(*second));
        assert_eq!((0..25).filter(warns).collect::<Vec<_>>(), [0, 10, 20]);
    }

    #[test]
    fn a_budget_ends_and_is_earned_again() {
        let start = Instant::now();
        let budget = RetryBudget::new(start);
        assert_eq!((0..1000).filter(|_| budget.take(start)).count(), 100);
        (0..11).for_each(|_| budget.succeeded());
        assert!(budget.take(start) && !budget.take(start + Duration::from_millis(1)));
        assert!(budget.take(start + Duration::from_millis(200)));
    }
}

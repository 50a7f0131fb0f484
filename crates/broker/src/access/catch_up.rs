//! Catches up with the log before a caller is refused, since a lagging node may not know of a new user or right yet.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ticketrail_proto::error::Problem;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::Access;
use crate::log::submit::not_proposed;
use crate::runtime::half_way;

/// How long a refusal waits for this node to catch up.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The minimum interval between requests to the leader, however many callers are refused.
const ROUND_MIN: Duration = Duration::from_millis(5);

/// Runs one catch-up round at a time. A round serves all callers that asked before it began.
#[derive(Default)]
pub(super) struct CatchUp {
    begun: AtomicU64,
    /// The last successful round, as (round number, start time).
    done: Mutex<Option<(u64, Instant)>>,
}

impl Access {
    /// Waits until the user directory reflects every change that was confirmed before this call.
    pub(crate) async fn catch_up(&self, deadline: Instant) -> Result<(), Problem> {
        let rounds = &self.catch_up;
        let too_early = rounds.begun.load(Ordering::SeqCst);
        let shared = async {
            // Hold this async lock for the whole round. Callers that queue on it meanwhile then share the next round.
            let mut done = rounds.done.lock().await;
            match *done {
                Some((round, _)) if round > too_early => return Ok(()),
                Some((_, began)) if began.elapsed() < ROUND_MIN => {
                    sleep_until(began + ROUND_MIN).await;
                }
                _ => {}
            }
            let round = rounds.begun.fetch_add(1, Ordering::SeqCst) + 1;
            let began = Instant::now();
            self.log.read_barrier(deadline).await?;
            *done = Some((round, began));
            self.directory.caught_up();
            Ok(())
        };
        let caught_up = timeout_at(deadline, shared).await;
        caught_up.unwrap_or_else(|_| Err(not_proposed()))
    }

    /// Catches up before a refusal. Clients treat a refusal as final, so a node that cannot catch up reports that it has no leader.
    pub(crate) async fn catch_up_briefly(&self) -> Result<(), Problem> {
        self.catch_up_within(Instant::now() + 2 * WAIT_MAX).await
    }

    /// Catches up in at most half of the time until a call's deadline, so that the call is still answered when the majority is gone.
    pub(crate) async fn catch_up_within(&self, deadline: Instant) -> Result<(), Problem> {
        if self.log.leadership.borrow().leader.is_none() {
            return Err(not_proposed());
        }
        self.catch_up(half_way(deadline).min(Instant::now() + WAIT_MAX))
            .await
    }
}

//! Waits on behalf of clients whose protocol has no error that makes them try again.

use std::time::Duration;

use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, sleep};

use crate::limits::RETRY_AFTER;

/// Makes a call, and repeats it while it had no effect for lack of a leader or of capacity. The call is told when the wait ends.
pub async fn patiently_for<T, F>(
    wait_max: Duration,
    mut call: impl FnMut(Instant) -> F,
) -> Result<T, Problem>
where
    F: Future<Output = Result<T, Problem>>,
{
    let deadline = Instant::now() + wait_max;
    loop {
        match call(deadline).await {
            Err(problem)
                if matches!(problem.reason(), Reason::NoLeader | Reason::Overloaded)
                    && Instant::now() + RETRY_AFTER < deadline => {}
            result => return result,
        }
        sleep(RETRY_AFTER).await;
    }
}

//! The leader's work on streams that are compacted, or that limit the size of each partition.
//!
//! `compaction` and `retention` choose the messages, `round` says which one replaces which, `scan` lists them, and `removals` proposes the commands. The state machine checks each
//! command again, and a message that was replaced stays replaced. So a step of an old leader does no harm.

mod compaction;
mod removals;
mod retention;
mod round;
mod scan;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use ticketrail_core::{DueCompaction, QueueId};
use tokio::task::consume_budget;
use tokio::time::{Instant, sleep};

use self::compaction::Compaction;
use self::retention::PartitionSizes;
use crate::bodies::Bodies;
use crate::log::Log;

/// How often the streams are looked at.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How many streams are compacted at once, so that a large one does not hold up all others. Each has a map of keys in memory.
const COMPACTIONS_TOGETHER: usize = 2;
/// How long one read or one command may take.
const STEP_TIME_MAX: Duration = Duration::from_secs(30);

/// Returns when the replica stops. `secret` keys the digests of keys, so that nobody can choose two that collide.
pub(crate) async fn work(log: Arc<Log>, bodies: Arc<Bodies>, secret: u128) {
    let mut leadership = log.leadership.clone();
    while leadership.wait_for(|it| it.is_leader).await.is_ok() {
        let deposed = async { drop(leadership.wait_for(|it| !it.is_leader).await) };
        tokio::select! {
            biased;
            () = deposed => {}
            () = limit_partitions(&log) => {}
            () = compact(&log, &bodies, secret) => {}
        }
    }
}

fn cleaned_streams(log: &Log) -> Vec<QueueId> {
    log.replica
        .with_state(|state| state.cleaned_streams().collect())
}

async fn limit_partitions(log: &Log) {
    let mut known = BTreeMap::new();
    loop {
        sleep(LOOK_EVERY).await;
        let mut before: BTreeMap<_, PartitionSizes> = std::mem::take(&mut known);
        for stream in cleaned_streams(log) {
            let mut sizes = before.remove(&stream).unwrap_or_default();
            // After a failure, the next look begins anew.
            if sizes.enforce(log, stream).await.is_ok() {
                known.insert(stream, sizes);
            }
            consume_budget().await;
        }
    }
}

async fn compact(log: &Log, bodies: &Bodies, secret: u128) {
    // The streams that are being compacted, and those that rest until a time.
    let mut busy: BTreeMap<QueueId, Option<Instant>> = BTreeMap::new();
    let (mut running, mut waiting) = (FuturesUnordered::new(), Vec::new());
    let mut look = std::pin::pin!(sleep(LOOK_EVERY));
    loop {
        tokio::select! {
            biased;
            Some((stream, rests_until)) = running.next() => drop(busy.insert(stream, Some(rests_until))),
            () = &mut look => {
                let now = Instant::now();
                busy.retain(|_, until| until.is_none_or(|until| until > now));
                waiting = due_streams(log, |stream| !busy.contains_key(stream)).await;
                look.as_mut().reset(Instant::now() + LOOK_EVERY);
            }
        }
        while running.len() < COMPACTIONS_TOGETHER
            && let Some((stream, due)) = waiting.pop()
        {
            busy.insert(stream, None);
            running.push(async move {
                let mut compaction = Compaction::new(log, bodies, stream, secret);
                if let Err(problem) = compaction.run(due).await {
                    tracing::debug!(%stream, error = problem.message(), "a compaction must start again");
                }
                // So a stream that is always due spends at most half of the time on reading its old messages again.
                (stream, Instant::now() + compaction.rereading_time())
            });
        }
    }
}

/// The compactions that are due. The last has waited longest.
async fn due_streams(
    log: &Log,
    is_free: impl Fn(&QueueId) -> bool,
) -> Vec<(QueueId, DueCompaction)> {
    let mut found = Vec::new();
    for stream in cleaned_streams(log) {
        let now = log.wall_now();
        let due = log.replica.with_state(|it| it.due_compaction(stream, now));
        found.extend(due.filter(|_| is_free(&stream)).map(|due| (stream, due)));
        consume_budget().await;
    }
    found.sort_by_key(|(_, due)| std::cmp::Reverse(due.since));
    found
}

//! The leader's work on the keys of record batches: it loads those that groups are about to lease, and unloads those that they are done with.
//!
//! The state machine checks each command again, so a step that an old leader or an old view has made does no harm.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::join_all;
use ticketrail_core::command::LoadKeys;
use ticketrail_core::{BodyRef, Command, Offset, QueueId};
use ticketrail_proto::batch::key_of;
use ticketrail_proto::error::Problem;
use tokio::task::consume_budget;
use tokio::time::{Instant, sleep_until};

use crate::bodies::{Bodies, NotRead};
use crate::input::hashes::key_hash;
use crate::input::message::read_message;
use crate::log::Log;

/// How often all streams are looked at: to unload keys, and to try again what has failed.
const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// How many streams are worked on at once, since each spends its time waiting for a commit.
const STREAMS_TOGETHER: usize = 32;
/// The size of the records that one step reads.
const STEP_BYTES_MAX: usize = 4 << 20;
const STEP_TIME_MAX: Duration = Duration::from_secs(5);

/// Returns when the replica stops.
pub(crate) async fn work(log: Arc<Log>, bodies: Arc<Bodies>) {
    let (mut leadership, mut sweep_at) = (log.leadership.clone(), Instant::now());
    let (news, mut unfinished) = (&log.hub.partitions, BTreeSet::new());
    loop {
        let leads = leadership.borrow_and_update().is_leader;
        let mut streams = news.take_wanting_keys();
        streams.append(&mut unfinished);
        let sweeps = Instant::now() >= sweep_at;
        if leads {
            if sweeps {
                log.replica
                    .with_state(|state| streams.extend(state.streams_with_batch_keys()));
            }
            let steps =
                futures::stream::iter(streams).map(|stream| step(&log, &bodies, stream, sweeps));
            unfinished.extend(
                steps
                    .buffer_unordered(STREAMS_TOGETHER)
                    .collect::<Vec<_>>()
                    .await
                    .into_iter()
                    .flatten(),
            );
        }
        if sweeps {
            sweep_at = Instant::now() + SWEEP_EVERY;
        }
        if unfinished.is_empty() {
            tokio::select! {
                biased;
                changed = leadership.changed() => if changed.is_err() { return },
                () = news.keys.notified(), if leads => {}
                () = sleep_until(sweep_at) => {}
            }
        }
    }
}

/// Returns the stream if it may have more keys to load.
async fn step(log: &Log, bodies: &Bodies, stream: QueueId, unloads: bool) -> Option<QueueId> {
    consume_budget().await;
    let deadline = Instant::now() + STEP_TIME_MAX;
    if unloads {
        unload(log, stream, deadline).await;
    }
    // An unreadable entry is logged where it is found. The next sweep tries again.
    let keys = read_keys(log, bodies, stream, deadline).await.ok()??;
    log.submit(&Command::LoadKeys(keys), deadline)
        .await
        .ok()
        .map(|_| stream)
}

async fn read_keys(
    log: &Log,
    bodies: &Bodies,
    stream: QueueId,
    until: Instant,
) -> Result<Option<LoadKeys>, Problem> {
    let runs = log.replica.with_state(|state| state.keys_to_load(stream));
    let Some(first) = runs.first().map(|run| run.first_offset) else {
        return Ok(None);
    };
    let (mut browser, mut keys) = (bodies.browser(until), Vec::new());
    for run in runs {
        keys.resize((run.first_offset.0 - first.0) as usize, None);
        for k in 0..run.count {
            let body = BodyRef {
                item: run.body.item + k,
                ..run.body
            };
            let stored = browser
                .message(stream, run.first_offset.plus(k.into()), body)
                .await;
            let Some(stored) = stored.map_err(NotRead::into_problem)? else {
                return Ok(None);
            };
            keys.push(key_of(&read_message(stored.message.clone())?).and_then(key_hash));
        }
        if browser.bytes() >= STEP_BYTES_MAX {
            break;
        }
        consume_budget().await;
    }
    Ok(Some(LoadKeys {
        stream,
        first,
        keys,
    }))
}

async fn unload(log: &Log, stream: QueueId, deadline: Instant) {
    let mut next = Some(Offset(0));
    while let Some(from) = next.filter(|_| Instant::now() < deadline) {
        let blocks;
        (blocks, next) = log
            .replica
            .with_state(|state| state.keys_to_unload(stream, from));
        let commands: Vec<_> = blocks.into_iter().map(Command::UnloadKeys).collect();
        join_all(commands.iter().map(|command| log.submit(command, deadline))).await;
        consume_budget().await;
    }
}

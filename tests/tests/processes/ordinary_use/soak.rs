//! One queue with all of it at once: somebody looks at it, one worker hangs, one dies of a poisoned message, one is slow, one
//! is fast, and some messages are large. Nothing is given up but what is poisoned.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ticketrail_client::{Client, Failure, Job, Worker};
use ticketrail_proto::v1::QueueStats;
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::{Cluster, QueueSpec, millis, secs, until};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::users::{
    Done, Habits, LARGE_BYTES, PATIENCE, POISON, SCREENFUL, StubWorker, Viewer, connect, publish,
};
use crate::number;

const QUEUE: &str = "work";
const DEAD: &str = "work.dead";
/// A message is published this often...
const PACE: Duration = millis(50);
/// ...and one of so many is large.
const LARGE_ONE_IN: usize = 25;
/// The ten deliveries of the poisoned message, and the waits between them, take fewer leases.
const LEASES_MAX: u32 = 30;

/// How long messages are published, and what their queue waits for.
struct Form {
    time: Duration,
    lease: Duration,
    /// Before each further delivery; absent: as by default, which is three minutes for ten of them.
    retry_after: Option<Duration>,
}

impl Form {
    fn of_environment() -> Self {
        match number("TICKETRAIL_SOAK_SECONDS", 0) {
            0 => Self {
                time: secs(10),
                lease: secs(1),
                retry_after: Some(millis(100)),
            },
            // What a queue has by default.
            seconds => Self {
                time: secs(seconds as u64),
                lease: secs(30),
                retry_after: None,
            },
        }
    }

    fn queue<'a>(&self, cluster: &'a Cluster) -> QueueSpec<'a> {
        let queue = cluster.queue(QUEUE).dead_letters_to(DEAD).lease(self.lease);
        match self.retry_after {
            Some(wait) => queue.retry_after(wait),
            None => queue,
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_given_up_but_what_is_poisoned() {
    let form = Form::of_environment();
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    cluster.queue(DEAD).create().await;
    form.queue(&cluster).create().await;
    let client = connect(&cluster).await;
    let done = Done::default();

    // Somebody looks, and holds what is shown to the end.
    let few = || vec!["small"; SCREENFUL];
    let mut published = publish(&client, QUEUE, few()).await;
    let viewer = Viewer::start(&cluster, QUEUE);
    let shown = |stats: &QueueStats| stats.in_flight == SCREENFUL as u64;
    cluster.stats_when(QUEUE, "a look", shown).await;

    // No other worker is there yet: this one dies with its hands full.
    let crashing = StubWorker::start(cluster.address(1), QUEUE, Habits::MORTAL, &done);
    let mut bodies = few();
    bodies[SCREENFUL / 2] = POISON;
    let ids = publish(&client, QUEUE, bodies).await;
    let poisoned = ids[SCREENFUL / 2];
    published.extend(ids);
    crashing.has_died().await;

    // More than one consumer gets in its turn: the one that hangs has some of them.
    let mut hung = client.consumer(QUEUE).start().await.unwrap();
    published.extend(publish(&client, QUEUE, few()).await);
    let stuck = timeout(PATIENCE, hung.next()).await;
    let _stuck = stuck.expect("a message").unwrap().unwrap();

    let habits = Habits::slow(form.lease / 10);
    let mut slow = StubWorker::start(cluster.address(2), QUEUE, habits, &done);
    let mut fast = start_fast(&client, &done).await;
    published.extend(publish_for(form.time, &client).await);

    // What the slow one holds would take it up to ten leases more; the fast one ends it.
    slow.still_works();
    drop(slow);
    viewer.interrupt().await;
    let others = published.len() as u64 - 1;
    let what = "all but the poisoned message to be acknowledged";
    let stats = until(what, LEASES_MAX * form.lease, async || {
        let stats = cluster.stats(QUEUE).await;
        let is_done = stats.acknowledged == others && stats.dead_lettered_out == 1;
        if is_done { Ok(stats) } else { Err(stats) }
    })
    .await;
    conserved(QUEUE, &stats);
    let dead = cluster.peek_all(DEAD).await;
    let dead: Vec<_> = dead.iter().map(|message| message.message_id).collect();
    assert_eq!(dead, [poisoned]);
    fast.drain().await.unwrap();
    let done = done.lock().unwrap().clone();
    published.retain(|id| *id != poisoned && !done.contains(id));
    assert!(published.is_empty(), "nobody worked on {published:?}");
    println!(
        "{others} messages acknowledged, {} redeliveries, 1 dead letter",
        stats.redelivered
    );
    agreed(&cluster).await;
}

/// Publishes for so long; the ids of the messages.
async fn publish_for(time: Duration, client: &Client) -> Vec<u64> {
    let end = Instant::now() + time;
    let mut pace = interval(PACE);
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut published = Vec::new();
    while Instant::now() < end {
        pace.tick().await;
        let is_large = published.len().is_multiple_of(LARGE_ONE_IN);
        let bytes = if is_large { LARGE_BYTES } else { 100 };
        published.extend(publish(client, QUEUE, [vec![b'x'; bytes]]).await);
    }
    published
}

/// A worker of the client library, which fails at what is poisoned.
async fn start_fast(client: &Client, done: &Done) -> Worker {
    let done = Arc::clone(done);
    let work = move |job: Job| {
        let done = Arc::clone(&done);
        async move {
            if job.body() == POISON {
                return Err(Failure::new("nobody can do that"));
            }
            done.lock().unwrap().insert(job.message_id());
            Ok(())
        }
    };
    let worker = client.consumer(QUEUE).concurrency(4).prefetch(100);
    worker.handle(work).await.unwrap()
}

//! The worker of the Rust client. The usual ends are in `handlers.rs`.

use std::future::pending;
use std::panic::{panic_any, resume_unwind};
use std::time::Duration;

use futures::FutureExt as _;
use ticketrail_client::{CancellationToken, ConsumerBuilder, Failure, Job, Worker};
use ticketrail_tests::cluster::{Cluster, millis, secs, until};

use super::End::{self, Acknowledged, Failed, FailedForLonger, Postponed, Rejected, Untouched};
use super::{BACKOFF, Cases, one_node};

const ENDS: [(&str, End); 11] = [
    ("panics", Failed),
    ("panics with no text", Failed),
    ("passes on the panic of its task", Failed),
    ("finds its task cancelled", Failed),
    ("drops its job and fails", Failed),
    ("fails for longer", FailedForLonger),
    ("fails for ever", FailedForLonger),
    ("says not now", Postponed),
    ("says never", Postponed),
    ("rejects", Rejected),
    ("returns", Acknowledged),
];
const HANGS: [(&str, End); 2] = [
    ("hangs", Failed),
    ("hangs, and panics when dropped", Failed),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_handler_that_returns_ok_acknowledges() {
    let cluster = one_node().await;
    one_after_the_other(&cluster).await;
    while_the_worker_stops(&cluster, "drained", false).await;
    while_the_worker_stops(&cluster, "dropped", true).await;
    when_their_time_is_over(&cluster).await;
    when_the_time_of_the_drain_is_over(&cluster).await;
    a_delivery_that_is_dropped_is_not_done(&cluster).await;
}

struct PanicsWhenDropped;

impl Drop for PanicsWhenDropped {
    fn drop(&mut self) {
        panic!("as the test wants it");
    }
}

async fn handle(job: Job) -> Result<(), Failure> {
    match String::from_utf8(job.body().to_vec())?.as_str() {
        "returns" => Ok(()),
        "panics" => panic!("as the test wants it"),
        "panics with no text" => panic_any(7),
        "passes on the panic of its task" => {
            let task = tokio::spawn(async { drop(PanicsWhenDropped) });
            resume_unwind(task.await.unwrap_err().into_panic())
        }
        "finds its task cancelled" => {
            let task = tokio::spawn(pending::<()>());
            task.abort();
            Ok(task.await?)
        }
        "drops its job and fails" => {
            drop(job);
            tokio::task::yield_now().await;
            Err("broken".into())
        }
        "fails for longer" => Err(Failure::retry_after("broken", 3 * BACKOFF)),
        "fails for ever" => Err(Failure::retry_after("broken", Duration::MAX)),
        "says not now" => Err(Failure::not_now("too early", BACKOFF)),
        "says never" => Err(Failure::not_now("too early", Duration::MAX)),
        "rejects" => Err(Failure::reject("hopeless")),
        "hangs" => pending().await,
        "hangs, and panics when dropped" => {
            let _held = PanicsWhenDropped;
            pending().await
        }
        other => Err(Failure::reject(format!("no handler {other}"))),
    }
}

impl Cases<'_> {
    fn consumer(&self) -> ConsumerBuilder {
        self.client.consumer(self.queue)
    }
}

async fn has_begun(worker: &Worker, count: usize) {
    until("the handlers to begin", secs(30), async || {
        let summary = worker.summary();
        (summary.begun == count as u64).then_some(()).ok_or(summary)
    })
    .await;
}

/// With one handler at a time, an end that kept its place would stop the worker.
async fn one_after_the_other(cluster: &Cluster) {
    let cases = Cases::new(cluster, "plain", &ENDS).await;
    let mut worker = cases
        .consumer()
        .concurrency(1)
        .handle(handle)
        .await
        .unwrap();
    cases.all_settled().await;
    let told = worker.drain().await.unwrap();
    cases.check().await;
    assert_eq!(
        (told.acknowledged, told.rejected, told.postponed),
        (1, 1, 2)
    );
    assert_eq!((told.nacked, told.panicked), (7, 3));
}

async fn while_the_worker_stops(cluster: &Cluster, queue: &'static str, is_dropped: bool) {
    let table = [&ENDS[..], &[("returns", Untouched)]].concat();
    let cases = Cases::new(cluster, queue, &table).await;
    let may_end = CancellationToken::new();
    let signal = may_end.clone();
    let work = move |job| signal.clone().cancelled_owned().then(|()| handle(job));
    let consumer = cases.consumer().concurrency(ENDS.len() as u32).prefetch(20);
    let mut worker = consumer.handle(work).await.unwrap();
    has_begun(&worker, ENDS.len()).await;
    cluster
        .stats_when(queue, "all to be held", |stats| stats.ready == 0)
        .await;
    if is_dropped {
        drop(worker);
    } else {
        assert!(worker.drain().now_or_never().is_none(), "handlers run");
    }
    cluster
        .stats_when(queue, "the last one to be back", |stats| stats.ready > 0)
        .await;
    may_end.cancel();
    cluster
        .stats_when(queue, "the handlers to end", |stats| stats.in_flight == 0)
        .await;
    cases.check().await;
}

async fn when_their_time_is_over(cluster: &Cluster) {
    let table = [&HANGS[..], &[("returns", Acknowledged)]].concat();
    let cases = Cases::new(cluster, "late", &table).await;
    let consumer = cases.consumer().concurrency(1).job_timeout(millis(50));
    let mut worker = consumer.handle(handle).await.unwrap();
    cases.all_settled().await;
    assert_eq!(worker.drain().await.unwrap().nacked, 2);
    cases.check().await;
}

async fn when_the_time_of_the_drain_is_over(cluster: &Cluster) {
    let cases = Cases::new(cluster, "stuck", &HANGS.map(|(body, _)| (body, Untouched))).await;
    let consumer = cases.consumer().concurrency(2).drain_timeout(millis(50));
    let mut worker = consumer.handle(handle).await.unwrap();
    has_begun(&worker, 2).await;
    assert_eq!(worker.drain().await.unwrap().interrupted, 2);
    cases.check().await;
}

/// Without a worker: as after a `?` in the loop of a program. `close` gives it back.
async fn a_delivery_that_is_dropped_is_not_done(cluster: &Cluster) {
    let table = [
        ("before", Acknowledged),
        ("dropped", Untouched),
        ("behind", Acknowledged),
    ];
    let cases = Cases::new(cluster, "unsettled", &table).await;
    let mut consumer = cases.consumer().start().await.unwrap();
    for _ in table {
        let leased = consumer.next().await.unwrap().unwrap();
        if leased.body() != "dropped" {
            drop(leased.ack());
        }
    }
    consumer.close().await.unwrap();
    cluster
        .stats_when(cases.queue, "its lease to end", |stats| {
            stats.in_flight == 0
        })
        .await;
    cases.check().await;
}

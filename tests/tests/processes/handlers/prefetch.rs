//! A worker without a prefetch of its own: quick work gets messages ahead, and none waits behind slow work.

use std::sync::{Arc, Mutex};

use ticketrail_client::{CancellationToken, Client, Job, Worker};
use ticketrail_tests::cluster::{Cluster, until};

use super::{PATIENCE, client, drained, number, publish};

/// So many quick messages come before the slow one.
const QUICK: usize = 90;
const MESSAGES: usize = 100;
/// With so many deliveries, at least two have come behind the slow one.
const AHEAD: u64 = QUICK as u64 + 3;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_prefetch_follows_the_work() {
    let cluster = Cluster::builder().nodes(1).start().await;
    let client = client(&cluster).await;
    tokio::join!(
        slow_work_holds_only_what_it_works_on(&cluster, &client),
        what_waits_behind_slow_work_goes_to_an_idle_worker(&cluster, &client),
        a_single_handler_keeps_the_order(&cluster, &client),
    );
}

/// A worker with one handler, for which one message takes as long as the test wants.
struct Stuck {
    worker: Worker,
    may_end: CancellationToken,
    /// The number and the delivery count of each message that it began.
    begun: Arc<Mutex<Vec<(usize, u32)>>>,
}

impl Stuck {
    async fn at(slow: usize, cluster: &Cluster, client: &Client, queue: &str) -> Self {
        cluster.queue(queue).create().await;
        publish(client, queue, MESSAGES).await;
        let (may_end, begun) = (CancellationToken::new(), Arc::new(Mutex::new(Vec::new())));
        let (signal, noted) = (may_end.clone(), begun.clone());
        let work = move |job: Job| {
            let (signal, number) = (signal.clone(), number(&job));
            noted.lock().unwrap().push((number, job.delivery_count()));
            async move {
                if number == slow {
                    signal.cancelled().await;
                }
                Ok(())
            }
        };
        let worker = client.consumer(queue).handle(work).await.unwrap();
        until("the slow message", PATIENCE, async || {
            let begun = worker.summary().begun;
            (begun > slow as u64).then_some(()).ok_or(begun)
        })
        .await;
        Self {
            worker,
            may_end,
            begun,
        }
    }
}

async fn slow_work_holds_only_what_it_works_on(cluster: &Cluster, client: &Client) {
    let mut stuck = Stuck::at(0, cluster, client, "slow").await;
    assert_eq!(cluster.stats("slow").await.granted, 1);
    stuck.may_end.cancel();
    drained(&mut stuck.worker).await;
}

async fn what_waits_behind_slow_work_goes_to_an_idle_worker(cluster: &Cluster, client: &Client) {
    let mut stuck = Stuck::at(QUICK, cluster, client, "mixed").await;
    let what = "the quick work to have got messages ahead";
    let all_granted = cluster.stats_when("mixed", what, |stats| stats.granted >= AHEAD);
    all_granted.await;
    let idle = client.consumer("mixed").handle(|job| async move {
        assert_eq!(job.delivery_count(), 1, "a release is not counted");
        Ok(())
    });
    let mut idle = idle.await.unwrap();
    let what = "all but the slow message to be done";
    let others = MESSAGES as u64 - 1;
    let done = cluster.stats_when("mixed", what, |stats| stats.acknowledged == others);
    done.await;
    let summary = drained(&mut idle).await;
    assert_eq!((summary.acknowledged, summary.nacked), (9, 0));
    stuck.may_end.cancel();
    assert_eq!(drained(&mut stuck.worker).await.acknowledged, 91);
}

async fn a_single_handler_keeps_the_order(cluster: &Cluster, client: &Client) {
    let mut stuck = Stuck::at(QUICK, cluster, client, "ordered").await;
    let released = cluster.stats_when("ordered", "what waited to be back", |stats| {
        stats.granted >= AHEAD && (stats.acknowledged, stats.in_flight) == (QUICK as u64, 1)
    });
    assert_eq!(released.await.ready, 9);
    stuck.may_end.cancel();
    let all = MESSAGES as u64;
    let done = cluster.stats_when("ordered", "the rest", |stats| stats.acknowledged == all);
    done.await;
    drained(&mut stuck.worker).await;
    let in_order: Vec<_> = (0..MESSAGES).map(|number| (number, 1)).collect();
    assert_eq!(*stuck.begun.lock().unwrap(), in_order);
}

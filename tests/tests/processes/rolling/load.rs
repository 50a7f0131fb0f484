//! Load from users of the client library, and what must hold for it.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use ticketrail_client::{ClientOptions, QueueStats};
use ticketrail_tests::cluster::{Cluster, NodeId, secs, until};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::gaps::Gaps;
use super::users::{Deployment, PACE, Seen, consume, look, produce, publish_batches, receive};

/// Of the streams.
pub(crate) const QUEUE: &str = "orders";
/// Of the unary calls.
pub(crate) const QUIET_QUEUE: &str = "letters";

const PRODUCERS: u64 = 4;
const CONSUMERS: usize = 4;

/// The users of a test.
pub(crate) struct Load {
    seen: Arc<Seen>,
    rate: usize,
    pub(crate) gaps: Arc<Gaps>,
    publishing: JoinSet<()>,
    consuming: JoinSet<()>,
    started: Instant,
}

impl Load {
    /// Starts all users; `rate` is messages per second of all producers together.
    pub(crate) async fn start(cluster: &Cluster, rate: usize) -> Self {
        let all: Vec<String> = cluster.ids().iter().map(|id| url(cluster, *id)).collect();
        Self::start_with(&ClientOptions::new(), &all, rate).await
    }

    /// The same with these options, for nodes that are reached at these endpoints.
    pub(crate) async fn start_with(options: &ClientOptions, all: &[String], rate: usize) -> Self {
        let mut load = Self::without_users(rate);
        load.deploy(options, all).await;
        load
    }

    /// Starts producers and consumers only, which know of these nodes.
    pub(crate) async fn streams(cluster: &Cluster, rate: usize, nodes: &[NodeId]) -> Self {
        let all: Vec<String> = nodes.iter().map(|id| url(cluster, *id)).collect();
        Self::streams_to(&all, rate).await
    }

    /// The same for nodes that are reached at these endpoints.
    pub(crate) async fn streams_to(all: &[String], rate: usize) -> Self {
        let mut load = Self::without_users(rate);
        let deployment = Deployment::next(&load.seen);
        load.start_streams(&deployment, &ClientOptions::new(), all)
            .await;
        load
    }

    /// Starts all users anew with other options, as a deployment does. Those from before end in order.
    pub(crate) async fn deploy(&mut self, options: &ClientOptions, all: &[String]) {
        let mut before = [&mut self.publishing, &mut self.consuming].map(std::mem::take);
        let deployment = Deployment::next(&self.seen);
        self.start_streams(&deployment, options, all).await;
        let client = options.clone().connect(all).await.unwrap();
        self.publishing
            .spawn(publish_batches(client.clone(), deployment.clone()));
        self.publishing
            .spawn(look(client.clone(), deployment.clone()));
        self.consuming.spawn(receive(client, deployment));
        for tasks in &mut before {
            ended(tasks).await;
        }
    }

    fn without_users(rate: usize) -> Self {
        Self {
            seen: Arc::default(),
            rate,
            gaps: Arc::new(Gaps::new()),
            publishing: JoinSet::new(),
            consuming: JoinSet::new(),
            started: Instant::now(),
        }
    }

    async fn start_streams(
        &mut self,
        deployment: &Deployment,
        options: &ClientOptions,
        all: &[String],
    ) {
        for producer in 0..PRODUCERS {
            // The first knows of one node only: where else to go it is told when that stops.
            let endpoints = if producer == 0 { &all[..1] } else { all };
            let client = options.clone().connect(endpoints).await.unwrap();
            let (deployment, gaps) = (deployment.clone(), Arc::clone(&self.gaps));
            let per_tick = (self.rate as f64 * PACE.as_secs_f64() / PRODUCERS as f64).max(0.1);
            self.publishing
                .spawn(produce(client, producer, per_tick, deployment, gaps));
        }
        for _ in 0..CONSUMERS {
            let client = options.clone().connect(all).await.unwrap();
            self.consuming.spawn(consume(client, deployment.clone()));
        }
    }

    /// Waits until messages are confirmed, delivered and acknowledged that were not when this began.
    pub(crate) async fn flows(&self, cluster: &Cluster, when: &str) {
        self.flows_while(when, || cluster.running()).await;
    }

    /// The same; which nodes run is said when the time is over.
    pub(crate) async fn flows_while(&self, when: &str, running: impl Fn() -> Vec<NodeId>) {
        let confirmed = self.seen.confirmed.load(Relaxed);
        let acked = self.seen.acked.lock().unwrap().len();
        until(&format!("messages to flow {when}"), secs(20), async || {
            self.nothing_failed();
            let now = self.seen.confirmed.load(Relaxed);
            let acked_now = self.seen.acked.lock().unwrap().len();
            match now > confirmed + 100 && acked_now > acked + 100 {
                true => Ok(()),
                false => Err((now - confirmed, acked_now - acked, running())),
            }
        })
        .await;
    }

    /// # Panics
    /// When something failed.
    pub(crate) fn nothing_failed(&self) {
        let failed = self.seen.failed.lock().unwrap();
        assert!(failed.is_empty(), "{} failed: {failed:#?}", failed.len());
        let acked = self.seen.redelivered_acked.load(Relaxed);
        assert_eq!(acked, 0, "deliveries of acknowledged messages");
    }

    /// Ends the producers, waits until all is acknowledged, ends the consumers.
    pub(crate) async fn finish(self, cluster: &Cluster) -> String {
        self.finish_by(async || cluster.stats(QUEUE).await).await
    }

    /// The same, with another way to the counts of [`QUEUE`].
    pub(crate) async fn finish_by(mut self, stats: impl AsyncFn() -> QueueStats) -> String {
        let seen = &self.seen;
        seen.stop_publishing.store(true, Relaxed);
        ended(&mut self.publishing).await;
        let took = self.started.elapsed();
        let left = all_acknowledged(&stats).await;
        seen.stop_consuming.store(true, Relaxed);
        ended(&mut self.consuming).await;
        self.nothing_failed();
        let seen = &self.seen;
        let confirmed = seen.confirmed.load(Relaxed);
        let acked = seen.acked.lock().unwrap().len() as u64;
        assert_eq!(acked, confirmed, "each confirmed message was acknowledged");
        let stats = stats().await;
        assert_eq!(stats.published, confirmed, "each message was stored once");
        format!(
            "{confirmed} messages in {took:?} ({:.0}/s) and {} unary calls: 0 failed, 0 deliveries of \
             acknowledged messages, {} redeliveries of others, longest gap in confirms {:?}, {left} were left to \
             consume at the end",
            confirmed as f64 / took.as_secs_f64(),
            seen.calls.load(Relaxed),
            seen.redelivered.load(Relaxed),
            self.gaps.longest_since(self.started),
        )
    }
}

/// Waits as long as the backlog gets smaller; how large it was.
async fn all_acknowledged(stats: &impl AsyncFn() -> QueueStats) -> u64 {
    let backlog = async || {
        let stats = stats().await;
        stats.published - stats.acknowledged
    };
    let first = backlog().await;
    let mut left = first;
    while left > 0 {
        let what = format!("a backlog of {left} to get smaller");
        left = until(&what, secs(20), async || match backlog().await {
            now if now < left => Ok(now),
            now => Err(now),
        })
        .await;
    }
    first
}

fn url(cluster: &Cluster, id: u64) -> String {
    format!("http://{}", cluster.address(id))
}

async fn ended(tasks: &mut JoinSet<()>) {
    let all = async {
        while let Some(ended) = tasks.join_next().await {
            ended.unwrap();
        }
    };
    timeout(secs(60), all)
        .await
        .expect("all users come to an end");
}

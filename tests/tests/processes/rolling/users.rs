//! Users of the client library: producers, consumers, and callers of each unary call.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::stream::{FuturesOrdered, StreamExt};
use ticketrail_client::{Client, Message, Publication, SettleOutcome, Wanted};
use ticketrail_tests::cluster::millis;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::gaps::Gaps;
use super::load::{QUEUE, QUIET_QUEUE};

const BODY_BYTES: usize = 256;
/// Producers publish what is due this often.
pub(super) const PACE: Duration = millis(10);
/// One caller makes a call at most this often.
const CALL_PACE: Duration = millis(5);
/// Work that a consumer has under way.
const PREFETCH: u32 = 200;

/// What users saw.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) confirmed: AtomicU64,
    pub(super) calls: AtomicU64,
    /// Deliveries with a count above 1.
    pub(super) redelivered: AtomicU64,
    /// Deliveries of what was acknowledged before: never allowed.
    pub(super) redelivered_acked: AtomicU64,
    /// The number of the newest deployment.
    deployments: AtomicU64,
    pub(super) stop_publishing: AtomicBool,
    pub(super) stop_consuming: AtomicBool,
    pub(super) failed: Mutex<Vec<String>>,
    pub(super) acked: Mutex<BTreeSet<u64>>,
}

impl Seen {
    fn failed(&self, what: &str, why: &dyn fmt::Display) {
        let mut failed = self.failed.lock().unwrap();
        failed.push(format!("{what}: {why}"));
    }
}

/// Users that were started together. They end when the next ones are started.
#[derive(Clone)]
pub(super) struct Deployment {
    seen: Arc<Seen>,
    number: u64,
}

impl Deployment {
    pub(super) fn next(seen: &Arc<Seen>) -> Self {
        Self {
            seen: Arc::clone(seen),
            number: seen.deployments.fetch_add(1, Relaxed) + 1,
        }
    }

    fn is_replaced(&self) -> bool {
        self.seen.deployments.load(Relaxed) != self.number
    }

    fn publishes(&self) -> bool {
        !self.is_replaced() && !self.seen.stop_publishing.load(Relaxed)
    }
}

pub(super) async fn produce(
    client: Client,
    number: u64,
    per_tick: f64,
    own: Deployment,
    gaps: Arc<Gaps>,
) {
    let seen = &own.seen;
    let producer = client.producer().start().await.unwrap();
    let mut pace = interval(PACE);
    pace.set_missed_tick_behavior(MissedTickBehavior::Burst);
    let (mut due, mut next) = (0.0, 0_u64);
    let mut confirms = FuturesOrdered::new();
    loop {
        tokio::select! {
            Some(confirm) = confirms.next(), if !confirms.is_empty() => match confirm {
                Ok(_) => {
                    gaps.confirmed();
                    seen.confirmed.fetch_add(1, Relaxed);
                }
                Err(error) => return seen.failed("publish on a stream", &error),
            },
            _ = pace.tick(), if own.publishes() => {
                due += per_tick;
                while due >= 1.0 {
                    due -= 1.0;
                    let mut body = vec![0; BODY_BYTES];
                    body[..8].copy_from_slice(&((own.number << 48) | (number << 40) | next).to_be_bytes());
                    next += 1;
                    match producer.publish(QUEUE, Message::new(body)).await {
                        Ok(confirm) => confirms.push_back(confirm),
                        Err(error) => return seen.failed("publish", &error),
                    }
                }
            }
            else => break,
        }
    }
    if let Err(error) = producer.close().await {
        seen.failed("close of a producer", &error);
    }
}

pub(super) async fn consume(client: Client, own: Deployment) {
    let seen = &own.seen;
    let started = client.consumer(QUEUE).prefetch(PREFETCH).start().await;
    let mut consumer = started.unwrap();
    let mut settling = FuturesOrdered::new();
    loop {
        let goes_on = !own.is_replaced() && !seen.stop_consuming.load(Relaxed);
        if !goes_on && settling.is_empty() {
            break;
        }
        tokio::select! {
            Some((id, outcome)) = settling.next(), if !settling.is_empty() => match outcome {
                Ok(SettleOutcome::Ok | SettleOutcome::AlreadySettled) => {
                    seen.acked.lock().unwrap().insert(id);
                }
                Ok(other) => return seen.failed("ack", &format!("{other:?} for {id:x}")),
                Err(error) => return seen.failed("ack", &error),
            },
            delivery = timeout(millis(100), consumer.next()), if goes_on => match delivery {
                Err(_) => {}
                Ok(Some(Ok(delivery))) => {
                    let id = u64::from_be_bytes(delivery.body()[..8].try_into().unwrap());
                    if delivery.delivery_count() > 1 {
                        seen.redelivered.fetch_add(1, Relaxed);
                    }
                    if seen.acked.lock().unwrap().contains(&id) {
                        seen.redelivered_acked.fetch_add(1, Relaxed);
                    }
                    let acked = delivery.ack();
                    settling.push_back(async move { (id, acked.await) });
                }
                Ok(Some(Err(error))) => return seen.failed("consume", &error),
                Ok(None) => return seen.failed("consume", &"ended"),
            },
        }
    }
    if let Err(error) = consumer.close().await {
        seen.failed("close of a consumer", &error);
    }
}

/// Batches without a producer: what may not be repeated once its outcome is unknown.
pub(super) async fn publish_batches(client: Client, own: Deployment) {
    let seen = &own.seen;
    let mut pace = interval(CALL_PACE);
    while own.publishes() {
        pace.tick().await;
        let batch = (0..5).map(|n| Publication::to_queue(QUIET_QUEUE, format!("letter {n}")));
        seen.calls.fetch_add(1, Relaxed);
        if let Err(error) = client.publish(batch).await {
            return seen.failed("publish of a batch", &error);
        }
    }
}

/// Long polls, and settling by receipt.
pub(super) async fn receive(client: Client, own: Deployment) {
    let seen = &own.seen;
    let mut found = true;
    while !own.is_replaced() && (!seen.stop_consuming.load(Relaxed) || found) {
        let wanted = Wanted::up_to(100).wait(millis(500));
        seen.calls.fetch_add(1, Relaxed);
        let deliveries = match client.receive(QUIET_QUEUE, wanted).await {
            Ok(deliveries) => deliveries,
            Err(error) => return seen.failed("receive", &error),
        };
        found = !deliveries.is_empty();
        if !found {
            continue;
        }
        seen.calls.fetch_add(1, Relaxed);
        let receipts: Vec<_> = deliveries.iter().map(|one| one.receipt().clone()).collect();
        match client.ack(QUIET_QUEUE, &receipts).await {
            Ok(outcomes) => {
                let done = [SettleOutcome::Ok, SettleOutcome::AlreadySettled];
                if let Some(other) = outcomes.iter().find(|outcome| !done.contains(outcome)) {
                    return seen.failed("ack by receipt", &format!("{other:?}"));
                }
            }
            Err(error) => return seen.failed("ack by receipt", &error),
        }
    }
}

/// Reads that need the leader.
pub(super) async fn look(client: Client, own: Deployment) {
    let seen = &own.seen;
    let mut pace = interval(CALL_PACE);
    while own.publishes() {
        pace.tick().await;
        seen.calls.fetch_add(1, Relaxed);
        if let Err(error) = client.queue_stats(QUEUE).await {
            return seen.failed("counts of a queue", &error);
        }
    }
}

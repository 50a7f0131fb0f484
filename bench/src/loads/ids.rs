//! Messages that each have a deduplication id of their own.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, sleep_until};

use super::consuming::{Consuming, Source};
use super::flow::Flow;
use super::measured::Begun;
use super::{BATCH, CLIENTS, Span, drain, producing};
use crate::drivers::{Address, Broker, Confirm, Publisher, Ticketrail};
use crate::latencies::Latencies;
use crate::results::Figures;
use crate::servers::Servers;

/// The shortest window. A namespace's 2,000,000 ids then allow 100,000 messages a second.
pub(super) const WINDOW: Duration = Duration::from_secs(20);
/// Longer than the default window of 5 minutes.
pub(super) const STEADY_FOR: Duration = Duration::from_secs(6 * 60);
/// Each of two namespaces gets a batch so often: 10,000 messages a second in all.
const STEADY_EVERY: Duration = Duration::from_millis(10);
/// Batches that may wait for their confirms.
const UNCONFIRMED_MAX: usize = 1_000;
const QUEUE: &str = "ids";

pub(super) async fn measure<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_deduplicating_queue(QUEUE, WINDOW).await?;
    let flow = Flow {
        to: Address::with_ids(QUEUE),
        consumers: vec![Source::Queue(QUEUE); CLIENTS],
        copies: 1,
    };
    let figures = flow.measure(&broker, servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// A steady rate with the default window. One namespace could not remember all of its ids.
pub(super) async fn steady(servers: &Servers) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    let one = broker.create_namespace("ids-1").await?;
    let two = broker.create_namespace("ids-2").await?;
    let (stop_consuming, stop) = watch::channel(false);
    let consuming = Consuming {
        in_system: None,
        received: Arc::default(),
        progress: Arc::new(Notify::new()),
        stop,
    };
    let mut consumers = Vec::new();
    for broker in [&one, &two] {
        broker.create_queue(QUEUE).await?;
        consumers.push(consuming.start(broker, &[Source::Queue(QUEUE)]).await?);
    }

    let begun = Begun::now(servers, 0);
    let (mut latencies, others) = tokio::try_join!(publish_steadily(&one), publish_steadily(&two))?;
    let mut figures = begun.end(servers, consuming.received.load(Relaxed), drain::BODY_BYTES);
    latencies.add(&others);
    figures.latency_ms = Some(latencies.quantiles());

    stop_consuming.send_replace(true);
    for tasks in consumers {
        producing::all(tasks).await.context("a consumer")?;
    }
    for broker in [&one, &two] {
        broker.delete_queue(QUEUE).await?;
    }
    Ok(figures)
}

/// Gives the time of each batch from when it was due to its confirm.
async fn publish_steadily(broker: &Ticketrail) -> Result<Latencies> {
    let mut publisher = broker.publisher_to(&Address::with_ids(QUEUE), 0).await?;
    // Only borrowed, so that it outlives its last confirm.
    let publisher = &mut publisher;
    let (sent, mut confirms) = mpsc::channel::<(Instant, Confirm)>(UNCONFIRMED_MAX);
    let sending = async move {
        let body = producing::body(drain::BODY_BYTES);
        let mut due = Instant::now();
        let end = due + STEADY_FOR;
        while due < end {
            sleep_until(due).await;
            let bodies = vec![body.clone(); BATCH as usize];
            let confirm = publisher.publish(bodies).await?;
            if sent.send((due, confirm)).await.is_err() {
                break;
            }
            due += STEADY_EVERY;
        }
        anyhow::Ok(())
    };
    let confirming = async {
        let mut latencies = Latencies::new();
        while let Some((due, confirm)) = confirms.recv().await {
            confirm.await?;
            latencies.record(due.elapsed());
        }
        anyhow::Ok(latencies)
    };
    let ((), latencies) = tokio::try_join!(sending, confirming)?;
    Ok(latencies)
}

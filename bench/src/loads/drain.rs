//! Emptying a queue of small messages.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::consuming::{Consuming, Source};
use super::measured::Begun;
use super::{CLIENTS, producing};
use crate::drivers::{Address, Broker};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const MESSAGES: u64 = 100_000;
pub(super) const BODY_BYTES: usize = 100;
const FILL_MAX: Duration = Duration::from_secs(60);
/// How long nothing may come.
const STALLED_AFTER: Duration = Duration::from_secs(20);
/// For `take`: until the last message.
pub(super) const UNBOUNDED: Duration = Duration::MAX;
const QUEUE: &str = "drain";

pub(super) async fn measure<B: Broker>(servers: &Servers) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    empty(&broker, servers, QUEUE, QUEUE.into()).await
}

/// Fills a queue, which is there, by way of this address; empties it and deletes it.
pub(super) async fn empty<B: Broker>(
    broker: &B,
    servers: &Servers,
    queue: &str,
    to: Address,
) -> Result<Figures> {
    let confirmed = Arc::default();
    let body = producing::body(BODY_BYTES);
    let deadline = Instant::now() + FILL_MAX;
    producing::fill(broker, to, MESSAGES, body, &confirmed, deadline).await?;
    let consumers = [Source::Queue(queue); CLIENTS];
    let queued = confirmed.load(Relaxed);
    let figures = take(broker, servers, &consumers, queued, BODY_BYTES, UNBOUNDED).await?;
    broker.delete_queue(queue).await?;
    Ok(figures)
}

/// Takes and acknowledges all that a queue or a group has, with a consumer for each source; from the first delivery to the last.
/// Ends earlier when `time_max` is over.
pub(super) async fn take<B: Broker>(
    broker: &B,
    servers: &Servers,
    sources: &[Source<'_>],
    queued: u64,
    body_bytes: usize,
    time_max: Duration,
) -> Result<Figures> {
    let (told, stop) = watch::channel(false);
    let consuming = Consuming {
        in_system: None,
        received: Arc::default(),
        progress: Arc::new(Notify::new()),
        stop,
    };
    let received = || consuming.received.load(Relaxed);
    let begun = Begun::now(servers, 0);
    let consumers = consuming.start(broker, sources).await?;
    let mut first = None;
    while received() < queued {
        let progress = timeout(STALLED_AFTER, consuming.progress.notified()).await;
        progress.with_context(|| format!("{} of {queued} came, then none", received()))?;
        let (at, _) = first.get_or_insert_with(|| (Instant::now(), received()));
        if at.elapsed() >= time_max {
            break;
        }
    }
    let taken = received().min(queued);
    let mut figures = begun.end(servers, received(), body_bytes);
    let (at, count) = first.context("nothing was queued")?;
    figures.seconds = at.elapsed().as_secs_f64();
    figures.set_rate(
        taken.saturating_sub(count) as f64 / figures.seconds,
        body_bytes,
    );
    told.send_replace(true);
    producing::all(consumers).await.context("a consumer")?;
    Ok(figures)
}

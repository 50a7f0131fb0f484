//! A work queue with a backlog on the disk, alone and beside other traffic.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::consuming::Source;
use super::{BODY_BYTES, CLIENTS, drain, paced, producing};
use crate::drivers::Broker;
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const MESSAGES: u64 = 1_000_000;
pub(super) const FILL_MAX: Duration = Duration::from_secs(30);
/// A system may hold a backlog back for the sake of other traffic.
pub(super) const BESIDE_MAX: Duration = Duration::from_secs(10);
/// For about 2 s after the filling, confirms are slow even without a reader.
pub(super) const REST: Duration = Duration::from_secs(3);
const QUEUE: &str = "backlog";

/// What else happens while a backlog is read.
#[derive(Clone, Copy)]
pub(super) enum Beside {
    Nothing,
    /// 1,000 messages a second through another queue. The latencies are theirs.
    Traffic,
}

pub(super) async fn measure<B: Broker>(servers: &Servers, beside: Beside) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let queued = fill(&broker, QUEUE).await?;
    let consumers = [Source::Queue(QUEUE); CLIENTS];
    let figures = read(&broker, servers, &consumers, queued, beside).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// Fills a queue or a stream, and returns the number of its messages.
pub(super) async fn fill<B: Broker>(broker: &B, name: &str) -> Result<u64> {
    let (body, confirmed) = (producing::body(BODY_BYTES), Arc::default());
    let deadline = Instant::now() + FILL_MAX;
    producing::fill(broker, name, MESSAGES, body, &confirmed, deadline).await?;
    tokio::time::sleep(REST).await;
    Ok(confirmed.load(Relaxed))
}

pub(super) async fn read<B: Broker>(
    broker: &B,
    servers: &Servers,
    consumers: &[Source<'_>],
    count: u64,
    beside: Beside,
) -> Result<Figures> {
    let take = |time_max| drain::take(broker, servers, consumers, count, BODY_BYTES, time_max);
    match beside {
        Beside::Nothing => take(drain::UNBOUNDED).await,
        Beside::Traffic => {
            let (mut figures, latencies) = paced::beside::<B, _>(servers, take(BESIDE_MAX)).await?;
            figures.latency_ms = Some(latencies.quantiles());
            Ok(figures)
        }
    }
}

//! Publishers that wait for each confirm.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use anyhow::{Context, Result};
use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::measured::Begun;
use super::{BODY_BYTES, Span, producing};
use crate::drivers::{Broker, Publisher};
use crate::latencies::Latencies;
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const MANY: usize = 64;
const CONNECTIONS: usize = 1_000;
const QUEUE: &str = "sync";

pub(super) async fn many<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    measure::<B>(servers, span, MANY).await
}

pub(super) async fn many_connections<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let (mut clients, mut publishers) = (Vec::new(), Vec::new());
    for place in 0..CONNECTIONS {
        let client = B::connect(&servers.endpoints()).await?;
        publishers.push(client.publisher(QUEUE, place).await?);
        clients.push(client);
    }
    let figures = SyncLoad::of(publishers).measure(servers, span).await?;
    drop(clients);
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

pub(super) async fn one<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    measure::<B>(servers, span, 1).await
}

async fn measure<B: Broker>(servers: &Servers, span: Span, publishers: usize) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let load = SyncLoad::start(&broker, QUEUE, publishers).await?;
    let figures = load.measure(servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// Running publishers.
pub(super) struct SyncLoad {
    shared: Arc<Shared>,
    tasks: JoinSet<Result<Latencies>>,
}

#[derive(Default)]
struct Shared {
    confirmed: AtomicU64,
    measuring: AtomicBool,
    stop: AtomicBool,
}

impl SyncLoad {
    pub(super) async fn start<B: Broker>(
        broker: &B,
        queue: &str,
        publishers: usize,
    ) -> Result<Self> {
        let mut connected = Vec::new();
        for place in 0..publishers {
            connected.push(broker.publisher(queue, place).await?);
        }
        Ok(Self::of(connected))
    }

    pub(super) fn of(publishers: Vec<impl Publisher>) -> Self {
        Self::of_batches(publishers, vec![producing::body(BODY_BYTES)])
    }

    /// Each call publishes these bodies.
    pub(super) fn of_batches(publishers: Vec<impl Publisher>, bodies: Vec<Bytes>) -> Self {
        let shared = Arc::<Shared>::default();
        let mut tasks = JoinSet::new();
        for publisher in publishers {
            tasks.spawn(run(publisher, bodies.clone(), Arc::clone(&shared)));
        }
        Self { shared, tasks }
    }

    /// Measures them, and stops them.
    pub(super) async fn measure(self, servers: &Servers, span: Span) -> Result<Figures> {
        sleep(span.warm_up).await;
        self.shared.measuring.store(true, Relaxed);
        let begun = Begun::now(servers, self.confirmed());
        sleep(span.measured).await;
        let mut figures = begun.end(servers, self.confirmed(), BODY_BYTES);
        self.shared.measuring.store(false, Relaxed);
        figures.latency_ms = Some(self.end().await?.quantiles());
        Ok(figures)
    }

    pub(super) fn confirmed(&self) -> u64 {
        self.shared.confirmed.load(Relaxed)
    }

    /// Stops them; gives what took how long while it was measured.
    pub(super) async fn end(mut self) -> Result<Latencies> {
        self.shared.stop.store(true, Relaxed);
        let mut all = Latencies::new();
        while let Some(ended) = self.tasks.join_next().await {
            all.add(&ended?.context("a publisher")?);
        }
        Ok(all)
    }
}

async fn run(
    mut publisher: impl Publisher,
    bodies: Vec<Bytes>,
    shared: Arc<Shared>,
) -> Result<Latencies> {
    let mut latencies = Latencies::new();
    while !shared.stop.load(Relaxed) {
        let begun = Instant::now();
        publisher.publish(bodies.clone()).await?.await?;
        shared.confirmed.fetch_add(bodies.len() as u64, Relaxed);
        if shared.measuring.load(Relaxed) {
            latencies.record(begun.elapsed());
        }
    }
    Ok(latencies)
}

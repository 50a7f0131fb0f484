//! As many messages as there can be: with consumers, and without.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{sleep, timeout};

use super::consuming::{Consuming, Source};
use super::measured::Begun;
use super::producing::{self, Producing};
use super::{BODY_BYTES, CLIENTS, Span};
use crate::drivers::{Address, Broker};
use crate::results::Figures;
use crate::servers::Servers;

/// Published and not received: keeps publishers from running away from consumers, which would measure two
/// things at once. Far above what is under way where they keep up.
pub(super) const IN_SYSTEM_MAX: usize = 30_000;
/// How long what is confirmed may take to be received at the end.
const REST: Duration = Duration::from_secs(20);
const QUEUE: &str = "flow";
/// Ticketrail frees its first segments at its second snapshot, after 2 GiB.
pub(super) const STEADY_AFTER: u64 = 2_100_000;
/// A system that passes less than a fifth of them in this time would need minutes, and is measured then.
pub(super) const FIFTH_WITHIN: Duration = Duration::from_secs(20);
const STEADY_WAIT_MAX: Duration = Duration::from_secs(120);

pub(super) async fn end_to_end<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let flow = Flow {
        to: QUEUE.into(),
        consumers: vec![Source::Queue(QUEUE); CLIENTS],
        copies: 1,
    };
    let figures = flow.measure(&broker, servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

pub(super) async fn steady<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let span = Span {
        first_messages: STEADY_AFTER,
        ..span
    };
    end_to_end::<B>(servers, span).await
}

/// Messages from publishers to consumers.
pub(super) struct Flow<'a> {
    pub(super) to: Address,
    /// What each consumer reads.
    pub(super) consumers: Vec<Source<'a>>,
    /// Queues or groups that get each message: so many deliveries count as one message.
    pub(super) copies: u32,
}

impl Flow<'_> {
    pub(super) async fn measure<B: Broker>(
        self,
        broker: &B,
        servers: &Servers,
        span: Span,
    ) -> Result<Figures> {
        self.measure_within(broker, servers, span, IN_SYSTEM_MAX)
            .await
    }

    /// The same with another limit of the messages that are published and not received.
    pub(super) async fn measure_within<B: Broker>(
        self,
        broker: &B,
        servers: &Servers,
        span: Span,
        in_system_max: usize,
    ) -> Result<Figures> {
        let Self {
            to,
            consumers: sources,
            copies,
        } = self;
        let in_system = Arc::new(Semaphore::new(in_system_max * copies as usize));
        let (stop_consuming, stop) = watch::channel(false);
        let consuming = Consuming {
            in_system: Some(Arc::clone(&in_system)),
            received: Arc::default(),
            progress: Arc::new(Notify::new()),
            stop,
        };
        let received = || consuming.received.load(Relaxed) / u64::from(copies);
        let consumers = consuming.start(broker, &sources).await?;
        let (stop_producing, stop) = watch::channel(false);
        let producing = Producing {
            in_system: Some(in_system),
            copies,
            ..producing_for_ever(stop)
        };
        let producers = producing.start(broker, to, CLIENTS).await?;

        let reaches = async |count: u64| {
            while received() < count {
                consuming.progress.notified().await;
            }
        };
        if timeout(FIFTH_WITHIN, reaches(span.first_messages / 5))
            .await
            .is_ok()
        {
            let rest = timeout(STEADY_WAIT_MAX, reaches(span.first_messages));
            rest.await.context("the warm-up has stalled")?;
        }
        sleep(span.warm_up).await;
        let begun = Begun::now(servers, received());
        sleep(span.measured).await;
        let mut figures = begun.end(servers, received(), BODY_BYTES);

        stop_producing.send_replace(true);
        producing::all(producers).await.context("a publisher")?;
        let confirmed = producing.confirmed.load(Relaxed);
        // What does not come in time is told as missing.
        let _ = timeout(REST, reaches(confirmed)).await;
        figures.missing = Some(confirmed.saturating_sub(received()));
        stop_consuming.send_replace(true);
        producing::all(consumers).await.context("a consumer")?;
        Ok(figures)
    }
}

pub(super) async fn publish<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let (stop_producing, stop) = watch::channel(false);
    let producing = producing_for_ever(stop);
    let producers = producing.start(&broker, QUEUE, CLIENTS).await?;

    sleep(span.warm_up).await;
    let begun = Begun::now(servers, producing.confirmed.load(Relaxed));
    sleep(span.measured).await;
    let figures = begun.end(servers, producing.confirmed.load(Relaxed), BODY_BYTES);

    stop_producing.send_replace(true);
    producing::all(producers).await.context("a publisher")?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// Until they are told to stop.
pub(super) fn producing_for_ever(stop: watch::Receiver<bool>) -> Producing {
    Producing {
        body: producing::body(BODY_BYTES),
        left: Arc::new(AtomicU64::new(u64::MAX)),
        in_system: None,
        copies: 1,
        confirmed: Arc::default(),
        stop,
    }
}

//! Workers that empty a queue with a handler, which returns a result or nothing.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use futures::future::try_join_all;
use ticketrail_client::QueueOptions;
use tokio::time::sleep;

use super::measured::Begun;
use super::{BODY_BYTES, CLIENTS, PREFETCH, producing};
use crate::drivers::{Broker, Ticketrail};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const JOBS: u64 = 100_000;
pub(super) const RESULT_BYTES: usize = 100;
pub(super) const CONCURRENCY: u32 = 16;
const TIME_MAX: Duration = Duration::from_secs(120);
const QUEUE: &str = "jobs";

/// Counts from the first publish, since a job's cost includes that.
pub(super) async fn measure(servers: &Servers, has_results: bool) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    let (client, mut options) = (broker.client(), QueueOptions::new());
    if has_results {
        options = options.keep_results(Duration::from_secs(3_600));
    }
    client.declare_queue(QUEUE, options).await?;
    let (begun, deadline) = (Begun::now(servers, 0), Instant::now() + TIME_MAX);
    let (body, stored) = (producing::body(BODY_BYTES), Arc::default());
    producing::fill(&broker, QUEUE, JOBS, body, &stored, deadline).await?;
    let result = has_results.then_some(Bytes::from_static(&[7; RESULT_BYTES]));
    let start = |_| {
        let consumer = client.consumer(QUEUE).prefetch(PREFETCH.into());
        let result = result.clone();
        let handler = move |_| std::future::ready(Ok(result.clone()));
        consumer
            .concurrency(CONCURRENCY)
            .handle_with_result(handler)
    };
    let mut workers = try_join_all((0..CLIENTS).map(start)).await?;
    while workers
        .iter()
        .map(|it| it.summary().acknowledged)
        .sum::<u64>()
        < JOBS
    {
        ensure!(Instant::now() < deadline, "the workers have not finished");
        sleep(Duration::from_millis(5)).await;
    }
    let figures = begun.end(servers, JOBS, BODY_BYTES);
    try_join_all(workers.iter_mut().map(|worker| worker.drain())).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

//! Messages that wait, each for a time of its own: what they hold in memory meanwhile, and what all of it costs.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::time::{sleep, sleep_until};

use super::consuming::Source;
use super::measured::Begun;
use super::queued::{MESSAGES, SETTLE};
use super::{BODY_BYTES, CLIENTS, drain, producing};
use crate::drivers::{Address, Broker};
use crate::results::Figures;
use crate::servers::Servers;

/// From the first message to the moment at which the first ones are ready. Who is slower publishes fewer.
pub(super) const WAIT: Duration = Duration::from_secs(90);
/// From then on until all are.
pub(super) const SPREAD: Duration = Duration::from_secs(10);
const QUEUE: &str = "delayed";

pub(super) async fn measure<B: Broker>(servers: &Servers) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let confirmed = Arc::default();
    let body = producing::body(BODY_BYTES);
    let first = Instant::now() + WAIT;
    let to = Address::with_delays(QUEUE, first, SPREAD);
    // What is under way then is confirmed before they are ready.
    let deadline = first - 2 * SETTLE;
    let begun = Begun::now(servers, 0);
    producing::fill(&broker, to, MESSAGES, body, &confirmed, deadline).await?;
    let messages = confirmed.load(Relaxed);
    sleep(SETTLE).await;
    let waiting = begun.end(servers, messages, BODY_BYTES);
    sleep_until((first + SPREAD).into()).await;
    let consumers = [Source::Queue(QUEUE); CLIENTS];
    let time = drain::UNBOUNDED;
    let drained = drain::take(&broker, servers, &consumers, messages, BODY_BYTES, time).await?;
    let whole = begun.end(servers, messages, BODY_BYTES);
    broker.delete_queue(QUEUE).await?;
    Ok(Figures {
        seconds: drained.seconds,
        messages_per_second: drained.messages_per_second,
        megabytes_per_second: drained.megabytes_per_second,
        resident_mib: waiting.resident_mib,
        ..whole
    })
}

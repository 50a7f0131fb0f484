//! The memory that a long queue needs.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::time::sleep;

use super::measured::Begun;
use super::{BODY_BYTES, producing};
use crate::drivers::{Address, Broker};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const MESSAGES: u64 = 1_000_000;
pub(super) const FILL_MAX: Duration = Duration::from_secs(120);
pub(super) const SETTLE: Duration = Duration::from_secs(3);
/// The shortest time to live, far above what this takes.
const TTL: Duration = Duration::from_secs(3_600);
const QUEUE: &str = "queued";

pub(super) async fn measure<B: Broker>(servers: &Servers) -> Result<Figures> {
    hold::<B>(servers, QUEUE.into()).await
}

/// The same where each message has a time to live of its own.
pub(super) async fn with_ttls<B: Broker>(servers: &Servers) -> Result<Figures> {
    hold::<B>(servers, Address::with_ttls(QUEUE, TTL)).await
}

async fn hold<B: Broker>(servers: &Servers, to: Address) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let confirmed = Arc::default();
    let body = producing::body(BODY_BYTES);
    let deadline = Instant::now() + FILL_MAX;
    let begun = Begun::now(servers, 0);
    producing::fill(&broker, to, MESSAGES, body, &confirmed, deadline).await?;
    let filled = begun.end(servers, confirmed.load(Relaxed), BODY_BYTES);
    sleep(SETTLE).await;
    let settled = begun.end(servers, confirmed.load(Relaxed), BODY_BYTES);
    broker.delete_queue(QUEUE).await?;
    Ok(Figures {
        resident_mib: settled.resident_mib,
        ..filled
    })
}

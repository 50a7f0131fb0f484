//! Messages with keys, whose order is kept. Only Ticketrail has them.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use ticketrail_client::Wanted;

use super::consuming::Source;
use super::flow::{Flow, IN_SYSTEM_MAX};
use super::{CLIENTS, Span, drain, producing};
use crate::drivers::{Address, Broker, Ticketrail};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const MANY: u64 = 100_000;
/// The messages of the key that hangs.
pub(super) const STUCK: u64 = 1_000_000;
/// Messages in the system for each key. More would not be delivered in the time that is left after the load.
pub(super) const IN_SYSTEM_PER_KEY: usize = 500;
const FILL_MAX: Duration = Duration::from_secs(120);
/// The lease of the job that hangs: longer than any measurement.
const HANGS_FOR: Duration = Duration::from_secs(12 * 60 * 60);
const QUEUE: &str = "keys";

pub(super) async fn measure(servers: &Servers, span: Span, keys: u64) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let figures = flow(&broker, servers, span, keys).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// Many keys beside one whose first message is leased and never settled.
pub(super) async fn beside_stuck(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let to = Address::with_group_keys(QUEUE, "stuck", 1);
    let (body, stored) = (producing::body(drain::BODY_BYTES), Arc::default());
    producing::fill(&broker, to, STUCK, body, &stored, Instant::now() + FILL_MAX).await?;
    let stored = stored.load(Relaxed);
    ensure!(
        stored == STUCK,
        "only {stored} messages were stored in time"
    );
    let wanted = Wanted::up_to(1).lease(HANGS_FOR);
    let hanging = broker.client().receive(QUEUE, wanted).await?;
    ensure!(hanging.len() == 1, "the key's first message did not come");

    let figures = flow(&broker, servers, span, MANY).await?;
    let waiting = broker.client().queue_stats(QUEUE).await?.waiting_for_key;
    ensure!(waiting >= STUCK - 1, "only {waiting} messages still wait");
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

async fn flow(broker: &Ticketrail, servers: &Servers, span: Span, keys: u64) -> Result<Figures> {
    let flow = Flow {
        to: Address::with_group_keys(QUEUE, "customer", keys),
        consumers: vec![Source::Queue(QUEUE); CLIENTS],
        copies: 1,
    };
    let in_system_max = IN_SYSTEM_MAX.min(IN_SYSTEM_PER_KEY * usize::try_from(keys)?);
    flow.measure_within(broker, servers, span, in_system_max)
        .await
}

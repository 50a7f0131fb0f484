//! Streams, which keep what was acknowledged: groups that follow the end, groups that rest, and a replay.

use std::time::Duration;

use anyhow::Result;
use futures::{StreamExt, TryStreamExt, stream};

use super::backlog::{self, Beside};
use super::consuming::Source;
use super::flow::Flow;
use super::{CLIENTS, Span};
use crate::drivers::Broker;
use crate::results::Figures;
use crate::servers::Servers;

/// Groups that all read the end.
pub(super) const GROUPS: u32 = 10;
pub(super) const IDLE_GROUPS: u32 = 10_000;
const CREATED_AT_ONCE: usize = 32;
const STREAM: &str = "events";
const GROUP: &str = "readers";

/// One group reads the end, beside so many that never read.
pub(super) async fn one_group<B: Broker>(
    servers: &Servers,
    span: Span,
    idle: u32,
) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_stream(STREAM).await?;
    create_groups(&broker, "idle", idle).await?;
    broker.create_group(STREAM, GROUP).await?;
    follow(&broker, servers, span, members::<B>(), 1).await
}

/// Runs the load of one group without measuring it, on a stream that no load uses.
pub(crate) async fn warm_up<B: Broker>(servers: &Servers, time: Duration) -> Result<()> {
    const NAME: &str = "warm-up";
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_stream(NAME).await?;
    broker.create_group(NAME, NAME).await?;
    let flow = Flow {
        to: NAME.into(),
        consumers: vec![Source::Group(NAME, NAME); CLIENTS],
        copies: 1,
    };
    let span = Span {
        warm_up: Duration::ZERO,
        first_messages: 0,
        measured: time,
    };
    flow.measure(&broker, servers, span).await?;
    broker.delete_queue(NAME).await
}

pub(super) async fn many_groups<B: Broker>(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_stream(STREAM).await?;
    let groups = create_groups(&broker, GROUP, GROUPS).await?;
    let consumers = groups.iter().map(|group| Source::Group(STREAM, group));
    follow(&broker, servers, span, consumers.collect(), GROUPS).await
}

/// A new group reads all that is kept.
pub(super) async fn replay<B: Broker>(servers: &Servers, beside: Beside) -> Result<Figures> {
    let broker = B::connect(&servers.endpoints()).await?;
    broker.create_stream(STREAM).await?;
    let kept = backlog::fill(&broker, STREAM).await?;
    broker.create_group(STREAM, GROUP).await?;
    let figures = backlog::read(&broker, servers, &members::<B>(), kept, beside).await?;
    broker.delete_queue(STREAM).await?;
    Ok(figures)
}

/// The consumers of the one group.
fn members<B: Broker>() -> Vec<Source<'static>> {
    let count = if B::HAS_GROUPS { CLIENTS } else { 1 };
    vec![Source::Group(STREAM, GROUP); count]
}

async fn create_groups<B: Broker>(broker: &B, prefix: &str, count: u32) -> Result<Vec<String>> {
    let creations = stream::iter(0..count).map(|number| async move {
        let group = format!("{prefix}-{number}");
        broker.create_group(STREAM, &group).await?;
        anyhow::Ok(group)
    });
    creations.buffered(CREATED_AT_ONCE).try_collect().await
}

/// Publishes to the stream, which so many groups read; deletes it then.
async fn follow<B: Broker>(
    broker: &B,
    servers: &Servers,
    span: Span,
    consumers: Vec<Source<'_>>,
    groups: u32,
) -> Result<Figures> {
    let flow = Flow {
        to: STREAM.into(),
        consumers,
        copies: groups,
    };
    let figures = flow.measure(broker, servers, span).await?;
    broker.delete_queue(STREAM).await?;
    Ok(figures)
}

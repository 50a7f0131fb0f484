//! Workers that acknowledge their input and publish their output in one call. Only Ticketrail has that.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use ticketrail_client::{Client, Transaction, Wanted};

use super::sync::SyncLoad;
use super::{BODY_BYTES, CLIENTS, Span, producing};
use crate::drivers::{Broker, Confirm, Publisher, Ticketrail};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const WORKERS: usize = 64;
/// Each output is a later input, so the queue always has so many messages.
pub(super) const MESSAGES: u64 = 1_000;
const WAIT_MAX: Duration = Duration::from_secs(20);
const QUEUE: &str = "transactions";

pub(super) async fn measure(servers: &Servers, span: Span) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let (body, stored) = (producing::body(BODY_BYTES), Arc::default());
    let deadline = Instant::now() + WAIT_MAX;
    producing::fill(&broker, QUEUE, MESSAGES, body, &stored, deadline).await?;
    let mut workers = Vec::new();
    for _ in 0..CLIENTS {
        let client = Ticketrail::connect(&servers.endpoints()).await?;
        let client = client.client().clone();
        workers.extend(vec![Worker(client); WORKERS / CLIENTS]);
    }
    let figures = SyncLoad::of(workers).measure(servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// A publisher that takes one message for each call, and acknowledges it together with what it publishes.
#[derive(Clone)]
struct Worker(Client);

impl Publisher for Worker {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let wanted = Wanted::up_to(1).wait(WAIT_MAX);
        let received = self.0.receive(QUEUE, wanted).await?;
        let input = received.first().context("no message came")?;
        let mut transaction = Transaction::new().ack(input.receipt());
        for body in bodies {
            transaction = transaction.publish_to(QUEUE, body);
        }
        let client = self.0.clone();
        Ok(Box::pin(async move {
            client.transact(transaction).await?;
            Ok(())
        }))
    }
}

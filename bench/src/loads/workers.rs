//! Workers that receive one message with each call, and wait for its settlement.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ticketrail_client::{Client, SettleOutcome, Transaction, Wanted};

use super::sync::SyncLoad;
use super::{BODY_BYTES, CLIENTS, Span, producing};
use crate::drivers::{Broker, Confirm, Publisher, Ticketrail};
use crate::results::Figures;
use crate::servers::Servers;

pub(super) const WORKERS: usize = 64;
/// Each output of a transaction is a later input, so the queue always has so many messages.
pub(super) const MESSAGES: u64 = 1_000;
/// The queue of workers that only acknowledge is filled for this rate.
const PER_SECOND_MAX: u64 = 50_000;
const WAIT_MAX: Duration = Duration::from_secs(20);
const QUEUE: &str = "workers";

/// How a worker settles its message.
#[derive(Clone, Copy)]
pub(super) enum Settlement {
    Ack,
    /// An ack together with the publish of an output.
    Transaction,
}

pub(super) async fn measure(
    servers: &Servers,
    span: Span,
    settlement: Settlement,
) -> Result<Figures> {
    let broker = Ticketrail::connect(&servers.endpoints()).await?;
    broker.create_queue(QUEUE).await?;
    let messages = match settlement {
        Settlement::Ack => PER_SECOND_MAX * (span.warm_up + span.measured).as_secs(),
        Settlement::Transaction => MESSAGES,
    };
    let (body, stored) = (producing::body(BODY_BYTES), Arc::default());
    let deadline = Instant::now() + WAIT_MAX + span.measured;
    producing::fill(&broker, QUEUE, messages, body, &stored, deadline).await?;
    let mut workers = Vec::new();
    for _ in 0..CLIENTS {
        let client = Ticketrail::connect(&servers.endpoints()).await?;
        let client = client.client().clone();
        workers.extend(vec![Worker { client, settlement }; WORKERS / CLIENTS]);
    }
    let figures = SyncLoad::of(workers).measure(servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

/// It is a publisher so that `SyncLoad` can time it: each call receives one message, and the confirm is that of its settlement.
#[derive(Clone)]
struct Worker {
    client: Client,
    settlement: Settlement,
}

impl Publisher for Worker {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let Self { client, settlement } = self.clone();
        let wanted = Wanted::up_to(1).wait(WAIT_MAX);
        let input = client.receive(QUEUE, wanted).await?.pop();
        let input = input.context("no message came")?;
        Ok(Box::pin(async move {
            match settlement {
                Settlement::Ack => {
                    let outcomes = client.ack(QUEUE, [input.receipt()]).await?;
                    ensure!(outcomes == [SettleOutcome::Ok], "{outcomes:?}");
                }
                Settlement::Transaction => {
                    let mut transaction = Transaction::new().ack(input.receipt());
                    for body in bodies {
                        transaction = transaction.publish_to(QUEUE, body);
                    }
                    client.transact(transaction).await?;
                }
            }
            Ok(())
        }))
    }
}

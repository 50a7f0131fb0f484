//! Connections that each send, receive and delete by unary calls, as programs for SQS do.

use std::future::ready;

use anyhow::{Result, ensure};
use bytes::Bytes;

use super::sync::SyncLoad;
use super::{BODY_BYTES, Span, producing};
use crate::drivers::{Broker, Confirm, Grpc, Publisher, Sqs, Ticketrail, Unary};
use crate::results::Figures;
use crate::servers::{Servers, sqs_address};
use crate::system::System;

pub(super) const CONNECTIONS: usize = 32;
const QUEUE: &str = "unary";

/// Each call has `batch` messages, and goes to the leader.
pub(super) async fn measure(servers: &Servers, span: Span, batch: usize) -> Result<Figures> {
    let endpoints = servers.endpoints();
    let broker = Ticketrail::connect(&endpoints).await?;
    let leader = broker.leader(QUEUE).await?;
    let load = if servers.system == System::TicketrailSqs {
        let address = sqs_address(leader);
        start(|| Sqs::connect(&address, QUEUE), batch).await?
    } else {
        broker.create_queue(QUEUE).await?;
        start(|| Grpc::connect(&endpoints[leader], QUEUE), batch).await?
    };
    let figures = load.measure(servers, span).await?;
    broker.delete_queue(QUEUE).await?;
    Ok(figures)
}

async fn start<U: Unary, F: Future<Output = Result<U>>>(
    connect: impl Fn() -> F,
    batch: usize,
) -> Result<SyncLoad> {
    let mut connections = Vec::new();
    for _ in 0..CONNECTIONS {
        connections.push(Cycle(connect().await?));
    }
    let random = producing::body(BODY_BYTES);
    let letters: Bytes = random.iter().map(|byte| b'a' + byte % 26).collect();
    Ok(SyncLoad::of_batches(connections, vec![letters; batch]))
}

/// It is a publisher so that `SyncLoad` can time it. It deletes as many messages as it has sent, so no receive finds the queue empty.
struct Cycle<U>(U);

impl<U: Unary> Publisher for Cycle<U> {
    async fn publish(&mut self, bodies: Vec<Bytes>) -> Result<Confirm> {
        let mut left = bodies.len();
        self.0.send(bodies).await?;
        while left > 0 {
            let receipts = self.0.receive(left).await?;
            let count = receipts.len();
            ensure!(
                (1..=left).contains(&count),
                "{count} of {left} messages came"
            );
            self.0.delete(receipts).await?;
            left -= count;
        }
        Ok(Box::pin(ready(Ok(()))))
    }
}

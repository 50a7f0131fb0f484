//! A work queue with failing, slow and vanishing consumers.

use rand::RngExt as _;
use rand::rngs::StdRng;
use ticketrail_checker::history::{Evidence, SettleKind};

use super::Load;
use crate::grpc::{Batch, Client, acknowledge, settings};

const QUEUE: &str = "work";

pub(super) async fn start(load: &mut Load) {
    load.queue(QUEUE, settings(), &[Evidence::Expiry]).await;
    for _ in 0..2 {
        load.producer(|client| produce(client, QUEUE));
        load.consumer(|client| client.poll(QUEUE.into(), 150, unreliable));
        // These take longer than a lease about half of the time, and then settle with an outdated receipt.
        load.consumer(|client| client.poll(QUEUE.into(), 2_000, acknowledge));
    }
    load.consumer(|client| client.subscribe(QUEUE.into(), unreliable));
}

/// Publishes about 50 messages a second.
pub(super) async fn produce(mut client: Client, queue: &str) {
    while client.pace(100).await {
        let batch = Batch::new(client.items(queue, 10));
        client.publish(&batch).await;
    }
}

pub(super) fn unreliable(rng: &mut StdRng) -> Option<SettleKind> {
    match rng.random_range(0..100) {
        0..3 => None,
        3..10 => Some(SettleKind::Nack),
        10..15 => Some(SettleKind::Release),
        _ => Some(SettleKind::Ack),
    }
}

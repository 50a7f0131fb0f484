//! Ordering keys, with consumers that compete for them and sometimes fail.

use rand::RngExt as _;
use ticketrail_checker::history::Evidence;

use super::Load;
use super::queue::unreliable;
use crate::grpc::{Batch, Client, settings};

const QUEUE: &str = "keyed";
const KEYS: u64 = 16;

pub(super) async fn start(load: &mut Load) {
    load.queue(QUEUE, settings(), &[Evidence::Expiry]).await;
    for _ in 0..2 {
        load.producer(produce);
        load.consumer(|client| client.poll(QUEUE.into(), 80, unreliable));
    }
    load.consumer(|client| client.subscribe(QUEUE.into(), unreliable));
}

async fn produce(mut client: Client) {
    while client.pace(200).await {
        let mut items = client.items(QUEUE, 6);
        for item in &mut items {
            item.key = Some(client.rng.random_range(0..KEYS));
        }
        client.publish(&Batch::new(items)).await;
    }
}

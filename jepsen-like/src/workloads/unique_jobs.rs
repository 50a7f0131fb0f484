//! Clients that race to publish different messages with the same deduplication ids.

use rand::RngExt as _;
use ticketrail_checker::history::{Evidence, SECOND};
use ticketrail_proto::v1::QueueSettings;
use ticketrail_tests::cluster::{duration, secs};

use super::Load;
use crate::grpc::{Batch, Client, acknowledge, settings};

const QUEUE: &str = "unique";
const JOBS_PER_SECOND: u64 = 10;

pub(super) async fn start(load: &mut Load) {
    let settings = QueueSettings {
        deduplication_window: Some(duration(secs(600))),
        ..settings()
    };
    load.queue(QUEUE, settings, &[Evidence::Refusal]).await;
    load.producer(produce);
    load.producer(produce);
    load.consumer(|client| client.poll(QUEUE.into(), 300, acknowledge));
}

async fn produce(mut client: Client) {
    while client.pace(150).await {
        // Both clients ask for the newest job, and for one from before the latest faults.
        let newest = client.context.now() * JOBS_PER_SECOND / SECOND;
        let older = newest.saturating_sub(client.rng.random_range(0..60 * JOBS_PER_SECOND));
        let mut items = vec![client.item(QUEUE), client.item(QUEUE)];
        (items[0].job, items[1].job) = (Some(newest), Some(older));
        client.publish(&Batch::new(items)).await;
    }
}

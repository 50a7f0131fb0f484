//! Workers that acknowledge orders and publish to two other queues in one step.

use rand::RngExt as _;
use ticketrail_checker::history::Evidence;

use super::producers::impatient_timeout;
use super::{Load, queue};
use crate::grpc::{Batch, CALL_TIMEOUT, Client, acknowledge, settings};

const ORDERS: &str = "orders";
const RESULTS: [&str; 2] = ["invoices", "shipments"];

pub(super) async fn start(load: &mut Load) {
    load.queue(ORDERS, settings(), &[]).await;
    for name in RESULTS {
        load.queue(name, settings(), &[Evidence::Retry]).await;
        load.consumer(|client| client.poll(name.into(), 300, acknowledge));
    }
    load.producer(|client| queue::produce(client, ORDERS));
    // The last worker often outlasts its leases.
    for work_ms in [50, 50, 2_000] {
        load.consumer(|client| work(client, work_ms));
    }
}

async fn work(mut client: Client, work_ms: u64) {
    while client.is_running() {
        client.timeout = CALL_TIMEOUT;
        let orders = client.receive(&ORDERS.into(), 16).await;
        if orders.is_empty() {
            continue;
        }
        if client.is_loading() {
            client.pace(work_ms).await;
        }
        let results = Batch::new(RESULTS.map(|name| client.item(name)).into());
        loop {
            client.timeout = impatient_timeout(&mut client);
            // A worker that crashes never learns the outcome.
            if client.try_transact(&orders, &results).await || client.rng.random_bool(0.2) {
                break;
            }
        }
    }
}

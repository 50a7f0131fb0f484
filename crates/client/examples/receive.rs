//! Takes messages and acknowledges them call by call, the simplest way: `receive QUEUE`; Ctrl-C ends it.
//!
//! A lease is an answer of `receive`, and its receipt settles it, on any node, also from another process. What is not
//! settled before its lease ends is delivered again, so the work must be idempotent; slow work should take one message at a
//! time, since the leases of an answer all begin with it.
//!
//! The nodes are those of `ticketrail dev`, or of TICKETRAIL_ENDPOINTS. The queue must exist.

use std::time::Duration;

use anyhow::Context;
use ticketrail_client::{Client, SettleOutcome, Wanted};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.init();
    let queue = std::env::args().nth(1).context("usage: receive QUEUE")?;

    let client = Client::from_env()?;
    loop {
        // Waits for the first message, and takes what else is there.
        let wanted = Wanted::up_to(100).wait(Duration::from_secs(10));
        let wanted = wanted.name("example receiver");
        let deliveries = client.receive(&queue, wanted).await?;
        for delivery in &deliveries {
            println!("worked on {}", String::from_utf8_lossy(delivery.body()));
        }

        // `settle` would give back, reject or extend; `settle_because` also tells operators why the work failed.
        let receipts = deliveries.iter().map(|delivery| delivery.receipt());
        let outcomes = client.ack(&queue, receipts).await?;
        for (delivery, outcome) in deliveries.iter().zip(outcomes) {
            let fate = match outcome {
                SettleOutcome::Ok | SettleOutcome::AlreadySettled => "acknowledged",
                _ => "will be retried:",
            };
            println!("{fate} {}", String::from_utf8_lossy(delivery.body()));
        }
    }
}

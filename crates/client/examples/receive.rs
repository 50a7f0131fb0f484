//! Takes messages and acknowledges them call by call, the simplest way: `receive QUEUE`; Ctrl-C ends it.
//!
//! A lease is an answer of `receive`, and its receipt settles it, on any node, also from another process. What is not
//! settled before its lease ends is delivered again, so the work must be idempotent; slow work should take one message at a
//! time, since the leases of an answer all begin with it.
//!
//! The nodes are those of `ticketrail dev`, or what TICKETRAIL_NODES or TICKETRAIL_ENDPOINTS says. The queue must exist.

use std::time::Duration;

use anyhow::Context;
use ticketrail_client::{Client, SettleOutcome, Wanted};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.init();
    let queue = std::env::args().nth(1).context("usage: receive QUEUE")?;

    let nodes = ["TICKETRAIL_NODES", "TICKETRAIL_ENDPOINTS"].map(std::env::var);
    let nodes = nodes.into_iter().find_map(Result::ok);
    let nodes = nodes.unwrap_or("127.0.0.1:7400,7401,7402".into());
    let namespace = std::env::var("TICKETRAIL_NAMESPACE").unwrap_or("default".into());
    let client = Client::connect([nodes]).await?.with_namespace(namespace);
    loop {
        // Waits for the first message, and takes what else is there.
        let wanted = Wanted::up_to(100).wait(Duration::from_secs(10));
        let wanted = wanted.name("example receiver");
        let deliveries = client.receive(&queue, wanted).await?;
        for delivery in &deliveries {
            println!("worked on {}", text(delivery.body()));
        }

        // `settle` would give back, reject or extend; `settle_because` also tells operators why the work failed.
        let receipts = deliveries.iter().map(|delivery| delivery.receipt());
        let outcomes = client.ack(&queue, receipts).await?;
        for (delivery, outcome) in deliveries.iter().zip(outcomes) {
            let fate = match outcome {
                SettleOutcome::Ok | SettleOutcome::AlreadySettled => "acknowledged",
                _ => "will be retried:",
            };
            println!("{fate} {}", text(delivery.body()));
        }
    }
}

fn text(body: &[u8]) -> String {
    String::from_utf8_lossy(body).into_owned()
}

//! Publishes numbered messages, each stored once: `publish QUEUE COUNT`
//!
//! Many messages are in flight at a time; their confirms come in order. The producer has a name, and message n is its
//! sequence n: after any restart, the program continues where it stopped.
//!
//! The nodes are those of `ticketrail dev`, or of TICKETRAIL_ENDPOINTS. The queue must exist.

use anyhow::Context;
use ticketrail_client::{Client, Confirm};
use tokio::sync::mpsc;

/// As many as a producer has unconfirmed at most.
const UNDER_WAY: usize = 1_024;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.init();
    let mut arguments = std::env::args().skip(1);
    let queue = arguments.next().context("usage: publish QUEUE COUNT")?;
    let count: u64 = arguments.next().context("which COUNT?")?.parse()?;

    let client = Client::from_env()?;
    let name = format!("numbers-{queue}");
    // Strict: a refused message ends it, and is the first that is sent when this is started again.
    let producer = client.producer().name(name).strict(true).start().await?;

    let (sent, confirms) = mpsc::channel(UNDER_WAY);
    let telling = tokio::spawn(tell(confirms));
    for number in producer.opened().last_sequence() + 1..=count {
        let confirm = producer
            .publish(&queue, format!("message {number}"))
            .await?;
        if sent.send((number, confirm)).await.is_err() {
            break; // it failed, and says why below
        }
    }
    drop(sent);
    telling.await??;
    producer.close().await?;
    Ok(())
}

/// Each is stored, on the disks of a majority of the nodes, when its confirm comes.
async fn tell(mut confirms: mpsc::Receiver<(u64, Confirm)>) -> anyhow::Result<()> {
    while let Some((number, confirm)) = confirms.recv().await {
        confirm.await?;
        println!("confirmed message {number}");
    }
    Ok(())
}

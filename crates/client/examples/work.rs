//! Works on the messages of a queue, sixteen at a time: `work QUEUE`; Ctrl-C or SIGTERM drains and ends it.
//!
//! What the handler returns settles the message: `Ok` acknowledges it, `Err` gives it back, and a panic does, too.
//! Operators see the text of either with the message. Each message is worked on at least once, so the work must be
//! idempotent.
//!
//! The nodes are those of `ticketrail dev`, or of TICKETRAIL_ENDPOINTS. The queue must exist.

use anyhow::Context;
use ticketrail_client::{Client, Failure, Job};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.init();
    let queue = std::env::args().nth(1).context("usage: work QUEUE")?;

    let client = Client::from_env()?;
    // Watched before the first message is taken. SIGTERM is what Kubernetes, systemd and Docker send.
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let consumer = client.consumer(queue).name("example worker");
    let mut worker = consumer.concurrency(16).handle(work).await?;
    let stop = async {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    };
    let summary = worker.run_until(stop).await?;
    println!(
        "acknowledged {}, to be retried {}, rejected {}, lost {}; not begun {}",
        summary.acknowledged, summary.nacked, summary.rejected, summary.lost, summary.released
    );
    Ok(())
}

async fn work(job: Job) -> Result<(), Failure> {
    // What is not text will never be: to the dead-letter queue, or dropped where the queue has none.
    let text = job.text().map_err(Failure::reject)?;
    println!("worked on {text}");
    Ok(())
}

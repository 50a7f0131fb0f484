//! Shows the dead letters of a queue and redrives them to their source queues: `dead_letters QUEUE`
//!
//! Give it the queue where the dead letters are. The cluster redrives them in an operation that outlives this program: none is lost,
//! and none comes twice. What dies again meanwhile is left for the next time.
//!
//! The nodes are those of `ticketrail dev`, or of TICKETRAIL_ENDPOINTS.

use anyhow::Context;
use ticketrail_client::Client;
use ticketrail_client::proto::{PeekRequest, PeekedMessage, RedriveDeadLettersRequest};

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr);
    log.init();
    let dead = std::env::args()
        .nth(1)
        .context("usage: dead_letters QUEUE")?;

    let client = Client::from_env()?;
    let mut look = PeekRequest {
        queue: dead.clone(),
        dead_letters_only: true,
        ..PeekRequest::default()
    };
    loop {
        let page = client.peek(look.clone()).await?;
        page.messages.iter().for_each(tell);
        look.page_token = page.next_page_token;
        if look.page_token.is_empty() {
            break;
        }
    }

    // All of them, each to the queue that gave it up; a filter would choose some.
    let redrive = RedriveDeadLettersRequest {
        queue: dead,
        ..RedriveDeadLettersRequest::default()
    };
    let job = client.redrive(redrive).await?;
    println!("job {} sends them back", job.id);
    let ended = client
        .follow_job(job.id, |job| tracing::info!(moved = job.moved, "so far"))
        .await?;
    println!("{} are back, {} were left", ended.moved, ended.left);
    Ok(())
}

fn tell(letter: &PeekedMessage) {
    let body = letter.message.as_ref().map(|message| &message.body[..]);
    let text = String::from_utf8_lossy(body.unwrap_or_default());
    if let Some(death) = letter.deaths.iter().find(|death| death.is_last) {
        let (reason, queue) = (death.reason(), &death.queue);
        println!("{text}: {reason:?} in {queue}, {} times", death.count);
    }
}

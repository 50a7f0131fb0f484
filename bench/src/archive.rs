//! Gives a cluster of Ticketrail an archive in a folder, and checks that the uploads keep up with a load.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use ticketrail_client::proto::EnableArchiveRequest;
use ticketrail_client::{Client, Reason};
use tokio::time::sleep;

use crate::servers::Servers;

/// A new cluster can have an archive a moment after it serves.
const UPGRADED_WITHIN: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Four packs.
const WAITING_BYTES_MAX: u64 = 128 << 20;

pub(crate) async fn enable(servers: &Servers) -> Result<()> {
    let bucket = servers.folder().join("bucket");
    fs::create_dir(&bucket)?;
    let request = EnableArchiveRequest {
        url: format!("file://{}", bucket.display()),
        ..EnableArchiveRequest::default()
    };
    let (client, begun) = (Client::connect(servers.endpoints()).await?, Instant::now());
    loop {
        match client.enable_archive(request.clone()).await {
            Err(error) if error.is(Reason::NotYet) && begun.elapsed() < UPGRADED_WITHIN => {
                sleep(LOOK_EVERY).await
            }
            enabled => return Ok(enabled.map(drop)?),
        }
    }
}

/// Returns only if the uploads fail or fall behind, or the cluster does not answer.
pub(crate) async fn watch(endpoints: Vec<String>) -> anyhow::Error {
    let trouble = async {
        let client = Client::connect(endpoints).await?;
        loop {
            let status = client.cluster().await?.archive.unwrap_or_default();
            if status.waiting_bytes > WAITING_BYTES_MAX || !status.failures.is_empty() {
                return Ok(anyhow!("the archive does not keep up: {status:?}"));
            }
            sleep(LOOK_EVERY).await;
        }
    };
    trouble.await.unwrap_or_else(|error: anyhow::Error| error)
}

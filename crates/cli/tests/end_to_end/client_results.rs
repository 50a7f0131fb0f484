//! Results, progress and cancelling through the client library, on the cluster that `client.rs` starts.

use std::time::Duration;

use ticketrail_client::proto::SetQuotaRequest;
use ticketrail_client::{
    Client, Failure, Job, Message, MessageStatus, MessageStatusKind as Kind, Publication,
    QueueOptions, RESULT_BYTES_MAX, RejectPolicy,
};
use tokio::sync::mpsc;

const PATIENCE: Duration = Duration::from_secs(40);

pub(crate) async fn all(client: &Client) {
    a_worker_stores_what_its_handler_returns(client).await;
    workers_that_stop_under_load_store_each_result_and_release_the_rest(client).await;
    a_result_that_cannot_be_stored_does_not_fail_the_ack(client).await;
    a_cancel_reaches_the_handler_or_keeps_it_from_running(client).await;
}

/// A queue that keeps results, retries at once, and parks what is rejected.
pub(crate) async fn declare(client: &Client, queue: &str) {
    let options = QueueOptions::new().keep_results(Duration::from_secs(3_600));
    let options = options
        .retry_backoff(Duration::ZERO)
        .on_reject(RejectPolicy::Park);
    client.declare_queue(queue, options).await.unwrap();
}

async fn publish(client: &Client, queue: &str, message: impl Into<Message>) -> u64 {
    client
        .publish_to(queue, message.into())
        .await
        .unwrap()
        .message_id
}

async fn ended(client: &Client, queue: &str, id: u64) -> MessageStatus {
    client.wait_for_message(queue, id, PATIENCE).await.unwrap()
}

async fn a_worker_stores_what_its_handler_returns(client: &Client) {
    async fn square(job: Job) -> Result<String, Failure> {
        if job.text()? == "long" && job.delivery_count() == 1 {
            job.report_progress(0.5, "12").await?;
            return Err("interrupted".into());
        }
        let resumed = job.progress().and_then(|progress| progress.note.as_deref());
        let number: u64 = resumed
            .unwrap_or(job.text()?)
            .parse()
            .map_err(Failure::reject)?;
        Ok((number * number).to_string())
    }
    declare(client, "squares").await;
    let batch = (0..100).map(|number| Publication::to_queue("squares", number.to_string()));
    let published = client.publish(batch).await.unwrap();
    let long = publish(client, "squares", "long").await;
    let wrong = publish(client, "squares", "x").await;
    let mut worker = client
        .consumer("squares")
        .handle_with_result(square)
        .await
        .unwrap();
    assert_eq!(
        ended(client, "squares", long).await.result.unwrap().body,
        "144"
    );
    let dead = ended(client, "squares", wrong).await;
    assert_eq!(
        (dead.kind(), dead.traceback.as_str()),
        (Kind::Dead, "invalid digit found in string")
    );
    let summary = worker.drain().await.unwrap();
    assert_eq!(
        (
            summary.begun,
            summary.acknowledged,
            summary.nacked,
            summary.rejected
        ),
        (103, 101, 1, 1)
    );
    for number in [0, 7, 99] {
        let result = ended(client, "squares", published[number].message_id)
            .await
            .result;
        assert_eq!(result.unwrap().body, (number * number).to_string());
    }
}

async fn workers_that_stop_under_load_store_each_result_and_release_the_rest(client: &Client) {
    declare(client, "shifts").await;
    let mut published = Vec::new();
    for _ in 0..6 {
        let batch = (0..100).map(|number| Publication::to_queue("shifts", number.to_string()));
        published.extend(client.publish(batch).await.unwrap());
    }
    let mut acknowledged = 0;
    while acknowledged < published.len() as u64 {
        let (began, mut beginnings) = mpsc::channel(1);
        let count = move |job: Job| {
            let _ = began.try_send(());
            std::future::ready(Ok(job.delivery_count().to_string()))
        };
        let consumer = client.consumer("shifts").prefetch(100).concurrency(8);
        let mut worker = consumer.handle_with_result(count).await.unwrap();
        for _ in 0..(published.len() as u64 - acknowledged).div_ceil(100).min(3) {
            let began = tokio::time::timeout(PATIENCE, beginnings.recv()).await;
            began.expect("no job stays leased to a worker that has stopped");
        }
        acknowledged += worker.drain().await.unwrap().acknowledged;
    }
    for one in published.iter().step_by(7) {
        let status = ended(client, "shifts", one.message_id).await;
        assert_eq!(status.result.unwrap().body, "1");
    }
}

async fn a_result_that_cannot_be_stored_does_not_fail_the_ack(client: &Client) {
    client.create_namespace("tight").await.unwrap();
    let client = &client.with_namespace("tight");
    let quota = SetQuotaRequest {
        namespace: "tight".to_owned(),
        max_bytes: Some(RESULT_BYTES_MAX as u64 + 10_000),
        ..Default::default()
    };
    client.set_quota(quota).await.unwrap();
    declare(client, "sized").await;
    let zeros = |job: Job| async move { Ok(vec![0_u8; job.text()?.parse()?]) };
    let mut worker = client
        .consumer("sized")
        .handle_with_result(zeros)
        .await
        .unwrap();
    // The second result fills the quota.
    for (bytes, why_dropped) in [
        (RESULT_BYTES_MAX + 1, "exceeds 1 MiB"),
        (RESULT_BYTES_MAX, ""),
        (20_000, "quota"),
        // This one is small enough for the stream.
        (15_000, "quota"),
    ] {
        let id = publish(client, "sized", bytes.to_string()).await;
        let status = client
            .wait_for_message("sized", id, PATIENCE / 4)
            .await
            .unwrap();
        assert_eq!(
            (status.kind(), status.result.is_some()),
            (Kind::Done, why_dropped.is_empty()),
            "{bytes}"
        );
        assert!(status.result_dropped.contains(why_dropped), "{status:?}");
    }
    assert_eq!(worker.drain().await.unwrap().acknowledged, 4);
}

async fn a_cancel_reaches_the_handler_or_keeps_it_from_running(client: &Client) {
    declare(client, "endless").await;
    let running = publish(client, "endless", "running").await;
    let keyed = publish(client, "endless", Message::new("keyed").group_key("ada")).await;
    let buffered = publish(client, "endless", "buffered").await;
    let (begun, mut begins) = mpsc::channel(3);
    let handler = move |job: Job| {
        let begun = begun.clone();
        async move {
            begun.send(job.message_id()).await?;
            job.cancel_requested().cancelled().await;
            Err("cancelled".into())
        }
    };
    let mut worker = client
        .consumer("endless")
        .prefetch(3)
        .handle(handler)
        .await
        .unwrap();
    assert_eq!(begins.recv().await, Some(running));
    for id in [keyed, buffered] {
        client.cancel_message("endless", id).await.unwrap();
    }
    assert_eq!(
        ended(client, "endless", buffered).await.kind(),
        Kind::Cancelled
    );
    assert!(
        client
            .cancel_message("endless", running)
            .await
            .unwrap()
            .cancel_requested
    );
    for id in [running, keyed] {
        assert_eq!(ended(client, "endless", id).await.kind(), Kind::Cancelled);
    }
    assert_eq!(worker.drain().await.unwrap().begun, 1);
}

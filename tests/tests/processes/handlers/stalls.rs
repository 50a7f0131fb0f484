//! A handler that hangs, a next stage that is full, and programs that start again.

use std::future::pending;
use std::sync::Arc;

use ticketrail_client::{Client, Job, Message, Publication, QueueOptions, StreamPosition};
use ticketrail_proto::v1::end_leases_request::Holder;
use ticketrail_tests::cluster::{Cluster, millis, secs};
use tokio::sync::Notify;

use super::{Seen, client, complete, drained, log, publish, stats_when};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn work_goes_on_and_nothing_is_dropped_silently() {
    log::keep();
    let cluster = Cluster::start().await;
    let client = client(&cluster).await;
    tokio::join!(
        an_ended_lease_frees_the_only_handler_and_its_key(&cluster, &client),
        a_handler_that_settles_by_itself_runs_to_its_end(&cluster, &client),
        a_transform_logs_a_duplicate_and_stops_at_a_full_queue(&cluster, &client),
        a_used_opening_continues_after_the_last_message(&cluster, &client),
        a_tuned_setting_is_logged_once(&client),
        a_stored_position_fits_only_its_stream(&client),
    );
}

async fn an_ended_lease_frees_the_only_handler_and_its_key(cluster: &Cluster, client: &Client) {
    cluster.queue("hung").create().await;
    for body in ["0", "1"] {
        let message = Message::new(body).group_key("ada");
        client.publish_to("hung", message).await.unwrap();
    }
    let (seen, begun) = (Seen::default(), Arc::new(Notify::new()));
    let (noted, begins) = (seen.clone(), begun.clone());
    let work = move |job: Job| {
        let hangs = noted.counts().is_empty();
        noted.note(&job);
        begins.notify_one();
        async move { if hangs { pending().await } else { Ok(()) } }
    };
    let consumer = client.consumer("hung").key_prefetch(2);
    let mut worker = consumer.handle(work).await.unwrap();
    begun.notified().await;
    let everybody = Holder::Everybody(true);
    client.end_leases("hung", everybody).await.unwrap();
    stats_when(cluster, "hung", "both", |stats| stats.acknowledged == 2).await;
    let summary = drained(&mut worker).await;
    complete(&summary);
    assert_eq!(
        (seen.counts(), summary.lost),
        (vec![vec![1, 1], vec![1]], 1)
    );
}

async fn a_handler_that_settles_by_itself_runs_to_its_end(cluster: &Cluster, client: &Client) {
    cluster.queue("early").create().await;
    publish(client, "early", 1).await;
    let own = client.clone();
    let work = move |job: Job| {
        let client = own.clone();
        async move {
            client.ack("early", [job.receipt()]).await?;
            // The work takes longer than the grace of an ended lease.
            tokio::time::sleep(secs(3)).await;
            Ok(())
        }
    };
    let mut worker = client.consumer("early").handle(work).await.unwrap();
    stats_when(cluster, "early", "the ack", |stats| stats.acknowledged == 1).await;
    assert_eq!(drained(&mut worker).await.acknowledged, 1);
}

async fn a_transform_logs_a_duplicate_and_stops_at_a_full_queue(
    cluster: &Cluster,
    client: &Client,
) {
    cluster.queue("stage").create().await;
    let small = QueueOptions::new().max_messages(1);
    client.declare_queue("next", small).await.unwrap();
    for id in ["a", "a", "b"] {
        client.publish_to("stage", id).await.unwrap();
    }
    let pass_on = async |job: Job| {
        let result = Message::new("").deduplication_id(job.text()?);
        Ok(vec![Publication::to_queue("next", result)])
    };
    let consumer = client.consumer("stage").job_timeout(millis(1));
    let mut worker = consumer
        .drain_timeout(secs(1))
        .transform(pass_on)
        .await
        .unwrap();
    log::says("stage", "a result is not stored").await;
    stats_when(cluster, "stage", "the third", |_| {
        worker.summary().begun == 3
    })
    .await;
    let summary = drained(&mut worker).await;
    assert_eq!((summary.interrupted, summary.nacked), (1, 0));
    assert_eq!(log::lines("stage", "a result is not stored").len(), 1);
}

async fn a_used_opening_continues_after_the_last_message(cluster: &Cluster, client: &Client) {
    cluster.queue("clicks").create().await;
    let opened = client.open_producer("web").await.unwrap();
    let mut producers = Vec::new();
    for sequence in [1, 2] {
        let producer = client.producer().opened(opened.clone());
        let producer = producer.start().await.unwrap();
        let confirm = producer.publish("clicks", "click").await.unwrap();
        assert_eq!(confirm.await.unwrap().sequence, sequence);
        producers.push(producer);
    }
    let late = producers[0].publish("clicks", "click").await.unwrap();
    assert_eq!(late.await.unwrap_err().reason(), "PRODUCER_FENCED");
    assert_eq!(cluster.stats("clicks").await.published, 2);
}

async fn a_tuned_setting_is_logged_once(client: &Client) {
    let options = |deliveries| QueueOptions::new().max_deliveries(deliveries);
    client.declare_queue("tuned", options(3)).await.unwrap();
    client
        .update_queue("tuned", options(5).into(), ["max_deliveries"])
        .await
        .unwrap();
    for _ in 0..2 {
        client.declare_queue("tuned", options(3)).await.unwrap();
    }
    assert_eq!(log::lines("tuned", "max_deliveries").len(), 1);
}

async fn a_stored_position_fits_only_its_stream(client: &Client) {
    let create = async || {
        let options = QueueOptions::new().max_messages(10);
        client.declare_stream("sales", options).await.unwrap();
        publish(client, "sales", 2).await;
    };
    create().await;
    let mut reader = client.read_stream("sales", StreamPosition::Earliest);
    let position = reader.next().await.unwrap().unwrap().next_position();
    assert_eq!(reader.next_position(), Some(position));
    let resume = || client.resume_stream("sales", position.to_string().parse().unwrap());
    assert_eq!(resume().next().await.unwrap().unwrap().offset(), 1);
    client.delete_queue("sales").await.unwrap();
    create().await;
    let error = resume().next().await.unwrap().unwrap_err();
    assert_eq!(error.reason(), "POSITION_OUT_OF_RANGE");
}

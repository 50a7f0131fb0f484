//! What the author of a service meets: its own error types, its log, its health check, and "for ever" as a duration.

use std::error::Error;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use anyhow::Context as _;
use ticketrail_client::{Client, ClientOptions, Failure, Job, Message, Publication, Wanted};
use ticketrail_tests::cluster::{Cluster, millis, until};

use super::{PATIENCE, client, complete, drained, log, publish};

const SECRET: &str = "4111111111111111";

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn a_service_gets_few_words_and_the_right_ones() {
    log::keep();
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    let client = client(&cluster).await;
    tokio::join!(
        each_failure_is_one_line(&cluster, &client),
        a_handler_returns_an_error_of_its_own(&cluster, &client),
        debug_is_short_and_has_no_body(&cluster, &client),
        a_refusal_names_the_queue(&cluster, &client),
        a_handler_that_blocks_its_thread_is_not_counted_either(&cluster, &client),
        the_longest_duration_is_for_ever_or_refused(&cluster),
    );
}

async fn each_failure_is_one_line(cluster: &Cluster, client: &Client) {
    cluster.queue("lines.dead").create().await;
    let queue = cluster.queue("lines").dead_letters_to("lines.dead");
    let queue = queue.max_deliveries(2).retry_after(millis(20));
    queue.create().await;
    let id = client.publish_to("lines", SECRET).await.unwrap().message_id;
    let work = |_| async { Err(Failure::new("the bank\nis closed")) };
    let at = format!("at={}:{}:", file!(), line!() - 1);
    let mut worker = client.consumer("lines").handle(work).await.unwrap();
    let dead = cluster.stats_when("lines.dead", "a dead letter", |stats| stats.ready == 1);
    dead.await;
    drained(&mut worker).await;
    let lines = log::lines("lines", "");
    assert_eq!(lines.len(), 2, "{lines:#?}");
    let own = [
        ["try 1 of 2", "again in 20 ms"],
        ["try 2 of 2", "now a dead letter in `lines.dead`"],
    ];
    let id = format!("message_id={id} ");
    for (line, [attempt, then]) in lines.iter().zip(own) {
        for words in [attempt, then, &id, &at, r"the bank\nis closed"] {
            assert!(line.contains(words), "no {words:?} in {line}");
        }
        assert!(!line.contains(SECRET), "{line}");
    }
}

async fn a_handler_returns_an_error_of_its_own(cluster: &Cluster, client: &Client) {
    async fn with_anyhow(job: Job) -> anyhow::Result<()> {
        job.text()?.parse::<u32>().context("no table")?;
        Ok(())
    }
    async fn with_a_box(job: Job) -> Result<(), Box<dyn Error>> {
        tokio::task::yield_now().await;
        job.text()?.parse::<u32>()?;
        Ok(())
    }
    for (queue, context) in [("anyhow", "no table: "), ("boxed", "")] {
        cluster.queue(queue).max_deliveries(1).create().await;
        let batch = ["7", "x"].map(|body| Publication::to_queue(queue, body));
        client.publish(batch).await.unwrap();
        let worker = match queue {
            "anyhow" => client.consumer(queue).try_handle(with_anyhow).await,
            _ => client.consumer(queue).try_handle(with_a_box).await,
        };
        let done = cluster.stats_when(queue, "both to be settled", |stats| {
            (stats.acknowledged, stats.parked) == (1, 1)
        });
        done.await;
        drained(&mut worker.unwrap()).await;
        let failures = cluster.peek_all(queue).await.remove(0).failures.unwrap();
        let reason = format!("{context}invalid digit found in string");
        assert_eq!(failures.reason, reason);
        assert_eq!(log::lines(queue, r#"then="parked""#).len(), 1);
    }
}

async fn debug_is_short_and_has_no_body(cluster: &Cluster, client: &Client) {
    cluster.queue("shown").create().await;
    let order = || Message::new(SECRET.repeat(100)).header("card", SECRET);
    let batch = (0..50).map(|_| Publication::to_queue("shown", order()));
    client.publish(batch).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let confirm = producer.publish("shown", order()).await.unwrap();
    let received = client.receive("shown", Wanted::up_to(1)).await.unwrap();
    let builder = client.consumer("shown").prefetch(10);
    let mut consumer = builder.clone().start().await.unwrap();
    let leased = consumer.next().await.unwrap().unwrap();
    let (jobs, mut shown_jobs) = tokio::sync::mpsc::channel(100);
    let work = move |job: Job| {
        let sent = jobs.try_send(format!("{job:?}"));
        async move { Ok(sent?) }
    };
    let mut worker = builder.clone().handle(work).await.unwrap();
    let job = shown_jobs.recv().await.unwrap();
    assert!(job.starts_with(r#"Job { queue: "shown", "#), "{job}");
    assert!(job.ends_with("body_bytes: 1600, .. }"), "{job}");
    let handles: [&dyn std::fmt::Debug; 11] = [
        client,
        &client.producer(),
        &producer,
        &confirm,
        &received[0],
        &builder,
        &consumer,
        &consumer.queue(),
        &leased,
        &worker,
        &worker.health(),
    ];
    let shown = handles.map(|handle| format!("{handle:?}"));
    for text in shown.iter().chain([&format!("{:?}", leased.ack())]) {
        assert!(text.len() < 200 && !text.contains(SECRET), "{text}");
    }
    drained(&mut worker).await;
    consumer.close().await.unwrap();
}

async fn a_refusal_names_the_queue(cluster: &Cluster, client: &Client) {
    cluster.queue("refused").create().await;
    let misspelt = client.consumer("refuzed").start().await.unwrap_err();
    assert!(misspelt.message().contains("`refuzed`"), "{misspelt}");
    let worker = client.consumer("refused").handle(|_| async { Ok(()) });
    let mut worker = worker.await.unwrap();
    let health = worker.health();
    health.check().unwrap();
    client.delete_queue("refused").await.unwrap();
    log::says("refused", "consumer ended").await;
    let ended = worker.drain().await.unwrap_err();
    assert!(health.has_ended());
    for error in [ended, health.check().unwrap_err()] {
        assert_eq!(error.reason(), "QUEUE_NOT_FOUND");
        assert_eq!(error.metadata("queue"), Some("refused"));
        assert!(error.message().contains("`refused`"), "{error}");
    }
}

async fn a_handler_that_blocks_its_thread_is_not_counted_either(
    cluster: &Cluster,
    client: &Client,
) {
    cluster.queue("blocks").create().await;
    publish(client, "blocks", 1).await;
    let (may_end, blocked) = mpsc::channel::<()>();
    let lost = Arc::new(Mutex::new(None));
    let (blocked, noted) = (Mutex::new(blocked), lost.clone());
    let work = move |job: Job| {
        *noted.lock().unwrap() = Some(job.lease_lost());
        let _ = tokio::task::block_in_place(|| blocked.lock().unwrap().recv());
        async { Ok(()) }
    };
    let worker = client.consumer("blocks").drain_timeout(Duration::ZERO);
    let mut worker = worker.handle(work).await.unwrap();
    let look = async || lost.lock().unwrap().clone().ok_or("not yet");
    let lost = until("the handler to begin", PATIENCE, look).await;
    let summary = drained(&mut worker).await;
    complete(&summary);
    assert_eq!((summary.interrupted, lost.is_cancelled()), (1, true));
    drop(may_end);
    assert_eq!(cluster.peek_all("blocks").await[0].delivery_count, 0);
}

async fn the_longest_duration_is_for_ever_or_refused(cluster: &Cluster) {
    const MAX: Duration = Duration::MAX;
    cluster.queue("ever").create().await;
    let options = ClientOptions::new().timeout(MAX).unreachable_max(MAX);
    let client = options.connect_lazy([cluster.address(1)]).unwrap();
    let producer = client.producer().give_up_after(MAX).start().await.unwrap();
    let confirm = producer.publish("ever", "1").await.unwrap();
    confirm.await.unwrap();
    producer.close().await.unwrap();
    let builder = client.consumer("ever").give_up_after(MAX);
    let worker = builder.clone().job_timeout(MAX).drain_timeout(MAX);
    let mut worker = worker.handle(|_| async { Ok(()) }).await.unwrap();
    let done = cluster.stats_when("ever", "the work", |stats| stats.acknowledged == 1);
    done.await;
    drained(&mut worker).await;

    let receive = async |wanted| client.receive("ever", wanted).await.unwrap_err();
    let send = async |message| client.publish_to("ever", message).await.unwrap_err();
    for error in [
        builder.lease(MAX).start().await.unwrap_err(),
        receive(Wanted::up_to(1).wait(MAX)).await,
        receive(Wanted::up_to(1).max_batch_wait(MAX)).await,
        receive(Wanted::up_to(1).lease(MAX)).await,
        send(Message::new("1").delay(MAX)).await,
        send(Message::new("1").ttl(MAX)).await,
    ] {
        assert_eq!(error.reason(), "INVALID_FIELD", "{error}");
    }
}

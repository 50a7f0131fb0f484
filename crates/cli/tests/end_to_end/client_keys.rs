//! Keys, deduplication ids and transactions through the client library, on the cluster that `client.rs` starts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_client::{
    Client, Delivery, Failure, Job, Message, Publication, QueueOptions, QueueStats, Reason,
    RefusedItem, RejectPolicy, Transaction, Wanted,
};

const PATIENCE: Duration = Duration::from_secs(40);

pub(crate) async fn all(client: &Client) {
    a_worker_keeps_the_order_of_keys_through_failures(client).await;
    a_producer_goes_on_after_a_duplicate(client).await;
    a_transaction_names_each_wrong_item_and_is_done_once(client).await;
    a_transform_has_each_output_once(client).await;
}

/// A queue that retries at once.
async fn declare(client: &Client, queue: &str, options: QueueOptions) {
    let options = options.retry_backoff(Duration::ZERO);
    client.declare_queue(queue, options).await.unwrap();
}

async fn until(client: &Client, queue: &str, holds: impl Fn(&QueueStats) -> bool) {
    let reached = async {
        while !holds(&client.queue_stats(queue).await.unwrap()) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, reached).await.expect(queue);
}

async fn receive(client: &Client, queue: &str, count: u32) -> Vec<Delivery> {
    client.receive(queue, Wanted::up_to(count)).await.unwrap()
}

async fn a_worker_keeps_the_order_of_keys_through_failures(client: &Client) {
    declare(client, "keyed", QueueOptions::new()).await;
    let batch = (0..100).map(|number| {
        let message = Message::new(number.to_string()).group_key(format!("k{}", number % 4));
        Publication::to_queue("keyed", message)
    });
    client.publish(batch).await.unwrap();
    let waiting = client.keys("keyed").await.unwrap();
    assert_eq!((waiting.total, waiting.keys[0].waiting), (4, 24));

    let calls = Arc::new(Mutex::new(BTreeMap::<String, Vec<u32>>::new()));
    let busy = Arc::new(Mutex::new(BTreeSet::new()));
    let noted = calls.clone();
    let handler = move |job: Job| {
        let (calls, busy) = (noted.clone(), busy.clone());
        async move {
            let key = job.group_key().unwrap().to_owned();
            let number: u32 = job.text()?.parse()?;
            assert!(busy.lock().unwrap().insert(key.clone()), "two of {key}");
            tokio::time::sleep(Duration::from_millis(1)).await;
            busy.lock().unwrap().remove(&key);
            calls.lock().unwrap().entry(key).or_default().push(number);
            match (number % 7, job.delivery_count()) {
                (0, 1) => Err(Failure::new("once")),
                (3, _) => Err(Failure::reject("never")),
                _ => Ok(()),
            }
        }
    };
    let consumer = client.consumer("keyed").concurrency(8).key_prefetch(10);
    let mut worker = consumer.handle(handler).await.unwrap();
    until(client, "keyed", |stats| {
        stats.acknowledged + stats.dropped == 100
    })
    .await;
    assert_eq!(worker.drain().await.unwrap().panicked, 0);
    for (first, called) in (0..).zip(calls.lock().unwrap().values_mut()) {
        called.dedup();
        assert_eq!(*called, Vec::from_iter((first..100).step_by(4)));
    }
}

async fn a_producer_goes_on_after_a_duplicate(client: &Client) {
    declare(client, "unique", QueueOptions::new()).await;
    let producer = client.producer().start().await.unwrap();
    let mut confirms = Vec::new();
    for id in ["a", "b", "a", "c"] {
        let message = Message::new("job").deduplication_id(id);
        confirms.push(producer.publish("unique", message).await.unwrap());
    }
    let published = futures::future::try_join_all(confirms).await.unwrap();
    producer.close().await.unwrap();
    let duplicates = Vec::from_iter(published.iter().map(|one| one.duplicate));
    assert_eq!(duplicates, [false, false, true, false]);
    assert_eq!(published[2].message_id, published[0].message_id);
    let received = receive(client, "unique", 10).await;
    let ids = Vec::from_iter(received.iter().filter_map(Delivery::deduplication_id));
    assert_eq!(ids, ["a", "b", "c"]);
}

async fn a_transaction_names_each_wrong_item_and_is_done_once(client: &Client) {
    declare(client, "tx.in", QueueOptions::new()).await;
    declare(client, "tx.out", QueueOptions::new().max_messages(1)).await;
    for body in ["one", "two"] {
        client.publish_to("tx.in", body).await.unwrap();
    }
    let inputs = receive(client, "tx.in", 2).await;
    let first = Transaction::new().ack(inputs[0].receipt());
    let first = first.publish_to("tx.out", "result").request_id("first");
    let done = client.transact(first.clone()).await.unwrap();
    let again = client.transact(first).await.unwrap();
    assert!(!done.duplicate && again.duplicate);
    assert_eq!(done.published[0].message_id, again.published[0].message_id);

    let wrong = Transaction::new()
        .ack(inputs[1].receipt())
        .ack(inputs[0].receipt())
        .publish_to("tx.out", "too many")
        .publish_to("tx.nowhere", "lost");
    let error = client.transact(wrong).await.unwrap_err();
    assert!(error.is(Reason::TransactionRefused), "{error}");
    assert!(!error.is_retryable() && !error.is_outcome_unknown());
    let named = |items: &[RefusedItem]| {
        let told = |item: &RefusedItem| format!("{} {}", item.index, item.error.reason());
        Vec::from_iter(items.iter().map(told))
    };
    assert_eq!(named(error.refused_settlements()), ["1 ALREADY_SETTLED"]);
    let refused = named(error.refused_publications());
    assert_eq!(refused, ["0 QUEUE_FULL", "1 UNROUTABLE"]);
    assert_eq!(client.queue_stats("tx.in").await.unwrap().acknowledged, 1);
}

async fn a_transform_has_each_output_once(client: &Client) {
    let parks = QueueOptions::new().on_reject(RejectPolicy::Park);
    declare(client, "raw", parks.max_deliveries(2)).await;
    declare(client, "cooked", QueueOptions::new().max_messages(3)).await;
    for body in ["nothing", "astray", "1", "2", "3", "4", "5"] {
        client.publish_to("raw", body).await.unwrap();
    }
    let cook = async |job: Job| {
        let output = |queue| vec![Publication::to_queue(queue, job.body().clone())];
        match (job.text()?, job.delivery_count()) {
            ("nothing", _) => Ok(Vec::new()),
            ("astray", _) => Ok(output("nowhere")),
            ("2", 1) => Err(Failure::new("burnt")),
            _ => Ok(output("cooked")),
        }
    };
    let mut worker = client.consumer("raw").transform(cook).await.unwrap();
    // The worker waits for room.
    until(client, "cooked", |stats| stats.ready == 3).await;
    let mut cooked = receive(client, "cooked", 3).await;
    let receipts = Vec::from_iter(cooked.iter().map(Delivery::receipt));
    client.ack("cooked", receipts).await.unwrap();
    until(client, "raw", |raw| {
        (raw.acknowledged, raw.parked) == (6, 1)
    })
    .await;
    let summary = worker.drain().await.unwrap();
    assert_eq!((summary.acknowledged, summary.nacked), (6, 3));
    cooked.extend(receive(client, "cooked", 10).await);
    let mut bodies = Vec::from_iter(cooked.iter().map(|one| one.text().unwrap()));
    bodies.sort_unstable();
    assert_eq!(bodies, ["1", "2", "3", "4", "5"]);
}

//! Gentle traffic for `dev --demo`: orders and tasks, a few a second, of which some fail.

use std::time::Duration;

use serde_json::json;
use ticketrail_client::{
    Client, ClientOptions, DeadLetterTarget, Labels, Leased, Message, QueueSettings, Reason,
    Result, RetryBackoff,
};
use tokio::task::{JoinHandle, JoinSet};

use super::say;

const ORDERS: &str = "demo.orders";
const TASKS: &str = "demo.tasks";
const DEAD: &str = "demo.orders.dead";
/// The label that marks the demo's queues: it acknowledges everything in them, and users may have queues of the same names.
const LABEL: (&str, &str) = ("tr.demo", "yes");
/// The interval between orders; every second order comes with a task.
const ORDER_EVERY: Duration = Duration::from_millis(350);
/// How long the demo keeps retrying: long enough to outlast any outage that the user causes.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);
/// The pause between attempts to set everything up.
const TRY_AGAIN: Duration = Duration::from_secs(1);
/// One in this many deliveries is nacked. The next constant does the same for rejects.
const NACK_ONE_IN: u32 = 12;
const REJECT_ONE_IN: u32 = 60;

/// Runs until it is aborted.
pub(super) fn start(options: ClientOptions, endpoints: Vec<String>) -> JoinHandle<()> {
    tokio::spawn(async move {
        loop {
            // Failed writes below are ignored: the demo keeps running even if the terminal is gone.
            match traffic(options.clone(), &endpoints).await {
                Ok(Ended::ForNow) => {}
                Ok(Ended::NotItsQueue(name)) => {
                    let (key, text) = LABEL;
                    let _ = say(&format!(
                        "the demo does not run: it would take all messages of `{name}`, and that queue is not known as the demo's. To give \
                         it to the demo, run `ticketrail queue label {name} {key}={text}` and start again"
                    ));
                    return;
                }
                Err(error) if error.is(Reason::NotLoggedIn) => {
                    let _ = say(&format!("the demo ends: {error}"));
                    return;
                }
                Err(error) => drop(say(&format!("the demo pauses: {error}"))),
            }
            tokio::time::sleep(TRY_AGAIN).await;
        }
    })
}

/// Why the traffic ended without an error.
enum Ended {
    ForNow,
    /// A queue of this name exists, but was not created by the demo.
    NotItsQueue(&'static str),
}

async fn traffic(options: ClientOptions, endpoints: &[String]) -> Result<Ended> {
    let client = options
        .timeout(Duration::from_secs(10))
        .connect_lazy(endpoints)?;
    let mut missing = Vec::new();
    for (name, settings) in queues() {
        match client.get_queue(name).await {
            // Reuse a queue that has the demo's label, even if the user has changed its settings.
            Ok(there) if there.labels.contains_key(LABEL.0) => {}
            // An existing dead-letter queue is safe to share, since the demo consumes nothing from it.
            Ok(_) if name == DEAD => {}
            Ok(_) => return Ok(Ended::NotItsQueue(name)),
            Err(error) if error.reason() == "QUEUE_NOT_FOUND" => missing.push((name, settings)),
            Err(error) => return Err(error),
        }
    }
    for (name, settings) in missing {
        let labels = Labels::from([(LABEL.0.to_owned(), LABEL.1.to_owned())]);
        client
            .create_queue_with_labels(name, settings, labels)
            .await?;
    }
    let _ = say(&format!(
        "the demo publishes to {ORDERS} and {TASKS}; rejected orders go to {DEAD}"
    ));
    let mut work = JoinSet::new();
    work.spawn(produce(client.clone()));
    for queue in [ORDERS, ORDERS, TASKS] {
        work.spawn(consume(client.clone(), queue));
    }
    // When one task ends, all are stopped and restarted together.
    match work.join_next().await {
        Some(Ok(Err(error))) => Err(error),
        _ => Ok(Ended::ForNow),
    }
}

fn queues() -> [(&'static str, QueueSettings); 3] {
    let second = |seconds| Some(prost_types::Duration { seconds, nanos: 0 });
    let orders = QueueSettings {
        max_deliveries: Some(5),
        dead_letter: Some(DeadLetterTarget {
            exchange: String::new(),
            routing_key: Some(DEAD.to_owned()),
        }),
        retry_backoff: Some(RetryBackoff {
            base: second(1),
            factor: Some(2.0),
            max: second(30),
            ..Default::default()
        }),
        ..Default::default()
    };
    [
        (DEAD, QueueSettings::default()),
        (ORDERS, orders),
        (TASKS, QueueSettings::default()),
    ]
}

async fn produce(client: Client) -> Result<()> {
    let producer = client
        .producer()
        .give_up_after(GIVE_UP_AFTER)
        .start()
        .await?;
    let mut every = tokio::time::interval(ORDER_EVERY);
    for number in 1_u64.. {
        every.tick().await;
        producer.publish(ORDERS, order(number)).await?;
        if number.is_multiple_of(2) {
            producer
                .publish(TASKS, format!("resize photo {number}"))
                .await?;
        }
    }
    producer.close().await
}

fn order(number: u64) -> Message {
    const ITEMS: [&str; 5] = ["coffee", "tea", "cake", "soup", "bread"];
    let item = ITEMS[rand::random_range(0..ITEMS.len())];
    let body = json!({ "order": number, "item": item, "amount": rand::random_range(1..5) });
    Message::new(body.to_string())
        .content_type("application/json")
        .header("shop", "demo")
}

async fn consume(client: Client, queue: &'static str) -> Result<()> {
    let builder = client
        .consumer(queue)
        .prefetch(4)
        .name("demo")
        .give_up_after(GIVE_UP_AFTER);
    let mut consumer = builder.start().await?;
    while let Some(delivery) = consumer.next().await {
        // Simulates work.
        tokio::time::sleep(Duration::from_millis(rand::random_range(20..250))).await;
        settle(queue, delivery?).await?;
    }
    Ok(())
}

async fn settle(queue: &str, delivery: Leased) -> Result<()> {
    let outcome = match queue {
        ORDERS if rand::random_ratio(1, REJECT_ONE_IN) => delivery.reject(),
        ORDERS if rand::random_ratio(1, NACK_ONE_IN) => delivery.nack(),
        _ => delivery.ack(),
    };
    // A lost lease only means that the message comes again.
    outcome.await.map(drop)
}

//! An active consumer of the Rust client moves to the leader of a quiet cluster, and its program does not notice.

use std::ops::Range;

use ticketrail_client::{Client, ClientOptions, Consumer, Leased, Publication, SettleOutcome};
use ticketrail_proto::v1;
use ticketrail_tests::cluster::{secs, until};
use tokio::time::timeout;

use crate::support::{Cluster, PATIENCE};

/// Messages between two looks at the consumer: so many that the pauses do not make it seem idle.
const ROUND: u64 = 50;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_active_consumer_moves_to_the_leader_and_gets_each_message_once() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    // The consumer has its own client, so that it must find the leader itself.
    let (own, client) = (connect(&cluster).await, connect(&cluster).await);
    let leader = async || cluster.nodes[cluster.leader().await].id;
    let (mut consumer, before) = until("a consumer on a follower", PATIENCE, async || {
        // With a fixed prefetch and a long lease, a slow machine causes no redelivery.
        let options = own.consumer("orders").prefetch(200).lease(secs(600));
        // Each batch takes a commit, and a busy machine does not reach the product's rate.
        let consumer = options.active_from(1).start().await.unwrap();
        let before = listed(&client, &consumer.queue().name()).await;
        if before.node_id == leader().await {
            consumer.close().await.unwrap();
            return Err("it was the leader's turn");
        }
        Ok((consumer, before))
    })
    .await;
    let queue = consumer.queue().name();
    publish(&client, &queue, 0..1).await;
    let held = next(&mut consumer, 0).await;

    let (mut sent, mut acks) = (1, Vec::new());
    let mut round = async || {
        let numbers = sent..sent + ROUND;
        sent = numbers.end;
        let consuming = async {
            for number in numbers.clone() {
                // Awaited only at the end, so that the move meets acks that are under way.
                acks.push(next(&mut consumer, number).await.ack());
            }
        };
        tokio::join!(publish(&client, &queue, numbers.clone()), consuming);
        sent
    };
    let after = until("the consumer to move to the leader", PATIENCE, async || {
        let sent = round().await;
        let now = listed(&client, &queue).await;
        match now.node_id == leader().await {
            true => Ok(now),
            false => Err(format!("on node {} after {sent} messages", now.node_id)),
        }
    })
    .await;
    // Whatever the move has doubled would arrive before these.
    let sent = round().await;
    assert_eq!(after.session_id, before.session_id);

    assert!(!held.lease_lost().is_cancelled());
    acks.push(held.ack());
    for ack in acks {
        let outcome = timeout(PATIENCE, ack).await.unwrap().unwrap();
        // An ack is repeated if its stream ends before the answer.
        let done = [SettleOutcome::Ok, SettleOutcome::AlreadySettled];
        assert!(done.contains(&outcome), "{outcome:?}");
    }
    let stats = cluster.stats(0, &queue).await;
    assert_eq!((stats.published, stats.acknowledged), (sent, sent));
}

async fn connect(cluster: &Cluster) -> Client {
    let nodes = cluster.nodes.iter();
    let endpoints = nodes.map(|node| node.client_address.as_str());
    let options = ClientOptions::new().timeout(PATIENCE);
    options.connect(endpoints).await.unwrap()
}

/// Publishes one by one, since it is the number of batches that makes a consumer active.
async fn publish(client: &Client, queue: &str, numbers: Range<u64>) {
    for number in numbers {
        let one = Publication::to_queue(queue, number.to_string());
        client.publish([one]).await.unwrap();
    }
}

/// The next message, which must be the first delivery of this number.
async fn next(consumer: &mut Consumer, number: u64) -> Leased {
    let next = timeout(PATIENCE, consumer.next()).await.unwrap();
    let leased = next.unwrap().unwrap();
    assert_eq!(leased.text().unwrap(), number.to_string());
    assert_eq!(leased.delivery_count(), 1, "of message {number}");
    leased
}

/// The only consumer of a queue, as the cluster lists it.
async fn listed(client: &Client, queue: &str) -> v1::QueueConsumer {
    until("one consumer to be listed", PATIENCE, async || {
        let request = v1::ListConsumersRequest {
            queue: queue.to_owned(),
            ..Default::default()
        };
        let queues = client.list_consumers(request).await.unwrap().queues;
        let mut all: Vec<_> = queues.into_iter().flat_map(|one| one.consumers).collect();
        match all.len() {
            1 => Ok(all.remove(0)),
            _ => Err(all),
        }
    })
    .await
}

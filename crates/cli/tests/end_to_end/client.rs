//! The client library against real nodes: what unit tests of its parts cannot show.

use std::time::Duration;

use ticketrail_client::{
    Client, ClientOptions, Failure, Message, Publication, QueueSettings, Reason, SettleOutcome,
    Settlement, Wanted,
};

use crate::dev::{Dev, base_port};

const PATIENCE: Duration = Duration::from_secs(20);

#[tokio::test(flavor = "multi_thread")]
async fn promises_of_the_library() {
    let folder = tempfile::tempdir().unwrap();
    let mut dev = Dev::start(folder.path(), base_port());
    let client = Client::connect([&dev.endpoints]).await.unwrap();
    for queue in [
        "pipeline", "fenced", "repeated", "close", "attempts", "later", "session",
    ] {
        client
            .create_queue(queue, QueueSettings::default())
            .await
            .unwrap();
    }
    a_refused_message_fails_alone_and_the_others_keep_their_order(&client).await;
    a_producer_waits_while_its_queue_is_full(&client).await;
    a_named_producer_is_fenced_by_the_next_one(&client).await;
    a_batch_that_is_repeated_by_its_id_is_stored_once(&client).await;
    closing_gives_back_without_counting(&client).await;
    a_slow_consumer_keeps_what_it_has_not_begun(&client).await;
    a_repeated_attempt_gets_the_same_leases(&client).await;
    a_handler_may_say_not_now(&client).await;
    a_queue_of_its_own_ends_with_its_consumer(&client).await;
    crate::client_short::all(&dev).await;
    crate::client_streams::all(&client).await;
    crate::client_keys::all(&client).await;
    crate::client_results::all(&client).await;
    a_session_outlives_its_node(&client, &mut dev).await;
}

async fn a_refused_message_fails_alone_and_the_others_keep_their_order(client: &Client) {
    let producer = client.producer().start().await.unwrap();
    let mut confirms = Vec::new();
    for number in 0..500 {
        let queue = if number == 200 { "nowhere" } else { "pipeline" };
        let message = match number {
            300 => Message::new("").group_key("k".repeat(129)),
            400 => Message::new(vec![0; 2 << 20]),
            // Larger than the frame limit, so it is never decoded.
            401 => Message::new(vec![0; 7 << 20]),
            _ => number.to_string().into(),
        };
        confirms.push(producer.publish(queue, message).await.unwrap());
    }
    let mut refused = Vec::new();
    for (number, confirm) in confirms.into_iter().enumerate() {
        if let Err(error) = confirm.await {
            assert!(!error.is_outcome_unknown(), "{number}: {error}");
            refused.push((number, error.reason().to_owned()));
        }
    }
    let expected = [
        (200, "UNROUTABLE"),
        (300, "INVALID_FIELD"),
        (400, "INVALID_FIELD"),
        (401, "INVALID_FIELD"),
    ];
    assert_eq!(
        refused,
        expected.map(|(number, reason)| (number, reason.to_owned()))
    );
    producer.close().await.unwrap();

    let mut consumer = client.consumer("pipeline").start().await.unwrap();
    for number in (0..500).filter(|number| ![200, 300, 400, 401].contains(number)) {
        let delivery = next(&mut consumer).await;
        assert_eq!(*delivery.body(), number.to_string());
        delivery.ack();
    }
    consumer.close().await.unwrap();
    assert_eq!(
        client.queue_stats("pipeline").await.unwrap().acknowledged,
        496
    );
}

async fn a_producer_waits_while_its_queue_is_full(client: &Client) {
    let settings = QueueSettings {
        max_messages: Some(5),
        max_bytes: Some(10_000),
        ..Default::default()
    };
    client.create_queue("small", settings).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    let mut confirms = Vec::new();
    for number in 0..20 {
        let body = match number {
            7 => vec![0; 20_000],
            _ => number.to_string().into_bytes(),
        };
        confirms.push(producer.publish("small", body).await.unwrap());
    }
    let is_full = async {
        while producer.setbacks().queue_full == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(PATIENCE, is_full)
        .await
        .expect("the producer finds the queue full");
    assert_eq!(client.queue_stats("small").await.unwrap().ready, 5);

    let mut consumer = client.consumer("small").start().await.unwrap();
    for number in (0..20).filter(|number| *number != 7) {
        let delivery = next(&mut consumer).await;
        assert_eq!(*delivery.body(), number.to_string());
        delivery.ack();
    }
    for (number, confirm) in confirms.into_iter().enumerate() {
        // A message that can never fit is refused, and the others do not wait for it.
        let refused = confirm.await.err().map(|error| error.reason().to_owned());
        let too_small = (number == 7).then_some("QUEUE_TOO_SMALL");
        assert_eq!(refused.as_deref(), too_small);
    }
    producer.close().await.unwrap();
    consumer.close().await.unwrap();
}

async fn a_named_producer_is_fenced_by_the_next_one(client: &Client) {
    let first = client.producer().name("shop").start().await.unwrap();
    let stored = first.publish("fenced", "one").await.unwrap().await.unwrap();
    assert_eq!(
        (stored.sequence, stored.queues, stored.duplicate),
        (1, 1, false)
    );

    let second = client.producer().name("shop").start().await.unwrap();
    assert_eq!(second.opened().last_sequence(), 1);
    let error = first
        .publish("fenced", "late")
        .await
        .unwrap()
        .await
        .unwrap_err();
    assert_eq!(error.reason(), "PRODUCER_FENCED");
    assert_eq!(first.close().await.unwrap_err().reason(), "PRODUCER_FENCED");
    second
        .publish("fenced", "two")
        .await
        .unwrap()
        .await
        .unwrap();
    second.close().await.unwrap();

    // The same sequence once more, as a process that crashed before its confirm would send it.
    let third = client.open_producer("shop").await.unwrap();
    assert_eq!(third.last_sequence(), 2);
    let again = client
        .producer()
        .opened(third)
        .first_sequence(2)
        .start()
        .await
        .unwrap();
    assert!(
        again
            .publish("fenced", "two")
            .await
            .unwrap()
            .await
            .unwrap()
            .duplicate
    );
    again.close().await.unwrap();
    assert_eq!(client.queue_stats("fenced").await.unwrap().published, 2);
}

async fn a_batch_that_is_repeated_by_its_id_is_stored_once(client: &Client) {
    let batch = |body: &str| [Publication::to_queue("repeated", body)];
    let publish = |body| client.publish_with_request_id("payment-7", batch(body));
    let first = publish("4 euros").await.unwrap();
    let again = publish("4 euros").await.unwrap();
    assert_eq!(first[0].message_id, again[0].message_id);
    assert!(!first[0].duplicate && again[0].duplicate);
    let other = publish("5 euros").await.unwrap_err();
    assert!(other.is(Reason::RequestIdReused), "{other}");
    // Without a caller-supplied id, each call is a separate request.
    for _ in 0..2 {
        client.publish(batch("4 euros")).await.unwrap();
    }
    assert_eq!(client.queue_stats("repeated").await.unwrap().published, 3);
}

async fn closing_gives_back_without_counting(client: &Client) {
    let producer = client.producer().start().await.unwrap();
    for number in 0..20 {
        producer.publish("close", number.to_string()).await.unwrap();
    }
    producer.close().await.unwrap();

    let mut consumer = client.consumer("close").prefetch(10).start().await.unwrap();
    let first = next(&mut consumer).await;
    let held = next(&mut consumer).await;
    first.ack();
    consumer.close().await.unwrap();
    assert!(held.ack().await.is_err(), "its consumer is closed");

    let all = client
        .receive("close", Wanted::up_to(100).wait(PATIENCE))
        .await
        .unwrap();
    assert_eq!(all.len(), 19);
    assert!(all.iter().all(|delivery| delivery.delivery_count() == 1));
    assert_eq!(*all[0].body(), "1");
}

/// The consumer extends no lease, and the last message waits longer than a lease lasts.
async fn a_slow_consumer_keeps_what_it_has_not_begun(client: &Client) {
    // Each message leaves two seconds of the lease for a process that stalls.
    let (queue, lease) = ("slow", Duration::from_secs(5));
    let settings = QueueSettings::default();
    client.create_queue(queue, settings).await.unwrap();
    let producer = client.producer().start().await.unwrap();
    for number in 0..3 {
        producer.publish(queue, number.to_string()).await.unwrap();
    }
    producer.close().await.unwrap();
    let consumer = client.consumer(queue).lease(lease).start();
    let mut consumer = consumer.await.unwrap();
    for number in 0..3 {
        let working = next(&mut consumer).await;
        let lost = working.lease_lost();
        let work = tokio::time::timeout(lease * 3 / 5, lost.cancelled());
        assert!(work.await.is_err(), "the lease of {number} was lost");
        assert_eq!(working.delivery_count(), 1);
        assert_eq!(working.ack().await.unwrap(), SettleOutcome::Ok);
    }
    consumer.close().await.unwrap();
}

async fn a_repeated_attempt_gets_the_same_leases(client: &Client) {
    let producer = client.producer().start().await.unwrap();
    for number in 0..4 {
        producer
            .publish("attempts", Message::new(vec![number, 0xff]))
            .await
            .unwrap();
    }
    producer.close().await.unwrap();
    let wanted = || Wanted::up_to(2).attempt_id("attempt-1");
    let first = client.receive("attempts", wanted()).await.unwrap();
    let again = client.receive("attempts", wanted()).await.unwrap();
    assert_eq!(first.len(), 2);
    let receipts = |all: &[ticketrail_client::Delivery]| -> Vec<_> {
        all.iter()
            .map(|delivery| delivery.receipt().clone())
            .collect()
    };
    assert_eq!(receipts(&first), receipts(&again));
    let items = receipts(&first)
        .into_iter()
        .map(|receipt| (receipt, Settlement::Ack));
    let outcomes = client.settle("attempts", items.clone()).await.unwrap();
    assert_eq!(outcomes, [SettleOutcome::Ok; 2]);
    let outcomes = client.settle("attempts", items).await.unwrap();
    assert_eq!(outcomes, [SettleOutcome::AlreadySettled; 2]);
}

async fn a_handler_may_say_not_now(client: &Client) {
    client
        .publish([Publication::to_queue("later", "one")])
        .await
        .unwrap();
    let handler = |_| async { Err(Failure::not_now("it is too early", 3 * PATIENCE)) };
    let mut worker = client.consumer("later").handle(handler).await.unwrap();
    let is_postponed = async {
        while worker.summary().postponed == 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let in_time = tokio::time::timeout(PATIENCE, is_postponed).await;
    in_time.expect("the message is given back");
    worker.drain().await.unwrap();
    let stats = client.queue_stats("later").await.unwrap();
    assert_eq!((stats.delayed, stats.redelivered), (1, 0));
}

async fn a_queue_of_its_own_ends_with_its_consumer(client: &Client) {
    let mut answers = client.exclusive_consumer().start().await.unwrap();
    let name = answers.queue().name();
    let answer = || [Publication::to_queue(&name, "7")];
    client.publish(answer()).await.unwrap();
    let delivery = next(&mut answers).await;
    assert_eq!(*delivery.body(), "7");
    let refused = client.consumer(&name).start().await.unwrap_err();
    assert!(refused.is(Reason::QueueIsExclusive), "{refused}");
    let receipt = delivery.receipt().clone();
    let outcomes = client.ack_by_receipt([&receipt]).await.unwrap();
    assert_eq!(outcomes, [SettleOutcome::Ok]);
    answers.close().await.unwrap();
    let gone = client.publish(answer()).await.unwrap_err();
    assert!(gone.is(Reason::Unroutable), "{gone}");
}

/// The consumer is tied to node 1, which is killed while a delivery is being worked on; the others take the
/// session over.
async fn a_session_outlives_its_node(client: &Client, dev: &mut Dev) {
    let endpoints: Vec<_> = client.endpoints().map(str::to_owned).collect();
    let producer = client.producer().start().await.unwrap();
    for number in 0..3 {
        producer
            .publish("session", number.to_string())
            .await
            .unwrap();
    }
    producer.close().await.unwrap();

    let node_1 = ClientOptions::new().connect_lazy([&endpoints[0]]).unwrap();
    let leased = node_1.receive("session", Wanted::up_to(1)).await.unwrap();
    let mut consumer = client.consumer("session").start().await.unwrap();
    let working = next(&mut consumer).await;
    let mut answers = client.exclusive_consumer().start().await.unwrap();
    let own_queue = answers.queue().name();
    crate::client_results::declare(client, "awaited").await;
    let id = client.publish_to("awaited", "x").await.unwrap().message_id;
    let waiter = client.clone();
    let waiting =
        tokio::spawn(async move { waiter.wait_for_message("awaited", id, Duration::MAX).await });
    for node in 1..=3 {
        dev.press(&format!("k {node}"));
        dev.line(&format!("node {node} was killed"));
        dev.press(&format!("r {node}"));
        dev.line(&format!("node {node} started"));
        settled_cluster(client).await;
    }
    // A wait for a result has outlived its node, too.
    let awaited = client.receive("awaited", Wanted::up_to(1)).await.unwrap();
    client
        .ack_with_result(awaited[0].receipt(), "42")
        .await
        .unwrap();
    let status = tokio::time::timeout(PATIENCE, waiting).await.unwrap();
    assert_eq!(status.unwrap().unwrap().result.unwrap().body, "42");
    // Wherever the session lives now: the lease is the same one, and so is a lease by receipt.
    assert_eq!(working.ack().await.unwrap(), SettleOutcome::Ok);
    let outcomes = client.ack("session", [leased[0].receipt()]).await.unwrap();
    assert_eq!(outcomes, [SettleOutcome::Ok]);
    let last = next(&mut consumer).await;
    assert_eq!((&last.body()[..], last.delivery_count()), (&b"2"[..], 1));
    assert_eq!(last.ack().await.unwrap(), SettleOutcome::Ok);
    consumer.close().await.unwrap();
    assert_eq!(client.queue_stats("session").await.unwrap().acknowledged, 3);
    assert_eq!(answers.queue().name(), own_queue);
    let answer = Publication::to_queue(own_queue, "7");
    client.publish([answer]).await.unwrap();
    assert_eq!(*next(&mut answers).await.body(), "7");
    answers.close().await.unwrap();
}

async fn next(consumer: &mut ticketrail_client::Consumer) -> ticketrail_client::Leased {
    let delivery = tokio::time::timeout(PATIENCE, consumer.next()).await;
    delivery
        .expect("a delivery comes in time")
        .expect("the consumer goes on")
        .unwrap()
}

/// Waits until every node answers and all of them follow one leader.
async fn settled_cluster(client: &Client) {
    let agreed = async {
        loop {
            let mut leaders = Vec::new();
            for endpoint in client.endpoints() {
                let node = ClientOptions::new()
                    .timeout(PATIENCE)
                    .connect_lazy([endpoint])
                    .unwrap();
                leaders.push(node.cluster().await.map_or(0, |seen| seen.leader_node_id));
            }
            if leaders[0] != 0 && leaders.iter().all(|leader| *leader == leaders[0]) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, agreed)
        .await
        .expect("the cluster agrees on a leader in time");
}

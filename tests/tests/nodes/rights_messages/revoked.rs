//! A right that is taken away ends what is open, on every node, and no message is lost by it.
//!
//! Nothing here measures the second that is promised: a node hears of the change with the entry, and has no timer that it could wait for.

use ticketrail_proto::v1::{self, Right, consume_response, publish_stream_response};
use tokio::time::timeout;

use super::{one_of, receive, refused_for, shop, tells, user};
use crate::streams::{Consume, Publish, open};
use crate::support::{PATIENCE, allow, item, seconds};

/// Reads a stream to its end, which must be for this reason. The deliveries that still came.
async fn cancelled(stream: &mut Consume, reason: &str) -> u64 {
    let mut delivered = 0;
    let refusal = loop {
        match stream.next().await {
            consume_response::Frame::Deliveries(frame) => delivered += frame.deliveries.len(),
            consume_response::Frame::Cancelled(cancelled) => break cancelled.refusal.unwrap(),
            other => panic!("not cancelled but {other:?}"),
        }
    };
    assert_eq!(refusal.reason, reason);
    let end = timeout(PATIENCE, stream.answers.message()).await;
    refused_for(end.unwrap(), reason);
    delivered as u64
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_that_loses_its_right_ends_and_its_messages_go_back_uncounted() {
    let cluster = shop(3).await;
    cluster.publish(0, 0..6).await;
    let billing = user(&cluster, "billing", Right::Consume, "orders").await;
    let mut streams = Vec::new();
    for place in 0..3 {
        let long = v1::ConsumeOpen {
            lease_duration: seconds(600),
            ..open(2)
        };
        let opened = Consume::open_on(billing.channel(place), long).await;
        let (mut stream, _) = opened.unwrap();
        stream.deliveries(2).await;
        streams.push(stream);
    }

    let reads = [allow(Right::Consume, "orders")];
    cluster.disallow("billing", &reads).await;
    for stream in &mut streams {
        assert_eq!(cancelled(stream, "NOT_ALLOWED").await, 0);
    }
    let stats = cluster.stats(0, "orders").await;
    assert_eq!((stats.ready, stats.in_flight, stats.consumers), (6, 0, 0));
    let other = user(&cluster, "other", Right::Consume, "orders").await;
    for _ in 0..6 {
        let again = receive(&other, one_of("orders")).await.unwrap();
        assert_eq!(again[0].delivery_count, 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_acknowledged_for_a_consumer_reaches_it_though_its_user_is_disabled() {
    let cluster = shop(1).await;
    for first in (0..500).step_by(100) {
        cluster.publish(0, first..first + 100).await;
    }
    let billing = user(&cluster, "billing", Right::Consume, "orders").await;
    let at_most_once = v1::ConsumeOpen {
        auto_ack: true,
        ..open(1)
    };
    let opened = Consume::open_on(billing.channel(0), at_most_once).await;
    let (mut stream, _) = opened.unwrap();
    let before = stream.deliveries(1).await.len() as u64;
    let disabled = cluster.update_user("billing", |update| update.disabled = Some(true));
    disabled.await;
    let delivered = before + cancelled(&mut stream, "NOT_LOGGED_IN").await;
    let stats = cluster.stats(0, "orders").await;
    assert_eq!(
        (stats.acknowledged, stats.ready),
        (delivered, 500 - delivered)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_poll_ends_when_its_right_is_taken_away() {
    let cluster = shop(1).await;
    let billing = user(&cluster, "billing", Right::Consume, "orders").await;
    let long_poll = v1::ReceiveRequest {
        wait: seconds(20),
        ..one_of("orders")
    };
    let is_waiting = async || {
        let request = v1::ListConsumersRequest::default();
        let listed = cluster.consumer(0).list_consumers(request).await.unwrap();
        !listed.get_ref().queues.is_empty()
    };
    let take_away = async {
        while !is_waiting().await {}
        let reads = [allow(Right::Consume, "orders")];
        cluster.disallow("billing", &reads).await;
    };
    let (received, taken) =
        tokio::join!(receive(&billing, long_poll), timeout(PATIENCE, take_away));
    taken.unwrap();
    refused_for(received, "NOT_ALLOWED");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_publish_stream_follows_its_rights_message_by_message() {
    let cluster = shop(3).await;
    let billing = user(&cluster, "billing", Right::Publish, "invoices").await;
    let writes = [allow(Right::Publish, "orders")];
    for place in 0..3 {
        let opened = Publish::open_on(billing.channel(place), v1::PublishOpen::default()).await;
        let (mut stream, _) = opened.unwrap();
        // A new right works at once, also on a node that has not heard of it yet.
        cluster.allow("billing", &writes).await;
        stream.batch(1, 0..1).await;
        assert_eq!(stream.confirms(1).await[0].exceptions, []);
        cluster.disallow("billing", &writes).await;
        // This read is answered once the node has applied the change.
        cluster.stats(place, "orders").await;
        stream.batch(2, 0..1).await;
        let refused = stream.confirms(2).await;
        assert!(tells(&refused, "NOT_ALLOWED"), "{refused:?}");
    }
    assert_eq!(cluster.stats(0, "orders").await.published, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_publish_stream_that_loses_its_last_right_confirms_just_what_is_stored() {
    let cluster = shop(3).await;
    let billing = user(&cluster, "billing", Right::Publish, "orders").await;
    let opened = Publish::open_on(billing.channel(1), v1::PublishOpen::default()).await;
    let (mut stream, _) = opened.unwrap();
    stream.batch(1, 0..1).await;
    stream.confirms(1).await;
    let sending = async {
        for first_sequence in 2..500 {
            let batch = v1::PublishBatch {
                first_sequence,
                items: vec![item("orders", "x")],
            };
            let frame = Some(v1::publish_stream_request::Frame::Batch(batch));
            let sent = stream.frames.send(v1::PublishStreamRequest { frame });
            if sent.await.is_err() {
                break;
            }
        }
    };
    let writes = [allow(Right::Publish, "orders")];
    let reading = async {
        cluster.disallow("billing", &writes).await;
        let mut confirmed = 1;
        loop {
            match stream.answers.message().await {
                Ok(frame) => {
                    let frame = frame.expect("it ends with a refusal").frame;
                    if let Some(publish_stream_response::Frame::Confirm(confirm)) = frame {
                        let counts = confirm.ranges.iter().map(|range| u64::from(range.count));
                        confirmed += counts.sum::<u64>();
                    }
                }
                ended => {
                    refused_for(ended, "NOT_ALLOWED");
                    return confirmed;
                }
            }
        }
    };
    let confirmed = tokio::select! {
        confirmed = timeout(PATIENCE, reading) => confirmed.unwrap(),
        never = async {
            sending.await;
            std::future::pending().await
        } => never,
    };
    assert_eq!(cluster.stats(0, "orders").await.published, confirmed);
}

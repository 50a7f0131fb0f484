//! Settling messages that lie side by side, but were not leased one after the other: each has a lease of its own.

use ticketrail_proto::v1;
use ticketrail_proto::v1::SettleKind::{Ack, Nack};
use ticketrail_proto::v1::SettleOutcome::{AlreadySettled, Ok as Settled};

use crate::streams::{Consume, open};
use crate::support::{Cluster, bodies, seconds};

async fn receive(cluster: &Cluster) -> v1::Delivery {
    let request = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        lease_duration: seconds(600),
        ..Default::default()
    };
    let received = cluster.consumer(0).receive(request).await.unwrap();
    received.into_inner().deliveries.pop().unwrap()
}

async fn settle(
    cluster: &Cluster,
    deliveries: &[&v1::Delivery],
    kind: v1::SettleKind,
) -> Vec<v1::SettleOutcome> {
    let item = |delivery: &&v1::Delivery| v1::SettleItem {
        receipt: delivery.receipt.clone(),
        kind: kind as i32,
        ..Default::default()
    };
    let request = v1::SettleRequest {
        queue: "orders".to_owned(),
        items: deliveries.iter().map(item).collect(),
        ..Default::default()
    };
    let settled = cluster.consumer(0).settle(request).await.unwrap();
    let results = &settled.get_ref().results;
    results.iter().map(v1::SettleResult::outcome).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neighbours_are_settled_by_receipt_each_under_its_own_lease() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..2).await;
    let (first, second) = (receive(&cluster).await, receive(&cluster).await);
    assert_eq!(settle(&cluster, &[&first], Nack).await, [Settled]);
    let again = receive(&cluster).await;
    assert_eq!(bodies(&[again.clone(), second.clone()]), ["0", "1"]);
    let settled = settle(&cluster, &[&again, &second], Ack).await;
    assert_eq!(settled, [Settled, Settled]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neighbours_are_settled_on_a_stream_each_under_its_own_lease() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..4).await;
    let asked = v1::ConsumeOpen {
        lease_duration: seconds(600),
        ..open(4)
    };
    let (mut stream, opened) = Consume::open(&cluster, 0, asked.clone()).await;
    assert_eq!(stream.deliveries(4).await.len(), 4);
    for id in [1, 3] {
        stream.settle(id, id, Nack).await;
        assert_eq!(stream.deliveries(1).await[0].delivery_count, 2);
    }
    let come_back = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..asked
    };
    let (mut stream, _) = Consume::open(&cluster, 0, come_back).await;
    let held = stream.deliveries(4).await;
    assert_eq!(bodies(&held), ["1", "3", "0", "2"], "as they were leased");
    let settled = stream.settle(1, 2, Ack).await;
    assert_eq!(settled.exceptions, []);
    // One after the other, so that they come together only where settled deliveries are remembered.
    for id in [3, 4] {
        assert_eq!(stream.settle(id, id, Ack).await.exceptions, []);
    }
    let again = stream.settle(1, 4, Ack).await;
    let outcomes = again.exceptions.iter().map(v1::SettleException::outcome);
    assert!(
        outcomes.clone().all(|outcome| outcome == AlreadySettled) && outcomes.count() > 0,
        "{again:?}"
    );
}

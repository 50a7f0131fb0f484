//! Messages that somebody took and will never settle: an operator sees who has them and from where, and takes them back.

use std::net::SocketAddr;

use bytes::Bytes;
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::end_leases_request::Holder;
use ticketrail_proto::v1::{
    ConsumeOpen, EndLeasesRequest, LeaseHolder, ListLeasesRequest, ReceiveRequest,
};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::consumer::{self, receive};
use ticketrail_tests::cluster::producer::{batch, item};
use ticketrail_tests::cluster::{Cluster, Consumer, from_proto, secs, within};

const QUEUE: &str = "letters";
/// The script of somebody who looked at them.
const SCRIPT: &str = "a script that died";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leases_that_nobody_will_settle_are_seen_and_ended() {
    let cluster = Cluster::start().await;
    cluster.has_newest_version().await;
    let lease = secs(3_600);
    cluster.queue(QUEUE).lease(lease).create().await;
    let items = (0..60).map(|number| item(QUEUE, number.to_string()));
    let mut node = cluster.on(1);
    let published = batch(items.collect());
    let published = node.publisher.publish(within(secs(10), published)).await;
    published.unwrap();

    let script = ReceiveRequest {
        queue: QUEUE.to_owned(),
        max_messages: Some(50),
        receive_attempt_id: SCRIPT.to_owned(),
        ..ReceiveRequest::default()
    };
    let received = node.consumer.receive(within(secs(10), script)).await;
    assert_eq!(received.unwrap().into_inner().deliveries.len(), 50);
    // It hangs.
    let open = ConsumeOpen {
        prefetch: Some(5),
        ..consumer::open(QUEUE)
    };
    let mut stream = Consumer::open(&cluster.on(2), open).await.unwrap();
    stream.deliveries(5).await.unwrap();

    let holders = holders(&cluster).await;
    let session = stream.opened.session_id.clone();
    let told = |one: &LeaseHolder| {
        let ids = (one.receive_attempt_id.clone(), one.session_id.clone());
        (ids, one.messages)
    };
    let told: Vec<_> = holders.iter().map(told).collect();
    let script = Bytes::from(SCRIPT);
    let both = [
        ((script.clone(), Bytes::new()), 50),
        ((Bytes::new(), session.clone()), 5),
    ];
    assert_eq!(told, both);
    for holder in &holders {
        let client: SocketAddr = holder.client.parse().unwrap();
        assert!(client.ip().is_loopback(), "{holder:?}");
        let held_for = from_proto(holder.held_for.as_ref()).unwrap();
        assert!(held_for < secs(60), "{holder:?}");
        let remaining = from_proto(holder.lease_remaining.as_ref()).unwrap();
        assert!(remaining > lease - secs(60) && remaining <= lease);
    }

    let script = Holder::ReceiveAttemptId(script);
    assert_eq!(end(&cluster, script).await, 50);
    let stats = cluster.stats(QUEUE).await;
    assert_eq!((stats.ready, stats.in_flight), (55, 5), "{stats:?}");
    let next = receive(&cluster.on(3), QUEUE, 1).await.unwrap().remove(0);
    // It is the first one again, as if nobody had had it.
    assert_eq!((next.offset, next.delivery_count), (0, 1));

    // A consumer hears of it, and gets one message at a time until it settles something.
    assert_eq!(end(&cluster, Holder::SessionId(session)).await, 5);
    let (mut lost, mut again) = (0, 0);
    while lost < 5 || again < 1 {
        match stream.frame().await.unwrap() {
            Some(Frame::LeaseLost(frame)) => lost += frame.delivery_ids.len(),
            Some(Frame::Deliveries(frame)) => again += frame.deliveries.len(),
            other => panic!("lost leases and a delivery, not {other:?}"),
        }
    }
    assert_eq!((lost, again), (5, 1));
    let stats = cluster.stats(QUEUE).await;
    assert_eq!((stats.ready, stats.in_flight), (58, 2), "{stats:?}");
    assert_eq!(end(&cluster, Holder::Everybody(true)).await, 2);
    conserved(QUEUE, &cluster.stats(QUEUE).await);
    drop(stream);
    agreed(&cluster).await;
}

async fn holders(cluster: &Cluster) -> Vec<LeaseHolder> {
    let request = ListLeasesRequest {
        group: String::new(),
        namespace: String::new(),
        queue: QUEUE.to_owned(),
    };
    let mut node = cluster.on(3);
    let listed = node.admin.list_leases(within(secs(10), request)).await;
    let listed = listed.unwrap().into_inner();
    assert_eq!(listed.holder_count as usize, listed.holders.len());
    listed.holders
}

/// Takes messages back from somebody; how many.
async fn end(cluster: &Cluster, holder: Holder) -> u64 {
    let request = EndLeasesRequest {
        group: String::new(),
        namespace: String::new(),
        queue: QUEUE.to_owned(),
        holder: Some(holder),
    };
    let mut node = cluster.on(1);
    let ended = node.admin.end_leases(within(secs(10), request)).await;
    ended.unwrap().into_inner().ended
}

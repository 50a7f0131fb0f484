//! Leases that nobody will settle, as an operator sees and ends them.

use ticketrail_proto::v1::{self, end_leases_request::Holder};

use crate::bad_input::invalid;
use crate::streams::{Consume, open};
use crate::support::{Cluster, seconds};

impl Cluster {
    async fn holders(&self) -> Vec<v1::LeaseHolder> {
        let request = v1::ListLeasesRequest {
            queue: "orders".to_owned(),
            ..Default::default()
        };
        let listed = self.admin(0).list_leases(request).await.unwrap();
        let listed = listed.into_inner();
        assert_eq!(listed.holder_count as usize, listed.holders.len());
        listed.holders
    }
}

fn end(holder: Option<Holder>) -> v1::EndLeasesRequest {
    v1::EndLeasesRequest {
        queue: "orders".to_owned(),
        holder,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_holds_messages_is_seen_and_they_are_taken_back() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..5).await;
    let script = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        max_messages: Some(3),
        lease_duration: seconds(12 * 3_600),
        receive_attempt_id: "script".to_owned(),
        ..Default::default()
    };
    let received = cluster.consumer(0).receive(script).await.unwrap();
    assert_eq!(received.into_inner().deliveries.len(), 3);
    let (mut worker, opened) = Consume::open(&cluster, 0, open(2)).await;
    worker.deliveries(2).await;

    let holders = cluster.holders().await;
    let told: Vec<_> = holders.iter().map(|holder| holder.messages).collect();
    assert_eq!(told, [3, 2], "most of them first");
    assert_eq!(&holders[0].receive_attempt_id[..], b"script");
    assert_eq!(holders[1].session_id, opened.session_id);
    for holder in &holders {
        assert!(holder.client.starts_with("127.0.0.1:"), "{holder:?}");
        assert!(holder.held_for.is_some() && holder.lease_remaining.is_some());
    }

    let script = Holder::ReceiveAttemptId(holders[0].receive_attempt_id.clone());
    let ended = cluster.admin(0).end_leases(end(Some(script))).await;
    assert_eq!(ended.unwrap().into_inner().ended, 3);
    assert_eq!(cluster.stats(0, "orders").await.in_flight, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn from_whom_must_be_said() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..1).await;
    let receive = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    cluster.consumer(0).receive(receive).await.unwrap();
    let mut admin = cluster.admin(0);
    for (holder, field) in [
        (None, "session_id"),
        (Some(Holder::SessionId("x".into())), "session_id"),
        (
            Some(Holder::ReceiveAttemptId(Default::default())),
            "receive_attempt_id",
        ),
        (Some(Holder::Everybody(false)), "everybody"),
    ] {
        invalid(admin.end_leases(end(holder)).await, field);
    }
    assert_eq!(cluster.stats(0, "orders").await.in_flight, 1);
    let everybody = end(Some(Holder::Everybody(true)));
    let ended = admin.end_leases(everybody).await.unwrap().into_inner();
    assert_eq!((ended.ended, cluster.holders().await.len()), (1, 0));
}

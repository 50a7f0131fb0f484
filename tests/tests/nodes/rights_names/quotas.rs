//! A namespace holds no more than its quota, which only an administrator sets.

use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{self, Right};

use super::{binding, exchange, fails, queue};
use crate::support::{Cluster, allow, item};

async fn set(cluster: &Cluster, request: v1::SetQuotaRequest) -> v1::Namespace {
    let answer = cluster.topology(0).set_quota(request).await.unwrap();
    answer.into_inner().namespace.unwrap()
}

#[tokio::test]
async fn a_quota_refuses_more_queues_and_routes_until_an_administrator_removes_it() {
    let cluster = Cluster::start_closed(1).await;
    let rights = [Right::Configure, Right::Publish, Right::Consume].map(|right| allow(right, "*"));
    let mut team = cluster.user("team", &rights).await.topology(0);
    let limits = |max| v1::SetQuotaRequest {
        max_queues: Some(max),
        max_routes: Some(max),
        ..Default::default()
    };
    set(&cluster, limits(1)).await;
    fails(team.set_quota(limits(0)).await, Reason::NotAllowed);

    team.create_queue(queue("orders")).await.unwrap();
    team.create_exchange(exchange("shop", "")).await.unwrap();
    fails(
        team.create_queue(queue("mail")).await,
        Reason::QuotaExceeded,
    );
    fails(
        team.create_binding(binding("shop", "orders")).await,
        Reason::QuotaExceeded,
    );
    // What is there may be declared again.
    team.create_queue(queue("orders")).await.unwrap();
    let shown = team.get_namespace(v1::GetNamespaceRequest::default()).await;
    let namespace = shown.unwrap().into_inner().namespace.unwrap();
    let (quota, used) = (namespace.quota.unwrap(), namespace.quota_use.unwrap());
    assert_eq!((quota.max_queues, used.queues, used.routes), (1, 1, 1));

    assert_eq!(set(&cluster, limits(0)).await.quota, None);
    team.create_queue(queue("mail")).await.unwrap();
}

#[tokio::test]
async fn the_bytes_of_all_queues_count_together_and_a_purge_makes_room() {
    let cluster = Cluster::start_closed(1).await;
    cluster.queue("orders").await;
    cluster.queue("mail").await;
    let quota = v1::SetQuotaRequest {
        max_bytes: Some(15_000),
        ..Default::default()
    };
    set(&cluster, quota).await;
    let large = |queue: &str| v1::PublishRequest {
        items: vec![item(queue, vec![0; 10_000])],
        ..Default::default()
    };
    let mut publisher = cluster.publisher(0);
    publisher.publish(large("orders")).await.unwrap();
    let full = fails(publisher.publish(large("mail")).await, Reason::QueueFull);
    assert!(full.message().contains("quota of 15000 bytes"), "{full:?}");

    let purge = v1::PurgeQueueRequest {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    cluster.admin(0).purge_queue(purge).await.unwrap();
    publisher.publish(large("mail")).await.unwrap();
}

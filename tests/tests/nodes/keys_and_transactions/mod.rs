//! Order by key, deduplication and transactions, as clients see them. All stories share one cluster, and each has queues of its own.
//! They run one after the other, since some count the entries of the log. This file has the helpers.

mod deduplication;
mod fates;
mod input;
mod keys;
mod settings;
mod transactions;

use std::time::Duration;

use ticketrail_proto::v1::{self, SettleKind};
use tonic::Status;

use crate::support::{Cluster, PATIENCE, item, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_keep_their_order_ids_are_stored_once_and_transactions_are_whole() {
    let cluster = Cluster::start(3).await;
    // First, while no lease makes the leader tick.
    Box::pin(deduplication::stories(&cluster)).await;
    Box::pin(keys::stories(&cluster)).await;
    Box::pin(transactions::stories(&cluster)).await;
    Box::pin(settings::stories(&cluster)).await;
    Box::pin(input::stories(&cluster)).await;
    Box::pin(fates::stories(&cluster)).await;
}

fn with(mut item: v1::PublishItem, properties: v1::Properties) -> v1::PublishItem {
    item.message.as_mut().unwrap().properties = Some(properties);
    item
}

/// A message whose key is the first letter of its body: `a1` and `a2` have one key.
fn keyed(queue: &str, body: &str) -> v1::PublishItem {
    let properties = v1::Properties {
        group_key: body[..1].to_owned(),
        ..Default::default()
    };
    with(item(queue, body.to_owned()), properties)
}

/// A message whose deduplication id is its body.
fn unique(queue: &str, body: &str) -> v1::PublishItem {
    let properties = v1::Properties {
        deduplication_id: body.to_owned(),
        ..Default::default()
    };
    with(item(queue, body.to_owned()), properties)
}

/// Leases are long, and a failed message is ready again at once.
fn patient() -> v1::QueueSettings {
    v1::QueueSettings {
        lease_duration: seconds(600),
        retry_backoff: Some(v1::RetryBackoff {
            base: seconds(0),
            ..Default::default()
        }),
        ..Default::default()
    }
}

fn stream_settings() -> v1::QueueSettings {
    v1::QueueSettings {
        kind: v1::QueueKind::Stream as i32,
        keep_forever: true,
        ..Default::default()
    }
}

fn all_of(queue: &str) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: queue.to_owned(),
        max_messages: Some(100),
        ..Default::default()
    }
}

fn settlement(delivery: &v1::Delivery, kind: SettleKind) -> v1::SettleItem {
    v1::SettleItem {
        receipt: delivery.receipt.clone(),
        kind: kind as i32,
        ..Default::default()
    }
}

async fn try_publish(
    cluster: &Cluster,
    items: Vec<v1::PublishItem>,
) -> Result<Vec<v1::PublishResult>, Status> {
    let request = v1::PublishRequest {
        items,
        ..Default::default()
    };
    Ok(cluster
        .publisher(0)
        .publish(request)
        .await?
        .into_inner()
        .results)
}

async fn publish(cluster: &Cluster, items: Vec<v1::PublishItem>) -> Vec<v1::PublishResult> {
    try_publish(cluster, items).await.unwrap()
}

async fn receive(cluster: &Cluster, request: v1::ReceiveRequest) -> Vec<v1::Delivery> {
    let answer = cluster.consumer(1).receive(request).await;
    answer.unwrap().into_inner().deliveries
}

async fn settle(cluster: &Cluster, delivery: &v1::Delivery, kind: SettleKind) -> v1::SettleOutcome {
    let request = v1::SettleRequest {
        items: vec![settlement(delivery, kind)],
        ..Default::default()
    };
    let answer = cluster.consumer(2).settle(request).await;
    answer.unwrap().into_inner().results[0].outcome()
}

async fn create_group(
    cluster: &Cluster,
    stream: &str,
    name: &str,
    settings: v1::QueueSettings,
) -> Result<v1::Group, Status> {
    let request = v1::CreateGroupRequest {
        stream: stream.to_owned(),
        name: name.to_owned(),
        start: Some(v1::StreamPosition {
            kind: Some(v1::stream_position::Kind::Earliest(true)),
        }),
        settings: Some(settings),
        ..Default::default()
    };
    Ok(cluster
        .streams(0)
        .create_group(request)
        .await?
        .into_inner()
        .group
        .unwrap())
}

/// The number of entries in the log.
async fn entries(cluster: &Cluster, queue: &str) -> u64 {
    cluster.stats(0, queue).await.position.unwrap().index
}

async fn until(what: &str, is_so: impl AsyncFn() -> bool) {
    let waiting = async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.expect(what);
}

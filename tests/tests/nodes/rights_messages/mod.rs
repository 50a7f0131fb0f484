//! Rights on the way of messages, as the users of a closed cluster meet them. This file has the helpers.

mod calls;
mod owners;
mod revoked;

use std::fmt::Debug;

use ticketrail_proto::error::reason_of;
use ticketrail_proto::v1::{self, Right};
use tonic::Status;

use crate::streams::Consume;
use crate::support::{Cluster, User, allow, item, seconds};

/// A closed cluster with the queue `orders`.
async fn shop(nodes: u64) -> Cluster {
    let cluster = Cluster::start_closed(nodes).await;
    cluster.queue("orders").await;
    cluster
}

/// A user with one right on one pattern.
async fn user(cluster: &Cluster, name: &str, right: Right, pattern: &str) -> User {
    cluster.user(name, &[allow(right, pattern)]).await
}

/// The status of a call that is refused for this reason.
#[track_caller]
fn refused_for<T>(answer: Result<T, Status>, reason: &str) -> Status {
    let status = answer.err().expect("it is refused");
    let found = reason_of(&status).map(|found| found.as_str());
    assert_eq!(found, Some(reason), "{status:?}");
    status
}

/// Whether a text is anywhere in an answer, its details and its metadata included.
fn tells(answer: &impl Debug, text: &str) -> bool {
    format!("{answer:?}").contains(text)
}

fn batch(items: Vec<v1::PublishItem>) -> v1::PublishRequest {
    v1::PublishRequest {
        items,
        ..Default::default()
    }
}

async fn publish(user: &User, queue: &str) -> Result<v1::PublishResponse, Status> {
    let request = batch(vec![item(queue, "x")]);
    Ok(user.publisher(0).publish(request).await?.into_inner())
}

/// One message, for longer than any test takes.
fn one_of(queue: &str) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: queue.to_owned(),
        lease_duration: seconds(600),
        ..Default::default()
    }
}

async fn receive(user: &User, request: v1::ReceiveRequest) -> Result<Vec<v1::Delivery>, Status> {
    let received = user.consumer(0).receive(request).await?;
    Ok(received.into_inner().deliveries)
}

fn ack(delivery: &v1::Delivery) -> v1::SettleItem {
    v1::SettleItem {
        receipt: delivery.receipt.clone(),
        kind: v1::SettleKind::Ack as i32,
        ..Default::default()
    }
}

/// An empty `queue` leaves it to the receipt.
async fn settle(
    user: &User,
    queue: &str,
    item: v1::SettleItem,
) -> Result<v1::SettleOutcome, Status> {
    let request = v1::SettleRequest {
        queue: queue.to_owned(),
        items: vec![item],
        ..Default::default()
    };
    let settled = user.consumer(0).settle(request).await?;
    Ok(settled.get_ref().results[0].outcome())
}

async fn consume(
    user: &User,
    open: v1::ConsumeOpen,
) -> Result<(Consume, v1::ConsumeOpened), Status> {
    Consume::open_on(user.channel(0), open).await
}

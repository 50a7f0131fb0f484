//! Rights on names, in a closed cluster: what a user sees, what he may declare, where he may send messages, what the audit log says of it,
//! and how much a namespace may hold.

mod audit;
mod contents;
mod declaring;
mod hidden;
mod quotas;
mod sending;

use std::fmt::Debug;

use ticketrail_proto::error::{Reason, reason_of};
use ticketrail_proto::v1;
use tonic::Status;
use tonic_types::StatusExt;

use crate::dead_letters::to_queue;
use crate::support::{Cluster, item};

/// The body of the dead letter of [`with_letter`], and what its consumer said of it.
const BODY: &str = "card 4711";
const REASON: &str = "card 4711 is blocked";

/// A closed node with the queue `orders`, and a message that it gave up in `orders.dead`; that message.
async fn with_letter() -> (Cluster, v1::MessageReference) {
    let cluster = Cluster::start_closed(1).await;
    cluster.queue("orders.dead").await;
    cluster
        .queue_with("orders", giving_up_to("orders.dead"))
        .await;
    fail_one(&cluster, v1::SettleKind::Reject).await;
    let peeked = cluster.consumer(0).peek(peek("orders.dead")).await;
    let letter = peeked.unwrap().into_inner().messages.remove(0);
    let letter = v1::MessageReference {
        offset: letter.offset,
        message_id: letter.message_id,
    };
    (cluster, letter)
}

/// Publishes [`BODY`] to `orders`, and fails it there with [`REASON`].
async fn fail_one(cluster: &Cluster, kind: v1::SettleKind) {
    let publish = v1::PublishRequest {
        items: vec![item("orders", BODY)],
        ..Default::default()
    };
    cluster.publisher(0).publish(publish).await.unwrap();
    let receive = v1::ReceiveRequest {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    let received = cluster.consumer(0).receive(receive).await.unwrap();
    let settle = v1::SettleRequest {
        queue: "orders".to_owned(),
        items: vec![v1::SettleItem {
            receipt: received.into_inner().deliveries.remove(0).receipt,
            kind: kind as i32,
            failure_reason: REASON.to_owned(),
            ..Default::default()
        }],
        ..Default::default()
    };
    cluster.consumer(0).settle(settle).await.unwrap();
}

fn giving_up_to(queue: &str) -> v1::QueueSettings {
    v1::QueueSettings {
        dead_letter: to_queue(queue),
        ..Default::default()
    }
}

fn peek(queue: &str) -> v1::PeekRequest {
    v1::PeekRequest {
        queue: queue.to_owned(),
        ..Default::default()
    }
}

fn queue(name: &str) -> v1::CreateQueueRequest {
    v1::CreateQueueRequest {
        name: name.to_owned(),
        ..Default::default()
    }
}

fn get_queue(name: &str) -> v1::GetQueueRequest {
    v1::GetQueueRequest {
        name: name.to_owned(),
        ..Default::default()
    }
}

/// A fanout exchange; `alternate` may be empty.
fn exchange(name: &str, alternate: &str) -> v1::CreateExchangeRequest {
    v1::CreateExchangeRequest {
        name: name.to_owned(),
        settings: Some(v1::ExchangeSettings {
            r#type: v1::ExchangeType::Fanout as i32,
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

fn binding(exchange: &str, queue: &str) -> v1::CreateBindingRequest {
    v1::CreateBindingRequest {
        binding: Some(v1::Binding {
            exchange: exchange.to_owned(),
            destination: Some(v1::binding::Destination::Queue(queue.to_owned())),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// Declares these queues, with defaults.
fn apply(queues: &[&str]) -> v1::ApplyTopologyRequest {
    let declared = |name: &&str| v1::DeclaredQueue {
        name: (*name).to_owned(),
        ..Default::default()
    };
    v1::ApplyTopologyRequest {
        topology: Some(v1::Topology {
            queues: queues.iter().map(declared).collect(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// The stream `events`.
async fn create_stream(cluster: &Cluster) {
    let settings = v1::QueueSettings {
        kind: v1::QueueKind::Stream as i32,
        max_bytes: Some(1 << 30),
        ..Default::default()
    };
    cluster.queue_with("events", settings).await;
}

fn earliest() -> Option<v1::StreamPosition> {
    Some(v1::StreamPosition {
        kind: Some(v1::stream_position::Kind::Earliest(true)),
    })
}

/// A group of the stream `events`.
fn group(name: &str) -> v1::CreateGroupRequest {
    v1::CreateGroupRequest {
        stream: "events".to_owned(),
        name: name.to_owned(),
        start: earliest(),
        ..Default::default()
    }
}

/// The names of all queues, as an administrator sees them.
async fn all_queues(cluster: &Cluster) -> Vec<String> {
    let request = v1::ListQueuesRequest::default();
    let listed = cluster.topology(0).list_queues(request).await.unwrap();
    let queues = listed.into_inner().queues.into_iter();
    queues.map(|queue| queue.name).collect()
}

/// The call is refused for lack of this right on this name.
#[track_caller]
fn lacks<T: Debug>(answer: Result<T, Status>, right: &str, name: &str) {
    let status = fails(answer, Reason::NotAllowed);
    let metadata = status.get_details_error_info().unwrap().metadata;
    let told = (metadata["right"].as_str(), metadata["name"].as_str());
    assert_eq!(told, (right, name), "{status:?}");
}

#[track_caller]
fn fails<T: Debug>(answer: Result<T, Status>, reason: Reason) -> Status {
    let status = answer.expect_err("it is refused");
    assert_eq!(reason_of(&status), Some(reason), "{status:?}");
    status
}

/// All that a client can read of an error.
fn words(status: &Status) -> String {
    let details = String::from_utf8_lossy(status.details());
    format!("{} {details}", status.message())
}

//! Receipts, sessions, producers and the ids of requests belong to their user, also where another one has the same rights.

use ticketrail_proto::v1::{self, Right, SettleOutcome};
use tonic::Status;

use super::{ack, batch, consume, one_of, receive, refused_for, settle, shop, user};
use crate::streams::{Publish, open};
use crate::support::{User, allow, bodies, item, seconds};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_settles_extends_or_takes_over_what_another_user_holds() {
    let cluster = shop(1).await;
    cluster.publish(0, 0..1).await;
    let billing = user(&cluster, "billing", Right::Consume, "orders").await;
    let stranger = user(&cluster, "stranger", Right::Consume, "orders").await;
    let long = v1::ConsumeOpen {
        lease_duration: seconds(600),
        ..open(1)
    };
    let (mut holder, opened) = consume(&billing, long).await.unwrap();
    let held = holder.deliveries(1).await.remove(0);

    let extension = v1::SettleItem {
        kind: v1::SettleKind::Extend as i32,
        lease_duration: seconds(1),
        ..ack(&held)
    };
    let (mut stream, _) = consume(&stranger, open(1)).await.unwrap();
    for item in [ack(&held), extension] {
        for queue in ["orders", ""] {
            let settled = settle(&stranger, queue, item.clone()).await;
            refused_for(settled, "INVALID_FIELD");
        }
        let settled = stream.settle_item(item).await;
        assert_eq!(settled.exceptions[0].outcome(), SettleOutcome::Invalid);
    }
    let transaction = v1::TransactRequest {
        settlements: vec![ack(&held)],
        ..Default::default()
    };
    let transacted = stranger.transactions(0).transact(transaction).await;
    refused_for(transacted, "INVALID_FIELD");
    let take_over = v1::ConsumeOpen {
        session_id: opened.session_id,
        ..open(1)
    };
    refused_for(consume(&stranger, take_over).await, "SESSION_NOT_FOUND");

    assert_eq!(holder.settle_item(ack(&held)).await.exceptions, []);
    assert_eq!(cluster.stats(0, "orders").await.acknowledged, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_request_id_or_attempt_is_another_one_for_another_user() {
    let cluster = shop(1).await;
    let rights = [Right::Publish, Right::Consume].map(|right| allow(right, "orders"));
    let users = [
        cluster.user("first", &rights).await,
        cluster.user("second", &rights).await,
    ];
    let attempt = v1::ReceiveRequest {
        receive_attempt_id: "1".to_owned(),
        ..one_of("orders")
    };
    for is_repeated in [false, true] {
        for (user, body) in users.iter().zip(["a", "b"]) {
            let request = v1::PublishRequest {
                request_id: "1".to_owned(),
                ..batch(vec![item("orders", body)])
            };
            let published = user.publisher(0).publish(request).await.unwrap();
            assert_eq!(published.get_ref().results[0].duplicate, is_repeated);
            let got = receive(user, attempt.clone()).await.unwrap();
            assert_eq!(bodies(&got), [body]);
        }
    }
}

async fn open_importer(user: &User) -> Result<v1::OpenProducerResponse, Status> {
    let request = v1::OpenProducerRequest {
        name: "importer".to_owned(),
        ..Default::default()
    };
    Ok(user.publisher(0).open_producer(request).await?.into_inner())
}

async fn delete_importer(user: &User) -> Result<(), Status> {
    let request = v1::DeleteProducerRequest {
        name: "importer".to_owned(),
        ..Default::default()
    };
    user.publisher(0).delete_producer(request).await.map(drop)
}

async fn producers(user: &User) -> usize {
    let request = v1::ListProducersRequest::default();
    let listed = user.publisher(0).list_producers(request).await;
    listed.unwrap().get_ref().producers.len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_stops_the_producer_of_another_user() {
    let cluster = shop(1).await;
    let billing = user(&cluster, "billing", Right::Publish, "orders").await;
    let stranger = user(&cluster, "stranger", Right::Publish, "orders").await;
    let opened = open_importer(&billing).await.unwrap();
    let numbered = |first_sequence| v1::PublishRequest {
        producer: Some(v1::ProducerSequence {
            producer_id: opened.producer_id.clone(),
            epoch: opened.epoch,
            first_sequence,
        }),
        ..batch(vec![item("orders", "x")])
    };

    refused_for(open_importer(&stranger).await, "NOT_ALLOWED");
    refused_for(delete_importer(&stranger).await, "NOT_ALLOWED");
    let published = stranger.publisher(0).publish(numbered(1)).await;
    refused_for(published, "UNKNOWN_PRODUCER");
    let as_importer = v1::PublishOpen {
        producer_id: opened.producer_id.clone(),
        epoch: opened.epoch,
        ..Default::default()
    };
    let stream = Publish::open_on(stranger.channel(0), as_importer).await;
    refused_for(stream, "UNKNOWN_PRODUCER");
    assert_eq!(producers(&billing).await, 1);
    assert_eq!(producers(&stranger).await, 0);
    billing.publisher(0).publish(numbered(1)).await.unwrap();

    // An operator of the whole namespace hands the name on.
    let operates = [allow(Right::Operate, "*")];
    cluster.allow("stranger", &operates).await;
    assert_eq!(open_importer(&stranger).await.unwrap().last_sequence, 1);
    cluster.disallow("stranger", &operates).await;
    let published = billing.publisher(0).publish(numbered(2)).await;
    refused_for(published, "PRODUCER_FENCED");
    refused_for(delete_importer(&billing).await, "NOT_ALLOWED");
    delete_importer(&stranger).await.unwrap();
    refused_for(delete_importer(&stranger).await, "PRODUCER_NOT_FOUND");
}

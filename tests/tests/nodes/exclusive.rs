//! A queue that one consumer has for itself, as others meet it.

use ticketrail_proto::v1::{self, ExchangeType};
use tonic::Code;

use crate::bad_input::refused;
use crate::routing::binding;
use crate::streams::{Consume, open};
use crate::support::{Cluster, bodies, item, seconds};

/// Opens a consumer with a queue of its own.
fn own() -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        queue: String::new(),
        exclusive: true,
        ..open(1)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_else_asks_for_its_messages_is_refused_though_there_are_none() {
    let cluster = Cluster::start(1).await;
    let (_consumer, opened) = Consume::open(&cluster, 0, own()).await;
    for wait in [None, seconds(5)] {
        let request = v1::ReceiveRequest {
            queue: opened.queue.clone(),
            wait,
            ..Default::default()
        };
        let received = cluster.consumer(0).receive(request).await;
        let code = Code::FailedPrecondition;
        refused(received, code, "QUEUE_IS_EXCLUSIVE", "");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_is_not_exported_and_stays_where_all_else_is_deleted() {
    let cluster = Cluster::start(1).await;
    cluster.exchange("news", ExchangeType::Fanout).await;
    let (mut consumer, opened) = Consume::open(&cluster, 0, own()).await;
    cluster.bind(binding("news", &opened.queue, "")).await;
    let mut topology = cluster.topology(0);
    let declared = v1::Topology {
        queues: vec![v1::DeclaredQueue {
            name: opened.queue.clone(),
            settings: None,
            ..Default::default()
        }],
        ..Default::default()
    };
    let request = v1::ApplyTopologyRequest {
        topology: Some(declared),
        ..Default::default()
    };
    let taken = topology.apply_topology(request).await;
    let (code, field) = (Code::InvalidArgument, "topology.queues[0].name");
    refused(taken, code, "INVALID_FIELD", field);
    let exported = topology.export_topology(v1::ExportTopologyRequest::default());
    let exported = exported.await.unwrap().into_inner().topology.unwrap();
    assert_eq!((exported.queues.len(), exported.bindings.len()), (0, 0));
    let request = v1::ApplyTopologyRequest {
        topology: Some(exported),
        delete_others: true,
        ..Default::default()
    };
    let applied = topology.apply_topology(request).await.unwrap();
    assert_eq!(applied.into_inner().changes, []);
    let batch = v1::PublishRequest {
        items: vec![v1::PublishItem {
            exchange: "news".to_owned(),
            ..item("", "hello")
        }],
        ..Default::default()
    };
    cluster.publisher(0).publish(batch).await.unwrap();
    assert_eq!(bodies(&consumer.deliveries(1).await), ["hello"]);
}

//! What a client may get wrong about exchanges, bindings and declarations: each is named, and has no effect.

use ticketrail_proto::v1::binding::Destination;
use ticketrail_proto::v1::consume_request::Frame;
use ticketrail_proto::v1::{self, ExchangeType};
use tonic::Code;
use tonic_types::StatusExt;

use crate::bad_input::{consume, invalid, refused};
use crate::routing::{binding, exchange};
use crate::support::{Cluster, item};

impl Cluster {
    /// All that the default namespace has.
    async fn exported(&self) -> Option<v1::Topology> {
        let request = v1::ExportTopologyRequest::default();
        let exported = self.topology(0).export_topology(request).await;
        exported.unwrap().into_inner().topology
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_exchanges_and_bindings_are_refused_by_name() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.exchange("logs", ExchangeType::Topic).await;
    cluster.exchange("all", ExchangeType::Fanout).await;
    let before = cluster.exported().await;
    for (request, field) in [
        (exchange("", ExchangeType::Topic), "name"),
        (exchange("tr.x", ExchangeType::Topic), "name"),
        (exchange("x", ExchangeType::Unspecified), "settings.type"),
    ] {
        invalid(topology.create_exchange(request).await, field);
    }
    let bind = |binding| v1::CreateBindingRequest {
        binding,
        ..Default::default()
    };
    let with_header = v1::Binding {
        headers: vec![v1::HeaderMatch {
            key: "type".to_owned(),
            value: None,
        }],
        ..binding("logs", "orders", "#")
    };
    for (wrong, field) in [
        (None, "binding"),
        (Some(binding("", "orders", "#")), "binding.exchange"),
        (Some(binding("logs", "", "#")), "binding.queue"),
        (Some(binding("logs", "orders", "")), "binding.routing_key"),
        (
            Some(binding("logs", "orders", "a..b")),
            "binding.routing_key",
        ),
        (
            Some(binding("logs", "orders", "err*")),
            "binding.routing_key",
        ),
        (Some(with_header), "binding.headers"),
    ] {
        invalid(topology.create_binding(bind(wrong)).await, field);
    }
    for (wrong, reason) in [
        (binding("log", "orders", "#"), "EXCHANGE_NOT_FOUND"),
        (binding("logs", "order", "#"), "QUEUE_NOT_FOUND"),
    ] {
        let missing = topology.create_binding(bind(Some(wrong))).await;
        refused(missing, Code::NotFound, reason, "");
    }
    let to = |exchange: &str, to: &str, key: &str| v1::Binding {
        destination: Some(Destination::ToExchange(to.to_owned())),
        ..binding(exchange, "", key)
    };
    cluster.bind(to("logs", "all", "#")).await;
    let back = bind(Some(to("all", "logs", "")));
    let back = topology.create_binding(back).await;
    let info = back.as_ref().unwrap_err().get_details_error_info();
    assert_eq!(info.unwrap().metadata["through"], "logs,all");
    refused(back, Code::FailedPrecondition, "ROUTING_CYCLE", "");
    let delete = v1::DeleteBindingRequest {
        binding: Some(to("logs", "all", "#")),
        ..Default::default()
    };
    topology.delete_binding(delete).await.unwrap();
    assert_eq!(cluster.exported().await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_token_belongs_to_its_list() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.exchange("x", ExchangeType::Direct).await;
    for key in ["1", "2"] {
        cluster.bind(binding("x", "orders", key)).await;
    }
    let all = v1::ListBindingsRequest {
        page_size: Some(1),
        ..Default::default()
    };
    let page = topology.list_bindings(all.clone()).await.unwrap();
    let page_token = page.into_inner().next_page_token;
    for page_token in ["x".to_owned(), format!("{page_token}x")] {
        let request = v1::ListBindingsRequest {
            page_token,
            ..all.clone()
        };
        invalid(topology.list_bindings(request).await, "page_token");
    }
    let other = v1::ListBindingsRequest {
        filter: Some(v1::list_bindings_request::Filter::Exchange("x".to_owned())),
        page_token,
        ..all
    };
    invalid(topology.list_bindings(other).await, "page_token");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wrong_declaration_changes_nothing() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.publish(0, 0..1).await;
    let before = cluster.exported().await;
    let queue = |name: &str| v1::DeclaredQueue {
        name: name.to_owned(),
        settings: None,
        ..Default::default()
    };
    let apply = |bindings, delete_others| v1::ApplyTopologyRequest {
        topology: Some(v1::Topology {
            queues: vec![queue("late")],
            exchanges: vec![v1::DeclaredExchange {
                name: "x".to_owned(),
                settings: exchange("x", ExchangeType::Topic).settings,
                ..Default::default()
            }],
            bindings,
            ..Default::default()
        }),
        delete_others,
        ..Default::default()
    };
    for (bindings, field) in [
        (vec![binding("x", "late", "a*")], "routing_key"),
        (vec![binding("x", "lat", "#")], "queue"),
        (vec![binding("y", "late", "#")], "exchange"),
    ] {
        let refused = topology.apply_topology(apply(bindings, false)).await;
        invalid(refused, &format!("topology.bindings[0].{field}"));
    }
    // All that is wrong is told at once.
    let wrong = vec![
        binding("x", "late", "a*"),
        binding("x", "late", "#"),
        binding("x", "lat", "#"),
        binding("x", "x", "#"),
    ];
    let several = topology.apply_topology(apply(wrong, false)).await;
    let several = several.unwrap_err().get_details_bad_request().unwrap();
    let fields = several.field_violations.iter();
    let fields: Vec<_> = fields.map(|one| one.field.as_str()).collect();
    let expected = [
        "topology.bindings[0].routing_key",
        "topology.bindings[2].queue",
        "topology.bindings[3].queue",
    ];
    assert_eq!(fields, expected);
    let last = &several.field_violations[2].description;
    assert!(last.contains("`to_exchange`"), "{last}");
    // `orders` has a message, which is told before.
    let told = v1::ApplyTopologyRequest {
        validate_only: true,
        ..apply(vec![], true)
    };
    let told = topology.apply_topology(told).await.unwrap();
    let messages = told.into_inner().changes.into_iter();
    assert_eq!(messages.map(|change| change.messages).sum::<u64>(), 1);
    let full = topology.apply_topology(apply(vec![], true)).await;
    refused(full, Code::FailedPrecondition, "QUEUE_NOT_EMPTY", "");
    let nothing = v1::ApplyTopologyRequest {
        delete_others: true,
        ..Default::default()
    };
    invalid(topology.apply_topology(nothing).await, "topology");
    assert_eq!(cluster.exported().await, before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn priorities_and_credits_have_bounds() {
    let cluster = Cluster::with_queues().await;
    let mut too_urgent = item("orders", "");
    too_urgent.message.as_mut().unwrap().properties = Some(v1::Properties {
        priority: Some(32),
        ..Default::default()
    });
    let mut nowhere = item("orders", "");
    nowhere.exchange = "nowhere".to_owned();
    let batch = |item| v1::PublishRequest {
        items: vec![item],
        ..Default::default()
    };
    let mut publisher = cluster.publisher(0);
    let refusal = publisher.publish(batch(too_urgent)).await;
    invalid(refusal, "items[0].message.properties.priority");
    let missing = publisher.publish(batch(nowhere)).await;
    refused(missing, Code::NotFound, "EXCHANGE_NOT_FOUND", "");
    let open = || v1::ConsumeOpen {
        queue: "orders".to_owned(),
        ..Default::default()
    };
    let no_bytes = v1::ConsumeOpen {
        prefetch_bytes: Some(0),
        ..open()
    };
    let too_high = v1::ConsumeOpen {
        consumer_priority: Some(1_001),
        ..open()
    };
    let credit = v1::ConsumeCredit {
        prefetch: 1,
        prefetch_bytes: Some(0),
    };
    for (frames, field) in [
        (vec![Frame::Open(no_bytes)], "open.prefetch_bytes"),
        (vec![Frame::Open(too_high)], "open.consumer_priority"),
        (
            vec![Frame::Open(open()), Frame::Credit(credit)],
            "credit.prefetch_bytes",
        ),
    ] {
        invalid::<()>(Err(consume(&cluster, frames).await), field);
    }
    assert_eq!(cluster.stats(0, "orders").await.published, 0);
}

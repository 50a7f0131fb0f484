//! Exchanges, bindings, routes and whole topologies, as a client of any language calls them.

use ticketrail_proto::v1::binding::Destination;
use ticketrail_proto::v1::list_bindings_request::Filter;
use ticketrail_proto::v1::{self, ExchangeType, route_step, topology_change};
use tonic::Code;
use tonic_types::StatusExt;

use crate::bad_input::refused;
use crate::streams::{Consume, open};
use crate::support::{Cluster, bodies, item};

pub(crate) fn exchange(name: &str, kind: ExchangeType) -> v1::CreateExchangeRequest {
    v1::CreateExchangeRequest {
        name: name.to_owned(),
        settings: Some(v1::ExchangeSettings {
            r#type: kind as i32,
            ..Default::default()
        }),
        ..Default::default()
    }
}

pub(crate) fn binding(exchange: &str, queue: &str, routing_key: &str) -> v1::Binding {
    v1::Binding {
        exchange: exchange.to_owned(),
        destination: Some(Destination::Queue(queue.to_owned())),
        routing_key: routing_key.to_owned(),
        ..Default::default()
    }
}

pub(crate) fn text(key: &str, value: &str) -> v1::Header {
    let value = v1::header_value::Value::Text(value.to_owned());
    v1::Header {
        key: key.to_owned(),
        value: Some(v1::HeaderValue { value: Some(value) }),
        ..Default::default()
    }
}

impl Cluster {
    /// One node with the queues `errors` and `orders`.
    pub(crate) async fn with_queues() -> Self {
        let cluster = Self::start(1).await;
        cluster.queue("errors").await;
        cluster.queue("orders").await;
        cluster
    }

    pub(crate) async fn exchange(&self, name: &str, kind: ExchangeType) {
        let request = exchange(name, kind);
        let created = self.topology(0).create_exchange(request).await;
        assert!(!created.unwrap().get_ref().already_existed);
    }

    pub(crate) async fn bind(&self, binding: v1::Binding) -> v1::CreateBindingResponse {
        let request = v1::CreateBindingRequest {
            binding: Some(binding),
            ..Default::default()
        };
        let bound = self.topology(0).create_binding(request).await;
        bound.unwrap().into_inner()
    }

    async fn receive(&self, queue: &str) -> Vec<v1::Delivery> {
        let request = v1::ReceiveRequest {
            queue: queue.to_owned(),
            max_messages: Some(100),
            ..Default::default()
        };
        let received = self.consumer(0).receive(request).await.unwrap();
        received.into_inner().deliveries
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exchanges_are_created_listed_changed_and_deleted() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    for name in ["rest", "logs", "audit"] {
        cluster.exchange(name, ExchangeType::Topic).await;
    }
    let again = exchange("logs", ExchangeType::Topic);
    let again = topology.create_exchange(again).await.unwrap().into_inner();
    assert!(again.already_existed && again.position.is_some());
    let other = exchange("logs", ExchangeType::Fanout);
    let other = topology.create_exchange(other).await;
    refused(other, Code::AlreadyExists, "ALREADY_EXISTS", "");
    let mut names = Vec::new();
    let mut page = v1::ListExchangesRequest {
        page_size: Some(2),
        ..Default::default()
    };
    loop {
        let listed = topology.list_exchanges(page.clone()).await.unwrap();
        let listed = listed.into_inner();
        let page_names = listed.exchanges.into_iter().map(|one| one.name);
        names.push(page_names.collect::<Vec<_>>());
        if listed.next_page_token.is_empty() {
            break;
        }
        page.page_token = listed.next_page_token;
    }
    assert_eq!(names, [vec!["audit", "logs"], vec!["rest"]]);

    let update = |alternate: &str| v1::UpdateExchangeRequest {
        name: "logs".to_owned(),
        settings: Some(v1::ExchangeSettings {
            alternate_exchange: alternate.to_owned(),
            ..Default::default()
        }),
        update_mask: Some(prost_types::FieldMask {
            paths: vec!["alternate_exchange".to_owned()],
        }),
        ..Default::default()
    };
    topology.update_exchange(update("rest")).await.unwrap();
    cluster.bind(binding("logs", "errors", "*.error")).await;
    let get = v1::GetExchangeRequest {
        name: "logs".to_owned(),
        ..Default::default()
    };
    let found = topology.get_exchange(get.clone()).await.unwrap();
    let found = found.into_inner().exchange.unwrap();
    assert_eq!(found.settings.unwrap().alternate_exchange, "rest");
    assert!(found.bindings == 1 && found.created_at.is_some());

    let delete = |name: &str, with_bindings| v1::DeleteExchangeRequest {
        name: name.to_owned(),
        with_bindings,
        ..Default::default()
    };
    let needed = topology.delete_exchange(delete("rest", true)).await;
    let info = needed.as_ref().unwrap_err().get_details_error_info();
    assert_eq!(info.unwrap().metadata["exchanges"], "logs");
    refused(needed, Code::FailedPrecondition, "EXCHANGE_IN_USE", "");
    let bound = topology.delete_exchange(delete("logs", false)).await;
    refused(bound, Code::FailedPrecondition, "EXCHANGE_IN_USE", "");
    let deleted = topology.delete_exchange(delete("logs", true)).await;
    assert_eq!(deleted.unwrap().get_ref().deleted_bindings, 1);
    let gone = topology.get_exchange(get).await;
    refused(gone, Code::NotFound, "EXCHANGE_NOT_FOUND", "");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bindings_are_listed_page_by_page_and_by_either_end() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.exchange("x", ExchangeType::Direct).await;
    cluster.exchange("y", ExchangeType::Direct).await;
    for key in ["1", "2", "3"] {
        assert!(
            !cluster
                .bind(binding("x", "orders", key))
                .await
                .already_existed
        );
    }
    cluster.bind(binding("y", "errors", "4")).await;
    cluster.bind(binding("y", "orders", "5")).await;
    let again = cluster.bind(binding("x", "orders", "2")).await;
    assert!(again.already_existed && again.position.is_some());
    let list = |filter| v1::ListBindingsRequest {
        filter,
        page_size: Some(2),
        ..Default::default()
    };
    let to_orders = Filter::Queue("orders".to_owned());
    for (filter, expected) in [
        (None, vec!["12", "34", "5"]),
        (Some(to_orders), vec!["12", "35"]),
        (Some(Filter::Exchange("y".to_owned())), vec!["45"]),
        (Some(Filter::ToExchange("y".to_owned())), vec![""]),
    ] {
        let (mut request, mut pages) = (list(filter), Vec::new());
        loop {
            let page = topology.list_bindings(request.clone()).await.unwrap();
            let page = page.into_inner();
            let keys = page.bindings.into_iter().map(|one| one.routing_key);
            pages.push(keys.collect::<String>());
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        assert_eq!(pages, expected);
    }
    let delete = v1::DeleteBindingRequest {
        binding: Some(binding("x", "orders", "2")),
        ..Default::default()
    };
    topology.delete_binding(delete.clone()).await.unwrap();
    let gone = topology.delete_binding(delete).await;
    refused(gone, Code::NotFound, "BINDING_NOT_FOUND", "");
    let delete = v1::DeleteQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    let deleted = topology.delete_queue(delete).await.unwrap();
    assert_eq!(deleted.get_ref().deleted_bindings, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_goes_by_its_key_and_its_headers_to_each_queue_once() {
    let cluster = Cluster::with_queues().await;
    cluster.exchange("logs", ExchangeType::Topic).await;
    cluster.exchange("events", ExchangeType::Headers).await;
    for (queue, pattern) in [("errors", "*.error"), ("errors", "#"), ("orders", "kern.*")] {
        cluster.bind(binding("logs", queue, pattern)).await;
    }
    let wanted = text("type", "order");
    let by_header = v1::Binding {
        headers: vec![v1::HeaderMatch {
            key: wanted.key.clone(),
            value: wanted.value.clone(),
        }],
        ..binding("events", "orders", "")
    };
    cluster.bind(by_header).await;
    let to = |exchange: &str, key: &str, headers: Vec<v1::Header>| {
        let mut item = item(key, exchange.to_owned());
        item.exchange = exchange.to_owned();
        item.mandatory = false;
        item.message.as_mut().unwrap().headers = headers;
        item
    };
    let items = vec![
        to("logs", "kern.error", vec![]),
        to("logs", "mail.info", vec![]),
        to("events", "", vec![text("type", "order")]),
        to("events", "", vec![text("type", "bill")]),
    ];
    let batch = v1::PublishRequest {
        items,
        ..Default::default()
    };
    let published = cluster.publisher(0).publish(batch).await.unwrap();
    let results = published.into_inner().results;
    let queues: Vec<_> = results.iter().map(|result| result.queues).collect();
    assert_eq!(queues, [2, 1, 1, 0]);
    let orders = cluster.receive("orders").await;
    assert_eq!(bodies(&orders), ["logs", "events"]);
    let address = (orders[0].exchange.as_str(), orders[0].routing_key.as_str());
    assert_eq!(address, ("logs", "kern.error"));
    assert_eq!(cluster.receive("errors").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_is_explained_hop_by_hop_and_a_miss_with_the_nearest_binding() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.exchange("rest", ExchangeType::Fanout).await;
    let mut logs = exchange("logs", ExchangeType::Topic);
    logs.settings.as_mut().unwrap().alternate_exchange = "rest".to_owned();
    topology.create_exchange(logs).await.unwrap();
    let errors = binding("logs", "errors", "*.error");
    cluster.bind(errors.clone()).await;
    let explain = |exchange: &str, key: &str| v1::ExplainRouteRequest {
        exchange: exchange.to_owned(),
        routing_key: key.to_owned(),
        ..Default::default()
    };
    let told = topology.explain_route(explain("logs", "kern.error")).await;
    let told = told.unwrap().into_inner();
    let taken = route_step::Step::Binding(errors.clone());
    assert_eq!(told.steps[0].step, Some(taken));
    assert_eq!((told.queues, told.queue_count), (vec!["errors".into()], 1));
    let missed = topology.explain_route(explain("logs", "kern.eror")).await;
    let missed = missed.unwrap().into_inner();
    let alternate = route_step::Step::Alternate(v1::AlternateStep {
        exchange: "logs".to_owned(),
        alternate_exchange: "rest".to_owned(),
    });
    assert_eq!(missed.steps[0].step, Some(alternate));
    assert_eq!((missed.queue_count, missed.nearest), (0, Some(errors)));
    let by_default = topology.explain_route(explain("", "orders")).await;
    let hop = by_default.unwrap().into_inner().steps.remove(0).step;
    let to_orders = route_step::Step::DefaultToQueue("orders".to_owned());
    assert_eq!(hop, Some(to_orders));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_filter_is_explained_if_its_key_matches() {
    let cluster = Cluster::with_queues().await;
    cluster.exchange("logs", ExchangeType::Topic).await;
    let filtered = |queue, pattern, filter: &str| v1::Binding {
        filter: filter.to_owned(),
        ..binding("logs", queue, pattern)
    };
    let failing = filtered("errors", "kern.*", "host = 'a' AND body.level > 3");
    let other_key = filtered("errors", "mail.*", "host = 'b'");
    for binding in [
        failing.clone(),
        other_key,
        filtered("orders", "#", "host = 'a'"),
    ] {
        cluster.bind(binding).await;
    }
    let explain = v1::ExplainRouteRequest {
        exchange: "logs".to_owned(),
        routing_key: "kern.error".to_owned(),
        headers: vec![text("host", "a")],
        body: r#"{"level": 2}"#.into(),
        ..Default::default()
    };
    let told = cluster
        .topology(0)
        .explain_route(explain)
        .await
        .unwrap()
        .into_inner();
    let expected = v1::FailedFilter {
        binding: Some(failing),
        reason: "`body.level` is 2".to_owned(),
    };
    assert_eq!(
        (told.queues, told.failed_filters),
        (vec!["orders".into()], vec![expected])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topology_is_exported_and_applied_to_another_namespace() {
    let cluster = Cluster::with_queues().await;
    let mut topology = cluster.topology(0);
    cluster.exchange("logs", ExchangeType::Topic).await;
    cluster.bind(binding("logs", "errors", "*.error")).await;
    let export = |namespace: &str| v1::ExportTopologyRequest {
        namespace: namespace.to_owned(),
    };
    let exported = topology.export_topology(export("")).await.unwrap();
    let exported = exported.into_inner().topology.unwrap();
    assert_eq!(exported.queues[0].settings, None, "all defaults");
    let name = "shop".to_owned();
    let shop = v1::CreateNamespaceRequest {
        name,
        ..Default::default()
    };
    topology.create_namespace(shop).await.unwrap();
    let apply = |validate_only| v1::ApplyTopologyRequest {
        namespace: "shop".to_owned(),
        topology: Some(exported.clone()),
        validate_only,
        delete_others: true,
    };
    for validate_only in [true, false] {
        let applied = topology.apply_topology(apply(validate_only)).await;
        let changes = applied.unwrap().into_inner().changes;
        let subjects: Vec<_> = changes
            .into_iter()
            .map(|one| one.subject.unwrap())
            .collect();
        let queue = |name: &str| topology_change::Subject::Queue(name.to_owned());
        let expected = [
            queue("errors"),
            queue("orders"),
            topology_change::Subject::Exchange("logs".to_owned()),
            topology_change::Subject::Binding(binding("logs", "errors", "*.error")),
        ];
        assert_eq!(subjects, expected);
    }
    let again = topology.apply_topology(apply(false)).await.unwrap();
    assert_eq!(again.into_inner().changes, []);
    let there = topology.export_topology(export("shop")).await.unwrap();
    assert_eq!(there.into_inner().topology, Some(exported));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_urgent_message_overtakes_and_a_consumer_of_a_higher_priority_gets_it() {
    let cluster = Cluster::with_queues().await;
    let with_priority = |body: &'static str, priority| {
        let mut item = item("orders", body);
        item.message.as_mut().unwrap().properties = Some(v1::Properties {
            priority,
            ..Default::default()
        });
        item
    };
    let batch = v1::PublishRequest {
        items: vec![
            with_priority("usual", None),
            with_priority("urgent", Some(9)),
            with_priority("late", Some(0)),
        ],
        ..Default::default()
    };
    cluster.publisher(0).publish(batch).await.unwrap();
    let received = cluster.receive("orders").await;
    assert_eq!(bodies(&received), ["urgent", "usual", "late"]);
    let consumer = |consumer_priority| v1::ConsumeOpen {
        consumer_priority: Some(consumer_priority),
        prefetch_bytes: Some(1 << 20),
        ..open(10)
    };
    let (_low, _) = Consume::open(&cluster, 0, consumer(-1_000)).await;
    let (mut high, _) = Consume::open(&cluster, 0, consumer(1_000)).await;
    cluster.publish(0, 0..3).await;
    assert_eq!(bodies(&high.deliveries(3).await), ["0", "1", "2"]);
}

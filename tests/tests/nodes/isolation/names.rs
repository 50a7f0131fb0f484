//! Names that begin or end like each other, or differ in case or in one character.

use ticketrail_proto::v1::list_bindings_request::Filter;
use ticketrail_proto::v1::{self, ExchangeType};
use tonic_types::StatusExt;

use super::{Side, all_pages, through};
use crate::dead_letters::to_queue;
use crate::routing::{binding, text};
use crate::support::{Cluster, item};

/// In the order of lists.
const ALIKE: [&str; 6] = ["Pay", "pax", "pay", "pay.eu", "pay2", "repay"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_called_nearly_the_same_is_routed_listed_and_deleted_by_itself() {
    let cluster = Cluster::start(1).await;
    let side = Side::new(&cluster, "shop").await;
    for name in ALIKE {
        side.queue(name, None).await;
        side.exchange(name, ExchangeType::Direct).await;
        side.bind(binding(name, name, name)).await;
        side.open_producer(name).await;
    }
    // In one batch, where neighbours that go the same way are put together.
    let items = [
        ALIKE.map(|name| item(name, name)),
        ALIKE.map(|name| through(name, name, name)),
    ]
    .concat();
    call!(side, publisher.publish, PublishRequest { items });
    for name in ALIKE {
        assert_eq!(side.holds(name).await, [name, name]);
        for filter in [Filter::Exchange(name.into()), Filter::Queue(name.into())] {
            let filter = Some(filter);
            let listed = call!(side, topology.list_bindings, ListBindingsRequest { filter });
            assert_eq!(listed.bindings, [binding(name, name, name)]);
        }
    }
    assert_eq!(side.producers("").await, ALIKE);
    assert_eq!(side.producers("pay").await, ["pay", "pay.eu", "pay2"]);

    let queues = async |page_token| {
        let page = call!(
            side,
            topology.list_queues,
            ListQueuesRequest {
                page_size: Some(1),
                page_token
            }
        );
        (page.queues, page.next_page_token)
    };
    let mut queues = all_pages(queues, |queue| queue.name).await;
    queues.retain(|name| name != "late" && name != "orders");
    assert_eq!(queues, ALIKE);
    let exchanges = async |page_token| {
        let page = call!(
            side,
            topology.list_exchanges,
            ListExchangesRequest {
                page_size: Some(1),
                page_token
            }
        );
        (page.exchanges, page.next_page_token)
    };
    assert_eq!(all_pages(exchanges, |exchange| exchange.name).await, ALIKE);

    let mut others = side.export().await;
    others.queues.retain(|queue| queue.name != "pay");
    others.exchanges.retain(|exchange| exchange.name != "pay");
    others.bindings.retain(|binding| binding.exchange != "pay");
    call!(
        side,
        topology.delete_queue,
        DeleteQueueRequest { name: "pay".into() }
    );
    call!(
        side,
        topology.delete_exchange,
        DeleteExchangeRequest { name: "pay".into() }
    );
    call!(
        side,
        publisher.delete_producer,
        DeleteProducerRequest { name: "pay".into() }
    );
    assert_eq!(side.export().await, others);
    assert_eq!(side.producers("pay").await, ["pay.eu", "pay2"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bindings_between_the_same_ends_are_told_apart_by_their_keys() {
    let cluster = Cluster::start(1).await;
    let side = Side::new(&cluster, "shop").await;
    for (exchange, kind) in [
        ("direct", ExchangeType::Direct),
        ("topic", ExchangeType::Topic),
    ] {
        side.exchange(exchange, kind).await;
        for key in ALIKE {
            side.bind(binding(exchange, "orders", key)).await;
        }
        let all = side.export().await;
        let binding = Some(binding(exchange, "orders", "pay"));
        call!(
            side,
            topology.delete_binding,
            DeleteBindingRequest { binding }
        );
        for key in ALIKE {
            let sent = side.request("", through(exchange, key, key)).await;
            assert_eq!(sent.is_ok(), key != "pay", "{key}: {sent:?}");
        }
        let topology = Some(all);
        let applied = call!(
            side,
            topology.apply_topology,
            ApplyTopologyRequest { topology }
        );
        assert_eq!(applied.changes.len(), 1, "{applied:?}");
        side.request("", through(exchange, "pay", ""))
            .await
            .unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_and_summaries_take_names_as_they_are() {
    let cluster = Cluster::start(1).await;
    let side = Side::new(&cluster, "shop").await;
    for name in ALIKE {
        side.queue(name, to_queue("late")).await;
        let mut letter = item(name, name);
        letter.message.as_mut().unwrap().headers = vec![text("kind", name), text(name, "yes")];
        side.request("", letter).await.unwrap();
        side.reject_all(name).await;
    }
    let summary = call!(
        side,
        dead_letters.summarize_dead_letters,
        SummarizeDeadLettersRequest {
            queue: "late".into()
        }
    );
    let groups: Vec<_> = summary
        .groups
        .iter()
        .map(|group| (&*group.source_queue, group.count))
        .collect();
    assert_eq!(groups, ALIKE.map(|name| (name, 1)));

    let with = |header| v1::MessageFilter {
        headers: vec![header],
        ..Default::default()
    };
    for name in ALIKE {
        let from = v1::MessageFilter {
            source_queue: name.into(),
            ..Default::default()
        };
        for filter in [from, with(text("kind", name)), with(text(name, "yes"))] {
            assert_eq!(side.fitting("late", Some(filter)).await, [name]);
        }
    }
    let capital = v1::MessageFilter {
        body_text: "Pay".into(),
        ..Default::default()
    };
    assert_eq!(side.fitting("late", Some(capital)).await, ["Pay"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_name_that_may_have_been_meant_is_of_the_same_kind_and_namespace() {
    let cluster = Cluster::start(1).await;
    let [one, two] = Side::both(&cluster).await;
    let near = [(one, "mail1", "mail2"), (two, "mail3", "mail4")];
    for (side, queue, exchange) in near {
        side.queue(queue, None).await;
        side.exchange(exchange, ExchangeType::Fanout).await;
    }
    for (side, queue, exchange) in near {
        for (mistyped, key, meant) in [
            (item("mail", ""), "nearest_queue", queue),
            (through("mail", "", ""), "nearest_exchange", exchange),
        ] {
            let status = side.request("", mistyped).await.unwrap_err();
            let told = status.get_details_error_info().unwrap().metadata;
            assert_eq!((&*told["namespace"], &*told[key]), (side.namespace, meant));
        }
    }
}

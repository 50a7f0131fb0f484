//! What a user has no right on is in no list and no error, and he cannot tell whether it exists.

use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::{self, Right};
use tonic::Status;

use super::{
    all_queues, apply, binding, create_stream, exchange, fails, get_queue, group, peek, queue,
    words,
};
use crate::support::{Cluster, User, allow};

#[tokio::test]
async fn pages_have_what_their_user_may_watch_each_once_and_in_order() {
    let cluster = Cluster::start_closed(1).await;
    for name in ["a", "mail", "mails", "order", "orders", "orders.eu", "z"] {
        cluster.queue(name).await;
    }
    let namespace = v1::CreateNamespaceRequest {
        name: "other".to_owned(),
        ..Default::default()
    };
    cluster
        .topology(0)
        .create_namespace(namespace)
        .await
        .unwrap();
    let rights = [
        allow(Right::Publish, "orders*"),
        allow(Right::Consume, "orders.eu"),
        allow(Right::Watch, "mail"),
        allow(Right::Watch, "nothing"),
    ];
    let mut shop = cluster.user("shop", &rights).await.topology(0);
    let mut request = v1::ListQueuesRequest {
        page_size: Some(1),
        ..Default::default()
    };
    let mut pages = Vec::new();
    loop {
        let page = shop
            .list_queues(request.clone())
            .await
            .unwrap()
            .into_inner();
        pages.push(page.queues[0].name.clone());
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    assert_eq!(pages, ["mail", "orders", "orders.eu"]);

    let listed = shop.list_namespaces(v1::ListNamespacesRequest::default());
    let namespaces = listed.await.unwrap().into_inner().namespaces;
    let names: Vec<_> = namespaces.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["default"]);
}

#[tokio::test]
async fn a_right_on_some_groups_shows_no_others() {
    let cluster = Cluster::start_closed(1).await;
    create_stream(&cluster).await;
    for name in ["billing", "billing-eu", "secret"] {
        cluster.streams(0).create_group(group(name)).await.unwrap();
    }
    let right = v1::Permission {
        group: "billing*".to_owned(),
        ..allow(Right::Consume, "events")
    };
    let billing = cluster.user("billing", &[right]).await;
    for stream in ["", "events"] {
        let mut request = v1::ListGroupsRequest {
            stream: stream.to_owned(),
            page_size: Some(1),
            ..Default::default()
        };
        let mut names = Vec::new();
        loop {
            let page = billing.streams(0).list_groups(request.clone()).await;
            let page = page.unwrap().into_inner();
            names.extend(page.groups.into_iter().map(|group| group.name));
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        assert_eq!(names, ["billing", "billing-eu"]);
    }
    let export = v1::ExportTopologyRequest::default();
    let exported = billing.topology(0).export_topology(export).await.unwrap();
    assert!(!format!("{exported:?}").contains("secret"));
}

#[tokio::test]
async fn routes_exports_and_errors_name_nothing_that_their_user_may_not_watch() {
    let cluster = Cluster::start_closed(1).await;
    let mut admin = cluster.topology(0);
    admin.create_exchange(exchange("shop", "")).await.unwrap();
    admin
        .create_exchange(exchange("secret.in", "shop"))
        .await
        .unwrap();
    for name in ["secret", "shop.orders"] {
        cluster.queue(name).await;
        admin.create_binding(binding("shop", name)).await.unwrap();
    }
    let rights = [
        allow(Right::Configure, "shop*"),
        allow(Right::Watch, "secret.im"),
    ];
    let mut shop = cluster.user("shop", &rights).await.topology(0);

    let explain = v1::ExplainRouteRequest {
        exchange: "shop".to_owned(),
        ..Default::default()
    };
    let route = shop.explain_route(explain).await.unwrap().into_inner();
    assert_eq!(route.queues, ["shop.orders"]);
    let listed = shop.list_bindings(v1::ListBindingsRequest::default());
    let bindings = listed.await.unwrap().into_inner().bindings;
    assert_eq!(bindings.len(), 1);
    let exchanges = shop.list_exchanges(v1::ListExchangesRequest::default());
    let exchanges = exchanges.await.unwrap();
    let exported = shop.export_topology(v1::ExportTopologyRequest::default());
    let exported = exported.await.unwrap();
    let shown = format!("{route:?} {bindings:?} {exchanges:?} {exported:?}");
    assert!(!shown.contains("secret"), "{shown}");

    let delete = v1::DeleteExchangeRequest {
        name: "shop".to_owned(),
        ..Default::default()
    };
    let in_use = fails(shop.delete_exchange(delete).await, Reason::ExchangeInUse);
    assert!(!words(&in_use).contains("secret"), "{in_use:?}");

    // What was suggested to one user is not remembered for the next.
    let get = |name: &str| v1::GetExchangeRequest {
        name: name.to_owned(),
        ..Default::default()
    };
    let missing = |answer| words(&fails(answer, Reason::ExchangeNotFound));
    assert!(missing(admin.get_exchange(get("secret.im")).await).contains("secret.in"));
    assert!(!missing(shop.get_exchange(get("secret.im")).await).contains("secret.in"));
    assert!(missing(shop.get_exchange(get("shops")).await).contains("`shop`"));
}

/// What a user is told by calls about the queue `orders`.
async fn answers_about_orders(user: &User) -> Vec<String> {
    let told = |status: Status| format!("{:?}: {}", status.code(), status.message());
    let (mut topology, orders) = (user.topology(0), || "orders".to_owned());
    let delete = v1::DeleteQueueRequest {
        name: orders(),
        ..Default::default()
    };
    let purge = v1::PurgeQueueRequest {
        queue: orders(),
        ..Default::default()
    };
    let explain = v1::ExplainRouteRequest {
        routing_key: orders(),
        ..Default::default()
    };
    let unbind = v1::DeleteBindingRequest {
        binding: binding("mail", "orders").binding,
        ..Default::default()
    };
    vec![
        told(topology.get_queue(get_queue("orders")).await.unwrap_err()),
        told(topology.create_queue(queue("orders")).await.unwrap_err()),
        told(topology.delete_queue(delete).await.unwrap_err()),
        told(
            topology
                .apply_topology(apply(&["orders"]))
                .await
                .unwrap_err(),
        ),
        told(topology.explain_route(explain).await.unwrap_err()),
        told(
            topology
                .create_binding(binding("mail", "orders"))
                .await
                .unwrap_err(),
        ),
        told(topology.delete_binding(unbind).await.unwrap_err()),
        told(user.admin(0).purge_queue(purge).await.unwrap_err()),
        told(user.consumer(0).peek(peek("orders")).await.unwrap_err()),
    ]
}

#[tokio::test]
async fn the_answer_about_a_hidden_queue_is_the_same_whether_it_exists_or_not() {
    let cluster = Cluster::start_closed(1).await;
    cluster
        .topology(0)
        .create_exchange(exchange("mail", ""))
        .await
        .unwrap();
    let stranger = cluster
        .user("stranger", &[allow(Right::Configure, "mail")])
        .await;
    let before = answers_about_orders(&stranger).await;
    cluster.queue("orders").await;
    assert_eq!(answers_about_orders(&stranger).await, before);
}

#[tokio::test]
async fn a_topology_that_deletes_others_leaves_what_its_user_may_not_watch() {
    let cluster = Cluster::start_closed(1).await;
    for name in ["secret", "shop.old", "shop.orders"] {
        cluster.queue(name).await;
    }
    let shop = cluster
        .user("shop", &[allow(Right::Configure, "shop*")])
        .await;
    let request = v1::ApplyTopologyRequest {
        delete_others: true,
        ..apply(&["shop.orders"])
    };
    let applied = shop.topology(0).apply_topology(request).await.unwrap();
    assert_eq!(applied.into_inner().changes.len(), 1);
    assert_eq!(all_queues(&cluster).await, ["secret", "shop.orders"]);
}

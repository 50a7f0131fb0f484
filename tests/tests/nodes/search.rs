//! Messages found by a text, in one queue or in all.

use ticketrail_proto::v1::{self, MatchedPart, MessageState};

use crate::bad_input::invalid;
use crate::support::{Cluster, item};

fn for_text(text: &str) -> v1::SearchMessagesRequest {
    v1::SearchMessagesRequest {
        text: text.to_owned(),
        ..Default::default()
    }
}

impl Cluster {
    async fn search_page(&self, request: v1::SearchMessagesRequest) -> v1::SearchMessagesResponse {
        let page = self.messages(0).search_messages(request).await;
        page.unwrap().into_inner()
    }

    /// The matches of all pages, and the number of messages that were searched.
    async fn search(&self, mut request: v1::SearchMessagesRequest) -> (Vec<v1::MessageMatch>, u64) {
        let (mut found, mut searched) = (Vec::new(), 0);
        loop {
            let page = self.search_page(request.clone()).await;
            found.extend(page.matches);
            searched += page.searched_messages;
            if page.next_page_token.is_empty() {
                assert_eq!((page.remaining_messages, page.remaining_queues), (0, 0));
                return (found, searched);
            }
            request.page_token = page.next_page_token;
        }
    }

    async fn publish_items(&self, namespace: &str, items: Vec<v1::PublishItem>) {
        for items in items.chunks(100) {
            let request = v1::PublishRequest {
                namespace: namespace.to_owned(),
                items: items.to_vec(),
                ..Default::default()
            };
            self.publisher(0).publish(request).await.unwrap();
        }
    }
}

fn places(found: &[v1::MessageMatch]) -> Vec<(&str, u64)> {
    let offset = |one: &v1::MessageMatch| one.message.as_ref().unwrap().offset;
    let places = found.iter().map(|one| (one.queue.as_str(), offset(one)));
    places.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_match_says_where_it_is_in_whatever_state() {
    // Their ids are 1 to 3, and their bodies 0 to 2.
    let cluster = Cluster::with_letters(3).await;
    let mut tagged = item("orders", "a body");
    tagged.message.as_mut().unwrap().headers = vec![v1::Header {
        key: "order".to_owned(),
        value: Some(v1::header_value::Value::Integer(4_711).into()),
        ..Default::default()
    }];
    let items = vec![item("orders", "Order 4711 is late"), tagged];
    cluster.publish_items("", items).await;
    cluster.lease("orders", "worker").await;

    let told = async |text| {
        let (found, searched) = cluster.search(for_text(text)).await;
        assert_eq!(searched, 5);
        let told = found.into_iter().map(|one| {
            let (part, peeked) = (one.part(), one.message.unwrap());
            let state = peeked.state();
            assert_eq!(peeked.message, Some(v1::Message::default()));
            assert!(peeked.body_bytes > 0 && one.namespace == "default");
            (part, one.excerpt, state, one.dead_letter)
        });
        told.collect::<Vec<_>>()
    };
    let (ready, leased) = (MessageState::Ready, MessageState::InFlight);
    let in_body = (
        MatchedPart::Body,
        "Order 4711 is late".into(),
        leased,
        false,
    );
    let in_header = (MatchedPart::Header, "order=4711".into(), ready, false);
    assert_eq!(told("4711").await, [in_body, in_header.clone()]);
    assert_eq!(told("ORDER=4711").await, [in_header]);
    let by_id = (MatchedPart::Id, "2".into(), ready, true);
    let by_body = (MatchedPart::Body, "2".into(), ready, true);
    assert_eq!(told("2").await, [by_id, by_body]);
    assert_eq!(told("4712").await, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_queues_come_first_and_pages_say_how_far_they_looked() {
    let cluster = Cluster::start(1).await;
    for (queue, count) in [("large", 30), ("empty", 0), ("small", 2), ("middle", 10)] {
        cluster.queue(queue).await;
        let body = |k| if k % 10 == 1 { "needle" } else { "hay" };
        let items = (0..count).map(|k| item(queue, body(k)));
        cluster.publish_items("", items.collect()).await;
    }
    let by_two = v1::SearchMessagesRequest {
        page_size: Some(2),
        ..for_text("needle")
    };
    let first = cluster.search_page(by_two.clone()).await;
    assert_eq!(places(&first.matches), [("small", 1), ("middle", 1)]);
    let left = (first.remaining_messages, first.remaining_queues);
    assert_eq!((first.searched_messages, left), (4, (38, 2)));

    // A queue that has become the smallest is not skipped, and one that is done is not searched again.
    cluster
        .publish_items("", vec![item("small", "needle"); 50])
        .await;
    let page_token = first.next_page_token;
    let rest = v1::SearchMessagesRequest {
        page_token: page_token.clone(),
        ..by_two
    };
    let (found, searched) = cluster.search(rest).await;
    assert_eq!(places(&found), [("large", 1), ("large", 11), ("large", 21)]);
    assert_eq!(searched, 38);
    let other = v1::SearchMessagesRequest {
        page_token,
        ..for_text("hay")
    };
    let refused = cluster.messages(0).search_messages(other).await;
    invalid(refused, "page_token");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_keeps_to_its_scope_among_more_queues_than_a_token_lists() {
    let cluster = Cluster::start(1).await;
    let names: Vec<String> = (0..300).map(|k| format!("q{k}")).collect();
    let declared = names.iter().map(|name| v1::DeclaredQueue {
        name: name.clone(),
        ..Default::default()
    });
    let create = v1::CreateNamespaceRequest {
        name: "shop".to_owned(),
        ..Default::default()
    };
    cluster.topology(0).create_namespace(create).await.unwrap();
    let apply = v1::ApplyTopologyRequest {
        namespace: "shop".to_owned(),
        topology: Some(v1::Topology {
            queues: declared.collect(),
            ..Default::default()
        }),
        ..Default::default()
    };
    cluster.topology(0).apply_topology(apply).await.unwrap();
    let items = names.iter().map(|name| item(name, "needle"));
    cluster.publish_items("shop", items.collect()).await;
    cluster.queue("q7").await;
    cluster.publish_items("", vec![item("q7", "needle")]).await;

    for (namespace, queue, all_namespaces, count) in [
        ("", "", false, 1),
        ("shop", "", false, 300),
        ("shop", "q7", false, 1),
        ("", "", true, 301),
    ] {
        let request = v1::SearchMessagesRequest {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            all_namespaces,
            page_size: Some(25),
            ..for_text("needle")
        };
        let first = cluster.search_page(request.clone()).await;
        assert_eq!(first.searched_messages + first.remaining_messages, count);
        let (found, searched) = cluster.search(request).await;
        let queues = found.iter().map(|one| (&one.namespace, &one.queue));
        let queues = std::collections::BTreeSet::from_iter(queues).len();
        assert_eq!([found.len() as u64, queues as u64, searched], [count; 3]);
    }
}

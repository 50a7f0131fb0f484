//! Answers with large messages, for a client that accepts 4 MiB, as all do unless told otherwise.

use ticketrail_proto::v1;

use crate::support::{Cluster, item};

const LARGE_BYTES: usize = 1_000_000;
const COUNT: usize = 6;

async fn cluster() -> Cluster {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    for _ in 0..COUNT {
        let request = v1::PublishRequest {
            items: vec![item("orders", vec![b'x'; LARGE_BYTES])],
            ..Default::default()
        };
        cluster.publisher(0).publish(request).await.unwrap();
    }
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_messages_are_received_in_several_answers_each_as_its_first_delivery() {
    let cluster = cluster().await;
    let mut received = Vec::new();
    for _ in 0..2 {
        let request = v1::ReceiveRequest {
            queue: "orders".to_owned(),
            max_messages: Some(10),
            ..Default::default()
        };
        let answer = cluster.consumer(0).receive(request).await.unwrap();
        received.extend(answer.into_inner().deliveries);
    }
    let told = received.iter().map(|one| (one.offset, one.delivery_count));
    let expected: Vec<_> = (0..COUNT as u64).map(|offset| (offset, 1)).collect();
    assert_eq!(told.collect::<Vec<_>>(), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_messages_are_looked_at_page_by_page() {
    let cluster = cluster().await;
    let mut request = v1::PeekRequest {
        queue: "orders".to_owned(),
        page_size: Some(10),
        ..Default::default()
    };
    let mut pages = Vec::new();
    loop {
        let page = cluster.consumer(0).peek(request.clone()).await.unwrap();
        let page = page.into_inner();
        let offsets = page.messages.iter().map(|message| message.offset);
        pages.push(offsets.collect::<Vec<_>>());
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }
    assert_eq!(pages, [vec![0, 1, 2, 3], vec![4, 5]]);
    // What has no bodies is small.
    request.page_token = String::new();
    request.without_bodies = true;
    let page = cluster.consumer(0).peek(request).await.unwrap();
    assert_eq!(page.get_ref().messages.len(), COUNT);
}

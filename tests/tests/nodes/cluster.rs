//! Three whole nodes: what a client does through one node is there on the others.

use crate::support::{Cluster, PATIENCE, bodies, item, seconds};
use ticketrail_proto::v1;
use tokio::time::Instant;

impl Cluster {
    /// Runs a check with the place of the leader, and repeats it only if it failed and the term has changed meanwhile.
    pub(crate) async fn unless_elected<T>(
        &self,
        check: impl AsyncFn(usize) -> Result<T, String>,
    ) -> T {
        let end = Instant::now() + PATIENCE;
        loop {
            let before = self.terms().await;
            let seen = match check(self.leader().await).await {
                Ok(value) => return value,
                Err(seen) => seen,
            };
            assert_ne!(self.terms().await, before, "without an election: {seen}");
            assert!(Instant::now() < end, "elections do not end: {seen}");
        }
    }

    /// The term of each node.
    async fn terms(&self) -> Vec<u64> {
        let mut terms = Vec::new();
        for place in 0..self.nodes.len() {
            let request = v1::GetClusterRequest {};
            let answer = self.cluster(place).get_cluster(request).await.unwrap();
            terms.push(answer.get_ref().term);
        }
        terms
    }
}

fn request(max: u32, attempt: &str) -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: "orders".to_owned(),
        max_messages: Some(max),
        wait: seconds(5),
        receive_attempt_id: attempt.to_owned(),
        ..Default::default()
    }
}

fn settle(receipt: &bytes::Bytes, kind: v1::SettleKind) -> v1::SettleRequest {
    let item = v1::SettleItem {
        receipt: receipt.clone(),
        kind: kind as i32,
        ..Default::default()
    };
    v1::SettleRequest {
        queue: "orders".to_owned(),
        items: vec![item],
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_node_serves_any_call() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    for place in 0..3 {
        let batch = v1::PublishRequest {
            items: vec![
                item("orders", format!("{place}a")),
                item("orders", format!("{place}b")),
            ],
            ..Default::default()
        };
        let answer = cluster
            .publisher(place)
            .publish(batch)
            .await
            .unwrap()
            .into_inner();
        assert_eq!(answer.results.len(), 2);
        assert_eq!(
            answer.results[1].message_id,
            answer.results[0].message_id + 1
        );
        assert!(answer.results.iter().all(|result| result.queues == 1));
    }
    let mut taken = Vec::new();
    for place in 0..3 {
        let answer = cluster
            .consumer(place)
            .receive(request(2, ""))
            .await
            .unwrap()
            .into_inner();
        taken.extend(answer.deliveries);
    }
    assert_eq!(bodies(&taken), ["0a", "0b", "1a", "1b", "2a", "2b"]);
    for (place, delivery) in taken.iter().enumerate() {
        let ack = settle(&delivery.receipt, v1::SettleKind::Ack);
        let answer = cluster
            .consumer(place % 3)
            .settle(ack.clone())
            .await
            .unwrap()
            .into_inner();
        assert_eq!(answer.results[0].outcome(), v1::SettleOutcome::Ok);
        let again = cluster
            .consumer((place + 1) % 3)
            .settle(ack)
            .await
            .unwrap()
            .into_inner();
        assert_eq!(
            again.results[0].outcome(),
            v1::SettleOutcome::AlreadySettled
        );
    }
    for place in 0..3 {
        let stats = cluster.stats(place, "orders").await;
        assert_eq!(
            (stats.published, stats.acknowledged, stats.ready),
            (6, 6, 0)
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_answer_of_receive_is_given_again_by_another_node() {
    let cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    let batch = v1::PublishRequest {
        items: vec![item("orders", "a")],
        ..Default::default()
    };
    cluster.publisher(0).publish(batch).await.unwrap();
    let first = cluster
        .consumer(1)
        .receive(request(1, "wish 1"))
        .await
        .unwrap()
        .into_inner();
    let again = cluster
        .consumer(2)
        .receive(request(1, "wish 1"))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(first.deliveries[0].receipt, again.deliveries[0].receipt);
    assert_eq!(again.deliveries[0].delivery_count, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_tell_of_the_same_cluster() {
    let cluster = Cluster::start(3).await;
    let check = async |leader| all_name_the_leader(&cluster, leader).await;
    cluster.unless_elected(check).await;
}

/// An error is what an election explains.
async fn all_name_the_leader(cluster: &Cluster, leader: usize) -> Result<(), String> {
    for place in 0..3 {
        let answer = cluster
            .cluster(place)
            .get_cluster(v1::GetClusterRequest {})
            .await
            .unwrap();
        let view = answer.into_inner();
        assert_eq!(view.answering_node_id, cluster.nodes[place].id);
        assert_eq!(view.nodes.len(), 3);
        for (node, expected) in view.nodes.iter().zip(&cluster.nodes) {
            assert_eq!(node.client_address, expected.client_address);
            assert_eq!(node.peer_address, expected.peer_address);
            assert!(node.voter);
        }
        if view.leader_node_id != cluster.nodes[leader].id {
            return Err(format!("not the leader of the others: {view:?}"));
        }
    }
    for place in 0..3 {
        let mut request = tonic::Request::new(v1::ListQueuesRequest::default());
        request
            .metadata_mut()
            .insert("ticketrail-no-forward", "1".parse().unwrap());
        let answer = cluster.topology(place).list_queues(request).await;
        let names_the_leader = |status: &tonic::Status| {
            let info = tonic_types::StatusExt::get_details_error_info(status).unwrap();
            info.reason == "NOT_LEADER"
                && info.metadata.get("leader") == Some(&cluster.nodes[leader].client_address)
        };
        match answer {
            Ok(_) if place == leader => {}
            Err(status) if place != leader && names_the_leader(&status) => {}
            other => return Err(format!("{leader} leads, and {place} says {other:?}")),
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_was_stopped_goes_on_where_it_stopped() {
    let mut cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..50).await;
    for place in 0..3 {
        cluster.stop(place).await.unwrap();
    }
    for place in 0..3 {
        cluster.start_again(place).await;
    }
    cluster.serving().await;
    assert_eq!(cluster.stats(1, "orders").await.ready, 50);
    cluster.publish(2, 50..60).await;
    let answer = cluster
        .consumer(0)
        .receive(request(100, ""))
        .await
        .unwrap()
        .into_inner();
    assert_eq!(answer.deliveries.len(), 60);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_death_of_the_leader_is_survived() {
    let mut cluster = Cluster::start(3).await;
    cluster.queue("orders").await;
    cluster.publish(0, 0..10).await;
    let leader = cluster.leader().await;
    cluster.stop(leader).await.unwrap();
    let other = (leader + 1) % 3;
    cluster.publish(other, 10..20).await;
    cluster.start_again(leader).await;
    cluster.serving().await;
    assert_eq!(cluster.stats(leader, "orders").await.ready, 20);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_trace_goes_with_the_message_and_does_not_hinder_a_retry() {
    let cluster = Cluster::start(1).await;
    cluster.queue("orders").await;
    let mut publisher = cluster.publisher(0);
    let opened = publisher
        .open_producer(v1::OpenProducerRequest::default())
        .await
        .unwrap();
    let opened = opened.into_inner();
    let trace = |span: &str| format!("00-0af7651916cd43dd8448eb211c80319c-{span}-01");
    let mut found = Vec::new();
    for span in ["b7ad6b7169203331", "00f067aa0ba902b7"] {
        let mut request = tonic::Request::new(v1::PublishRequest {
            items: vec![item("orders", "a")],
            producer: Some(v1::ProducerSequence {
                producer_id: opened.producer_id.clone(),
                epoch: opened.epoch,
                first_sequence: 1,
            }),
            ..Default::default()
        });
        request
            .metadata_mut()
            .insert("traceparent", trace(span).parse().unwrap());
        let answer = publisher.publish(request).await.unwrap().into_inner();
        found.push((answer.results[0].message_id, answer.results[0].duplicate));
    }
    assert_eq!(found, [(found[0].0, false), (found[0].0, true)]);
    let answer = cluster
        .consumer(0)
        .receive(request(2, ""))
        .await
        .unwrap()
        .into_inner();
    let headers = &answer.deliveries[0].message.as_ref().unwrap().headers;
    let value = headers[0].value.clone().unwrap().value.unwrap();
    assert_eq!(headers[0].key, "traceparent");
    assert_eq!(
        value,
        v1::header_value::Value::Text(trace("b7ad6b7169203331"))
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_namespace_is_new_once_whichever_node_is_asked_next() {
    let cluster = Cluster::start(3).await;
    for round in 0..10 {
        let mut existed = Vec::new();
        for place in 0..3 {
            let name = format!("shop-{round}");
            let request = v1::CreateNamespaceRequest {
                name,
                ..Default::default()
            };
            let created = cluster.topology(place).create_namespace(request).await;
            existed.push(created.unwrap().into_inner().already_existed);
        }
        assert_eq!(existed, [false, true, true], "round {round}");
    }
}

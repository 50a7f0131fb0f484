//! Many clients connect again at once, each with a handshake, and all are served.

use std::time::Instant;

use futures::stream::{self, StreamExt as _};
use ticketrail_client::{Client, ClientOptions, Publication};
use ticketrail_tests::cluster::tls::TestCa;
use ticketrail_tests::cluster::{Cluster, NodeId, READY_WITHIN, secs, until};
use tokio::task::JoinSet;

use crate::number;

const QUEUE: &str = "orders";
const NODE: NodeId = 1;
/// The first time they come a few at a time.
const CONNECTING_MAX: usize = 32;

async fn term(cluster: &Cluster) -> u64 {
    until("the term", READY_WITHIN, async || cluster.view(NODE).await)
        .await
        .term
}

/// The hardest case: they know only one node, and it leads when they come back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_clients_of_a_killed_node_connect_again_at_once() {
    let count = number("TICKETRAIL_TLS_CLIENTS", 300);
    let cluster = Cluster::builder().prepared().await;
    cluster.secure(&TestCa::create());
    cluster.ids().into_iter().for_each(|id| cluster.spawn(id));
    cluster.queue(QUEUE).create().await;
    cluster.serves(NODE).await;

    let options = ClientOptions::new().timeout(secs(120));
    let options = options.tls_connector(cluster.connector().unwrap());
    let connect = |_| options.clone().connect([cluster.address(NODE)]);
    let connected = stream::iter(0..count)
        .map(connect)
        .buffer_unordered(CONNECTING_MAX);
    let clients: Vec<Client> = connected.map(Result::unwrap).collect().await;

    cluster.kill(NODE);
    cluster.restart(NODE).await;
    until("the node to lead", READY_WITHIN, async || {
        let asked = cluster
            .ticketrail(&["cluster", "transfer", &NODE.to_string()])
            .await;
        (cluster.leader().await == NODE).then_some(()).ok_or(asked)
    })
    .await;

    let (term_before, began) = (term(&cluster).await, Instant::now());
    let mut calls = JoinSet::new();
    for client in &clients {
        let client = client.clone();
        calls.spawn(async move {
            client
                .publish([Publication::to_queue(QUEUE, "here again")])
                .await
        });
    }
    let failed: Vec<_> = calls
        .join_all()
        .await
        .into_iter()
        .filter_map(Result::err)
        .collect();
    let took = began.elapsed();
    assert!(
        failed.is_empty(),
        "{} failed, such as: {}",
        failed.len(),
        failed[0]
    );
    let terms = term(&cluster).await - term_before;
    println!(
        "{count} clients were served again within {took:?}; the term {}; the node has {} MiB",
        if terms == 0 {
            "did not change".to_owned()
        } else {
            format!("grew by {terms}")
        },
        cluster.resident_bytes(NODE) >> 20,
    );
    assert_eq!(cluster.stats(QUEUE).await.published, count as u64);
}

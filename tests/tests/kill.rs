//! A real cluster survives `kill -9`. `cargo test` runs this; the test `processes` has the longer stories.
#![allow(clippy::unwrap_used, missing_docs)]

use std::collections::BTreeSet;

use bytes::Bytes;
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::{Clients, Cluster, Producer};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_confirmed_is_there_while_the_leader_is_dead() {
    let builder = Cluster::builder().default_elections().default_segments();
    let cluster = builder.start().await;
    cluster.queue("orders").create().await;
    let nodes: Vec<Clients> = cluster.ids().into_iter().map(|id| cluster.on(id)).collect();
    let mut producer = Producer::open(&cluster, "importer").await;
    let mut confirmed = Vec::new();
    for round in 0..3 {
        let [before, after] =
            ["before", "after"].map(|when| Bytes::from(format!("{when} {round}")));
        publish(
            &nodes,
            &producer.batch(vec![item("orders", before.clone())]),
        )
        .await;
        let killed = cluster.kill_leader().await;
        publish(&nodes, &producer.batch(vec![item("orders", after.clone())])).await;
        confirmed.extend([before, after]);
        assert_eq!(
            bodies(&cluster).await,
            confirmed,
            "nothing lost, nothing twice"
        );
        cluster.restart(killed).await;
    }
    conserved("orders", &cluster.stats("orders").await);
    agreed(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_confirmed_is_there_after_all_nodes_were_killed() {
    let cluster = Cluster::start().await;
    cluster.queue("orders").create().await;
    let nodes: Vec<Clients> = cluster.ids().into_iter().map(|id| cluster.on(id)).collect();
    let mut producer = Producer::open(&cluster, "importer").await;
    let mut confirmed = BTreeSet::new();
    for round in 0..3 {
        for k in 0..20 {
            let bodies: Vec<Bytes> = (0..5).map(|b| format!("{round} {k} {b}").into()).collect();
            let items = bodies
                .iter()
                .map(|body| item("orders", body.clone()))
                .collect();
            publish(&nodes, &producer.batch(items)).await;
            confirmed.extend(bodies);
        }
        // Nothing is flushed or announced: the last confirm is a moment old.
        cluster.kill_all();
        for id in cluster.ids() {
            cluster.spawn(id);
        }
        for id in cluster.ids() {
            cluster.serves(id).await;
        }
        let there: Vec<Bytes> = bodies(&cluster).await;
        assert_eq!(there.len(), confirmed.len(), "nothing lost, nothing twice");
        assert_eq!(
            there.into_iter().collect::<BTreeSet<_>>(),
            confirmed,
            "the very bytes"
        );
    }
    // The producer's place is remembered, and its earlier self is fenced by an epoch.
    let again = Producer::open(&cluster, "importer").await;
    assert_eq!((&again.id, again.next), (&producer.id, producer.next));
    assert_eq!(again.epoch, producer.epoch + 1);
    conserved("orders", &cluster.stats("orders").await);
    agreed(&cluster).await;
}

async fn bodies(cluster: &Cluster) -> Vec<Bytes> {
    let peeked = cluster.peek_all("orders").await;
    peeked
        .into_iter()
        .map(|message| message.message.unwrap().body)
        .collect()
}

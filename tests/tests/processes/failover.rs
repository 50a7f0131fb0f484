//! When the nodes elect another leader, and how soon the next confirm comes.

use std::time::Instant;

use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::{
    Behaviour, Clients, Cluster, ELECTION_TIMEOUT_MS, Producer, millis, secs, until,
};

use crate::leader_kills;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_the_leaders_death_a_confirm_comes_within_two_seconds() {
    let cluster = Cluster::builder().alone().default_elections().start().await;
    cluster.queue("orders").create().await;
    let mut producer = Producer::open(&cluster, "").await;
    let kills = leader_kills();
    for round in 0..kills {
        let leader = cluster.leader().await;
        let others: Vec<Clients> = cluster
            .ids()
            .into_iter()
            .filter(|id| *id != leader)
            .map(|id| cluster.on(id))
            .collect();
        // Connections stand before the kill, as those of a client that works.
        for node in &others {
            let before = producer.batch(vec![item(
                "orders",
                format!("before {round} {}", node.address),
            )]);
            publish(std::slice::from_ref(node), &before).await;
        }
        let after = producer.batch(vec![item("orders", format!("after {round}"))]);
        cluster.kill(leader);
        let killed = Instant::now();
        publish(&others, &after).await;
        let outage = killed.elapsed();
        println!("kill {round} of the leader, node {leader}: first confirm after {outage:?}");
        assert!(
            outage < secs(2),
            "first confirm only {outage:?} after the leader's death"
        );
        cluster.restart(leader).await;
    }
    let stats = cluster.stats("orders").await;
    assert_eq!(stats.published, 3 * kills as u64, "each message once");
    conserved("orders", &stats);
    agreed(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_election_begins_before_the_election_timeout() {
    let cluster = Cluster::start().await;
    cluster.queue("orders").create().await;
    let leader = cluster.leader().await;
    let others = cluster.ids().into_iter().filter(|id| *id != leader);
    let others: Vec<Clients> = others.map(|id| cluster.on(id)).collect();
    let mut producer = Producer::open(&cluster, "").await;
    // The followers hear of the leader after this moment, since they answer this publish.
    let began = Instant::now();
    for node in &others {
        let before = producer.batch(vec![item("orders", "before")]);
        publish(std::slice::from_ref(node), &before).await;
    }
    // A leader that is frozen keeps its connections, so only its silence tells.
    cluster.pause(leader);
    publish(&others, &producer.batch(vec![item("orders", "after")])).await;
    let waited = began.elapsed();
    assert!(waited >= millis(ELECTION_TIMEOUT_MS), "only {waited:?}");
}

/// The round trip is beyond the time that the default gives a heartbeat.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn distant_nodes_keep_their_leader_with_a_longer_election_timeout() {
    let builder = Cluster::builder().links().default_elections();
    let cluster = builder.config("election_timeout_ms = 3000").start().await;
    cluster.queue("orders").create().await;
    let leader = cluster.leader().await;
    let term = cluster.view(leader).await.unwrap().term;
    let distant = Behaviour {
        delay: millis(100),
        ..Behaviour::FINE
    };
    for id in cluster.ids() {
        cluster.links_of(id, distant);
    }
    let mut producer = Producer::open(&cluster, "").await;
    for round in 0..3 {
        for id in cluster.ids() {
            let batch = producer.batch(vec![item("orders", format!("{round} {id}"))]);
            publish(&[cluster.on(id)], &batch).await;
        }
    }
    for id in cluster.ids() {
        // A node names no leader after a second of silence, which is less than the election timeout.
        let view = until("a known leader", secs(30), async || {
            match cluster.view(id).await {
                Ok(view) if view.leader_node_id != 0 => Ok(view),
                other => Err(other),
            }
        })
        .await;
        assert_eq!((view.leader_node_id, view.term), (leader, term));
    }
}

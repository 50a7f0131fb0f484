//! The Rust client sends its small calls to the leader. Only the metrics of each node show where a call went.

use ticketrail_client::{Client, Publication, Wanted};
use ticketrail_tests::cluster::{NodeId, secs, until};

use super::Watched;

const METHODS: [&str; 3] = [
    "PublisherService/Publish",
    "ConsumerService/Receive",
    "ConsumerService/Settle",
];
const MESSAGES: u32 = 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn small_calls_go_to_the_leader_and_follow_it() {
    let watched = Watched::start().await;
    let cluster = &watched.cluster;
    cluster.queue("orders").create().await;
    let endpoints = cluster.ids().into_iter().map(|id| cluster.address(id));
    let client = Client::connect(endpoints).await.unwrap();
    end_up_at(&watched, &client, cluster.leader().await).await;
    end_up_at(&watched, &client, cluster.follower().await).await;
}

/// Makes a node the leader, and waits for a round in which it answers every call. Calls in turn would give it a third of them.
async fn end_up_at(watched: &Watched, client: &Client, leader: NodeId) {
    let cluster = &watched.cluster;
    until("all small calls at the leader", secs(60), async || {
        if cluster.leader().await != leader {
            // Somebody else asks, so that the client learns of it only from its small calls.
            let to = leader.to_string();
            let said = cluster.ticketrail(&["cluster", "transfer", &to]).await;
            return Err(format!("node {leader} did not lead: {said:?}"));
        }
        let before = answered(watched, leader).await?;
        for _ in 0..MESSAGES {
            let order = Publication::to_queue("orders", "one coffee");
            client.publish([order]).await.unwrap();
            let wanted = Wanted::up_to(1).wait(secs(20));
            let taken = client.receive("orders", wanted).await.unwrap();
            client.ack("orders", [taken[0].receipt()]).await.unwrap();
        }
        let after = answered(watched, leader).await?;
        match after == before.map(|calls| calls + MESSAGES) {
            true => Ok(()),
            false => Err(format!("{METHODS:?} went from {before:?} to {after:?}")),
        }
    })
    .await;
}

/// The successful calls of each of [`METHODS`] on a node. A series is missing until its first call.
async fn answered(watched: &Watched, id: NodeId) -> Result<[u32; 3], String> {
    let text = watched.get(id, "/metrics").await?.body;
    Ok(METHODS.map(|method| {
        let series = format!("ticketrail_calls_total{{method=\"{method}\",code=\"Ok\"}} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&series));
        value.map_or(0, |value| value.parse::<f64>().unwrap() as u32)
    }))
}

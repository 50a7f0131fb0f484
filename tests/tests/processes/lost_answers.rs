//! Our own clients while answers are lost: the node does what it is asked for, and nobody hears of it.
//!
//! What is asked for again is done once, and what may have been done is never told as not done. Each check has a [`Scene`] of its
//! own. One node is enough: it is the clients that are looked at.

mod calls;
mod command_line;
mod python;
mod relay;
mod streams;

use ticketrail_client::{Client, ClientOptions, Publication, QueueStats, Settlement, Wanted};
use ticketrail_tests::cluster::{Cluster, secs};

use relay::Relay;

/// A queue, a queue for its dead letters, and two ways to them.
struct Scene<'a> {
    cluster: &'a Cluster,
    queue: &'static str,
    dead: String,
    relay: Relay,
    /// Goes through the relay.
    client: Client,
    /// Loses nothing.
    direct: Client,
}

impl<'a> Scene<'a> {
    async fn new(cluster: &'a Cluster, queue: &'static str) -> Self {
        let dead = format!("{queue}.dead");
        cluster.queue(&dead).create().await;
        // Nothing comes again by itself while a test runs.
        let spec = cluster.queue(queue).lease(secs(600)).retry_after(secs(600));
        spec.dead_letters_to(&dead).create().await;
        let relay = Relay::open(cluster.address(1)).await;
        let client_of = |address: &str| ClientOptions::new().connect_lazy([address]).unwrap();
        Self {
            cluster,
            queue,
            dead,
            client: client_of(relay.address()),
            direct: client_of(cluster.address(1)),
            relay,
        }
    }

    /// Messages with the bodies `0`, `1` and so on.
    fn batch(&self, count: usize) -> Vec<Publication> {
        let publication = |body| Publication::to_queue(self.queue, body);
        numbers(count).into_iter().map(publication).collect()
    }

    /// Publishes such a batch; its ids.
    async fn fill(&self, count: usize) -> Vec<u64> {
        let published = self.direct.publish(self.batch(count)).await.unwrap();
        published.iter().map(|one| one.message_id).collect()
    }

    /// Makes dead letters of such a batch, in a queue that was empty; their ids.
    async fn fill_dead(&self, count: usize) -> Vec<u64> {
        let ids = self.fill(count).await;
        let taken = self.direct.receive(self.queue, Wanted::up_to(100)).await;
        let taken = taken.unwrap().into_iter();
        let rejected = taken.map(|one| (one.receipt().clone(), Settlement::Reject));
        self.direct.settle(self.queue, rejected).await.unwrap();
        ids
    }

    async fn stats(&self) -> QueueStats {
        self.cluster.stats(self.queue).await
    }

    async fn stored_ids(&self) -> Vec<u64> {
        let stored = self.cluster.peek_all(self.queue).await;
        stored.iter().map(|one| one.message_id).collect()
    }

    async fn stored_bodies(&self) -> Vec<String> {
        let stored = self.cluster.peek_all(self.queue).await.into_iter();
        let bodies = stored.map(|one| one.message.unwrap().body.to_vec());
        bodies
            .map(|body| String::from_utf8(body).unwrap())
            .collect()
    }
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

async fn one_node() -> Cluster {
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    cluster
}

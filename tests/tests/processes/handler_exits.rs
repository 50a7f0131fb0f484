//! Handlers that end in odd ways, in Rust, in Python and as commands: nothing is acknowledged unless its handler ended well.
//!
//! Each check is a table of [`Cases`]: the body of a message says what its handler does, and beside it stands what must come of it.

mod commands;
mod python;
mod rust;

use std::time::Duration;

use ticketrail_client::{Client, MessageState, Publication};
use ticketrail_tests::cluster::checks::conserved;
use ticketrail_tests::cluster::{Cluster, from_proto, secs};

/// The backoff of the queues: what failed stays to be looked at.
const BACKOFF: Duration = secs(3_600);

/// What came of a message, as the cluster has it.
#[derive(Clone, Copy, Debug, PartialEq)]
enum End {
    Acknowledged,
    Rejected,
    /// Counted, and it waits for the backoff of its queue.
    Failed,
    /// Counted, and it waits longer than that.
    FailedForLonger,
    /// Not counted, and it waits.
    Postponed,
    /// Not counted, and ready.
    Untouched,
}

/// A queue with one message for each row of a table.
struct Cases<'a> {
    cluster: &'a Cluster,
    client: Client,
    queue: &'static str,
    table: Vec<(&'static str, End)>,
    ids: Vec<u64>,
}

impl<'a> Cases<'a> {
    async fn new(cluster: &'a Cluster, queue: &'static str, table: &[(&'static str, End)]) -> Self {
        let dead = format!("{queue}.dead");
        cluster.queue(&dead).create().await;
        // No lease ends by itself, which would look like a failure that was told.
        let spec = cluster.queue(queue).lease(secs(600)).retry_after(BACKOFF);
        spec.dead_letters_to(&dead).create().await;
        let client = Client::connect([cluster.address(1)]).await.unwrap();
        let batch = table
            .iter()
            .map(|(body, _)| Publication::to_queue(queue, *body));
        let published = client.publish(batch).await.unwrap();
        let ids = published.iter().map(|one| one.message_id).collect();
        Self {
            cluster,
            client,
            queue,
            table: table.to_vec(),
            ids,
        }
    }

    async fn all_settled(&self) {
        self.cluster
            .stats_when(self.queue, "all to be settled", |stats| {
                stats.ready + stats.in_flight == 0
            })
            .await;
    }

    /// Each message is where its row says.
    async fn check(&self) {
        let queue = self.queue;
        let left = self.cluster.peek_all(queue).await;
        let dead = self.cluster.peek_all(&format!("{queue}.dead")).await;
        for (id, (body, expected)) in self.ids.iter().zip(&self.table) {
            let end = match left.iter().find(|one| one.message_id == *id) {
                None if dead.iter().any(|one| one.message_id == *id) => End::Rejected,
                None => End::Acknowledged,
                Some(message) => {
                    let wait = from_proto(message.time_remaining.as_ref());
                    match (message.state(), message.delivery_count) {
                        (MessageState::Ready, 0) => End::Untouched,
                        (MessageState::Delayed, 0) => End::Postponed,
                        (MessageState::Delayed, 1) if wait > Some(2 * BACKOFF) => {
                            End::FailedForLonger
                        }
                        (MessageState::Delayed, 1) => End::Failed,
                        other => panic!("`{body}` in {queue} is {other:?}, not {expected:?}"),
                    }
                }
            };
            assert_eq!(end, *expected, "`{body}` in {queue}");
        }
        conserved(queue, &self.cluster.stats(queue).await);
    }
}

async fn one_node() -> Cluster {
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    cluster
}

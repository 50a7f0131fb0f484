//! Part of every run: clients that stay with one member whatever happens to it. Their confirms measure the time without service,
//! and their reads find a node that answers from an outdated state.

use ticketrail_checker::history::Action;
use ticketrail_proto::v1::GetClusterRequest;

use super::Load;
use crate::grpc::{Batch, Client, Source, acknowledge, rpc, settings};
use crate::shard::Shard;

/// One for each shard.
const QUEUES: [&str; 2] = ["probes", "second-probes"];

pub(super) async fn start(load: &mut Load) {
    let members = load.admin.context.state().addresses.len();
    for (shard, queue) in Shard::all(load.admin.context.shards).zip(QUEUES) {
        load.admin.enter(shard);
        load.queue(queue, settings(), &[]).await;
        load.consumer(|client| client.poll(queue.into(), 150, acknowledge));
        for slot in 0..members {
            load.producer(|client| probe(client, slot, queue));
        }
    }
    for slot in 0..members {
        let sources = load.sources.clone();
        load.consumer(|client| watch(client, slot, sources));
    }
}

async fn probe(mut client: Client, slot: usize, queue: &str) {
    // Each shard gets as many as a cluster with one.
    while client.pace(50 * client.context.shards as u64).await {
        pin(&mut client, slot);
        client
            .try_publish(&Batch::new(vec![client.item(queue)]))
            .await;
    }
}

async fn watch(mut client: Client, slot: usize, sources: Vec<(Shard, Source)>) {
    for (shard, source) in sources.iter().cycle() {
        if !client.is_running() {
            return;
        }
        pin(&mut client, slot);
        let call = rpc!(client, cluster.get_cluster, GetClusterRequest {});
        if let Ok(view) = &call.result {
            let digest = view.digest.unwrap_or_default();
            let status = Action::Status {
                term: view.term,
                leader: view.leader_node_id,
                index: digest.index,
                digest: digest.value,
            };
            client.record(&call, status);
        }
        client.enter(*shard);
        // The answer is in the history.
        let _ = client.count(source).await;
        client.pace(150).await;
    }
}

fn pin(client: &mut Client, slot: usize) {
    client.pinned = client.context.state().addresses.keys().nth(slot).copied();
}

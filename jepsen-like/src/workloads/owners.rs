//! Tenants that compete for the names of namespaces. Each asks for a name on some shard, works in a queue of its own wherever the
//! namespace then is, and tries to delete it. The ids of its messages show which shard has stored them.

use rand::RngExt as _;
use ticketrail_checker::history::{Action, Micros, Rules, SECOND};
use ticketrail_proto::v1::{
    CreateNamespaceRequest, CreateQueueRequest, DeleteNamespaceRequest, DeleteQueueRequest,
    PlaceNamespaceRequest,
};

use super::{Load, trimmed_if_empty};
use crate::grpc::{Batch, Client, Source, acknowledge, rpc, settings};
use crate::shard::Shard;

const NAMES: usize = 2;
const TENANTS_PER_NAME: usize = 2;
/// How long a name is used. A call with an unknown outcome can leave a queue, which keeps its namespace on its shard for good.
const NAME_LIFE: Micros = 15 * SECOND;

pub(super) fn start(load: &mut Load) {
    for tenant in 0..NAMES * TENANTS_PER_NAME {
        load.producer(|client| come_and_go(client, tenant % NAMES));
    }
}

async fn come_and_go(mut client: Client, name: usize) {
    while client.pace(600).await {
        client.namespace = format!("rented-{name}-{}", client.context.now() / NAME_LIFE);
        create_namespace(&mut client).await;
        // No name is used twice, so that no late call can hit the queue of a later tenancy.
        let queue = format!("tenant-{}", client.context.unique()).leak();
        if create_queue(&mut client, queue).await {
            work(&mut client, queue).await;
            delete_queue(&mut client, queue).await;
        }
        // It is refused while the other tenant has a queue.
        delete_namespace(&mut client).await;
    }
}

/// Makes one attempt. It is refused if the other shard has the name.
async fn create_namespace(client: &mut Client) {
    let shard = Shard(client.rng.random_range(0..client.context.shards));
    if shard == Shard::MAIN && client.rng.random() {
        let request = CreateNamespaceRequest {
            name: client.namespace.clone(),
            ..CreateNamespaceRequest::default()
        };
        // Its answer names no shard.
        rpc!(client, topology.create_namespace, request);
        return;
    }
    place_namespace(client, shard).await;
}

async fn place_namespace(client: &mut Client, shard: Shard) {
    let name = client.namespace.clone();
    client.shard = shard;
    let request = PlaceNamespaceRequest {
        name: name.clone(),
        shard: shard.name().to_owned(),
    };
    let call = rpc!(client, cluster.place_namespace, request);
    client.record(&call, Action::Place { namespace: name });
}

async fn delete_namespace(client: &mut Client) {
    let name = client.namespace.clone();
    rpc!(
        client,
        topology.delete_namespace,
        DeleteNamespaceRequest { name }
    );
}

/// Returns false if the namespace is not there.
async fn create_queue(client: &mut Client, queue: &str) -> bool {
    let request = CreateQueueRequest {
        name: queue.to_owned(),
        settings: Some(settings()),
        ..CreateQueueRequest::default()
    };
    loop {
        let call = rpc!(client, topology.create_queue, request);
        if call.result.is_ok() || call.error() == "NAMESPACE_NOT_FOUND" || !client.is_running() {
            return call.result.is_ok();
        }
    }
}

/// Publishes a few batches, and drains them.
async fn work(client: &mut Client, queue: &'static str) {
    let source = Source::from(queue);
    let rules = Rules {
        namespace: Some(client.namespace.clone()),
        ..Rules::default()
    };
    client.declare(&source, rules);
    let mut owner = None;
    for _ in 0..3 {
        let batch = Batch::new(client.items(queue, 3));
        let confirmed = client.publish(&batch).await;
        let stored = confirmed.iter().find(|item| item.id != 0);
        owner = owner.or(stored.map(|item| Shard::of_message(item.id)));
        client.pace(30).await;
    }
    while client.is_running() {
        let leases = client.receive(&source, 10).await;
        client.settle(&source, &leases, acknowledge).await;
        if trimmed_if_empty(client, &source).await.is_ok() {
            return try_to_move(client, &source, owner).await;
        }
    }
}

/// Tries to delete the namespace and to create it on the other shard, which the drained queue must prevent.
async fn try_to_move(client: &mut Client, source: &Source, owner: Option<Shard>) {
    let rival = Shard::all(client.context.shards).find(|it| owner.is_some_and(|own| own != *it));
    delete_namespace(client).await;
    // A shard frees a name in the background. If it does so now, the count fails, and the rival is asked again.
    while client.is_running() {
        client.pace(30).await;
        if let Some(rival) = rival {
            place_namespace(client, rival).await;
        }
        let start = client.context.now();
        if let Ok(trimmed) = trimmed_if_empty(client, source).await {
            let drained = Action::Drained {
                queue: source.queue.to_owned(),
                before: None,
                trimmed,
            };
            return client.context.record_step(0, start, drained, None);
        }
    }
}

async fn delete_queue(client: &mut Client, queue: &str) {
    let request = DeleteQueueRequest {
        name: queue.to_owned(),
        ..DeleteQueueRequest::default()
    };
    while client.is_running() {
        let call = rpc!(client, topology.delete_queue, request);
        if call.result.is_ok() || call.error().ends_with("NOT_FOUND") {
            return;
        }
    }
}

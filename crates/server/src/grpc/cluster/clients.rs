//! `ClusterService.ListClients`: the clients connected to this node, and what they consume and publish to.

use std::collections::HashMap;
use std::net::SocketAddr;

use ticketrail_core::State;
use ticketrail_proto::v1;

use crate::clients::{Destination, PlainClient};
use crate::grpc::convert::{self, duration_to_proto};
use crate::limits;
use crate::node::Node;

/// The clients of this node, the oldest connection first, each with what it consumes and publishes to.
pub(super) fn list(node: &Node) -> v1::ListClientsResponse {
    let open = node.clients.open();
    let mut consumers = node
        .broker
        .replica()
        .with_state(|state| consumers_of(node, state));
    let client_count = u32::try_from(open.len()).unwrap_or(u32::MAX);
    let clients = open.into_iter().take(limits::CLIENTS_TOLD_MAX);
    let mut places_left = limits::DESTINATIONS_TOLD_MAX;
    let mut destinations = |mut all: Vec<Destination>| {
        all.truncate(places_left);
        places_left -= all.len();
        all.into_iter().map(destination).collect()
    };
    let clients = clients.map(|client| v1::Client {
        address: client.address.to_string(),
        connected_for: Some(duration_to_proto(client.since.elapsed())),
        program: client.program().to_owned(),
        calls: client.call_count(),
        publishes: client.publishes(),
        consumers: consumers.remove(&client.address).unwrap_or_default(),
        destinations: destinations(client.destinations()),
        encrypted: client.is_encrypted(),
        user: client.user(),
    });
    v1::ListClientsResponse {
        node_id: node.id.0,
        clients: clients.collect(),
        client_count,
        plain_clients: node.clients.plain.list().into_iter().map(plain).collect(),
    }
}

fn plain(client: PlainClient) -> v1::PlainClient {
    v1::PlainClient {
        host: client.host.to_string(),
        program: client.program,
        connections: client.connections,
        calls: client.calls,
        refused_calls: client.refused_calls,
        last_call: client.last_call,
        gone_for: Some(duration_to_proto(client.gone_for)),
    }
}

fn destination(destination: Destination) -> v1::ClientDestination {
    v1::ClientDestination {
        namespace: destination.namespace,
        exchange: destination.exchange,
        queue: destination.queue,
        messages: destination.messages,
        idle_for: Some(duration_to_proto(destination.last.elapsed())),
    }
}

/// The consumers that this node serves, by where they come from.
fn consumers_of(node: &Node, state: &State) -> HashMap<SocketAddr, Vec<v1::ClientConsumer>> {
    let mut found: HashMap<_, Vec<_>> = HashMap::new();
    let here = state
        .sessions()
        .filter(|session| session.connected && session.owner.node == node.id);
    for session in here {
        let (Some(client), Some(queue)) = (session.client, state.queue_by_id(session.queue)) else {
            continue;
        };
        let consumers = found.entry(client).or_default();
        if consumers.len() < limits::CONSUMERS_TOLD_MAX {
            let (name, group) = ticketrail_core::split_group(queue.name);
            consumers.push(v1::ClientConsumer {
                namespace: queue.namespace.to_owned(),
                queue: name.to_owned(),
                group: group.unwrap_or_default().to_owned(),
                session_id: convert::id_to_proto(session.session.0),
                prefetch: session.prefetch,
                messages: session.held,
                active: (queue.settings.single_active_consumer)
                    .then_some(queue.active == Some(session.session)),
            });
        }
    }
    found
}

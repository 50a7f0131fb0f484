//! The clients connected to this node, and what they consume and publish to.

use std::collections::HashMap;
use std::net::SocketAddr;

use ticketrail_broker::{Caller, QueueName};
use ticketrail_core::State;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};

use super::Gateway;
use crate::clients::Destination;
use crate::limits;

impl Gateway {
    /// For an administrator: the clients of this node, the oldest connection first, each with what it consumes and publishes to.
    pub async fn list_clients(&self, caller: &Caller) -> Result<v1::ListClientsResponse, Problem> {
        caller.require_admin().await?;
        Ok(list(self))
    }
}

fn list(gateway: &Gateway) -> v1::ListClientsResponse {
    let open = gateway.clients.open();
    let mut consumers = gateway
        .broker
        .replica()
        .with_state(|state| consumers_of(gateway, state));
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
        connected_for: client.since.elapsed().try_into().ok(),
        program: client.program(),
        calls: client.call_count(),
        publishes: client.publishes(),
        consumers: consumers
            .remove(&client.address)
            .unwrap_or_else(|| client.polled().iter().map(poller).collect()),
        destinations: destinations(client.destinations()),
        encrypted: client.is_encrypted(),
        user: client.user(),
        protocol: client.protocol.to_owned(),
    });
    v1::ListClientsResponse {
        node_id: gateway.node_id.0,
        clients: clients.collect(),
        client_count,
        plain_clients: gateway.clients.plain.list(),
    }
}

fn destination(destination: Destination) -> v1::ClientDestination {
    v1::ClientDestination {
        namespace: destination.namespace,
        exchange: destination.exchange,
        queue: destination.queue,
        messages: destination.messages,
        idle_for: destination.last.elapsed().try_into().ok(),
    }
}

fn poller((namespace, queue): &(String, String)) -> v1::ClientConsumer {
    v1::ClientConsumer {
        namespace: namespace.clone(),
        queue: queue.clone(),
        ..Default::default()
    }
}

/// The consumers that this node serves, grouped by client address.
fn consumers_of(gateway: &Gateway, state: &State) -> HashMap<SocketAddr, Vec<v1::ClientConsumer>> {
    let mut found: HashMap<_, Vec<_>> = HashMap::new();
    let here = state
        .sessions()
        .filter(|session| session.connected && session.owner.node == gateway.node_id);
    // A passive session is no consumer, but an operator must still find who holds its messages.
    for session in here.filter(|session| !session.mode.passive || session.held > 0) {
        let (Some(client), Some(queue)) = (session.client, state.queue_by_id(session.queue)) else {
            continue;
        };
        let consumers = found.entry(client).or_default();
        if consumers.len() < limits::CONSUMERS_TOLD_MAX {
            let (name, group) = QueueName::of(&queue).into_fields();
            consumers.push(v1::ClientConsumer {
                namespace: queue.namespace.to_owned(),
                queue: name,
                group,
                session_id: public::id(session.session.0),
                prefetch: session.prefetch,
                messages: session.held,
                active: (queue.settings.single_active_consumer)
                    .then_some(queue.active == Some(session.session)),
            });
        }
    }
    found
}

//! The clients connected to this node, and what they consume and publish to.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use ticketrail_broker::{AuthorizedBroker, Caller, Destination, QueueName};
use ticketrail_core::State;
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::Gateway;
use crate::clients::Client;
use crate::limits;

impl Gateway {
    /// For an administrator: the clients of this node, the oldest connection first, each with what it consumes and publishes to.
    pub async fn list_clients(&self, caller: &Caller) -> Result<v1::ListClientsResponse, Problem> {
        caller.require_admin().await?;
        let open = self.clients.open();
        Ok(v1::ListClientsResponse {
            node_id: self.node_id.0,
            clients: describe(self, &open),
            client_count: u32::try_from(open.len()).unwrap_or(u32::MAX),
            plain_clients: self.clients.plain.list(),
        })
    }

    /// For an administrator: closes this node's connections from `address`, after recording that in the audit log.
    pub async fn close_connection(
        &self,
        broker: &AuthorizedBroker,
        address: &str,
        deadline: Instant,
    ) -> Result<v1::CloseConnectionResponse, Problem> {
        broker.caller().require_admin().await?;
        let address: SocketAddr = address.parse().map_err(|_| {
            let why = "an IP address and a port, as `ticketrail cluster clients` shows them, such as 10.0.0.7:51234";
            Problem::invalid_field("address", why)
        })?;
        let mut found = self.clients.open();
        found.retain(|client| client.address == address);
        let closed = describe(self, &found);
        if let Some(client) = closed.first() {
            let detail = format!("{} on node {}", client.protocol, self.node_id);
            let act = (broker.caller()).act_in_cluster("CloseConnection", &client.address, detail);
            broker.note(act, deadline).await?;
        }
        found.iter().for_each(|client| client.close.cancel());
        let node_id = self.node_id.0;
        Ok(v1::CloseConnectionResponse { node_id, closed })
    }
}

fn describe(gateway: &Gateway, clients: &[Arc<Client>]) -> Vec<v1::Client> {
    let mut further = 0..limits::FURTHER_CONSUMERS_TOLD_MAX;
    let mut has_room = |told: usize| told < limits::CONSUMERS_TOLD_MIN || further.next().is_some();
    let mut consumers = gateway
        .broker
        .replica()
        .with_state(|state| consumers_of(gateway, state, &mut has_room));
    let mut pollers = |polled: Vec<(String, String)>| {
        let told = polled
            .iter()
            .enumerate()
            .filter(|(told, _)| has_room(*told));
        told.map(|(_, queue)| poller(queue)).collect()
    };
    let clients = clients.iter().take(limits::CLIENTS_TOLD_MAX);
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
        publishes: client.publishes() || !client.usage.destinations().is_empty(),
        consumers: consumers
            .remove(&client.address)
            .unwrap_or_else(|| pollers(client.usage.polled())),
        destinations: destinations(client.usage.destinations()),
        encrypted: client.is_encrypted(),
        user: client.user(),
        protocol: client.protocol.to_owned(),
    });
    clients.collect()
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

/// The consumers that this node serves, grouped by client address. `has_room` says whether one fits after so many of its client.
fn consumers_of(
    gateway: &Gateway,
    state: &State,
    mut has_room: impl FnMut(usize) -> bool,
) -> HashMap<SocketAddr, Vec<v1::ClientConsumer>> {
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
        if has_room(consumers.len()) {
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

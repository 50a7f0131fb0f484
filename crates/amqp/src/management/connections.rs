//! `/api/connections` and `/api/channels`: those of AMQP on all nodes that answer. As in RabbitMQ, only an administrator sees those of
//! other users.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde_json::{Value, json};
use ticketrail_broker::{Namespace, Problem};
use ticketrail_core::NodeId;
use ticketrail_proto::error::Reason;
use ticketrail_proto::peer::{ConnectionQuery, ConnectionReport, OpenConnection};
use ticketrail_rabbitmq::{namespace_of, virtual_host_of};

use super::answer::{self, Answer};
use super::listing::Listing;
use super::memory::AnswerMemory;
use super::request::{Request, node_name};
use super::shards::Scope;
use crate::connection::PROTOCOL;

const ORDER: &[&str] = &["vhost", "name"];
/// Stands between the two addresses in a connection's name.
const ARROW: &str = " -> ";

impl Request<'_> {
    pub(super) async fn connections(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(ORDER);
        for (node, connection) in self.connections_in(virtual_host, None).await? {
            listing
                .add(&name_of(&connection), || describe(node, &connection))
                .await?;
        }
        listing.finish(self).await
    }

    pub(super) async fn connection_named(&self, name: &str) -> Result<Answer, Problem> {
        let (client_address, _) = name.split_once(ARROW).unwrap_or_default();
        let found = self.connections_in(None, Some(client_address)).await?;
        let own = found.iter().find(|(_, one)| name_of(one) == name);
        let own = own.map(|(node, one)| self.query.columns_of(describe(*node, one)));
        if own.is_some() || self.scope == Scope::Part {
            return Ok(answer::ok(&own.unwrap_or_default()));
        }
        let parts = self.parts(&mut AnswerMemory::new(self).await?).await?;
        let answer = match parts.answers.iter().find(|it| !it.is_null()) {
            Some(other) => answer::ok(other),
            None => answer::not_found("no node that answers has such a connection"),
        };
        Ok(parts.mark(answer))
    }

    pub(super) async fn channels(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(ORDER);
        for (node, connection) in self.connections_in(virtual_host, None).await? {
            for &number in &connection.channels {
                let name = format!("{} ({number})", name_of(&connection));
                listing
                    .add(&name, || describe_channel(node, &connection, &name, number))
                    .await?;
            }
        }
        listing.finish(self).await
    }

    /// The numbers of connections and of channels.
    pub(super) async fn connection_counts(&self) -> (u64, u64) {
        let query = ConnectionQuery {
            counts_only: true,
            ..ConnectionQuery::default()
        };
        let reports = self.connection_reports(query).await;
        (
            reports.values().map(|one| one.connection_count).sum(),
            reports.values().map(|one| one.channel_count).sum(),
        )
    }

    /// All nodes give the same order, so the pages of a list may come from different nodes.
    async fn connections_in(
        &self,
        virtual_host: Option<&str>,
        client_address: Option<&str>,
    ) -> Result<Vec<(NodeId, OpenConnection)>, Problem> {
        let mut query = ConnectionQuery {
            client_address: client_address.map(str::to_owned),
            ..ConnectionQuery::default()
        };
        if let Some(virtual_host) = virtual_host {
            let namespace = namespace_of(virtual_host);
            let valid = Namespace::new(namespace)?;
            self.broker.namespace(valid, self.deadline).await?;
            query.namespace = Some(namespace.to_owned());
        }
        let mut all = Vec::new();
        for (node, report) in self.connection_reports(query).await {
            if report.connection_count > report.connections.len() as u64 {
                let text = "there are too many connections for one list; ask for those of one virtual host, or use `ticketrail cluster clients`";
                return Err(Problem::new(Reason::InvalidField, text));
            }
            all.extend(report.connections.into_iter().map(|one| (node, one)));
        }
        Ok(all)
    }

    async fn connection_reports(
        &self,
        mut query: ConnectionQuery,
    ) -> BTreeMap<NodeId, ConnectionReport> {
        PROTOCOL.clone_into(&mut query.protocol);
        let (gateway, caller) = (&self.api.gateway, self.broker.caller());
        let asking = gateway.connection_reports(caller, query, self.deadline);
        asking.await
    }
}

fn describe(node: NodeId, connection: &OpenConnection) -> Value {
    let from = connection.client_address.parse::<SocketAddr>().ok();
    let to = connection.node_address.parse::<SocketAddr>().ok();
    let state = match connection.is_blocked {
        true => "blocked",
        false => "running",
    };
    let mut described = json!({
        "name": name_of(connection),
        "vhost": virtual_host_of(&connection.namespace),
        "user": connection.user,
        "node": node_name(node),
        "type": "network",
        "protocol": "AMQP 0-9-1",
        "state": state,
        "channels": connection.channels.len(),
        "ssl": connection.is_encrypted,
        "timeout": connection.heartbeat_seconds,
        "connected_at": connection.opened_at_ms,
        "peer_host": from.map(|address| address.ip()),
        "peer_port": from.map(|address| address.port()),
        "host": to.map(|address| address.ip()),
        "port": to.map(|address| address.port()),
        "client_properties": connection.client_properties,
    });
    if let Some(name) = connection.client_properties.get("connection_name") {
        described["user_provided_name"] = name.as_str().into();
    }
    described
}

fn describe_channel(node: NodeId, connection: &OpenConnection, name: &str, number: u32) -> Value {
    let from = connection.client_address.parse::<SocketAddr>().ok();
    json!({
        "name": name,
        "number": number,
        "vhost": virtual_host_of(&connection.namespace),
        "user": connection.user,
        "node": node_name(node),
        "connection_details": {
            "name": name_of(connection),
            "peer_host": from.map(|address| address.ip()),
            "peer_port": from.map(|address| address.port()),
        },
    })
}

fn name_of(connection: &OpenConnection) -> String {
    let (from, to) = (&connection.client_address, &connection.node_address);
    format!("{from}{ARROW}{to}")
}

//! `/api/connections` and `/api/channels`: those of AMQP on this node. As in RabbitMQ, only an administrator sees those of other users.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use serde_json::{Value, json};
use ticketrail_broker::{Namespace, Problem};
use ticketrail_rabbitmq::{namespace_of, virtual_host_of};

use super::answer::{self, Answer};
use super::listing::Listing;
use super::request::Request;
use crate::shared::OpenConnection;

const ORDER: &[&str] = &["vhost", "name"];

impl Request<'_> {
    pub(super) async fn connections(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(ORDER);
        for connection in self.connections_in(virtual_host).await? {
            listing
                .add(&name_of(&connection), || {
                    self.describe_connection(&connection)
                })
                .await?;
        }
        Ok(listing.finish())
    }

    pub(super) fn connection_named(&self, name: &str) -> Answer {
        let visible = self.visible_connections();
        match visible.iter().find(|one| name_of(one) == name) {
            Some(found) => answer::ok(&self.query.columns_of(self.describe_connection(found))),
            None => answer::not_found("this node has no such connection"),
        }
    }

    pub(super) async fn channels(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(ORDER);
        for connection in self.connections_in(virtual_host).await? {
            let numbers = connection.channels().clone();
            for number in numbers {
                let name = format!("{} ({number})", name_of(&connection));
                listing
                    .add(&name, || self.describe_channel(&name, number, &connection))
                    .await?;
            }
        }
        Ok(listing.finish())
    }

    async fn connections_in(
        &self,
        virtual_host: Option<&str>,
    ) -> Result<Vec<Arc<OpenConnection>>, Problem> {
        let Some(virtual_host) = virtual_host else {
            return Ok(self.visible_connections());
        };
        let namespace = namespace_of(virtual_host);
        let valid = Namespace::new(namespace)?;
        self.broker.namespace(valid, self.deadline).await?;
        let mut visible = self.visible_connections();
        visible.retain(|one| one.namespace == namespace);
        Ok(visible)
    }

    fn visible_connections(&self) -> Vec<Arc<OpenConnection>> {
        let (mut all, caller) = (self.api.connections.all(), self.broker.caller());
        if !caller.is_admin() {
            all.retain(|one| one.user == caller.user());
        }
        all
    }

    fn describe_connection(&self, connection: &OpenConnection) -> Value {
        let opened_at = connection.opened_at.duration_since(UNIX_EPOCH);
        let opened_at_ms = opened_at.unwrap_or_default().as_millis() as u64;
        let state = match connection.is_blocked() {
            true => "blocked",
            false => "running",
        };
        let channels = connection.channels().len();
        let mut described = json!({
            "name": name_of(connection),
            "vhost": virtual_host_of(&connection.namespace),
            "user": connection.user_name,
            "node": self.node(),
            "type": "network",
            "protocol": "AMQP 0-9-1",
            "state": state,
            "channels": channels,
            "ssl": connection.is_encrypted,
            "timeout": connection.heartbeat_seconds,
            "connected_at": opened_at_ms,
            "peer_host": connection.from.map(|address| address.ip()),
            "peer_port": connection.from.map(|address| address.port()),
            "host": connection.to.map(|address| address.ip()),
            "port": connection.to.map(|address| address.port()),
            "client_properties": {},
        });
        for (key, text) in &connection.client_properties {
            described["client_properties"][*key] = text.as_str().into();
            if *key == "connection_name" {
                described["user_provided_name"] = text.as_str().into();
            }
        }
        described
    }

    fn describe_channel(&self, name: &str, number: u16, connection: &OpenConnection) -> Value {
        json!({
            "name": name,
            "number": number,
            "vhost": virtual_host_of(&connection.namespace),
            "user": connection.user_name,
            "node": self.node(),
            "connection_details": {
                "name": name_of(connection),
                "peer_host": connection.from.map(|address| address.ip()),
                "peer_port": connection.from.map(|address| address.port()),
            },
        })
    }
}

fn name_of(connection: &OpenConnection) -> String {
    let text = |end: Option<SocketAddr>| end.map(|end| end.to_string()).unwrap_or_default();
    format!("{} -> {}", text(connection.from), text(connection.to))
}

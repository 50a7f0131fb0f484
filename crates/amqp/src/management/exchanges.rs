//! `/api/exchanges`: lists, declares and deletes exchanges.

use serde_json::{Value, json};
use ticketrail_broker::{Name, Namespace, Problem};
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::error::Reason;
use ticketrail_rabbitmq::{Exchange, namespace_of, virtual_host_of};

use super::answer::{self, Answer};
use super::fields::short;
use super::listing::Listing;
use super::request::{Cursor, Request, unless_deleted};
use crate::exception::Exception;
use crate::wire::method::{ExchangeDeclare, ExchangeDelete};
use crate::wire::{Method, ShortString};

/// The exchange that a part of a path names.
pub(super) fn exchange_of(part: &str) -> &str {
    match part {
        "amq.default" => "",
        name => name,
    }
}

impl Request<'_> {
    pub(super) async fn exchanges(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?;
        if let Some(name) = virtual_host {
            self.list_exchanges(namespace_of(name), &mut listing)
                .await?;
        } else {
            for namespace in self.namespaces().await? {
                unless_deleted(self.list_exchanges(&namespace, &mut listing).await)?;
            }
        }
        listing.finish(self).await
    }

    pub(super) async fn exchange(&self, virtual_host: &str, name: &str) -> Result<Answer, Problem> {
        let (namespace, name) = (namespace_of(virtual_host), exchange_of(name));
        let found = self.existing_exchange(namespace, name).await?;
        let described = describe(namespace, name, &found);
        Ok(answer::ok(&self.query.columns_of(described)))
    }

    pub(super) async fn put_exchange(
        &self,
        virtual_host: &str,
        name: &str,
        body: RequestBody,
    ) -> Result<Answer, Exception> {
        let (mut fields, name) = (self.fields(body, false).await?, exchange_of(name));
        let kind = fields.short("type")?;
        let declare = ExchangeDeclare {
            exchange: short(name, "name")?,
            kind: kind.unwrap_or_else(|| ShortString::truncated("direct")),
            durable: fields.flag("durable")?,
            auto_delete: fields.flag("auto_delete")?,
            internal: fields.flag("internal")?,
            arguments: fields.table("arguments")?.unwrap_or_default(),
            ..ExchangeDeclare::default()
        };
        let topology = self.enter(virtual_host).await?;
        let is_new = match self.existing_exchange(topology.namespace(), name).await {
            Err(problem) if problem.reason() == Reason::ExchangeNotFound => true,
            found => found.map(|_| false)?,
        };
        self.perform(&topology, Method::ExchangeDeclare(declare))
            .await?;
        Ok(answer::done(is_new))
    }

    pub(super) async fn delete_exchange(
        &self,
        virtual_host: &str,
        name: &str,
    ) -> Result<Answer, Exception> {
        let name = exchange_of(name);
        let delete = ExchangeDelete {
            exchange: short(name, "name")?,
            if_unused: self.query.flag("if-unused"),
            ..ExchangeDelete::default()
        };
        let topology = self.enter(virtual_host).await?;
        // Over AMQP, a missing exchange is no error.
        self.existing_exchange(topology.namespace(), name).await?;
        self.perform(&topology, Method::ExchangeDelete(delete))
            .await?;
        Ok(answer::done(false))
    }

    /// Unlike AMQP's lookup, it does not create a built-in exchange.
    async fn existing_exchange(&self, namespace: &str, name: &str) -> Result<Exchange, Problem> {
        if let Some(implied) = self.implied_exchange(namespace, name) {
            let namespace = Namespace::new(namespace)?;
            self.broker.namespace(namespace, self.deadline).await?;
            return Ok(implied);
        }
        let name = Name::new(namespace, name, "name")?;
        let found = self.broker.exchange(name, self.deadline).await?;
        Ok(Exchange::of(&found))
    }

    async fn list_exchanges(&self, namespace: &str, listing: &mut Listing) -> Result<(), Problem> {
        let mut cursor = Cursor::default();
        while !cursor.is_done {
            for (name, exchange) in self.next_exchanges(namespace, &mut cursor).await? {
                listing
                    .add(&name, || describe(namespace, &name, &exchange))
                    .await?;
            }
        }
        Ok(())
    }
}

fn describe(namespace: &str, name: &str, exchange: &Exchange) -> Value {
    json!({
        "name": name,
        "vhost": virtual_host_of(namespace),
        "type": exchange.kind,
        "durable": exchange.durable,
        "auto_delete": exchange.auto_delete,
        "internal": exchange.internal,
        "arguments": exchange.arguments,
    })
}

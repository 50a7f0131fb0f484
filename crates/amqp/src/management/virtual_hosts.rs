//! `/api/vhosts`: lists, creates and deletes virtual hosts.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use ticketrail_broker::{Name, Namespace, Problem, Valid};
use ticketrail_core::limits::DEFAULT_NAMESPACE;
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::error::Reason;
use ticketrail_rabbitmq::{DEFAULT_TYPE_LABEL, QueueType, namespace_of, virtual_host_of};

use super::answer::{self, Answer};
use super::fields::Fields;
use super::listing::Listing;
use super::request::{Cursor, Request, full_page, unless_deleted};
use crate::topology::unless_missing;

const DESCRIPTION_LABEL: &str = "tr.amqp.description";
/// Separated by commas.
const TAGS_LABEL: &str = "tr.amqp.tags";

impl Request<'_> {
    pub(super) async fn virtual_hosts(&self) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?.ordered_by(&["name"]);
        for namespace in self.namespaces().await? {
            let described = unless_deleted(self.describe_host(&namespace).await.map(Some))?;
            if let Some(described) = described {
                listing
                    .add(virtual_host_of(&namespace), || described)
                    .await?;
            }
        }
        listing.finish(self).await
    }

    pub(super) async fn virtual_host(&self, name: &str) -> Result<Answer, Problem> {
        let described = self.describe_host(namespace_of(name)).await?;
        Ok(answer::ok(&self.query.columns_of(described)))
    }

    pub(super) async fn put_virtual_host(
        &self,
        name: &str,
        body: RequestBody,
    ) -> Result<Answer, Problem> {
        let labels = labels(self.fields(body, false).await?)?;
        self.broker.caller().require_admin().await?;
        let namespace = Namespace::to_create(namespace_of(name))?;
        let labels = Valid::labels(&labels, "description")?;
        let creating = self
            .broker
            .create_namespace(namespace, labels, self.deadline);
        let (_, is_new) = creating.await?.value;
        Ok(answer::done(is_new))
    }

    /// Deletes all that the namespace has, one by one. A request that fails midway can be repeated.
    pub(super) async fn delete_virtual_host(&self, name: &str) -> Result<Answer, Problem> {
        let (namespace, broker, deadline) = (namespace_of(name), &self.broker, self.deadline);
        broker.caller().require_admin().await?;
        if namespace == DEFAULT_NAMESPACE {
            let text =
                "the virtual host `/` is always there; delete its queues and exchanges instead";
            return Err(Problem::new(Reason::InvalidField, text));
        }
        let valid = Namespace::new(namespace)?;
        loop {
            let listing = broker.schedules(valid, None, full_page()?, false, deadline);
            let (schedules, _) = listing.await?;
            if schedules.is_empty() {
                break;
            }
            for schedule in schedules {
                let name = Name::new(namespace, &schedule.name, "schedule")?;
                broker.delete_schedule(name, deadline).await?;
            }
        }
        self.delete_exchanges(namespace).await?;
        let mut cursor = Cursor::default();
        while !cursor.is_done {
            for queue in self.next_queues(namespace, &mut cursor).await? {
                let name = Name::new(namespace, &queue.name, "queue")?;
                unless_missing(broker.delete_queue(name.into(), false, deadline).await)?;
            }
        }
        broker.delete_namespace(valid, deadline).await?;
        Ok(answer::done(false))
    }

    async fn delete_exchanges(&self, namespace: &str) -> Result<(), Problem> {
        let (valid, broker, deadline) = (Namespace::new(namespace)?, &self.broker, self.deadline);
        let (mut names, mut cursor) = (Vec::new(), Cursor::default());
        while !cursor.is_done {
            let listing = broker.exchanges(valid, cursor.after.as_deref(), full_page()?, deadline);
            let page = listing.await?;
            for exchange in cursor.advance(page) {
                let settings = exchange.settings.unwrap_or_default();
                // An exchange cannot be deleted while it is the alternate of another.
                if !settings.alternate_exchange.is_empty() {
                    let name = Name::new(namespace, &exchange.name, "exchange")?;
                    unless_missing(broker.update_exchange(name, None, deadline).await)?;
                }
                names.push(exchange.name);
            }
        }
        for name in &names {
            let name = Name::new(namespace, name, "exchange")?;
            unless_missing(
                broker
                    .delete_exchange_with(name, true, true, deadline)
                    .await,
            )?;
        }
        Ok(())
    }

    async fn describe_host(&self, namespace: &str) -> Result<Value, Problem> {
        let valid = Namespace::new(namespace)?;
        let labels = self.broker.namespace(valid, self.deadline).await?.labels;
        let totals = self.totals(namespace).await?;
        let label = |key: &str| labels.get(key).cloned().unwrap_or_default();
        let tags = label(TAGS_LABEL);
        let tags = tags.split(',').map(str::trim).filter(|tag| !tag.is_empty());
        let default_type = QueueType::from_word(&label(DEFAULT_TYPE_LABEL)).unwrap_or_default();
        Ok(totals.with_lengths(json!({
            "name": virtual_host_of(namespace),
            "description": label(DESCRIPTION_LABEL),
            "tags": Value::from_iter(tags),
            "default_queue_type": default_type.word(),
            "tracing": false,
            "cluster_state": { (self.node()): "running" },
            "message_stats": totals.message_stats(),
        })))
    }
}

/// The labels that keep the fields of a virtual host.
fn labels(mut fields: Fields) -> Result<BTreeMap<String, String>, Problem> {
    if fields.flag("tracing")? {
        let must = "false: there is no `amq.rabbitmq.trace` here";
        return Err(Problem::invalid_field("tracing", must));
    }
    let mut labels = BTreeMap::new();
    for name in ["defaultqueuetype", "default_queue_type"] {
        let word = fields.text(name)?.unwrap_or_default();
        if QueueType::from_word(&word).is_some() {
            labels.insert(DEFAULT_TYPE_LABEL.to_owned(), word);
        } else if !["", "undefined"].contains(&word.as_str()) {
            let must = "`classic`, `quorum` or `stream`";
            return Err(Problem::invalid_field(name, must));
        }
    }
    if let Some(description) = fields.text("description")? {
        labels.insert(DESCRIPTION_LABEL.to_owned(), description);
    }
    let tags = match fields.take("tags") {
        None => return Ok(labels),
        Some(Value::String(tags)) => Ok(vec![tags]),
        Some(list) => serde_json::from_value::<Vec<String>>(list),
    };
    let tags = tags.map_err(|_| Problem::invalid_field("tags", "a string or a list of strings"))?;
    labels.insert(TAGS_LABEL.to_owned(), tags.join(","));
    Ok(labels)
}

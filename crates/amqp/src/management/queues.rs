//! `/api/queues`: lists, declares, deletes and purges queues.

use serde_json::{Value, json};
use ticketrail_broker::{Name, Problem};
use ticketrail_core::Right;
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{Queue, QueueType, namespace_of, virtual_host_of};
use tokio::time::Instant;

use super::answer::{self, Answer};
use super::fields::short;
use super::listing::Listing;
use super::policies::Policies;
use super::request::{Cursor, Request, unless_deleted};
use crate::exception::Exception;
use crate::wire::Method;
use crate::wire::method::{QueueDeclare, QueueDelete, QueuePurge};

impl Request<'_> {
    pub(super) async fn queues(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?;
        if let Some(name) = virtual_host {
            self.list_queues(namespace_of(name), &mut listing).await?;
        } else {
            for namespace in self.namespaces().await? {
                unless_deleted(self.list_queues(&namespace, &mut listing).await)?;
            }
        }
        listing.finish(self).await
    }

    pub(super) async fn queue(&self, virtual_host: &str, name: &str) -> Result<Answer, Problem> {
        let namespace = namespace_of(virtual_host);
        let name = Name::new(namespace, name, "name")?;
        if let Some(group) = self.group_as_queue(name).await? {
            let described = self.describe_queue(&group, &Policies::new());
            return Ok(answer::ok(&self.query.columns_of(described)));
        }
        let mut queue = self.broker.queue(name, self.deadline).await?;
        queue.stats = Some(self.broker.queue_stats(name.into(), self.deadline).await?);
        let policies = match queue.policy.is_some() {
            true => self.visible_policies(namespace).await?,
            false => Policies::new(),
        };
        let described = self.describe_queue(&queue, &policies);
        Ok(answer::ok(&self.query.columns_of(described)))
    }

    pub(super) async fn put_queue(
        &self,
        virtual_host: &str,
        name: &str,
        body: RequestBody,
    ) -> Result<Answer, Exception> {
        let mut fields = self.fields(body, false).await?;
        if fields.flag("exclusive")? {
            let must = "false: an exclusive queue belongs to an AMQP connection";
            return Err(Problem::invalid_field("exclusive", must).into());
        }
        let declare = QueueDeclare {
            queue: short(name, "name")?,
            durable: fields.flag("durable")?,
            auto_delete: fields.flag("auto_delete")?,
            arguments: fields.table("arguments")?.unwrap_or_default(),
            ..QueueDeclare::default()
        };
        let topology = self.enter(virtual_host).await?;
        let queue = Name::new(topology.namespace(), name, "name")?;
        (self.broker)
            .require_any_right(queue, Right::Configure)
            .await?;
        let is_new = self
            .broker
            .find_queue(queue, self.deadline)
            .await?
            .is_none();
        self.perform(&topology, Method::QueueDeclare(declare))
            .await?;
        Ok(answer::done(is_new))
    }

    pub(super) async fn delete_queue(
        &self,
        virtual_host: &str,
        name: &str,
    ) -> Result<Answer, Exception> {
        let delete = QueueDelete {
            queue: short(name, "name")?,
            if_empty: self.query.flag("if-empty"),
            if_unused: self.query.flag("if-unused"),
            ..QueueDelete::default()
        };
        let topology = self.enter(virtual_host).await?;
        // Over AMQP, a missing queue is no error.
        Box::pin(topology.existing_queue(&self.broker, name, Right::Configure)).await?;
        self.perform(&topology, Method::QueueDelete(delete)).await?;
        Ok(answer::done(false))
    }

    pub(super) async fn purge_queue(
        &self,
        virtual_host: &str,
        name: &str,
    ) -> Result<Answer, Exception> {
        let purge = QueuePurge {
            queue: short(name, "name")?,
            ..QueuePurge::default()
        };
        let topology = self.enter(virtual_host).await?;
        self.perform(&topology, Method::QueuePurge(purge)).await?;
        Ok(answer::done(false))
    }

    async fn list_queues(&self, namespace: &str, listing: &mut Listing) -> Result<(), Problem> {
        let (mut cursor, mut policies) = (Cursor::default(), Policies::new());
        while !cursor.is_done {
            for queue in self.next_queues(namespace, &mut cursor).await? {
                if queue.policy.is_some() && policies.is_empty() {
                    policies = self.visible_policies(namespace).await?;
                }
                listing
                    .add(&queue.name, || self.describe_queue(&queue, &policies))
                    .await?;
            }
        }
        Ok(())
    }

    fn describe_queue(&self, queue: &v1::Queue, policies: &Policies) -> Value {
        let followed = queue.policy.as_ref().map(|policy| &policy.name);
        let policy = followed.and_then(|name| policies.get(name));
        // A policy gives nothing to its own dead-letter queue.
        let mut values = queue.policy.iter().flat_map(|policy| &policy.values);
        let is_exempt = values.any(|value| value.status() == v1::PolicyValueStatus::Exempt);
        let in_effect = policy.filter(|_| !is_exempt);
        let definition = in_effect.map(|policy| policy.definition.clone());
        let declared = Queue::of(queue);
        let counts = self.api.history.counts(queue, Instant::now());
        let mut described = counts.with_lengths(json!({
            "name": queue.name,
            "vhost": virtual_host_of(&queue.namespace),
            "type": declared.queue_type().word(),
            "durable": declared.durable,
            "exclusive": declared.exclusive,
            "auto_delete": declared.auto_delete,
            "arguments": declared.arguments,
            "node": self.node(),
            "state": "running",
            "policy": policy.map(|policy| &policy.name).or(followed),
            "operator_policy": null,
            "effective_policy_definition": definition.unwrap_or_default(),
            "consumers": counts.consumers,
            "message_bytes": queue.stats.unwrap_or_default().bytes,
            "message_stats": counts.message_stats(),
        }));
        if declared.queue_type() == QueueType::Quorum {
            let max = queue.settings.as_ref().and_then(|one| one.max_deliveries);
            let limit = max.and_then(|max| max.checked_sub(1));
            described["delivery_limit"] = limit.map_or("unlimited".into(), Value::from);
        }
        described
    }
}

//! Creates the queues and bindings behind destinations at their first use, as ActiveMQ does, and deletes them.

use std::collections::BTreeMap;

use ticketrail_broker::{FoundQueue, Name, Namespace, Resource, Valid};
use ticketrail_core::limits::PRIORITY_DEFAULT;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{Binding, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::settings::duration;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::Exchange;

use super::{Link, patiently};
use crate::destination::{
    DEAD_LETTERS, Destination, DestinationKind, TOPICS, hashed_name, subscription_queue,
};
use crate::refusal::{Refusal, RefusalKind};

/// A hash of what a durable subscription was created for.
const SUBSCRIPTION_LABEL: &str = "tr.jms.subscription";

/// ActiveMQ's defaults. Its clients count failures and wait between them, and priorities have no effect.
pub(crate) fn queue_settings(on_reject: v1::RejectPolicy) -> v1::QueueSettings {
    v1::QueueSettings {
        max_deliveries: Some(0),
        retry_backoff: Some(v1::RetryBackoff {
            base: Some(duration(0)),
            ..Default::default()
        }),
        no_isolation: true,
        max_priority: Some(PRIORITY_DEFAULT.into()),
        on_reject: on_reject.into(),
        ..Default::default()
    }
}

impl Link {
    /// Makes sure that a message can be sent there. That writes and waits for nothing if this node knows the destination.
    ///
    /// # Errors
    /// A permission to create it is missing, or it is temporary and gone.
    pub async fn prepare(&self, to: &Destination) -> Result<(), Refusal> {
        let (exchange, key) = to.route();
        if to.kind != DestinationKind::Topic && !self.broker.knows_queue(self.name(&key)?) {
            self.queue(to, Right::Publish).await?;
        }
        match exchange {
            "" => Ok(()),
            exchange => self.create_exchange(exchange, Right::Publish).await,
        }
    }

    /// Whether this node knows a queue or a temporary destination.
    pub(crate) fn knows(&self, destination: &Destination) -> bool {
        let queue = destination.queue();
        self.name(&queue)
            .is_ok_and(|it| self.broker.knows_queue(it))
    }

    /// Finds the queue of a destination other than a topic, and creates it if that is due.
    pub(crate) async fn queue(
        &self,
        of: &Destination,
        needs: Right,
    ) -> Result<FoundQueue, Refusal> {
        let (name, topic) = (of.queue(), of.virtual_topic());
        let found = match self.find_queue(&name, needs).await? {
            Some(found) => found,
            None if of.has_owner() => {
                let text = format!("the temporary destination `{of}` does not exist any more");
                return Err(Problem::new(Reason::QueueNotFound, text).into());
            }
            None => {
                self.check_use(&name, needs, topic.as_slice(), "").await?;
                self.create_queue(&name, &BTreeMap::new()).await?
            }
        };
        if let Some(topic) = topic {
            self.bind(&name, &topic, "").await?;
        }
        Ok(found)
    }

    pub(crate) async fn create(&self, destination: &Destination) -> Result<(), Refusal> {
        if destination.kind == DestinationKind::Queue && !self.knows(destination) {
            return self.queue(destination, Right::Configure).await.map(drop);
        }
        if !destination.is_temporary() {
            return self.prepare(destination).await;
        }
        match self.own(&self.temporary, &destination.to_string()).await? {
            true => Ok(()),
            false => Err(foreign(destination)),
        }
    }

    /// A topic is only a routing key, so nothing of it is left to delete.
    pub(crate) async fn delete(&self, destination: &Destination) -> Result<(), Refusal> {
        let name = destination.queue();
        if destination.kind == DestinationKind::Topic {
            return Ok(());
        }
        if let Some(found) = self.find_queue(&name, Right::Configure).await? {
            self.check_owner(destination, &found)?;
            self.delete_queue(&name, true).await?;
        }
        Ok(())
    }

    /// Refuses a temporary destination of another connection.
    pub(crate) fn check_owner(&self, of: &Destination, found: &FoundQueue) -> Result<(), Refusal> {
        match found.owner.is_none_or(|it| self.temporary.contains(it)) {
            true => Ok(()),
            false => Err(foreign(of)),
        }
    }

    /// Finds or creates the queue of a durable subscription. As in JMS, one with another topic or selector is replaced by an empty one.
    pub(crate) async fn durable(
        &self,
        name: &str,
        topics: &[Destination],
        filter: &str,
    ) -> Result<(String, FoundQueue), Refusal> {
        let queue = self.durable_queue(name)?;
        let names = Vec::from_iter(topics.iter().map(|topic| &*topic.name));
        let wanted = hashed_name(&format!("{}\n{filter}", names.join(",")));
        let is_wanted = |it: &FoundQueue| {
            let label = it.labels.get(SUBSCRIPTION_LABEL);
            label.is_none_or(|it| *it == wanted)
        };
        let found = match self.find_queue(&queue, Right::Consume).await? {
            Some(found) if is_wanted(&found) => found,
            other => {
                self.check_use(&queue, Right::Consume, topics, filter)
                    .await?;
                if other.is_some() {
                    self.delete_queue(&queue, true).await?;
                }
                let labels = BTreeMap::from([(SUBSCRIPTION_LABEL.to_owned(), wanted.clone())]);
                self.create_queue(&queue, &labels).await?
            }
        };
        for topic in topics {
            self.bind(&queue, topic, filter).await?;
        }
        Ok((queue, found))
    }

    pub(crate) async fn delete_durable(&self, name: &str) -> Result<(), Refusal> {
        let queue = self.durable_queue(name)?;
        if self.find_queue(&queue, Right::Configure).await?.is_none() {
            let id = &self.client.client_id;
            let text = format!("client `{id}` has no durable subscription `{name}`");
            return Err(Problem::new(Reason::QueueNotFound, text).into());
        }
        self.delete_queue(&queue, true).await
    }

    /// Subscribes a queue to a topic.
    ///
    /// # Errors
    /// A permission is missing, or the cluster has no room.
    pub async fn bind(
        &self,
        queue: &str,
        topic: &Destination,
        filter: &str,
    ) -> Result<(), Refusal> {
        let binding = self.binding(queue, topic, filter)?;
        self.create_exchange(&binding.exchange, Right::Consume)
            .await?;
        let namespace = Namespace::new(self.namespace())?;
        let binding = |deadline| {
            self.broker
                .declare_binding(namespace, binding.clone(), deadline)
        };
        Ok(patiently(binding).await?)
    }

    /// Undoes [`Self::bind`], and succeeds if there is no such binding.
    ///
    /// # Errors
    /// A permission is missing.
    pub async fn unbind(
        &self,
        queue: &str,
        topic: &Destination,
        filter: &str,
    ) -> Result<(), Refusal> {
        let (binding, namespace) = (
            self.binding(queue, topic, filter)?,
            Namespace::new(self.namespace())?,
        );
        match patiently(|deadline| {
            self.broker
                .delete_binding(namespace, binding.clone(), deadline)
        })
        .await
        {
            Err(problem) if problem.reason() != Reason::BindingNotFound => Err(problem.into()),
            _ => Ok(()),
        }
    }

    /// The topics to which a queue is bound, each with its filter.
    ///
    /// # Errors
    /// A permission is missing.
    pub async fn topics_of(&self, queue: &str) -> Result<Vec<(Destination, String)>, Refusal> {
        let (namespace, filter) = (
            Namespace::new(self.namespace())?,
            BindingFilter::ToQueue(queue),
        );
        let all = patiently(|deadline| self.broker.all_bindings(namespace, filter, deadline));
        let all = all
            .await?
            .into_iter()
            .filter(|(it, _)| it.exchange == TOPICS);
        let topic = |(Binding { rule, .. }, _)| {
            let filter = rule.filter.map(|it| it.text().to_owned());
            let topic = DestinationKind::Topic.named(rule.key.replace('#', ">"));
            (topic, filter.unwrap_or_default())
        };
        Ok(all.map(topic).collect())
    }

    /// Whether a queue exists, linearizably.
    ///
    /// # Errors
    /// The client has no permission on it.
    pub async fn has_queue(&self, name: &str) -> Result<bool, Refusal> {
        Ok(self.find_queue(name, Right::Consume).await?.is_some())
    }

    /// Succeeds if the queue is missing, too.
    ///
    /// # Errors
    /// A permission is missing, or with `if_unused` it has a consumer.
    pub async fn delete_queue(&self, name: &str, if_unused: bool) -> Result<(), Refusal> {
        let (broker, queue) = (&self.broker, self.name(name)?.into());
        let delete =
            || patiently(|until| broker.delete_queue_if(queue, false, if_unused, true, until));
        let named = (self.namespace(), name);
        match self
            .temporary
            .despite_dead_consumers(broker, named, delete)
            .await
        {
            Err(problem) if problem.reason() != Reason::QueueNotFound => Err(problem.into()),
            _ => Ok(()),
        }
    }

    /// Comes before a queue is created or replaced, so that a request which is refused changes nothing.
    async fn check_use(
        &self,
        queue: &str,
        needs: Right,
        topics: &[Destination],
        filter: &str,
    ) -> Result<(), Refusal> {
        let namespace = self.namespace();
        for topic in topics {
            let binding = self.binding(queue, topic, filter)?;
            self.broker
                .require_to_bind(Namespace::new(namespace)?, &binding)
                .await?;
        }
        let queue = Resource::name(namespace, queue);
        Ok(self.broker.caller().require(needs, queue).await?)
    }

    fn binding(
        &self,
        queue: &str,
        topic: &Destination,
        filter: &str,
    ) -> Result<Valid<Binding>, Refusal> {
        let (exchange, routing_key) = topic.pattern()?;
        Ok(Valid::binding(Some(v1::Binding {
            exchange: exchange.to_owned(),
            destination: Some(v1::binding::Destination::Queue(queue.to_owned())),
            routing_key,
            filter: filter.to_owned(),
            ..Default::default()
        }))?)
    }

    fn durable_queue(&self, name: &str) -> Result<String, Refusal> {
        match &*self.client.client_id {
            "" => Err(Refusal::other(
                "a durable subscription needs a client id; set one when you connect",
            )),
            id => Ok(subscription_queue(id, name)),
        }
    }

    async fn find_queue(&self, name: &str, needs: Right) -> Result<Option<FoundQueue>, Refusal> {
        let queue = self.name(name)?;
        self.broker.require_any_right(queue, needs).await?;
        Ok(patiently(|deadline| self.broker.find_queue(queue, deadline)).await?)
    }

    /// Without the permissions for `ActiveMQ.DLQ`, the queue keeps its dead letters itself.
    async fn create_queue(
        &self,
        name: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<FoundQueue, Refusal> {
        let mut settings = queue_settings(v1::RejectPolicy::Park);
        let is_allowed = |declared: Result<(), Refusal>| match declared {
            Err(refusal) if refusal.is(Reason::NotAllowed) => Ok(false),
            declared => declared.map(|()| true),
        };
        if name != DEAD_LETTERS {
            let plain = settings.clone();
            settings.on_reject = Default::default();
            settings.dead_letter = Some(v1::DeadLetterTarget {
                exchange: String::new(),
                routing_key: Some(DEAD_LETTERS.to_owned()),
            });
            if !is_allowed(self.declare(name, &settings, labels).await)? {
                self.declare(name, &plain, labels).await?;
            } else if !self.broker.knows_queue(self.name(DEAD_LETTERS)?) {
                is_allowed(self.declare(DEAD_LETTERS, &plain, &BTreeMap::new()).await)?;
            }
        } else {
            self.declare(name, &settings, labels).await?;
        }
        let found = self.find_queue(name, Right::Watch).await?;
        found.ok_or_else(|| Problem::queue_not_found(self.namespace(), name).into())
    }

    async fn declare(
        &self,
        name: &str,
        settings: &v1::QueueSettings,
        labels: &BTreeMap<String, String>,
    ) -> Result<(), Refusal> {
        let queue = Name::foreign(self.namespace(), name)?;
        let (settings, labels) = (
            Valid::queue_settings(Some(settings))?,
            Valid::labels(labels, "name")?,
        );
        let declare = |until| {
            self.broker
                .declare_queue(queue, settings.clone(), labels.clone(), until)
        };
        Ok(patiently(declare).await.map(drop)?)
    }

    /// Creates an exchange that is built into RabbitMQ, just as its clients would find it.
    async fn create_exchange(&self, name: &str, needs: Right) -> Result<(), Refusal> {
        let (broker, exchange) = (&self.broker, self.name(name)?);
        if broker.known_exchange(exchange).is_ok() {
            return Ok(());
        }
        broker.require_any_right(exchange, needs).await?;
        let built_in = Exchange::built_in(name).and_then(|it| it.translate().ok());
        let built_in = built_in.expect("topics use only built-in exchanges");
        let settings = Valid::exchange_settings(Some(&built_in.settings))?;
        let labels = Valid::labels(&built_in.labels, "name")?;
        let declare = |until| {
            broker.declare_exchange(exchange, settings.clone(), labels.clone(), true, until)
        };
        Ok(patiently(declare).await.map(drop)?)
    }
}

fn foreign(destination: &Destination) -> Refusal {
    let text =
        format!("`{destination}` belongs to another connection, which alone can read or delete it");
    Refusal::new(RefusalKind::Destination, text)
}

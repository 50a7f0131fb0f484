//! `/api/policies`: lists, sets and deletes policies.

use std::collections::BTreeMap;

use http::StatusCode;
use serde_json::{Map, Value};
use ticketrail_broker::{Name, Namespace, Problem, Valid, queue_settings};
use ticketrail_core::version::RELEASE_0_5_0;
use ticketrail_core::{QueueSettings, Right};
use ticketrail_gateway::http::RequestBody;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use ticketrail_rabbitmq::{
    DeliveryLimitPolicy, Policy, Queue, QueueType, namespace_of, virtual_host_of,
};

use super::answer::{self, Answer};
use super::listing::Listing;
use super::request::{Request, unless_deleted};

/// The policies of a namespace in RabbitMQ's words, by the names that its queues know them by.
pub(super) type Policies = BTreeMap<String, Policy>;

impl Request<'_> {
    pub(super) async fn policies(&self, virtual_host: Option<&str>) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?;
        let namespaces = match virtual_host {
            Some(name) => vec![namespace_of(name).to_owned()],
            None => self.namespaces().await?,
        };
        for namespace in &namespaces {
            let policies = match virtual_host {
                Some(_) => self.read_policies(namespace).await?,
                None => unless_deleted(self.visible_policies(namespace).await)?,
            };
            for (name, policy) in &policies {
                if *name == policy.name {
                    let describe = || policy.json(virtual_host_of(namespace));
                    listing.add(name, describe).await?;
                }
            }
        }
        listing.finish(self).await
    }

    pub(super) async fn policy(&self, virtual_host: &str, name: &str) -> Result<Answer, Problem> {
        let namespace = namespace_of(virtual_host);
        let policies = self.read_policies(namespace).await?;
        let found = policies.get(name).filter(|policy| policy.name == name);
        let Some(policy) = found else {
            return Ok(no_policy(name));
        };
        let described = policy.json(virtual_host_of(namespace));
        Ok(answer::ok(&self.query.columns_of(described)))
    }

    pub(super) async fn put_policy(
        &self,
        virtual_host: &str,
        name: &str,
        body: RequestBody,
    ) -> Result<Answer, Problem> {
        let namespace = namespace_of(virtual_host);
        let policy = self.policy_in(name, body).await?;
        let rights = [Right::Configure, Right::Consume, Right::Publish];
        let may = |right| self.broker.caller().may_everywhere(right, namespace);
        let can_stand = self.api.allows_writes
            && self.broker.is_upgraded_to(RELEASE_0_5_0)
            && rights.into_iter().all(may);
        if !can_stand && self.set_delivery_limit(namespace, &policy).await? {
            return Ok(answer::done(false));
        }
        if !self.api.allows_writes {
            return Ok(answer::writes_are_off());
        }
        self.set_policy(namespace, &policy).await
    }

    pub(super) async fn delete_policy(
        &self,
        virtual_host: &str,
        name: &str,
    ) -> Result<Answer, Problem> {
        let (broker, deadline) = (&self.broker, self.deadline);
        let namespace = Namespace::new(namespace_of(virtual_host))?;
        let existing = broker.policies(namespace, deadline).await?;
        // The rule of its own name goes last, so that a request that fails midway can be repeated.
        for rule in &existing {
            if Policy::is_second_rule(name, rule) {
                let deleting = broker.delete_policy(namespace, &rule.name, false, deadline);
                deleting.await?;
            }
        }
        let deleting = broker.delete_policy(namespace, name, false, deadline);
        Ok(match deleting.await?.value.existed {
            true => answer::done(false),
            false => no_policy(name),
        })
    }

    /// The policies of a namespace, or none if the user may not list them.
    pub(super) async fn visible_policies(&self, namespace: &str) -> Result<Policies, Problem> {
        if !self.broker.caller().may_everywhere(Right::Watch, namespace) {
            return Ok(Policies::new());
        }
        self.read_policies(namespace).await
    }

    async fn read_policies(&self, namespace: &str) -> Result<Policies, Problem> {
        let reading = (self.broker).policies(Namespace::new(namespace)?, self.deadline);
        match reading.await {
            // A cluster has no policies until it is upgraded.
            Err(problem) if problem.reason() == Reason::NotYet => Ok(Policies::new()),
            rules => Ok(Policy::all_of(&rules?)),
        }
    }

    async fn policy_in(&self, name: &str, body: RequestBody) -> Result<Policy, Problem> {
        let mut fields = self.fields(body, false).await?;
        let mut object = Map::new();
        object.insert("name".to_owned(), Value::from(name));
        for key in ["pattern", "apply-to", "priority", "definition"] {
            object.extend(fields.take(key).map(|value| (key.to_owned(), value)));
        }
        serde_json::from_value(Value::Object(object))
            .map_err(|why| Problem::invalid_field("body", format!("a policy: {why}")))
    }

    async fn set_policy(&self, namespace: &str, policy: &Policy) -> Result<Answer, Problem> {
        let (broker, deadline, name) = (&self.broker, self.deadline, policy.name.as_str());
        let namespace = Namespace::new(namespace)?;
        let rules = policy
            .translate()
            .map_err(|why| Problem::new(Reason::InvalidField, format!("policy `{name}`: {why}")))?;
        let existing = broker.policies(namespace, deadline).await?;
        let is_wanted = |rule: &v1::Policy| rules.iter().any(|one| one.name == rule.name);
        let is_own = |rule: &v1::Policy| rule.name == name || Policy::is_second_rule(name, rule);
        if let Some(other) = existing.iter().find(|one| is_wanted(one) && !is_own(one)) {
            let reason = format!(
                "policy `{name}` needs the name `{}` for its streams, which another policy has; rename one",
                other.name
            );
            return Ok(answer::error(
                StatusCode::BAD_REQUEST,
                "bad_request",
                &reason,
            ));
        }
        // A rule for streams comes before the change of the other, and goes after it. So no stream is left to a lower policy in between.
        let mut valid = Vec::new();
        for rule in rules.iter().rev() {
            valid.push(Valid::policy(Some(rule.clone()))?);
        }
        for rule in valid {
            broker.set_policy(namespace, rule, false, deadline).await?;
        }
        for rule in &existing {
            if is_own(rule) && !is_wanted(rule) {
                let deleting = broker.delete_policy(namespace, &rule.name, false, deadline);
                deleting.await?;
            }
        }
        Ok(answer::done(existing.iter().all(|one| one.name != name)))
    }

    /// Makes NServiceBus's policy a setting of its queue, which needs only `configure` on that queue. Returns `false` for any other policy.
    async fn set_delivery_limit(&self, namespace: &str, policy: &Policy) -> Result<bool, Problem> {
        let Some(policy) = DeliveryLimitPolicy::of(policy) else {
            return Ok(false);
        };
        let name = Name::new(namespace, &policy.queue, "pattern")?;
        let declared = Queue::of(&self.broker.queue(name, self.deadline).await?);
        if declared.queue_type() != QueueType::Quorum {
            return Ok(false);
        }
        let settings = v1::QueueSettings {
            max_deliveries: Some(policy.max_deliveries(&declared)),
            ..v1::QueueSettings::default()
        };
        let update = queue_settings::update(Some(&settings), &["max_deliveries".to_owned()])?;
        let change = |now: &QueueSettings| Valid::changes(&update, name.into(), now);
        self.broker
            .change_queue(name.into(), change, None, self.deadline)
            .await?;
        Ok(true)
    }
}

fn no_policy(name: &str) -> Answer {
    answer::not_found(&format!("policy `{name}` not found"))
}

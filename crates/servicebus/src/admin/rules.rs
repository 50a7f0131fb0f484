//! The rules of subscriptions.

use std::collections::BTreeSet;

use ticketrail_azure::{DEFAULT_RULE, Description, Rule, SUBSCRIPTIONS, check_name};
use ticketrail_broker::Valid;
use ticketrail_core::view::BindingFilter;
use ticketrail_proto::v1;
use ticketrail_proto::v1::binding::Destination;

use super::entities::{Found, not_found};
use super::{Request, xml};
use crate::error::{EXISTS, Result};

/// The topic and the name of a subscription.
fn parts(path: &str) -> (&str, &str) {
    path.rsplit_once(SUBSCRIPTIONS).unwrap_or_default()
}

impl Request<'_> {
    pub(super) async fn rules(&self, subscription: &Found) -> Result<Vec<Rule>> {
        let (topic, name) = parts(&subscription.path);
        let filter = match subscription.description.forward_to() {
            Some(_) => BindingFilter::Of(topic),
            None => BindingFilter::ToQueue(&subscription.path),
        };
        let all = (self.broker).all_bindings(self.namespace, filter, self.deadline);
        let mut rules = Vec::new();
        for (binding, labels) in all.await? {
            let labels = labels.iter().map(|(key, text)| (key.into(), text.into()));
            rules.extend(Rule::of(&labels.collect()).filter(|it| {
                binding.exchange == topic && binding.rule.key == Rule::key(name, &it.name)
            }));
        }
        rules.sort_by_key(|it| it.name.to_lowercase());
        Ok(rules)
    }

    pub(super) async fn rule(&self, subscription: &Found, name: &str) -> Result<Option<Rule>> {
        Ok(self
            .rules(subscription)
            .await?
            .into_iter()
            .find(|it| it.name.to_lowercase() == name.to_lowercase()))
    }

    pub(super) fn rule_entry(&self, subscription: &Found, rule: &Rule) -> String {
        let path = format!("{}/rules/{}", subscription.path, rule.name);
        xml::entry(
            &self.base,
            &path,
            &rule.name,
            "RuleDescription",
            &xml::write_rule(rule),
        )
    }

    /// No message meets a subscription between the old and the new form of a rule.
    pub(super) async fn put_rule(
        &self,
        subscription: &Found,
        rule: &Rule,
        is_update: bool,
    ) -> Result<()> {
        if rule.name != DEFAULT_RULE {
            check_name(&rule.name, false)?;
        }
        match (self.rule(subscription, &rule.name).await?, is_update) {
            (Some(_), false) => {
                Err(EXISTS.because(format!("the rule `{}` already exists", rule.name)))
            }
            (None, true) => Err(not_found(&rule.name)),
            _ => self.replace(subscription, rule, is_update, true).await,
        }
    }

    pub(super) async fn delete_rule(&self, subscription: &Found, rule: &Rule) -> Result<()> {
        self.replace(subscription, rule, true, false).await
    }

    pub(super) async fn delete_rules(&self, subscription: &Found) -> Result<()> {
        for rule in self.rules(subscription).await? {
            self.delete_rule(subscription, &rule).await?;
        }
        Ok(())
    }

    /// Changes a subscription. If its messages go elsewhere now, the new bindings come before the old ones go.
    pub(super) async fn forward(
        &self,
        before: &Found,
        wanted: &Description,
        change: v1::Topology,
    ) -> Result<()> {
        if before.description.forward_to() == wanted.forward_to() {
            return self.apply(change).await;
        }
        let (mut bound, rules) = (v1::Topology::default(), self.rules(before).await?);
        let mut seen = BTreeSet::new();
        for rule in rules.iter().filter(|it| seen.insert(&it.name)) {
            bound
                .bindings
                .push(self.binding(&before.path, wanted, rule).await?);
        }
        self.apply(bound).await?;
        self.apply(change).await?;
        for rule in rules.iter().filter(|it| seen.remove(&it.name)) {
            self.delete_rule(before, rule).await?;
        }
        Ok(())
    }

    pub(super) async fn binding(
        &self,
        path: &str,
        description: &Description,
        rule: &Rule,
    ) -> Result<v1::Binding> {
        let to = match description.forward_to() {
            Some(target) if self.is_topic(target).await? => {
                Destination::ToExchange(target.to_owned())
            }
            target => Destination::Queue(target.unwrap_or(path).to_owned()),
        };
        let (topic, name) = parts(path);
        Ok(rule.binding(topic, name, to)?)
    }

    async fn replace(
        &self,
        subscription: &Found,
        rule: &Rule,
        existed: bool,
        stays: bool,
    ) -> Result<()> {
        let mut binding = self
            .binding(&subscription.path, &subscription.description, rule)
            .await?;
        let (key, labels) = (
            binding.routing_key.clone(),
            Valid::labels(&std::mem::take(&mut binding.labels), "rule")?,
        );
        let expected = BTreeSet::from_iter(existed.then(|| key.clone()));
        let (binding, labels) = (Valid::binding(Some(binding))?, stays.then_some(labels));
        Ok(self
            .broker
            .replace_bindings(
                self.namespace,
                (&key, expected),
                binding,
                labels,
                self.deadline,
            )
            .await
            .map(drop)?)
    }
}

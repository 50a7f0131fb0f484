//! A topic: a headers exchange that accepts bindings without headers. Its labels have its attributes and tags.

use std::collections::BTreeMap;

use ticketrail_broker::{Name, Valid};
use ticketrail_core::Right;
use ticketrail_core::limits::NAME_BYTES_MAX;
use ticketrail_proto::v1;

use super::errors::{NOT_FOUND, invalid, unless_missing};
use crate::context::{Context, name_in_arn};
use crate::error::{Error, Result};
use crate::queues::check_transport;
use crate::wire::Params;

/// What the name of an attribute follows in the label of a topic or a subscription.
pub(super) const ATTRIBUTE_LABEL: &str = "tr.sns.attribute.";

pub(super) type Labels = BTreeMap<String, String>;

pub(super) struct Topic {
    pub(super) name: String,
    pub(super) labels: Labels,
}

impl Topic {
    pub(super) fn settings() -> v1::ExchangeSettings {
        v1::ExchangeSettings {
            r#type: v1::ExchangeType::Headers.into(),
            rabbitmq_rules: true,
            ..Default::default()
        }
    }

    /// `None` for an exchange that cannot serve as a topic.
    pub(super) fn of(exchange: v1::Exchange) -> Option<Self> {
        let settings = exchange.settings?;
        let fits = settings.r#type() == v1::ExchangeType::Headers && settings.rabbitmq_rules;
        (fits && is_name(&exchange.name)).then_some(Self {
            name: exchange.name,
            labels: exchange.labels,
        })
    }

    /// Reads this node's local state, which may lag. `None` also if its policy denies this request.
    pub(super) fn known(context: &Context<'_>, name: &str) -> Option<Self> {
        let exchange = exchange(context, name).ok()?;
        let topic = Self::of(context.broker.known_exchange(exchange).ok()?)?;
        check_transport(context, topic.attribute("Policy")).ok()?;
        Some(topic)
    }

    /// Reads linearizably. A caller without any right on the topic is told the one that its request `needs`.
    pub(super) async fn find(
        context: &Context<'_>,
        name: &str,
        needs: Right,
    ) -> Result<Option<Self>> {
        let exchange = exchange(context, name)?;
        context.broker.require_any_right(exchange, needs).await?;
        let found = context.broker.exchange(exchange, context.deadline).await;
        let topic = unless_missing(found)?.and_then(Self::of);
        check_transport(
            context,
            topic.as_ref().and_then(|it| it.attribute("Policy")),
        )?;
        Ok(topic)
    }

    pub(super) async fn existing(context: &Context<'_>, name: &str, needs: Right) -> Result<Self> {
        let found = Self::find(context, name, needs).await?;
        found.ok_or_else(|| Error::new(NOT_FOUND, "Topic does not exist"))
    }

    pub(super) fn attribute(&self, name: &str) -> Option<&str> {
        let label = self.labels.get(&format!("{ATTRIBUTE_LABEL}{name}"));
        label.map(String::as_str)
    }

    pub(super) async fn relabel(
        &self,
        context: &Context<'_>,
        set: &Labels,
        remove: Vec<String>,
    ) -> Result<()> {
        let (exchange, set) = (
            exchange(context, &self.name)?,
            Valid::labels(set, "Attributes and Tags")?,
        );
        Ok(context
            .broker
            .configure_exchange(exchange, set, remove, context.deadline)
            .await?)
    }
}

pub(super) fn exchange<'a>(context: &Context<'a>, topic: &'a str) -> Result<Name<'a>> {
    Ok(Name::new(context.namespace, topic, "TopicArn")?)
}

pub(super) fn is_name(name: &str) -> bool {
    let stem = name.strip_suffix(".fifo").unwrap_or(name);
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    !stem.is_empty() && name.len() <= NAME_BYTES_MAX && stem.bytes().all(is_allowed)
}

/// The name of the topic whose ARN is in a parameter.
pub(super) fn named_by<'a>(params: Params<'a>, parameter: &str) -> Result<&'a str> {
    let name = name_in_arn(params.required(parameter)?, "sns").filter(|name| is_name(name));
    name.ok_or_else(|| {
        invalid(format_args!("{parameter} Reason: it must be an ARN such as `arn:aws:sns:us-east-1:000000000000:orders`"))
    })
}

/// The labels whose keys begin with `prefix`, without it.
pub(super) fn with_prefix<'a>(
    labels: &'a Labels,
    prefix: &'a str,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let stripped = move |(key, text): (&'a String, &'a String)| {
        Some((key.strip_prefix(prefix)?, text.as_str()))
    };
    labels.iter().filter_map(stripped)
}

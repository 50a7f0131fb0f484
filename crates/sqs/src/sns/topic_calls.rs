//! Creates, deletes and lists topics, and reads and sets their attributes.

use ticketrail_broker::{Name, Namespace, PageSize, Valid};
use ticketrail_core::Right;
use ticketrail_core::limits::NAME_BYTES_MAX;

use super::errors::{invalid, unless_missing};
use super::topic::{self, ATTRIBUTE_LABEL, Labels, Topic};
use super::{bindings, tags, topic_attributes};
use crate::context::Context;
use crate::error::Result;
use crate::limits::SNS_PAGE_ITEMS;
use crate::queues::is_fifo;
use crate::wire::{Params, Writer, page_token};

pub(super) async fn create(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let name = params.required("Name")?;
    if !topic::is_name(name) {
        return Err(invalid(format_args!(
            "Topic Name Reason: it must be 1 to {NAME_BYTES_MAX} ASCII letters, digits, hyphens and underscores, and may end in `.fifo`"
        )));
    }
    if params
        .text("DataProtectionPolicy")?
        .is_some_and(|policy| !policy.is_empty())
    {
        return Err(invalid(
            "DataProtectionPolicy Reason: Ticketrail does not inspect messages. Leave it out",
        ));
    }
    let given = params.text_map("Attributes", "Attributes.entry", ("key", "value"))?;
    if is_fifo(name) && !given.iter().any(|(attribute, _)| *attribute == "FifoTopic") {
        return Err(invalid(
            "Topic Name Reason: a name that ends in `.fifo` needs the attribute FifoTopic=true",
        ));
    }
    let mut attributes = Vec::new();
    for (attribute, value) in given {
        attributes.push((
            attribute,
            topic_attributes::check(context, name, attribute, value)?,
        ));
    }
    let tags = tags::read(params)?;

    // Programs create their topics at each start. That needs no more than `watch`, and writes nothing.
    let mut found = Topic::find(context, name, Right::Configure).await?;
    if found.is_none() && !declare(context, name, &attributes, &tags).await? {
        found = Topic::find(context, name, Right::Configure).await?;
        if found.is_none() {
            return Err(invalid(format_args!(
                "Topic Name Reason: `{name}` is an exchange that cannot be a topic. Choose another name"
            )));
        }
    }
    if let Some(topic) = found {
        let differs = |(attribute, wanted): &&(&str, Option<String>)| {
            !topic_attributes::fits(&topic, attribute, wanted.as_deref())
        };
        if let Some((attribute, _)) = attributes.iter().find(differs) {
            return Err(invalid(format_args!(
                "Attributes Reason: Topic already exists with different attributes: {attribute}"
            )));
        }
        if tags
            .iter()
            .any(|(key, text)| topic.labels.get(key) != Some(text))
        {
            return Err(invalid(
                "Tags Reason: Topic already exists with different tags",
            ));
        }
    }
    answer.text("TopicArn", &context.arn("sns", name));
    Ok(())
}

/// Returns whether the exchange is new.
async fn declare(
    context: &Context<'_>,
    name: &str,
    attributes: &[(&str, Option<String>)],
    tags: &Labels,
) -> Result<bool> {
    let mut labels = tags.clone();
    for (attribute, value) in attributes {
        labels.extend(
            value
                .clone()
                .map(|value| (format!("{ATTRIBUTE_LABEL}{attribute}"), value)),
        );
    }
    let declaring = context.broker.declare_exchange(
        Name::to_create(context.namespace, name)?,
        Valid::exchange_settings(Some(&Topic::settings()))?,
        Valid::labels(&labels, "Attributes and Tags")?,
        false,
        context.deadline,
    );
    Ok(declaring.await?)
}

pub(super) async fn delete(
    context: &Context<'_>,
    params: Params<'_>,
    _: &mut Writer,
) -> Result<()> {
    let name = topic::named_by(params, "TopicArn")?;
    if Topic::find(context, name, Right::Configure)
        .await?
        .is_some()
    {
        let exchange = topic::exchange(context, name)?;
        let ended = bindings::known_subscriptions(context, name, None, usize::MAX);
        let deleting = context
            .broker
            .delete_exchange_with(exchange, true, true, context.deadline);
        unless_missing(deleting.await)?;
        bindings::delete_placeholders(context, &ended).await?;
    }
    Ok(())
}

pub(super) async fn list(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let (namespace, size) = (
        Namespace::new(context.namespace)?,
        PageSize::new(None, SNS_PAGE_ITEMS)?,
    );
    let mut after = params.page_start()?;
    // Some programs take an empty page for the last one, so pass the pages that have only other exchanges.
    let topics = loop {
        let page = context
            .broker
            .exchanges(namespace, after.as_deref(), size, context.deadline)
            .await?;
        after = page.next_after;
        let topics: Vec<Topic> = page.items.into_iter().filter_map(Topic::of).collect();
        if !topics.is_empty() || after.is_none() {
            break topics;
        }
    };
    answer.list("Topics", "Topics.member", topics, |entry, topic| {
        entry.text("TopicArn", &context.arn("sns", &topic.name));
    });
    if let Some(after) = after {
        answer.text("NextToken", &page_token(&after));
    }
    Ok(())
}

pub(super) async fn get_attributes(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let topic =
        Topic::existing(context, topic::named_by(params, "TopicArn")?, Right::Watch).await?;
    let confirmed = bindings::subscriptions(context, &topic.name).await?.len();
    let mut all = topic_attributes::all(context, &topic);
    for (kind, count) in [("Confirmed", confirmed), ("Pending", 0), ("Deleted", 0)] {
        all.insert(format!("Subscriptions{kind}"), count.to_string());
    }
    answer.text_map("Attributes", "Attributes.entry", ("key", "value"), all);
    Ok(())
}

pub(super) async fn set_attribute(
    context: &Context<'_>,
    params: Params<'_>,
    _: &mut Writer,
) -> Result<()> {
    let topic = Topic::existing(
        context,
        topic::named_by(params, "TopicArn")?,
        Right::Configure,
    )
    .await?;
    let name = params.required("AttributeName")?;
    let value = params.text("AttributeValue")?.unwrap_or_default();
    let value = topic_attributes::check(context, &topic.name, name, value)?;
    // Programs repeat their attributes at each start, too.
    if topic.attribute(name) == value.as_deref() {
        return Ok(());
    }
    let key = format!("{ATTRIBUTE_LABEL}{name}");
    match value {
        Some(value) => {
            topic
                .relabel(context, &Labels::from([(key, value)]), Vec::new())
                .await
        }
        None => topic.relabel(context, &Labels::new(), vec![key]).await,
    }
}

pub(super) async fn refuse_permission(
    _: &Context<'_>,
    _: Params<'_>,
    _: &mut Writer,
) -> Result<()> {
    Err(invalid(
        "AddPermission and RemovePermission are not supported, since a policy grants nothing here. Use `ticketrail user allow`",
    ))
}

//! Subscribes and unsubscribes queues, lists subscriptions, and reads and sets their attributes.

use ticketrail_core::view::BindingFilter;
use ticketrail_core::{ExchangeId, Right};
use ticketrail_proto::error::{Problem, Reason};

use super::bindings::{self, Bound};
use super::errors::{NOT_FOUND, invalid};
use super::subscription::{ENDPOINT, FILTER_POLICY, FILTER_SCOPE, RAW, Subscription};
use super::topic::{self, Labels, Topic};
use super::topic_attributes::is_same;
use crate::context::{ACCOUNT, Context, name_in_arn};
use crate::error::{Error, Result};
use crate::limits::{SNS_PAGE_ITEMS, SUBSCRIPTION_TRIES_MAX};
use crate::queues::{Queue, is_fifo};
use crate::wire::{Params, Writer, page_token};

const PROTOCOL: &str = "sqs";

pub(super) async fn subscribe(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let arn = until_unopposed(|| try_to_subscribe(context, params)).await?;
    answer.text("SubscriptionArn", &arn);
    Ok(())
}

/// Returns the subscription's ARN.
async fn try_to_subscribe(context: &Context<'_>, params: Params<'_>) -> Result<Option<String>> {
    let topic = Topic::existing(
        context,
        topic::named_by(params, "TopicArn")?,
        Right::Consume,
    )
    .await?;
    let protocol = params.required("Protocol")?;
    if !protocol.eq_ignore_ascii_case(PROTOCOL) {
        return Err(invalid(format_args!(
            "Protocol Reason: `{protocol}` is not supported. Only queues can subscribe, with the protocol `{PROTOCOL}`"
        )));
    }
    let endpoint = params.required(ENDPOINT)?;
    let queue = name_in_arn(endpoint, "sqs").ok_or_else(|| invalid("SQS endpoint ARN"))?;
    let mut wanted = Subscription {
        topic: topic.name,
        queue: queue.to_owned(),
        lacks_queue: false,
        is_spread: false,
        attributes: Labels::from([(ENDPOINT.to_owned(), endpoint.to_owned())]),
    };
    let given = params.text_map("Attributes", "Attributes.entry", ("key", "value"))?;
    for (name, value) in &given {
        wanted.set(name, value)?;
    }
    wanted.filter()?;
    if is_fifo(queue) && !is_fifo(&wanted.topic) {
        return Err(invalid(
            "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS topics",
        ));
    }
    let Some(found) = Queue::find(context, queue, Right::Configure).await? else {
        return Err(invalid(format_args!(
            "Endpoint Reason: the queue `{queue}` does not exist. Create it first"
        )));
    };
    // A topology file or a push may have created the queue again.
    context
        .broker
        .restore_bindings(found.valid_name(context)?, context.deadline)
        .await?;

    let bound = Bound::read(context, &wanted.topic, queue).await?;
    if let Some(there) = bound.subscription() {
        // MassTransit looks for the word "exists", and then sets the attributes one by one.
        if let Some((name, _)) = given
            .iter()
            .find(|(name, _)| !is_same(there.attribute(name), wanted.attribute(name)))
        {
            return Err(invalid(format_args!(
                "Attributes Reason: Subscription already exists with different attributes: {name}"
            )));
        }
        wanted = there.clone();
    }
    let changed = bound.change_to(context, &wanted).await?;
    Ok(changed.map(|()| wanted.arn(context)))
}

pub(super) async fn unsubscribe(
    context: &Context<'_>,
    params: Params<'_>,
    _: &mut Writer,
) -> Result<()> {
    until_unopposed(|| try_to_unsubscribe(context, params)).await
}

async fn try_to_unsubscribe(context: &Context<'_>, params: Params<'_>) -> Result<Option<()>> {
    let (topic, id) = named_by(params)?.ok_or_else(|| {
        invalid("SubscriptionArn Reason: it must be an ARN that Subscribe returned")
    })?;
    let bound = Bound::with_id(context, topic, id).await?;
    // Success would be a lie if the subscription is only hidden from this user.
    let sees_all = context
        .broker
        .caller()
        .require_everywhere(Right::Watch, context.namespace);
    if bound.is_empty() && sees_all.await.is_err() {
        let message =
            "Subscription does not exist, or this user may not watch its topic and its queue";
        return Err(Error::new(NOT_FOUND, message));
    }
    bound.remove(context).await
}

pub(super) async fn get_attributes(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let (_, subscription) = existing(context, params).await?;
    let (arn, topic_arn) = (
        subscription.arn(context),
        context.arn("sns", &subscription.topic),
    );
    let mut all = vec![
        ("SubscriptionArn", arn.as_str()),
        ("TopicArn", topic_arn.as_str()),
        ("Owner", ACCOUNT),
        ("Protocol", PROTOCOL),
        ("PendingConfirmation", "false"),
        ("ConfirmationWasAuthenticated", "true"),
    ];
    all.extend(
        subscription
            .attribute(RAW)
            .is_none()
            .then_some((RAW, "false")),
    );
    if subscription.attribute(FILTER_SCOPE.0).is_none() {
        all.extend(subscription.attribute(FILTER_POLICY).map(|_| FILTER_SCOPE));
    }
    all.extend(
        subscription
            .attributes
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str())),
    );
    answer.text_map("Attributes", "Attributes.entry", ("key", "value"), all);
    Ok(())
}

pub(super) async fn set_attribute(
    context: &Context<'_>,
    params: Params<'_>,
    _: &mut Writer,
) -> Result<()> {
    until_unopposed(|| async {
        let (bound, mut wanted) = existing(context, params).await?;
        let value = params.text("AttributeValue")?.unwrap_or_default();
        wanted.set(params.required("AttributeName")?, value)?;
        bound.change_to(context, &wanted).await
    })
    .await
}

/// Repeats a change while it returns `None`, because another one came between its read and its write.
async fn until_unopposed<T, F>(change: impl Fn() -> F) -> Result<T>
where
    F: Future<Output = Result<Option<T>>>,
{
    for _ in 0..SUBSCRIPTION_TRIES_MAX {
        if let Some(done) = change().await? {
            return Ok(done);
        }
    }
    let why = "other calls keep changing the subscription, or somebody has bound its queue with a key that begins with `sns.`; try again, or delete that binding";
    Err(Problem::new(Reason::Overloaded, why).into())
}

pub(super) async fn list(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    write_page(context, BindingFilter::All, params, answer).await
}

pub(super) async fn list_by_topic(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let topic =
        Topic::existing(context, topic::named_by(params, "TopicArn")?, Right::Watch).await?;
    write_page(context, BindingFilter::Of(&topic.name), params, answer).await
}

async fn write_page(
    context: &Context<'_>,
    filter: BindingFilter<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let cursor = |text: String| {
        let (exchange, number) = text.split_once('.')?;
        Some((ExchangeId(exchange.parse().ok()?), number.parse().ok()?))
    };
    let from = params.page_start()?.map_or(Some(bindings::START), cursor);
    let from =
        from.ok_or_else(|| invalid("NextToken Reason: it must be one that this action returned"))?;
    let (page, next) = bindings::page(context, filter, from, SNS_PAGE_ITEMS as usize).await?;
    answer.list(
        "Subscriptions",
        "Subscriptions.member",
        page,
        |entry, subscription| {
            entry.text("SubscriptionArn", &subscription.arn(context));
            entry.text("Owner", ACCOUNT);
            entry.text("Protocol", PROTOCOL);
            entry.text(
                ENDPOINT,
                subscription.attribute(ENDPOINT).unwrap_or_default(),
            );
            entry.text("TopicArn", &context.arn("sns", &subscription.topic));
        },
    );
    if let Some((ExchangeId(exchange), number)) = next {
        answer.text("NextToken", &page_token(&format!("{exchange}.{number}")));
    }
    Ok(())
}

/// The topic and the id in the parameter `SubscriptionArn`, if it has that form.
fn named_by(params: Params<'_>) -> Result<Option<(&str, &str)>> {
    let name = name_in_arn(params.required("SubscriptionArn")?, "sns");
    let parts = name.and_then(|name| name.split_once(':'));
    Ok(parts.filter(|(topic, _)| topic::is_name(topic)))
}

async fn existing(context: &Context<'_>, params: Params<'_>) -> Result<(Bound, Subscription)> {
    let bound = match named_by(params)? {
        Some((topic, id)) => Bound::with_id(context, topic, id).await?,
        None => Bound::default(),
    };
    let subscription = bound.subscription().cloned();
    let subscription =
        subscription.ok_or_else(|| Error::new(NOT_FOUND, "Subscription does not exist"))?;
    Ok((bound, subscription))
}

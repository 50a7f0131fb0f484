//! The operations that create, describe, change, purge and delete a queue.

use std::time::SystemTime;

use ticketrail_broker::{Name, Valid, may_name_group, queue_settings};
use ticketrail_core::{Binding, Right};
use ticketrail_proto::v1;

use super::attributes::{ATTRIBUTES, Changes, unknown_attribute};
use super::queue::{LABEL_PREFIX, Queue, is_fifo, seconds};
use super::retention::Retiming;
use super::tags;
use crate::context::Context;
use crate::error::{Error, Kind, Result};
use crate::limits::NAME_BYTES_MAX;
use crate::wire::{Params, Writer, is_plain_name};

const MODIFIED: &str = "LastModifiedTimestamp";

pub(crate) async fn create(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let name = params
        .text("QueueName")?
        .ok_or_else(|| Error::missing("QueueName"))?;
    let given = params.text_map("Attributes", "Attribute", ("Name", "Value"))?;
    // A group's queue name may be longer, or have dots. It is checked if a queue is to be created.
    if !may_name_group(name) {
        check_name(name, &given)?;
    }
    let changes = Changes::new(context, name, &given)?;
    let tags = tags::labels(name, &params.text_map("tags", "Tag", ("Key", "Value"))?)?;
    // A queue that exists needs no right but to watch it. Another client may create it after the lookup, so look again then.
    loop {
        if let Some(queue) = Queue::find_any(context, name, Right::Configure).await? {
            let differing = changes
                .given
                .iter()
                .find(|(one, value)| !one.fits(context, &queue, value));
            let has = |(key, text): (&String, &String)| {
                queue
                    .outline
                    .labels
                    .iter()
                    .any(|label| label == (&**key, &**text))
            };
            let difference = match differing {
                Some((attribute, _)) => {
                    format!("a different value for attribute {}", attribute.name)
                }
                None if !tags.iter().all(has) => "different tags".to_owned(),
                None => break,
            };
            let message = format!("A queue already exists with the same name and {difference}");
            return Err(Error::new(Kind::QUEUE_NAME_EXISTS, message));
        }
        check_name(name, &given)?;
        changes.check_throughput(None)?;
        if let Some(policy) = &changes.redrive {
            policy.check_target(context, name).await?;
        }
        let settings = v1::QueueSettings {
            retry_backoff: Some(v1::RetryBackoff {
                base: Some(seconds(0)),
                ..Default::default()
            }),
            no_isolation: true,
            ..changes.settings.clone()
        };
        let mut labels = changes.set_labels.clone();
        labels.extend(tags.clone());
        let (settings, labels) = (
            Valid::queue_settings(Some(&settings))?,
            Valid::labels(&labels, "Attributes")?,
        );
        let valid = Name::to_create(context.namespace, name)?;
        if context
            .broker
            .declare_queue(valid, settings, labels, context.deadline)
            .await?
        {
            break;
        }
    }
    // An earlier try may have failed between the queue and its subscriptions.
    let valid = Name::new(context.namespace, name, "QueueName")?;
    context
        .broker
        .restore_bindings(valid, context.deadline)
        .await?;
    answer.text("QueueUrl", &context.queue_url(name));
    Ok(())
}

fn check_name(name: &str, attributes: &[(&str, &str)]) -> Result<()> {
    let is_asked =
        |(key, value): &(&str, &str)| *key == "FifoQueue" && value.eq_ignore_ascii_case("true");
    if !attributes.iter().any(is_asked) {
        let message =
            "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
        return is_plain_name(name)
            .then_some(())
            .ok_or_else(|| Error::invalid(message));
    }
    let is_valid = is_fifo(name)
        && name.len() <= NAME_BYTES_MAX
        && name
            .rsplit_once('.')
            .is_some_and(|(stem, _)| is_plain_name(stem));
    let message = "The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix \
        and be 1 to 80 in length.";
    is_valid
        .then_some(())
        .ok_or_else(|| Error::invalid(message))
}

pub(crate) async fn get_url(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let queue = Queue::find_any(context, params.required("QueueName")?, Right::Watch).await?;
    let queue = queue.ok_or_else(Error::no_queue)?.admitted(context).await?;
    answer.text("QueueUrl", &context.queue_url(&queue.name));
    Ok(())
}

pub(crate) async fn get_attributes(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let asked = params.texts("AttributeNames", "AttributeName")?;
    let queue = Queue::of(context, params, Right::Watch).await?;
    let stats = context
        .broker
        .queue_stats(queue.consumed(context)?, context.deadline)
        .await?;
    let created = (queue.outline.created_at.unwrap_or_default().0 / 1_000).to_string();
    let mut all = vec![
        ("QueueArn", context.arn("sqs", &queue.name)),
        ("ApproximateNumberOfMessages", stats.ready.to_string()),
        (
            "ApproximateNumberOfMessagesNotVisible",
            (stats.in_flight + stats.parked).to_string(),
        ),
        (
            "ApproximateNumberOfMessagesDelayed",
            stats.delayed.to_string(),
        ),
        (
            MODIFIED,
            queue.label(MODIFIED).unwrap_or(&created).to_owned(),
        ),
        ("CreatedTimestamp", created),
    ];
    all.extend(
        ATTRIBUTES
            .iter()
            .map(|one| (one.name, one.of(context, &queue))),
    );
    let is_known = |name: &str| name == "All" || all.iter().any(|(known, _)| *known == name);
    if let Some(unknown) = asked.iter().find(|name| !is_known(name)) {
        return Err(unknown_attribute(unknown));
    }
    all.retain(|(name, value)| {
        !value.is_empty() && (asked.contains(&"All") || asked.contains(name))
    });
    if !all.is_empty() {
        answer.text_map("Attributes", "Attribute", ("Name", "Value"), all);
    }
    Ok(())
}

pub(crate) async fn set_attributes(context: &Context<'_>, params: Params<'_>) -> Result<()> {
    let given = params.text_map("Attributes", "Attribute", ("Name", "Value"))?;
    let queue = Queue::of(context, params, Right::Configure).await?;
    if given.is_empty() {
        return Err(Error::missing("Attribute.Name"));
    }
    let mut changes = Changes::new(context, &queue.name, &given)?;
    changes.check_throughput(Some(&queue))?;
    if let Some(policy) = &changes.redrive {
        policy.check_target(context, &queue.name).await?;
    }
    changes.check_in_effect(context, &queue).await?;
    let now = SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs();
    changes
        .set_labels
        .insert(format!("{LABEL_PREFIX}{MODIFIED}"), now.to_string());
    let retiming = Retiming::take(&mut changes, &queue);
    let update = (!changes.mask.is_empty())
        .then(|| queue_settings::update(Some(&changes.settings), &changes.mask));
    let (update, labels) = (
        update.transpose()?,
        Valid::labels(&changes.set_labels, "Attributes")?,
    );
    let (name, remove) = (queue.valid_name(context)?, changes.remove_labels);
    context
        .broker
        .configure_queue(name, update.as_ref(), labels, remove, context.deadline)
        .await?;
    match retiming {
        Some(retiming) => retiming.run(context, &queue).await,
        None => Ok(()),
    }
}

pub(crate) async fn purge(context: &Context<'_>, params: Params<'_>) -> Result<()> {
    let queue = Queue::of(context, params, Right::Operate).await?;
    let name = queue.valid_name(context)?;
    context.broker.purge_all(name, context.deadline).await?;
    Ok(())
}

/// As at Amazon, the queue's subscriptions stay, and serve the next queue of its name.
pub(crate) async fn delete(
    context: &Context<'_>,
    params: Params<'_>,
    is_subscription: fn(&Binding) -> bool,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Configure).await?;
    let name = queue.valid_name(context)?;
    context
        .broker
        .keep_bindings(name, is_subscription, context.deadline)
        .await?;
    context
        .broker
        .delete_queue(name.into(), false, context.deadline)
        .await?;
    Ok(())
}

pub(crate) async fn refuse_permission(action: &str) -> Result<()> {
    let message = format!(
        "{action} is not supported: Ticketrail has no accounts. Give rights to users with `ticketrail user`."
    );
    Err(Error::new(Kind::UNSUPPORTED, message))
}

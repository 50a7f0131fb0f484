//! The tags of a queue. Each is a label.

use std::collections::BTreeMap;

use ticketrail_broker::Valid;
use ticketrail_core::Right;

use super::queue::Queue;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::limits::{TAG_KEY_CHARS_MAX, TAG_VALUE_CHARS_MAX, TAGS_MAX};
use crate::wire::{Params, Writer, is_allowed_text};

const PREFIX: &str = "tr.sqs.tag.";

pub(crate) async fn tag(context: &Context<'_>, params: Params<'_>) -> Result<()> {
    let queue = Queue::of(context, params, Right::Configure).await?;
    let given = params.text_map("Tags", "Tag", ("Key", "Value"))?;
    if given.is_empty() {
        return Err(Error::missing("Tags"));
    }
    let set = labels(&queue.name, &given)?;
    let kept = tags_of(&queue).filter(|(key, _)| given.iter().all(|(new, _)| new != key));
    check_count(&queue.name, kept.count() + set.len())?;
    change(context, &queue, &set, Vec::new()).await
}

pub(crate) async fn untag(context: &Context<'_>, params: Params<'_>) -> Result<()> {
    let queue = Queue::of(context, params, Right::Configure).await?;
    let keys = params.texts("TagKeys", "TagKey")?;
    if keys.is_empty() {
        return Err(wrong_key());
    }
    let remove = keys
        .iter()
        .map(|key| check_tag(key, "").map(|()| format!("{PREFIX}{key}")));
    let remove = remove.collect::<Result<_>>()?;
    change(context, &queue, &BTreeMap::new(), remove).await
}

pub(crate) async fn list(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Watch).await?;
    if tags_of(&queue).next().is_some() {
        answer.text_map("Tags", "Tag", ("Key", "Value"), tags_of(&queue));
    }
    Ok(())
}

pub(crate) fn check_tag(key: &str, value: &str) -> Result<()> {
    if !(1..=TAG_KEY_CHARS_MAX).contains(&key.chars().count()) {
        return Err(wrong_key());
    }
    if value.chars().count() > TAG_VALUE_CHARS_MAX {
        return Err(Error::invalid(format!(
            "Tag values must be at most {TAG_VALUE_CHARS_MAX} characters in length."
        )));
    }
    if key.contains(char::is_control) || !is_allowed_text(key) || !is_allowed_text(value) {
        return Err(Error::invalid("Tags must not contain control characters."));
    }
    Ok(())
}

/// Checks tags, and returns their labels.
pub(super) fn labels(queue: &str, tags: &[(&str, &str)]) -> Result<BTreeMap<String, String>> {
    check_count(queue, tags.len())?;
    let label = |&(key, value): &(&str, &str)| {
        check_tag(key, value).map(|()| (format!("{PREFIX}{key}"), value.to_owned()))
    };
    tags.iter().map(label).collect()
}

fn tags_of(queue: &Queue) -> impl Iterator<Item = (&str, &str)> {
    queue
        .outline
        .labels
        .iter()
        .filter_map(|(key, text)| Some((key.strip_prefix(PREFIX)?, text)))
}

async fn change(
    context: &Context<'_>,
    queue: &Queue,
    set: &BTreeMap<String, String>,
    remove: Vec<String>,
) -> Result<()> {
    let (name, set) = (queue.valid_name(context)?, Valid::labels(set, "Tags")?);
    Ok(context
        .broker
        .configure_queue(name, None, set, remove, context.deadline)
        .await?)
}

fn check_count(queue: &str, count: usize) -> Result<()> {
    match count {
        0..=TAGS_MAX => Ok(()),
        _ => Err(Error::invalid(format!(
            "Too many tags added for queue {queue}."
        ))),
    }
}

fn wrong_key() -> Error {
    Error::invalid(format!(
        "Tag keys must be between 1 and {TAG_KEY_CHARS_MAX} characters in length."
    ))
}

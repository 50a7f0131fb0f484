//! The tags of a topic, each of which is a label.

use ticketrail_core::Right;

use super::errors::{RESOURCE_NOT_FOUND, TAG_LIMIT_EXCEEDED, invalid};
use super::topic::{self, Labels, Topic, with_prefix};
use crate::context::{Context, name_in_arn};
use crate::error::{Error, Result};
use crate::limits::TAGS_MAX;
use crate::queues::check_tag;
use crate::wire::{Params, Writer};

const TAG_LABEL: &str = "tr.sns.tag.";

/// The labels for the parameter `Tags`.
pub(super) fn read(params: Params<'_>) -> Result<Labels> {
    let mut labels = Labels::new();
    for tag in params.list("Tags", "Tags.member")? {
        let (key, value) = (tag.required("Key")?, tag.text("Value")?.unwrap_or_default());
        check_tag(key, value)?;
        if labels
            .insert(format!("{TAG_LABEL}{key}"), value.to_owned())
            .is_some()
        {
            return Err(invalid(format_args!(
                "Tags Reason: the key `{key}` appears twice"
            )));
        }
    }
    check_count(&labels)?;
    Ok(labels)
}

pub(super) async fn tag(context: &Context<'_>, params: Params<'_>, _: &mut Writer) -> Result<()> {
    let topic = resource(context, params, Right::Configure).await?;
    let tags = read(params)?;
    let mut after = topic.labels.clone();
    after.extend(tags.clone());
    if after == topic.labels {
        return Ok(());
    }
    check_count(&after)?;
    topic.relabel(context, &tags, Vec::new()).await
}

pub(super) async fn untag(context: &Context<'_>, params: Params<'_>, _: &mut Writer) -> Result<()> {
    let topic = resource(context, params, Right::Configure).await?;
    let keys = params.texts("TagKeys", "TagKeys.member")?;
    let labels = keys.into_iter().map(|key| format!("{TAG_LABEL}{key}"));
    let there: Vec<String> = labels
        .filter(|label| topic.labels.contains_key(label))
        .collect();
    if there.is_empty() {
        return Ok(());
    }
    topic.relabel(context, &Labels::new(), there).await
}

pub(super) async fn list(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let topic = resource(context, params, Right::Watch).await?;
    let tags = with_prefix(&topic.labels, TAG_LABEL);
    answer.list("Tags", "Tags.member", tags, |entry, (key, value)| {
        entry.text("Key", key);
        entry.text("Value", value);
    });
    Ok(())
}

async fn resource(context: &Context<'_>, params: Params<'_>, needs: Right) -> Result<Topic> {
    let found = match name_in_arn(params.required("ResourceArn")?, "sns") {
        Some(name) if topic::is_name(name) => Topic::find(context, name, needs).await?,
        _ => None,
    };
    found.ok_or_else(|| Error::new(RESOURCE_NOT_FOUND, "Resource does not exist"))
}

fn check_count(labels: &Labels) -> Result<()> {
    match with_prefix(labels, TAG_LABEL).count() > TAGS_MAX {
        true => Err(Error::new(
            TAG_LIMIT_EXCEEDED,
            "Could not complete request: tag quota of per resource exceeded",
        )),
        false => Ok(()),
    }
}

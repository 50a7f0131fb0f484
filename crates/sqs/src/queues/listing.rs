//! The operations that list queues, page by page.

use ticketrail_broker::Namespace;
use ticketrail_core::{QueueSettings, Right};

use super::queue::Queue;
use crate::context::Context;
use crate::error::Result;
use crate::limits::LISTED_QUEUES_MAX;
use crate::wire::{Params, Writer, page_token};

pub(crate) async fn queues(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let prefix = params.text("QueueNamePrefix")?.unwrap_or_default();
    let urls = page(context, params, answer, prefix, None).await?;
    // Programs written for Amazon test whether the field is there.
    if !urls.is_empty() {
        answer.texts("QueueUrls", "QueueUrl", urls);
    }
    Ok(())
}

pub(crate) async fn dead_letter_sources(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Watch).await?;
    let urls = page(context, params, answer, "", Some(&queue.name)).await?;
    answer.texts("queueUrls", "QueueUrl", urls);
    Ok(())
}

/// The first `count` queues after a name. With a `target`, only those whose dead letters go there.
pub(super) async fn names(
    context: &Context<'_>,
    prefix: &str,
    target: Option<&str>,
    after: Option<String>,
    count: usize,
) -> Result<Vec<String>> {
    let fits = |settings: &QueueSettings| {
        target.is_none() || settings.dead_letter.as_ref().and_then(|to| to.to_queue()) == target
    };
    let namespace = Namespace::new(context.namespace)?;
    Ok(context
        .broker
        .queue_names(namespace, prefix, after, count, fits, context.deadline)
        .await?)
}

/// Returns the URLs of a page, and writes the token of the next. As at Amazon, only a request with `MaxResults` gets a token.
async fn page(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
    prefix: &str,
    target: Option<&str>,
) -> Result<Vec<String>> {
    let asked = params.integer("MaxResults", 1..=LISTED_QUEUES_MAX)?;
    let size = asked.unwrap_or(LISTED_QUEUES_MAX) as usize;
    let names = names(context, prefix, target, params.page_start()?, size + 1).await?;
    if asked.is_some() && names.len() > size {
        answer.text("NextToken", &page_token(&names[size - 1]));
    }
    Ok(names
        .iter()
        .take(size)
        .map(|name| context.queue_url(name))
        .collect())
}

//! The queue that a request names. It may be a stream's consumer group, which can only be read and consumed.

use std::time::Duration;

use ticketrail_broker::{Name, QueueOutline, QueueRef, Resource, group_is_only_consumed};
use ticketrail_core::Right;
use ticketrail_proto::public::duration_to_proto;

use super::tls_policy::check_transport;
use crate::context::{Context, name_in_url};
use crate::error::{Error, Kind, Result};
use crate::wire::Params;

/// What the keys of the labels of SQS begin with.
pub(super) const LABEL_PREFIX: &str = "tr.sqs.";

pub(crate) struct Queue {
    pub(crate) name: String,
    pub(crate) outline: QueueOutline,
    /// The stream and the group, if the name stands for one.
    pub(super) group: Option<(String, String)>,
}

/// The name alone decides, so that it also holds for a queue that another protocol has made.
pub(crate) fn is_fifo(name: &str) -> bool {
    name.ends_with(".fifo")
}

impl Queue {
    /// The queue as it would be without its policy, if it follows one.
    pub(super) fn without_policy(&self) -> Option<Self> {
        let mut outline = self.outline.clone();
        outline.settings = outline.own_settings.take()?;
        Some(Self {
            name: self.name.clone(),
            outline,
            group: self.group.clone(),
        })
    }

    /// Like [`Self::find_any`], for a request that a group cannot serve.
    pub(crate) async fn find(
        context: &Context<'_>,
        name: &str,
        needs: Right,
    ) -> Result<Option<Self>> {
        match Self::find_any(context, name, needs).await? {
            Some(found) if found.group.is_some() => {
                Err(Error::from(group_is_only_consumed(name)).with_kind(Kind::UNSUPPORTED))
            }
            found => Ok(found),
        }
    }

    /// Looks for a queue or a group on behalf of a request that `needs` a right. Requests about messages take what this node knows, which
    /// saves a round trip to the leader. All others see each change that was confirmed before.
    pub(super) async fn find_any(
        context: &Context<'_>,
        name: &str,
        needs: Right,
    ) -> Result<Option<Self>> {
        let Ok(valid) = Name::new(context.namespace, name, "QueueName") else {
            return Ok(None);
        };
        let (broker, deadline) = (&context.broker, context.deadline);
        let must_be_fresh = !matches!(needs, Right::Publish | Right::Consume);
        let meant = broker.resolve_queue(valid, must_be_fresh, deadline).await?;
        let (queue, group) = (meant.queue(), meant.group());
        match needs {
            // Before its receipts are judged, so that a user who lacks the right is told so.
            Right::Consume => {
                let resource = Resource::group(context.namespace, queue, group.unwrap_or_default());
                broker.caller().require(needs, resource).await?;
            }
            _ => broker.require_any_right(valid, needs).await?,
        }
        let outline = broker.queue_outline(meant, must_be_fresh, deadline).await?;
        if outline.is_none() && group.is_some() {
            return Err(meant.not_found().into());
        }
        Ok(outline.map(|outline| Self {
            name: name.to_owned(),
            outline,
            group: group.map(|group| (queue.to_owned(), group.to_owned())),
        }))
    }

    /// The queue of `QueueUrl`. Older clients send their request to that URL instead.
    pub(super) async fn of(
        context: &Context<'_>,
        params: Params<'_>,
        needs: Right,
    ) -> Result<Self> {
        let url = match context.head.uri.path() {
            path if path != "/" && !params.has("QueueUrl") => path,
            _ => params.required("QueueUrl")?,
        };
        let name = name_in_url(url);
        let queue = match needs {
            Right::Watch | Right::Consume => Self::find_any(context, &name, needs).await?,
            _ => Self::find(context, &name, needs).await?,
        };
        queue.ok_or_else(Error::no_queue)?.admitted(context).await
    }

    /// The queue with each change that was confirmed before.
    pub(super) async fn refreshed(&self, context: &Context<'_>) -> Result<Self> {
        let fresh = Self::find_any(context, &self.name, Right::Watch).await?;
        fresh.ok_or_else(Error::no_queue)
    }

    /// The queue, unless its policy denies this request.
    pub(super) async fn admitted(self, context: &Context<'_>) -> Result<Self> {
        if check_transport(context, self.label("Policy")).is_ok() {
            return Ok(self);
        }
        let fresh = self.refreshed(context).await?;
        check_transport(context, fresh.label("Policy"))?;
        Ok(fresh)
    }

    pub(crate) fn valid_name<'a>(&'a self, context: &Context<'a>) -> Result<Name<'a>> {
        Ok(Name::new(context.namespace, &self.name, "QueueName")?)
    }

    /// The work queue or the group, for the broker's calls that work on both.
    pub(super) fn consumed<'a>(&'a self, context: &Context<'a>) -> Result<QueueRef<'a>> {
        let group = self.group.as_ref().map_or("", |(_, group)| group.as_str());
        Ok(QueueRef::new(context.namespace, self.store(), group)?)
    }

    /// The queue or stream that stores its messages.
    pub(super) fn store(&self) -> &str {
        match &self.group {
            Some((stream, _)) => stream,
            None => &self.name,
        }
    }

    pub(super) fn is_fifo(&self) -> bool {
        is_fifo(&self.name)
    }

    /// The text of an attribute, as a client of SQS last set it.
    pub(super) fn label(&self, attribute: &str) -> Option<&str> {
        let mut labels = self.outline.labels.iter();
        let (_, text) =
            labels.find(|(key, _)| key.strip_prefix(LABEL_PREFIX) == Some(attribute))?;
        Some(text)
    }

    pub(super) fn number(&self, attribute: &str) -> Option<u32> {
        self.label(attribute)?.parse().ok()
    }
}

pub(super) fn seconds(seconds: u32) -> prost_types::Duration {
    duration_to_proto(Duration::from_secs(seconds.into()))
}

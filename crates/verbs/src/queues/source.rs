//! What consumers get their messages from: a work queue, or a group of a stream. Both have leases, retries and dead letters.

use std::fmt;

use ticketrail_client::proto::{Group, PeekRequest, Queue};
use ticketrail_client::{Client, ConsumerGroup, Error};

use crate::args::{GroupName, InGroup};
use crate::show::quoted;

/// The advice for a command that names a stream but no consumer group.
pub(crate) const ADD_GROUP: &str = "choose the group: add --group GROUP";

/// A work queue, or a group of a stream. `Display` formats its name for use inside a sentence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) queue: String,
    /// Empty for a work queue.
    pub(crate) group: String,
}

impl Source {
    pub(crate) fn new(queue: &str, group: &str) -> Self {
        Self {
            queue: queue.to_owned(),
            group: group.to_owned(),
        }
    }

    pub(crate) fn given(queue: &str, option: &InGroup) -> Self {
        Self::new(queue, option.group.as_deref().unwrap_or_default())
    }

    /// The source's name, preceded by a noun such as "queue", for the beginning of a sentence.
    pub(crate) fn with_noun(&self) -> String {
        match self.group.is_empty() {
            true => format!("queue {self}"),
            false => self.to_string(),
        }
    }

    /// The command-line arguments that select this source in a verb such as `dead list`.
    pub(crate) fn typed(&self) -> String {
        match self.group.as_str() {
            "" => quoted(&self.queue),
            group => format!("{} --group {}", quoted(&self.queue), quoted(group)),
        }
    }

    /// The command line that applies `verb` to this source: `ticketrail queue VERB ...` or `ticketrail group VERB ...`.
    pub(crate) fn command(&self, verb: &str) -> String {
        let queue = quoted(&self.queue);
        match self.group.as_str() {
            "" => format!("ticketrail queue {verb} {queue}"),
            group => format!("ticketrail group {verb} {queue} {}", quoted(group)),
        }
    }

    pub(crate) fn calls(&self, client: &Client) -> ConsumerGroup {
        client.group(&self.queue, &self.group)
    }

    /// Fetches the source's settings and state. A group is converted to a `Queue`.
    pub(crate) async fn get(&self, client: &Client) -> Result<Queue, Error> {
        match self.group.is_empty() {
            true => client.get_queue(&self.queue).await,
            false => Ok(crate::show::group::as_queue(
                &self.calls(client).get().await?,
            )),
        }
    }

    /// A request to peek at all messages of this source.
    pub(crate) fn peek(&self) -> PeekRequest {
        PeekRequest {
            queue: self.queue.clone(),
            group: self.group.clone(),
            ..PeekRequest::default()
        }
    }
}

impl From<&str> for Source {
    fn from(queue: &str) -> Self {
        Self::new(queue, "")
    }
}

impl From<&GroupName> for Source {
    fn from(group: &GroupName) -> Self {
        Self::new(&group.stream, &group.name)
    }
}

impl From<&Group> for Source {
    fn from(group: &Group) -> Self {
        Self::new(&group.stream, &group.name)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.group.as_str() {
            "" => write!(f, "`{}`", self.queue),
            group => write!(f, "group `{group}` of `{}`", self.queue),
        }
    }
}

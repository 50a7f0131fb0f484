//! The queue name of a consumer group, for protocols whose consumers can name only a queue: `orders--group--billing`.
//!
//! The name is never stored. A queue that has it wins, and it is an ordinary name while there is no such stream.

use ticketrail_core::{QueueSettings, QueueView, Right, State, join_group, split_group};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::contents::group_type::{has_positions, refuse_positions};
use crate::input::check;
use crate::input::names::{Name, QueueRef};

/// Stands between the stream and the group. SQS allows no punctuation but `-` and `_`, and kombu replaces any other.
const MARK: &str = "--group--";

/// Spells the queue name of a group.
#[must_use]
pub fn group_queue_name(stream: &str, group: &str) -> String {
    format!("{stream}{MARK}{group}")
}

/// Whether a name has the form of a group's queue name. Only [`AuthorizedBroker::resolve_queue`] tells whether it is one.
#[must_use]
pub fn may_name_group(name: &str) -> bool {
    name.contains(MARK)
}

/// Refuses a request that would publish to a group by its queue name, or change it.
#[must_use]
pub fn group_is_only_consumed(name: &str) -> Problem {
    let (stream, _) = name.split_once(MARK).unwrap_or_default();
    let message = format!(
        "`{name}` is a consumer group, and this name only consumes it; send messages to the stream `{stream}`, and change, seek or \
         delete the group with `ticketrail group`"
    );
    Problem::new(Reason::InvalidField, message)
}

impl AuthorizedBroker {
    /// What a queue name stands for: a group, or else the queue of that name, which need not exist. The read is linearizable only if
    /// neither seems to exist, or if the answer `must_be_fresh`.
    ///
    /// # Errors
    /// The caller has no right on the group; the stream has no such group, so that a new queue would hide it later; the group belongs to
    /// Kafka's consumers; no leader in time.
    pub async fn resolve_queue<'a>(
        &self,
        queue: Name<'a>,
        must_be_fresh: bool,
        deadline: Instant,
    ) -> Result<QueueRef<'a>, Problem> {
        let (namespace, name) = queue.parts();
        let queue = QueueRef::from(queue);
        let Some(group) = spelled_group(namespace, name) else {
            return Ok(queue);
        };
        let joined = group.joined().into_owned();
        // A caller who may see neither gets the same answer whatever exists.
        if !self.visibility().sees(namespace, name) {
            self.require_to_see(namespace, &joined).await?;
        }
        let look = |state: &State| {
            if state.queue(namespace, name).is_some() {
                return Some(Ok(queue));
            }
            let stream = state.queue(namespace, group.queue())?;
            let found = || match state.queue(namespace, &joined) {
                Some(view) => refuse_positions(&view).map(|()| group),
                None => Err(group.not_found()),
            };
            stream.stream.is_some().then(found)
        };
        let found = match self.replica().with_state(look) {
            Some(Ok(known)) if !must_be_fresh => Some(Ok(known)),
            _ => self.broker().read(deadline, look).await?,
        };
        match found {
            None => Ok(queue),
            Some(Ok(found)) if found == queue => Ok(queue),
            Some(of_group) => {
                self.require_to_see(namespace, &joined).await?;
                of_group
            }
        }
    }

    /// The first `count` queue names after `after` that begin with `prefix`, of the groups whose settings `fit`, in this node's state.
    /// There are none unless `prefix` spells out a stream and the mark: programs purge or delete all queues that a list shows.
    pub(super) fn group_queue_names(
        &self,
        namespace: &str,
        prefix: &str,
        after: Option<&str>,
        count: usize,
        fit: impl Fn(&QueueSettings) -> bool,
    ) -> Vec<String> {
        let Some((stream, _)) = prefix.split_once(MARK) else {
            return Vec::new();
        };
        let begun = after.and_then(|after| after.strip_prefix(&group_queue_name(stream, "")));
        let begun = begun.map(|group| join_group(stream, group));
        let visibility = self.visibility();
        self.replica().with_state(|state| {
            let groups = state.groups(namespace, Some(stream), begun.as_deref());
            groups
                .filter(|view| visibility.sees(namespace, view.name) && fit(view.settings))
                .filter_map(|view| queue_name_of(&view))
                .skip_while(|name| name.as_str() < prefix || Some(name.as_str()) <= after)
                .take_while(|name| name.starts_with(prefix))
                .filter(|name| state.queue(namespace, name).is_none())
                .take(count)
                .collect()
        })
    }

    /// The refusal asks for `consume`, which is all that a group's queue name is good for.
    async fn require_to_see(&self, namespace: &str, joined: &str) -> Result<(), Problem> {
        if self.visibility().sees(namespace, joined) {
            return Ok(());
        }
        self.require(Right::Consume, namespace, joined).await
    }
}

/// The queue name of a group that leases. There is none if it would be too long, or would be read as that of another stream's group.
pub(super) fn queue_name_of(view: &QueueView<'_>) -> Option<String> {
    let (stream, group) = split_group(view.name);
    let name = group_queue_name(stream, group?);
    let is_usable = name.find(MARK) == Some(stream.len()) && check::name(&name, "name").is_ok();
    (is_usable && !has_positions(view)).then_some(name)
}

fn spelled_group<'a>(namespace: &'a str, name: &'a str) -> Option<QueueRef<'a>> {
    let (stream, group) = name.split_once(MARK)?;
    let spelled = QueueRef::new(namespace, stream, group).ok()?;
    spelled.group().is_some().then_some(spelled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_mark_separates_a_stream_from_a_group() {
        for (name, parts) in [
            ("shop.orders--group--mail", Some(("shop.orders", "mail"))),
            ("a---group---b", Some(("a-", "-b"))),
            ("a--group--b--group--c", Some(("a", "b--group--c"))),
            ("a--group--", None),
            ("--group--b", None),
            ("a--b", None),
        ] {
            let spelled = spelled_group("default", name);
            let spelled = spelled.map(|it| (it.queue(), it.group().unwrap_or_default()));
            assert_eq!(spelled, parts, "{name}");
        }
    }
}

//! Single messages that an operator deletes, or moves to another queue.

use ticketrail_core::command::{MessageRef, RemoveMessages};
use ticketrail_core::limits::MOVED_PER_COMMAND_MAX;
use ticketrail_core::{Command, MessageId, Offset, Outcome, Removal};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::input::check;
use crate::input::names::QueueRef;
use crate::input::valid::Valid;

impl AuthorizedBroker {
    /// Moves unleased messages to the end of `to_queue`, or deletes them if no `to_queue` is given. Returns the result for each message.
    ///
    /// # Errors
    /// No such namespace, queue or target; no or too many messages; the target is the queue itself; no leader in time.
    pub async fn remove_messages(
        &self,
        queue: QueueRef<'_>,
        messages: &[v1::MessageReference],
        to_queue: Option<String>,
        deadline: Instant,
    ) -> Result<Committed<Vec<Removal>>, Problem> {
        let messages = references(messages)?;
        if let Some(to_queue) = &to_queue {
            check::name(to_queue, "to_queue")?;
            if to_queue == queue.queue() {
                let must = "a queue other than the one that has the messages";
                return Err(Problem::invalid_field("to_queue", must));
            }
        }
        let is_move = to_queue.is_some();
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let command = Command::RemoveMessages(RemoveMessages {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            messages,
            to_queue,
        });
        let removing = self.perform(namespace, &command, deadline, |outcome| match outcome {
            Outcome::Removed { outcomes } => Some(outcomes.clone()),
            _ => None,
        });
        if is_move {
            return removing.await;
        }
        let mut line = self.removal_log("deleted messages", namespace, queue);
        let committed = line.outcome(removing).await?;
        let deleted = committed.value.iter().filter(|one| **one == Removal::Done);
        line.done(Some(deleted.count() as u64));
        Ok(committed)
    }
}

impl Valid<MessageRef> {
    /// Validates a client's reference to one message of a queue.
    ///
    /// # Errors
    /// The id is missing.
    pub fn message_ref(given: &v1::MessageReference) -> Result<Self, Problem> {
        if given.message_id == 0 {
            let must = "the id of the message at this offset, as Peek shows it";
            return Err(Problem::invalid_field("message_id", must));
        }
        Ok(Self(MessageRef {
            offset: Offset(given.offset),
            message: MessageId(given.message_id),
        }))
    }
}

fn references(given: &[v1::MessageReference]) -> Result<Vec<MessageRef>, Problem> {
    if !(1..=MOVED_PER_COMMAND_MAX).contains(&given.len()) {
        let must = format!(
            "1..{MOVED_PER_COMMAND_MAX} messages, it has {}",
            given.len()
        );
        return Err(Problem::invalid_field("messages", must));
    }
    let checked = |(place, given)| {
        let valid = Valid::message_ref(given).map(|valid| valid.0);
        valid.map_err(|problem| problem.inside(&format!("messages[{place}]")))
    };
    given.iter().enumerate().map(checked).collect()
}

//! Cancellation of delayed messages.
//!
//! Cancelling is routine work for publishers, so it needs only the `publish` right and is not recorded in the audit log.

use std::collections::BTreeSet;

use ticketrail_core::command::CancelDelayed;
use ticketrail_core::limits::{
    CANCEL_QUEUES_MAX, CANCELLED_ANYWHERE_MAX, CANCELLED_PER_COMMAND_MAX,
};
use ticketrail_core::{Command, MessageId, Outcome, Right, State};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::input::check;
use crate::input::names::Namespace;
use crate::log::visibility::Visibility;

impl AuthorizedBroker {
    /// Removes messages whose publish delay has not passed yet, from one queue or from all queues that got them. Returns the messages
    /// that were not waiting. If no queue is given, this may take several commands; the position is that of the last one.
    /// Only queues that the caller may publish to are searched, because message ids are easy to guess.
    ///
    /// # Errors
    /// No such namespace or queue; no or too many messages; no queue is given and too many have delayed messages; no leader in time.
    /// After any error, some of the messages may have been removed.
    pub async fn cancel_delayed(
        &self,
        Namespace(namespace): Namespace<'_>,
        queue: Option<String>,
        messages: Vec<MessageId>,
        deadline: Instant,
    ) -> Result<Committed<Vec<MessageId>>, Problem> {
        if let Some(queue) = &queue {
            check::name(queue, "queue")?;
        }
        let (caller, messages) = (self.caller(), distinct(messages)?);
        match &queue {
            Some(queue) => self.require(Right::Publish, namespace, queue).await?,
            None => caller.require_somewhere(Right::Publish, namespace).await?,
        }
        let (asked, name) = (messages.len(), queue.as_deref().unwrap_or_default());
        let mut line = self.removal_log("cancelled delayed messages", namespace, name);
        let committed = if queue.is_none() && !caller.may_everywhere(Right::Publish, namespace) {
            let cancelling = self.cancel_in_own_queues(namespace, messages, deadline);
            line.outcome(cancelling).await?
        } else {
            let cancelling = self.cancel_in(namespace, queue.clone(), messages, deadline);
            line.outcome(cancelling).await?
        };
        let cancelled = asked.saturating_sub(committed.value.len()) as u64;
        if cancelled > 0 {
            line.done(Some(cancelled));
        }
        Ok(committed)
    }

    /// Submits one cancel command for each queue that has delayed messages and that the caller may publish to.
    async fn cancel_in_own_queues(
        &self,
        namespace: &str,
        mut messages: Vec<MessageId>,
        deadline: Instant,
    ) -> Result<Committed<Vec<MessageId>>, Problem> {
        let look = |state: &State, visibility: &Visibility| -> Vec<String> {
            let queues = visibility.queues(state, namespace, None);
            let queues = queues.filter(|view| view.delayed > 0);
            let own = queues.filter(|view| visibility.may(Right::Publish, namespace, view.name));
            let names = own.map(|view| view.name.to_owned());
            names.take(CANCEL_QUEUES_MAX + 1).collect()
        };
        let queues = self.read_namespace(namespace, deadline, look).await?;
        if queues.len() > CANCEL_QUEUES_MAX {
            let must =
                format!("given where more than {CANCEL_QUEUES_MAX} queues have delayed messages");
            return Err(Problem::invalid_field("queue", must));
        }
        let mut missing: BTreeSet<MessageId> = messages.iter().copied().collect();
        let mut position = None;
        for queue in queues {
            let cancelled = self.cancel_in(namespace, Some(queue), messages.clone(), deadline);
            match cancelled.await {
                Ok(committed) => {
                    position = committed.position;
                    missing = &missing & &committed.value.into_iter().collect();
                }
                // The queue was deleted in the meantime, so it has nothing left to cancel.
                Err(problem) if problem.reason() == Reason::QueueNotFound => {}
                Err(problem) => return Err(problem),
            }
        }
        messages.retain(|message| missing.contains(message));
        let value = messages;
        Ok(Committed { position, value })
    }

    async fn cancel_in(
        &self,
        namespace: &str,
        queue: Option<String>,
        messages: Vec<MessageId>,
        deadline: Instant,
    ) -> Result<Committed<Vec<MessageId>>, Problem> {
        let most = match queue {
            Some(_) => messages.len(),
            None => CANCELLED_ANYWHERE_MAX,
        };
        let (mut messages, mut missing) = (messages, Vec::new());
        loop {
            let rest = messages.split_off(messages.len().min(most));
            let command = Command::CancelDelayed(CancelDelayed {
                namespace: namespace.to_owned(),
                queue: queue.clone(),
                messages,
            });
            let take = |outcome: &Outcome| match outcome {
                Outcome::Cancelled { missing } => Some(missing.clone()),
                _ => None,
            };
            let committed = self.write_checked(namespace, None, &command, deadline, take);
            let Committed { position, value } = committed.await?;
            missing.extend(value);
            if rest.is_empty() {
                let value = missing;
                return Ok(Committed { position, value });
            }
            messages = rest;
        }
    }
}

/// Checks the number of ids and removes duplicates, which would otherwise be reported as missing.
fn distinct(mut ids: Vec<MessageId>) -> Result<Vec<MessageId>, Problem> {
    let most = CANCELLED_PER_COMMAND_MAX;
    if !(1..=most).contains(&ids.len()) {
        let must = format!("1..{most} ids, it has {}", ids.len());
        return Err(Problem::invalid_field("message_ids", must));
    }
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

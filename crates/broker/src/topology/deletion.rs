//! Large deletions, which are split into several commands so that other commands can run in between.

use ticketrail_core::{Act, Command, Outcome};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::queues::DeletedQueue;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::log::submit::RETRY_AFTER;

impl AuthorizedBroker {
    /// Checks the rights that a deletion needs, and runs it to completion.
    pub(super) async fn perform_whole(
        &self,
        namespace: &str,
        command: &Command,
        deadline: Instant,
    ) -> Result<Committed<DeletedQueue>, Problem> {
        self.require_all(&self.rights_for(command)).await?;
        self.write_whole(namespace, self.act_of(command), command, deadline)
            .await
    }

    /// Repeats a delete command until nothing is left. Returns the totals, with the position of the last command. The audit record `act`
    /// is attached to the first command, so that nothing is deleted without one.
    pub(super) async fn write_whole(
        &self,
        namespace: &str,
        mut act: Option<Act>,
        command: &Command,
        deadline: Instant,
    ) -> Result<Committed<DeletedQueue>, Problem> {
        let mut gone = DeletedQueue {
            messages: 0,
            bindings: 0,
        };
        let mut has_begun = false;
        loop {
            let part = async {
                if let Command::DeleteQueue(delete) = command
                    && !delete.if_empty
                {
                    gone.messages += self.empty_queue(delete, &mut act, deadline).await?;
                }
                self.submit_checked(namespace, act.take(), command, &[], deadline)
                    .await
            };
            let (position, outcome) = match part.await {
                Err(problem) if has_begun => return Err(in_part(problem, gone)),
                answered => answered?,
            };
            let (messages, bindings) = match outcome {
                Outcome::PartlyDeleted { messages, bindings }
                | Outcome::Deleted { messages, bindings } => (messages, bindings),
                Outcome::Unbound { bindings } => (0, bindings),
                _ => (0, 0),
            };
            gone.messages += messages;
            gone.bindings += bindings;
            if !matches!(outcome, Outcome::PartlyDeleted { .. }) {
                return Ok(Committed {
                    position: Some(position),
                    value: gone,
                });
            }
            has_begun = true;
        }
    }
}

/// Rewrites an error that occurs midway through a deletion, so that the client does not assume that nothing was deleted.
fn in_part(problem: Problem, gone: DeletedQueue) -> Problem {
    match problem.reason() {
        Reason::NoLeader | Reason::OutcomeUnknown => {
            let message = "the deletion timed out partway; repeat it to delete the rest";
            Problem::new(Reason::OutcomeUnknown, message).retry_after(RETRY_AFTER)
        }
        reason @ (Reason::QueueNotEmpty
        | Reason::QueueInUse
        | Reason::ExchangeInUse
        | Reason::NamespaceNotEmpty) => {
            let (why, bindings) = (problem.message(), gone.bindings);
            let message = format!(
                "it came into use after part of it had been deleted, with {bindings} bindings: {why}"
            );
            Problem::new(reason, message)
        }
        _ => problem,
    }
}

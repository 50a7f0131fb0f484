//! Single messages that an operator deletes, or moves to another queue.

use ticketrail_core::command::{MessageRef, RemoveMessages};
use ticketrail_core::{Command, Outcome, Removal};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::on_behalf::OnBehalf;
use crate::broker::state::Written;
use crate::input::namespace::namespace_or_default;

impl OnBehalf {
    /// Moves messages that are not leased to the end of `to_queue`, or deletes them if there is none. Returns the result for each.
    ///
    /// # Errors
    /// No such namespace, queue or target; none or too many messages; the target is the queue itself; no leader in time.
    pub async fn remove_messages(
        &self,
        namespace: &str,
        queue: &str,
        messages: Vec<MessageRef>,
        to_queue: Option<String>,
        deadline: Instant,
    ) -> Result<Written<Vec<Removal>>, Problem> {
        let command = Command::RemoveMessages(RemoveMessages {
            namespace: namespace_or_default(namespace).to_owned(),
            queue: queue.to_owned(),
            messages,
            to_queue,
        });
        self.perform(namespace, &command, deadline, |outcome| match outcome {
            Outcome::Removed { outcomes } => Some(outcomes.clone()),
            _ => None,
        })
        .await
    }
}

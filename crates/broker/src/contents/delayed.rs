//! Messages that wait for their time, and are not wanted any more.

use ticketrail_core::command::CancelDelayed;
use ticketrail_core::limits::CANCELLED_ANYWHERE_MAX;
use ticketrail_core::{Command, MessageId, Outcome};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::broker::state::Written;
use crate::input::namespace::namespace_or_default;

impl Broker {
    /// Removes messages that were published with a delay and still wait for their time, from one queue or from all that got them; those
    /// that do not wait, or not any more. Without a queue many take several commands; the position is that of the last.
    ///
    /// # Errors
    /// No such namespace or queue; none or too many messages; without a queue, delayed messages in too many queues; no leader in time.
    /// Whatever the error, a part may be removed.
    pub async fn cancel_delayed(
        &self,
        namespace: &str,
        queue: Option<String>,
        messages: Vec<MessageId>,
        deadline: Instant,
    ) -> Result<Written<Vec<MessageId>>, Problem> {
        let most = match queue {
            Some(_) => messages.len(),
            None => CANCELLED_ANYWHERE_MAX,
        };
        let (mut messages, mut missing) = (messages, Vec::new());
        loop {
            let rest = messages.split_off(messages.len().min(most));
            let command = Command::CancelDelayed(CancelDelayed {
                namespace: namespace_or_default(namespace).to_owned(),
                queue: queue.clone(),
                messages,
            });
            let written = self.write(command, deadline, |outcome| match outcome {
                Outcome::Cancelled { missing } => Some(missing.clone()),
                _ => None,
            });
            let Written { position, value } = written.await?;
            missing.extend(value);
            if rest.is_empty() {
                let value = missing;
                return Ok(Written { position, value });
            }
            messages = rest;
        }
    }
}

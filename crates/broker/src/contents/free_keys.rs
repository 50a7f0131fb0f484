//! Finds an ordering key that a consumer could own. The state has only hashes, so the key's name is read from its first message.

use std::time::Duration;

use ticketrail_core::{Offset, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::{Instant, timeout_at};

use crate::broker::AuthorizedBroker;
use crate::hub::queue_signal::QueueSignal;
use crate::input::limits::STREAM_COMMAND_WAIT_MAX;
use crate::input::names::Name;

/// How often a queue is looked at without a signal. Its deletion and the end of a pause may give none.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl AuthorizedBroker {
    /// Waits for a message that could be delivered, and returns it without its body; `None` if there is none `until` then. It passes over
    /// up to `skipped` older ones, so that consumers which compete choose different ones.
    ///
    /// # Errors
    /// The caller may not consume the queue; no such queue; no leader in time.
    pub async fn next_deliverable(
        &self,
        queue: Name<'_>,
        skipped: u64,
        until: Instant,
    ) -> Result<Option<v1::PeekedMessage>, Problem> {
        let (namespace, name) = queue.parts();
        let deadline = || Instant::now() + STREAM_COMMAND_WAIT_MAX;
        let id = self.read_queue(Right::Consume, namespace, name, deadline(), |_, view| {
            view.id
        });
        let id = id.await?;
        let signal = QueueSignal::of(&self.log().hub, id);
        let look = |state: &State| {
            state.queue_by_id(id)?;
            let next = |at: Offset| Some(state.fetchable(id, at)?.start);
            let all = std::iter::successors(next(Offset(0)), |at| next(at.plus(1)));
            let chosen = all.take(skipped as usize + 1).last();
            Some(chosen.and_then(|at| state.peek(id, None, at, 1).pop()))
        };
        loop {
            let notified = signal.notified();
            let found = self.replica().with_state(look);
            if let Some(peeked) = found.ok_or_else(|| self.not_found(namespace, name))?
                && let Some(read) = self.broker().peeked_message(id, peeked, deadline()).await?
            {
                return read.into_public(true).map(Some);
            }
            if Instant::now() >= until {
                return Ok(None);
            }
            let _ = timeout_at(until.min(Instant::now() + LOOK_EVERY), notified).await;
        }
    }
}

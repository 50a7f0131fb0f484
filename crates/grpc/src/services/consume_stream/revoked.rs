//! The end of a consume stream whose user has lost the right to it. No message is lost by that, and no delivery counts as failed.

use futures::StreamExt;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, timeout_at};

use super::{Out, Session};
use crate::call::stream::End;
use crate::limits;

/// Whether a consumer ended because it lost a permission or its login.
pub(super) fn is_revocation(problem: &Problem) -> bool {
    matches!(problem.reason(), Reason::NotAllowed | Reason::NotLoggedIn)
}

impl Session {
    /// Takes no further frame, answers those that were taken, and gives back what the session holds before the client hears of it.
    pub(super) async fn revoked(&mut self, problem: Problem, outbox: &mut Out) -> End {
        let deadline = Instant::now() + limits::LEAVE_WAIT_MAX;
        if timeout_at(deadline, self.finish(outbox)).await.is_err() {
            tracing::debug!("the last settlements of a refused consumer are not answered");
        }
        if let Err(problem) = self.handle.close(deadline).await {
            // Dropping the consumer tries it again.
            tracing::debug!(%problem, "the session of a refused consumer has not ended yet");
        }
        Self::cancel(problem, outbox)
    }

    /// What is on its way to the log must get there before the session ends, or an acknowledged message would come again.
    async fn finish(&mut self, outbox: &mut Out) {
        // An answer implies that all earlier commands succeeded, so none may follow a failure.
        while let Some(Ok(done)) = self.commands.next().await {
            self.did(done, outbox);
        }
        let delivered = match self.consumer.acknowledged().await {
            Ok(batch) if batch.is_empty() => Ok(()),
            Ok(batch) => self.deliver(batch, outbox),
            Err(problem) => Err(problem),
        };
        if let Err(problem) = delivered {
            tracing::debug!(%problem, "the last batch of a refused consumer is not delivered");
        }
    }
}

//! Reading the replicated state and changing it by one command: what most calls are made of.

use std::time::Duration;

use ticketrail_core::{Command, Outcome, Position};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::Source;
use tokio::time::{Instant, timeout_at};

use super::Broker;
use crate::input::namespace::namespace_or_default;
use crate::log::submit::unexpected;

/// Who asks for a copy and gets none asks again after so long.
const EXPORT_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// What a mutation answers: where it stands, and its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written<T> {
    /// Commit position; `None` where nothing had to be written.
    pub position: Option<Position>,
    /// The result.
    pub value: T,
}

impl Broker {
    /// A linearizable read: `read` sees everything that was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn read<T>(
        &self,
        deadline: Instant,
        read: impl FnOnce(&ticketrail_core::State) -> T,
    ) -> Result<T, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(self.replica().with_state(read))
    }

    /// A linearizable read of one queue.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time.
    pub async fn read_queue<T>(
        &self,
        namespace: &str,
        queue: &str,
        deadline: Instant,
        read: impl FnOnce(&ticketrail_core::State, ticketrail_core::view::QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let named = namespace_or_default(namespace);
        let found = self
            .read(deadline, |state| {
                state.queue(named, queue).map(|view| read(state, view))
            })
            .await?;
        found.ok_or_else(|| self.log().not_found(namespace, queue))
    }

    /// A consistent copy of this node's state and bodies, to be read in pieces, with everything in it that
    /// was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time; too many copies are made already, or this one was not made in time.
    pub async fn export(&self, deadline: Instant) -> Result<Source, Problem> {
        self.log().read_barrier(deadline).await?;
        let export = timeout_at(deadline, self.replica().export()).await;
        let export = export.unwrap_or_else(|_| Err("it was not ready in time".to_owned()));
        export.map_err(|why| {
            let message = format!(
                "this node cannot make a backup now: {why}; try again, or ask another node"
            );
            Problem::new(Reason::Overloaded, message).retry_after(EXPORT_AGAIN_AFTER)
        })
    }

    /// Submits a command. `take` finds the result in its outcome.
    pub(crate) async fn write<T>(
        &self,
        command: Command,
        deadline: Instant,
        take: impl FnOnce(&Outcome) -> Option<T>,
    ) -> Result<Written<T>, Problem> {
        let (position, outcome) = self.log().submit(&command, &[], deadline).await?;
        let value = take(&outcome).ok_or_else(|| unexpected(&outcome))?;
        Ok(Written {
            position: Some(position),
            value,
        })
    }
}

/// For [`Broker::write`]: the outcome of a command that has no result.
pub(crate) fn done(outcome: &Outcome) -> Option<()> {
    matches!(outcome, Outcome::Done).then_some(())
}

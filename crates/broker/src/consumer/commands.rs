//! Orders a consumer's commands. A lost command is proposed again, so a later command could overtake it unless held back here.

use std::collections::VecDeque;

use futures::future::BoxFuture;
use futures::stream::{FuturesOrdered, StreamExt};
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::oneshot;

use crate::consuming::delivery_ids::Batch;
use crate::consuming::settle::Settled;
use crate::input::limits;
use crate::log::submit::RETRY_AFTER;

type Command = BoxFuture<'static, Result<Done, Problem>>;

/// The result of a command.
pub(super) enum Done {
    Settled {
        batch: Batch,
        /// The number of messages in the settle command.
        messages: u64,
        /// The command's result; `None` if nothing was proposed, because none of its delivery ids is still remembered.
        settled: Option<Settled>,
    },
    /// The same for settlements with outputs.
    Stored {
        batch: Batch,
        count: u64,
        bytes: usize,
        settled: Option<Settled>,
    },
    Credit,
    /// All commands before a [`Commands::push_barrier`] have finished.
    Barrier,
    /// Grants have stopped at the client's request. `released` counts the released leases, if the client asked to release them.
    Stopped {
        released: Option<u32>,
    },
    /// The session is passive.
    Cancelled,
    /// A fetch is committed, and left this many messages ready.
    Fetched(u64),
    /// Grants were stopped because the node is shutting down. `is_ours` says whether this connection still owns the session.
    Leaving {
        is_ours: bool,
    },
    /// Undelivered messages are back in the queue, or will return after the grace period.
    Left,
}

/// Runs commands concurrently where that is safe, and returns their results in order.
#[derive(Default)]
pub(super) struct Commands {
    running: FuturesOrdered<Command>,
    /// Whether a credit change or a barrier is in flight. Settlements must wait for it, or they would trigger deliveries under the old credit.
    changes_credit: bool,
    /// Commands that wait for the credit change in flight, as (command, whether it also changes the credit).
    deferred: VecDeque<(Command, bool)>,
    /// The client may hold several messages of a key, so its settlements go to the log one after the other.
    settles_in_order: bool,
    last_committed: Option<oneshot::Receiver<()>>,
}

impl Commands {
    pub(super) fn new(settles_in_order: bool) -> Self {
        Self {
            settles_in_order,
            ..Self::default()
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn changes_credit(&self) -> bool {
        self.changes_credit
    }

    /// Whether a further settlement would start at once. If not, input stays unread and is batched later.
    pub(super) fn has_room(&self) -> bool {
        !self.changes_credit
            && (!self.settles_in_order || self.is_empty())
            && self.running.len() < limits::SETTLEMENTS_WAITING_MAX
    }

    pub(super) fn push(&mut self, command: Command) {
        self.start_or_defer(command, false);
    }

    /// Adds a command whose result is [`Done::Credit`], [`Done::Cancelled`] or [`Done::Stopped`].
    pub(super) fn push_credit(&mut self, command: Command) {
        self.start_or_defer(command, true);
    }

    /// Holds back later commands until all earlier ones have finished.
    pub(super) fn push_barrier(&mut self) {
        self.start_or_defer(Box::pin(async { Ok(Done::Barrier) }), true);
    }

    fn start_or_defer(&mut self, command: Command, changes_credit: bool) {
        if self.changes_credit {
            return self.deferred.push_back((command, changes_credit));
        }
        self.changes_credit = changes_credit;
        self.running.push_back(command);
    }

    /// Adds a command that settles. `ended` gets the reason if it fails.
    pub(super) fn push_settlement(
        &mut self,
        settle: impl Future<Output = Result<Done, Problem>> + Send + 'static,
        ended: Option<impl FnOnce(Option<Reason>) + Send + 'static>,
    ) {
        let (before, committed) = self.take_turn();
        self.push(Box::pin(async move {
            if let Some(before) = before {
                let failed = |_| Problem::outcome_unknown(RETRY_AFTER);
                before.await.map_err(failed)?;
            }
            let done = settle.await;
            if let Some(committed) = committed.filter(|_| done.is_ok()) {
                let _ = committed.send(());
            }
            if let Some(ended) = ended {
                ended(done.as_ref().err().map(Problem::reason));
            }
            done
        }));
    }

    /// Chains a settlement after the previous one. Returns (receiver for the previous commit, sender to signal this commit).
    /// Both are `None` if settlements need not be ordered.
    fn take_turn(&mut self) -> (Option<oneshot::Receiver<()>>, Option<oneshot::Sender<()>>) {
        if !self.settles_in_order {
            return (None, None);
        }
        let (committed, next) = oneshot::channel();
        (self.last_committed.replace(next), Some(committed))
    }

    /// The result of the oldest command; `None` if there is none. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<Done, Problem>> {
        let done = self.running.next().await?;
        if matches!(
            done,
            Ok(Done::Credit | Done::Barrier | Done::Cancelled | Done::Stopped { .. })
        ) {
            self.changes_credit = false;
            for (command, changes_credit) in std::mem::take(&mut self.deferred) {
                self.start_or_defer(command, changes_credit);
            }
        }
        Some(done)
    }

    /// Runs all remaining commands after the client has gone. They no longer wait for each other: time is short, and deliveries are over.
    pub(super) async fn finish(&mut self) {
        let deferred = self.deferred.drain(..).map(|(command, _)| command);
        self.running.extend(deferred);
        while self.running.next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_command_behind_a_barrier_starts_when_the_earlier_ones_have_finished() {
        let (finish, finished) = oneshot::channel();
        let (start, mut started) = oneshot::channel();
        let mut commands = Commands::default();
        commands.push(finished.map(|_| Ok(Done::Left)).boxed());
        commands.push_barrier();
        commands.push_credit(Box::pin(async move {
            start.send(()).unwrap();
            Ok(Done::Credit)
        }));
        assert!(commands.next().now_or_never().is_none());
        assert!(started.try_recv().is_err());
        finish.send(()).unwrap();
        while commands.next().await.is_some() {}
        assert!(started.try_recv().is_ok());
    }
}

//! A consumer's commands on their way to the log. A lost command is proposed again, so a later one can overtake it unless it waits here.

use std::collections::VecDeque;

use futures::future::BoxFuture;
use futures::stream::{FuturesOrdered, StreamExt};
use ticketrail_proto::error::Problem;
use tokio::sync::oneshot;

use crate::consuming::delivery_ids::Batch;
use crate::consuming::settle::Settled;
use crate::input::limits;

type Command = BoxFuture<'static, Result<Done, Problem>>;

/// The result of a command.
pub(super) enum Done {
    Settled {
        batch: Batch,
        /// How many messages it named.
        messages: u64,
        /// `None` if all deliveries that it named were already forgotten, so nothing was proposed.
        settled: Option<Settled>,
    },
    Credit,
    /// Grants have stopped at the client's request. Has the number of released leases.
    Stopped {
        released: Option<u32>,
    },
    /// Grants have stopped for the node's stop, if the session is still this connection's.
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
    /// A change of credit is running. If a settlement overtook it, the old credit would be refilled.
    changes_credit: bool,
    /// The commands behind that change, and whether each changes the credit again.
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

    /// Whether a further settlement would start at once. If not, input stays unread and is batched later.
    pub(super) fn has_room(&self) -> bool {
        !self.changes_credit
            && (!self.settles_in_order || self.is_empty())
            && self.running.len() < limits::SETTLEMENTS_WAITING_MAX
    }

    pub(super) fn push(&mut self, command: Command) {
        self.start_or_defer(command, false);
    }

    /// Adds a command whose result is [`Done::Credit`] or [`Done::Stopped`].
    pub(super) fn push_credit(&mut self, command: Command) {
        self.start_or_defer(command, true);
    }

    fn start_or_defer(&mut self, command: Command, changes_credit: bool) {
        if self.changes_credit {
            return self.deferred.push_back((command, changes_credit));
        }
        self.changes_credit = changes_credit;
        self.running.push_back(command);
    }

    /// Where settlements go in order: the commit that the next one must wait for, and where it reports its own.
    pub(super) fn take_turn(
        &mut self,
    ) -> (Option<oneshot::Receiver<()>>, Option<oneshot::Sender<()>>) {
        if !self.settles_in_order {
            return (None, None);
        }
        let (committed, next) = oneshot::channel();
        (self.last_committed.replace(next), Some(committed))
    }

    /// The result of the oldest command; `None` if there is none. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<Done, Problem>> {
        let done = self.running.next().await?;
        if matches!(done, Ok(Done::Credit | Done::Stopped { .. })) {
            self.changes_credit = false;
            for (command, changes_credit) in std::mem::take(&mut self.deferred) {
                self.start_or_defer(command, changes_credit);
            }
        }
        Some(done)
    }

    /// Runs all commands for a client that is gone. None waits for a change of credit: time is short, and nobody takes deliveries.
    pub(super) async fn finish(&mut self) {
        let deferred = self.deferred.drain(..).map(|(command, _)| command);
        self.running.extend(deferred);
        while self.running.next().await.is_some() {}
    }
}

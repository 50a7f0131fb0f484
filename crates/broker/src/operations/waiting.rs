//! A blocked client's place in this node's waiting lines (`hub/lines`).

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ticketrail_core::{Right, TimedOffset};
use ticketrail_proto::error::Problem;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::types::Wanted;
use crate::access::{Caller, Resource};
use crate::broker::authorized::AuthorizedBroker;
use crate::hub::lines::{Awaited, LineName, Ticket};
use crate::input::namespace::namespace_or_default;
use crate::log::Log;
use crate::log::submit::not_proposed;
use crate::runtime::sleep_until_some;

/// The least time between two turns of a waiter while nothing has changed. A queue may show ready messages that it cannot give yet.
const REPEAT_AFTER: Duration = Duration::from_millis(250);

/// A client that waits. Drop it as soon as it is served: a turn that it is offered keeps a message from the others.
pub struct Waiter {
    log: Arc<Log>,
    caller: Caller,
    lines: Vec<Arc<LineName>>,
    ticket: Ticket,
    wake: Arc<Notify>,
    repeat_at: Instant,
}

/// Accounts for one ready message while its holder tries to get it. Pass it to [`AuthorizedBroker::perform_in_turn`].
pub struct Turn {
    log: Arc<Log>,
    pub(super) ticket: Ticket,
    line: Arc<LineName>,
    wake: Arc<Notify>,
}

impl AuthorizedBroker {
    /// Joins this node's waiting line for each of these. Dropping the waiter leaves the lines.
    #[must_use]
    pub fn wait_for(&self, namespace: &str, wanted: Vec<Wanted>) -> Waiter {
        let place = |wanted| {
            let (queue, awaited, from) = match wanted {
                Wanted::Element(list) => (list, Awaited::Element, TimedOffset::default()),
                Wanted::Lease(queue) => (queue, Awaited::Lease, TimedOffset::default()),
                Wanted::Delivery { stream, group } => {
                    (stream, Awaited::Delivery(group), TimedOffset::default())
                }
                Wanted::Message { stream, from } => (stream, Awaited::Message, from),
            };
            self.usage().polls(namespace, &queue);
            let namespace = namespace_or_default(namespace).to_owned();
            (
                Arc::new(LineName {
                    namespace,
                    queue,
                    awaited,
                }),
                from,
            )
        };
        let places: Vec<_> = wanted.into_iter().map(place).collect();
        let lines = places.iter().map(|(line, _)| Arc::clone(line)).collect();
        let (log, wake) = (Arc::clone(self.log()), Arc::<Notify>::default());
        let ticket = log
            .replica
            .with_state(|state| log.hub.lines.join(state, places, Arc::clone(&wake)));
        Waiter {
            log,
            caller: self.caller().clone(),
            lines,
            ticket,
            wake,
            repeat_at: Instant::now(),
        }
    }
}

impl Waiter {
    /// Resolves when this node's state shows something for this waiter that earlier waiters of the node do not need; a waiter counts as
    /// needing one message. The caller then tries its operation while it holds the turn, and may wait again without losing its place.
    /// Cancel safe. Writes nothing to the log.
    ///
    /// # Errors
    /// The caller lacks or has lost the right.
    #[inline(never)]
    pub fn turn(&mut self) -> BoxFuture<'_, Result<Turn, Problem>> {
        Box::pin(async move {
            loop {
                let revision = self.caller.revision();
                for line in &self.lines {
                    let (right, resource) = right_to_wait(line);
                    self.caller.require(right, resource).await?;
                }
                let due = self.due();
                if due.is_some_and(|due| due <= Instant::now())
                    && let Some(line) = self.log.hub.lines.take_turn(self.ticket)
                {
                    self.repeat_at = Instant::now() + REPEAT_AFTER;
                    return Ok(Turn {
                        log: Arc::clone(&self.log),
                        ticket: self.ticket,
                        line,
                        wake: Arc::clone(&self.wake),
                    });
                }
                tokio::select! {
                    biased;
                    () = self.wake.notified() => {}
                    () = self.caller.changed(revision) => {}
                    () = sleep_until_some(due) => {}
                }
            }
        })
    }

    /// Whether [`Self::turn`] would give a turn now.
    #[must_use]
    pub fn has_turn(&self) -> bool {
        self.due().is_some_and(|due| due <= Instant::now())
    }

    /// When it may take the turn that it is offered.
    fn due(&self) -> Option<Instant> {
        Some(match self.log.hub.lines.offer(self.ticket)? {
            true => self.repeat_at,
            false => Instant::now(),
        })
    }
}

impl Turn {
    /// Waits until the turns of earlier waiters have sent their commands, or have ended.
    pub(super) async fn wait_for_earlier(&self, deadline: Instant) -> Result<(), Problem> {
        while !self.log.hub.lines.may_send(self.ticket) {
            let woken = timeout_at(deadline, self.wake.notified()).await;
            woken.map_err(|_| not_proposed())?;
        }
        Ok(())
    }
}

fn right_to_wait(line: &LineName) -> (Right, Resource<'_>) {
    let (right, group) = match &line.awaited {
        Awaited::Element | Awaited::Lease => (Right::Consume, ""),
        Awaited::Message => (Right::Peek, ""),
        Awaited::Delivery(group) => (Right::Consume, group.as_str()),
    };
    (right, Resource::group(&line.namespace, &line.queue, group))
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let Log { hub, replica, .. } = &*self.log;
        replica.with_state(|state| hub.lines.leave(state, self.ticket));
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let Log { hub, replica, .. } = &*self.log;
        replica.with_state(|state| hub.lines.end_turn(state, self.ticket, &self.line));
    }
}

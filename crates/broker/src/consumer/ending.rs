//! How a consumer ends: the node shuts down, the client closes, the session ends, the user loses the right, or the connection breaks.

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use ticketrail_core::event::SessionEnd;
use ticketrail_core::{Rejection, split_group};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, timeout, timeout_at};

use super::commands::{Commands, Done};
use super::{Consumer, ConsumerEnd, ConsumerEvent, Phase};
use crate::consuming::attachment::AttachmentEnd;
use crate::input::limits;
use crate::log::submit::RETRY_AFTER;

/// The state of a consumer that takes no more input.
pub(super) enum Ending {
    /// The user has lost the right to consume. Input already accepted is answered until the deadline, and then the session is closed, so
    /// that no message is lost and no delivery counts as failed.
    Revoked(Problem, Instant),
    /// The end is reported once this future has resolved.
    Closing(BoxFuture<'static, ConsumerEnd>),
}

impl Consumer {
    /// Commits the last settlements of a client that is gone. Call [`Self::close`] first if the client closed cleanly.
    pub async fn disconnect(mut self) {
        self.flush();
        let finished = timeout(limits::LAST_SETTLEMENTS_WAIT_MAX, self.commands.finish()).await;
        if finished.is_err() {
            tracing::debug!("the last settlements of a disconnected client were not committed");
        }
    }

    /// Stops further grants, so that the messages not delivered by then can be released.
    pub(super) fn leave_node(&mut self) {
        self.phase = Phase::Leaving;
        let handle = self.attachment.handle.clone();
        let deadline = Instant::now() + limits::LEAVE_WAIT_MAX;
        self.commands.push(Box::pin(async move {
            let is_ours = handle.set_prefetch(0, None, deadline).await.is_ok();
            Ok(Done::Leaving { is_ours })
        }));
    }

    /// Releases the messages not yet sent, without counting a delivery. Call it after the last grant and before announcing the shutdown.
    pub(super) fn release_unstarted(&mut self) {
        let released = self.attachment.release_unstarted(limits::LEAVE_WAIT_MAX);
        self.commands
            .push(released.map(|()| Ok(Done::Left)).boxed());
    }

    /// Ends the consumer if its client has nothing left to do here. All events must have been written.
    pub(super) fn end_if_finished(&mut self) {
        if self.ending.is_some() || !self.commands.is_empty() {
            return;
        }
        let holds_any = || {
            (self.settlements.held.unsettled() > 0 || self.attachment.has_leases_to_resend())
                && self.attachment.handle.holds_any()
        };
        if self.is_client_done() {
            // End the session now if it holds no leases. A session with leases stays for its grace period.
            match self.phase == (Phase::Drained { released: true }) || holds_any() {
                true => self.end(ConsumerEnd::Closed),
                false => self.end_session(
                    ConsumerEnd::Closed,
                    Instant::now() + limits::LAST_SETTLEMENTS_WAIT_MAX,
                ),
            }
        } else if self.phase == Phase::Left && !holds_any() && !self.attachment.is_acknowledging() {
            self.end(ConsumerEnd::Failed(self.host.drained()));
        }
    }

    pub(super) fn end(&mut self, end: ConsumerEnd) {
        self.ending = Some(Ending::Closing(ready(end).boxed()));
    }

    /// Closes the session, which releases its leases, and only then reports `end` to the client.
    fn end_session(&mut self, end: ConsumerEnd, deadline: Instant) {
        let handle = self.attachment.handle.clone();
        self.ending = Some(Ending::Closing(Box::pin(async move {
            if let Err(problem) = handle.close(deadline).await {
                // Logging is enough: dropping the attachment detaches the session anyway.
                tracing::debug!(%problem, "the session of a consumer has not ended yet");
            }
            end
        })));
    }

    pub(super) fn revoke(&mut self, problem: Problem) {
        let deadline = Instant::now() + limits::LEAVE_WAIT_MAX;
        self.ending = Some(Ending::Revoked(problem, deadline));
    }

    /// Ends the consumer after a failed command.
    pub(super) fn fail(&mut self, problem: Problem) {
        // The command may have crossed the deletion of the queue, which does not end a bound session's connection.
        match self.mode.bound && self.load().is_none() {
            true => self.on_detached(AttachmentEnd::Session(SessionEnd::QueueDeleted)),
            false => self.end(ConsumerEnd::Failed(problem)),
        }
    }

    pub(super) fn on_detached(&mut self, end: AttachmentEnd) {
        let problem = match end {
            AttachmentEnd::Session(SessionEnd::QueueDeleted) => {
                let (namespace, name) = self.attachment.names();
                match split_group(name) {
                    (queue, None) => Problem::queue_not_found(namespace, queue),
                    (stream, Some(group)) => {
                        Problem::group_not_found(namespace, stream, group, None)
                    }
                }
            }
            AttachmentEnd::Session(SessionEnd::Closed | SessionEnd::GraceOver) => {
                Problem::from(&Rejection::SessionNotFound)
            }
            AttachmentEnd::Moved => Problem::new(
                Reason::SessionMoved,
                "another subscription took over the session; this one receives no more messages",
            ),
            AttachmentEnd::CutOff => Problem::new(
                Reason::OutcomeUnknown,
                "the subscription was closed: its deliveries were not read in time, or the cluster considered this node lost; open it \
                 again with the session id",
            )
            .retry_after(RETRY_AFTER),
            AttachmentEnd::Failed(problem) => problem,
        };
        match problem.reason() {
            Reason::NotAllowed | Reason::NotLoggedIn => self.revoke(problem),
            _ => self.end(ConsumerEnd::Cancelled(problem)),
        }
    }

    /// The next event of a consumer that is ending. Further calls repeat the final event. Cancel safe.
    pub(super) fn last_events(&mut self) -> BoxFuture<'_, ConsumerEvent> {
        Box::pin(async move {
            if let Some(Ending::Revoked(problem, deadline)) = &self.ending {
                let (end, deadline) = (ConsumerEnd::Cancelled(problem.clone()), *deadline);
                match timeout_at(deadline, self.next_in_flight()).await {
                    Ok(Some(event)) => return event,
                    Ok(None) => {}
                    Err(_) => tracing::debug!(
                        "the last settlements of a refused consumer are not answered"
                    ),
                }
                // A client with its next token resumes the session, and so keeps the jobs that it is working on.
                match !self.mode.bound && self.attachment.keep_for_next_jwt() {
                    true => self.end(end),
                    false => self.end_session(end, deadline),
                }
            }
            let Some(Ending::Closing(closing)) = &mut self.ending else {
                unreachable!("the consumer is ending");
            };
            let end = closing.await;
            self.end(end.clone());
            ConsumerEvent::Ended(end)
        })
    }

    /// Finishes the commands in flight. They must commit before the session ends, or an acknowledged message would be redelivered.
    async fn next_in_flight(&mut self) -> Option<ConsumerEvent> {
        while let Some(Ok(done)) = self.commands.next().await {
            if let Some(event) = self.on_done(done) {
                return Some(event);
            }
        }
        // Drop any commands after a failed one: answering them would tell the client that all earlier commands succeeded.
        self.commands = Commands::default();
        let delivered = match self.attachment.acknowledged().await {
            Ok(batch) if batch.is_empty() => return None,
            batch => batch.map(|batch| self.deliver(batch)),
        };
        if let Err(problem) = &delivered {
            tracing::debug!(%problem, "the last batch of a refused consumer is not delivered");
        }
        delivered.ok()
    }
}

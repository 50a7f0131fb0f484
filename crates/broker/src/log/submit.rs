//! Submits a command: routes it to the leader, and waits for its outcome, which comes when this node applies its entry.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ticketrail_core::{Act, Command, Outcome, Position, Rejection};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::{Origin, StoredCommand};
use tokio::time::Instant;

use super::Log;
use super::chain::ChainPlace;
use super::lane::Lane;
use super::route::{Outgoing, Urgency};
use crate::hub::waiters::{Answer, AppliedCommand};
use crate::hub::witness::Witness;
use crate::needed_version::needed_version;

/// Pause before a command that is known to be lost is proposed again, unless a leader shows up
/// earlier.
const AGAIN_AFTER: Duration = Duration::from_millis(20);

/// One attempt to get a command into the log.
#[derive(Debug)]
pub(crate) enum Attempt {
    Applied(AppliedCommand),
    /// The command may have been applied, but is safe to repeat: the state recognises a duplicate.
    InDoubt,
    /// The command had no effect and never will: it did not reach the log, or came before the cluster's first entry.
    Lost,
}

impl Log {
    /// Submits a command to the log and returns its outcome, retrying across leader changes until `deadline`.
    /// The command takes effect at most once: it is proposed again only if it is known to be lost, or if it is idempotent.
    pub(crate) async fn submit(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        self.submit_with(None, command, &[], Urgency::Now, deadline)
            .await
    }

    /// Like [`Self::submit`], with message bodies and an urgency. `act` is added to the audit log unless the command is rejected.
    pub(crate) async fn submit_with(
        &self,
        act: Option<&Act>,
        command: &Command,
        messages: &[Bytes],
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        let applied = self.applied(act, command, messages, urgency, deadline);
        match applied.await? {
            (_, Outcome::Rejected(rejection)) => Err(self.problem(&rejection)),
            applied => Ok(applied),
        }
    }

    /// Like [`Self::submit_with`], but returns a rejection as an outcome, for a caller that builds its own error message.
    /// The audit record `act` also goes to this node's tracing log. During a cluster upgrade it goes only there.
    ///
    /// The future is boxed because every call that writes awaits it: see "The build" in docs/decisions.md.
    #[inline(never)]
    pub(crate) fn applied<'a>(
        &'a self,
        act: Option<&'a Act>,
        command: &'a Command,
        messages: &'a [Bytes],
        urgency: Urgency,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<(Position, Outcome), Problem>> {
        Box::pin(self.attempt_until_applied(act, command, messages, urgency, deadline))
    }

    async fn attempt_until_applied(
        &self,
        act: Option<&Act>,
        command: &Command,
        messages: &[Bytes],
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        let since = Instant::now();
        self.await_version(command, deadline).await?;
        let kept = act.filter(|_| self.keeps_acts());
        let mut is_in_doubt = false;
        // Once an attempt may have been applied, a later failure must not claim that nothing was done.
        let told = |problem: Problem, is_in_doubt| match problem.reason() {
            Reason::NoLeader if is_in_doubt => unknown(),
            _ => problem,
        };
        loop {
            let attempt = self
                .attempt(kept, command, messages, urgency, None, deadline)
                .await;
            match attempt.map_err(|problem| told(problem, is_in_doubt))? {
                Attempt::Applied(AppliedCommand { position, outcome }) => {
                    if !matches!(outcome, Outcome::Rejected(_)) {
                        self.hub.counts.note_confirm(command, since);
                    }
                    if let Some(act) = act.filter(|_| command.took_effect(&outcome)) {
                        log_act(act);
                    }
                    return Ok((position, outcome));
                }
                Attempt::InDoubt => is_in_doubt = true,
                Attempt::Lost => {}
            }
            let again = self.before_again(deadline).await;
            again.map_err(|problem| told(problem, is_in_doubt))?;
        }
    }

    /// Submits a command that changes a session. Ending a large session takes several commands, so this repeats until it is done.
    pub(crate) async fn submit_whole(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(), Problem> {
        while let (_, Outcome::PartlyDeleted { .. }) = self.submit(command, deadline).await? {}
        Ok(())
    }

    /// Waits a moment, or for news of a leader, before a lost command is proposed again.
    pub(crate) async fn before_again(&self, deadline: Instant) -> Result<(), Problem> {
        let mut leadership = self.leadership.clone();
        leadership.mark_unchanged();
        let until = deadline.min(Instant::now() + AGAIN_AFTER);
        let _ = tokio::time::timeout_at(until, leadership.changed()).await;
        if Instant::now() >= deadline {
            return Err(self.not_caught_up());
        }
        Ok(())
    }

    /// Whether the cluster's version supports attaching an audit record (an `Act`) to a command.
    pub(crate) fn keeps_acts(&self) -> bool {
        self.state_version() >= needed_version(&Command::Note)
    }

    /// Proposes a command once, and waits until it is applied or known to be lost.
    pub(crate) async fn attempt(
        &self,
        act: Option<&Act>,
        command: &Command,
        messages: &[Bytes],
        urgency: Urgency,
        place: Option<ChainPlace>,
        deadline: Instant,
    ) -> Result<Attempt, Problem> {
        let command = Box::new(StoredCommand {
            origin: None,
            command: command.clone(),
            messages: messages.to_vec(),
            act: act.map(|act| Box::new(act.shortened())),
        });
        self.attempt_all(Vec::new(), command, None, urgency, place, deadline)
            .await
    }

    /// Like [`Self::attempt`], with the commands that go directly before `command`, and the witness of them all.
    pub(super) async fn attempt_all(
        &self,
        before: Vec<StoredCommand>,
        mut command: Box<StoredCommand>,
        witness: Option<Arc<dyn Witness>>,
        urgency: Urgency,
        place: Option<ChainPlace>,
        deadline: Instant,
    ) -> Result<Attempt, Problem> {
        let ticket = witness.as_ref().and_then(|witness| witness.ticket());
        let (correlation, answer) = self.hub.wait(witness);
        let owner = self.hub.owner();
        command.origin = Some(Origin {
            node: owner.node,
            boot: owner.boot,
            correlation,
        });
        let may_repeat = before.is_empty() && is_idempotent(&command.command);
        let lane = Lane::of_all(before.iter().chain([&*command]));
        let bytes =
            before.iter().map(StoredCommand::bytes_max).sum::<usize>() + command.bytes_max();
        let waiting = async {
            // This permit limits the bytes of commands waiting on this node. It is held until the answer arrives or,
            // if the caller gives up, until the command leaves the route's queue.
            let share = Arc::new(self.waiting.of(lane).take(bytes).await);
            let outgoing = Outgoing {
                correlation,
                before,
                command,
                bytes,
                urgency,
                place,
                _share: Some(Arc::clone(&share)),
            };
            let sent = self.routes.of(lane).send(outgoing).await;
            sent.map_err(|_| stopped())?;
            // From here on the lane keeps the order.
            if let Some(ticket) = ticket {
                self.hub.lines.note_sent(ticket);
            }
            let answer = answer.await.map_err(|_| stopped())?;
            drop(share);
            Ok(answer)
        };
        let _guard = WaiterGuard {
            log: self,
            correlation,
        };
        match tokio::time::timeout_at(deadline, waiting).await {
            Ok(Ok(Answer::Applied(AppliedCommand {
                outcome: Outcome::Rejected(Rejection::NotBootstrapped),
                ..
            }))) => Ok(Attempt::Lost),
            Ok(Ok(Answer::Applied(applied))) => Ok(Attempt::Applied(applied)),
            Ok(Ok(Answer::Lost)) => Ok(Attempt::Lost),
            Ok(Ok(Answer::Unknown)) if may_repeat => Ok(Attempt::InDoubt),
            Ok(Ok(Answer::Unknown)) => Err(unknown()),
            Ok(Err(stopped)) => Err(stopped),
            Err(_) if self.hub.give_up(correlation) => Err(not_proposed()),
            Err(_) => Err(unknown()),
        }
    }
}

/// Writes an audit record to this node's tracing log, under the target `audit`, for log collectors.
pub(crate) fn log_act(act: &Act) {
    let act = act.shortened();
    tracing::info!(
        target: "audit",
        user = act.user.as_str(),
        from = act.address.as_str(),
        action = act.action.as_str(),
        namespace = act.namespace.as_str(),
        name = act.name.as_str(),
        group = act.group.as_str(),
        detail = act.detail.as_str(),
        "done"
    );
}

/// Whether applying the command a second time changes nothing. Unless noted, it also returns the original answer.
fn is_idempotent(command: &Command) -> bool {
    match command {
        Command::Publish(publish) => publish.producer.is_some() || publish.request.is_some(),
        Command::Transact(transact) => transact.request.is_some(),
        Command::RunSchedule(run) => run.publish.request.is_some(),
        Command::Receive(receive) => !receive.attempt.is_empty(),
        Command::InitTransactional(_)
        | Command::AddToTransaction(_)
        | Command::AddPositions(_)
        | Command::EndTransaction(_)
        | Command::NoteCompaction(_) => true,
        // A repetition answers that nothing is left to remove or to abort.
        Command::RemoveRecords(_) | Command::AbortTransaction(_) => true,
        _ => false,
    }
}

/// Unregisters a command's waiter on drop, so that a cancelled call does not leak it.
struct WaiterGuard<'a> {
    log: &'a Log,
    correlation: u64,
}

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.log.hub.give_up(self.correlation);
    }
}

/// How long to wait before a retry.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The error for a command that no leader accepted in time, and that therefore had no effect.
pub(crate) fn not_proposed() -> Problem {
    Problem::no_leader(RETRY_AFTER)
}

fn unknown() -> Problem {
    Problem::outcome_unknown(RETRY_AFTER)
}

/// The error for a call interrupted by this node's shutdown. A command that was already forwarded may still be applied.
pub(crate) fn stopped() -> Problem {
    Problem::new(
        Reason::OutcomeUnknown,
        "this node is stopping; the request may or may not have been committed; repeat it on another node with the same request id, producer sequence or attempt id",
    )
    .retry_after(RETRY_AFTER)
}

/// The internal error for an outcome that does not match its command's type, which indicates a bug.
pub(crate) fn unexpected(outcome: &Outcome) -> Problem {
    tracing::error!(?outcome, "an outcome does not fit its command");
    Problem::new(
        Reason::Internal,
        "the outcome does not fit the request; please report this",
    )
}

//! From a command to its outcome: encode, hand to the route, wait for one's own applied entry.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ticketrail_core::{Act, Command, Outcome, Position, Rejection};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::{self, Origin, StoredCommand};
use tokio::time::Instant;

use super::Log;
use super::lane::Lane;
use super::route::{Outgoing, Urgency};
use crate::hub::waiters::{Answer, AppliedCommand};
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
    /// Gets a command into the log and its outcome, through any number of leaders, until
    /// `deadline`. A command is proposed again only when it is known that it did not get in, so
    /// it takes effect at most once.
    pub(crate) async fn submit(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        self.submit_with(None, command, &[], Urgency::Now, deadline)
            .await
    }

    /// Like [`Self::submit`], with the bytes of a publish and an urgency. Unless the command is rejected, the audit log gets `act`.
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

    /// Like [`Self::submit_with`], but a rejection is returned as an outcome, for a caller that words the error itself.
    /// The act is also written to this node's own log. During an upgrade of the cluster it is written only there.
    ///
    /// Boxed, since every call that writes awaits it: see "The build" in docs/decisions.md.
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
                .attempt(kept, command, messages, urgency, deadline)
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
            return Err(not_proposed());
        }
        Ok(())
    }

    /// Whether all nodes understand an act beside a command.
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
        deadline: Instant,
    ) -> Result<Attempt, Problem> {
        let (correlation, answer) = self.hub.wait();
        let owner = self.hub.owner();
        let origin = Origin {
            node: owner.node,
            boot: owner.boot,
            correlation,
        };
        let may_repeat = is_idempotent(command);
        let lane = Lane::of(command);
        let act = act.map(|act| Box::new(act.shortened()));
        let encoded =
            stored::encode_command_with_act(command, Some(origin), messages, act.as_deref());
        let decoded = Box::new(StoredCommand {
            origin: Some(origin),
            command: command.clone(),
            messages: messages.to_vec(),
            act,
        });
        let waiting = async {
            // Bounds what waits on this node, by bytes; held until the answer, and until the
            // command has left the route's queue if nobody waits for it any more.
            let share = Arc::new(self.waiting.of(lane).take(encoded.len()).await);
            let outgoing = Outgoing {
                correlation,
                command: encoded,
                decoded,
                urgency,
                _share: Some(Arc::clone(&share)),
            };
            let sent = self.routes.of(lane).send(outgoing).await;
            sent.map_err(|_| stopped())?;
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

/// Writes an act to this node's log, where a collector finds it under the target `audit`.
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

/// Whether a command that was applied before, and is applied again, does nothing and answers as it did.
fn is_idempotent(command: &Command) -> bool {
    match command {
        Command::Publish(publish) => publish.producer.is_some() || publish.request.is_some(),
        Command::Transact(transact) => transact.request.is_some(),
        Command::Receive(receive) => !receive.attempt.is_empty(),
        _ => false,
    }
}

/// Takes the waiter out also when the call is dropped in the middle.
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

/// No leader took it in time; surely nothing was done.
pub(crate) fn not_proposed() -> Problem {
    Problem::no_leader(RETRY_AFTER)
}

fn unknown() -> Problem {
    Problem::outcome_unknown(RETRY_AFTER)
}

/// This node stops; what it had handed on may still be done.
pub(crate) fn stopped() -> Problem {
    Problem::new(
        Reason::OutcomeUnknown,
        "this node is stopping; the request may or may not have been committed; repeat it on another node with the same request id, producer sequence or attempt id",
    )
    .retry_after(RETRY_AFTER)
}

/// An outcome of another command's kind: a broken invariant of ours.
pub(crate) fn unexpected(outcome: &Outcome) -> Problem {
    tracing::error!(?outcome, "an outcome does not fit its command");
    Problem::new(
        Reason::Internal,
        "the outcome does not fit the request; please report this",
    )
}

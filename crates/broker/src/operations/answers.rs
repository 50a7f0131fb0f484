//! Turns the outcomes of an operation's commands into its answer. Also logs what is not routine.

use ticketrail_core::command::{AsConsumer, ConsumerAction, Pop};
use ticketrail_core::{Command, Outcome, Rejection, split_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::StoredCommand;
use tokio::time::Instant;

use super::found::FoundMessages;
use super::remainder::removed;
use super::transcript::Step;
use super::types::{Action, Answer, GroupAction, Operation};
use crate::bodies::ARCHIVE_KEY;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::removal_log::RemovalLog;
use crate::log::submit::{log_act, unexpected};

/// The value of [`ARCHIVE_KEY`] for a pop that has met another archived message than it had fetched, and so has taken nothing.
pub(super) const UNEXPECTED: &str = "unexpected";

/// An operation whose entry is applied.
#[derive(Clone, Copy)]
pub(super) struct Applied<'a> {
    pub(super) namespace: &'a str,
    pub(super) operation: &'a Operation,
    pub(super) commands: &'a [StoredCommand],
    pub(super) outcomes: &'a [Outcome],
    /// The steps of its call that came after it.
    pub(super) later: &'a [Step],
}

impl AuthorizedBroker {
    /// `noted` is what the operation has read before its commands, or has taken by them.
    pub(super) async fn answer(
        &self,
        applied: Applied<'_>,
        noted: Option<Result<Answer, Rejection>>,
        deadline: Instant,
    ) -> Result<Answer, Problem> {
        let Applied {
            namespace,
            operation,
            outcomes,
            ..
        } = applied;
        let rejected = outcomes.iter().find_map(|outcome| match outcome {
            Outcome::Rejected(rejection) => Some(rejection.clone()),
            _ => None,
        });
        if let Some(Rejection::InvalidField { field: "start", .. }) = rejected
            && let (
                [
                    StoredCommand {
                        command: Command::TrimList(trim),
                        ..
                    },
                ],
                [],
            ) = (applied.commands, applied.later)
        {
            let trimming = Box::pin(self.trim_in_steps(trim.clone(), deadline));
            return trimming.await.map(Answer::Count);
        }
        let answer = match (outcomes.first(), rejected, noted) {
            (None | Some(Outcome::Popped { .. } | Outcome::Held { .. }), _, Some(noted)) => noted,
            (None, ..) => return Err(unexpected(&Outcome::Done)),
            (Some(first), None, noted) => {
                let was_there = noted.is_some_and(|noted| noted.is_ok());
                return self.done(applied, first, was_there, deadline).await;
            }
            // Only the read knows that an empty list does not exist.
            (_, Some(Rejection::NotAStream { .. }), Some(Err(rejection)))
            | (_, Some(rejection), _) => Err(rejection),
        };
        self.explain(namespace, operation, answer)
    }

    /// Turns a rejection into the operation's answer or error.
    pub(super) fn explain(
        &self,
        namespace: &str,
        operation: &Operation,
        answer: Result<Answer, Rejection>,
    ) -> Result<Answer, Problem> {
        let rejection = match answer {
            Ok(answer) => return Ok(answer),
            Err(rejection) => rejection,
        };
        let is_missing = matches!(
            rejection,
            Rejection::QueueNotFound { .. } | Rejection::NamespaceNotFound { .. }
        );
        let has_no_namespace = matches!(rejection, Rejection::NamespaceNotFound { .. });
        match &operation.action {
            Action::Delete if is_missing => return Ok(Answer::Count(0)),
            Action::Group {
                action: GroupAction::Create(_),
                ..
            } if matches!(rejection, Rejection::QueueExists { .. }) => {
                return Ok(Answer::Count(0));
            }
            Action::Pop { .. } if has_no_namespace => return Ok(self.nothing_popped(operation)),
            Action::Pop { .. } if rejection == Pop::NOT_FETCHED => {
                let message = "these messages are in the archive, and were not read before the pop; try again";
                return Err(Problem::new(Reason::Overloaded, message).with(ARCHIVE_KEY, UNEXPECTED));
            }
            _ => {}
        }
        if (is_missing || matches!(rejection, Rejection::GroupNotFound { .. }))
            && let Some((right, resource)) = operation.creates(namespace)
        {
            self.caller().check(right, resource)?;
        }
        // A push that was to create its queue must say why it could not.
        match has_no_namespace && !matches!(operation.action, Action::Push { create: true, .. }) {
            true => Err(Problem::queue_not_found(namespace, &operation.name)),
            false => Err(self.problem_in(namespace, &rejection)),
        }
    }

    /// The error of a call whose operations were all refused.
    pub(super) fn explain_all(
        &self,
        namespace: &str,
        steps: &[Step],
        rejection: &Rejection,
    ) -> Problem {
        let is_missing = |name: &str| match rejection {
            Rejection::QueueNotFound { queue, .. } => queue == name,
            other => matches!(other, Rejection::NamespaceNotFound { .. }),
        };
        let creations = steps
            .iter()
            .filter_map(|it| it.operation.creates(namespace));
        let mut creations = creations.filter(|(_, resource)| is_missing(resource.name));
        let denial = creations.find_map(|(right, it)| self.caller().check(right, it).err());
        denial.unwrap_or_else(|| self.problem_in(namespace, rejection))
    }

    /// The log line of a command that removes what clients do not remove routinely.
    pub(super) fn removal_of<'a>(&'a self, command: &'a Command) -> Option<RemovalLog<'a>> {
        let (did, namespace, name) = match command {
            Command::DeleteQueue(c) if split_group(&c.queue).1.is_some() => {
                ("deleted a group", &c.namespace, &c.queue)
            }
            Command::DeleteQueue(c) => ("deleted a queue", &c.namespace, &c.queue),
            Command::PurgeQueue(c) => ("purged a queue", &c.namespace, &c.queue),
            Command::SeekGroup(c) => ("moved a group", &c.namespace, &c.name),
            Command::AsConsumer(
                c @ AsConsumer {
                    action: ConsumerAction::Leave,
                    ..
                },
            ) => {
                let line = self.removal_log(
                    "deleted a consumer with its messages",
                    &c.namespace,
                    &c.stream,
                );
                return Some(line.of_group(&c.group));
            }
            _ => return None,
        };
        Some(self.removal_log(did, namespace, name))
    }

    /// Answers an operation of which no command was rejected. `first` is the outcome of its first.
    async fn done(
        &self,
        applied: Applied<'_>,
        first: &Outcome,
        was_there: bool,
        deadline: Instant,
    ) -> Result<Answer, Problem> {
        let stored = &applied.commands[0];
        let count = match *first {
            Outcome::Pushed {
                created,
                first,
                length,
            } => {
                if created {
                    if let Some((right, resource)) = applied.operation.creates(applied.namespace)
                        && self.caller().is_noted()
                    {
                        self.caller().note_use(right, resource);
                    }
                    self.audit(stored, deadline).await;
                }
                return Ok(Answer::Pushed { first, length });
            }
            Outcome::ExpirySet { changed } => changed.into(),
            Outcome::Queue { created, .. } => {
                if created {
                    self.audit(stored, deadline).await;
                }
                created.into()
            }
            Outcome::PositionMoved {
                offset,
                previous,
                replayed,
                skipped,
            } => {
                self.audit(stored, deadline).await;
                if let Some(line) = self.removal_of(&stored.command) {
                    line.group_moved(previous, offset, replayed, skipped);
                }
                1
            }
            Outcome::Removed { .. } => applied.outcomes.iter().map(removed).sum(),
            _ => match self.removal_of(&stored.command) {
                None => removed(first),
                Some(mut line) => {
                    let messages = line
                        .outcome(Box::pin(self.remove_rest(applied, first, deadline)))
                        .await?;
                    if was_there || messages > 0 {
                        self.audit(stored, deadline).await;
                        line.done(Some(messages));
                    }
                    match stored.command {
                        Command::AsConsumer(_) => messages,
                        _ => was_there.into(),
                    }
                }
            },
        };
        Ok(Answer::Count(count))
    }

    /// Logs the audit entry of a command that took effect. If this node's state made the command seem routine, the entry is written now.
    async fn audit(&self, stored: &StoredCommand, deadline: Instant) {
        if let Some(act) = &stored.act {
            log_act(act);
        } else if let Some(act) = self.act_of(&stored.command)
            && let Err(problem) = Box::pin(self.note(act, deadline)).await
        {
            tracing::warn!(%problem, "an audit entry may be missing");
        }
    }

    fn nothing_popped(&self, operation: &Operation) -> Answer {
        let bodies = self.broker().browsed();
        let nothing = |state: &_| FoundMessages::new(bodies, state, &[]);
        Answer::Popped {
            name: operation.name.clone(),
            messages: self.replica().with_state(nothing),
        }
    }
}

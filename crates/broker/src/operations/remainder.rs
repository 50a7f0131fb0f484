//! Finishes the removals that are too large for one command.

use ticketrail_core::command::{DeleteQueue, PurgeQueue, TrimList};
use ticketrail_core::limits::TRIMMED_PER_COMMAND_MAX;
use ticketrail_core::{Command, Outcome, Rejection, Removal, State};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::answers::Applied;
use super::transcript::Step;
use super::types::{Action, GroupAction};
use crate::broker::authorized::AuthorizedBroker;
use crate::log::route::Urgency;

/// The elements that one step of a trim removes. It leaves room for those that are pushed meanwhile.
const TRIM_STEP: u64 = TRIMMED_PER_COMMAND_MAX / 2;

impl AuthorizedBroker {
    /// Repeats a removal that one command did not finish. Returns the number of all its messages.
    pub(super) async fn remove_rest(
        &self,
        applied: Applied<'_>,
        first: &Outcome,
        deadline: Instant,
    ) -> Result<u64, Problem> {
        let (namespace, name) = (applied.namespace, &applied.operation.name);
        let (mut outcome, mut messages) = (first.clone(), 0);
        loop {
            messages += removed(&outcome);
            let stream = |state: &State| state.queue(namespace, name)?.stream;
            // The part that removes a stream's messages removes all. From then on clients see it empty, and what they add is new.
            let is_cut = messages > 0 && matches!(applied.operation.action, Action::Delete);
            let emptied = is_cut.then(|| self.replica().with_state(stream)).flatten();
            let next = match (outcome, &applied.commands[0].command, emptied) {
                (
                    Outcome::Purged {
                        rest: rest @ Some(_),
                        ..
                    },
                    Command::PurgeQueue(purge),
                    _,
                ) => Command::PurgeQueue(PurgeQueue {
                    rest,
                    ..purge.clone()
                }),
                (Outcome::PartlyDeleted { .. }, Command::DeleteQueue(delete), Some(stream)) => {
                    if stream.groups > 0 {
                        return Ok(messages);
                    }
                    Command::DeleteQueue(DeleteQueue {
                        if_empty: true,
                        ..delete.clone()
                    })
                }
                // The rest would take with it what the call has written since, and is about to confirm.
                (Outcome::PartlyDeleted { .. }, ..) if adds_to(applied.later, name) => {
                    return Err(in_part());
                }
                (Outcome::PartlyDeleted { .. }, command, _) => command.clone(),
                _ => return Ok(messages),
            };
            outcome = match self.log().submit(&next, deadline).await {
                Ok((_, outcome)) => outcome,
                Err(problem) => match problem.reason() {
                    Reason::QueueNotFound | Reason::GroupNotFound | Reason::QueueNotEmpty => {
                        Outcome::Done
                    }
                    _ => return Err(in_part()),
                },
            };
        }
    }

    /// Trims a list from its ends inwards. No step removes an element that the whole trim would keep. Returns the number of removed elements.
    pub(super) async fn trim_in_steps(
        &self,
        mut rest: TrimList,
        deadline: Instant,
    ) -> Result<u64, Problem> {
        let mut messages = 0;
        loop {
            let length = |state: &State| Some(state.queue(&rest.namespace, &rest.queue)?.ready);
            let length = self.replica().with_state(length).unwrap_or(0);
            let (step, after) = split_trim(rest.clone(), length);
            let step = Command::TrimList(step);
            let applied = self.log().applied(None, &step, &[], Urgency::Now, deadline);
            match applied.await.map_err(|_| in_part())?.1 {
                Outcome::Rejected(Rejection::QueueNotFound { .. }) => return Ok(messages),
                // The list has grown by more than a step allows for.
                Outcome::Rejected(Rejection::InvalidField { field: "start", .. }) => continue,
                Outcome::Rejected(_) => return Err(in_part()),
                outcome => messages += removed(&outcome),
            }
            match after {
                Some(after) => rest = after,
                None => return Ok(messages),
            }
        }
    }
}

/// How many messages a command has removed.
pub(super) fn removed(outcome: &Outcome) -> u64 {
    match outcome {
        Outcome::Purged { messages, .. }
        | Outcome::Deleted { messages, .. }
        | Outcome::PartlyDeleted { messages, .. } => *messages,
        Outcome::Removed { outcomes } => {
            outcomes.iter().filter(|one| **one == Removal::Done).count() as u64
        }
        _ => 0,
    }
}

/// The next step of a trim, and what is left of the trim after that. A step counts from the same end as the trim, since the list may change.
fn split_trim(mut rest: TrimList, length: u64) -> (TrimList, Option<TrimList>) {
    if rest.kept(length).is_empty() {
        (rest.start, rest.stop) = (1, 0);
    }
    let kept = rest.kept(length);
    if length - (kept.end - kept.start) <= TRIM_STEP {
        return (rest, None);
    }
    let [left, right] = [kept.start, length - kept.end].map(|it| it.min(TRIM_STEP).cast_signed());
    let (mut step, length) = (rest.clone(), length.cast_signed());
    if right > 0 {
        step.start = 0;
        step.stop = if rest.stop < 0 { 0 } else { length } - right - 1;
        rest.start += if rest.start < 0 { right } else { 0 };
        rest.stop += if rest.stop < 0 { right } else { 0 };
    } else {
        step.start = left - if rest.start < 0 { length } else { 0 };
        step.stop = -1;
        rest.start -= if rest.start < 0 { 0 } else { left };
        rest.stop -= if rest.stop < 0 { 0 } else { left };
    }
    (step, Some(rest))
}

fn adds_to(steps: &[Step], name: &str) -> bool {
    steps
        .iter()
        .any(|Step { operation, .. }| match &operation.action {
            Action::Push { .. }
            | Action::Group {
                action: GroupAction::Create(_) | GroupAction::As { .. },
                ..
            } => operation.name == name,
            Action::Pop {
                to: Some((to, _)), ..
            } => to == name,
            _ => false,
        })
}

fn in_part() -> Problem {
    Problem::new(
        Reason::OutcomeUnknown,
        "it was deleted only in part; repeat this to delete the rest",
    )
}

//! What Redis's port does with a request, and the check of its answers. It runs on the node, and ends with it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{Action, Answer, GroupAction, Operation, Problem, Terms, Turn, Wanted};
use ticketrail_core::Located;
use ticketrail_core::command::ConsumerAction;
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, timeout_at};

use super::{JOBS, NAMESPACE};
use crate::handle::Handle;
use crate::history::History;
use crate::invariants::Violation;
use crate::redis::RedisRecord;

/// The timeout of a blocking command.
const BLOCK: Duration = Duration::from_millis(500);

/// The messages of answers, with their bodies.
pub(super) type Found = Vec<(Located, Bytes)>;

/// A pipeline, a `MULTI`, or one command that blocks.
#[derive(Clone)]
pub(super) enum Request {
    Pipeline(Vec<Operation>),
    Multi(Vec<Operation>),
    Blocking(Operation, Wanted),
}

/// What was known when a call began.
struct Before {
    /// The moment of the lists. A push of the call moves it on.
    moment: usize,
    acks: usize,
    has_both_ends: bool,
}

impl Request {
    pub(super) async fn serve(
        self,
        broker: Handle,
        history: Arc<History>,
        by: Instant,
    ) -> Result<Found, Problem> {
        let is_multi = matches!(self, Self::Multi(_));
        let (operations, wanted) = match self {
            Self::Pipeline(all) | Self::Multi(all) => {
                return perform(&broker, &history, &all, is_multi, None, by).await;
            }
            Self::Blocking(one, wanted) => ([one], wanted),
        };
        let mut waiter = broker.wait_for(NAMESPACE, vec![wanted]);
        let until = by.min(Instant::now() + BLOCK);
        while let Ok(turn) = timeout_at(until, waiter.turn()).await {
            let turn = turn?;
            history.count(|counts| counts.turns += 1);
            let found = perform(&broker, &history, &operations, false, Some(&turn), by).await?;
            if !found.is_empty() {
                return Ok(found);
            }
        }
        Ok(Found::new())
    }
}

async fn perform(
    broker: &Handle,
    history: &History,
    operations: &[Operation],
    is_atomic: bool,
    turn: Option<&Turn>,
    by: Instant,
) -> Result<Found, Problem> {
    // A pop is alone in its request.
    let asked = match operations[0].action {
        Action::Pop { count, .. } => count as usize,
        _ => 0,
    };
    history.redis(|it| it.lists.asked += asked);
    let mut before = Before {
        moment: history.redis(|it| it.lists.now()),
        acks: history.redis(|it| it.group.acked.len()),
        has_both_ends: history.has_pushes_at_both_ends(),
    };
    let terms = Terms {
        create_namespace: true,
        turn,
        is_atomic,
        ..Terms::default()
    };
    let answers = broker
        .perform_on(terms, NAMESPACE, operations.to_vec(), by)
        .await;
    if matches!(&answers, Err(problem) if problem.reason() != Reason::OutcomeUnknown) {
        history.must(history.redis(|it| it.lists.pop_answered(asked, &[])));
    }
    let mut all = Found::new();
    for (operation, mut answer) in operations.iter().zip(answers?) {
        // With an archive, the messages are read first. A failing bucket or a slow disk then refuses the operation.
        if matches!(&answer, Err(problem) if problem.reason() == Reason::Overloaded) {
            history.must(history.redis(|it| it.lists.pop_answered(asked, &[])));
            continue;
        }
        let mut found = Found::new();
        if let Ok(
            Answer::Popped { messages, .. }
            | Answer::Held { messages, .. }
            | Answer::Messages(messages),
        ) = &mut answer
        {
            for nth in 0..messages.located().len() {
                let Ok(message) = messages.read(nth).await else {
                    // The node's disk fails, or a snapshot has come. The operations are done, so they must not be repeated.
                    return Err(Problem::outcome_unknown(Duration::ZERO));
                };
                found.push((messages.located()[nth], message.body));
            }
        }
        let answer = answer.as_ref().map_err(Problem::reason);
        history.must(history.redis(|it| check(it, &mut before, operation, answer, &found)));
        all.extend(found);
    }
    Ok(all)
}

fn check(
    RedisRecord { lists, group }: &mut RedisRecord,
    before: &mut Before,
    operation: &Operation,
    answer: Result<&Answer, Reason>,
    found: &[(Located, Bytes)],
) -> Result<(), Violation> {
    let name = operation.name.as_str();
    match (&operation.action, answer) {
        (Action::Push { messages, end, .. }, Ok(Answer::Pushed { first, .. })) => {
            for (offset, message) in (first.offset.0..).zip(messages) {
                before.moment = lists.confirmed(&message.body)?;
                if end.is_none() {
                    group.seen(offset, &message.body)?;
                }
            }
        }
        (Action::Push { .. }, Err(Reason::InvalidField))
            if name == JOBS && !before.has_both_ends => {}
        (Action::Pop { count, .. }, Ok(Answer::Popped { .. })) => {
            if found.is_empty() {
                lists.read(name, before.moment, &[])?;
            }
            let got: Vec<_> = found.iter().map(|it| (it.0.id, it.1.clone())).collect();
            lists.pop_answered(*count as usize, &got)?;
        }
        (Action::ReadList { .. }, Ok(Answer::Messages(_)) | Err(Reason::QueueNotFound)) => {
            let got: Vec<_> = found.iter().map(|it| it.1.clone()).collect();
            lists.read(name, before.moment, &got)?;
        }
        (
            Action::Group {
                action: GroupAction::As { action, .. },
                ..
            },
            Ok(Answer::Held { .. }),
        ) => {
            let is_new = matches!(action, ConsumerAction::Read { .. });
            for (entry, body) in found {
                group.seen(entry.at.offset.0, body)?;
                group.delivered(entry.at.offset.0, is_new, before.acks)?;
            }
        }
        (Action::Group { action, .. }, Ok(Answer::Count(_))) => {
            if let GroupAction::Acknowledge(entries) = action {
                group.acked.extend(entries.iter().map(|at| at.offset.0));
            }
        }
        (Action::Remove(_), Ok(Answer::Count(_))) => {}
        (_, answer) => return Err(format!("{operation:?} is answered {answer:?}")),
    }
    Ok(())
}

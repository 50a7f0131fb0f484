//! Performs operations together: by a read if that is enough, and else by one entry.

use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_core::command::{ConsumerAction, CreateNamespace, PurgeQueue};
use ticketrail_core::{Command, Outcome, State, join_group};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::StoredCommand;
use tokio::time::Instant;

use super::answers::Applied;
use super::load::Load;
use super::reads::Reader;
use super::transcript::{Noted, Step, Transcript};
use super::types::{Action, Answer, Operation};
use super::waiting::Turn;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::batch::MessageLimits;
use crate::input::names::Namespace;
use crate::log::lane::Lane;
use crate::log::submit::log_act;

type Answers = Vec<Result<Answer, Problem>>;

/// The protocol knows the configured size of a batch. The log has a bound of its own.
const ANY_BYTES: MessageLimits = MessageLimits {
    body_bytes_max: usize::MAX,
    batch_messages_max: usize::MAX,
    batch_bytes_max: usize::MAX,
};

/// The operations of a call that have passed their checks, and their commands.
struct Plan<'a> {
    namespace: &'a str,
    steps: Vec<Step>,
    commands: Vec<StoredCommand>,
}

impl AuthorizedBroker {
    /// Performs operations in order, in one log entry, so that nobody sees a part of them. Each succeeds or fails by itself, also by a
    /// missing right or a wrong name or message. If all only read, nothing is written, and they see one linearizable state.
    /// With `create_namespace`, a creating push also creates a missing namespace, if the caller may.
    ///
    /// # Errors
    /// `OUTCOME_UNKNOWN`. After any other, nothing was done: no leader in time; overloaded; beyond the bounds of a [`Load`]; the cluster
    /// is being upgraded.
    pub fn perform_together<'a>(
        &'a self,
        namespace: &'a str,
        create_namespace: bool,
        operations: Vec<Operation>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Vec<Result<Answer, Problem>>, Problem>> {
        self.perform_in_turn(None, namespace, create_namespace, operations, deadline)
    }

    /// Like [`Self::perform_together`]. With a turn, the operations go to the log after those of the clients that have waited longer.
    ///
    /// # Errors
    /// Those of [`Self::perform_together`].
    #[inline(never)]
    pub fn perform_in_turn<'a>(
        &'a self,
        turn: Option<&'a Turn>,
        namespace: &'a str,
        create_namespace: bool,
        operations: Vec<Operation>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Vec<Result<Answer, Problem>>, Problem>> {
        Box::pin(async move {
            let Namespace(namespace) = Namespace::new(namespace)?;
            let mut load = Load::default();
            operations
                .iter()
                .try_for_each(|one| load.add(one, &ANY_BYTES))?;
            self.caller().refresh().await?;
            let is_fresh = operations
                .iter()
                .any(|one| self.needs_fresh_state(namespace, one));
            if is_fresh {
                self.log().read_barrier(deadline).await?;
            }
            let (plan, refusals) = self.plan(namespace, operations).await;
            let answers = match self.without_writing(&plan, is_fresh, deadline).await? {
                Some(answers) => answers,
                None => self.write(plan, turn, create_namespace, deadline).await?,
            };
            let mut answers = answers.into_iter();
            let answer = |refusal: Option<Problem>| refusal.map(Err).or_else(|| answers.next());
            Ok(refusals.into_iter().filter_map(answer).collect())
        })
    }

    /// The checks that need no state, for a transaction that must be refused before anything is done.
    ///
    /// # Errors
    /// A name, a message or a count is wrong, or the caller lacks a right.
    #[inline(never)]
    pub fn check_operation<'a>(
        &'a self,
        namespace: &'a str,
        operation: &'a Operation,
    ) -> BoxFuture<'a, Result<(), Problem>> {
        Box::pin(async move {
            let Namespace(namespace) = Namespace::new(namespace)?;
            Load::default().add(operation, &ANY_BYTES)?;
            self.commands_of(namespace, operation).await.map(drop)
        })
    }

    /// Whether this node must catch up before it makes the commands: to know what a deletion meets, or of a right that is new.
    fn needs_fresh_state(&self, namespace: &str, operation: &Operation) -> bool {
        match operation.creates(namespace) {
            Some((right, resource)) if !self.caller().may(right, resource) => {
                let is_missing = |name: &str| {
                    self.replica()
                        .with_state(|state| state.queue(namespace, name).is_none())
                };
                match resource.group {
                    "" => is_missing(resource.name),
                    group => is_missing(&join_group(resource.name, group)),
                }
            }
            _ => matches!(operation.action, Action::Delete),
        }
    }

    /// Also returns, for each operation, why it is no step.
    async fn plan<'a>(
        &self,
        namespace: &'a str,
        operations: Vec<Operation>,
    ) -> (Plan<'a>, Vec<Option<Problem>>) {
        let (mut steps, mut commands, mut refusals) = (Vec::new(), Vec::new(), Vec::new());
        for operation in operations {
            let checked = self.commands_of(namespace, &operation).await;
            let planned = checked.map(|own| {
                let first = commands.len();
                commands.extend(own);
                let commands = first..commands.len();
                steps.push(Step {
                    operation,
                    commands,
                });
            });
            refusals.push(planned.err());
        }
        (
            Plan {
                namespace,
                steps,
                commands,
            },
            refusals,
        )
    }

    /// Answers by a linearizable read, unless a command might have an effect. A call that finds messages here does not wait for that read.
    async fn without_writing(
        &self,
        plan: &Plan<'_>,
        is_fresh: bool,
        deadline: Instant,
    ) -> Result<Option<Answers>, Problem> {
        if plan.steps.is_empty() {
            return Ok(Some(Vec::new()));
        }
        if Lane::of_all(&plan.commands) == Lane::Publish {
            return Ok(None);
        }
        let (log, mut reader) = (self.log(), Reader::new(self, plan.namespace));
        let are_in_vain = |reader: &mut Reader, state: &State| {
            reader.behind = log.hub.since_applied();
            let mut writes = plan.steps.iter().filter(|step| !step.commands.is_empty());
            writes.all(|step| reader.in_vain(state, &step.operation).is_some())
        };
        if !is_fresh {
            if !plan.commands.is_empty()
                && !log
                    .replica
                    .with_state(|state| are_in_vain(&mut reader, state))
            {
                return Ok(None);
            }
            log.read_barrier(deadline).await?;
        }
        let answers = log.replica.with_state(|state| {
            let steps = are_in_vain(&mut reader, state).then_some(&plan.steps)?;
            let answer = |Step { operation, .. }: &Step| match reader.in_vain(state, operation) {
                Some(answer) => Ok(answer),
                None => reader.read(state, operation),
            };
            Some(steps.iter().map(answer).collect::<Vec<_>>())
        });
        Ok(answers.map(|answers| {
            let answers = plan.steps.iter().zip(answers);
            answers
                .map(|(step, answer)| self.explain(plan.namespace, &step.operation, answer))
                .collect()
        }))
    }

    async fn write(
        &self,
        mut plan: Plan<'_>,
        turn: Option<&Turn>,
        create_namespace: bool,
        deadline: Instant,
    ) -> Result<Answers, Problem> {
        if let Some(turn) = turn {
            turn.wait_for_earlier(deadline).await?;
        }
        if Lane::of_all(&plan.commands) == Lane::Publish {
            self.admission().check_publish()?;
        }
        self.replica()
            .with_state(|state| self.adapt(&mut plan, create_namespace, state));
        let Plan {
            namespace,
            steps,
            commands,
        } = plan;
        // These lines are written only if the outcome stays unknown.
        let mut removals = Vec::from_iter(
            commands
                .iter()
                .filter_map(|one| self.removal_of(&one.command)),
        );
        let bodies = Arc::clone(self.broker().delivered());
        let transcript = Arc::new(Transcript::new(
            steps,
            commands.len(),
            Reader::new(self, namespace),
            bodies,
            turn.map(|turn| turn.ticket),
        ));
        removals.iter_mut().for_each(|line| line.begin());
        let submitted = self
            .log()
            .submit_together(&commands, Arc::clone(&transcript) as _, deadline)
            .await;
        removals
            .iter_mut()
            .for_each(|line| line.end(submitted.as_ref().err()));
        submitted?;
        let Noted {
            answers: noted,
            outcomes,
        } = transcript.take();
        if let Some(StoredCommand {
            command: Command::CreateNamespace(_),
            act: Some(act),
            ..
        }) = commands.first()
            && !matches!(outcomes[0], Outcome::Rejected(_))
        {
            log_act(act);
        }
        let mut answers = Vec::with_capacity(noted.len());
        for (nth, (step, noted)) in transcript.steps.iter().zip(noted).enumerate() {
            let applied = Applied {
                namespace,
                operation: &step.operation,
                commands: &commands[step.commands.clone()],
                outcomes: &outcomes[step.commands.clone()],
                later: &transcript.steps[nth + 1..],
            };
            answers.push(self.answer(applied, noted, deadline).await);
        }
        Ok(answers)
    }

    /// Makes the choices that depend on this node's state, and adds the audit entries.
    fn adapt(&self, plan: &mut Plan<'_>, create_namespace: bool, state: &State) {
        let namespace = plan.namespace;
        let mut creates = false;
        for stored in &mut plan.commands {
            let is_routine = match &stored.command {
                Command::Push(push) => {
                    creates |= push.create.is_some();
                    push.end.is_some()
                        || push.create.is_none()
                        || state.queue(namespace, &push.queue).is_some()
                }
                Command::AsConsumer(call) if call.action == ConsumerAction::Leave => {
                    let group = state.queue(namespace, &join_group(&call.stream, &call.group));
                    let consumer =
                        group.and_then(|group| state.named_consumer(group.id, &call.consumer));
                    consumer.is_none_or(|consumer| consumer.held == 0)
                }
                Command::DeleteQueue(delete) => {
                    let view = state.queue(namespace, &delete.queue);
                    if view.is_some_and(|view| {
                        view.entrance.is_none() && view.stream.is_none() && view.group.is_none()
                    }) {
                        stored.command = Command::PurgeQueue(PurgeQueue {
                            namespace: namespace.to_owned(),
                            queue: delete.queue.clone(),
                            include_delayed: false,
                            include_parked: false,
                            include_leased: false,
                            rest: None,
                        });
                    }
                    false
                }
                other => !matches!(other, Command::CreateGroup(_) | Command::SeekGroup(_)),
            };
            if !is_routine {
                self.add_act(stored);
            }
        }
        if creates
            && create_namespace
            && !state.has_namespace(namespace)
            && self.caller().is_admin()
        {
            let namespace = namespace.to_owned();
            let mut create = Command::CreateNamespace(CreateNamespace { namespace }).into();
            self.add_act(&mut create);
            plan.commands.insert(0, create);
            for Step { commands, .. } in &mut plan.steps {
                *commands = commands.start + 1..commands.end + 1;
            }
        }
    }

    fn add_act(&self, stored: &mut StoredCommand) {
        stored.act = self
            .act_of(&stored.command)
            .map(|act| Box::new(act.shortened()));
    }
}

//! Performs operations together: by a read if that is enough, and else by one entry.

use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_core::{Command, Outcome, State, join_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::StoredCommand;
use tokio::time::Instant;

use super::adapt::Plan;
use super::answers::{Applied, UNEXPECTED};
use super::fetched::{Fetched, NotFetched};
use super::handover::Take;
use super::load::Load;
use super::prefetch::Prefetch;
use super::reads::Reader;
use super::transcript::{Noted, Step, Transcript};
use super::types::{Action, Answer, GroupAction, Operation, Terms};
use crate::bodies::{ARCHIVE_KEY, NotRead};
use crate::broker::authorized::AuthorizedBroker;
use crate::input::batch::MessageLimits;
use crate::input::names::Namespace;
use crate::log::lane::Lane;
use crate::log::route::Urgency;
use crate::log::submit::log_act;

type Answers = Vec<Result<Answer, Problem>>;

/// How often pops are tried again that have met other archived messages than they had fetched.
const POP_RETRIES_MAX: usize = 8;

/// The protocol knows the configured size of a batch. The log has a bound of its own.
const ANY_BYTES: MessageLimits = MessageLimits {
    body_bytes_max: usize::MAX,
    batch_messages_max: usize::MAX,
    batch_bytes_max: usize::MAX,
};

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
        let terms = Terms {
            create_namespace,
            ..Terms::default()
        };
        self.perform_on(terms, namespace, operations, deadline)
    }

    /// Like [`Self::perform_together`], on other terms.
    ///
    /// # Errors
    /// Those of [`Self::perform_together`], and those that the terms name.
    #[inline(never)]
    pub fn perform_on<'a>(
        &'a self,
        terms: Terms<'a>,
        namespace: &'a str,
        operations: Vec<Operation>,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Vec<Result<Answer, Problem>>, Problem>> {
        Box::pin(async move {
            let Namespace(namespace) = Namespace::new(namespace)?;
            let reports = operations
                .iter()
                .map(|it| self.begin_report(namespace, it, terms.is_tentative));
            let reports = Vec::from_iter(reports);
            let mut answers = match self.log().hub.has_archive() {
                true => {
                    Box::pin(self.perform_with_archive(&terms, namespace, operations, deadline))
                        .await
                }
                false => {
                    self.perform_uncounted(&terms, namespace, operations, None, deadline)
                        .await
                }
            };
            // Nothing is tried again in parts after an error of the whole call.
            let is_final = !terms.is_tentative || answers.is_err();
            for (nth, report) in reports.into_iter().enumerate() {
                let answer = answers.as_mut().and_then(|answers| answers[nth].as_mut());
                if is_final || answer.is_ok() {
                    self.end_report(namespace, report, answer.map_err(|problem| &*problem));
                }
            }
            answers
        })
    }

    async fn perform_with_archive(
        &self,
        terms: &Terms<'_>,
        namespace: &str,
        operations: Vec<Operation>,
        deadline: Instant,
    ) -> Result<Answers, Problem> {
        let perform = |operations: Vec<Operation>| async move {
            let takes = Vec::from_iter(operations.iter().map(Take::of));
            let mut prefetch = Prefetch::new(self.broker().delivered(), deadline);
            let mut answers = self
                .perform_uncounted(terms, namespace, operations, Some(&mut prefetch), deadline)
                .await?;
            self.hand_over(
                namespace,
                terms,
                (&takes, &mut answers),
                prefetch.fetched,
                deadline,
            )
            .await;
            Ok::<_, Problem>(answers)
        };
        // Only pops at the end of a call can be repeated without changing its order.
        let may_repeat =
            |it: &&Operation| !terms.is_atomic && matches!(it.action, Action::Pop { .. });
        let pops = operations.iter().rev().take_while(may_repeat).count();
        let pops = operations[operations.len() - pops..].to_vec();
        let mut answers = perform(operations).await?;
        for _ in 0..POP_RETRIES_MAX {
            let errors = answers
                .iter()
                .rev()
                .take(pops.len())
                .map_while(|it| it.as_ref().err());
            let count = errors
                .take_while(|it| it.metadata(ARCHIVE_KEY) == Some(UNEXPECTED))
                .count();
            if count == 0 {
                break;
            }
            answers.truncate(answers.len() - count);
            match perform(pops[pops.len() - count..].to_vec()).await {
                Ok(again) => answers.extend(again),
                Err(problem) => answers.extend((0..count).map(|_| Err(problem.clone()))),
            }
        }
        Ok(answers)
    }

    async fn perform_uncounted(
        &self,
        terms: &Terms<'_>,
        namespace: &str,
        operations: Vec<Operation>,
        mut prefetch: Option<&mut Prefetch<'_>>,
        deadline: Instant,
    ) -> Result<Answers, Problem> {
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
        let (plan, refusals) = self
            .plan(namespace, operations, prefetch.as_deref_mut())
            .await;
        if terms.is_atomic && !plan.commands.is_empty() {
            if let Some(refusal) = refusals.iter().flatten().next() {
                return Err(refusal.clone());
            }
            let fetched = prefetch.map(|it| &mut it.fetched);
            self.try_reads(&plan, fetched, deadline).await?;
        }
        let answers = match self.without_writing(&plan, is_fresh, deadline).await? {
            Some(answers) => answers,
            None => self.write(plan, terms, deadline).await?,
        };
        let mut answers = answers.into_iter();
        let answer = |refusal: Option<Problem>| refusal.map(Err).or_else(|| answers.next());
        Ok(refusals.into_iter().filter_map(answer).collect())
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

    /// Whether this node must catch up before it makes the commands: to know what a deletion or expiry meets, or of a right that is new.
    fn needs_fresh_state(&self, namespace: &str, operation: &Operation) -> bool {
        let is_missing = |name: &str| {
            self.replica()
                .with_state(|state| state.queue(namespace, name).is_none())
        };
        match operation.creates(namespace) {
            Some((right, resource)) if !self.caller().may(right, resource) => {
                match resource.group {
                    "" => is_missing(resource.name),
                    group => is_missing(&join_group(resource.name, group)),
                }
            }
            _ => match operation.action {
                Action::Delete | Action::ExpireNow => true,
                Action::Expire { after: Some(_), .. } => is_missing(&operation.name),
                _ => false,
            },
        }
    }

    /// Also returns, for each operation, why it is no step.
    async fn plan<'a>(
        &self,
        namespace: &'a str,
        operations: Vec<Operation>,
        mut prefetch: Option<&mut Prefetch<'_>>,
    ) -> (Plan<'a>, Vec<Option<Problem>>) {
        let (mut steps, mut commands, mut refusals) = (Vec::new(), Vec::new(), Vec::new());
        for mut operation in operations {
            let mut checked = self.commands_of(namespace, &operation).await;
            if let (Some(prefetch), Ok([only])) = (&mut prefetch, checked.as_deref_mut()) {
                let prepared = Box::pin(prefetch.prepare(&mut only.command)).await;
                checked = prepared.map_err(NotRead::into_problem).and(checked);
            }
            if let Action::ExpireNow = operation.action {
                operation.action = Action::Delete;
            }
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

    /// Fails if a read is too long, cannot get its archived messages, or stands in for a creation that the caller may not make. Reads are not
    /// in the log, so its commands could not be refused with them.
    async fn try_reads(
        &self,
        plan: &Plan<'_>,
        mut fetched: Option<&mut Fetched>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let may_be_refused = |operation: &&Operation| {
            matches!(
                operation.action,
                Action::ReadList { .. }
                    | Action::ReadStream { .. }
                    | Action::Push { .. }
                    | Action::Group {
                        action: GroupAction::ListPending { .. } | GroupAction::Create(_),
                        ..
                    }
            )
        };
        let reads = plan.steps.iter().filter(|step| step.commands.is_empty());
        let reads = Vec::from_iter(reads.map(|step| &step.operation).filter(may_be_refused));
        if reads.is_empty() {
            return Ok(());
        }
        self.log().read_barrier(deadline).await?;
        let mut reader = Reader::new(self, plan.namespace);
        let read = |state: &State| Vec::from_iter(reads.iter().map(|it| reader.read(state, it)));
        for (operation, mut answer) in reads.iter().zip(self.replica().with_state(read)) {
            if let (Some(fetched), Ok(Answer::Messages(messages))) = (&mut fetched, &mut answer) {
                // A list's elements are nearly always on the disk, so a long one need not be in memory.
                let is_list = matches!(operation.action, Action::ReadList { .. });
                match Box::pin(messages.fetch(fetched, self.offloaded_end())).await {
                    Err((_, NotFetched::NoRoom)) if is_list => {}
                    done => done.map_err(|(_, why)| why.into_problem())?,
                }
            }
            if let Err(problem) = self.explain(plan.namespace, operation, answer)
                && let Reason::InvalidField | Reason::NotAllowed | Reason::NotLoggedIn =
                    problem.reason()
            {
                return Err(problem);
            }
        }
        Ok(())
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
        terms: &Terms<'_>,
        deadline: Instant,
    ) -> Result<Answers, Problem> {
        if let Some(turn) = terms.turn {
            turn.wait_for_earlier(deadline).await?;
        }
        if Lane::of_all(&plan.commands) == Lane::Publish {
            self.admission().check_publish()?;
        }
        let whole = self
            .replica()
            .with_state(|state| self.adapt(&mut plan, terms, state));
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
        let reader = match terms.is_atomic {
            true => Reader::new(self, namespace).with_headroom(),
            false => Reader::new(self, namespace),
        };
        let transcript = Arc::new(Transcript::new(
            steps,
            commands.len(),
            reader,
            bodies,
            terms,
        ));
        removals.iter_mut().for_each(|line| line.begin());
        let submitted = self
            .log()
            .submit_together(
                &commands,
                Arc::clone(&transcript) as _,
                Urgency::Now,
                deadline,
            )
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
        if let Some(Outcome::Rejected(rejection)) = whole.map(|place| &outcomes[place]) {
            return Err(self.explain_all(namespace, &transcript.steps, rejection));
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
}

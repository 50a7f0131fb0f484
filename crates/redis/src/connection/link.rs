//! A connection's way to the broker: its login, the gate, and the patience for a leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{
    Action, AuthorizedBroker, Bound, CallBudgets, CallKind, Credentials, IsWanted, MessageShare,
    Operation, Problem, Terms, Turn,
};
use ticketrail_gateway::limits::{DEADLINE_DEFAULT, RETRY_AFTER};
use ticketrail_gateway::listen::Connection;
use ticketrail_gateway::runtime::patiently_for;
use ticketrail_gateway::{Call, Gateway, Route};
use ticketrail_proto::error::Reason;
use tokio::time::{Instant, timeout};

use super::merge::Merged;
use super::presence::{Presence, Risk};
use super::work::MoveTargets;
use crate::commands::Outcome;
use crate::error::Error;
use crate::limits::CALL_WAIT_MAX;
use crate::session::{Database, Login};

pub(super) struct Link {
    pub(super) gateway: Arc<Gateway>,
    pub(super) connection: Arc<Connection>,
    pub(super) login: Option<Login>,
    pub(super) database: Database,
    /// The method of the newest command, for the list of clients.
    pub(super) method: &'static str,
    /// The turn of a blocked command, while it tries to get its message.
    pub(super) turn: Option<Turn>,
    pub(super) move_targets: MoveTargets,
    presence: Arc<Presence>,
    /// Whether the last call has waited in vain. The next does not wait then, or a long pipeline would take hours to fail.
    is_out_of_patience: AtomicBool,
}

impl Link {
    pub(super) fn new(
        gateway: &Arc<Gateway>,
        connection: &Arc<Connection>,
        database: Database,
        presence: Arc<Presence>,
    ) -> Self {
        Self {
            gateway: Arc::clone(gateway),
            connection: Arc::clone(connection),
            login: None,
            database,
            method: "redis",
            turn: None,
            move_targets: MoveTargets::default(),
            presence,
            is_out_of_patience: AtomicBool::new(false),
        }
    }

    pub(super) fn rename(&self, program: &str) {
        if let Some(client) = &self.connection.client {
            client.rename(program);
            self.connection.login.source().introduce(&client.program());
        }
    }

    /// Whether this node refuses pushes.
    pub(super) fn is_blocked(&self) -> bool {
        self.gateway.admission().blocked().borrow().is_some()
    }

    /// A login that fails leaves the one before it.
    pub(super) async fn log_in(&mut self, login: Login) -> Result<(), Error> {
        let before = self.login.replace(login);
        self.is_out_of_patience = AtomicBool::new(false);
        let admitted = self.admit().await;
        admitted.map(drop).inspect_err(|_| self.login = before)
    }

    /// Passes the gate for something that needs only this node.
    pub(super) fn admit(&self) -> BoxFuture<'_, Result<AuthorizedBroker, Error>> {
        let admit = || self.admit_once(CallKind::Read, Route::Local);
        self.patiently(admit).boxed()
    }

    /// The checks of operations that need no state.
    pub(super) fn check<'a>(
        &'a self,
        operations: &'a [Operation],
    ) -> BoxFuture<'a, Result<(), Error>> {
        let check = move || async move {
            let broker = self.admit_once(CallKind::Read, Route::Local).await?;
            let namespace = self.database.namespace(broker.caller());
            for operation in operations {
                broker.check_operation(namespace, operation).await?;
            }
            Ok(())
        };
        self.patiently(check).boxed()
    }

    /// Makes a call that needs a quorum, with the broker for this client's user and a deadline.
    pub(super) async fn call<T, F>(
        &self,
        kind: CallKind,
        call: impl Fn(AuthorizedBroker, Instant) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Problem>>,
    {
        let attempt = || async {
            let broker = self.admit_once(kind, Route::Quorum).await?;
            // The call waits here for an election, where it is certain that nothing was done.
            if !self.gateway.reaches_quorum() {
                return Err(Problem::no_leader(RETRY_AFTER));
            }
            tokio::select! {
                biased;
                result = call(broker, Instant::now() + DEADLINE_DEFAULT) => result,
                () = self.gateway.quorum_loss.begins() => Err(self.gateway.lost_quorum()),
            }
        };
        self.patiently(attempt).await
    }

    /// Performs the operations of these commands in one entry, except those that their client has given up. Their requests have `bytes`.
    pub(super) fn perform<'a>(
        &'a self,
        commands: Vec<&'a [Operation]>,
        bytes: usize,
        is_atomic: bool,
    ) -> BoxFuture<'a, Result<Vec<Outcome>, Error>> {
        Box::pin(async move {
            let since = Instant::now();
            let risks = match is_atomic {
                true => vec![Risk::of(commands.iter().copied().flatten()); commands.len()],
                false => commands.iter().map(|it| Risk::of(*it)).collect(),
            };
            let (outcomes, risk_max) = loop {
                let risk_max = self.presence.risk_max(since);
                let kept = commands.iter().copied().zip(risks.iter().copied());
                let (kept, its_risks): (Vec<_>, Vec<_>) =
                    kept.filter(|it| it.1 <= risk_max).unzip();
                if is_atomic && kept.len() < commands.len() {
                    return Err(given_up().into());
                }
                let risk = its_risks.into_iter().max().unwrap_or(Risk::None);
                let presence = Arc::clone(&self.presence);
                let is_wanted: IsWanted = Arc::new(move || risk <= presence.risk_max(since));
                let terms = Terms {
                    create_namespace: self.database.is_created_by_push(),
                    turn: self.turn.as_ref(),
                    is_atomic,
                    is_tentative: false,
                    is_wanted: Some(Arc::clone(&is_wanted)),
                };
                match self.perform_all(&kept, bytes, &terms).await {
                    Err(error) if error.is(Reason::NotProposed) && !is_wanted() => {}
                    outcomes => break (outcomes?, risk_max),
                }
            };
            let (mut outcomes, mut all) = (outcomes.into_iter(), Vec::new());
            for (command, risk) in commands.iter().zip(risks) {
                match risk <= risk_max {
                    true => all.extend(outcomes.by_ref().take(command.len())),
                    false => all.extend(command.iter().map(|_| Err(given_up()))),
                }
            }
            Ok(all)
        })
    }

    async fn perform_all(
        &self,
        commands: &[&[Operation]],
        bytes: usize,
        terms: &Terms<'_>,
    ) -> Result<Vec<Outcome>, Error> {
        let all: Vec<&Operation> = commands.iter().copied().flatten().collect();
        if all.is_empty() {
            if !commands.is_empty() {
                self.admit().await?;
            }
            return Ok(Vec::new());
        }
        let (kind, _share) = match all.iter().any(|it| pushes(it)) {
            true => (CallKind::Publish, Some(self.reserve(bytes).await?)),
            false => (CallKind::Settle, None),
        };
        let mut performed = None;
        if let Some(merged) = Merged::of(commands) {
            let terms = Terms {
                is_tentative: true,
                ..terms.clone()
            };
            let (broker, outcomes) = self.submit(kind, &terms, &|| merged.operations()).await?;
            performed = merged.split(outcomes).map(|outcomes| (broker, outcomes));
        }
        let (broker, outcomes) = match performed {
            Some(performed) => performed,
            None => self.submit(kind, terms, &|| commands.concat()).await?,
        };
        self.show_work(&broker, &all, &outcomes);
        Ok(outcomes)
    }

    async fn submit(
        &self,
        kind: CallKind,
        terms: &Terms<'_>,
        operations: &(dyn Fn() -> Vec<Operation> + Sync),
    ) -> Result<(AuthorizedBroker, Vec<Outcome>), Error> {
        let submit = |broker: AuthorizedBroker, deadline| async move {
            let namespace = self.database.namespace(broker.caller());
            let performing = broker.perform_on(terms.clone(), namespace, operations(), deadline);
            let outcomes = performing.await?;
            Ok((broker, outcomes))
        };
        self.call(kind, submit).await
    }

    /// Takes the pushes' share of the node's budget. They wait for it in line, like those of a publish stream.
    async fn reserve(&self, bytes: usize) -> Result<MessageShare, Problem> {
        let (admission, own) = (self.gateway.admission(), &self.connection.publish);
        let budgets = CallBudgets::new(admission, CallKind::PublishStream, Some(own));
        if let Some(share) = budgets.try_take(bytes)? {
            return Ok(share);
        }
        let share = timeout(CALL_WAIT_MAX, budgets.take(bytes)).boxed().await;
        share.map_err(|_| admission.refuse(Bound::PublishBytes, RETRY_AFTER))
    }

    async fn admit_once(&self, kind: CallKind, route: Route) -> Result<AuthorizedBroker, Problem> {
        let login = self.login.as_ref();
        let credentials = login.map_or(Credentials::None, Login::credentials);
        let call = Call {
            route,
            ..Call::new(self.method, kind, credentials)
        };
        Ok(self.gateway.admit(&self.connection, &call).await?.broker)
    }

    async fn patiently<T, F>(&self, attempt: impl Fn() -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Problem>>,
    {
        let wait = match self.is_out_of_patience.load(Ordering::Relaxed) {
            true => Duration::ZERO,
            false => CALL_WAIT_MAX,
        };
        let result = patiently_for(wait, |_| attempt()).await;
        let reason = result.as_ref().err().map(Problem::reason);
        let is_in_vain = matches!(reason, Some(Reason::NoLeader | Reason::Overloaded));
        self.is_out_of_patience.store(is_in_vain, Ordering::Relaxed);
        Ok(result?)
    }
}

/// The error of a command that is kept back. Only a client that has closed just its own side reads it.
fn given_up() -> Problem {
    let message = "the client had closed its connection, so the command was not run; keep it open until the reply comes";
    Problem::new(Reason::NotProposed, message)
}

/// Whether an operation stores messages.
pub(super) fn pushes(operation: &Operation) -> bool {
    matches!(&operation.action, Action::Push { messages, .. } if !messages.is_empty())
}

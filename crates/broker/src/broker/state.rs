//! Reading the replicated state and changing it by one command: what most calls are made of.
//!
//! Rights are checked before any lookup. So a caller who may not see a name gets the same answer whether or not the name exists.

use bytes::Bytes;
use ticketrail_core::{Act, Command, Outcome, Position, QueueView, Rejection, Right, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::Broker;
use super::authorized::AuthorizedBroker;
use crate::access::resource::Resource;
use crate::input::namespace::namespace_or_default;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;
use crate::log::suggestions::ANY_NAMESPACE;
use crate::log::visibility::Visibility;

/// The answer to a mutation: its position in the log, and its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed<T> {
    /// Commit position; `None` where nothing had to be written.
    pub position: Option<Position>,
    /// The result.
    pub value: T,
}

impl<T> Committed<T> {
    pub(crate) fn map<U>(self, change: impl FnOnce(T) -> U) -> Committed<U> {
        Committed {
            position: self.position,
            value: change(self.value),
        }
    }
}

impl Broker {
    /// A linearizable read: `read` sees everything that was confirmed before this call.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn read<T>(
        &self,
        deadline: Instant,
        read: impl FnOnce(&State) -> T,
    ) -> Result<T, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(self.replica().with_state(read))
    }
}

impl AuthorizedBroker {
    /// What the caller may see now.
    pub(crate) fn visibility(&self) -> Visibility {
        Visibility::of(self.caller().row())
    }

    /// How far this node has applied the log. It stands in for the position of a call that had nothing to write.
    #[must_use]
    pub fn applied_position(&self) -> Position {
        let index = self.replica().with_state(State::applied_index);
        Position { index, place: 0 }
    }

    /// A linearizable read of a queue or consumer group, on which the caller needs `right`. Callers may always watch the
    /// exclusive queues of their own consumers, since no permission can name those queues.
    pub(crate) async fn read_queue<T>(
        &self,
        right: Right,
        namespace: &str,
        queue: &str,
        deadline: Instant,
        read: impl FnOnce(&State, QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let named = namespace_or_default(namespace);
        let mut is_own = false;
        if right == Right::Watch && !self.caller().may(right, Resource::queue(named, queue)) {
            // Catch up before checking ownership: the caller may have just opened the queue's consumer on another node.
            self.log().read_barrier(deadline).await?;
            is_own = self.owns_queue(named, queue);
        }
        if !is_own {
            self.require(right, namespace, queue).await?;
        }
        let look = |state: &State| state.queue(named, queue).map(|view| read(state, view));
        let found = self.broker().read(deadline, look).await?;
        found.ok_or_else(|| self.not_found(namespace, queue))
    }

    /// A linearizable read of a namespace in which the caller has any right. `read` filters by what the caller sees.
    pub(crate) async fn read_namespace<T>(
        &self,
        namespace: &str,
        deadline: Instant,
        read: impl FnOnce(&State, &Visibility) -> T,
    ) -> Result<T, Problem> {
        let namespace = namespace_or_default(namespace);
        let caller = self.caller();
        caller.require_somewhere(Right::Watch, namespace).await?;
        let look = |state: &State, visibility: &Visibility| {
            state
                .has_namespace(namespace)
                .then(|| read(state, visibility))
        };
        let found = self.read_seen(deadline, look).await?;
        found.ok_or_else(|| Problem::namespace_not_found(namespace))
    }

    /// A linearizable read that needs no right. `read` filters by what the caller sees.
    pub(crate) async fn read_seen<T>(
        &self,
        deadline: Instant,
        read: impl FnOnce(&State, &Visibility) -> T,
    ) -> Result<T, Problem> {
        self.log().read_barrier(deadline).await?;
        let visibility = self.visibility();
        Ok(self.replica().with_state(|state| read(state, &visibility)))
    }

    /// Converts a rejection into a client error, hiding names that the caller may not watch. If the namespace is known,
    /// prefer [`Self::problem_in`], which can show more names.
    pub(crate) fn problem_for(&self, rejection: &Rejection) -> Problem {
        self.problem_in(ANY_NAMESPACE, rejection)
    }

    /// Why a command in this namespace was refused, without names that are hidden from the caller.
    pub(crate) fn problem_in(&self, namespace: &str, rejection: &Rejection) -> Problem {
        self.log()
            .problem_in(&self.visibility(), namespace, rejection)
    }

    /// Why an item of a publish was refused, without names that are hidden from the caller.
    #[must_use]
    pub fn refusal_for(&self, namespace: &str, rejection: &Rejection) -> Problem {
        self.log()
            .refusal_for(&self.visibility(), namespace, rejection)
    }

    /// The error that names what is missing: the group, its stream, the queue, or the namespace. Check the caller's right first.
    pub(crate) fn not_found(&self, namespace: &str, queue: &str) -> Problem {
        self.log()
            .not_found_for(&self.visibility(), namespace, queue)
    }

    /// Refuses a caller who lacks a right on a queue, an exchange or a consumer group (named together with its stream).
    pub(crate) async fn require(
        &self,
        right: Right,
        namespace: &str,
        name: &str,
    ) -> Result<(), Problem> {
        let resource = Resource::queue(namespace, name);
        self.caller().require(right, resource).await
    }

    /// Checks the rights that a command needs, and submits it with its audit entry. `take` extracts the result from the outcome.
    pub(crate) async fn perform<T>(
        &self,
        namespace: &str,
        command: &Command,
        deadline: Instant,
        take: impl FnOnce(&Outcome) -> Option<T>,
    ) -> Result<Committed<T>, Problem> {
        self.require_all(&self.rights_for(command)).await?;
        let act = self.act_of(command);
        self.write_checked(namespace, act, command, deadline, take)
            .await
    }

    /// Submits a command. The caller's rights must already have been checked.
    pub(crate) async fn write_checked<T>(
        &self,
        namespace: &str,
        act: Option<Act>,
        command: &Command,
        deadline: Instant,
        take: impl FnOnce(&Outcome) -> Option<T>,
    ) -> Result<Committed<T>, Problem> {
        let submitted = self.submit_checked(namespace, act, command, &[], deadline);
        let (position, outcome) = submitted.await?;
        let value = take(&outcome).ok_or_else(|| unexpected(&outcome))?;
        Ok(Committed {
            position: Some(position),
            value,
        })
    }

    /// Submits a command with its message bodies, and returns the whole outcome. The caller's rights must already have been checked.
    pub(crate) async fn submit_checked(
        &self,
        namespace: &str,
        act: Option<Act>,
        command: &Command,
        messages: &[Bytes],
        deadline: Instant,
    ) -> Result<(Position, Outcome), Problem> {
        let log = self.log();
        let applied = log.applied(act.as_ref(), command, messages, Urgency::Now, deadline);
        match applied.await? {
            (_, Outcome::Rejected(rejection)) => Err(self.problem_in(namespace, &rejection)),
            applied => Ok(applied),
        }
    }
}

/// The `take` argument for a command that has no result.
pub(crate) fn done(outcome: &Outcome) -> Option<()> {
    matches!(outcome, Outcome::Done).then_some(())
}

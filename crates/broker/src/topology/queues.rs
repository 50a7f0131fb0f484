//! The calls that create, update, purge and delete queues.

use ticketrail_core::command::{DeleteQueue, PurgeQueue, PurgeRest, UpdateQueue};
use ticketrail_core::limits::PURGE_SPANS_MAX;
use ticketrail_core::{
    Act, Command, Labels, Outcome, QueueChanges, QueueId, QueueSettings, Rejection, Right,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::SettingChange;
use tokio::time::Instant;

use super::protocols::queue_creation;
use super::setting_changes;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;
use crate::broker::state::Committed;
use crate::input::names::{Name, QueueRef};
use crate::input::valid::Valid;
use crate::log::submit::unexpected;

/// A queue after a declaration or change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueInfo {
    /// The id of this incarnation of the queue. A queue recreated under the same name gets a new id.
    pub id: QueueId,
    /// Its revision.
    pub revision: u64,
    /// Whether this call created the queue.
    pub created: bool,
}

/// What was deleted along with a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedQueue {
    /// The number of messages that were in the queue.
    pub messages: u64,
    /// The number of bindings that led to the queue.
    pub bindings: u64,
}

impl AuthorizedBroker {
    /// Creates a queue, unless it exists with matching settings.
    ///
    /// # Errors
    /// Bad name or setting; no such namespace; the queue exists with other settings; too many queues.
    pub async fn create_queue(
        &self,
        queue: Name<'_>,
        Valid(settings): Valid<QueueSettings>,
        Valid(labels): Valid<Labels>,
        deadline: Instant,
    ) -> Result<Committed<QueueInfo>, Problem> {
        let declared = self.declared(queue_creation(queue, settings), labels, deadline);
        let Committed { position, value } = declared.await?;
        let value = queue_info(&value).ok_or_else(|| unexpected(&value))?;
        self.restore_bindings(queue, deadline).await?;
        Ok(Committed { position, value })
    }

    /// Returns the settings in which a just-declared queue or group differs from its declaration, in this node's state.
    #[must_use]
    pub fn tuned(&self, queue: QueueRef<'_>, declared: &QueueSettings) -> Vec<SettingChange> {
        let (namespace, name, visibility) =
            (queue.namespace(), &*queue.joined(), self.visibility());
        self.replica().with_state(|state| {
            let there = state
                .queue(namespace, name)
                .filter(|_| visibility.sees(namespace, name));
            there.map_or_else(Vec::new, |there| {
                setting_changes::tuned_settings(declared, &there)
            })
        })
    }

    /// Changes a queue's settings.
    ///
    /// # Errors
    /// Not found; bad setting; changed meanwhile (where `revision` is given).
    pub async fn update_queue(
        &self,
        queue: QueueRef<'_>,
        Valid(changes): Valid<QueueChanges>,
        revision: Option<u64>,
        deadline: Instant,
    ) -> Result<Committed<QueueInfo>, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let command = update(namespace, queue, changes, revision);
        self.perform(namespace, &command, deadline, queue_info)
            .await
    }

    /// Changes a queue's own settings based on their current values. If they change meanwhile, `change` is called again, unless the
    /// caller named a `revision`.
    ///
    /// # Errors
    /// The error of `change`, and those of [`Self::update_queue`].
    pub async fn change_queue(
        &self,
        queue: QueueRef<'_>,
        change: impl Fn(&QueueSettings) -> Result<Valid<QueueChanges>, Problem>,
        revision: Option<u64>,
        deadline: Instant,
    ) -> Result<Committed<QueueInfo>, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        self.require_all(&RequiredRights::to_manage(namespace, queue))
            .await?;
        loop {
            let read = self.read_queue(Right::Watch, namespace, queue, deadline, |_, view| {
                (view.own_settings.clone(), view.revision)
            });
            let (settings, current) = read.await?;
            if revision.is_some_and(|wanted| wanted != current) {
                return Err(Problem::from(&Rejection::RevisionMismatch { current }));
            }
            let Valid(changes) = change(&settings)?;
            // Leave an unchanged dead-letter target out of the rights check, no matter who set it.
            let mut judged = changes.clone();
            judged.dead_letter.take_if(|to| *to == settings.dead_letter);
            let judged = update(namespace, queue, judged, None);
            self.require_all(&self.rights_for(&judged)).await?;
            let command = update(namespace, queue, changes, Some(current));
            let act = self.act_of(&command);
            let updated = self.write_checked(namespace, act, &command, deadline, queue_info);
            match updated.await {
                Err(problem) if problem.reason() == Reason::EtagMismatch && revision.is_none() => {}
                ended => return ended,
            }
        }
    }

    /// Deletes a queue and the bindings to it. A queue with many messages is purged first, so that the delete command
    /// itself is quick to apply.
    ///
    /// # Errors
    /// Not found; not empty (with `if_empty`). After any error, some messages may already be gone (never with `if_empty`),
    /// and so may some bindings, if the queue had many.
    pub async fn delete_queue(
        &self,
        queue: QueueRef<'_>,
        if_empty: bool,
        deadline: Instant,
    ) -> Result<Committed<DeletedQueue>, Problem> {
        self.delete_queue_if(queue, if_empty, false, false, deadline)
            .await
    }

    /// Like [`Self::delete_queue`], with the further conditions of [`DeleteQueue`].
    ///
    /// # Errors
    /// Also: the queue has consumers (with `if_unused`).
    pub async fn delete_queue_if(
        &self,
        queue: QueueRef<'_>,
        if_empty: bool,
        if_unused: bool,
        ignores_leased: bool,
        deadline: Instant,
    ) -> Result<Committed<DeletedQueue>, Problem> {
        if if_unused {
            // A large queue is purged first, unless this node knows of a consumer.
            self.log().read_barrier(deadline).await?;
        }
        let did = match queue.group() {
            Some(_) => "deleted a group",
            None => "deleted a queue",
        };
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let command = Command::DeleteQueue(DeleteQueue {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            if_empty,
            if_unused,
            ignores_leased,
        });
        let mut line = self.removal_log(did, namespace, queue);
        let deleting = self.perform_whole(namespace, &command, deadline);
        let committed = line.outcome(deleting).await?;
        line.done(Some(committed.value.messages));
        Ok(committed)
    }

    /// Purges a queue, except for in-flight messages, if it has more than one command can remove. Returns the number removed.
    /// The size check uses the local state; a stale result only costs time. The first purge command takes the audit record from `act`.
    pub(super) async fn empty_queue(
        &self,
        delete: &DeleteQueue,
        act: &mut Option<Act>,
        deadline: Instant,
    ) -> Result<u64, Problem> {
        let (namespace, queue) = (delete.namespace.as_str(), delete.queue.as_str());
        let waiting = self.replica().with_state(|state| {
            let view = state.queue(namespace, queue);
            // A group has no messages of its own, and cannot be purged.
            let view = view.filter(|view| view.group.is_none());
            let view = view.filter(|view| !delete.if_unused || view.consumers == 0);
            view.map_or(0, |view| view.ready + view.delayed + view.parked)
        });
        if waiting <= PURGE_SPANS_MAX as u64 {
            return Ok(0);
        }
        let all = |rest| purge(namespace, queue, UpTo::Parked, rest);
        Ok(self
            .purge(namespace, act.take(), all, deadline)
            .await?
            .value)
    }

    /// Removes a queue's ready (and delayed) messages, and returns how many. Many messages take several commands,
    /// between which other commands run; the position is that of the last.
    ///
    /// # Errors
    /// Not found. Whatever the error, a part may have been removed; asking again removes the rest.
    pub async fn purge_queue(
        &self,
        queue: Name<'_>,
        include_delayed: bool,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        let scope = if include_delayed {
            UpTo::Delayed
        } else {
            UpTo::Ready
        };
        self.purge_up_to(queue, scope, deadline).await
    }

    /// Like [`Self::purge_queue`], for the messages in every state: also those that are parked or in flight.
    ///
    /// # Errors
    /// As [`Self::purge_queue`].
    pub async fn purge_all(
        &self,
        queue: Name<'_>,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        self.purge_up_to(queue, UpTo::Leased, deadline).await
    }

    async fn purge_up_to(
        &self,
        queue: Name<'_>,
        scope: UpTo,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        let (namespace, queue) = queue.parts();
        let part = |rest| purge(namespace, queue, scope, rest);
        let first = part(None);
        self.require_all(&self.rights_for(&first)).await?;
        let mut line = self.removal_log("purged a queue", namespace, queue);
        let purging = self.purge(namespace, self.act_of(&first), part, deadline);
        let committed = line.outcome(purging).await?;
        line.done(Some(committed.value));
        Ok(committed)
    }

    /// Repeats a purge command until nothing is left to remove. The audit record `act` is attached to the first command.
    async fn purge(
        &self,
        namespace: &str,
        mut act: Option<Act>,
        command: impl Fn(Option<PurgeRest>) -> Command,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        let (mut purged, mut rest) = (0, None);
        loop {
            let part = command(rest);
            let take = |outcome: &Outcome| match *outcome {
                Outcome::Purged { messages, rest } => Some((messages, rest)),
                _ => None,
            };
            let committed = self.write_checked(namespace, act.take(), &part, deadline, take);
            let Committed { position, value } = committed.await?;
            purged += value.0;
            rest = value.1;
            if rest.is_none() {
                let value = purged;
                return Ok(Committed { position, value });
            }
        }
    }
}

fn update(namespace: &str, queue: &str, changes: QueueChanges, revision: Option<u64>) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: namespace.to_owned(),
        queue: queue.to_owned(),
        changes,
        revision,
    })
}

/// The messages that a purge removes. Each kind includes those before it.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum UpTo {
    Ready,
    Delayed,
    Parked,
    Leased,
}

fn purge(namespace: &str, queue: &str, scope: UpTo, rest: Option<PurgeRest>) -> Command {
    Command::PurgeQueue(PurgeQueue {
        namespace: namespace.to_owned(),
        queue: queue.to_owned(),
        include_delayed: scope >= UpTo::Delayed,
        include_parked: scope >= UpTo::Parked,
        include_leased: scope >= UpTo::Leased,
        rest,
    })
}

fn queue_info(outcome: &Outcome) -> Option<QueueInfo> {
    match *outcome {
        Outcome::Queue {
            id,
            revision,
            created,
        } => Some(QueueInfo {
            id,
            revision,
            created,
        }),
        _ => None,
    }
}

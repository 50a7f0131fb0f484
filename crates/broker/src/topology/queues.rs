//! Namespaces and queues are created, changed, purged and deleted.

use ticketrail_core::command::{
    CreateNamespace, CreateQueue, DeleteNamespace, DeleteQueue, PurgeQueue, PurgeRest, UpdateQueue,
};
use ticketrail_core::limits::PURGE_SPANS_MAX;
use ticketrail_core::{Command, Outcome, QueueChanges, QueueId, QueueSettings, Rejection};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use crate::broker::Broker;
use crate::broker::state::{Written, done};
use crate::input::namespace::namespace_or_default;

/// A queue after a declaration or change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueInfo {
    /// Its incarnation.
    pub id: QueueId,
    /// Its revision.
    pub revision: u64,
    /// Made by this call.
    pub created: bool,
}

/// What went with a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedQueue {
    /// Messages in it.
    pub messages: u64,
    /// Bindings to it.
    pub bindings: u64,
}

impl Broker {
    /// Makes a namespace, or finds it made.
    ///
    /// # Errors
    /// Bad name; too many.
    pub async fn create_namespace(
        &self,
        namespace: &str,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace.to_owned();
        let command = Command::CreateNamespace(CreateNamespace { namespace });
        self.write(command, deadline, done).await
    }

    /// Removes an empty namespace.
    ///
    /// # Errors
    /// Not found; not empty; the default one.
    pub async fn delete_namespace(
        &self,
        namespace: &str,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace_or_default(namespace).to_owned();
        let command = Command::DeleteNamespace(DeleteNamespace { namespace });
        let Written { position, .. } = self.write_whole(&command, deadline).await?;
        Ok(Written {
            position,
            value: (),
        })
    }

    /// Makes a queue, or finds it made with the same settings, which writes nothing.
    ///
    /// # Errors
    /// Bad name or setting; no such namespace; there with other settings; too many.
    pub async fn create_queue(
        &self,
        namespace: &str,
        queue: &str,
        settings: QueueSettings,
        deadline: Instant,
    ) -> Result<Written<QueueInfo>, Problem> {
        let namespace = namespace_or_default(namespace);
        let mut settings = settings;
        let same = |state: &ticketrail_core::State| {
            let view = state
                .queue(namespace, queue)
                .filter(|view| !view.exclusive)?;
            let info = QueueInfo {
                id: view.id,
                revision: view.revision,
                created: false,
            };
            // Whether granting is paused is not a matter of declaring.
            let wanted = QueueSettings {
                paused: view.settings.paused,
                ..settings.clone()
            };
            let differences = view.settings.differences(&wanted);
            differences.is_empty().then_some((info, wanted))
        };
        if self.replica().with_state(same).is_some() {
            self.log().read_barrier(deadline).await?;
            match self.replica().with_state(same) {
                // To declare it is to use it, which the log must know.
                Some((_, wanted)) if wanted.idle_expiry_ms.is_some() => settings = wanted,
                Some((value, _)) => {
                    return Ok(Written {
                        position: None,
                        value,
                    });
                }
                None => {}
            }
        }
        let (namespace, queue) = (namespace.to_owned(), queue.to_owned());
        let command = Command::CreateQueue(CreateQueue {
            namespace,
            queue,
            settings,
        });
        self.write(command, deadline, queue_info).await
    }

    /// Changes a queue's settings.
    ///
    /// # Errors
    /// Not found; bad setting; changed meanwhile (where `revision` is given).
    pub async fn update_queue(
        &self,
        namespace: &str,
        queue: &str,
        changes: QueueChanges,
        revision: Option<u64>,
        deadline: Instant,
    ) -> Result<Written<QueueInfo>, Problem> {
        let namespace = namespace_or_default(namespace).to_owned();
        let queue = queue.to_owned();
        let command = Command::UpdateQueue(UpdateQueue {
            namespace,
            queue,
            changes,
            revision,
        });
        self.write(command, deadline, queue_info).await
    }

    /// Changes a queue's settings by what they are now: `change` is asked again where they were changed meanwhile, unless it is
    /// this `revision` that was to change.
    ///
    /// # Errors
    /// What `change` says; and as [`Broker::update_queue`].
    pub async fn change_queue(
        &self,
        namespace: &str,
        queue: &str,
        change: impl Fn(&QueueSettings) -> Result<QueueChanges, Problem>,
        revision: Option<u64>,
        deadline: Instant,
    ) -> Result<Written<QueueInfo>, Problem> {
        loop {
            let read = self.read_queue(namespace, queue, deadline, |_, view| {
                (view.settings.clone(), view.revision)
            });
            let (settings, current) = read.await?;
            if revision.is_some_and(|wanted| wanted != current) {
                return Err(Problem::from(&Rejection::RevisionMismatch { current }));
            }
            let changes = change(&settings)?;
            let updated = self
                .update_queue(namespace, queue, changes, Some(current), deadline)
                .await;
            match updated {
                Err(problem) if problem.reason() == Reason::EtagMismatch && revision.is_none() => {}
                ended => return ended,
            }
        }
    }

    /// Removes a queue, and the bindings to it. One that holds many is emptied first, so that the
    /// command that removes it is short.
    ///
    /// # Errors
    /// Not found; not empty (where `if_empty`). Whatever the error, a part of the messages may be gone
    /// (not where `if_empty`), and a part of many bindings.
    pub async fn delete_queue(
        &self,
        namespace: &str,
        queue: &str,
        if_empty: bool,
        deadline: Instant,
    ) -> Result<Written<DeletedQueue>, Problem> {
        let command = Command::DeleteQueue(DeleteQueue {
            namespace: namespace_or_default(namespace).to_owned(),
            queue: queue.to_owned(),
            if_empty,
        });
        self.write_whole(&command, deadline).await
    }

    /// Removes the messages of a queue that has more than one command removes, but for those in flight; how many. That goes by
    /// what this node knows: it costs time if that is old, nothing else.
    pub(super) async fn empty_queue(
        &self,
        namespace: &str,
        queue: &str,
        deadline: Instant,
    ) -> Result<u64, Problem> {
        let waiting = self.replica().with_state(|state| {
            let view = state.queue(namespace_or_default(namespace), queue);
            // A group has no messages of its own, and cannot be purged.
            let view = view.filter(|view| view.group.is_none());
            view.map_or(0, |view| view.ready + view.delayed + view.parked)
        });
        if waiting <= PURGE_SPANS_MAX as u64 {
            return Ok(0);
        }
        let all = |rest| purge(namespace, queue, true, true, rest);
        Ok(self.purge(all, deadline).await?.value)
    }

    /// Removes a queue's ready (and delayed) messages; how many. Many of them take several commands,
    /// between which others have their turn; the position is that of the last.
    ///
    /// # Errors
    /// Not found. Whatever the error, a part may have been removed; asking again removes the rest.
    pub async fn purge_queue(
        &self,
        namespace: &str,
        queue: &str,
        include_delayed: bool,
        deadline: Instant,
    ) -> Result<Written<u64>, Problem> {
        let unparked = |rest| purge(namespace, queue, include_delayed, false, rest);
        self.purge(unparked, deadline).await
    }

    /// Repeats a purge with what the last one left over, until that is nothing.
    async fn purge(
        &self,
        command: impl Fn(Option<PurgeRest>) -> Command,
        deadline: Instant,
    ) -> Result<Written<u64>, Problem> {
        let (mut purged, mut rest) = (0, None);
        loop {
            let written = self.write(command(rest), deadline, |outcome| match outcome {
                Outcome::Purged { messages, rest } => Some((*messages, *rest)),
                _ => None,
            });
            let Written { position, value } = written.await?;
            purged += value.0;
            rest = value.1;
            if rest.is_none() {
                let value = purged;
                return Ok(Written { position, value });
            }
        }
    }
}

fn purge(
    namespace: &str,
    queue: &str,
    include_delayed: bool,
    include_parked: bool,
    rest: Option<PurgeRest>,
) -> Command {
    Command::PurgeQueue(PurgeQueue {
        namespace: namespace_or_default(namespace).to_owned(),
        queue: queue.to_owned(),
        include_delayed,
        include_parked,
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
